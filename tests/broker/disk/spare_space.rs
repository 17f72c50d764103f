//! Retention and consumer groups continue on a full disk.

use kafka_protocol::messages::IncrementalAlterConfigsRequest;

use super::{DISK_MIB, LIMIT, large_batch, wait_until_accepted};
use crate::common::codes::{KAFKA_STORAGE_ERROR, TOPIC_RESOURCE};
use crate::common::groups::{await_commit, await_coordinator, commit_request};
use crate::common::mount::{self, Kind};
use crate::common::wire::{EARLIEST, LATEST, batch, config_change};
use crate::common::{Broker, Options, topics, wait_until};

const FILE_SYSTEMS: [Kind; 3] = [Kind::Ext4(DISK_MIB), Kind::Xfs(300), Kind::Btrfs(256)];

fn quick_retention() -> Options {
    Options::default()
        .set("log.segment.delete.delay.ms", 0)
        .set("log.initial.task.delay.ms", 100)
        .set("log.retention.check.interval.ms", 1000)
}

fn fill(broker: &Broker) {
    mount::leave_free(&broker.data_dir(), 4 << 20);
    mount::fill(&broker.data_dir());
}

/// Each partition has only an active segment, which ends with a refused batch. Together, these batches exceed the spare space.
#[test]
fn retention_deletes_active_segments_with_unwritten_batches() {
    let test = "retention_deletes_active_segments_with_unwritten_batches";
    const PARTITIONS: i32 = 10;
    for kind in FILE_SYSTEMS {
        let options = quick_retention();
        let Some((mut broker, _mount)) = mount::broker_on(test, kind, options) else {
            continue;
        };
        let mut connection = broker.connect();
        connection.create_topic("t", PARTITIONS, &[]);
        for partition in (0..PARTITIONS).flat_map(|it| [it; 3]) {
            assert_eq!(connection.produce("t", partition, large_batch()).0, 0);
        }
        // Without reserved space, no partition learns of the full disk before it has appended a batch.
        super::assert_stops_in_order(&mut broker);
        broker.restart();
        let mut connection = broker.connect();
        wait_until("refusals of all partitions", LIMIT, || {
            fill(&broker);
            let errors = (0..PARTITIONS).map(|it| connection.produce("t", it, large_batch()).0);
            errors.filter(|it| *it != KAFKA_STORAGE_ERROR).count() == 0
        });
        connection.configure(TOPIC_RESOURCE, "t", "retention.ms", Some("1000"));
        wait_until("the deletion of all records", LIMIT, || {
            (0..PARTITIONS).all(|it| connection.list_offset("t", it, EARLIEST) >= 3)
        });
        wait_until_accepted(&mut connection, "t");
        assert_eq!(broker.metric("ringlog_partitions_offline"), 0);
        let end = connection.list_offset("t", 0, LATEST);
        broker.kill_and_restart();
        assert_eq!(broker.connect().list_offset("t", 0, LATEST), end);
    }
}

#[test]
fn a_refused_batch_that_exceeds_the_spare_space_needs_the_advised_restart() {
    let test = "a_refused_batch_that_exceeds_the_spare_space_needs_the_advised_restart";
    let Some((mut broker, _mount)) =
        mount::broker_on(test, Kind::Ext4(DISK_MIB), quick_retention())
    else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[("max.message.bytes", "9000000")]);
    assert_eq!(connection.produce("t", 0, large_batch()), (0, 0));
    fill(&broker);
    let huge = batch(&[&vec![7; 5 << 20]]);
    assert_eq!(connection.produce("t", 0, huge).0, KAFKA_STORAGE_ERROR);
    connection.configure(TOPIC_RESOURCE, "t", "retention.ms", Some("1"));
    broker.await_log(&["retention needs disk space", "t-0"]);
    super::assert_stops_in_order(&mut broker);
    broker.restart();
    let mut connection = broker.connect();
    wait_until("the deletion", LIMIT, || {
        connection.list_offset("t", 0, EARLIEST) == 1
    });
    wait_until_accepted(&mut connection, "t");
}

/// After a clean shutdown, no partition has reserved space.
#[test]
fn a_group_commits_on_a_full_disk_after_a_restart() {
    let test = "a_group_commits_on_a_full_disk_after_a_restart";
    for kind in FILE_SYSTEMS {
        let options = Options::default().set("offsets.topic.num.partitions", 1);
        let Some((mut broker, _mount)) = mount::broker_on(test, kind, options) else {
            continue;
        };
        let mut connection = broker.connect();
        connection.create_topic("t", 90, &[]);
        await_coordinator(&mut connection, "g", 0);
        let mut request = commit_request("g", "t", 0, &"m".repeat(4000));
        await_commit(&mut connection, 7, &request);
        super::assert_stops_in_order(&mut broker);
        broker.restart();
        fill(&broker);
        let mut connection = broker.connect();
        (0..3).for_each(|_| await_commit(&mut connection, 7, &request));
        // This commit is larger than a step of the spare space.
        let partitions = &mut request.topics[0].partitions;
        *partitions =
            Vec::from_iter((0..90).map(|it| partitions[0].clone().with_partition_index(it)));
        await_commit(&mut connection, 7, &request);
    }
}

/// The metadata log keeps its last reserved space for changes that free space.
#[test]
fn retention_can_be_lowered_when_other_changes_are_refused() {
    let test = "retention_can_be_lowered_when_other_changes_are_refused";
    let Some((broker, _mount)) = super::small_disk(test) else {
        return;
    };
    let (mut connection, topic) = (broker.connect(), "t".repeat(240));
    connection.create_topic(&topic, 1, &[]);
    fill(&broker);
    let mut set = |name, value: i32| {
        let change = config_change(TOPIC_RESOURCE, &topic, name, Some(&value.to_string()));
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![change]);
        connection.call(1, &request).responses[0].error_code
    };
    assert!((1000..9999).any(|ms| set("flush.ms", ms) == KAFKA_STORAGE_ERROR));
    assert_eq!(set("retention.ms", 1000), 0);
    assert_eq!(set("retention.bytes", 1000), 0);
}

#[test]
fn delete_records_frees_a_full_disk() {
    let test = "delete_records_frees_a_full_disk";
    let Some((broker, _mount)) = mount::broker_on(test, Kind::Ext4(DISK_MIB), quick_retention())
    else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[("segment.bytes", "2000000")]);
    for offset in 0..20 {
        assert_eq!(connection.produce("t", 0, large_batch()), (0, offset));
    }
    fill(&broker);
    assert_eq!(topics::delete_records(&mut connection, "t", 19), (0, 19));
    (0..6).for_each(|_| wait_until_accepted(&mut connection, "t"));
}
