//! The connections of a shard: their number, their idle times, and log lines about faulty clients.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::HashMap;
use std::net::IpAddr;
use std::rc::{Rc, Weak};
use std::task::Waker;

use crate::base::{LogLimit, MonoMs, Now};
use crate::limits::{
    CONNECTION_QUIET_MS, FAULT_LOG_CHARS_MAX, FAULT_LOG_LINES_PER_SECOND, LARGE_LOGINS_BYTES_MAX,
    LOGIN_REQUEST_BYTES_MAX, STREAM_DESCRIPTORS_DIVISOR,
};
use crate::metadata::ClusterImage;
use crate::metrics::{Cause, Identity, Refusal, Refusals, Repeats};
use crate::quota::Strangers;
use crate::quota::budget::{Budget, Charge, Payer};
use crate::quota::limit::Limit;
use crate::shard::active_set::BusyConnection;
use crate::shard::hub::Hub;
use crate::shard::peers::peer::Peer;

#[derive(Debug, thiserror::Error)]
#[error("{principal} has too many connections: raise the limit of open files")]
pub(crate) struct TooManyConnections {
    principal: String,
}

/// All connections of a shard.
#[derive(Default)]
pub struct Connections {
    entries: RefCell<HashMap<u64, Rc<Entry>>>,
    next_id: Cell<u64>,
    /// The number of connections for which this shard has descriptors.
    pub(crate) descriptors: usize,
    /// The connections whose principal is known.
    pub(crate) by_principal: Budget,
    streams: Cell<usize>,
    pub(crate) strangers: RefCell<Strangers>,
    /// Those strangers that have begun a large request, by its bytes.
    pub(crate) large_logins: RefCell<Strangers>,
    faults: RefCell<LogLimit<FAULT_LOG_LINES_PER_SECOND, 1000>>,
    refusals: RefCell<Refusals>,
}

/// The state of a connection that the whole shard can see.
pub struct Entry {
    pub opened: MonoMs,
    peer: OnceCell<Weak<Peer>>,
    last_active: Cell<MonoMs>,
    close: Cell<bool>,
    draining: Cell<bool>,
    waker: RefCell<Option<Waker>>,
    pub(in crate::shard) busy: RefCell<Option<BusyConnection>>,
}

impl Entry {
    pub fn belongs_to(&self, peer: &Rc<Peer>) {
        self.peer.get_or_init(|| Rc::downgrade(peer));
    }

    /// The client. A refused connection that is kept open for a while has none.
    pub fn peer(&self) -> Option<Rc<Peer>> {
        self.peer.get()?.upgrade()
    }

    /// Remembers the task to wake when the connection must check its state.
    pub fn remember(&self, waker: &Waker) {
        let mut known = self.waker.borrow_mut();
        match known.as_ref() {
            Some(known) if known.will_wake(waker) => {}
            _ => *known = Some(waker.clone()),
        }
    }

    /// Bytes were sent or received.
    pub fn touch(&self, now: MonoMs) {
        self.last_active.set(now);
    }

    /// The time of the last received or sent byte.
    pub fn last_active(&self) -> MonoMs {
        self.last_active.get()
    }

    /// True if the broker is shutting down. No further request is read then.
    pub fn is_draining(&self) -> bool {
        self.draining.get()
    }

    /// True if the connection must end now.
    pub fn is_to_close(&self) -> bool {
        self.close.get()
    }

    fn wake(&self) {
        if let Some(waker) = self.waker.borrow().as_ref() {
            waker.wake_by_ref();
        }
    }
}

/// A registered connection. Dropping this removes it.
pub struct Registered {
    hub: Rc<Hub>,
    connections: Rc<Connections>,
    id: u64,
    entry: Rc<Entry>,
    /// Its place among the connections of its principal.
    _place: Option<Charge>,
    is_stream: bool,
}

impl Registered {
    /// The shared state of this connection.
    pub fn entry(&self) -> Rc<Entry> {
        self.entry.clone()
    }

    /// Counts the connection as one that has not logged in. That may close another one.
    pub fn begin_login(&self, address: IpAddr) {
        let connections = &self.connections;
        let max = connections.strangers_max(&self.hub);
        let excess = connections
            .strangers
            .borrow_mut()
            .add(self.id, address, max);
        self.crowd_out(excess);
    }

    fn crowd_out(&self, stranger: Option<(u64, IpAddr)>) {
        if let Some((id, source)) = stranger {
            self.hub.refusals.count(Limit::Logins, source.to_string());
            let why =
                "too many connections have not finished their TLS handshake or authentication";
            self.close_stranger((id, source), why);
        }
    }

