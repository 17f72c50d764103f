//! Timers of a shard, and notifiers that wake one of its tasks.
//!
//! All deadlines of a shard share one [`alarm`](crate::io::alarm), set for the earliest.

use std::cell::{Cell, RefCell};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use rustc_hash::FxHashMap;

use crate::base::MonoMs;
use crate::io::alarm::Alarm;
use crate::io::clock;
use crate::io::executor::Own;

thread_local! {
    /// The timers of this thread's shard.
    static TIMERS: Own<Rc<Timers>> = const { Own::new() };
}

/// The number of cancelled deadlines that may always remain in the queue.
const CANCELLED_MIN: usize = 64;

struct Timers {
    alarm: Alarm,
    waiting: RefCell<Waiting>,
    next_id: Cell<u64>,
}

/// Unlike a B-tree, a heap does not allocate while its size is constant. Cancelled deadlines leave it later.
#[derive(Default)]
struct Waiting {
    deadlines: BinaryHeap<Reverse<(MonoMs, u64)>>,
    wakers: FxHashMap<u64, Waker>,
}

impl Waiting {
    fn first(&mut self) -> Option<(MonoMs, u64)> {
        loop {
            let Reverse(key) = *self.deadlines.peek()?;
            if self.wakers.contains_key(&key.1) {
                return Some(key);
            }
            self.deadlines.pop();
        }
    }

    fn insert(&mut self, key: (MonoMs, u64), waker: Waker) {
        let Waiting { deadlines, wakers } = self;
        if wakers.insert(key.1, waker).is_none() {
            if deadlines.len() > 2 * wakers.len() + CANCELLED_MIN {
                deadlines.retain(|Reverse((_, id))| wakers.contains_key(id));
            }
            deadlines.push(Reverse(key));
        }
    }

    fn remove(&mut self, id: u64) -> Option<Waker> {
        // Gives up the memory of a burst.
        if self.deadlines.capacity() > 16 * (self.wakers.len() + CANCELLED_MIN) {
            let Waiting { deadlines, wakers } = self;
            deadlines.retain(|Reverse((_, id))| wakers.contains_key(id));
            deadlines.shrink_to_fit();
            wakers.shrink_to_fit();
        }
        self.wakers.remove(&id)
    }
}

impl Timers {
    fn wait(&self, key: (MonoMs, u64), waker: Waker) {
        let mut waiting = self.waiting.borrow_mut();
        let is_first = waiting.first().is_none_or(|first| key < first);
        waiting.insert(key, waker);
        if is_first {
            self.set_for(key.0);
        }
    }

    fn set_for(&self, deadline: MonoMs) {
        let left = deadline.0.saturating_sub(clock::mono().0);
        self.alarm.set(Some(Duration::from_millis(left)));
    }

    /// Wakes all tasks that are due, and sets the alarm for the next one.
    fn ring(&self) {
        let now = clock::mono();
        loop {
            let first = self.waiting.borrow_mut().first();
            match first {
                Some(key) if key.0 <= now => {
                    let waker = self.waiting.borrow_mut().remove(key.1);
                    waker.into_iter().for_each(Waker::wake);
                }
                Some((deadline, _)) => return self.set_for(deadline),
                None => return,
            }
        }
    }
}

/// Creates the timers of this thread's shard. They work while the returned future runs.
pub fn start() -> impl Future<Output = ()> {
    let timers = Rc::new(Timers {
        alarm: Alarm::new(),
        waiting: RefCell::default(),
        next_id: Cell::new(0),
    });
    TIMERS.with(|own| own.set(timers.clone()));
    async move {
        loop {
            timers.alarm.rung().await;
            timers.ring();
        }
    }
}

/// The output of a future, unless it takes longer than this.
pub async fn in_time<T>(ms: u64, future: impl Future<Output = T>) -> Option<T> {
    let late = async {
        sleep(Duration::from_millis(ms)).await;
        None
    };
    futures_lite::future::or(async { Some(future.await) }, late).await
}

/// Waits for this time, in milliseconds. Works only on a thread whose timers were [started](start).
pub fn sleep(duration: Duration) -> Sleep {
    let timers = TIMERS.with(Own::get);
    let timers = timers.expect("the shard's timers are started before its tasks");
    let id = timers.next_id.get();
    timers.next_id.set(id + 1);
    let ms = i64::try_from(duration.as_nanos().div_ceil(1_000_000)).unwrap_or(i64::MAX);
    Sleep {
        key: (clock::mono().plus_ms(ms), id),
        timers,
    }
}

/// A future that waits. It may be dropped at any time.
pub struct Sleep {
    timers: Rc<Timers>,
    key: (MonoMs, u64),
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if clock::mono() >= self.key.0 {
            return Poll::Ready(());
        }
        self.timers.wait(self.key, cx.waker().clone());
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        self.timers.waiting.borrow_mut().remove(self.key.1);
    }
}

/// Wakes one task. Several rings may count as one.
#[derive(Default)]
pub struct TaskBell {
    rung: Cell<bool>,
    waker: RefCell<Option<Waker>>,
}

impl TaskBell {
    /// Wakes the task, or ends its next wait at once.
    pub fn ring(&self) {
        if !self.rung.replace(true)
            && let Some(waker) = self.waker.borrow_mut().take()
        {
            waker.wake();
        }
    }

    /// Waits for a ring.
    pub async fn rung(&self) {
        poll_fn(|cx| self.poll_rung(cx)).await;
    }

    /// Waits for a ring, at most for this time.
    pub async fn rung_within(&self, duration: Option<Duration>) {
        let Some(duration) = duration else {
            return self.rung().await;
        };
        let mut timeout = std::pin::pin!(sleep(duration));
        poll_fn(|cx| match self.poll_rung(cx) {
            Poll::Ready(()) => Poll::Ready(()),
            Poll::Pending => timeout.as_mut().poll(cx),
        })
        .await;
    }

    /// Takes a ring, or has the task woken by the next one.
    #[doc(hidden)]
    pub fn poll_rung(&self, cx: &mut Context<'_>) -> Poll<()> {
        if self.rung.replace(false) {
            return Poll::Ready(());
        }
        let mut waker = self.waker.borrow_mut();
        if !waker.as_ref().is_some_and(|it| it.will_wake(cx.waker())) {
            *waker = Some(cx.waker().clone());
        }
        Poll::Pending
    }
}

#[test]
fn cancelled_deadlines_are_skipped_and_do_not_pile_up() {
    let mut waiting = Waiting::default();
    waiting.insert((MonoMs(5), 0), Waker::noop().clone());
    for id in 1..=100_000 {
        waiting.insert((MonoMs(1000 + id), id), Waker::noop().clone());
    }
    (2..=100_000).for_each(|id| drop(waiting.remove(id)));
    for id in 200_000..210_000 {
        waiting.insert((MonoMs(10), id), Waker::noop().clone());
        waiting.remove(id);
    }
    assert!(waiting.deadlines.capacity() <= 4 * 16 * CANCELLED_MIN);
    for expected in [(MonoMs(5), 0), (MonoMs(1001), 1)] {
        assert_eq!(waiting.first(), Some(expected));
        waiting.remove(expected.1);
    }
    assert_eq!(waiting.first(), None);
}
