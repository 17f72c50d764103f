//! Routes a request to the coordinator of its group or its transactional id, on this shard or another.

use std::rc::Rc;

use crate::group::{GroupRequest, partition_for};
use crate::metadata::topic_name::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use crate::metadata::{ClusterImage, Elsewhere, Route};
use crate::node::calls::shard::{GroupJob, TransactionJob};
use crate::protocol::ErrorCode;
use crate::shard::hub::Hub;
use crate::transaction::TransactionRequest;

/// The partition and the shard of a group's coordinator.
pub(crate) fn coordinator_of(hub: &Hub, group_id: &str) -> Result<Route, ErrorCode> {
    find_coordinator(&hub.image(), CONSUMER_OFFSETS, group_id)
        .map_err(|_| ErrorCode::NotCoordinator)
}

/// The location of the coordinator of a group or a transactional id, on this node or another. Its state is in this topic.
pub(crate) fn find_coordinator(
    image: &ClusterImage,
    topic: &str,
    id: &str,
) -> Result<Route, Elsewhere> {
    let topic = image.topic(topic).ok_or(Elsewhere::Unknown)?;
    image.route(topic, partition_for(id, topic.partitions.len() as i32))
}

/// Asks the coordinator of a group.
pub(crate) async fn ask<R: GroupRequest>(
    hub: &Rc<Hub>,
    group_id: &str,
    request: R,
) -> Result<R::Response, ErrorCode> {
    let coordinator = coordinator_of(hub, group_id)?;
    ask_at(hub, coordinator, request).await
}

/// Asks a coordinator whose location is known.
pub(crate) async fn ask_at<R: GroupRequest>(
    hub: &Rc<Hub>,
    coordinator: Route,
    request: R,
) -> Result<R::Response, ErrorCode> {
    let job = Box::new(GroupJob {
        partition: coordinator.partition,
        request: request.into_request(),
    });
    let reply = hub.ask(hub.present_owner(coordinator), job).await;
    let reply = reply.map_or(Err(ErrorCode::NotCoordinator), |reply| *reply)?;
    R::response(reply).ok_or(ErrorCode::UnknownServerError)
}

/// Asks the coordinator of a transactional id.
pub(crate) async fn ask_transaction<R: TransactionRequest>(
    hub: &Rc<Hub>,
    transactional_id: &str,
    request: R,
) -> Result<R::Response, ErrorCode> {
    let found = find_coordinator(&hub.image(), TRANSACTION_STATE, transactional_id);
    let coordinator = found.map_err(|_| ErrorCode::NotCoordinator)?;
    ask_transactions_at(hub, coordinator, request).await
}

/// Asks a transaction coordinator whose location is known.
pub(crate) async fn ask_transactions_at<R: TransactionRequest>(
    hub: &Rc<Hub>,
    coordinator: Route,
    request: R,
) -> Result<R::Response, ErrorCode> {
    let job = Box::new(TransactionJob {
        partition: coordinator.partition,
        request: request.into_request(),
    });
    let reply = hub.ask(hub.present_owner(coordinator), job).await;
    let reply = reply.map_or(Err(ErrorCode::NotCoordinator), |reply| *reply)?;
    R::response(reply).ok_or(ErrorCode::UnknownServerError)
}

/// The owned copy of an optional string.
pub(crate) fn owned(text: Option<&str>) -> Option<String> {
    text.map(str::to_owned)
}
