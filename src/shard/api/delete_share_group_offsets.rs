//! DeleteShareGroupOffsets (key 92), version 0.
//!
//! - Deletes a group's share-partitions of some topics (KIP-932). A topic without any is UNKNOWN_TOPIC_OR_PARTITION.
//! - A group with members is NON_EMPTY_GROUP.

use std::collections::HashMap;
use std::rc::Rc;

use crate::access::Operation;
use crate::base::TopicId;
use crate::group::ShareChange;
use crate::protocol::ErrorCode;
use crate::protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
    DeleteShareGroupOffsetsResponseTopic,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::share_groups::change;
use crate::share_state::StateError;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DeleteShareGroupOffsetsRequest<'_> = request.decode()?;
    let names = || asked.topics.iter().map(|it| it.topic_name);
    request.check_named(names().map(|name| (name, 1)))?;
    let image = shard.image();
    if image.share_version() == 0 {
        return Ok(refuse(&request, &ErrorCode::UnsupportedVersion.into()));
    }
    if let Err(error) = request.access.group(Operation::Delete, asked.group_id) {
        return Ok(refuse(&request, &error.into()));
    }
    let ids = names().map(|name| {
        request.access.topic(Operation::Read, name)?;
        Ok(image
            .topic(name)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?
            .id)
    });
    let ids: Vec<Result<TopicId, StateError>> = ids.collect();
    let delete = ShareChange::Delete(ids.iter().flatten().copied().collect());
    let payer = request.peer.principal().into();
    let outcomes = match change(&shard, &payer, asked.group_id, delete).await {
        Ok(outcomes) => outcomes,
        Err(error) => return Ok(refuse(&request, &error)),
    };
    let mut errors: HashMap<TopicId, Option<&StateError>> = HashMap::new();
    for (partition, outcome) in &outcomes {
        let error = errors.entry(partition.topic).or_default();
        *error = error.or(outcome.as_ref().err());
    }
    let nothing = StateError {
        code: ErrorCode::UnknownTopicOrPartition,
        message: "There is no offset information to delete.".into(),
    };
    let topics = names().zip(&ids).map(|(topic_name, id)| {
        let (topic_id, error) = match id.as_ref().map(|id| errors.get_key_value(id)) {
            Ok(Some((id, error))) => (*id, *error),
            Ok(None) => (TopicId::ZERO, Some(&nothing)),
            Err(error) => (TopicId::ZERO, Some(error)),
        };
        DeleteShareGroupOffsetsResponseTopic {
            topic_name,
            topic_id,
            error_code: error.map_or(0, |it| it.code.code()),
            error_message: error.map(|it| &*it.message),
        }
    });
    let response = DeleteShareGroupOffsetsResponse {
        responses: topics.collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

fn refuse(request: &Request, error: &StateError) -> Response {
    let response = DeleteShareGroupOffsetsResponse {
        error_code: error.code.code(),
        error_message: Some(&error.message),
        ..Default::default()
    };
    Response::encode(&request.header, &response)
}
