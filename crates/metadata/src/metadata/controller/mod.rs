//! The decisions of the controller. Each is a function from an image and a request to a response and the records of the
//! change.
//!
//! The responses match Kafka's `ReplicationControlManager` and `ControllerApis`, including their messages, since tools
//! show those to users. The records are empty if nothing changes. Otherwise they are one atomic batch of the metadata
//! log, valid only for the given image. Random ids come from the caller.

mod acls;
mod alter_client_quotas;
mod alter_configs;
mod alter_scram_credentials;
mod broker_changes;
mod broker_checks;
#[doc(hidden)]
pub mod cluster;
mod create_partitions;
mod create_topics;
mod delegation_tokens;
mod delete_topics;
mod describe_configs;
mod group_configs;
mod housekeeping;
#[doc(hidden)]
pub mod link_requests;
#[doc(hidden)]
pub mod links;
mod loggers;
mod min_insync;
mod mutations;
mod placement;
mod replicas;
mod start;
mod update_features;
mod voters;

#[cfg(test)]
mod tests;

pub(crate) use acls::check_acl;
#[doc(hidden)]
pub use acls::delete_acls_if;
pub use acls::{create_acls, delete_acls};
pub use alter_client_quotas::{AlterQuotas, alter_client_quotas};
pub use alter_configs::{
    AlterConfig, AlterResource, alter_configs, alter_resource, altered_settings,
    check_for_controller, operation, replace_resource,
};
pub use alter_scram_credentials::{AlterCredential, NewCredential, alter_scram_credentials};
pub use create_partitions::{CreatePartitions, create_partitions};
pub use create_topics::{CreateTopic, CreatedTopic, ReplicaAssignment, create_topics};
#[doc(hidden)]
pub use delegation_tokens::token_weight_bytes;
pub use delegation_tokens::{
    NewToken, TokenChange, create_token, expire_token, remove_expired_tokens, renew_token,
};
pub use delete_topics::{DeleteTopic, DeletedTopic, delete_topics};
pub use describe_configs::describe_configs;
pub use housekeeping::{
    AutoCreated, ProducerIdBlock, allocate_producer_ids, auto_create, create_internal_topic,
    internal_topic, missing_topics, skip_producer_ids,
};
pub use loggers::check_loggers;
pub use min_insync::{min_insync_feature, raise_min_insync};
pub use mutations::Mutations;
#[doc(hidden)]
pub use placement::is_cordon_rejection;
pub use replicas::{check_election_type, elect_leader, reassign_partition};
pub use start::{first_settings, start};
#[doc(hidden)]
pub use update_features::NAMED_VOTERS_SINCE;
pub use update_features::{FeatureUpdate, update_features, upgrade_type};
#[doc(hidden)]
pub use voters::{VoterChange, unregister_other_controller};

use super::resource;
use crate::kraft::Record;
use crate::limits::PARTITIONS_PER_REQUEST_MAX;
use crate::protocol::ErrorCode;

/// A decision: the answer, and the records to write before it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outcome<R> {
    /// The answer. It is valid once the records are applied.
    pub result: R,
    /// The change. It is empty if nothing changes.
    pub records: Vec<Record>,
}

impl<R> Outcome<R> {
    /// A decision that changes nothing.
    pub fn unchanged(result: R) -> Outcome<R> {
        Outcome {
            result,
            records: Vec::new(),
        }
    }

    /// The decision on a request that may only ask what would happen.
    fn of(result: R, records: Vec<Record>, validate_only: bool) -> Outcome<R> {
        match validate_only {
            true => Outcome::unchanged(result),
            false => Outcome { result, records },
        }
    }
}

/// The error for a part of a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ApiError {
    pub code: ErrorCode,
    /// Kafka's message, or `None` if Kafka sends none.
    pub message: Option<String>,
}

impl ApiError {
    /// An error with a message.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> ApiError {
        ApiError {
            code,
            message: Some(message.into()),
        }
    }

    fn bare(code: ErrorCode) -> ApiError {
        ApiError {
            code,
            message: None,
        }
    }
}

fn invalid_request<T>(message: impl Into<String>) -> Result<T, ApiError> {
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}

/// Like Kafka, refuses a change with too many records for one batch of the metadata log.
fn batch_too_large(records: usize) -> Result<(), ApiError> {
    if records <= PARTITIONS_PER_REQUEST_MAX {
        return Ok(());
    }
    let message = "Unable to perform excessively large batch operation.";
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}
