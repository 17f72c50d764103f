//! DescribeDelegationToken (key 41), versions 1 to 3 (KIP-48).
//!
//! - Returns tokens with their passwords: those of which the client is the owner, the requester or a renewer, and those for
//!   which it has Describe on the token or DescribeTokens on the owner (KIP-373).
//! - With a list of principals, it returns only tokens in which one of them has one of these three parts.

use std::collections::HashSet;
use std::rc::Rc;

use crate::access::{Operation, ResourceType};
use crate::metadata::{ClusterImage, Token, split_principal};
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_delegation_token::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, DescribedDelegationToken,
    DescribedDelegationTokenRenewer,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DescribeDelegationTokenRequest<'_> = request.decode()?;
    let image = shard.image();
    let mut response = DescribeDelegationTokenResponse::default();
    match find(&image, &request, &asked) {
        Ok(tokens) => response.tokens = tokens,
        Err(error) => response.error_code = error.code(),
    }
    Ok(Response::encode(&request.header, &response))
}

fn find<'a>(
    image: &'a ClusterImage,
    request: &Request,
    asked: &DescribeDelegationTokenRequest<'_>,
) -> Result<Vec<DescribedDelegationToken<'a>>, ErrorCode> {
    request.peer.check_token_requests()?;
    if image.settings().tokens().is_none() {
        return Err(ErrorCode::DelegationTokenAuthDisabled);
    }
    let named: Option<HashSet<(&str, &str)>> = asked.owners.as_ref().map(|owners| {
        let owners = owners.iter();
        owners
            .map(|it| (it.principal_type, it.principal_name))
            .collect()
    });
    let is_asked = |token: &&Token| match &named {
        Some(named) => token
            .principals()
            .any(|it| named.contains(&split_principal(it))),
        None => true,
    };
    let (client, access) = (request.peer.principal().to_string(), &request.access);
    let is_shown = |token: &&Token| {
        let (id, owner) = (&token.record.token_id, &token.record.owner);
        token.principals().any(|it| it == client)
            || access.shows(Operation::Describe, ResourceType::DelegationToken, id)
            || access.shows(Operation::DescribeTokens, ResourceType::User, owner)
    };
    let tokens = image.tokens().iter().filter(is_asked).filter(is_shown);
    Ok(tokens.map(described).collect())
}

fn described(token: &Token) -> DescribedDelegationToken<'_> {
    let record = &token.record;
    let (owner, requester) = (
        split_principal(&record.owner),
        split_principal(&record.requester),
    );
    let renewers = record.renewers.iter().map(|renewer| {
        let (principal_type, principal_name) = split_principal(renewer);
        DescribedDelegationTokenRenewer {
            principal_type,
            principal_name,
        }
    });
    DescribedDelegationToken {
        principal_type: owner.0,
        principal_name: owner.1,
        token_requester_principal_type: requester.0,
        token_requester_principal_name: requester.1,
        issue_timestamp: record.issue_timestamp,
        expiry_timestamp: record.expiration_timestamp,
        max_timestamp: record.max_timestamp,
        token_id: &record.token_id,
        hmac: &token.hmac,
        renewers: renewers.collect(),
    }
}
