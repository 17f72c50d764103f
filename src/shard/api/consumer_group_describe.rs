//! ConsumerGroupDescribe (key 69), versions 0 and 1.
//!
//! - Describes groups with the consumer protocol (KIP-848). An unknown group, or one of another type, is
//!   GROUP_ID_NOT_FOUND.
//! - From version 1, each member has its type (KIP-1099).
//! - A group whose members have topics that the client may not see is TOPIC_AUTHORIZATION_FAILED.
//! - A duplicate group is answered once. The size of the response is bounded, and further groups get POLICY_VIOLATION.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use crate::access::{Access, OPERATIONS_NOT_ASKED, Operation, ResourceType};
use crate::base::{PartitionIndex, TopicId};
use crate::group::{DescribeConsumerGroups, DescribedConsumer, DescribedConsumerGroup};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::protocol::messages::consumer_group_describe::{
    Assignment, ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribedGroup,
    Member, TopicPartitions,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::room::{NO_ROOM, Room};
use crate::shard::coordinators::spread::{HIDDEN_TOPICS, describe, once_each};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let (group_ids, with_operations) = {
        let asked: ConsumerGroupDescribeRequest<'_> = request.decode()?;
        (
            once_each(&asked.group_ids),
            asked.include_authorized_operations,
        )
    };
    let image = shard.image();
    let groups = match image.has_consumer_groups() {
        true => describe(&shard, &request.access, group_ids, DescribeConsumerGroups).await,
        false => {
            let failed = |id| (id, Err((ErrorCode::UnsupportedVersion, None)));
            group_ids.into_iter().map(failed).collect()
        }
    };
    let mut room = Room::of(&shard, &request);
    let access = &request.access;
    let groups = groups.iter().map(|(id, described)| match described {
        Ok(group) if !shows(access, group, &image) => {
            let error = ErrorCode::TopicAuthorizationFailed;
            failed(id, error, Some(HIDDEN_TOPICS))
        }
        Ok(group) if !room.take(bytes(group)) => {
            failed(id, ErrorCode::PolicyViolation, Some(NO_ROOM))
        }
        Ok(group) => encode(id, group, &image, with_operations.then_some(access)),
        Err((error, message)) => failed(id, *error, message.as_deref()),
    });
    let response = ConsumerGroupDescribeResponse {
        groups: groups.collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

/// True if the client may see the topics of all members.
pub(super) fn shows(access: &Access, group: &DescribedConsumerGroup, image: &ClusterImage) -> bool {
    let topics = group.members.iter();
    let topics = topics.flat_map(|member| member.assigned.keys().chain(member.target.keys()));
    let topics: BTreeSet<&TopicId> = match access.is_controlled() {
        true => topics.collect(),
        false => BTreeSet::new(),
    };
    let mut topics = topics.into_iter().filter_map(|id| image.topic_by_id(*id));
    topics.all(|topic| access.shows(Operation::Describe, ResourceType::Topic, &topic.name))
}

pub(super) fn bytes(group: &DescribedConsumerGroup) -> usize {
    let member = |member: &DescribedConsumer| {
        let texts = member.member_id.len() + member.client_id.len();
        let topics: usize = member.topics.iter().map(|topic| topic.len()).sum();
        let assigned = member.assigned.values().map(|it| it.len());
        let target = member.target.values().map(|it| it.len());
        // A name has at most 249 characters.
        let assignments = member.assigned.len() + member.target.len();
        texts + topics + 300 * assignments + 4 * (assigned.sum::<usize>() + target.sum::<usize>())
    };
    group.members.iter().map(member).sum()
}

fn failed<'a>(group_id: &'a str, error: ErrorCode, message: Option<&'a str>) -> DescribedGroup<'a> {
    DescribedGroup {
        error_code: error.code(),
        error_message: message,
        group_id,
        ..Default::default()
    }
}

fn encode<'a>(
    group_id: &'a str,
    group: &'a DescribedConsumerGroup,
    image: &'a ClusterImage,
    access: Option<&Access>,
) -> DescribedGroup<'a> {
    let members = group
        .members
        .iter()
        .map(|member| encode_member(member, image));
    DescribedGroup {
        group_id,
        group_state: group.state,
        group_epoch: group.epoch,
        assignment_epoch: group.assignment_epoch,
        assignor_name: &group.assignor,
        members: members.collect(),
        authorized_operations: access.map_or(OPERATIONS_NOT_ASKED, |access| {
            access.operations(ResourceType::Group, group_id)
        }),
        ..Default::default()
    }
}

fn encode_member<'a>(member: &'a DescribedConsumer, image: &'a ClusterImage) -> Member<'a> {
    let assigned = member.assigned.iter();
    let target = member.target.iter();
    Member {
        member_id: &member.member_id,
        instance_id: member.instance_id.as_deref(),
        rack_id: member.rack_id.as_deref(),
        member_epoch: member.epoch,
        client_id: &member.client_id,
        client_host: &member.client_host,
        subscribed_topic_names: member.topics.iter().map(Arc::as_ref).collect(),
        subscribed_topic_regex: Some(member.pattern.as_deref().unwrap_or_default()),
        assignment: assignment(assigned.map(|(topic, it)| (topic, it.keys())), image),
        target_assignment: assignment(target.map(|(topic, it)| (topic, it.iter())), image),
        member_type: i8::from(!member.uses_classic_protocol),
    }
}

/// The partitions of topics that still exist.
fn assignment<'a, 'p>(
    topics: impl Iterator<Item = (&'p TopicId, impl Iterator<Item = &'p PartitionIndex>)>,
    image: &'a ClusterImage,
) -> Assignment<'a> {
    let topics = topics.filter_map(|(id, partitions)| {
        Some(TopicPartitions {
            topic_id: *id,
            topic_name: &image.topic_by_id(*id)?.name,
            partitions: partitions.map(|partition| partition.get()).collect(),
        })
    });
    Assignment {
        topic_partitions: topics.collect(),
    }
}
