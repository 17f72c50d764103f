//! The APIs that change metadata, one file each. A handler passes the request to the controller and encodes its
//! decision as the response.

mod alter_client_quotas;
mod alter_configs;
mod alter_user_scram_credentials;
mod create_acls;
mod create_partitions;
mod create_topics;
mod delegation_tokens;
mod delete_acls;
mod delete_topics;
mod incremental_alter_configs;
mod update_features;

use super::draft::Draft;
use crate::access::ResourceType;
use crate::kraft::Record;
use crate::metadata::ApplyError;
use crate::metadata::controller::{AlterResource, ApiError, Outcome, alter_configs};
use crate::node::calls::control::{ForwardError, ForwardedRequest, ForwardedResponse};
use crate::protocol::{
    ApiKey, DecodeError, EncodeError, Encoded, ErrorCode, Message, encode_response,
};

/// The reasons why a request has no response.
#[derive(Debug, thiserror::Error)]
enum Unanswered {
    /// The client's request is malformed.
    #[error(transparent)]
    Malformed(#[from] DecodeError),
    /// A bug: the decision does not fit its own state.
    #[error(transparent)]
    Apply(#[from] ApplyError),
    /// A bug: the answer cannot be encoded in this version.
    #[error(transparent)]
    Encode(#[from] EncodeError),
    /// A bug: shards handle this API.
    #[error("the control thread does not serve {0:?}")]
    NotControl(ApiKey),
}

/// Decides a request and encodes the response. It is valid once the draft is in the metadata log.
pub(super) fn handle(
    draft: &mut Draft,
    request: &ForwardedRequest,
) -> Result<ForwardedResponse, ForwardError> {
    let mut mutations = request.mutations;
    let response = match request.api {
        ApiKey::CreateTopics => create_topics::handle(draft, request, &mut mutations),
        ApiKey::DeleteTopics => delete_topics::handle(draft, request, &mut mutations),
        ApiKey::CreateAcls => create_acls::handle(draft, request),
        ApiKey::DeleteAcls => delete_acls::handle(draft, request),
        ApiKey::CreatePartitions => create_partitions::handle(draft, request, &mut mutations),
        ApiKey::AlterClientQuotas => alter_client_quotas::handle(draft, request),
        ApiKey::AlterUserScramCredentials => alter_user_scram_credentials::handle(draft, request),
        ApiKey::CreateDelegationToken => delegation_tokens::create(draft, request),
        ApiKey::RenewDelegationToken => delegation_tokens::renew(draft, request),
        ApiKey::ExpireDelegationToken => delegation_tokens::expire(draft, request),
        ApiKey::AlterConfigs => alter_configs::handle(draft, request),
        ApiKey::IncrementalAlterConfigs => incremental_alter_configs::handle(draft, request),
        ApiKey::UpdateFeatures => update_features::handle(draft, request),
        other => Err(Unanswered::NotControl(other)),
    };
    match response {
        Ok(frame) => Ok(ForwardedResponse { frame, mutations }),
        Err(Unanswered::Malformed(error)) => Err(ForwardError::Malformed(error)),
        Err(fault) => {
            tracing::error!(
                target: "ringlog::control::handlers",
                api = ?request.api, %fault,
                "internal error: the request was answered with UNKNOWN_SERVER_ERROR"
            );
            Err(ForwardError::Failed(ErrorCode::UnknownServerError))
        }
    }
}

/// Encodes the response, and adds its change to the draft. If the response cannot be encoded, nothing changes.
fn conclude<'a>(
    request: &ForwardedRequest,
    response: &impl Message<'a>,
    draft: &mut Draft,
    records: Vec<Record>,
) -> Result<Encoded, Unanswered> {
    let frame = encode_response(request.correlation_id, request.version, response)?;
    draft.change(records)?;
    Ok(frame)
}

/// The refusal of a client that may not do something with a resource.
fn refusal(resource: ResourceType) -> ApiError {
    ApiError::new(resource.refusal(), resource.refusal_text())
}

/// Changes the settings of the resources that the client may change.
fn alter_allowed(
    draft: &Draft,
    request: &ForwardedRequest,
    resources: Vec<AlterResource>,
    replace: bool,
    validate_only: bool,
) -> Outcome<Vec<Result<(), ApiError>>> {
    let check = |it: &AlterResource| it.check_access(&request.access);
    let checked: Vec<Result<(), ApiError>> = resources.iter().map(check).collect();
    let mut allowed = checked.iter().map(Result::is_ok);
    let mut resources = resources;
    resources.retain(|_| allowed.next() == Some(true));
    let outcome = alter_configs(draft.image(), &resources, replace, validate_only);
    let mut decided = outcome.result.into_iter();
    let results = checked.into_iter().map(|checked| {
        checked?;
        draft.told(decided.next().unwrap_or(Ok(())))
    });
    Outcome {
        result: results.collect(),
        records: outcome.records,
    }
}

/// The error code and the message for a response.
pub(super) fn error_fields<T>(result: &Result<T, ApiError>) -> (i16, Option<&str>) {
    match result {
        Ok(_) => (ErrorCode::None.code(), None),
        Err(error) => (error.code.code(), error.message.as_deref()),
    }
}

#[cfg(test)]
pub(super) mod tests;
