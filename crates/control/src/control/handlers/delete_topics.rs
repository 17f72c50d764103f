//! DeleteTopics (key 20), versions 1 to 6.
//!
//! - From version 6, a topic is named by name or by id (KIP-516).
//! - With `delete.topic.enable=false`, the error is TOPIC_DELETION_DISABLED from version 3, and INVALID_REQUEST before.
//! - From version 5, errors have messages.
//! - When the response comes, clients no longer see the topic. Its files are deleted later.

use super::{Context, Handled, error_fields};
use crate::base::TopicId;
use crate::metadata::controller::{DeleteTopic, DeletedTopic, delete_topics};
use crate::protocol::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicsRequest, DeleteTopicsResponse,
};

pub(super) fn handle(cx: &mut Context<'_>, asked: DeleteTopicsRequest<'_>) -> Handled {
    let by_name = asked.topic_names.iter().map(|name| DeleteTopic {
        name: Some((*name).to_owned()),
        id: TopicId::ZERO,
    });
    let by_either = asked.topics.iter().map(|topic| DeleteTopic {
        name: topic.name.map(str::to_owned),
        id: topic.topic_id,
    });
    let topics: Vec<DeleteTopic> = by_name.chain(by_either).collect();
    let image = cx.draft.image();
    let outcome = delete_topics(
        image,
        &cx.request.access,
        &topics,
        cx.request.version,
        &mut cx.mutations,
    );
    let results: Vec<DeletedTopic> = outcome
        .result
        .into_iter()
        .map(|topic| DeletedTopic {
            result: cx.draft.told(topic.result),
            ..topic
        })
        .collect();
    let response = DeleteTopicsResponse {
        responses: results.iter().map(answer).collect(),
        ..Default::default()
    };
    cx.conclude(&response, outcome.records)
}

fn answer(deleted: &DeletedTopic) -> DeletableTopicResult<'_> {
    let (error_code, error_message) = error_fields(&deleted.result);
    DeletableTopicResult {
        name: deleted.name.as_deref(),
        topic_id: deleted.id,
        error_code,
        error_message,
    }
}
