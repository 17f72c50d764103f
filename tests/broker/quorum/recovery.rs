//! `ringlog quorum recover`, with the steps of docs/operate/recover-quorum.md.

use std::net::SocketAddr;

use super::{
    await_stored_position, await_voters, bootstrap_servers, combined_nodes, segments, start_voters,
    static_voters,
};
use crate::common::cluster::{Cluster, LIMIT};
use crate::common::metrics::Page;
use crate::common::transactions::new_producer;
use crate::common::wait_until;
use crate::common::wire::Connection;

const PLAN: &str = "quorum recover --config server.properties";
const RECOVER: &str = "quorum recover --config server.properties --yes";

/// Three voters with 20 records on each, of which nodes 1 and 2 have lost their disks.
fn lose_two_disks(quorum: fn(&[SocketAddr]) -> String) -> Cluster {
    let (mut cluster, _) = combined_nodes(3, quorum);
    start_voters(&mut cluster, &[1, 2, 3]);
    await_voters(&cluster, 3, &[1, 2, 3]);
    cluster.create("t", [1, 2, 3], "2");
    cluster.write(3, "t", 20);
    // The other voters may commit a change before this controller has it, and its broker would then object to the recovery.
    let committed = |id| Page::read(cluster.admin(id)).total("ringlog_quorum_committed_offset");
    await_stored_position(&cluster, 3);
    wait_until("node 3 to have all metadata", LIMIT, || {
        committed(1).max(committed(2)) <= committed(3)
    });
    cluster.kill(&[1, 2]);
    for id in [1, 2] {
        cluster.swap(id, "data", "lost");
    }
    cluster
}

#[test]
fn one_command_recovers_the_cluster_from_the_surviving_node() {
    for quorum in [bootstrap_servers, static_voters] {
        let mut cluster = lose_two_disks(quorum);
        for id in [1, 2] {
            cluster.launch(id);
        }
        cluster.await_log(3, "the controllers have no leader");
        wait_until("the empty nodes to give up their leader", LIMIT, || {
            !cluster.run(3, PLAN).1.contains("follows node")
        });
        let (code, said) = cluster.run(3, PLAN);
        assert!(
            code == 2 && said.contains("1, 2, 3 now, only 3 afterwards"),
            "{said}"
        );
        let (code, said) = cluster.run(3, RECOVER);
        assert!(code == 1 && said.contains("in use"), "{said}");

        cluster.stop(3);
        let (code, said) = cluster.run(3, RECOVER);
        assert_eq!(code, 0, "{said}");
        let (code, said) = cluster.run(3, RECOVER);
        assert!(
            code == 1 && said.contains("already the only voter"),
            "{said}"
        );
        cluster.start(&[3]);
        for id in [1, 2] {
            cluster.await_log(id, "ringlog ready");
        }
        // The lost voters may have handed out more ids than the survivor knows.
        let producer = new_producer(&mut Connection::open(cluster.address(3)), None);
        assert!(producer.producer_id.0 >= 1_000_000_000);
        await_voters(&cluster, 1, &[1, 2, 3]);
        cluster.await_isr(1, "t", 3);
        cluster.kill(&[3]);
        assert_eq!(cluster.write(1, "t", 1), 20);
        cluster.await_records(1, "t", 21);
    }
}

#[test]
fn the_plan_sorts_the_voters_and_counts_eligible_replicas() {
    let (mut cluster, _) = combined_nodes(2, |all| bootstrap_servers(&all[1..]));
    cluster.configure(2, "ringlog.quorum.enable=true");
    start_voters(&mut cluster, &[2]);
    start_voters(&mut cluster, &[1]);
    // After a clean shutdown, the only replica is no longer in the ISR, but it is eligible.
    cluster.create("t", [1], "1");
    cluster.stop(1);
    cluster.kill(&[2]);
    let said = cluster.run(1, PLAN).1;
    assert!(said.contains("that answers: 0"), "{said}");
    assert!(said.contains("1, 2 now"), "{said}");
}

#[test]
fn the_old_voters_do_not_come_back_as_a_second_cluster() {
    let mut cluster = lose_two_disks(bootstrap_servers);
    cluster.kill(&[3]);
    assert_eq!(cluster.run(3, RECOVER).0, 0);
    cluster.start(&[3]);
    cluster.create("new", [3], "1");
    for id in [1, 2] {
        cluster.swap(id, "data", "lost");
    }
    cluster.start(&[1, 2]);
    for id in [1, 2] {
        cluster.await_log(id, "the quorum was recovered without this controller");
        assert_eq!(cluster.state(id, "new").0, 3);
    }
    await_voters(&cluster, 1, &[1, 2, 3]);
    cluster.await_records(1, "t", 20);
}

#[test]
fn a_node_with_newer_metadata_prevents_the_recovery() {
    let (mut cluster, _) = combined_nodes(3, bootstrap_servers);
    start_voters(&mut cluster, &[1, 2, 3]);
    await_voters(&cluster, 2, &[1, 2, 3]);
    cluster.stop(3);
    let (code, said) = cluster.run(3, RECOVER);
    assert!(code == 1 && said.contains("need no recovery"), "{said}");
    cluster.create("t", [2], "1");
    cluster.kill(&[1]);
    cluster.await_log(2, "the controllers have no leader");
    let before = segments(&cluster, 3);
    wait_until("node 2 to give up its leader", LIMIT, || {
        !cluster.run(3, PLAN).1.contains("follows node")
    });
    let (code, said) = cluster.run(3, RECOVER);
    assert!(
        code == 1 && said.contains("run this command on that node"),
        "{said}"
    );
    assert!(said.contains("stop that broker"), "{said}");
    assert_eq!(segments(&cluster, 3), before);
}
