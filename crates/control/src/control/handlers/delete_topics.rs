//! DeleteTopics (key 20), versions 1 to 6.
//!
//! - From version 6, a topic is named by name or by id (KIP-516).
//! - With `delete.topic.enable=false`, the error is TOPIC_DELETION_DISABLED from version 3, and INVALID_REQUEST before.
//! - From version 5, errors have messages.
//! - When the response comes, clients no longer see the topic. Its files are deleted later.

use super::{Unanswered, conclude, error_fields};
use crate::base::TopicId;
use crate::control::draft::Draft;
use crate::metadata::controller::{DeleteTopic, DeletedTopic, Mutations, delete_topics};
use crate::node::calls::control::ForwardedRequest;
use crate::protocol::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicsRequest, DeleteTopicsResponse,
};
use crate::protocol::{Encoded, LossyStrings};

pub(super) fn handle(
    draft: &mut Draft,
    request: &ForwardedRequest,
    mutations: &mut Mutations,
) -> Result<Encoded, Unanswered> {
    let lossy = LossyStrings::default();
    let asked: DeleteTopicsRequest<'_> = request.decode(&lossy)?;
    let by_name = asked.topic_names.iter().map(|name| DeleteTopic {
        name: Some((*name).to_owned()),
        id: TopicId::ZERO,
    });
    let by_either = asked.topics.iter().map(|topic| DeleteTopic {
        name: topic.name.map(str::to_owned),
        id: topic.topic_id,
    });
    let topics: Vec<DeleteTopic> = by_name.chain(by_either).collect();
    let image = draft.image();
    let outcome = delete_topics(image, &request.access, &topics, request.version, mutations);
    let results: Vec<DeletedTopic> = outcome
        .result
        .into_iter()
        .map(|topic| DeletedTopic {
            result: draft.told(topic.result),
            ..topic
        })
        .collect();
    let response = DeleteTopicsResponse {
        responses: results.iter().map(answer).collect(),
        ..Default::default()
    };
    conclude(request, &response, draft, outcome.records)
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
