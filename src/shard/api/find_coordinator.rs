//! FindCoordinator (key 10), versions 0 to 6.
//!
//! - Key type 0 is a group, and 1 a transactional id. Their coordinator is this broker, or one of its cores if cores are
//!   advertised as nodes. The first request creates `__consumer_offsets` or `__transaction_state`, and waits for it. Kafka
//!   returns an error instead, and the client retries.
//! - From version 6, key type 2 is a share-partition, as `group:topic id:partition`. Only brokers ask for it (KIP-932).
//! - From version 4, one request may have several keys (KIP-699). Each is answered once.

use std::collections::HashSet;
use std::rc::Rc;

use crate::access::{Operation, ResourceType};
use crate::base::{PartitionIndex, ShardId, TopicPartition};
use crate::log::files::parse_uuid;
use crate::metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use crate::metadata::{ClusterImage, Elsewhere, Node};
use crate::protocol::ErrorCode;
use crate::protocol::messages::find_coordinator::{
    Coordinator, FindCoordinatorRequest, FindCoordinatorResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::route::find_coordinator;
use crate::share_state::ShareKey;

const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: FindCoordinatorRequest<'_> = request.decode()?;
    let is_share = asked.key_type == SHARE && request.header.api_version >= 6;
    let of_brokers = match is_share {
        true => request.access.cluster(Operation::ClusterAction),
        false => Ok(()),
    };
    let resource = match asked.key_type {
        GROUP => ResourceType::Group,
        _ => ResourceType::TransactionalId,
    };
    let describes = |id: &&str| request.access.shows(Operation::Describe, resource, id);
    let mut keys = match request.header.api_version {
        ..4 => std::slice::from_ref(&asked.key).iter(),
        _ => asked.coordinator_keys.iter(),
    };
    let topic = match asked.key_type {
        // Nobody else needs the topic yet.
        GROUP | TRANSACTION if !keys.any(describes) => Err(resource.refusal()),
        GROUP => ensure_topic(&shard, &request, CONSUMER_OFFSETS).await,
        TRANSACTION => ensure_topic(&shard, &request, TRANSACTION_STATE).await,
        SHARE if is_share && of_brokers.is_ok() && keys.any(|key| share_key(key).is_some()) => {
            ensure_topic(&shard, &request, SHARE_GROUP_STATE).await
        }
        _ => Err(ErrorCode::InvalidRequest),
    };
    shard.await_elections().await;
    let image = shard.image();
    let find = |id| {
        if [GROUP, TRANSACTION].contains(&asked.key_type) {
            request.access.check(Operation::Describe, resource, id)?;
        }
        of_brokers?;
        let key = is_share.then(|| share_key(id).ok_or(ErrorCode::InvalidRequest));
        let key = key.transpose()?.map(|key| key.to_string());
        coordinator(
            &image,
            &request.peer.listener,
            topic?,
            key.as_deref().unwrap_or(id),
        )
    };
    let mut seen = HashSet::new();
    let response = match request.header.api_version {
        ..4 => {
            let found = find(asked.key);
            let error = found.err().unwrap_or(ErrorCode::None);
            let (node_id, host, port) = told(found);
            FindCoordinatorResponse {
                error_code: error.code(),
                error_message: Some(error.name()),
                node_id,
                host,
                port,
                ..Default::default()
            }
        }
        _ => FindCoordinatorResponse {
            coordinators: asked
                .coordinator_keys
                .iter()
                .filter(|key| seen.insert(**key))
                .map(|key| Coordinator {
                    error_message: Some(""),
                    ..entry(key, find(key))
                })
                .collect(),
            ..Default::default()
        },
    };
    Ok(Response::encode(&request.header, &response))
}

/// Reads the key of a share-partition. The id of its group may have colons.
fn share_key(text: &str) -> Option<ShareKey> {
    let (rest, partition) = text.rsplit_once(':')?;
    let (group, topic) = rest.rsplit_once(':')?;
    let partition = TopicPartition {
        topic: parse_uuid(topic)?,
        partition: PartitionIndex(partition.parse().ok()?),
    };
    let group = (!group.trim().is_empty()).then(|| group.into())?;
    Some(ShareKey { group, partition })
}

/// The node that runs the coordinator of a group or a transactional id, for a client of this listener.
fn coordinator<'a>(
    image: &'a ClusterImage,
    listener: &str,
    topic: &str,
    id: &str,
) -> Result<Node<'a>, ErrorCode> {
    let (node, shard) = match find_coordinator(image, topic, id) {
        Ok(route) => (image.settings().node_id, route.owner),
        // Only that node knows which of its cores has the coordinator. All of them forward requests.
        Err(Elsewhere::LedBy(node)) => (node, ShardId(0)),
        Err(Elsewhere::Unknown) => return Err(ErrorCode::CoordinatorNotAvailable),
    };
    let broker = image.broker(node);
    let node = broker.and_then(|broker| broker.node_of(shard, listener));
    node.ok_or(ErrorCode::CoordinatorNotAvailable)
}

fn entry<'a>(key: &'a str, found: Result<Node<'a>, ErrorCode>) -> Coordinator<'a> {
    let (node_id, host, port) = told(found);
    Coordinator {
        key,
        node_id,
        host,
        port,
        error_code: found.err().unwrap_or(ErrorCode::None).code(),
        ..Default::default()
    }
}

fn told(found: Result<Node<'_>, ErrorCode>) -> (i32, &str, i32) {
    found.map_or((-1, "", -1), |node| {
        (node.id.get(), node.host, i32::from(node.port))
    })
}

/// Creates the topic of a coordinator if it is missing, and returns its name.
pub(crate) async fn ensure_topic(
    shard: &Rc<Shard>,
    request: &Request,
    name: &'static str,
) -> Result<&'static str, ErrorCode> {
    let exists = shard.image().topic(name).is_some();
    match exists || request.creator().ensure(shard, name).await {
        true => Ok(name),
        false => Err(ErrorCode::CoordinatorNotAvailable),
    }
}