    /// A request of this size has begun to arrive before the login. A large one counts until the login ends, which may close
    /// other strangers, or this one.
    pub(crate) fn expect_login(&self, address: IpAddr, bytes: usize) {
        if bytes <= LOGIN_REQUEST_BYTES_MAX || self.entry.is_to_close() {
            return;
        }
        let mut large = self.connections.large_logins.borrow_mut();
        large.weigh(self.id, address, bytes);
        while let Some(excess) = large.take_excess(LARGE_LOGINS_BYTES_MAX) {
            self.hub
                .refusals
                .count(Limit::LargeLogins, excess.1.to_string());
            self.close_stranger(
                excess,
                "too many large authentication requests are unfinished",
            );
        }
    }

    fn close_stranger(&self, (id, source): (u64, IpAddr), why: &str) {
        let connections = &self.connections;
        if let Some(entry) = connections.entries.borrow().get(&id) {
            entry.close.set(true);
            entry.wake();
        }
        connections.turn_away(&source.to_string(), why, self.hub.now().mono);
    }

    /// Counts the connection for its principal from now on.
    ///
    /// # Errors
    /// The connection must be closed, because its principal has too many. It stays a stranger until then, so that it can be
    /// crowded out.
    pub(crate) fn count_for(&mut self, payer: &Payer) -> Result<(), TooManyConnections> {
        let connections = &self.connections;
        let budget = &connections.by_principal;
        if !budget.has_room(payer, 1) {
            (self.hub.refusals).count(Limit::Connections, payer.to_string());
            return Err(TooManyConnections {
                principal: payer.to_string(),
            });
        }
        self._place = Some(budget.charge(payer, 1));
        self.end_login();
        // One place fewer is free, also if this connection has needed no login.
        let max = connections.strangers_max(&self.hub);
        let excess = connections.strangers.borrow_mut().take_excess(max);
        self.crowd_out(excess);
        Ok(())
    }

    /// The same for a stream of records. False if there are too many.
    pub(crate) fn count_as_stream(&mut self, payer: &Payer) -> bool {
        let max = self.connections.descriptors / STREAM_DESCRIPTORS_DIVISOR;
        let has_room = self.connections.streams.get() < max;
        if !has_room {
            (self.hub.refusals).count(Limit::Connections, payer.to_string());
            let why = "too many replication streams, so this follower uses Fetch requests instead: raise the limit of open files";
            self.connections.turn_away("", why, self.hub.now().mono);
        }
        self.is_stream = has_room && self.count_for(payer).is_ok();
        (self.connections.streams).update(|count| count + usize::from(self.is_stream));
        self.is_stream
    }

    pub fn end_login(&self) {
        let connections = &self.connections;
        connections.strangers.borrow_mut().remove(self.id);
        connections.large_logins.borrow_mut().remove(self.id);
    }
}

impl Drop for Registered {
    fn drop(&mut self) {
        self.end_login();
        (self.connections.streams).update(|count| count - usize::from(self.is_stream));
        self.connections.entries.borrow_mut().remove(&self.id);
        self.hub
            .metrics
            .connections
            .set(self.connections.len() as u64);
        self.hub.metrics.displace();
    }
}

impl Connections {
    pub(crate) fn new(descriptors: usize) -> Connections {
        Connections {
            descriptors,
            by_principal: Budget::new(descriptors),
            ..Connections::default()
        }
    }

    /// The limit for connections that have not logged in. They get half of the free places, so that a new one finds a place.
    pub(crate) fn strangers_max(&self, hub: &Hub) -> usize {
        let known = self.by_principal.ledger().used;
        let free = self.descriptors.saturating_sub(known);
        (free / 2).min(hub.config().limit(Limit::Logins)).max(1)
    }

    /// Registers a connection, unless the shard has no descriptor for it.
    pub fn register(self: &Rc<Self>, hub: &Rc<Hub>) -> Option<Registered> {
        if self.len() >= self.descriptors {
            hub.refusals.count(Limit::Connections, String::new());
            self.turn_away(
                "",
                "too many connections: raise the limit of open files",
                hub.now().mono,
            );
            return None;
        }
        Some(self.insert(hub, hub.now().mono))
    }

    /// Registers a connection that another shard has admitted, and has reserved a place for.
    pub(crate) fn register_moved(
        self: &Rc<Self>,
        hub: &Rc<Hub>,
        opened: MonoMs,
        payer: &Payer,
    ) -> Registered {
        let mut registered = self.insert(hub, opened);
        registered._place = Some(self.by_principal.charge(payer, 1));
        registered.entry.draining.set(hub.draining.get());
        registered
    }

