//! Back-pressure: a shard with too many bytes in flight stops reading its connections.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};

use crate::base::ShardId;
use crate::limits::ORDINARY_REQUEST_BYTES_MAX;
use crate::node::calls::Message;

/// The memory of a shard's requests, and the messages that wait for room in the mesh.
#[derive(Default)]
pub struct Pressure {
    in_flight_bytes: Cell<usize>,
    in_flight_bytes_max: Cell<usize>,
    /// True if a large request has ended since the last check.
    has_freed_much: Cell<bool>,
    deferred: Cell<usize>,
    outboxes: RefCell<Vec<Outbox>>,
    waiting: Waiters,
}

/// The queued messages for one shard.
#[derive(Default)]
struct Outbox {
    kept: VecDeque<Message>,
    /// True while a task sends the queued messages, one after the other.
    emptying: bool,
}

/// The tasks that wait for memory.
#[derive(Default)]
pub struct Waiters {
    wakers: RefCell<Vec<Waker>>,
    /// The number of times that all waiting tasks were woken.
    rounds: Cell<u64>,
}

/// Remembers that a connection already waits for room.
#[derive(Default)]
pub struct RoomWait {
    round: Option<u64>,
}

impl Waiters {
    /// Waits until the next call of [`wake_all`](Self::wake_all). Repeated polls register the task only once.
    pub fn poll(&self, cx: &mut Context<'_>, wait: &mut RoomWait) -> Poll<()> {
        let round = Some(self.rounds.get());
        if std::mem::replace(&mut wait.round, round) != round {
            self.wakers.borrow_mut().push(cx.waker().clone());
        }
        Poll::Pending
    }

    /// Wakes all waiting tasks, so that they check again.
    pub fn wake_all(&self) {
        self.rounds.set(self.rounds.get() + 1);
        self.wakers.take().into_iter().for_each(Waker::wake);
    }
}

impl Pressure {
    pub fn new(shards: usize, in_flight_bytes_max: usize) -> Pressure {
        Pressure {
            in_flight_bytes_max: in_flight_bytes_max.into(),
            outboxes: RefCell::new((0..shards).map(|_| Outbox::default()).collect()),
            ..Pressure::default()
        }
    }

    pub(crate) fn resize(&self, in_flight_bytes_max: usize) {
        self.in_flight_bytes_max.set(in_flight_bytes_max);
        self.relax();
    }

    /// Ready when another request may be read. Small requests of a connection without others are always read.
    pub fn poll_room(
        &self,
        cx: &mut Context<'_>,
        wait: &mut RoomWait,
        holds_little: bool,
    ) -> Poll<()> {
        let has_room = holds_little || !self.holds_much();
        if has_room && self.deferred.get() == 0 {
            return Poll::Ready(());
        }
        self.waiting.poll(cx, wait)
    }

    /// True if the requests in flight use less than half of their memory limit.
    pub fn is_low(&self) -> bool {
        self.in_flight_bytes.get() < self.in_flight_bytes_max.get() / 2
    }

    pub(crate) fn in_flight_bytes(&self) -> usize {
        self.in_flight_bytes.get()
    }

    pub(crate) fn take(&self, bytes: usize) {
        self.in_flight_bytes.set(self.in_flight_bytes.get() + bytes);
    }

    /// True if a large request has ended since the last call.
    pub fn take_has_freed_much(&self) -> bool {
        self.has_freed_much.take()
    }

    pub(crate) fn give_back(&self, bytes: usize) {
        if bytes > ORDINARY_REQUEST_BYTES_MAX {
            self.has_freed_much.set(true);
        }
        self.in_flight_bytes.set(self.in_flight_bytes.get() - bytes);
        self.relax();
    }

    /// True if messages for this shard are queued or being sent. New messages must then go to the end of the queue.
    pub fn has_deferred(&self, to: ShardId) -> bool {
        self.outboxes.borrow()[to.index()].emptying
    }

    /// Queues a message that found no room. Returns true if no task empties that queue yet, so the caller must do it.
    pub fn defer(&self, to: ShardId, message: Message) -> bool {
        let outbox = &mut self.outboxes.borrow_mut()[to.index()];
        outbox.kept.push_back(message);
        self.deferred.set(self.deferred.get() + 1);
        !std::mem::replace(&mut outbox.emptying, true)
    }

    /// Takes the oldest queued message. Send it before you take the next one. After `None`, the queue is empty, and the
    /// sending task ends.
    pub fn next_deferred(&self, to: ShardId) -> Option<Message> {
        let outbox = &mut self.outboxes.borrow_mut()[to.index()];
        let next = outbox.kept.pop_front();
        outbox.emptying = next.is_some();
        next
    }

    /// A queued message was sent.
    pub fn sent(&self) {
        self.deferred.set(self.deferred.get() - 1);
        self.relax();
    }

    fn is_high(&self) -> bool {
        self.deferred.get() > 0 || self.holds_much()
    }

    fn holds_much(&self) -> bool {
        self.in_flight_bytes.get() > self.in_flight_bytes_max.get()
    }

    fn relax(&self) {
        if !self.is_high() {
            self.waiting.wake_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TO: ShardId = ShardId(1);

    fn cancel(token: u64) -> Message {
        let from = ShardId(0);
        Message::Cancel { from, token }
    }

    fn token(message: Option<Message>) -> Option<u64> {
        match message? {
            Message::Cancel { token, .. } => Some(token),
            _ => None,
        }
    }

    #[test]
    fn a_message_on_its_way_is_not_overtaken() {
        let pressure = Pressure::new(2, 1000);
        assert!(
            pressure.defer(TO, cancel(1)),
            "the first is for someone to send on"
        );
        assert_eq!(token(pressure.next_deferred(TO)), Some(1));
        // The only queued message was taken and waits for room.
        assert!(pressure.has_deferred(TO));
        assert!(!pressure.defer(TO, cancel(2)), "one task empties an outbox");
        pressure.sent();
        assert_eq!(token(pressure.next_deferred(TO)), Some(2));
        pressure.sent();
        assert_eq!(token(pressure.next_deferred(TO)), None);
        assert!(!pressure.has_deferred(TO));
        assert!(pressure.defer(TO, cancel(3)), "emptying begins anew");
    }

    #[test]
    fn whoever_polls_often_waits_once() {
        let pressure = Pressure::new(1, 1000);
        let mut cx = Context::from_waker(Waker::noop());
        let mut wait = RoomWait::default();
        pressure.take(1001);
        for _ in 0..10 {
            assert!(pressure.poll_room(&mut cx, &mut wait, false).is_pending());
        }
        assert!(pressure.poll_room(&mut cx, &mut wait, true).is_ready());
        assert_eq!(pressure.waiting.wakers.borrow().len(), 1);
        pressure.give_back(1);
        assert!(pressure.waiting.wakers.borrow().is_empty());
        assert!(pressure.poll_room(&mut cx, &mut wait, false).is_ready());
        pressure.take(1);
        assert!(pressure.poll_room(&mut cx, &mut wait, false).is_pending());
        assert_eq!(pressure.waiting.wakers.borrow().len(), 1);
    }
}
