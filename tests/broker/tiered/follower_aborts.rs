//! A follower that begins after remote records must learn the outcome of the transactions that are open there.

use std::fs;

use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::{AlterPartitionReassignmentsRequest, BrokerId, TopicName};

use super::let_rounds_pass;
use crate::common::cluster::Cluster;
use crate::common::codes::{BROKER_RESOURCE, TOPIC_RESOURCE};
use crate::common::files::with_extension;
use crate::common::tiered::{EAGER, SETTINGS, TOPIC};
use crate::common::wire::text;
use crate::common::{PATIENCE, topics, wait_until};

#[test]
fn a_follower_that_loses_its_snapshots_inside_a_transaction_hides_no_abort() {
    const THROTTLE: &str = "follower.replication.throttled.rate";
    let store = tempfile::tempdir().expect("a directory");
    let index = "rlmm.config.remote.log.metadata.topic";
    let settings = format!(
        "{EAGER}ringlog.remote.url=file://{}\n{index}.replication.factor=2\n{index}.min.isr=1",
        store.path().display()
    );
    let mut cluster = Cluster::with_controller_and(2, &settings);
    let mut leader = cluster.connect(1);
    // Only the first segment leaves the leader, so the marker is far behind the follower's start.
    let kept = ("local.retention.bytes", "5000000");
    let throttled = ("follower.replication.throttled.replicas", "*");
    let configs = topics::configs(&[SETTINGS[0], SETTINGS[1], kept, throttled]);
    let topic = topics::assigned(TOPIC, [[1]]).with_configs(configs);
    let created = leader.call(7, &topics::creation(vec![topic]));
    assert_eq!(created.topics[0].error_code, 0);
    leader.write_transactional(1, 0, 100);
    leader.write_numbers(0..64);
    leader.end_transaction(1, false);
    leader.await_remote(10);
    cluster
        .connect(2)
        .configure(BROKER_RESOURCE, "2", THROTTLE, Some("1"));
    let partition = ReassignablePartition::default().with_replicas(Some(vec![BrokerId(2)]));
    let topic = ReassignableTopic::default().with_name(TopicName(text(TOPIC)));
    let request = AlterPartitionReassignmentsRequest::default()
        .with_topics(vec![topic.with_partitions(vec![partition])]);
    assert_eq!(leader.call(0, &request).error_code, 0);
    let directory = cluster.path(2, "data/t-0");
    wait_until("the follower's first snapshot", PATIENCE, || {
        directory.join(format!("{:020}.snapshot", 10)).exists()
    });
    cluster.stop(2);
    for file in with_extension(&directory, "snapshot") {
        fs::remove_file(file).expect("writable");
    }
    cluster.start(&[2]);
    let_rounds_pass();
    cluster
        .connect(2)
        .configure(BROKER_RESOURCE, "2", THROTTLE, None);
    wait_until("the move", PATIENCE, || cluster.state(2, TOPIC) == (2, 1));
    let assert_committed = |cluster: &Cluster| {
        // The first read may come before the round that finds the marker.
        let mut connection = cluster.connect(2);
        wait_until("a readable log", PATIENCE, || {
            let data = connection.fetch_tiered(0, true);
            data.error_code == 0 && data.records.is_some_and(|it| !it.is_empty())
        });
        assert_eq!(connection.read_numbers(0, true), Vec::from_iter(0..64));
    };
    assert_committed(&cluster);
    // The segment without a snapshot leaves, so only the next ones could show the loss.
    let mut connection = cluster.connect(2);
    connection.configure(TOPIC_RESOURCE, TOPIC, kept.0, Some("1"));
    connection.await_remote(60);
    cluster.stop(2);
    cluster.start(&[2]);
    assert_committed(&cluster);
}
