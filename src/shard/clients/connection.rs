//! A client connection: one task and one descriptor. Responses leave in the order of the requests.
//!
//! As in Kafka, the requests of a connection run one after the other, so each sees the effects of those before it. Only
//! produce requests and offset commits overlap with their own kind. Such a request is *dispatched* when its frame is
//! complete, which fixes its place in the log. It is *completed* later, so that several requests share one sync. If too
//! many requests or bytes are in flight, the socket is not read.

mod lingering;
mod login;
pub(in crate::shard) mod migration;
mod sending;

use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;

use crate::base::recycle::BoxedFuture;
use crate::certificates::Rules;
use crate::io::clock::mono_us;
use crate::io::executor::give_way;
use crate::io::listener::RawConnection;
use crate::io::recv_buffer::RecvBuffer;
use crate::io::send_queue::SendQueue;
use crate::io::socket::Socket;
use crate::io::timer::{Sleep, sleep};
use crate::io::tls::Channel;
use crate::limits::{
    COALESCED_REQUEST_BYTES_MAX, CONNECTION_IN_FLIGHT_BYTES_MAX, CONNECTION_IN_FLIGHT_MAX,
    CONNECTION_TURN_US_MAX, CONNECTION_TURNS_PER_POLL, CONNECTION_UNSENT_BYTES_MAX,
    FAREWELL_MS_MAX, LOGIN_MS_MAX,
};
use crate::metrics::Cause;
#[doc(inline)]
pub use crate::protocol::frame::frame_len;
use crate::protocol::frame::{FrameSplitter, LENGTH_BYTES};
use crate::quota::Counted;
use crate::shard::Shard;
use crate::shard::api::dispatch::{self, Waits};
use crate::shard::api::response::Response;
use crate::shard::clients::refusals::tls_fault;
use crate::shard::clients::timings::{Timing, Timings};
use crate::shard::peers::arrivals::Arrival;
use crate::shard::peers::peer::{Peer, Port, identify};
use crate::shard::peers::pressure::{Held, RoomWait};
use crate::shard::peers::registry::{Entry, Registered};
use crate::shard::peers::responses::Backlog;
use crate::shard::peers::session::Session;
use crate::shard::replicas::stream::wire::Opening;

/// Serves a connection until it ends.
pub async fn serve(shard: Rc<Shard>, raw: RawConnection, counted: Box<Counted>, port: Port) {
    serve_as(shard, raw, counted.listener().clone(), port, Some(counted)).await;
}

/// A client that is not `counted` is a part of this process, and the listener's protection does not apply.
pub(crate) async fn serve_as(
    shard: Rc<Shard>,
    raw: RawConnection,
    listener: Arc<str>,
    port: Port,
    counted: Option<Box<Counted>>,
) {
    let is_own = counted.is_none();
    let Some(registered) = shard.clients.connections.register(&shard) else {
        // Too many connections are open, so close this one.
        return shard.metrics.displace();
    };
    let session = Session::new(
        shard
            .config()
            .security(&listener)
            .filter(|_| !is_own)
            .cloned(),
    );
    let tls = ringlog_security::tls::in_use::server(&listener).filter(|_| !is_own);
    let rules = tls.as_ref().filter(|_| session.logins().is_none());
    let rules = rules.map(|tls| tls.rules.clone());
    let source = raw.peer();
    let Ok(socket) = Channel::new(Socket::adopt(raw), tls.map(|tls| tls.config)) else {
        return;
    };
    let needs_login = session.is_stranger() || socket.is_handshaking();
    if needs_login {
        registered.begin_login(source.ip());
    }
    let login_limit = needs_login.then(|| sleep(Duration::from_millis(LOGIN_MS_MAX)));
    let audit = shard.clients.audit.clone();
    let peer = Peer::new(source, listener, port, session, audit);
    let mut connection = Connection::new(shard, registered, socket, peer, counted);
    (connection.rules, connection.login_limit) = (rules, login_limit);
    if is_own {
        connection.peer.make_own();
    }
    if !needs_login && let Err(end) = connection.finish_login() {
        return connection.log_end(end);
    }
    connection.run().await;
}

