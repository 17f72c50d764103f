//! Limits the memory of requests that are only partly received.
//!
//! The broker can free such memory only by reading the rest of the request. Up to a limit, it reads all connections.
//! Beyond the limit it reads one request at a time, and closes connections that make no progress. Requests of ordinary
//! size have their own limit, so large requests delay only each other.

use std::cell::Cell;
use std::task::{Context, Poll};

use crate::base::MonoMs;
use crate::limits::{
    ARRIVAL_FREE_BYTES, ARRIVAL_STALL_MS, ARRIVAL_TURN_MS_MAX, CROWDED_FREE_BYTES,
    ORDINARY_REQUEST_BYTES_MAX,
};
use crate::shard::peers::pressure::{RoomWait, Waiters};

/// The unfinished requests of a shard.
pub struct Arrivals {
    ordinary: Crowd,
    large: Crowd,
    /// True if the buffer of a large request was freed or replaced since the last check.
    has_freed_much: Cell<bool>,
}

/// Unfinished requests of a similar size.
#[derive(Default)]
struct Crowd {
    held_bytes: Cell<usize>,
    held_bytes_max: Cell<usize>,
    /// The time at which the request got its turn that is read although the limit is reached.
    turn: Cell<Option<MonoMs>>,
    waiting: Waiters,
}

/// The unfinished request of one connection.
#[derive(Default)]
pub struct Arrival {
    is_large: bool,
    held_bytes: usize,
    has_turn: bool,
    /// True if all arrived bytes were received, so the client has to send more.
    is_dry: bool,
    wait: RoomWait,
    /// True if the shard's requests are far beyond their budgets.
    pub(crate) is_crowded: bool,
}

impl Arrival {
    /// The bytes that the connection may hold whatever the budgets say.
    pub(crate) fn free_bytes(&self) -> usize {
        match self.is_crowded {
            true => CROWDED_FREE_BYTES,
            false => ARRIVAL_FREE_BYTES,
        }
    }
}

impl Arrivals {
    /// Ordinary requests may hold this much, and large ones as much again.
    pub fn new(held_bytes_max: usize) -> Arrivals {
        let crowd = || Crowd {
            held_bytes_max: held_bytes_max.into(),
            ..Crowd::default()
        };
        Arrivals {
            ordinary: crowd(),
            large: crowd(),
            has_freed_much: Cell::default(),
        }
    }

    pub(crate) fn resize(&self, held_bytes_max: usize) {
        for crowd in [&self.ordinary, &self.large] {
            if crowd.held_bytes_max.replace(held_bytes_max) < held_bytes_max {
                crowd.waiting.wake_all();
            }
        }
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.ordinary.held_bytes.get() + self.large.held_bytes.get()
    }

    /// Ready when more of this request may be received.
    pub fn poll_room(
        &self,
        cx: &mut Context<'_>,
        arrival: &mut Arrival,
        now: impl FnOnce() -> MonoMs,
    ) -> Poll<()> {
        arrival.is_dry = false;
        let crowd = self.crowd(arrival);
        if arrival.has_turn || arrival.held_bytes < arrival.free_bytes() || !crowd.is_high() {
            return Poll::Ready(());
        }
        if crowd.turn.get().is_none() {
            crowd.turn.set(Some(now()));
            arrival.has_turn = true;
            return Poll::Ready(());
        }
        crowd.waiting.poll(cx, &mut arrival.wait)
    }

    /// No bytes were available.
    pub fn ran_dry(&self, arrival: &mut Arrival) {
        arrival.is_dry = true;
    }

    /// The broker does not read this connection for a while.
    pub fn is_muted(&self, arrival: &mut Arrival) {
        arrival.is_dry = false;
    }

    /// The request waits for something else, so others may have its turn.
    pub(crate) fn stand_back(&self, arrival: &mut Arrival) {
        self.is_muted(arrival);
        self.finish(arrival, arrival.held_bytes);
    }

