//! IncrementalAlterConfigs (key 44), versions 0 and 1 (KIP-339).
//!
//! - A setting is set or deleted, or elements are added to or removed from a list.
//! - Resource types: 2 is a topic, 4 this broker or, without a name, all brokers, 16 a client metrics subscription (KIP-714)
//!   and 32 a group. Shards answer requests for loggers (8).
//! - The settings of a resource change together or not at all. `validate_only` changes nothing.
//! - The response comes when every shard uses the new settings.

use super::{Context, Handled, alter_allowed, error_fields};
use crate::metadata::controller::{AlterResource, alter_resource};
use crate::protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterConfigsResourceResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};

pub(super) fn handle(cx: &mut Context<'_>, asked: IncrementalAlterConfigsRequest<'_>) -> Handled {
    let resources: Vec<AlterResource> = asked.resources.iter().map(alter_resource).collect();
    let outcome = alter_allowed(cx, resources, false, asked.validate_only);
    let answer = |(asked, result)| {
        let asked: &AlterConfigsResource<'_> = asked;
        let (error_code, error_message) = error_fields(result);
        AlterConfigsResourceResponse {
            error_code,
            error_message,
            resource_type: asked.resource_type,
            resource_name: asked.resource_name,
        }
    };
    let results = asked.resources.iter().zip(&outcome.result);
    let response = IncrementalAlterConfigsResponse {
        responses: results.map(answer).collect(),
        ..Default::default()
    };
    cx.conclude(&response, outcome.records)
}
