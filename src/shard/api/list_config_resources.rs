//! ListConfigResources (key 74), versions 0 and 1.
//!
//! - Lists what has settings: topics (type 2), brokers (4) and their loggers (8), client metrics subscriptions (16) and
//!   groups (32).
//! - Version 0 is about client metrics only (KIP-1000). Version 1 takes types, or none for all (KIP-1142).
//! - Another type is UNSUPPORTED_VERSION.

use std::collections::BTreeSet;
use std::rc::Rc;

use crate::access::Operation;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_config_resources::{
    ConfigResource, ListConfigResourcesRequest, ListConfigResourcesResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;
const ALL: [i8; 5] = [TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP];

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: ListConfigResourcesRequest = request.decode()?;
    if let Err(error) = request.access.cluster(Operation::DescribeConfigs) {
        let response = ListConfigResourcesResponse {
            error_code: error.code(),
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let types: BTreeSet<i8> = match &asked.resource_types[..] {
        _ if request.header.api_version == 0 => BTreeSet::from([CLIENT_METRICS]),
        [] => BTreeSet::from(ALL),
        named => named.iter().copied().collect(),
    };
    if !types.iter().all(|kind| ALL.contains(kind)) {
        let response = ListConfigResourcesResponse {
            error_code: ErrorCode::UnsupportedVersion.code(),
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let image = shard.image();
    let nodes = image.nodes(&request.peer.listener);
    let nodes: Vec<String> = nodes.map(|node| node.id.to_string()).collect();
    let mut resources = Vec::new();
    for resource_type in types {
        let resource = |resource_name| ConfigResource {
            resource_name,
            resource_type,
        };
        match resource_type {
            TOPIC => resources.extend(image.topics().map(|topic| resource(&*topic.name))),
            BROKER | BROKER_LOGGER => resources.extend(nodes.iter().map(|id| resource(id))),
            kind => resources.extend(image.configured_resources(kind).into_iter().map(resource)),
        }
    }
    let response = ListConfigResourcesResponse {
        config_resources: resources,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
