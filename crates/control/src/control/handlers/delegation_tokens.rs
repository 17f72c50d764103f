//! The changes of delegation tokens on a single node. The shards have checked that the client may ask for them: see
//! the files of these APIs in `shard::api`.

use super::{Context, Handled, error_fields};
use crate::io::clock;
use crate::metadata::controller::{NewToken, TokenChange, create_token, expire_token, renew_token};
use crate::node::ids::fresh_id;
use crate::protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse, RenewDelegationTokenRequest, RenewDelegationTokenResponse,
};

pub(super) fn create(cx: &mut Context<'_>, asked: CreateDelegationTokenRequest<'_>) -> Handled {
    let requester = &cx.request.principal;
    let (owner_type, owner_name) = match asked.owner_principal_name {
        None | Some("") => (&*requester.kind, &*requester.name),
        Some(name) => (asked.owner_principal_type.unwrap_or_default(), name),
    };
    let renewers = asked.renewers.iter();
    let renewers = renewers.map(|it| format!("{}:{}", it.principal_type, it.principal_name));
    let new = NewToken {
        id: fresh_id().to_string(),
        owner: format!("{owner_type}:{owner_name}"),
        requester: requester.to_string(),
        renewers: renewers.collect(),
        max_lifetime_ms: asked.max_lifetime_ms,
    };
    let outcome = create_token(cx.draft.image(), new, clock::now().wall);
    let result = cx.draft.told(outcome.result);
    let mut response = CreateDelegationTokenResponse {
        error_code: error_fields(&result).0,
        principal_type: owner_type,
        principal_name: owner_name,
        token_requester_principal_type: &requester.kind,
        token_requester_principal_name: &requester.name,
        ..Default::default()
    };
    if let Ok(token) = &result {
        response.issue_timestamp_ms = token.record.issue_timestamp;
        response.expiry_timestamp_ms = token.record.expiration_timestamp;
        response.max_timestamp_ms = token.record.max_timestamp;
        response.token_id = &token.record.token_id;
        response.hmac = &token.hmac;
    }
    cx.conclude(&response, outcome.records)
}

pub(super) fn renew(cx: &mut Context<'_>, asked: RenewDelegationTokenRequest<'_>) -> Handled {
    let change = TokenChange {
        by: &cx.request.principal.to_string(),
        hmac: asked.hmac,
        period_ms: asked.renew_period_ms,
    };
    let outcome = renew_token(cx.draft.image(), change, clock::now().wall);
    let result = cx.draft.told(outcome.result);
    let response = RenewDelegationTokenResponse {
        error_code: error_fields(&result).0,
        expiry_timestamp_ms: result.as_ref().map_or(0, |expiry| expiry.0),
        ..Default::default()
    };
    cx.conclude(&response, outcome.records)
}

pub(super) fn expire(cx: &mut Context<'_>, asked: ExpireDelegationTokenRequest<'_>) -> Handled {
    let change = TokenChange {
        by: &cx.request.principal.to_string(),
        hmac: asked.hmac,
        period_ms: asked.expiry_time_period_ms,
    };
    let outcome = expire_token(cx.draft.image(), change, clock::now().wall);
    let result = cx.draft.told(outcome.result);
    let response = ExpireDelegationTokenResponse {
        error_code: error_fields(&result).0,
        expiry_timestamp_ms: result.as_ref().map_or(0, |expiry| expiry.0),
        ..Default::default()
    };
    cx.conclude(&response, outcome.records)
}
