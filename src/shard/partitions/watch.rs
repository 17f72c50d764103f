//! Lets fetches wait until one of their partitions has new records.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::future::{Future, poll_fn};
use std::rc::{Rc, Weak};
use std::task::{Poll, Waker};
use std::time::Duration;

use crate::base::{MonoMs, Offset, TopicPartition};
use crate::io::timer::sleep;
use crate::limits::{CROWDED_WATCH_MS, READABLE_WAIT_MS_MAX};
use crate::node::calls::shard::Follower;
use crate::quota::Copies;
use crate::shard::partitions::Partitions;

/// The waiting fetches of a shard.
#[derive(Default)]
pub struct Watchers {
    next: Cell<u64>,
    waiting: RefCell<HashMap<u64, Weak<Signal>>>,
    /// True during a shutdown: fetches return the available records without waiting.
    are_over: Cell<bool>,
}

impl Partitions {
    /// Ends the waits of all fetches. Later ones do not wait either.
    pub fn end_waits(&self) {
        self.watchers.are_over.set(true);
        let waiting = self.watchers.waiting.borrow();
        let signals = waiting.values().filter_map(Weak::upgrade);
        signals.for_each(|signal| signal.fire());
    }

    pub fn waits_are_over(&self) -> bool {
        self.watchers.are_over.get()
    }
}

impl Watchers {
    /// A partition has new records for this watcher.
    pub fn wake(&self, token: u64) {
        let signal = self.waiting.borrow().get(&token).and_then(Weak::upgrade);
        if let Some(signal) = signal {
            signal.fire();
        }
    }
}

#[derive(Default)]
struct Signal {
    fired: Cell<bool>,
    waker: RefCell<Option<Waker>>,
}

impl Signal {
    fn fire(&self) {
        self.fired.set(true);
        if let Some(waker) = self.waker.borrow_mut().take() {
            waker.wake();
        }
    }
}

/// Watches partitions until it is dropped.
pub struct Watch {
    partitions: Rc<Partitions>,
    token: u64,
    signal: Rc<Signal>,
    watched: Vec<TopicPartition>,
    /// The broker that watches as a follower. For it, records count that are not committed yet.
    follower: Option<Follower>,
    /// True if a partition has too many watchers. This one then gets no signal from it.
    is_crowded: bool,
}

impl Watch {
    /// Watches partitions for committed records at or after an offset. If one already has such records, or is closed, the
    /// watch fires at once. If one has too many watchers, it fires after a while.
    pub fn register(
        partitions: &Rc<Partitions>,
        seen: impl Iterator<Item = (TopicPartition, Offset)>,
    ) -> Watch {
        Watch::of_fetch(partitions, seen, None)
    }

    /// The same for the fetch of a consumer or a follower. A follower also reads records that are not committed yet. It does not
    /// hear of partitions that it may not copy now.
    pub fn of_fetch(
        partitions: &Rc<Partitions>,
        seen: impl Iterator<Item = (TopicPartition, Offset)>,
        follower: Option<Follower>,
    ) -> Watch {
        let watchers = &partitions.watchers;
        let token = watchers.next.get();
        watchers.next.set(token + 1);
        let signal = Rc::new(Signal::default());
        watchers
            .waiting
            .borrow_mut()
            .insert(token, Rc::downgrade(&signal));
        let mut watch = Watch {
            partitions: partitions.clone(),
            token,
            signal,
            watched: Vec::new(),
            follower,
            is_crowded: false,
        };
        for (id, offset) in seen {
            watch.add(id, offset);
        }
        partitions.metrics.parked_fetches.increment();
        watch
    }

    fn add(&mut self, id: TopicPartition, offset: Offset) {
        let Some(hosted) = self.partitions.get(id) else {
            return self.signal.fire();
        };
        let is_held_up = |follower: Follower| {
            let partitions = &self.partitions;
            partitions.is_held_up(&hosted, Copies::ToFollowers, follower.node)
        };
        if self.follower.is_some_and(is_held_up) {
            return;
        }
        let mut state = hosted.state.borrow_mut();
        let (is_watched, end, refusal) = match self.follower {
            Some(_) => (
                state.watch_end(self.token, offset),
                state.log().log_end_offset(),
                state.refusal(),
            ),
            // Followers serve consumers, too.
            None => (
                state.watch(self.token, offset),
                state.high_watermark(),
                state.unavailable(),
            ),
        };
        if is_watched {
            self.watched.push(id);
        } else if refusal.is_some() || end > offset {
            self.signal.fire();
        } else {
            self.is_crowded = true;
        }
        if self.follower.is_none() && state.has_unreadable() {
            drop(state);
            self.partitions.mark_dirty(&hosted);
        }
    }

    /// Waits for new records, or for the deadline.
    pub async fn fired(&self, deadline: MonoMs) {
        let mut left = deadline.0.saturating_sub(self.partitions.now().mono.0);
        if self.is_crowded {
            left = left.min(CROWDED_WATCH_MS);
        }
        let mut timeout = std::pin::pin!(sleep(Duration::from_millis(left)));
        poll_fn(|cx| {
            if self.signal.fired.get() || timeout.as_mut().poll(cx).is_ready() {
                return Poll::Ready(());
            }
            *self.signal.waker.borrow_mut() = Some(cx.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

/// Waits for the records of these partitions that only lack a sync here to be readable. Records with `acks=1` are acknowledged
/// before they are synced, and in Kafka they would be readable already. It never waits for other replicas.
pub async fn until_readable(
    partitions: &Rc<Partitions>,
    ids: impl Iterator<Item = TopicPartition>,
) {
    let deadline = partitions.now().mono.plus_ms(READABLE_WAIT_MS_MAX);
    let waits: Vec<Watch> = ids
        .filter_map(|id| {
            let end = partitions.get(id)?.state.borrow().readable_soon()?;
            let last = (id, end.plus(-1));
            Some(Watch::register(partitions, std::iter::once(last)))
        })
        .collect();
    // The waits run at the same time, so the partitions share syncs.
    for wait in &waits {
        wait.fired(deadline).await;
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.partitions
            .watchers
            .waiting
            .borrow_mut()
            .remove(&self.token);
        for id in &self.watched {
            if let Some(hosted) = self.partitions.get(*id) {
                hosted.state.borrow_mut().unwatch(self.token);
            }
        }
        self.partitions.metrics.parked_fetches.decrement();
    }
}
