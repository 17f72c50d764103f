//! A setting in the file that a stored value overrides has a warning, unless the cluster has stored that value by itself.

use kafka_protocol::messages::DescribeConfigsRequest;

use super::check;
use crate::common::broker::free_address;
use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::wait_until;
use crate::common::wire::all_configs_of;

const OVERRIDDEN: &str = "in this node's settings has no effect";

/// The value for the topic `t` on broker 1, once that has all metadata so far.
fn min_insync(cluster: &Cluster, marker: &str) -> String {
    cluster.create(marker, [1], "1");
    let request = DescribeConfigsRequest::default().with_resources(vec![all_configs_of(2, "t")]);
    let configs = cluster
        .connect(1)
        .call(4, &request)
        .results
        .remove(0)
        .configs;
    let found = configs.iter().find(|it| &*it.name == "min.insync.replicas");
    found.and_then(|it| it.value.as_deref()).unwrap().to_owned()
}

#[test]
fn one_broker_does_not_raise_min_insync_replicas() {
    let mut cluster = Cluster::with_controller(2);
    assert_eq!(cluster.run(1, "topic create t").0, 0);
    for (id, value) in [(2, "1"), (1, "2")] {
        cluster.stop(id);
        cluster.configure(id, "min.insync.replicas=2");
        cluster.start(&[id]);
        assert_eq!(min_insync(&cluster, value), value);
    }
}

#[test]
fn a_chosen_min_insync_replicas_outlasts_the_rollout_of_a_higher_one() {
    let mut cluster = Cluster::with_controller(2);
    assert_eq!(cluster.run(1, "topic create t").0, 0);
    for id in [2, 1] {
        cluster.stop(id);
        cluster.configure(id, "min.insync.replicas=3");
        cluster.start(&[id]);
        if id == 2 {
            assert_eq!(cluster.run(1, "config set min.insync.replicas=2").0, 0);
        }
    }
    assert_eq!(min_insync(&cluster, "marker"), "2");
}

#[test]
fn min_insync_replicas_rises_with_the_files_unless_an_operator_has_lowered_it() {
    let mut cluster = Cluster::with_controller(1);
    assert_eq!(cluster.run(1, "topic create t").0, 0);
    for (id, value) in [(CONTROLLER, "2"), (1, "3")] {
        cluster.stop(id);
        cluster.configure(id, &format!("min.insync.replicas={value}"));
        cluster.start(&[id]);
        assert_eq!(min_insync(&cluster, value), value);
        assert!(!cluster.log(id).contains(OVERRIDDEN), "{id}");
    }

    assert_eq!(cluster.run(1, "config set min.insync.replicas=1").0, 0);
    cluster.stop(1);
    cluster.stop(CONTROLLER);
    cluster.start(&[CONTROLLER, 1]);
    assert_eq!(min_insync(&cluster, "lowered"), "1");
    let advice = "config set min.insync.replicas=3";
    cluster.await_log(1, advice);
    assert!(check(&cluster, 1, "warning").concat().contains(advice));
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