    fn insert(self: &Rc<Self>, hub: &Rc<Hub>, opened: MonoMs) -> Registered {
        let id = self.next_id.get();
        self.next_id.set(id + 1);
        let entry = Rc::new(Entry {
            opened,
            peer: OnceCell::new(),
            last_active: Cell::new(hub.now().mono),
            close: Cell::new(false),
            draining: Cell::new(false),
            waker: RefCell::new(None),
            busy: RefCell::new(None),
        });
        self.entries.borrow_mut().insert(id, entry.clone());
        hub.metrics.connections.set(self.len() as u64);
        Registered {
            hub: hub.clone(),
            connections: self.clone(),
            id,
            entry,
            _place: None,
            is_stream: false,
        }
    }

    /// The number of connections.
    pub fn len(&self) -> usize {
        self.entries.borrow().len()
    }

    /// True if no connection is registered.
    pub fn is_empty(&self) -> bool {
        self.entries.borrow().is_empty()
    }

    /// Closes connections without traffic for longer than `connections.max.idle.ms`.
    pub fn close_idle(&self, now: MonoMs, idle_max_ms: i64) {
        for entry in self.entries.borrow().values() {
            if is_idle(entry.last_active.get(), now, idle_max_ms) {
                entry.close.set(true);
                entry.wake();
            }
        }
    }

    /// Stops counting quiet connections as busy. They would keep others away from this shard.
    pub(crate) fn expire_busy(&self, now: MonoMs) {
        for entry in self.entries.borrow().values() {
            if is_idle(entry.last_active.get(), now, CONNECTION_QUIET_MS) {
                entry.busy.take();
            }
        }
    }

    /// Wakes every connection, so that it checks its state.
    pub fn wake_all(&self) {
        self.entries
            .borrow()
            .values()
            .for_each(|entry| entry.wake());
    }

    /// The ACLs have changed. Idle connections must not keep the old ones in memory.
    pub fn forget_rights(&self) {
        let entries = self.entries.borrow();
        for peer in entries.values().filter_map(|entry| entry.peer()) {
            peer.rights.take();
        }
    }

    /// Passwords or tokens may have changed. Ends the connections that have logged in with the old ones.
    pub(crate) fn review_logins(&self, image: &ClusterImage, now: Now) {
        for entry in self.entries.borrow().values() {
            let Some(peer) = entry.peer() else { continue };
            peer.review_login(image, now);
            if peer.session.is_revoked() {
                entry.wake();
            }
        }
    }

    /// Lets every connection answer its received requests, and end.
    pub fn drain(&self) {
        for entry in self.entries.borrow().values() {
            entry.draining.set(true);
            entry.wake();
        }
    }

    /// Closes every connection at once.
    pub fn close_all(&self) {
        for entry in self.entries.borrow().values() {
            entry.close.set(true);
            entry.wake();
        }
    }

    /// All connections with their numbers, which grow.
    pub fn all(&self) -> Vec<(u64, Rc<Entry>)> {
        let entries = self.entries.borrow();
        entries.iter().map(|(id, it)| (*id, it.clone())).collect()
    }

    pub fn refusals(&self) -> Vec<(Refusal, Repeats)> {
        self.refusals.borrow().all()
    }

    /// Remembers a refusal for the console.
    pub fn note(&self, refusal: Refusal, now: MonoMs) {
        self.refusals.borrow_mut().add(refusal, now);
    }

    /// Remembers why a connection was closed.
    pub fn note_closed(&self, client: Identity, cause: Cause, reason: &str, now: MonoMs) {
        let refusal = Refusal {
            client,
            cause,
            response: None,
            reason: reason.chars().take(FAULT_LOG_CHARS_MAX).collect(),
        };
        self.note(refusal, now);
    }

    /// Logs and remembers that a connection was closed because of a limit.
    pub fn turn_away(&self, host: &str, reason: &str, now: MonoMs) {
        self.log_fault(host, reason, now);
        let client = Identity {
            address: host.to_owned(),
            ..Identity::default()
        };
        self.note_closed(client, Cause::Limit, reason, now);
    }

    /// Logs that a connection was closed because of an error of its client. The rate is limited.
    pub fn log_fault(&self, host: &str, reason: &str, now: MonoMs) {
        let Some(suppressed) = self.faults.borrow_mut().admit(now) else {
            return;
        };
        let reason: String = reason.chars().take(FAULT_LOG_CHARS_MAX).collect();
        tracing::warn!(target: "ringlog::shard::clients::registry", client = host, suppressed, "closed a connection: {reason}");
    }
}

/// True if a connection has been idle for too long.
fn is_idle(last_active: MonoMs, now: MonoMs, idle_max_ms: i64) -> bool {
    idle_max_ms >= 0 && now >= last_active.plus_ms(idle_max_ms)
}
