//! Logs of coordinators with a record of every type, and batches with delayed records.

use crate::base::fuzz::joined;
use crate::base::{GenerationId, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId};
use crate::group::records::{
    CommittedOffset, GroupValue, MemberValue, group_record, offset_record,
};
use crate::protocol::messages::{
    consumer_group_records as consumer, share_group_records as share, share_state_records as state,
    streams_group_records as streams, transaction_records as transaction,
};
use crate::protocol::records::{BatchBuilder, Header};
use crate::protocol::{Message, Writer};
use crate::share_partition::delay::NOT_BEFORE;

pub(super) const TOPIC: &str = "t";
pub(super) const TOPIC_ID: TopicId = TopicId([7; 16]);

/// The subscription of a classic member to that topic.
const SUBSCRIPTION: &[u8] = b"\0\0\0\0\0\x01\0\x01t\xff\xff\xff\xff";

/// A key and its value.
type Record = [Vec<u8>; 2];

pub(super) fn groups() -> Vec<Vec<u8>> {
    let logs = [
        classic_group(),
        consumer_group(),
        share_group(),
        streams_group(),
    ];
    logs.map(|log| joined(log.as_flattened())).into()
}

fn classic_group() -> Vec<Record> {
    let member = MemberValue {
        member_id: "m".into(),
        group_instance_id: Some("i".into()),
        client_id: "c".into(),
        client_host: "h".into(),
        rebalance_timeout_ms: 30_000,
        session_timeout_ms: 10_000,
        subscription: SUBSCRIPTION.into(),
        assignment: Default::default(),
    };
    let other = MemberValue {
        member_id: "n".into(),
        group_instance_id: Some("j".into()),
        ..member.clone()
    };
    let group = GroupValue {
        protocol_type: "consumer".into(),
        generation_id: GenerationId(1),
        protocol_name: Some("range".into()),
        leader: Some("m".into()),
        state_timestamp: Some(TimestampMs(1)),
        members: vec![member, other],
    };
    let offset = CommittedOffset {
        offset: Offset(5),
        leader_epoch: LeaderEpoch(0),
        metadata: "".into(),
        commit_timestamp: TimestampMs(1),
        expire_timestamp: None,
        topic_id: TOPIC_ID,
    };
    let records = [
        group_record("g", &group),
        offset_record("g", TOPIC, PartitionIndex(0), &offset),
    ];
    records
        .map(|it| [it.key.to_vec(), it.value.unwrap_or_default().to_vec()])
        .into()
}

fn consumer_group() -> Vec<Record> {
    let details = consumer::ConsumerGroupMemberMetadataValue {
        instance_id: Some("i"),
        subscribed_topic_names: vec![TOPIC],
        subscribed_topic_regex: Some("t.*"),
        classic_member_metadata: Some(consumer::ClassicMemberMetadata {
            session_timeout_ms: 10_000,
            supported_protocols: vec![consumer::ClassicProtocol {
                name: "range",
                metadata: SUBSCRIPTION,
            }],
        }),
        ..Default::default()
    };
    let pattern = consumer::ConsumerGroupRegularExpressionKey {
        group_id: "g",
        regular_expression: "t.*",
    };
    let resolved = consumer::ConsumerGroupRegularExpressionValue {
        topics: vec![TOPIC],
        ..Default::default()
    };
    let current = consumer::ConsumerGroupCurrentMemberAssignmentValue {
        member_epoch: 1,
        assigned_partitions: vec![consumer::TopicPartitions {
            topic_id: TOPIC_ID,
            partitions: vec![0, 1],
            assignment_epochs: Some(vec![1, 1]),
        }],
        ..Default::default()
    };
    vec![
        of_group(3, &epoch()),
        of_member(5, &details),
        [encoded(16, 0, &pattern), encoded(0, 0, &resolved)],
        of_member(7, &target()),
        of_group(6, &targets()),
        of_member(8, &current),
    ]
}

fn share_group() -> Vec<Record> {
    let details = share::ShareGroupMemberMetadataValue {
        subscribed_topic_names: vec![TOPIC],
        ..Default::default()
    };
    let current = share::ShareGroupCurrentMemberAssignmentValue {
        member_epoch: 1,
        assigned_partitions: vec![share::TopicPartitions {
            topic_id: TOPIC_ID,
            partitions: vec![0, 1],
        }],
        ..Default::default()
    };
    let topic = |index| share::TopicPartitionsInfo {
        topic_id: TOPIC_ID,
        topic_name: TOPIC,
        partitions: vec![index],
    };
    let topics = share::ShareGroupStatePartitionMetadataValue {
        initializing_topics: vec![topic(1)],
        initialized_topics: vec![topic(0)],
        deleting_topics: vec![Default::default()],
    };
    vec![
        of_group(11, &epoch()),
        of_member(10, &details),
        of_member(13, &target()),
        of_group(12, &targets()),
        of_member(14, &current),
        of_group(15, &topics),
    ]
}

