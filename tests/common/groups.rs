//! The first requests of a group's member, and the offsets of groups.

use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::{
    AlterShareGroupOffsetsRequest, ConsumerGroupHeartbeatRequest, FindCoordinatorRequest, GroupId,
    JoinGroupRequest, OffsetCommitRequest, OffsetFetchRequest, ShareGroupHeartbeatRequest,
    TopicName, alter_share_group_offsets_request as alter,
};
use ringlog::protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, Subtopology, Topology,
};

use super::wire::{Connection, text};
use super::{PATIENCE, wait_for, wait_until};

/// A request for the coordinator of a group (type 0) or of a transactional id (type 1).
pub fn find_request(key: &str, key_type: i8) -> FindCoordinatorRequest {
    FindCoordinatorRequest::default()
        .with_key(text(key))
        .with_key_type(key_type)
}

/// Repeats a [`find_request`] until there is a coordinator. Their topic is created by the first request for one.
pub fn await_coordinator(connection: &mut Connection, key: &str, key_type: i8) {
    let request = find_request(key, key_type);
    wait_until("a coordinator", PATIENCE, || {
        connection.call(3, &request).error_code == 0
    });
}

/// The request with which a consumer joins a classic group. Its session and a rebalance have the same timeout.
pub fn classic_join(group: &str, timeout_ms: i32) -> JoinGroupRequest {
    let protocol = JoinGroupRequestProtocol::default().with_name(text("range"));
    JoinGroupRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_session_timeout_ms(timeout_ms)
        .with_rebalance_timeout_ms(timeout_ms)
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![protocol])
}

/// The heartbeat with which a member joins a group with the consumer protocol.
pub fn consumer_join(group: &str, member: &str, topic: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_member_id(text(member))
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_names(Some(vec![TopicName(text(topic))]))
        .with_topic_partitions(Some(Vec::new()))
}

/// The heartbeat with which a member joins a share group.
pub fn share_join(group: &str, member: &str, topic: &str) -> ShareGroupHeartbeatRequest {
    ShareGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_member_id(text(member))
        .with_subscribed_topic_names(Some(vec![TopicName(text(topic))]))
}

/// The heartbeat with which a member joins a Streams group.
pub fn streams_join<'a>(
    group_id: &'a str,
    only: Subtopology<'a>,
) -> StreamsGroupHeartbeatRequest<'a> {
    StreamsGroupHeartbeatRequest {
        group_id,
        member_id: "member",
        rebalance_timeout_ms: 60_000,
        process_id: Some("process"),
        topology: Some(Topology {
            epoch: 0,
            subtopologies: vec![only],
        }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    }
}

/// A request to commit an offset for partition 0 of a topic, from a client that is no member.
pub fn commit_request(
    group: &str,
    topic: &str,
    offset: i64,
    metadata: &str,
) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition::default()
        .with_committed_offset(offset)
        .with_committed_metadata(Some(text(metadata)));
    let topic = OffsetCommitRequestTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partitions(vec![partition]);
    OffsetCommitRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(vec![topic])
}

/// Sends a [`commit_request`]. Returns the error code.
pub fn commit(
    connection: &mut Connection,
    group: &str,
    topic: &str,
    offset: i64,
    metadata: &str,
) -> i16 {
    let request = commit_request(group, topic, offset, metadata);
    connection.call(7, &request).topics[0].partitions[0].error_code
}

/// Repeats a commit until the coordinator has loaded and accepts it.
pub fn await_commit(connection: &mut Connection, version: i16, request: &OffsetCommitRequest) {
    wait_until("a commit", PATIENCE, || {
        connection.call(version, request).topics[0].partitions[0].error_code == 0
    });
}

/// A request for the committed offsets of these partitions.
pub fn offsets_request(group: &str, topic: &str, partitions: Vec<i32>) -> OffsetFetchRequest {
    let topic = OffsetFetchRequestTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partition_indexes(partitions);
    OffsetFetchRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(Some(vec![topic]))
}

/// The committed offset of partition 0, or the error code.
pub fn offset(connection: &mut Connection, group: &str, topic: &str) -> Result<i64, i16> {
    let answer = connection.call(5, &offsets_request(group, topic, vec![0]));
    match answer.error_code {
        0 => Ok(answer.topics[0].partitions[0].committed_offset),
        error => Err(error),
    }
}

/// The committed offset of partition 0, once the coordinator has loaded.
pub fn await_offset(connection: &mut Connection, group: &str, topic: &str) -> i64 {
    wait_for("the loaded coordinator", PATIENCE, || {
        offset(connection, group, topic).ok()
    })
}

/// A request to set the start offset of a share group in partition 0 of a topic.
pub fn share_reset_request(group: &str, topic: &str, offset: i64) -> AlterShareGroupOffsetsRequest {
    let partition = alter::AlterShareGroupOffsetsRequestPartition::default();
    let topic = alter::AlterShareGroupOffsetsRequestTopic::default()
        .with_topic_name(TopicName(text(topic)))
        .with_partitions(vec![partition.with_start_offset(offset)]);
    AlterShareGroupOffsetsRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(vec![topic])
}

/// Repeats a [`share_reset_request`] until the coordinators accept it.
pub fn reset_share_group(connection: &mut Connection, group: &str, topic: &str, offset: i64) {
    let request = share_reset_request(group, topic, offset);
    wait_for("a reset", PATIENCE, || {
        let answer = connection.call(0, &request);
        (answer.responses.first()?.partitions[0].error_code == 0).then_some(())
    });
}