    /// Sets the size of the whole request, once its first bytes have arrived.
    pub fn expect(&self, arrival: &mut Arrival, len: Option<usize>) {
        let is_large = len.is_some_and(|len| len > ORDINARY_REQUEST_BYTES_MAX);
        if arrival.is_large != is_large {
            let held = arrival.held_bytes;
            self.finish(arrival, 0);
            arrival.is_large = is_large;
            arrival.wait = RoomWait::default(); // It has not waited in its new crowd.
            self.hold(arrival, held);
        }
    }

    /// Sets the memory that the connection uses.
    pub fn hold(&self, arrival: &mut Arrival, bytes: usize) {
        let crowd = self.crowd(arrival);
        let others = crowd.held_bytes.get() - arrival.held_bytes;
        let is_less = bytes < arrival.held_bytes;
        if arrival.held_bytes > ORDINARY_REQUEST_BYTES_MAX && bytes != arrival.held_bytes {
            self.has_freed_much.set(true);
        }
        arrival.held_bytes = bytes;
        crowd.held_bytes.set(others + bytes);
        if is_less && !crowd.is_high() {
            crowd.waiting.wake_all();
        }
    }

    /// The request is complete, or its connection has ended. The next one gets its turn.
    pub fn finish(&self, arrival: &mut Arrival, bytes_left: usize) {
        self.hold(arrival, bytes_left);
        if std::mem::take(&mut arrival.has_turn) {
            let crowd = self.crowd(arrival);
            crowd.turn.set(None);
            crowd.waiting.wake_all();
        }
    }

    /// True if other requests wait for the memory of this one, and it makes no progress or takes too long.
    pub fn is_overdue(&self, arrival: &Arrival, last_active: MonoMs, now: MonoMs) -> bool {
        let crowd = self.crowd(arrival);
        if !arrival.is_dry || arrival.held_bytes < arrival.free_bytes() || !crowd.is_high() {
            return false;
        }
        let turn = crowd.turn.get().filter(|_| arrival.has_turn);
        now >= last_active.plus_ms(ARRIVAL_STALL_MS)
            || turn.is_some_and(|since| now >= since.plus_ms(ARRIVAL_TURN_MS_MAX))
    }

    /// True if the buffer of a large request was freed since the last call.
    pub fn take_has_freed_much(&self) -> bool {
        self.has_freed_much.take()
    }

    /// True if partly received requests exceed their memory limit.
    pub fn is_high(&self) -> bool {
        self.ordinary.is_high() || self.large.is_high()
    }

    fn crowd(&self, arrival: &Arrival) -> &Crowd {
        match arrival.is_large {
            true => &self.large,
            false => &self.ordinary,
        }
    }
}

