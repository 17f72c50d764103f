//! ListPartitionReassignments (key 46), version 0.
//!
//! - Null topics ask for all. The response has only the partitions that are being reassigned.
//! - On a single node, partitions do not move, so the list is empty.

use super::{Context, Handled, all_partitions};
use crate::access::Operation;
use crate::base::PartitionIndex;
use crate::metadata::controller::ApiError;
use crate::metadata::controller::cluster::ongoing_reassignment;
use crate::protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
    OngoingPartitionReassignment, OngoingTopicReassignment,
};

pub(super) fn handle(
    cx: &mut Context<'_>,
    asked: ListPartitionReassignmentsRequest<'_>,
) -> Handled {
    if let Err(error) = cx.authorize(Operation::Describe) {
        return cx.conclude(&rejection(&asked, &error), Vec::new());
    }
    let image = cx.draft.image().clone();
    let selected = match asked.topics {
        Some(named) => Vec::from_iter(named.into_iter().map(|it| (it.name, it.partition_indexes))),
        None => all_partitions(&image),
    };
    let topics = selected.into_iter().filter_map(|(name, indexes)| {
        let topic = image.topic(name)?;
        let ongoing = |index| ongoing_reassignment(index, topic.partition(PartitionIndex(index))?);
        let partitions = Vec::from_iter(indexes.into_iter().filter_map(ongoing));
        (!partitions.is_empty()).then_some(OngoingTopicReassignment { name, partitions })
    });
    let response = ListPartitionReassignmentsResponse {
        error_message: None,
        topics: topics.collect(),
        ..Default::default()
    };
    cx.conclude(&response, Vec::new())
}

/// As in Kafka, a rejection repeats the partitions of the request.
fn rejection<'a>(
    asked: &ListPartitionReassignmentsRequest<'a>,
    error: &'a ApiError,
) -> ListPartitionReassignmentsResponse<'a> {
    let partition = |index: &i32| OngoingPartitionReassignment {
        partition_index: *index,
        ..Default::default()
    };
    let named = asked.topics.iter().flatten();
    let topics = named.map(|topic| OngoingTopicReassignment {
        name: topic.name,
        partitions: topic.partition_indexes.iter().map(partition).collect(),
    });
    ListPartitionReassignmentsResponse {
        error_code: error.code.code(),
        error_message: error.message.as_deref(),
        topics: topics.collect(),
        ..Default::default()
    }
}
