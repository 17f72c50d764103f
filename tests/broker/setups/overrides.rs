//! A setting in the file that a stored value overrides has a warning.

use super::check;
use crate::common::broker::free_address;
use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::wait_until;

const OVERRIDDEN: &str = "in this node's settings has no effect";

#[test]
fn raising_min_insync_replicas_in_the_files_warns_on_every_node() {
    let mut cluster = Cluster::with_controller(1);
    for id in [1, CONTROLLER] {
        assert!(!cluster.log(id).contains(OVERRIDDEN));
        cluster.stop(id);
        cluster.configure(id, "min.insync.replicas=2");
    }
    cluster.start(&[CONTROLLER, 1]);
    let advice = "config set min.insync.replicas=2";
    for id in [1, CONTROLLER] {
        cluster.await_log(id, advice);
        assert!(check(&cluster, id, "warning").concat().contains(advice));
    }
    assert_eq!(cluster.run(1, advice).0, 0);
    wait_until("the warning to end", LIMIT, || {
        check(&cluster, 1, "warning").is_empty()
    });
}

#[test]
fn a_single_node_warns_until_the_stored_value_is_removed() {
    let (mut cluster, address) = (Cluster::empty(), free_address());
    let settings =
        format!("listeners=PLAINTEXT://{address}\nlog.dirs=data\nlog.retention.hours=24");
    cluster.add_as_written(1, address, &settings);
    cluster.start(&[1]);
    assert_eq!(cluster.run(1, "config set log.retention.ms=2d").0, 0);
    cluster.stop(1);
    cluster.start(&[1]);
    cluster.await_log(1, &format!("log.retention.hours=24 {OVERRIDDEN}"));

    let warnings = check(&cluster, 1, "warning").concat();
    let advice = warnings.split('`').nth(1).expect("a command");
    assert_eq!(cluster.run(1, &advice.replace("ringlog ", "")).0, 0);
    assert_eq!(check(&cluster, 1, "warning").concat(), "");
}
