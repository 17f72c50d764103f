//! Forwards requests that change metadata to the control thread. Requests and responses stay encoded.

use std::rc::Rc;

use bytes::Bytes;

use crate::calls::control::{ForwardError, ForwardedRequest, ForwardedResponse};
use crate::protocol::ApiKey;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Frame, Response};

/// The APIs that the controller of a cluster answers.
pub const FORWARDED: &[ApiKey] = &[
    ApiKey::AlterClientQuotas,
    ApiKey::AlterConfigs,
    ApiKey::AlterPartitionReassignments,
    ApiKey::AlterUserScramCredentials,
    ApiKey::CreateAcls,
    ApiKey::CreateDelegationToken,
    ApiKey::CreatePartitions,
    ApiKey::CreateTopics,
    ApiKey::DeleteAcls,
    ApiKey::DeleteTopics,
    ApiKey::DescribeQuorum,
    ApiKey::ElectLeaders,
    ApiKey::ExpireDelegationToken,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::ListPartitionReassignments,
    ApiKey::RenewDelegationToken,
    ApiKey::UnregisterBroker,
    ApiKey::UpdateFeatures,
];

pub async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    match forward(&shard, &request, request.frame.slice(request.body_at..)).await {
        Ok(answer) => {
            let mut response = Frame::from(answer.frame);
            response.raise_throttle_time(shard.count_mutations(&request.peer, &answer.mutations));
            Response::Send(response)
        }
        Err(close) => close,
    }
}

/// Forwards a request with this body.
pub async fn forward(
    shard: &Rc<Shard>,
    request: &Request,
    body: Bytes,
) -> Result<ForwardedResponse, Response> {
    let forwarded = ForwardedRequest {
        api: request.header.api,
        version: request.header.api_version,
        correlation_id: request.header.correlation_id,
        body,
        principal: request.peer.principal(),
        host: request.peer.address(),
        access: request.access.clone(),
        mutations: shard.mutations(&request.peer, &request.header),
    };
    match shard.ask_control(forwarded).await {
        Some(Ok(answer)) => Ok(answer),
        Some(Err(ForwardError::Malformed(error))) => Err(Response::malformed(error)),
        Some(Err(ForwardError::Failed(error))) => Err(Response::close(format!(
            "no controller has decided the request: {error}"
        ))),
        None => Err(Response::close("the broker is shutting down".to_owned())),
    }
}
