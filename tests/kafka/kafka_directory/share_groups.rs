//! A share group that Kafka and Ringlog serve in turns.

use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{
    DeleteGroupsRequest, ReadShareGroupStateRequest, ShareGroupHeartbeatRequest,
    WriteShareGroupStateRequest, read_share_group_state_request as read,
    write_share_group_state_request as write,
};

use super::*;
use crate::common::codes::INVALID_REQUEST;
use crate::common::groups::share_join;
use crate::common::wire::EARLIEST;

const GROUP: &str = "workers";
const ACKNOWLEDGED: i8 = 2;
/// Above the epochs that the group and the partition's leader get in this test.
const EPOCH: i32 = 100;

/// A member of the group.
struct Member(ShareGroupHeartbeatRequest);

impl Member {
    fn new(id: &str, topic: &str) -> Member {
        Member(share_join(GROUP, id, topic))
    }

    /// Sends heartbeats until it has all partitions of its topic. Returns its epoch.
    fn await_partitions(&mut self, connection: &mut Connection, partitions: usize) -> i32 {
        wait_for("an assignment", ANSWER_LIMIT * 3, || {
            let answer = connection.call(1, &self.0);
            let topics = answer.assignment?.topic_partitions;
            self.0.member_epoch = answer.member_epoch;
            (topics.first()?.partitions.len() == partitions).then_some(answer.member_epoch)
        })
    }

    fn leave(self, connection: &mut Connection) {
        assert_eq!(
            connection.call(1, &self.0.with_member_epoch(-1)).error_code,
            0
        );
    }
}

/// The metadata of a topic, in a version that has its id.
fn described(connection: &mut Connection, topic: &str) -> MetadataResponseTopic {
    let mut answer = connection.call(12, &metadata_request(topic));
    answer.topics.remove(0)
}

/// The acknowledged records of a share-partition. `None` if it does not exist.
fn acknowledged(connection: &mut Connection, topic: &str, partition: i32) -> Option<Vec<i64>> {
    let partition = read::PartitionData::default().with_partition(partition);
    let topic = read::ReadStateData::default()
        .with_topic_id(described(connection, topic).topic_id)
        .with_partitions(vec![partition.with_leader_epoch(EPOCH)]);
    let request = ReadShareGroupStateRequest::default()
        .with_group_id(text(GROUP))
        .with_topics(vec![topic]);
    wait_for("the share coordinator", ANSWER_LIMIT, || {
        let answer = connection.call(0, &request);
        let state = &answer.results[0].partitions[0];
        let offsets = state
            .state_batches
            .iter()
            .flat_map(|it| it.first_offset..=it.last_offset);
        match state.error_code {
            0 => Some(Some(offsets.collect())),
            INVALID_REQUEST => Some(None),
            _ => None,
        }
    })
}

/// Stores the acknowledgement of a record, as the partition's leader would.
fn acknowledge(connection: &mut Connection, topic: &str, partition: i32, offset: i64) {
    acknowledged(connection, topic, partition).expect("a share-partition");
    let batch = write::StateBatch::default()
        .with_first_offset(offset)
        .with_last_offset(offset)
        .with_delivery_state(ACKNOWLEDGED)
        .with_delivery_count(1);
    let partition = write::PartitionData::default()
        .with_partition(partition)
        .with_state_epoch(EPOCH)
        .with_leader_epoch(EPOCH)
        .with_state_batches(vec![batch]);
    let topic = write::WriteStateData::default()
        .with_topic_id(described(connection, topic).topic_id)
        .with_partitions(vec![partition]);
    let request = WriteShareGroupStateRequest::default()
        .with_group_id(text(GROUP))
        .with_topics(vec![topic]);
    assert_eq!(
        connection.call(0, &request).results[0].partitions[0].error_code,
        0
    );
}

fn switch(broker: &mut Broker, signal: &str, kind: Kind) -> Connection {
    broker.terminate(signal);
    broker.restart_as(kind);
    broker.connect()
}

#[test]
fn a_share_group_goes_on_in_ringlog_and_back_in_kafka() {
    if deps::skips_without_kafka("kafka_directory") {
        return;
    }
    let options = Options::default()
        .set("share.coordinator.state.topic.num.partitions", 3)
        .set("share.coordinator.state.topic.prune.interval.ms", 500)
        .set("offsets.topic.num.partitions", 1);
    let mut broker = Broker::start_kind(Kind::Kafka, options);
    let kafka = &mut broker.connect();
    kafka.create_topic("jobs", 2, &[]);
    kafka.create_topic("mails", 1, &[]);
    kafka.call(2, &find_request(GROUP, 0));
    let (mut first, mut second) = (Member::new("first", "jobs"), Member::new("second", "mails"));
    let epoch = first.await_partitions(kafka, 2);
    for (partition, offset) in [(0, 3), (0, 5), (1, 7)] {
        acknowledge(kafka, "jobs", partition, offset);
    }

    let ringlog = &mut switch(&mut broker, "TERM", Kind::Ringlog);
    assert_eq!(first.await_partitions(ringlog, 2), epoch, "no rebalance");
    assert_eq!(acknowledged(ringlog, "jobs", 0), Some(vec![3, 5]));
    let epoch = second.await_partitions(ringlog, 1);
    acknowledge(ringlog, "mails", 0, 1);
    let starts = |ringlog: &mut Connection| -> i64 {
        (0..3)
            .map(|it| ringlog.list_offset("__share_group_state", it, EARLIEST))
            .sum()
    };
    let before = starts(ringlog);
    wait_until("a pruning", ANSWER_LIMIT, || {
        acknowledge(ringlog, "jobs", 1, 7);
        starts(ringlog) > before
    });
    acknowledge(ringlog, "jobs", 0, 4);

    let kafka = &mut switch(&mut broker, "KILL", Kind::Kafka);
    assert_eq!(second.await_partitions(kafka, 1), epoch, "no rebalance");
    assert_eq!(acknowledged(kafka, "jobs", 0), Some(vec![3, 4, 5]));
    assert_eq!(acknowledged(kafka, "jobs", 1), Some(vec![7]));
    assert_eq!(acknowledged(kafka, "mails", 0), Some(vec![1]));
    first.leave(kafka);

    let ringlog = &mut switch(&mut broker, "TERM", Kind::Ringlog);
    second.await_partitions(ringlog, 1);
    second.leave(ringlog);
    let deletion = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text(GROUP))]);
    assert_eq!(ringlog.call(2, &deletion).results[0].error_code, 0);

    let kafka = &mut switch(&mut broker, "TERM", Kind::Kafka);
    assert_eq!(acknowledged(kafka, "jobs", 1), None);
    let heartbeat = Member::new("third", "none").0;
    let epoch = wait_for("the group coordinator", ANSWER_LIMIT, || {
        let answer = kafka.call(1, &heartbeat);
        (answer.error_code == 0).then_some(answer.member_epoch)
    });
    assert_eq!(epoch, 2, "a new group");
}
