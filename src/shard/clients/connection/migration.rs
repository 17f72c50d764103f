//! Moves a busy connection to a shard of the [active set](crate::shard::active_set).
//!
//! The connection starts no further request, and sends all its responses. Then its socket, login, fetch session and unread bytes
//! move together. So no request is in flight on two shards, and the client notices only a pause.

use std::any::Any;
use std::mem::{replace, take};
use std::rc::Rc;
use std::sync::Arc;

use super::Connection;
use crate::access::Principal;
use crate::base::defects::{Defect, has};
use crate::base::{MonoMs, ShardId};
use crate::fetch_session::MovedSession;
use crate::io::recv_buffer::RecvBuffer;
use crate::io::tls::Detached;
use crate::limits::CONNECTION_CHECK_REQUESTS;
use crate::node::calls::Message;
use crate::protocol::ApiKey;
use crate::quota::Counted;
use crate::shard::Shard;
use crate::shard::active_set::BusyConnection;
use crate::shard::peers::allowance::Mute;
use crate::shard::peers::peer::{Introduced, Peer, Port};
use crate::shard::peers::session::Session;
use crate::telemetry::InstanceId;

/// Tells when a connection checks its place.
#[derive(Default)]
pub(super) struct Traffic {
    /// The requests that count as traffic since the last check, and the size of the active set at that time.
    requests: u32,
    set_size: u16,
}

/// A connection on its way to another shard.
struct Moving {
    channel: Detached,
    received: RecvBuffer,
    opened: MonoMs,
    traffic: Traffic,
    busy: Option<BusyConnection>,
    counted: Option<Box<Counted>>,
    listener: Arc<str>,
    session: Session,
    principal: Arc<Principal>,
    client: Option<Introduced>,
    is_follower: bool,
    mute: Option<Mute>,
    telemetry: Option<InstanceId>,
    fetch_session: Option<MovedSession>,
}

/// True for the requests whose rate follows the load.
fn is_traffic(api: ApiKey) -> bool {
    use ApiKey::{EndTxn, Fetch, OffsetCommit, Produce, TxnOffsetCommit};
    matches!(
        api,
        Produce | Fetch | OffsetCommit | TxnOffsetCommit | EndTxn
    )
}

impl Connection {
    /// Counts a request that has just started.
    pub(super) fn should_move_after(&mut self, api: Option<ApiKey>) -> bool {
        let (Some(set), true) = (&self.shard.clients.active_set, api.is_some_and(is_traffic))
        else {
            return false;
        };
        let traffic = &mut self.traffic;
        traffic.requests += 1;
        let is_resized = traffic.set_size != set.size() && self.entry.busy.borrow().is_some();
        if traffic.requests < CONNECTION_CHECK_REQUESTS && !is_resized {
            return false;
        }
        (traffic.requests, traffic.set_size) = (0, set.size());
        (self.entry.busy.borrow_mut())
            .get_or_insert_with(|| BusyConnection::new(set, self.shard.id));
        let should_move = self.destination().is_some();
        if should_move && has(Defect::ConnectionMovesMidRequest) {
            self.in_flight.clear();
        }
        should_move
    }

    fn destination(&self) -> Option<ShardId> {
        let is_ending = self.has_left || self.is_draining() || self.entry.is_to_close();
        let is_logged_in = self.login_limit.is_none() && self.peer.session.is_open();
        // The record locks of a share session name its shard.
        let is_bound = self.peer.is_own.get() || !self.peer.share_sessions.is_empty();
        let to = self.entry.busy.borrow().as_ref()?.better_shard()?;
        let has_room = self.shard.metrics.placed_at(to) < self.places_max();
        (has_room && is_logged_in && !is_ending && !is_bound).then_some(to)
    }

    /// Moved connections leave half of a shard's file descriptors to new ones.
    fn places_max(&self) -> usize {
        self.shard.clients.connections.descriptors / 2
    }

    /// Sends a connection that is at rest to its new shard. If that returns true, it must only be dropped.
    pub(super) fn depart(&mut self) -> bool {
        let shard = self.shard.clone();
        // A task that has outlived its request may still use the peer.
        let Some(to) = self
            .destination()
            .filter(|_| Rc::strong_count(&self.peer) == 1)
        else {
            return false;
        };
        let Ok(channel) = self.socket.detach() else {
            return false;
        };
        shard.metrics.place_at(to);
        if let Some(busy) = &mut *self.entry.busy.borrow_mut() {
            busy.move_to(to);
        }
        shard.metrics.connection_handovers.increment();
        shard.send(to, Message::Connection(Box::new(self.pack(channel))));
        true
    }

    fn pack(&mut self, channel: Detached) -> Moving {
        let listener = self.peer.listener.clone();
        let blank = Peer::new(
            channel.peer(),
            listener,
            Port::Shared,
            Session::new(None),
            None,
        );
        let peer = Rc::into_inner(replace(&mut self.peer, Rc::new(blank)));
        let peer = peer.expect("no request is in flight");
        if let Some(client) = peer.client.get() {
            self.shard.metrics.library_went(&client.library());
        }
        if has(Defect::ConnectionLeavesUnreadBytes) {
            self.received = RecvBuffer::new();
        }
        let mut sessions = self.shard.clients.sessions.borrow_mut();
        Moving {
            channel,
            received: take(&mut self.received),
            opened: self.entry.opened,
            traffic: take(&mut self.traffic),
            busy: self.entry.busy.take(),
            counted: self.counted.take(),
            listener: peer.listener,
            session: peer.session,
            principal: peer.principal.into_inner(),
            client: peer.client.into_inner(),
            is_follower: peer.is_follower.get(),
            mute: peer.allowance.mute.get(),
            telemetry: peer.telemetry.get(),
            fetch_session: sessions.detach(peer.fetch_session.get()),
        }
    }
}

/// Continues the connection of another shard.
pub(in crate::shard) fn arrive(shard: &Rc<Shard>, state: Box<dyn Any + Send>) {
    let moving: Moving = *state.downcast().expect("only `depart` sends this message");
    let (clients, source) = (&shard.clients, moving.channel.peer());
    let payer = moving.principal.clone().into();
    let registered = (clients.connections).register_moved(shard, moving.opened, &payer);
    let audit = clients.audit.clone();
    let peer = Peer::new(source, moving.listener, Port::Shared, moving.session, audit);
    peer.principal.replace(moving.principal);
    peer.is_follower.set(moving.is_follower);
    // Neither shard has seen the connection while it moved.
    peer.review_login(&shard.image(), shard.now());
    peer.allowance.mute.set(moving.mute);
    peer.telemetry.set(moving.telemetry);
    if let Some(client) = moving.client {
        shard.metrics.library_came(client.library());
        peer.client.get_or_init(|| client);
    }
    if let Some(session) = moving.fetch_session
        && !has(Defect::ConnectionLeavesFetchSession)
    {
        let id = clients.sessions.borrow_mut().attach(session);
        peer.fetch_session.set(id);
    }
    let socket = moving.channel.attach();
    let mut connection = Connection::new(shard.clone(), registered, socket, peer, moving.counted);
    (connection.received, connection.traffic) = (moving.received, moving.traffic);
    connection.entry.busy.replace(moving.busy);
    shard.new_work.ring();
    shard.spawn(async move { connection.run().await });
}
