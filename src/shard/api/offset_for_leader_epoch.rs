//! OffsetForLeaderEpoch (key 23), versions 2 to 4.
//!
//! - Returns the end offset of the requested epoch, or of the largest one below it (KIP-101, KIP-279).
//! - The client's own leader epoch is checked first: FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH (KIP-320).

use std::rc::Rc;

use crate::access::{CLUSTER, Operation, ResourceType};
use crate::base::PartitionIndex;
use crate::node::calls::shard::{EpochAnswer, EpochQuery};
use crate::protocol::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    OffsetForLeaderTopicResult,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;
use crate::shard::hub::scatter::Scatter;

pub async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    let asked = match request.decode::<OffsetForLeaderEpochRequest<'_>>() {
        Ok(asked) => asked,
        Err(error) => return Response::malformed(error),
    };
    let access = &request.access;
    let is_broker = access.shows(Operation::ClusterAction, ResourceType::Cluster, CLUSTER);
    let mut scatter = Scatter::default();
    for topic in &asked.topics {
        let describes = match is_broker {
            true => Ok(()),
            false => access.topic(Operation::Describe, topic.topic),
        };
        for partition in &topic.partitions {
            let index = PartitionIndex(partition.partition);
            let found = describes.and_then(|()| shard.partitions.route(topic.topic, index));
            scatter.push(found.map(|route| {
                let query = EpochQuery {
                    partition: route.partition,
                    current_leader_epoch: partition.current_leader_epoch,
                    leader_epoch: partition.leader_epoch,
                };
                (route.owner, query)
            }));
        }
    }
    let failed = |error| EpochAnswer {
        error,
        leader_epoch: -1,
        end_offset: -1,
    };
    let answers = scatter.gather(&shard, failed).await;
    let mut answers = answers.into_iter();
    let topics = asked
        .topics
        .iter()
        .map(|topic| OffsetForLeaderTopicResult {
            topic: topic.topic,
            partitions: topic
                .partitions
                .iter()
                .zip(answers.by_ref())
                .map(|(partition, answer)| EpochEndOffset {
                    error_code: answer.error.code(),
                    partition: partition.partition,
                    leader_epoch: answer.leader_epoch,
                    end_offset: answer.end_offset,
                })
                .collect(),
        })
        .collect();
    Response::encode(
        &request.header,
        &OffsetForLeaderEpochResponse {
            topics,
            ..Default::default()
        },
    )
}
