//! DescribeQuorum (key 55), versions 0 to 2.
//!
//! - A single node is the only voter, and has the whole metadata log. The controllers of a quorum report the state of their Raft
//!   replica instead, even if they are not active: see `voter/describe.rs`.
//! - The request must name partition 0 of `__cluster_metadata` and nothing else. Otherwise every partition is
//!   UNKNOWN_TOPIC_OR_PARTITION.
//! - Version 1 adds the times of the last fetch (KIP-836), and version 2 the nodes (KIP-853). A single node names no
//!   controller listener.

use super::{Context, Handled};
use crate::access::Operation;
use crate::base::TopicId;
use crate::io::clock;
use crate::metadata::topic_name::CLUSTER_METADATA;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_quorum::{
    AskedTopic, DescribeQuorumRequest, DescribeQuorumResponse, Node, PartitionData, ReplicaState,
    TopicData,
};

pub(super) fn handle(cx: &mut Context<'_>, asked: DescribeQuorumRequest<'_>) -> Handled {
    if let Err(error) = cx.authorize(Operation::Describe) {
        let response = DescribeQuorumResponse {
            error_code: error.code.code(),
            error_message: error.message.as_deref(),
            ..Default::default()
        };
        return cx.conclude(&response, Vec::new());
    }
    if !is_about_metadata(&asked.topics) {
        return cx.conclude(&unknown_partitions(&asked.topics), Vec::new());
    }
    let image = cx.draft.image();
    let node_id = image.settings().node_id.get();
    let now = clock::now().wall.0;
    let metadata = PartitionData {
        error_message: Some(""),
        leader_id: node_id,
        leader_epoch: image.epoch().get(),
        high_watermark: image.version(),
        current_voters: vec![ReplicaState {
            replica_id: node_id,
            replica_directory_id: match cx.request.version {
                0 | 1 => TopicId::ZERO,
                _ => image.voter_directory(),
            },
            log_end_offset: image.version(),
            last_fetch_timestamp: now,
            last_caught_up_timestamp: now,
        }],
        ..Default::default()
    };
    let response = DescribeQuorumResponse {
        topics: vec![TopicData {
            topic_name: CLUSTER_METADATA,
            partitions: vec![metadata],
        }],
        nodes: match cx.request.version {
            0 | 1 => Vec::new(),
            _ => vec![Node {
                node_id,
                ..Default::default()
            }],
        },
        ..Default::default()
    };
    cx.conclude(&response, Vec::new())
}

pub(in crate::control) fn is_about_metadata(topics: &[AskedTopic<'_>]) -> bool {
    match topics {
        [topic] => {
            let partitions = topic.partitions.iter().map(|it| it.partition_index);
            topic.topic_name == CLUSTER_METADATA && partitions.eq([0])
        }
        _ => false,
    }
}

pub(in crate::control) fn unknown_partitions<'a>(
    topics: &[AskedTopic<'a>],
) -> DescribeQuorumResponse<'a> {
    let topics = topics.iter().map(|topic| TopicData {
        topic_name: topic.topic_name,
        partitions: topic
            .partitions
            .iter()
            .map(|partition| PartitionData {
                partition_index: partition.partition_index,
                error_code: ErrorCode::UnknownTopicOrPartition.code(),
                error_message: Some("This server does not host this topic-partition."),
                ..Default::default()
            })
            .collect(),
    });
    DescribeQuorumResponse {
        topics: topics.collect(),
        ..Default::default()
    }
}