struct Connection {
    shard: Rc<Shard>,
    peer: Rc<Peer>,
    entry: Rc<Entry>,
    registered: Registered,
    socket: Channel,
    /// Finds the user of the client's certificate, until that is done.
    rules: Option<Arc<Rules>>,
    received: RecvBuffer,
    unsent: SendQueue,
    backlog: Option<Backlog>,
    response_wait: RoomWait,
    in_flight: VecDeque<InFlight>,
    /// The reason to end the connection. Earlier requests are still answered, but no more are read.
    ending: Option<End>,
    /// The client takes no more answers. The requests that have arrived are still executed, unless they are behind a long wait.
    has_left: bool,
    frame_bytes_max: usize,
    room_wait: RoomWait,
    arrival: Arrival,
    /// Ends the connection of a client that does not log in.
    login_limit: Option<Sleep>,
    /// Wakes the connection when it is no longer muted.
    mute: Option<Sleep>,
    /// Ends the wait for a client that does not close the connection during a shutdown.
    farewell: Option<Sleep>,
    /// The time at which other tasks of the core get their turn.
    turn_end_us: u64,
    timings: Timings,
    traffic: migration::Traffic,
    lingering: lingering::Lingering,
    /// Its place in the limits on connections.
    counted: Option<Box<Counted>>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        // Clients begin a new session on a new connection.
        let session = self.peer.fetch_session.get();
        self.shard.clients.sessions.borrow_mut().close(session);
        self.peer.share_sessions.close_all(&self.shard);
        if let Some(instance) = self.peer.telemetry.get() {
            self.shard.clients.telemetry.instances().forget(instance);
        }
        if let Some(client) = self.peer.client.get() {
            self.shard.metrics.library_went(&client.library());
        }
        self.shard.clients.arrivals.finish(&mut self.arrival, 0);
    }
}

struct InFlight {
    waits: Option<Waits>,
    state: State,
    timing: Timing,
}

enum State {
    Working(BoxedFuture<Response>),
    Done(Response),
}

impl State {
    /// Starts a frame's request. The first poll calls the handler, which does everything whose order matters.
    fn start(
        shard: &Rc<Shard>,
        peer: &Rc<Peer>,
        frame: Bytes,
        held: Held,
        cx: &mut Context<'_>,
    ) -> State {
        let mut future = dispatch::start(shard, peer, frame, held);
        match Pin::new(&mut future).poll(cx) {
            Poll::Ready(response) => State::Done(response),
            Poll::Pending => State::Working(future),
        }
    }
}

/// The reasons why a connection ends.
enum End {
    /// The client closed it, or the network did.
    Peer,
    /// The broker closed it, because it was idle for too long, its login was revoked, or the broker stops.
    Us,
    /// The client sent something that has no answer.
    Fault(Cause, String),
    /// It goes on as a stream of records to a follower.
    Stream(Opening),
    /// It goes on at another shard, if that is still possible once its requests are answered.
    Move,
}

impl Connection {
    fn new(
        shard: Rc<Shard>,
        registered: Registered,
        socket: Channel,
        peer: Peer,
        counted: Option<Box<Counted>>,
    ) -> Connection {
        let (peer, entry) = (Rc::new(peer), registered.entry());
        entry.belongs_to(&peer);
        let frame_bytes_max = shard.config().socket_request_max_bytes.max(0) as usize;
        Connection {
            frame_bytes_max,
            peer,
            entry,
            registered,
            shard,
            socket,
            rules: None,
            received: RecvBuffer::new(),
            unsent: SendQueue::new(),
            backlog: None,
            response_wait: RoomWait::default(),
            in_flight: VecDeque::new(),
            ending: None,
            has_left: false,
            room_wait: RoomWait::default(),
            arrival: Arrival::default(),
            login_limit: None,
            mute: None,
            farewell: None,
            turn_end_us: 0,
            timings: Timings::default(),
            traffic: migration::Traffic::default(),
            lingering: lingering::Lingering::default(),
            counted,
        }
    }

