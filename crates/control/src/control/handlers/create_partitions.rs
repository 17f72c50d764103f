//! CreatePartitions (key 37), versions 0 to 3.
//!
//! - The count is the new total. It cannot decrease.
//! - Each topic is changed on its own. `validate_only` changes nothing.
//! - The request's timeout is ignored: the response comes when every shard has the partitions.

use super::{Context, Handled, error_fields, refusal};
use crate::access::{Operation, ResourceType};
use crate::base::NodeId;
use crate::metadata::controller::{ApiError, CreatePartitions, create_partitions};
use crate::protocol::messages::create_partitions::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsResponse,
    CreatePartitionsTopicResult,
};

pub(super) fn handle(cx: &mut Context<'_>, asked: CreatePartitionsRequest<'_>) -> Handled {
    let brokers = |assignment: &CreatePartitionsAssignment| -> Vec<NodeId> {
        assignment.broker_ids.iter().copied().map(NodeId).collect()
    };
    let topics = asked.topics.iter().map(|topic| CreatePartitions {
        topic: topic.name.to_owned(),
        count: topic.count,
        assignments: topic
            .assignments
            .as_ref()
            .map(|new| new.iter().map(brokers).collect()),
    });
    let alters = |topic: &CreatePartitions| {
        let access = cx.request.access.topic(Operation::Alter, &topic.topic);
        access.is_ok()
    };
    let (topics, refused): (Vec<_>, Vec<_>) = topics.partition(alters);
    let outcome = create_partitions(
        cx.draft.image(),
        &topics,
        asked.validate_only,
        &mut cx.mutations,
    );
    let refuse = |topic: CreatePartitions| {
        let error = ApiError {
            message: None,
            ..refusal(ResourceType::Topic)
        };
        (topic.topic, Err(error))
    };
    let refused = refused.into_iter().map(refuse);
    let told: Vec<_> = outcome
        .result
        .into_iter()
        .map(|(name, result)| (name, cx.draft.told(result)))
        .chain(refused)
        .collect();
    let results = told.iter().map(|(name, result)| {
        let (error_code, error_message) = error_fields(result);
        CreatePartitionsTopicResult {
            name,
            error_code,
            error_message,
        }
    });
    let response = CreatePartitionsResponse {
        results: results.collect(),
        ..Default::default()
    };
    cx.conclude(&response, outcome.records)
}
