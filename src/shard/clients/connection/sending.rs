//! Queues the responses of a connection, sends them, and accounts for those that have to wait.

use std::io::ErrorKind::{BrokenPipe, ConnectionReset};
use std::pin::Pin;
use std::task::{Context, Poll};

use super::{Connection, End, State};
use crate::base::MonoMs;
use crate::io::send_queue::SendQueue;
use crate::io::tls::Channel;
use crate::limits::CONNECTION_UNSENT_BYTES_MAX;
use crate::metrics::Cause;
use crate::protocol::frame::LENGTH_BYTES;
use crate::shard::api::dispatch;
use crate::shard::api::response::{Frame, Response};
use crate::shard::clients::timings::Timing;
use crate::shard::peers::responses::{Backlog, may_be_large};

impl Connection {
    /// Ready unless the next request has to wait for the memory of its response. Followers and the broker's own clients are few, and
    /// others depend on them.
    pub(super) fn poll_response_room(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let frame = self.received.bytes().get(LENGTH_BYTES..);
        let api = frame.and_then(|it| dispatch::api_of(&self.peer, it));
        let is_exempt = || self.peer.is_follower.get() || self.peer.is_own.get();
        let Some(api) = api.filter(|it| may_be_large(*it) && !is_exempt()) else {
            return Poll::Ready(());
        };
        let clients = &self.shard.clients;
        let room = clients
            .responses
            .poll_room(cx, &mut self.response_wait, api);
        if room.is_pending() {
            clients.arrivals.stand_back(&mut self.arrival);
        }
        room
    }

    /// Moves finished answers to the send queue, in order.
    pub(super) fn poll_answers(&mut self, cx: &mut Context<'_>) -> bool {
        let mut progress = false;
        while self.unsent.len_bytes() < CONNECTION_UNSENT_BYTES_MAX {
            let is_exclusive = self.peer.is_exclusive.get() && self.in_flight.len() == 1;
            let Some(front) = self.in_flight.front_mut() else {
                break;
            };
            let mut response = match &mut front.state {
                // It has just been polled.
                State::Working(_) if is_exclusive => break,
                State::Working(future) => match Pin::new(future).poll(cx) {
                    Poll::Pending => break,
                    Poll::Ready(response) => response,
                },
                State::Done(response) => std::mem::replace(response, Response::Nothing),
            };
            let timing = front.timing;
            self.in_flight.pop_front();
            progress = true;
            if let Response::Close(reason) = response {
                self.abandon(reason);
                break;
            }
            if let Response::Last(frame, reason) = response {
                self.queue(frame, timing);
                self.abandon(reason);
                break;
            }
            if self.shard.clients.quotas.limits_clients() {
                self.shard.throttle_request(&self.peer, &mut response);
            }
            match response {
                Response::Send(frame) => self.queue(frame, timing),
                _ => self.timings.answered(&self.shard.metrics, timing, 0),
            }
        }
        progress
    }

    fn queue(&mut self, frame: Frame, timing: Timing) {
        self.shard.note_errors(&self.peer, timing.api, frame.errors);
        if let Some(backlog) = &mut self.backlog {
            backlog.is_outdated = true;
        }
        let bytes = match self.has_left {
            true => 0,
            false => self.unsent.push_all(frame.pieces),
        };
        self.timings.answered(&self.shard.metrics, timing, bytes);
    }

    /// Drops all requests after one that closes the connection. Responses to earlier requests are still sent.
    fn abandon(&mut self, reason: String) {
        self.ending = Some(End::Fault(self.peer.fault.get(), reason));
        self.in_flight.clear();
    }

    pub(super) fn poll_send(&mut self, cx: &mut Context<'_>) -> Result<bool, End> {
        if self.has_sent_all() {
            self.backlog = None;
            return Ok(false);
        }
        let before = self.unsent.len_bytes();
        let sent = self.socket.poll_send(cx, &mut self.unsent);
        if self.unsent.len_bytes() < before {
            // A client that reads slowly is not idle.
            let bytes = before - self.unsent.len_bytes();
            if let Some(backlog) = &mut self.backlog {
                backlog.note_sent(bytes);
            }
            let now_us = self.timings.sent(&self.shard.metrics, bytes);
            self.entry.touch(MonoMs(now_us / 1000));
        }
        match sent {
            Poll::Pending => self.keep_backlog().map(|()| false),
            Poll::Ready(Ok(())) => {
                self.backlog = None;
                Ok(true)
            }
            // With acks=0, a client may leave before it has the answers to earlier requests. Its records still count.
            Poll::Ready(Err(error)) if matches!(error.kind(), BrokenPipe | ConnectionReset) => {
                (self.has_left, self.unsent) = (true, SendQueue::new());
                Ok(true)
            }
            Poll::Ready(Err(_)) => Err(End::Peer),
        }
    }

    /// Counts what the socket has not taken. Fails if the connection has to give that memory up.
    fn keep_backlog(&mut self) -> Result<(), End> {
        let (memory, now) = (&self.shard.partitions.memory, self.shard.now().mono);
        let is_refused = match &self.backlog {
            Some(it) if !it.is_outdated => it.is_overdue(memory, self.entry.last_active(), now),
            _ => {
                let has_tls = matches!(self.socket, Channel::Tls(_));
                let backlog =
                    Backlog::count(memory, &self.unsent, has_tls, self.backlog.take(), now);
                self.backlog.insert(backlog).is_unaffordable(memory)
            }
        };
        if !is_refused {
            return Ok(());
        }
        self.socket.discard_on_close();
        let why = "its unread responses held memory that other clients needed: check that client, or give the broker more memory";
        Err(End::Fault(Cause::Limit, why.to_owned()))
    }
}