impl Crowd {
    fn is_high(&self) -> bool {
        self.held_bytes.get() > self.held_bytes_max.get()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::SHARD_ARRIVING_BYTES_MAX;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
    use std::task::Waker;

    const NOW: MonoMs = MonoMs(50_000);
    const LARGE: usize = 48 << 20;

    /// Three requests that together use too much memory.
    fn crowd(arrivals: &Arrivals) -> [Arrival; 3] {
        std::array::from_fn(|_| {
            let mut arrival = Arrival::default();
            assert!(may_go_on(arrivals, &mut arrival));
            arrivals.expect(&mut arrival, Some(2 * LARGE));
            arrivals.hold(&mut arrival, LARGE);
            arrival
        })
    }

    fn may_go_on(arrivals: &Arrivals, arrival: &mut Arrival) -> bool {
        let mut cx = Context::from_waker(Waker::noop());
        arrivals.poll_room(&mut cx, arrival, || NOW).is_ready()
    }

    #[test]
    fn beyond_the_bound_one_large_request_goes_on_and_small_ones_do() {
        let arrivals = Arrivals::new(SHARD_ARRIVING_BYTES_MAX);
        let [mut first, mut second, mut third] = crowd(&arrivals);
        assert!(may_go_on(&arrivals, &mut first));
        assert!(!may_go_on(&arrivals, &mut second) && !may_go_on(&arrivals, &mut third));
        assert!(may_go_on(&arrivals, &mut first), "it keeps its turn");
        let mut small = Arrival::default();
        arrivals.hold(&mut small, 100);
        assert!(may_go_on(&arrivals, &mut small));
    }

    #[test]
    fn large_requests_do_not_keep_ordinary_ones_waiting() {
        let arrivals = Arrivals::new(SHARD_ARRIVING_BYTES_MAX);
        let [mut first, mut second, _] = crowd(&arrivals);
        assert!(may_go_on(&arrivals, &mut first) && !may_go_on(&arrivals, &mut second));
        let mut ordinary = Arrival::default();
        arrivals.expect(&mut ordinary, Some(1 << 20));
        arrivals.hold(&mut ordinary, 1 << 19);
        assert!(may_go_on(&arrivals, &mut ordinary));
        // The next request on that connection is large.
        arrivals.expect(&mut ordinary, Some(LARGE));
        assert!(!may_go_on(&arrivals, &mut ordinary));
        arrivals.expect(&mut first, None);
        assert!(!arrivals.is_high(), "what it held is counted elsewhere");
    }

    #[test]
    fn a_turn_ends_with_the_request() {
        let arrivals = Arrivals::new(SHARD_ARRIVING_BYTES_MAX);
        let [mut first, mut second, mut third] = crowd(&arrivals);
        assert!(may_go_on(&arrivals, &mut second));
        arrivals.hold(&mut second, 2 * LARGE);
        // The next request in the same buffer is large, too, but others have waited longer.
        arrivals.finish(&mut second, LARGE);
        assert!(may_go_on(&arrivals, &mut third) && !may_go_on(&arrivals, &mut second));
        arrivals.finish(&mut third, 0);
        assert!(!arrivals.is_high());
        assert!(may_go_on(&arrivals, &mut first) && may_go_on(&arrivals, &mut second));
    }

    #[test]
    fn who_stands_still_is_given_up_only_while_memory_is_short() {
        let arrivals = Arrivals::new(SHARD_ARRIVING_BYTES_MAX);
        let [mut still, mut waiting, mut gone] = crowd(&arrivals);
        assert!(may_go_on(&arrivals, &mut still) && !may_go_on(&arrivals, &mut waiting));
        arrivals.ran_dry(&mut still);
        let later = NOW.plus_ms(ARRIVAL_STALL_MS);
        assert!(!arrivals.is_overdue(&still, NOW, MonoMs(later.0 - 1)));
        assert!(arrivals.is_overdue(&still, NOW, later));
        assert!(
            !arrivals.is_overdue(&waiting, NOW, later),
            "it is the broker that does not read"
        );
        arrivals.finish(&mut gone, 0);
        assert!(!arrivals.is_overdue(&still, NOW, later));
    }

    #[test]
    fn a_turn_is_not_for_ever() {
        let arrivals = Arrivals::new(SHARD_ARRIVING_BYTES_MAX);
        let [mut slow, ..] = crowd(&arrivals);
        assert!(may_go_on(&arrivals, &mut slow));
        arrivals.ran_dry(&mut slow);
        let end = NOW.plus_ms(ARRIVAL_TURN_MS_MAX);
        let just_moved = MonoMs(end.0 - 1);
        assert!(!arrivals.is_overdue(&slow, just_moved, just_moved));
        assert!(arrivals.is_overdue(&slow, just_moved, end));
    }

    #[test]
    fn a_request_that_changes_its_crowd_registers_a_waker_there() {
        #[derive(Default)]
        struct Task(AtomicBool);
        impl std::task::Wake for Task {
            fn wake(self: Arc<Self>) {
                self.0.store(true, Relaxed);
            }
        }
        let (arrivals, task) = (Arrivals::new(1), Arc::<Task>::default());
        let [mut ordinary, mut large, mut changing] = <[Arrival; 3]>::default();
        arrivals.expect(&mut large, Some(LARGE));
        for arrival in [&mut ordinary, &mut large, &mut changing] {
            arrivals.hold(arrival, 1 << 20);
            may_go_on(&arrivals, arrival);
        }
        arrivals.expect(&mut changing, Some(LARGE));
        let waker = Waker::from(task.clone());
        assert!(
            arrivals
                .poll_room(&mut Context::from_waker(&waker), &mut changing, || NOW)
                .is_pending()
        );
        arrivals.finish(&mut large, 0);
        assert!(task.0.load(Relaxed));
    }
}
