//! OffsetForLeaderEpoch (key 23), versions 2 to 4.
//!
//! - Returns the end offset of the requested epoch, or of the largest one below it (KIP-101, KIP-279).
//! - The client's own leader epoch is checked first: FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH (KIP-320). A broker that does not lead
//!   also answers an outdated epoch with FENCED_LEADER_EPOCH, which tells a former coordinator of its successor.

use std::rc::Rc;

use crate::access::{CLUSTER, Operation, ResourceType};
use crate::base::PartitionIndex;
use crate::node::calls::shard::{EpochAnswer, EpochQuery};
use crate::protocol::ErrorCode;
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
    let (image, mut scatter) = (shard.image(), Scatter::default());
    for topic in &asked.topics {
        let describes = match is_broker {
            true => Ok(()),
            false => access.topic(Operation::Describe, topic.topic),
        };
        for partition in &topic.partitions {
            let index = PartitionIndex(partition.partition);
            let route = || {
                shard.partitions.route(topic.topic, index).map_err(|error| {
                    let info = image.topic(topic.topic).and_then(|it| it.partition(index));
                    let latest = info.map_or(0, |it| it.leader_epoch.get());
                    match (0..latest).contains(&partition.current_leader_epoch) {
                        true => ErrorCode::FencedLeaderEpoch,
                        false => error,
                    }
                })
            };
            let found = describes.and_then(|()| route());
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
