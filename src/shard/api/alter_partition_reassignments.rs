//! AlterPartitionReassignments (key 45), versions 0 and 1.
//!
//! - A partition can be assigned to the node that has it, which changes nothing. Any other node is
//!   INVALID_REPLICA_ASSIGNMENT.
//! - Null replicas cancel a reassignment: NO_REASSIGNMENT_IN_PROGRESS.
//! - Version 1 can forbid another number of replicas (KIP-860). That number is always 1 here.

use std::rc::Rc;

use crate::access::{Operation, ResourceType};
use crate::base::{NodeId, PartitionIndex};
use crate::metadata::controller::{ApiError, reassign_partition};
use crate::protocol::ErrorCode;
use crate::protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: AlterPartitionReassignmentsRequest<'_> = request.decode()?;
    let topics = asked.topics.iter();
    request.check_named(topics.map(|it| (it.name, it.partitions.len())))?;
    let image = shard.image();
    let access = request.access.cluster(Operation::Alter);
    let access = access.map_err(|code| ApiError::new(code, ResourceType::Cluster.refusal_text()));
    let mut results: Vec<Result<(), ApiError>> = Vec::new();
    for topic in &asked.topics {
        for partition in &topic.partitions {
            let ids = partition.replicas.as_deref();
            let nodes: Option<Vec<NodeId>> =
                ids.map(|ids| ids.iter().copied().map(NodeId).collect());
            let index = PartitionIndex(partition.partition_index);
            let reassign = || reassign_partition(&image, topic.name, index, nodes.as_deref());
            results.push(access.clone().and_then(|()| reassign()));
        }
    }
    let mut answers = results.iter().map(|result| result.as_ref().err());
    let responses = asked.topics.iter().map(|topic| ReassignableTopicResponse {
        name: topic.name,
        partitions: topic
            .partitions
            .iter()
            .zip(answers.by_ref())
            .map(|(partition, error)| ReassignablePartitionResponse {
                partition_index: partition.partition_index,
                error_code: error.map_or(ErrorCode::None, |error| error.code).code(),
                error_message: error.and_then(|error| error.message.as_deref()),
            })
            .collect(),
    });
    let response = AlterPartitionReassignmentsResponse {
        allow_replication_factor_change: asked.allow_replication_factor_change,
        error_code: access.as_ref().err().map_or(0, |error| error.code.code()),
        // As in Kafka, the message is null only if the request has topics.
        error_message: match &access {
            Ok(()) => asked.topics.is_empty().then_some(""),
            Err(error) => error.message.as_deref(),
        },
        responses: responses.collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
