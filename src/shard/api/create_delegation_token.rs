//! CreateDelegationToken (key 38), versions 1 to 3 (KIP-48).
//!
//! - A client that has proven who it is, but not with a token, may create tokens for itself. Others get
//!   DELEGATION_TOKEN_REQUEST_NOT_ALLOWED.
//! - So does a client with a Deny rule for one of its groups, because a login with the token would have no groups.
//! - From version 3, the token can have another owner (KIP-373). That needs CreateTokens on this user.
//! - The controller decides the rest: see `metadata::controller::create_token`.

use std::rc::Rc;

use crate::access::{Operation, ResourceType};
use crate::limits::REQUEST_DECODED_BYTES_MAX;
use crate::metadata::controller::token_weight_bytes;
use crate::protocol::ErrorCode;
use crate::protocol::messages::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use crate::quota::limit::Limit;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::to_control;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let refusal = refusal(&shard, &request, &request.decode()?);
    Ok(match refusal {
        Some(response) => response,
        None => to_control::handle(shard, request).await,
    })
}

/// The response, unless the request is for the controller.
fn refusal(
    shard: &Shard,
    request: &Request,
    asked: &CreateDelegationTokenRequest<'_>,
) -> Option<Response> {
    let requester = request.peer.principal();
    let own = (&*requester.kind, &*requester.name);
    let owner = match asked.owner_principal_name {
        None | Some("") => own,
        Some(name) => (asked.owner_principal_type.unwrap_or_default(), name),
    };
    let check = || {
        request.peer.check_token_requests()?;
        if owner != own {
            let (access, name) = (&request.access, format!("{}:{}", owner.0, owner.1));
            access.check(Operation::CreateTokens, ResourceType::User, &name)?;
        } else if request.access.is_restricted_by_group() {
            return Err(ErrorCode::DelegationTokenRequestNotAllowed);
        }
        let are_users = asked.renewers.iter().all(|it| it.principal_type == "User");
        if !are_users || owner.0.is_empty() {
            return Err(ErrorCode::InvalidPrincipalType);
        }
        Ok(())
    };
    let Err(error) = check() else {
        if shard.image().is_alone() {
            count_limits(shard, request, asked, format!("{}:{}", owner.0, owner.1));
        }
        return None;
    };
    let response = CreateDelegationTokenResponse {
        error_code: error.code(),
        principal_type: owner.0,
        principal_name: owner.1,
        token_requester_principal_type: own.0,
        token_requester_principal_name: own.1,
        issue_timestamp_ms: -1,
        expiry_timestamp_ms: -1,
        max_timestamp_ms: -1,
        ..Default::default()
    };
    Some(Response::encode(&request.header, &response))
}

/// The control thread applies the limits, but only shards have metrics.
fn count_limits(
    shard: &Shard,
    request: &Request,
    asked: &CreateDelegationTokenRequest<'_>,
    owner: String,
) {
    let (requester, renewers) = (request.peer.principal().to_string(), asked.renewers.iter());
    let names = renewers.map(|it| it.principal_type.len() + ":".len() + it.principal_name.len());
    let weight = token_weight_bytes(
        asked.renewers.len(),
        names.sum::<usize>() + owner.len() + requester.len(),
    );
    if request.may_have(weight, REQUEST_DECODED_BYTES_MAX)
        && !shard.image().has_room_for_token(&owner, &requester)
    {
        shard.refusals.count(Limit::DelegationTokens, owner);
    }
}
