//! DescribeCluster (key 60), versions 0 to 2.
//!
//! - Endpoint type 1 means brokers. Type 2, controllers (KIP-919), is MISMATCHED_ENDPOINT_TYPE, because Ringlog has no
//!   separate controller listener. Other types are UNSUPPORTED_ENDPOINT_TYPE.
//! - From version 2, a client can ask for fenced brokers, too (KIP-1073).

use std::rc::Rc;

use crate::access::OPERATIONS_NOT_ASKED;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DescribeClusterRequest = request.decode()?;
    if request.header.api_version >= 1 && asked.endpoint_type != BROKERS {
        let (error, message) = wrong_endpoint(asked.endpoint_type);
        let response = DescribeClusterResponse {
            error_code: error.code(),
            error_message: Some(&message),
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let image = shard.image();
    let listener = &request.peer.listener;
    let fenced = asked.include_fenced_brokers.then(|| image.fenced_brokers());
    let fenced = fenced.iter().flatten();
    let fenced = fenced.filter_map(|it| Some((it.node_of(shard.id, listener)?, true)));
    let response = DescribeClusterResponse {
        cluster_id: image.cluster_id(),
        controller_id: image.controller().map_or(-1, |broker| broker.id.get()),
        brokers: image
            .nodes(listener)
            .map(|node| (node, false))
            .chain(fenced)
            .map(|(node, is_fenced)| DescribeClusterBroker {
                broker_id: node.id.get(),
                host: node.host,
                port: node.port.into(),
                rack: node.rack,
                is_fenced,
            })
            .collect(),
        cluster_authorized_operations: match asked.include_cluster_authorized_operations {
            true => request.access.cluster_operations(),
            false => OPERATIONS_NOT_ASKED,
        },
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

fn wrong_endpoint(endpoint_type: i8) -> (ErrorCode, String) {
    match endpoint_type {
        CONTROLLERS => (
            ErrorCode::MismatchedEndpointType,
            "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER".to_owned(),
        ),
        _ => (
            ErrorCode::UnsupportedEndpointType,
            format!("Unsupported endpoint type {endpoint_type}"),
        ),
    }
}
