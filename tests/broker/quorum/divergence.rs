//! A node stops, and keeps its files, if the controllers have lost metadata that it has.

use super::{
    await_stored_position, await_voters, bootstrap_servers, cluster_id, combined_nodes, segments,
    start_voters,
};
use crate::common::cluster::{CONTROLLER, Cluster};
use crate::common::files::copy_dir;
use crate::elections::{await_level_metadata, take_snapshot};

const DIVERGED: &str = "the metadata has diverged";

#[test]
fn brokers_do_not_follow_a_second_cluster_with_their_id() {
    let mut cluster = Cluster::with_controller(2);
    cluster.create("t", [1, 2], "1");
    cluster.write(1, "t", 20);
    await_stored_position(&cluster, 1);
    let id = cluster_id(&cluster, 1);
    cluster.set_variable(
        CONTROLLER,
        "CLUSTER_ID",
        id.trim_start_matches("cluster.id="),
    );
    // Neither broker can call while the controller founds the second cluster.
    cluster.stop(1);
    cluster.signal(2, "STOP");
    cluster.kill(&[CONTROLLER]);
    cluster.swap(CONTROLLER, "data", "volume");
    cluster.start(&[CONTROLLER]);
    let before = segments(&cluster, 1);

    cluster.launch(1);
    cluster.signal(2, "CONT");
    for broker in [1, 2] {
        cluster.await_failure(broker, DIVERGED);
    }
    assert_eq!(segments(&cluster, 1), before);

    cluster.kill(&[CONTROLLER]);
    cluster.swap(CONTROLLER, "data", "volume");
    cluster.start(&[CONTROLLER, 1, 2]);
    cluster.await_records(1, "t", 20);
}

#[test]
fn the_survivor_stops_beside_restored_voters_and_can_recover_the_cluster() {
    let (mut cluster, _) = combined_nodes(3, bootstrap_servers);
    start_voters(&mut cluster, &[1, 2, 3]);
    await_voters(&cluster, 1, &[1, 2, 3]);
    cluster.kill(&[1, 2, 3]);
    for id in [1, 2] {
        copy_dir(&cluster.path(id, "data"), &cluster.path(id, "snapshot"));
    }
    start_voters(&mut cluster, &[1, 2, 3]);
    cluster.create("t", [3, 1, 2], "1");
    cluster.write(3, "t", 20);
    cluster.stop(3);
    cluster.kill(&[1, 2]);
    for id in [1, 2] {
        cluster.swap(id, "data", "snapshot");
    }
    cluster.start(&[1, 2]);
    let before = segments(&cluster, 3);
    cluster.launch(3);
    cluster.await_failure(3, DIVERGED);
    assert_eq!(segments(&cluster, 3), before);

    let recover = "quorum recover --config server.properties --yes";
    let (code, said) = cluster.run(3, recover);
    assert!(code == 1 && said.contains("stop them first"), "{said}");
    cluster.kill(&[1, 2]);
    assert_eq!(cluster.run(3, recover).0, 0);
    cluster.start(&[3]);
    cluster.launch(1);
    cluster.await_failure(1, DIVERGED);
    cluster.swap(1, "data", "given-up");
    cluster.start(&[1]);
    await_voters(&cluster, 1, &[1, 3]);
    cluster.run(3, "cluster elect --unclean --yes");
    cluster.await_records(1, "t", 20);
}

/// The steps of "Restore all nodes from snapshots" in docs/reference/incidents.md.
#[test]
fn snapshots_with_different_metadata_recover_if_the_newest_starts_first() {
    let (mut cluster, _) = combined_nodes(3, bootstrap_servers);
    start_voters(&mut cluster, &[1, 2, 3]);
    await_voters(&cluster, 1, &[1, 2, 3]);
    cluster.create("t", [1, 2, 3], "1");
    cluster.write(1, "t", 5);
    take_snapshot(&cluster, 1);
    take_snapshot(&cluster, 2);
    cluster.write(1, "t", 50);
    cluster.await_isr(1, "t", 3);
    await_stored_position(&cluster, 3);
    await_level_metadata(&cluster, 3);
    take_snapshot(&cluster, 3);
    cluster.kill(&[1, 2, 3]);
    (1..=3).for_each(|id| cluster.swap(id, "data", "snapshot"));
    let metadata_end = |id: &i32| {
        let said = cluster
            .run(*id, "quorum recover --config server.properties")
            .1;
        let words = said.split_once("up to offset ").expect(&said).1;
        let words = Vec::from_iter(words.split(' '));
        [words[3], words[0]].map(|it| it.parse::<i64>().expect("an epoch and an offset"))
    };
    assert_eq!([3, 1, 2].into_iter().max_by_key(metadata_end), Some(3));
    cluster.start(&[3, 1]);
    cluster.start(&[2]);
    cluster.await_isr(1, "t", 3);
    cluster.await_records(1, "t", 55);
    assert_eq!(cluster.await_leader(1, "marker"), 3);
}
