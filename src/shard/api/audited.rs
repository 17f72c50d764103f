//! Puts administrative requests into the audit log, with their results.

use std::future::ready;
use std::rc::Rc;

use bytes::Bytes;
use futures_lite::future::poll_once;
use ringlog_security::audit::Reservation;

use crate::access::{CLUSTER, Operation, ResourceType};
use crate::audit::changes::{Changes, is_change};
use crate::base::NodeId;
use crate::base::recycle::BoxedFuture;
use crate::io::send_queue::Piece;
use crate::metadata::config::AuditKind;
use crate::protocol::ApiKey;
use crate::protocol::messages::{
    DeleteTopicsRequest, ExpireDelegationTokenRequest, RenewDelegationTokenRequest,
};
use crate::quota::limit::Limit;
use crate::shard::Shard;
use crate::shard::api;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;
use crate::shard::calls::oneshot::oneshot;

/// Calls the handler of a request.
pub(super) fn answer(shard: Rc<Shard>, request: Request) -> BoxedFuture<Response> {
    let audit = request.peer.audit.as_ref();
    let audit = audit.filter(|it| is_change(request.header.api) && it.wants(AuditKind::Change));
    let audit = audit.filter(|_| !is_from_coordinator(&shard, &request));
    let Some(audit) = audit.cloned() else {
        return api::answer(shard, request);
    };
    let (api, version) = (request.header.api, request.header.api_version);
    let budget_bytes = shard.config().limit(Limit::Request);
    let body = request.frame.slice(request.body_at..);
    let count = Changes::count(budget_bytes, api, version, &body);
    let room = match audit.reserve(request.actor(), count) {
        Ok(room) => room,
        Err(why) => return BoxedFuture::new(ready(Response::close(why.to_string()))),
    };
    let mut asked = Asked {
        room,
        api,
        version,
        name: token_id(&shard, &request).or_else(|| deleted_topic(&shard, &request)),
        budget_bytes,
        body: Some(body),
    };
    let answer = api::answer(shard.clone(), request);
    let mut recorded = Box::pin(async move {
        let response = answer.await;
        if let Response::Send(frame) = &response
            && let [Piece::Vec(frame)] = &frame.pieces[..]
        {
            asked.record(Some(frame));
        }
        response
    });
    BoxedFuture::new(async move {
        // The first step keeps its place among the requests of the connection. The rest goes on even if the client disconnects.
        if let Some(response) = poll_once(&mut recorded).await {
            return response;
        }
        let (sender, response) = oneshot();
        shard.spawn(async move { sender.send(recorded.await) });
        let ended = || Response::close("the broker is shutting down".to_owned());
        response.await.unwrap_or_else(ended)
    })
}

/// True for the markers of a transaction coordinator on another broker. They end every transaction, and are no
/// administrative change. Only a client with the listener, the right and the name of a broker passes for one.
fn is_from_coordinator(shard: &Shard, request: &Request) -> bool {
    let (name, access) = (request.header.client_id.as_deref(), &request.access);
    request.header.api == ApiKey::WriteTxnMarkers
        && !shard.image().is_alone()
        && *request.peer.listener == *shard.config().inter_broker_listener
        && access.shows(Operation::ClusterAction, ResourceType::Cluster, CLUSTER)
        && name
            .and_then(marker_sender)
            .is_some_and(|node| shard.image().broker(node).is_some())
}

/// The broker whose coordinator has this client id, in Ringlog or in Kafka.
fn marker_sender(client_id: &str) -> Option<NodeId> {
    let (node, role) = client_id.strip_prefix("broker-")?.split_once('-')?;
    let node = NodeId(node.parse().ok()?);
    matches!(role, "txn" | "txn-marker-sender").then_some(node)
}

/// The id of the token that a request names by its HMAC. After the request, the token may be gone.
fn token_id(shard: &Shard, request: &Request) -> Option<String> {
    let hmac = match request.header.api {
        ApiKey::RenewDelegationToken => {
            let asked: RenewDelegationTokenRequest<'_> = request.decode().ok()?;
            asked.hmac
        }
        ApiKey::ExpireDelegationToken => {
            let asked: ExpireDelegationTokenRequest<'_> = request.decode().ok()?;
            asked.hmac
        }
        _ => return None,
    };
    let image = shard.image();
    Some(image.tokens().by_hmac(hmac)?.record.token_id.clone())
}

/// The name of the topic, if a request deletes a single topic by id. A failed request may have no response with the name.
fn deleted_topic(shard: &Shard, request: &Request) -> Option<String> {
    if request.header.api != ApiKey::DeleteTopics || request.header.api_version < 6 {
        return None;
    }
    let asked: DeleteTopicsRequest<'_> = request.decode().ok()?;
    let id = match &asked.topics[..] {
        [topic] if topic.name.is_none() => topic.topic_id,
        _ => return None,
    };
    let image = shard.image();
    Some(image.topic_by_id(id)?.name.to_string())
}

/// A request in progress. It is recorded even if it gets no response.
struct Asked {
    room: Reservation,
    api: ApiKey,
    version: i16,
    /// The name of the resource, if the request identifies it in another way.
    name: Option<String>,
    budget_bytes: usize,
    /// `None` once it is recorded.
    body: Option<Bytes>,
}

impl Asked {
    fn record(&mut self, response: Option<&[u8]>) {
        if let Some(body) = self.body.take() {
            let mut changes =
                Changes::within(self.budget_bytes, self.api, self.version, &body, response);
            if let Some(name) = &self.name {
                changes.name(name);
            }
            self.room.record(&changes);
        }
    }
}

impl Drop for Asked {
    fn drop(&mut self) {
        self.record(None);
    }
}
