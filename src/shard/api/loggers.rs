//! Changes of this broker's loggers: IncrementalAlterConfigs with resource type 8 (KIP-412).
//!
//! - Loggers are modules, such as `ringlog::shard`, and `root`. A change takes effect at once, and lasts until the restart.
//! - Changes of other resources go to the control thread. It refuses loggers in the same request.

use std::rc::Rc;

use crate::access::{Operation, ResourceType};
use crate::io::loggers::{self, NAMES};
use crate::metadata::controller::{AlterResource, ApiError, alter_resource, check_loggers};
use crate::protocol::ErrorCode;
use crate::protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterConfigsResourceResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};
use crate::shard::Shard;
use crate::shard::api::config_changes;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;

/// The resource type of loggers.
const BROKER_LOGGER: i8 = 8;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    let response = match request.decode::<IncrementalAlterConfigsRequest<'_>>() {
        Ok(asked) => {
            let is_logger = |it: &AlterConfigsResource<'_>| it.resource_type == BROKER_LOGGER;
            let are_loggers = !asked.resources.is_empty() && asked.resources.iter().all(is_logger);
            are_loggers.then(|| answer(&shard, &request, &asked))
        }
        Err(error) => Some(Response::malformed(error)),
    };
    match response {
        Some(response) => response,
        None => config_changes::alter(shard, request).await,
    }
}

fn answer(
    shard: &Shard,
    request: &Request,
    asked: &IncrementalAlterConfigsRequest<'_>,
) -> Response {
    let change = |resource: &AlterConfigsResource<'_>| -> Result<(), ApiError> {
        let access = request.access.cluster(Operation::AlterConfigs);
        access.map_err(|code| ApiError::new(code, ResourceType::Cluster.refusal_text()))?;
        let node = shard.config().node_id;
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
    let results: Vec<_> = resources
        .map(|(resource, once)| once.and_then(|()| change(resource)))
        .collect();
    let responses = asked.resources.iter().zip(&results);
    let response = IncrementalAlterConfigsResponse {
        responses: responses
            .map(|(asked, result)| AlterConfigsResourceResponse {
                error_code: result
                    .as_ref()
                    .err()
                    .map_or(ErrorCode::None, |it| it.code)
                    .code(),
                error_message: match result {
                    Ok(()) => None,
                    Err(error) => error.message.as_deref(),
                },
                resource_type: asked.resource_type,
                resource_name: asked.resource_name,
            })
            .collect(),
        ..Default::default()
    };
    Response::encode(&request.header, &response)
}
