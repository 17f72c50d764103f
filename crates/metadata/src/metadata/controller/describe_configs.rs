//! DescribeConfigs, one resource at a time.

use super::{ApiError, invalid_request as invalid, resource};
use crate::base::NodeId;
use crate::metadata::config::{
    ConfigEntry, describe_broker_config, describe_broker_defaults, describe_client_metrics_config,
    describe_group_config, describe_topic_config,
};
use crate::metadata::image::ClusterImage;
use crate::metadata::topic_name;
use crate::protocol::ErrorCode;

/// The settings of a resource, by name. If `keys` has names, only those. `node` is the node that answers, because a
/// broker knows only its own settings.
pub fn describe_configs(
    image: &ClusterImage,
    node: NodeId,
    resource_type: i8,
    name: &str,
    keys: Option<&[&str]>,
) -> Result<Vec<ConfigEntry>, ApiError> {
    match resource_type {
        resource::TOPIC => describe_topic(image, name, keys),
        resource::BROKER if name.is_empty() => Ok(describe_broker_defaults(image.settings(), keys)),
        resource::BROKER => {
            check_node(image, node, name, " or empty string,")?;
            Ok(describe_broker_config(image.settings(), keys))
        }
        resource::BROKER_LOGGER if name.is_empty() => invalid("Broker id must not be empty"),
        // Only the process knows its loggers.
        resource::BROKER_LOGGER => check_node(image, node, name, "").map(|()| Vec::new()),
        resource::CLIENT_METRICS if name.is_empty() => {
            invalid("Client metrics subscription name must not be empty")
        }
        resource::CLIENT_METRICS => {
            let overrides = image.resource_configs(resource_type, name);
            Ok(describe_client_metrics_config(&overrides, keys))
        }
        resource::GROUP if name.is_empty() => invalid("Group name must not be empty"),
        resource::GROUP => {
            let overrides = image.resource_configs(resource_type, name);
            Ok(describe_group_config(&overrides, image.settings(), keys))
        }
        _ => invalid(format!(
            "Unexpected resource type UNKNOWN for resource {name}"
        )),
    }
}

fn describe_topic(
    image: &ClusterImage,
    name: &str,
    keys: Option<&[&str]>,
) -> Result<Vec<ConfigEntry>, ApiError> {
    let invalid = |message| ApiError::new(ErrorCode::InvalidTopicException, message);
    topic_name::validate(name).map_err(|why| invalid(why.to_string()))?;
    let unknown = ApiError::bare(ErrorCode::UnknownTopicOrPartition);
    let topic = image.topic(name).ok_or(unknown)?;
    Ok(describe_topic_config(
        &topic.overrides,
        image.settings(),
        keys,
    ))
}

/// Checks that `name` is the id of this node or of one of its cores. `or` names other values that the error message
/// allows.
fn check_node(image: &ClusterImage, node: NodeId, name: &str, or: &str) -> Result<(), ApiError> {
    let is_ours = |id| match image.is_of_controller {
        true => id == node,
        false => image.place_of(id).is_some_and(|place| place.broker == node),
    };
    match name.parse::<i32>() {
        Err(_) => invalid(format!("Broker id must be an integer, but it is: {name}")),
        Ok(id) if is_ours(NodeId(id)) => Ok(()),
        Ok(_) => invalid(format!(
            "Unexpected broker id, expected {node}{or} but received {name}"
        )),
    }
}
