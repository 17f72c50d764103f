//! ListPartitionReassignments (key 46), version 0.
//!
//! Partitions do not move, so the list is always empty.

use std::rc::Rc;

use crate::access::{Operation, ResourceType};
use crate::protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

pub(crate) async fn handle(_shard: Rc<Shard>, request: Request) -> Handled {
    let asked: ListPartitionReassignmentsRequest<'_> = request.decode()?;
    if let Err(error) = request.access.cluster(Operation::Describe) {
        let partition = |index: &i32| OngoingPartitionReassignment {
            partition_index: *index,
            ..Default::default()
        };
        // As in Kafka, a refusal repeats the partitions of the request.
        let topics = asked.topics.iter().flatten();
        let topics = topics.map(|topic| OngoingTopicReassignment {
            name: topic.name,
            partitions: topic.partition_indexes.iter().map(partition).collect(),
        });
        let response = ListPartitionReassignmentsResponse {
            error_code: error.code(),
            error_message: Some(ResourceType::Cluster.refusal_text()),
            topics: topics.collect(),
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let response = ListPartitionReassignmentsResponse {
        error_message: None,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