    /// Serves requests until the connection ends or leaves this shard.
    async fn run(&mut self) {
        loop {
            match poll_fn(|cx| self.poll(cx)).await {
                End::Move if self.depart() => return,
                End::Move => {}
                End::Stream(opening) => {
                    return (self.shard).begin_stream(opening, &mut self.socket, &self.peer);
                }
                end => return self.log_end(end),
            }
        }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        if self.waits_without_login() {
            return Poll::Ready(End::Us);
        }
        self.entry.remember(cx.waker());
        let start_us = self.timings.lap();
        self.turn_end_us = start_us + CONNECTION_TURN_US_MAX;
        let polled = self.poll_turns(cx);
        if self.shard.clients.quotas.limits_clients() {
            let us = mono_us() - start_us;
            self.shard.count_request_time(&self.peer, us);
        }
        self.shard.metrics.moved(&self.socket.take_counters());
        polled
    }

    fn poll_turns(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        for _ in 0..CONNECTION_TURNS_PER_POLL {
            let mut progress = self.poll_exclusive(cx);
            progress |= self.poll_answers(cx);
            match self.poll_send(cx) {
                Ok(sent) => progress |= sent,
                Err(end) => return Poll::Ready(end),
            }
            if let Some(end) = self.end() {
                return Poll::Ready(end);
            }
            if self.is_draining() && self.is_at_rest() {
                return self.poll_farewell(cx);
            }
            match self.poll_receive(cx) {
                Ok(received) => progress |= received,
                Err(end) => return Poll::Ready(end),
            }
            if let Some(end) = self.poll_login(cx) {
                return Poll::Ready(end);
            }
            if !progress {
                return Poll::Pending;
            }
            if !self.in_flight.is_empty() && self.is_turn_over() {
                break;
            }
        }
        give_way(cx);
        Poll::Pending
    }

    /// True if other tasks of the core must run first. Small requests can take long.
    fn is_turn_over(&self) -> bool {
        mono_us() >= self.turn_end_us
    }

    /// The reason to end the connection now, if any. Usually all requests are answered first.
    fn end(&mut self) -> Option<End> {
        if self.is_at_rest() && self.ending.is_some() {
            return self.ending.take();
        }
        if self.shard.clients.arrivals.is_high() && self.is_overdue() {
            let why = "a half-received request made no progress and held memory that other requests needed";
            return Some(End::Fault(Cause::Limit, why.to_owned()));
        }
        self.entry.is_to_close().then_some(End::Us)
    }

    /// True if everything that was received is answered, and all answers are sent.
    fn is_at_rest(&self) -> bool {
        self.in_flight.is_empty() && self.has_sent_all()
    }

    fn has_sent_all(&self) -> bool {
        self.has_left || self.unsent.is_empty() && !self.socket.has_unsent()
    }

