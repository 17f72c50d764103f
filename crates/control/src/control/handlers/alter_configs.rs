//! AlterConfigs (key 33), versions 0 to 2.
//!
//! - The request has all settings of a resource: the ones that it does not name are removed. Kafka replaced it by
//!   IncrementalAlterConfigs (KIP-339), which old tools do not know.
//! - Resource types: 2 is a topic, 4 this broker or, without a name, all brokers.
//! - The settings of a resource change together or not at all. `validate_only` changes nothing.
//! - The response comes when every shard uses the new settings.

use super::{Context, Handled, alter_allowed, error_fields};
use crate::metadata::controller::{AlterResource, replace_resource};
use crate::protocol::messages::alter_configs::{
    AlterConfigsRequest, AlterConfigsResource, AlterConfigsResourceResponse, AlterConfigsResponse,
};

pub(super) fn handle(cx: &mut Context<'_>, asked: AlterConfigsRequest<'_>) -> Handled {
    let resources: Vec<AlterResource> = asked.resources.iter().map(replace_resource).collect();
    let outcome = alter_allowed(cx, resources, true, asked.validate_only);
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
    let response = AlterConfigsResponse {
        responses: results.map(answer).collect(),
        ..Default::default()
    };
    cx.conclude(&response, outcome.records)
}
