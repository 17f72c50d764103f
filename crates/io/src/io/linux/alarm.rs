//! Timers of a shard. It checks them at each turn of its reactor.
//!
//! Setting a timer needs no system call: the shard sleeps only until the earliest one.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

thread_local! {
    /// The alarms of this thread. A shard has only a few, because all its deadlines share one.
    static ALARMS: RefCell<Vec<Rc<Clock>>> = const { RefCell::new(Vec::new()) };
}

#[derive(Default)]
struct Clock {
    due: Cell<Option<Instant>>,
    rung: Cell<bool>,
    waiting: RefCell<Option<Waker>>,
}

/// The time of this thread's earliest alarm.
pub(super) fn next_due() -> Option<Instant> {
    ALARMS.with_borrow(|alarms| alarms.iter().filter_map(|clock| clock.due.get()).min())
}

/// Sets off all alarms that are due.
pub(super) fn ring_due() {
    ALARMS.with_borrow(|alarms| {
        if alarms.iter().all(|clock| clock.due.get().is_none()) {
            return;
        }
        let now = Instant::now();
        for clock in alarms {
            if clock.due.get().is_some_and(|due| due <= now) {
                clock.due.set(None);
                clock.rung.set(true);
                let waiting = clock.waiting.take();
                waiting.into_iter().for_each(Waker::wake);
            }
        }
    });
}

/// An alarm for one task of the current shard.
pub struct Alarm {
    clock: Rc<Clock>,
}

impl Alarm {
    /// An alarm that is not set.
    pub fn new() -> Alarm {
        let clock = Rc::new(Clock::default());
        ALARMS.with_borrow_mut(|alarms| alarms.push(clock.clone()));
        Alarm { clock }
    }

    /// Sets the alarm to go off once, after this time. This replaces its former time. `None` switches it off.
    pub fn set(&self, after: Option<Duration>) {
        let due = after.and_then(|after| Instant::now().checked_add(after));
        self.clock.due.set(due);
    }

    /// Ready when the alarm has gone off since the last time that this was ready. If the alarm is set again just as it
    /// goes off, this may still be ready once for its former time.
    pub fn poll_rung(&self, cx: &mut Context<'_>) -> Poll<()> {
        if self.clock.rung.take() {
            return Poll::Ready(());
        }
        *self.clock.waiting.borrow_mut() = Some(cx.waker().clone());
        Poll::Pending
    }
}

impl Default for Alarm {
    fn default() -> Alarm {
        Alarm::new()
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        ALARMS.with_borrow_mut(|alarms| alarms.retain(|clock| !Rc::ptr_eq(clock, &self.clock)));
    }
}

impl fmt::Debug for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Alarm(due {:?})", self.clock.due.get())
    }
}

/// Waits for this time, with an alarm of its own. Use it only for rare waits.
pub async fn sleep(span: Duration) {
    let alarm = Alarm::new();
    alarm.set(Some(span));
    alarm.rung().await;
}
