//! The administrative APIs, one file each. A single node and the active controller of a quorum run the same handlers.
//!
//! A handler checks the client's permissions, decides the request, and encodes the response. The table
//! [`admin_apis!`](crate::node::admin_apis) routes requests to it. The caller supplies everything that depends on the kind of node:
//! the permissions and the quota in the [`ForwardedRequest`], and the decisions of the [`Topology`]. It also writes the [`Draft`] to
//! its metadata log, and sends the response afterwards.

mod add_raft_voter;
mod alter_client_quotas;
mod alter_configs;
mod alter_partition_reassignments;
mod alter_user_scram_credentials;
mod create_acls;
mod create_partitions;
mod create_topics;
mod delegation_tokens;
mod delete_acls;
mod delete_topics;
pub(super) mod describe_quorum;
pub(super) mod elect_leaders;
mod incremental_alter_configs;
mod list_partition_reassignments;
pub(super) mod lockout;
mod remove_raft_voter;
mod topology;
mod unregister_broker;
mod unregister_controller;
mod update_features;

use super::draft::Draft;
use crate::access::{Operation, ResourceType};
use crate::kraft::Record;
use crate::metadata::controller::{
    AlterResource, ApiError, Mutations, Outcome, alter_configs, link_requests,
};
use crate::metadata::{ApplyError, ClusterImage};
use crate::node::admin_apis;
use crate::node::calls::control::{ForwardError, ForwardedRequest, ForwardedResponse};
use crate::protocol::{
    ApiKey, DecodeError, EncodeError, Encoded, ErrorCode, LossyStrings, Message, encode_response,
};
use topology::SingleNode;
pub(super) use topology::{NodeLogin, Surroundings, Topology};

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

/// The encoded response of a handler.
type Handled = Result<Encoded, Unanswered>;

/// Everything that a handler needs besides the decoded request.
struct Context<'a> {
    draft: &'a mut Draft,
    topology: &'a mut dyn Topology,
    request: &'a ForwardedRequest,
    /// The client's remaining quota for creating and deleting partitions.
    mutations: Mutations,
}

impl Context<'_> {
    /// Checks that the client may perform an operation on the cluster.
    fn authorize(&self, operation: Operation) -> Result<(), ApiError> {
        let access = self.request.access.cluster(operation);
        access.map_err(|_| refusal(ResourceType::Cluster))
    }

    /// Encodes the response, and adds its change to the draft. If the response cannot be encoded, nothing changes.
    fn conclude<'m>(&mut self, response: &impl Message<'m>, records: Vec<Record>) -> Handled {
        let frame = encode_response(self.request.correlation_id, self.request.version, response)?;
        self.draft.change(records)?;
        Ok(frame)
    }
}

macro_rules! define_dispatch {
    ($($api:ident($Request:ident) => $handler:path,)*) => {
        /// Decodes the request, and calls its handler.
        fn dispatch(cx: &mut Context<'_>) -> Handled {
            let request = cx.request;
            let lossy = LossyStrings::default();
            match request.api {
                $(ApiKey::$api => $handler(cx, request.decode(&lossy)?),)*
                other => Err(Unanswered::NotControl(other)),
            }
        }
    };
}

admin_apis!(define_dispatch);

/// Decides a request without a quorum: on a single node, or with a draft that rejects all changes.
pub(super) fn handle(
    draft: &mut Draft,
    request: &ForwardedRequest,
) -> Result<ForwardedResponse, ForwardError> {
    let image = draft.image().clone();
    handle_with(draft, &mut SingleNode { image }, request)
}

/// Decides a request and encodes the response, which is valid once the draft is in the metadata log.
pub(super) fn handle_with(
    draft: &mut Draft,
    topology: &mut dyn Topology,
    request: &ForwardedRequest,
) -> Result<ForwardedResponse, ForwardError> {
    // A draft that refuses all changes must give its own reason.
    if !draft.refuses()
        && let Some(rejection) =
            lockout::rejection(draft.image(), request, topology.surroundings().as_ref())
    {
        return rejection;
    }
    decide(draft, topology, request)
}

fn decide(
    draft: &mut Draft,
    topology: &mut dyn Topology,
    request: &ForwardedRequest,
) -> Result<ForwardedResponse, ForwardError> {
    let mut cx = Context {
        draft,
        topology,
        request,
        mutations: request.mutations,
    };
    let response = dispatch(&mut cx);
    let mutations = cx.mutations;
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

/// The refusal of a client that may not do something with a resource.
fn refusal(resource: ResourceType) -> ApiError {
    ApiError::new(resource.refusal(), resource.refusal_text())
}

/// Changes the settings of the resources that the client may change.
fn alter_allowed(
    cx: &Context<'_>,
    resources: Vec<AlterResource>,
    replace: bool,
    validate_only: bool,
) -> Outcome<Vec<Result<(), ApiError>>> {
    let check = |it: &AlterResource| {
        it.check_access(&cx.request.access)?;
        link_requests::check_change(cx.draft.image(), cx.request.client_id.as_deref(), it)
    };
    let checked: Vec<Result<(), ApiError>> = resources.iter().map(check).collect();
    let mut allowed = checked.iter().map(Result::is_ok);
    let mut resources = resources;
    resources.retain(|_| allowed.next() == Some(true));
    let outcome = alter_configs(cx.draft.image(), &resources, replace, validate_only);
    let mut decided = outcome.result.into_iter();
    let results = checked.into_iter().map(|checked| {
        checked?;
        cx.draft.told(decided.next().unwrap_or(Ok(())))
    });
    Outcome {
        result: results.collect(),
        records: outcome.records,
    }
}

/// Selects all partitions, by topic, for a request that names none.
fn all_partitions(image: &ClusterImage) -> Vec<(&str, Vec<i32>)> {
    let topics = image.topics();
    topics
        .map(|topic| (&*topic.name, (0..).take(topic.partitions.len()).collect()))
        .collect()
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
