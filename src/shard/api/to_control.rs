//! Forwards requests that change metadata to the control thread. Requests and responses stay encoded.

use std::rc::Rc;

use bytes::Bytes;

use crate::node::calls::control::{ForwardError, ForwardedRequest, ForwardedResponse};
use crate::protocol::{ApiKey, DecodeError, messages};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Frame, Response};

macro_rules! forwarded {
    ($($api:ident: $Request:ident,)*) => {
        /// The APIs that the controller of a cluster answers.
        pub const FORWARDED: &[ApiKey] = &[$(ApiKey::$api),*];

        /// Kafka's controllers decode larger requests than this broker. They must not carry out one that the audit log
        /// cannot read.
        fn check_decodes(request: &Request) -> Result<(), DecodeError> {
            match request.header.api {
                $(ApiKey::$api => request.decode::<messages::$Request>().map(drop),)*
                other => unreachable!("{other:?} is not in FORWARDED"),
            }
        }
    };
}

forwarded! {
    AddRaftVoter: AddRaftVoterRequest,
    AlterClientQuotas: AlterClientQuotasRequest,
    AlterConfigs: AlterConfigsRequest,
    AlterPartitionReassignments: AlterPartitionReassignmentsRequest,
    AlterUserScramCredentials: AlterUserScramCredentialsRequest,
    CreateAcls: CreateAclsRequest,
    CreateDelegationToken: CreateDelegationTokenRequest,
    CreatePartitions: CreatePartitionsRequest,
    CreateTopics: CreateTopicsRequest,
    DeleteAcls: DeleteAclsRequest,
    DeleteTopics: DeleteTopicsRequest,
    DescribeQuorum: DescribeQuorumRequest,
    ElectLeaders: ElectLeadersRequest,
    ExpireDelegationToken: ExpireDelegationTokenRequest,
    IncrementalAlterConfigs: IncrementalAlterConfigsRequest,
    ListPartitionReassignments: ListPartitionReassignmentsRequest,
    RemoveRaftVoter: RemoveRaftVoterRequest,
    RenewDelegationToken: RenewDelegationTokenRequest,
    UnregisterBroker: UnregisterBrokerRequest,
    UnregisterController: UnregisterControllerRequest,
    UpdateFeatures: UpdateFeaturesRequest,
}

pub async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    if let Err(error) = check_decodes(&request) {
        return Response::malformed(error);
    }
    match forward(&shard, &request, request.frame.slice(request.body_at..)).await {
        Ok(answer) => {
            let mut response = Frame::from(answer.frame);
            response.raise_throttle_time(shard.count_mutations(&request.peer, &answer.mutations));
            Response::Send(response)
        }
        Err(close) => close,
    }
}

/// Forwards a request with this body, which the caller has decoded.
pub async fn forward(
    shard: &Rc<Shard>,
    request: &Request,
    body: Bytes,
) -> Result<ForwardedResponse, Response> {
    let forwarded = ForwardedRequest {
        api: request.header.api,
        version: request.header.api_version,
        correlation_id: request.header.correlation_id,
        client_id: request.header.client_id.as_deref().map(str::to_owned),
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
