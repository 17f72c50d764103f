//! ShareGroupHeartbeat (key 76), version 1.
//!
//! - A member of a share group joins, leaves, or reports that it is alive. The response has its partitions, if they have
//!   changed (KIP-932).
//! - A partition is assigned once its share-partition is initialized. That happens after the response, so the first member
//!   gets its partitions with its second heartbeat.
//! - If the cluster has not finalized `share.version` 1, every response is UNSUPPORTED_VERSION.

use std::rc::Rc;

use crate::access::{Access, Operation};
use crate::coordinator::Paid;
use crate::group::{Heard, Refusal, ShareHeartbeat};
use crate::protocol::ErrorCode;
use crate::protocol::messages::share_group_heartbeat::{
    Assignment, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, TopicPartitions,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::route::{ask, owned};
use crate::shard::coordinators::share_groups::initialize;

/// The length of a UUID as text.
const MEMBER_ID_CHARS_MAX: usize = 36;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: ShareGroupHeartbeatRequest<'_> = request.decode()?;
    if shard.image().share_version() == 0 {
        return Ok(refuse(&request, ErrorCode::UnsupportedVersion, None));
    }
    if let Err(error) = allows(&shard, &request.access, &asked) {
        return Ok(refuse(&request, error, None));
    }
    if let Some(wrong) = check(&asked) {
        return Ok(refuse(&request, ErrorCode::InvalidRequest, Some(wrong)));
    }
    let names = asked.subscribed_topic_names.as_ref();
    let heartbeat = ShareHeartbeat {
        group_id: asked.group_id.to_owned(),
        member_id: asked.member_id.to_owned(),
        member_epoch: asked.member_epoch,
        rack_id: owned(asked.rack_id),
        topics: names.map(|names| names.iter().map(|name| (*name).to_owned()).collect()),
        client_id: owned(request.header.client_id.as_deref()).unwrap_or_default(),
        client_host: format!("/{}", request.peer.host),
    };
    let heartbeat = Paid(request.peer.principal().into(), heartbeat);
    Ok(match ask(&shard, asked.group_id, heartbeat).await {
        Ok(Ok((heard, work))) => {
            if !work.is_empty() {
                initialize(
                    &shard,
                    request.peer.principal().into(),
                    asked.group_id,
                    work,
                );
            }
            Response::encode(&request.header, &encode(&heard))
        }
        Ok(Err(Refusal { error, message })) => refuse(&request, error, Some(&message)),
        Err(error) => refuse(&request, error, None),
    })
}

/// The checks whose errors have no message, in Kafka's order.
fn allows(
    shard: &Shard,
    access: &Access,
    asked: &ShareGroupHeartbeatRequest<'_>,
) -> Result<(), ErrorCode> {
    access.group(Operation::Read, asked.group_id)?;
    if !(1..=MEMBER_ID_CHARS_MAX).contains(&asked.member_id.encode_utf16().count()) {
        return Err(ErrorCode::InvalidRequest);
    }
    let Some(topics) = &asked.subscribed_topic_names else {
        return Ok(());
    };
    // If old records move without a fetch, a subscription alone copies them to the dead-letter topic.
    let settings = shard.share_settings(&asked.group_id.into());
    let operation = match settings.group.dead_letter_after_ms {
        Some(_) => Operation::Read,
        None => Operation::Describe,
    };
    topics.iter().try_for_each(|it| access.topic(operation, it))
}

/// The message for a request that is wrong whatever its group is.
fn check(asked: &ShareGroupHeartbeatRequest<'_>) -> Option<&'static str> {
    let is_blank = |text: &str| text.trim().is_empty();
    let topics = asked.subscribed_topic_names.as_ref();
    if is_blank(asked.member_id) {
        Some("MemberId can't be empty.")
    } else if is_blank(asked.group_id) {
        Some("GroupId can't be empty.")
    } else if asked.rack_id.is_some_and(is_blank) {
        Some("RackId can't be empty.")
    } else if asked.member_epoch == 0 && topics.is_none_or(Vec::is_empty) {
        Some("SubscribedTopicNames must be set in first request.")
    } else {
        (asked.member_epoch < -1).then_some("MemberEpoch is invalid.")
    }
}

fn refuse(request: &Request, error: ErrorCode, message: Option<&str>) -> Response {
    let response = ShareGroupHeartbeatResponse {
        error_code: error.code(),
        error_message: message,
        ..Default::default()
    };
    Response::encode(&request.header, &response)
}

fn encode(heard: &Heard) -> ShareGroupHeartbeatResponse<'_> {
    let assignment = heard.assignment.as_ref().map(|assignment| {
        let topics = assignment
            .iter()
            .map(|(topic, partitions)| TopicPartitions {
                topic_id: *topic,
                partitions: partitions.iter().map(|it| it.get()).collect(),
            });
        Assignment {
            topic_partitions: topics.collect(),
        }
    });
    ShareGroupHeartbeatResponse {
        member_id: Some(&heard.member_id),
        member_epoch: heard.member_epoch,
        heartbeat_interval_ms: heard.heartbeat_interval_ms,
        assignment,
        ..Default::default()
    }
}