fn streams_group() -> Vec<Record> {
    let group = streams::StreamsGroupMetadataValue {
        epoch: 1,
        ..Default::default()
    };
    let internal = |name| streams::TopicInfo {
        name,
        ..Default::default()
    };
    let topology = streams::StreamsGroupTopologyValue {
        epoch: 0,
        subtopologies: vec![streams::Subtopology {
            subtopology_id: "0",
            source_topics: vec![TOPIC],
            state_changelog_topics: vec![internal("changes")],
            copartition_groups: vec![streams::CopartitionGroup {
                source_topics: vec![0],
                ..Default::default()
            }],
            ..Default::default()
        }],
    };
    let target = streams::StreamsGroupTargetAssignmentMemberValue {
        active_tasks: vec![streams::TargetTaskIds {
            subtopology_id: "0",
            partitions: vec![0, 1],
        }],
        ..Default::default()
    };
    let current = streams::StreamsGroupCurrentMemberAssignmentValue {
        member_epoch: 1,
        state: 1,
        active_tasks: vec![streams::TaskIds {
            subtopology_id: "0",
            partitions: vec![0, 1],
            assignment_epochs: Some(vec![1, 1]),
        }],
        ..Default::default()
    };
    vec![
        of_group(17, &group),
        of_group(23, &topology),
        of_member(19, &streams::StreamsGroupMemberMetadataValue::default()),
        of_member(21, &target),
        of_group(20, &targets()),
        of_member(22, &current),
    ]
}

fn epoch() -> consumer::ConsumerGroupMetadataValue {
    consumer::ConsumerGroupMetadataValue {
        epoch: 1,
        metadata_hash: 2,
    }
}

fn targets() -> consumer::ConsumerGroupTargetAssignmentMetadataValue {
    consumer::ConsumerGroupTargetAssignmentMetadataValue {
        assignment_epoch: 1,
        assignment_timestamp: 2,
    }
}

fn target() -> consumer::ConsumerGroupTargetAssignmentMemberValue {
    consumer::ConsumerGroupTargetAssignmentMemberValue {
        topic_partitions: vec![consumer::TopicPartition {
            topic_id: TOPIC_ID,
            partitions: vec![0, 1],
        }],
    }
}

fn of_group<'a>(kind: i16, value: &impl Message<'a>) -> Record {
    let key = consumer::ConsumerGroupKey { group_id: "g" };
    [encoded(kind, 0, &key), encoded(0, 0, value)]
}

fn of_member<'a>(kind: i16, value: &impl Message<'a>) -> Record {
    let key = consumer::ConsumerGroupMemberKey {
        group_id: "g",
        member_id: "m",
    };
    [encoded(kind, 0, &key), encoded(0, 0, value)]
}

/// One in each state, and in both versions.
pub(super) fn transactions() -> Vec<Vec<u8>> {
    let log = |transaction_status: i8| {
        let key = transaction::TransactionLogKey {
            transactional_id: "x",
        };
        let value = transaction::TransactionLogValue {
            producer_id: 9,
            transaction_timeout_ms: 60_000,
            transaction_status,
            transaction_partitions: Some(vec![transaction::PartitionsSchema {
                topic: TOPIC,
                partition_ids: vec![0, 1],
            }]),
            ..Default::default()
        };
        let record = |version| [encoded(0, 0, &key), encoded(version, version, &value)];
        joined([0, 1].map(record).as_flattened())
    };
    (0..8).map(log).collect()
}

pub(super) fn share_state() -> Vec<Vec<u8>> {
    let key = state::ShareStateKey {
        group_id: "g",
        topic_id: TOPIC_ID,
        partition: 0,
    };
    let batch = |first_offset, delivery_state| state::StateBatch {
        first_offset,
        last_offset: first_offset + 4,
        delivery_state,
        delivery_count: 1,
    };
    let snapshot = state::ShareSnapshotValue {
        state_batches: vec![batch(0, 0), batch(5, 2)],
        ..Default::default()
    };
    let update = state::ShareUpdateValue {
        start_offset: 1,
        state_batches: vec![batch(3, 4)],
        ..Default::default()
    };
    vec![joined(&[
        encoded(0, 0, &key),
        encoded(0, 0, &snapshot),
        encoded(1, 0, &key),
        encoded(0, 0, &update),
    ])]
}

pub(super) fn delayed() -> Vec<Vec<u8>> {
    let mut builder = BatchBuilder::new();
    for time in ["500", "9223372036854775807", "-1", "700"] {
        let header = Header {
            key: NOT_BEFORE.as_bytes(),
            value: Some(time.as_bytes()),
        };
        builder.push(TimestampMs(1), None, None, &[header]);
    }
    vec![builder.build().expect("it is small")]
}

/// A key after its type, or a value after its version.
fn encoded<'a>(prefix: i16, version: i16, message: &impl Message<'a>) -> Vec<u8> {
    let mut writer = Writer::new();
    writer.i16(prefix);
    message.encode(&mut writer, version).expect("it is small");
    writer.into_bytes()
}