    /// Lets the client close the connection first. If it sent a request to a closed one, it would not read the last answers,
    /// and send again what they confirm.
    fn poll_farewell(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        if self.farewell.is_none() {
            self.socket.end_sending();
        }
        let farewell = || sleep(Duration::from_millis(FAREWELL_MS_MAX));
        let farewell = self.farewell.get_or_insert_with(farewell);
        if Pin::new(farewell).poll(cx).is_ready() {
            return Poll::Ready(End::Us);
        }
        for _ in 0..CONNECTION_TURNS_PER_POLL {
            match self.socket.poll_recv(cx, &mut RecvBuffer::new()) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Ok(0) | Err(_)) => return Poll::Ready(End::Us),
                Poll::Ready(Ok(_)) => {}
            }
        }
        give_way(cx);
        Poll::Pending
    }

    fn is_overdue(&self) -> bool {
        let (last_active, now) = (self.entry.last_active(), self.shard.mono());
        let arrivals = &self.shard.clients.arrivals;
        arrivals.is_overdue(&self.arrival, last_active, now)
    }

    /// Continues a produce for which later requests wait, even if earlier requests wait for the disk.
    fn poll_exclusive(&mut self, cx: &mut Context<'_>) -> bool {
        if !self.peer.is_exclusive.get() {
            return false;
        }
        if let Some(last) = self.in_flight.back_mut()
            && let State::Working(future) = &mut last.state
            && let Poll::Ready(response) = Pin::new(future).poll(cx)
        {
            last.state = State::Done(response);
        }
        !self.peer.is_exclusive.get()
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Result<bool, End> {
        if matches!(self.ending, Some(End::Fault(..))) && !self.in_flight.is_empty() {
            return self
                .poll_left(cx)
                .map_err(|left| self.ending.take().unwrap_or(left));
        }
        if matches!(self.ending, Some(End::Move)) && !self.in_flight.is_empty() {
            return self.poll_left(cx);
        }
        if !self.may_receive()
            || self.poll_room(cx).is_pending()
            || self.poll_muted(cx).is_pending()
        {
            return Ok(false);
        }
        if !self.is_turn() {
            return self.poll_left(cx);
        }
        if self.poll_response_room(cx).is_pending() {
            // A client that gives up and reconnects must not leave its connections behind.
            return match self.socket.poll_end(cx) {
                Poll::Ready(()) => Err(End::Peer),
                Poll::Pending => Ok(false),
            };
        }
        if self.take_frame(cx) {
            return Ok(true);
        }
        let (arrivals, now) = (&self.shard.clients.arrivals, || self.shard.mono());
        let room = arrivals.poll_room(cx, &mut self.arrival, now);
        if room.is_pending() {
            return Ok(false);
        }
        match self.socket.poll_recv(cx, &mut self.received) {
            Poll::Pending => {
                arrivals.ran_dry(&mut self.arrival);
                Ok(false)
            }
            Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::InvalidData => {
                Err(End::Fault(Cause::Tls, tls_fault(&error)))
            }
            Poll::Ready(Ok(0)) | Poll::Ready(Err(_)) => Err(End::Peer),
            Poll::Ready(Ok(_)) => {
                identify(&mut self.rules, &self.socket, &self.peer).map_err(End::of_login)?;
                self.entry.touch(now());
                arrivals.hold(&mut self.arrival, self.received.held_bytes());
                Ok(true)
            }
        }
    }

    /// True if the next request may start beside those in flight. Until then nothing more is received. So a waiting
    /// request holds only the bytes that arrived with it.
    fn is_turn(&self) -> bool {
        let Some(last) = self.in_flight.back() else {
            return true;
        };
        let frame = self.received.bytes().get(LENGTH_BYTES..);
        frame.is_none_or(|frame| frame.len() < 2 || may_start(last.waits, dispatch::waits(frame)))
    }

    /// The next request waits for its turn. If the client disconnects meanwhile, the request is still executed, as in
    /// Kafka, unless it waits for something other than the disk.
    fn poll_left(&mut self, cx: &mut Context<'_>) -> Result<bool, End> {
        let front = self.in_flight.front();
        if front.is_some_and(|front| front.waits.is_some()) {
            return Ok(false);
        }
        // The client itself makes others wait for the memory of its received bytes.
        self.shard.clients.arrivals.ran_dry(&mut self.arrival);
        match self.socket.poll_end(cx) {
            Poll::Ready(()) => Err(End::Peer),
            Poll::Pending => Ok(false),
        }
    }

    /// A client without requests in flight may always send a little. Otherwise group members could not send heartbeats
    /// while others wait for the disk.
    fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.arrival.is_crowded = self.shard.clients.is_crowded();
        let free_bytes = self.arrival.free_bytes();
        let is_small = self.received.len_bytes() <= free_bytes;
        self.received.step_bytes = (self.arrival.is_crowded && is_small).then_some(free_bytes);
        let holds_little = self.peer.in_flight_bytes.get() == 0 && is_small;
        let pressure = &self.shard.clients.pressure;
        pressure.poll_room(cx, &mut self.room_wait, holds_little)
    }

    /// Ready unless the client is throttled. Its requests stay in the socket meanwhile.
    fn poll_muted(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(until) = self.shard.clients.quotas.muted_until(&self.peer) else {
            return Poll::Ready(());
        };
        let left_ms = until.0.saturating_sub(self.shard.mono().0);
        if left_ms == 0 {
            return Poll::Ready(());
        }
        // The memory of a partly received request is not the client's fault now.
        self.shard.clients.arrivals.is_muted(&mut self.arrival);
        let mute = self.mute.insert(sleep(Duration::from_millis(left_ms)));
        Pin::new(mute).poll(cx)
    }

    fn may_receive(&self) -> bool {
        // A batch that is being decompressed is appended even if the client leaves. With acks=0 it does not wait.
        !self.peer.is_exclusive.get()
            && self.in_flight.len() < CONNECTION_IN_FLIGHT_MAX
            && self.peer.in_flight_bytes.get() < CONNECTION_IN_FLIGHT_BYTES_MAX
            && self.unsent.len_bytes() < CONNECTION_UNSENT_BYTES_MAX
            && !self.is_draining()
            && self.ending.is_none()
    }

    /// Takes the next complete frame, if any, and starts its request.
    fn take_frame(&mut self, cx: &mut Context<'_>) -> bool {
        let splitter = FrameSplitter::new(self.frame_bytes_max());
        if self.login_limit.is_some()
            && self.peer.session.is_stranger()
            && let Ok(Some(len)) = frame_len(splitter, self.received.bytes())
        {
            self.registered.expect_login(self.peer.address(), len);
        }
        let next = self.received.next_frame(|bytes| frame_len(splitter, bytes));
        let frame = match next {
            Ok(Some(frame)) => frame.slice(LENGTH_BYTES..),
            Ok(None) => {
                self.note_begun();
                return false;
            }
            Err(error) => {
                self.ending = Some(End::Fault(Cause::Protocol, error.to_string()));
                return true;
            }
        };
        let left = self.received.held_bytes();
        self.shard.clients.arrivals.finish(&mut self.arrival, left);
        if let Some(opening) = Opening::of(&frame).filter(|_| self.may_open_stream()) {
            self.ending = Some(End::Stream(opening));
            return true;
        }
        let waits = dispatch::waits(&frame);
        let api = dispatch::api_of(&self.peer, &frame);
        let frame_bytes = frame.len();
        let held = Held::new(&self.shard, &self.peer, frame_bytes);
        let state = State::start(&self.shard, &self.peer, frame, held, cx);
        let timing = self.timings.handled(api, self.peer.is_follower.get());
        self.in_flight.push_back(InFlight {
            waits,
            state,
            timing,
        });
        self.note_lingering(frame_bytes, timing.handled_us);
        if self.should_move_after(api) {
            self.ending = Some(End::Move);
        }
        true
    }

    /// A request has begun to arrive. Updates its length, if that is known, and the memory of its buffer.
    fn note_begun(&mut self) {
        if self.received.expected_bytes() > Some(COALESCED_REQUEST_BYTES_MAX) {
            self.socket.allow_delay(0);
        }
        let (arrivals, arrival) = (&self.shard.clients.arrivals, &mut self.arrival);
        arrivals.expect(arrival, self.received.expected_bytes());
        arrivals.hold(arrival, self.received.held_bytes());
    }

    fn log_end(&self, end: End) {
        if let End::Fault(cause, reason) = end {
            if self.socket.is_handshaking() {
                self.peer.audit_login("TLS", Some(&reason));
            }
            self.shard.note_fault(&self.peer, cause, &reason);
        }
    }
}

/// True if a request may start while another is in flight. That is allowed only for a Produce after a Produce, or an
/// OffsetCommit after an OffsetCommit.
fn may_start(before: Option<Waits>, next: Option<Waits>) -> bool {
    before == next && next.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_produces_overlap_and_only_commits() {
        let [records, offsets] = [Waits::ForRecords, Waits::ForOffsets].map(Some);
        for kind in [records, offsets] {
            assert!(may_start(kind, kind));
            assert!(!may_start(None, kind) && !may_start(kind, None));
        }
        assert!(!may_start(None, None));
        assert!(!may_start(records, offsets) && !may_start(offsets, records));
    }
}
