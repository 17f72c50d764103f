//! Changes of the loggers of this process (KIP-412).

use super::configs::BROKER_LOGGER;
use crate::access::{Access, Operation, ResourceType};
use crate::base::NodeId;
use crate::io::loggers::{self, NAMES};
use crate::metadata::controller::{AlterResource, ApiError, alter_resource, check_loggers};
use crate::protocol::ErrorCode;
use crate::protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterConfigsResourceResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};

/// True if a request is about loggers, and nothing else.
pub fn are_all(asked: &IncrementalAlterConfigsRequest<'_>) -> bool {
    let is_logger = |it: &AlterConfigsResource<'_>| it.resource_type == BROKER_LOGGER;
    !asked.resources.is_empty() && asked.resources.iter().all(is_logger)
}

/// Sets the levels, if the client has the right on the cluster that this `needs`. Returns the result of each resource.
pub fn change(
    node: NodeId,
    access: &Access,
    needs: Operation,
    asked: &IncrementalAlterConfigsRequest<'_>,
) -> Vec<Result<(), ApiError>> {
    let change = |resource: &AlterConfigsResource<'_>| -> Result<(), ApiError> {
        let allowed = access.cluster(needs);
        allowed.map_err(|code| ApiError::new(code, ResourceType::Cluster.refusal_text()))?;
        let changes = check_loggers(node, &alter_resource(resource), &NAMES, loggers::is_level)?;
        if !asked.validate_only {
            for (name, level) in changes {
                loggers::set(&name, level.as_deref());
            }
        }
        Ok(())
    };
    let keys = asked.resources.iter();
    let once = AlterResource::check_once(keys.map(|it| (it.resource_type, it.resource_name)));
    let resources = asked.resources.iter().zip(once);
    resources
        .map(|(resource, once)| once.and_then(|()| change(resource)))
        .collect()
}

pub fn response<'a>(
    asked: &IncrementalAlterConfigsRequest<'a>,
    results: &'a [Result<(), ApiError>],
) -> IncrementalAlterConfigsResponse<'a> {
    let responses = asked.resources.iter().zip(results).map(|(asked, result)| {
        let error = result.as_ref().err();
        AlterConfigsResourceResponse {
            error_code: error.map_or(ErrorCode::None, |it| it.code).code(),
            error_message: error.and_then(|it| it.message.as_deref()),
            resource_type: asked.resource_type,
            resource_name: asked.resource_name,
        }
    });
    IncrementalAlterConfigsResponse {
        responses: responses.collect(),
        ..Default::default()
    }
}
