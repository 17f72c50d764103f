//! DescribeGroups (key 15), versions 0 to 6.
//!
//! - An unknown group is "Dead" without an error. From version 6 it is GROUP_ID_NOT_FOUND (KIP-1043).
//! - Metadata and assignments are the members' own bytes.
//! - A duplicate group is answered once. The size of the response is bounded, and further groups get POLICY_VIOLATION.
//!   Otherwise a small request could ask for any amount of data.

use std::collections::HashMap;
use std::rc::Rc;

use crate::access::{Access, OPERATIONS_NOT_ASKED, Operation, ResourceType};
use crate::group::{DescribeGroups, DescribedGroup as Described, DescribedMember};
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_groups::{
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup, DescribedGroupMember,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::room::{NO_ROOM, Room};
use crate::shard::calls::oneshot::join_all;
use crate::shard::coordinators::route::ask_at;
use crate::shard::coordinators::spread::{by_coordinator, once_each};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let version = request.header.api_version;
    let (group_ids, with_operations) = {
        let asked: DescribeGroupsRequest<'_> = request.decode()?;
        (
            once_each(&asked.groups),
            asked.include_authorized_operations,
        )
    };
    let describes = |id: &str| request.access.group(Operation::Describe, id);
    let (spread, lost) = by_coordinator(&shard, group_ids.clone(), describes);
    let mut described: Vec<Described> = lost
        .into_iter()
        .map(|(id, error)| failed(id, error))
        .collect();
    let calls = spread.into_iter().map(|(coordinator, ids)| {
        let shard = &shard;
        async move {
            let describe = DescribeGroups {
                group_ids: ids.clone(),
                api_version: version,
            };
            match ask_at(shard, coordinator, describe).await {
                Ok(described) => described,
                Err(error) => ids.into_iter().map(|id| failed(id, error)).collect(),
            }
        }
    });
    described.extend(join_all(calls).await.into_iter().flatten());
    // The response has the order of the request.
    let order: HashMap<_, _> = group_ids.iter().zip(0..).collect();
    described.sort_by_key(|group| order.get(&group.group_id).copied());
    let mut room = Room::of(&shard, &request);
    for group in &mut described {
        if !room.take(member_bytes(group)) {
            let group_id = std::mem::take(&mut group.group_id);
            *group = failed(group_id, ErrorCode::PolicyViolation);
            group.error_message = Some(NO_ROOM.into());
        }
    }
    let access = with_operations.then_some(&request.access);
    let groups = described
        .iter()
        .map(|group| encode(group, access))
        .collect();
    let response = DescribeGroupsResponse {
        groups,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

fn member_bytes(group: &Described) -> usize {
    let member = |member: &DescribedMember| {
        let ids = member.member_id.len() + member.client_id.len();
        let instance = member.group_instance_id.as_ref().map_or(0, |id| id.len());
        ids + instance + member.metadata.len() + member.assignment.len()
    };
    group.members.iter().map(member).sum()
}

fn failed(group_id: String, error: ErrorCode) -> Described {
    Described {
        error,
        error_message: None,
        group_id,
        state: "",
        protocol_type: "".into(),
        protocol_data: "".into(),
        members: Vec::new(),
    }
}

/// Encodes a group, with what the client may do with it if it asked for that.
fn encode<'a>(group: &'a Described, access: Option<&Access>) -> DescribedGroup<'a> {
    DescribedGroup {
        error_code: group.error.code(),
        error_message: group.error_message.as_deref(),
        group_id: &group.group_id,
        group_state: group.state,
        protocol_type: &group.protocol_type,
        protocol_data: &group.protocol_data,
        members: group.members.iter().map(encode_member).collect(),
        authorized_operations: match access {
            Some(access) if group.error.is_none() => {
                access.operations(ResourceType::Group, &group.group_id)
            }
            _ => OPERATIONS_NOT_ASKED,
        },
    }
}

fn encode_member(member: &DescribedMember) -> DescribedGroupMember<'_> {
    DescribedGroupMember {
        member_id: &member.member_id,
        group_instance_id: member.group_instance_id.as_deref(),
        client_id: &member.client_id,
        client_host: &member.client_host,
        member_metadata: &member.metadata,
        member_assignment: &member.assignment,
    }
}
