//! ShareGroupDescribe (key 77), version 1.
//!
//! - Describes share groups (KIP-932). An unknown group, or one of another type, is GROUP_ID_NOT_FOUND.
//! - A group whose members have topics that the client may not see is TOPIC_AUTHORIZATION_FAILED.
//! - A duplicate group is answered once. The size of the response is bounded, and further groups get POLICY_VIOLATION.

use std::rc::Rc;
use std::sync::Arc;

use crate::access::{OPERATIONS_NOT_ASKED, ResourceType};
use crate::group::{DescribeShareGroups, DescribedConsumer};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::protocol::messages::share_group_describe::{
    Assignment, DescribedGroup, Member, ShareGroupDescribeRequest, ShareGroupDescribeResponse,
    TopicPartitions,
};
use crate::shard::Shard;
use crate::shard::api::consumer_group_describe::{bytes, shows};
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::room::{NO_ROOM, Room};
use crate::shard::coordinators::spread::{HIDDEN_TOPICS, describe, once_each};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: ShareGroupDescribeRequest<'_> = request.decode()?;
    let (image, group_ids) = (shard.image(), once_each(&asked.group_ids));
    let groups = match image.share_version() {
        0 => {
            let failed = |id| (id, Err((ErrorCode::UnsupportedVersion, None)));
            group_ids.into_iter().map(failed).collect()
        }
        _ => describe(&shard, &request.access, group_ids, DescribeShareGroups).await,
    };
    let mut room = Room::of(&shard, &request);
    let groups = groups.iter().map(|(id, described)| {
        let group = match described {
            Ok(group) => group,
            Err((error, message)) => return failed(id, *error, message.as_deref()),
        };
        if !shows(&request.access, group, &image) {
            return failed(id, ErrorCode::TopicAuthorizationFailed, Some(HIDDEN_TOPICS));
        }
        if !room.take(bytes(group)) {
            return failed(id, ErrorCode::PolicyViolation, Some(NO_ROOM));
        }
        DescribedGroup {
            group_id: id,
            group_state: group.state,
            group_epoch: group.epoch,
            assignment_epoch: group.assignment_epoch,
            assignor_name: &group.assignor,
            members: group.members.iter().map(|it| member(it, &image)).collect(),
            authorized_operations: match asked.include_authorized_operations {
                true => request.access.operations(ResourceType::Group, id),
                false => OPERATIONS_NOT_ASKED,
            },
            ..Default::default()
        }
    });
    let response = ShareGroupDescribeResponse {
        groups: groups.collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

fn failed<'a>(group_id: &'a str, error: ErrorCode, message: Option<&'a str>) -> DescribedGroup<'a> {
    DescribedGroup {
        error_code: error.code(),
        error_message: message,
        group_id,
        ..Default::default()
    }
}

fn member<'a>(member: &'a DescribedConsumer, image: &'a ClusterImage) -> Member<'a> {
    let topics = member.assigned.iter().filter_map(|(id, partitions)| {
        Some(TopicPartitions {
            topic_id: *id,
            topic_name: &image.topic_by_id(*id)?.name,
            partitions: partitions.keys().map(|it| it.get()).collect(),
        })
    });
    Member {
        member_id: &member.member_id,
        rack_id: member.rack_id.as_deref(),
        member_epoch: member.epoch,
        client_id: &member.client_id,
        client_host: &member.client_host,
        subscribed_topic_names: member.topics.iter().map(Arc::as_ref).collect(),
        assignment: Assignment {
            topic_partitions: topics.collect(),
        },
    }
}
