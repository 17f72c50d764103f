//! LeaveGroup (key 13), versions 0 to 5.
//!
//! - Versions below 3 have one member and return one error. Later versions have several members, and static ones may be
//!   named by their instance id (KIP-345).

use std::rc::Rc;

use crate::access::Operation;
use crate::group::{LeaveGroup, LeaveGroupResponse as Left, LeavingMember};
use crate::protocol::ErrorCode;
use crate::protocol::messages::leave_group::{
    LeaveGroupRequest, LeaveGroupResponse, MemberResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::route::{ask, owned};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let version = request.header.api_version;
    let leave = {
        let asked: LeaveGroupRequest<'_> = request.decode()?;
        let reason = asked.members.first().and_then(|it| it.reason);
        LeaveGroup {
            group_id: asked.group_id.to_owned(),
            members: members(version, &asked),
            reason: reason.unwrap_or_default().to_owned(),
        }
    };
    let group_id = leave.group_id.clone();
    let failed = |error: ErrorCode| LeaveGroupResponse {
        error_code: error.code(),
        ..Default::default()
    };
    if let Err(error) = request.access.group(Operation::Read, &group_id) {
        return Ok(Response::encode(&request.header, &failed(error)));
    }
    Ok(match ask(&shard, &group_id, leave).await {
        Ok(left) => Response::encode(&request.header, &encode(version, &left)),
        Err(error) => Response::encode(&request.header, &failed(error)),
    })
}

fn members(version: i16, leave: &LeaveGroupRequest<'_>) -> Vec<LeavingMember> {
    if version < 3 {
        let member_id = leave.member_id.to_owned();
        return vec![LeavingMember {
            member_id,
            group_instance_id: None,
        }];
    }
    leave
        .members
        .iter()
        .map(|member| LeavingMember {
            member_id: member.member_id.to_owned(),
            group_instance_id: owned(member.group_instance_id),
        })
        .collect()
}

fn encode(version: i16, left: &Left) -> LeaveGroupResponse<'_> {
    if version < 3 {
        let first = left
            .members
            .first()
            .map_or(ErrorCode::None, |member| member.error);
        let error = if left.error.is_none() {
            first
        } else {
            left.error
        };
        return LeaveGroupResponse {
            error_code: error.code(),
            ..Default::default()
        };
    }
    LeaveGroupResponse {
        error_code: left.error.code(),
        members: left
            .members
            .iter()
            .map(|member| MemberResponse {
                member_id: &member.member_id,
                group_instance_id: member.group_instance_id.as_deref(),
                error_code: member.error.code(),
            })
            .collect(),
        ..Default::default()
    }
}
