//! ConsumerGroupHeartbeat (key 68), versions 0 and 1.
//!
//! - A member of a group with the consumer protocol joins, leaves, or reports that it is alive. The response has its
//!   partitions, if they have changed (KIP-848).
//! - From version 1, the client chooses the member's id, and may subscribe to topics by a pattern. The pattern finds only
//!   topics that the client may describe.
//! - If the cluster has not finalized `group.version` 1, every response is UNSUPPORTED_VERSION.

use std::rc::Rc;

use crate::access::{Access, Operation};
use crate::base::{PartitionIndex, TopicId};
use crate::coordinator::Paid;
use crate::group::{ConsumerHeartbeat, Heard, Refusal};
use crate::io::random;
use crate::protocol::ErrorCode;
use crate::protocol::messages::consumer_group_heartbeat::{
    Assignment, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::route::{ask, owned};

const GROUP_ID_EMPTY: &str = "GroupId can't be empty.";
const MEMBER_ID_EMPTY: &str = "MemberId can't be empty.";
/// The epoch of a static member that leaves for a moment.
const LEAVES_FOR_A_MOMENT: i32 = -2;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: ConsumerGroupHeartbeatRequest<'_> = request.decode()?;
    if !shard.image().has_consumer_groups() {
        return Ok(refuse(&request, ErrorCode::UnsupportedVersion, None));
    }
    if let Err(error) = allows(&request.access, &asked) {
        return Ok(refuse(&request, error, None));
    }
    let assignors = shard.image().consumer_group(asked.group_id).assignors;
    if let Err(Refusal { error, message }) = check(&asked, request.header.api_version, &assignors) {
        return Ok(refuse(&request, error, Some(&message)));
    }
    let heartbeat = owned_request(&request, &asked);
    let heartbeat = Paid(request.peer.principal().into(), heartbeat);
    Ok(match ask(&shard, asked.group_id, heartbeat).await {
        Ok(Ok(heard)) => Response::encode(&request.header, &encode(&heard)),
        Ok(Err(Refusal { error, message })) => refuse(&request, error, Some(&message)),
        Err(error) => refuse(&request, error, None),
    })
}

/// The client may read as a member of the group, and may see the topics that it names.
fn allows(access: &Access, asked: &ConsumerGroupHeartbeatRequest<'_>) -> Result<(), ErrorCode> {
    access.group(Operation::Read, asked.group_id)?;
    let mut topics = asked.subscribed_topic_names.iter().flatten();
    topics.try_for_each(|topic| access.topic(Operation::Describe, topic))
}

fn refuse(request: &Request, error: ErrorCode, message: Option<&str>) -> Response {
    let response = ConsumerGroupHeartbeatResponse {
        error_code: error.code(),
        error_message: message,
        ..Default::default()
    };
    Response::encode(&request.header, &response)
}

/// Checks what does not depend on the group, in Kafka's order.
fn check(
    asked: &ConsumerGroupHeartbeatRequest<'_>,
    version: i16,
    assignors: &[String],
) -> Result<(), Refusal> {
    let is_empty = |text: Option<&str>| text.is_some_and(|text| text.trim().is_empty());
    let epoch = asked.member_epoch;
    let needs_id = version >= 1 || epoch > 0 || epoch == -1;
    let wrong = if needs_id && is_empty(Some(asked.member_id)) {
        MEMBER_ID_EMPTY
    } else if is_empty(Some(asked.group_id)) {
        GROUP_ID_EMPTY
    } else if is_empty(asked.instance_id) {
        "InstanceId can't be empty."
    } else if is_empty(asked.rack_id) {
        "RackId can't be empty."
    } else if epoch == 0 && asked.rebalance_timeout_ms == -1 {
        "RebalanceTimeoutMs must be provided in first request."
    } else if epoch == 0
        && asked
            .topic_partitions
            .as_ref()
            .is_none_or(|it| !it.is_empty())
    {
        "TopicPartitions must be empty when (re-)joining."
    } else if epoch == 0
        && asked.subscribed_topic_names.is_none()
        && asked.subscribed_topic_regex.is_none()
    {
        "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
    } else if epoch == LEAVES_FOR_A_MOMENT && asked.instance_id.is_none() {
        "InstanceId can't be null."
    } else if epoch < LEAVES_FOR_A_MOMENT {
        "MemberEpoch is invalid."
    } else {
        return check_assignor(asked.server_assignor, assignors);
    };
    let message = wrong.to_owned();
    Err(Refusal {
        error: ErrorCode::InvalidRequest,
        message,
    })
}

fn check_assignor(asked: Option<&str>, assignors: &[String]) -> Result<(), Refusal> {
    match asked {
        Some(name) if !assignors.iter().any(|known| known == name) => Err(Refusal {
            error: ErrorCode::UnsupportedAssignor,
            message: format!(
                "ServerAssignor {name} is not supported. Supported assignors: {}.",
                assignors.join(", ")
            ),
        }),
        _ => Ok(()),
    }
}

fn owned_request(
    request: &Request,
    asked: &ConsumerGroupHeartbeatRequest<'_>,
) -> ConsumerHeartbeat {
    let names = asked.subscribed_topic_names.as_ref();
    let partitions = |topic: &TopicPartitions| {
        let indexes = topic.partitions.iter().copied();
        (topic.topic_id, indexes.map(PartitionIndex).collect())
    };
    let reported = asked.topic_partitions.as_ref();
    ConsumerHeartbeat {
        group_id: asked.group_id.to_owned(),
        member_id: asked.member_id.to_owned(),
        member_epoch: asked.member_epoch,
        instance_id: owned(asked.instance_id),
        rack_id: owned(asked.rack_id),
        rebalance_timeout_ms: Some(asked.rebalance_timeout_ms).filter(|ms| *ms != -1),
        topics: names.map(|names| names.iter().map(|name| (*name).to_owned()).collect()),
        pattern: owned(asked.subscribed_topic_regex),
        assignor: owned(asked.server_assignor),
        owned: reported.map(|topics| topics.iter().map(partitions).collect()),
        client_id: owned(request.header.client_id.as_deref()).unwrap_or_default(),
        client_host: format!("/{}", request.peer.host),
        new_member_id: TopicId(random::bytes()).to_string(),
        access: Some(request.access.clone()).filter(Access::is_controlled),
    }
}

fn encode(heard: &Heard) -> ConsumerGroupHeartbeatResponse<'_> {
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
    ConsumerGroupHeartbeatResponse {
        member_id: Some(&heard.member_id),
        member_epoch: heard.member_epoch,
        heartbeat_interval_ms: heard.heartbeat_interval_ms,
        assignment,
        ..Default::default()
    }
}
