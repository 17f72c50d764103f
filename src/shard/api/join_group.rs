//! JoinGroup (key 11), versions 0 to 9.
//!
//! - From version 4, a new member first receives its id and rejoins with it (KIP-394). From version 5, members may be
//!   static (KIP-345). From version 9, a static leader that returns may skip the assignment (KIP-814).
//! - The response waits for the rebalance.
//! - With an error, the protocol name is empty below version 7, and null from then on.

use std::rc::Rc;

use crate::access::Operation;
use crate::coordinator::Paid;
use crate::group::{JoinGroup, JoinGroupResponse as Joined, Protocol};
use crate::io::random;
use crate::protocol::ErrorCode;
use crate::protocol::messages::join_group::{
    JoinGroupRequest, JoinGroupResponse, JoinGroupResponseMember,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::route::{ask, owned};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let join = owned_request(&request, &request.decode()?);
    let header = request.header.clone();
    if let Err(error) = request.access.group(Operation::Read, &join.group_id) {
        let response = refused(header.api_version, "", error);
        return Ok(Response::encode(&header, &response));
    }
    let payer = request.peer.principal().into();
    // The member may wait for minutes, so free its frame.
    drop(request);
    let (group_id, member_id) = (join.group_id.clone(), join.member_id.clone());
    Ok(match ask(&shard, &group_id, Paid(payer, join)).await {
        Ok(joined) => Response::encode(&header, &encode(header.api_version, &joined)),
        Err(error) => Response::encode(&header, &refused(header.api_version, &member_id, error)),
    })
}

fn owned_request(request: &Request, join: &JoinGroupRequest<'_>) -> JoinGroup {
    let version = request.header.api_version;
    JoinGroup {
        group_id: join.group_id.to_owned(),
        api_version: version,
        session_timeout_ms: join.session_timeout_ms,
        rebalance_timeout_ms: match version {
            0 => join.session_timeout_ms,
            _ => join.rebalance_timeout_ms,
        },
        member_id: join.member_id.to_owned(),
        group_instance_id: owned(join.group_instance_id),
        protocol_type: join.protocol_type.to_owned(),
        protocols: join
            .protocols
            .iter()
            .map(|protocol| Protocol {
                name: protocol.name.into(),
                metadata: bytes::Bytes::copy_from_slice(protocol.metadata),
            })
            .collect(),
        client_id: request
            .header
            .client_id
            .as_deref()
            .unwrap_or_default()
            .to_owned(),
        client_host: format!("/{}", request.peer.host),
        uuid: random::bytes(),
        reason: join.reason.unwrap_or_default().to_owned(),
    }
}

fn no_protocol(version: i16) -> Option<&'static str> {
    (version < 7).then_some("")
}

fn refused(version: i16, member_id: &str, error: ErrorCode) -> JoinGroupResponse<'_> {
    JoinGroupResponse {
        error_code: error.code(),
        generation_id: -1,
        protocol_name: no_protocol(version),
        member_id,
        ..Default::default()
    }
}

fn encode(version: i16, joined: &Joined) -> JoinGroupResponse<'_> {
    JoinGroupResponse {
        error_code: joined.error.code(),
        generation_id: joined.generation_id.get(),
        protocol_type: joined.protocol_type.as_deref(),
        protocol_name: joined.protocol_name.as_deref().or(no_protocol(version)),
        leader: &joined.leader,
        skip_assignment: joined.skip_assignment,
        member_id: &joined.member_id,
        members: joined
            .members
            .iter()
            .map(|member| JoinGroupResponseMember {
                member_id: &member.member_id,
                group_instance_id: member.group_instance_id.as_deref(),
                metadata: &member.metadata,
            })
            .collect(),
        ..Default::default()
    }
}
