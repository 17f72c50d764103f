//! Alarms on the simulated clock.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use super::{clock, executor};

/// An alarm for one task.
#[derive(Default, Debug)]
pub struct Alarm {
    bell: Rc<Bell>,
}

#[derive(Default, Debug)]
struct Bell {
    due_us: Cell<Option<u64>>,
    rung: Cell<bool>,
    waiting: RefCell<Option<Waker>>,
}

impl Bell {
    fn ring(&self, due_us: u64) {
        // The alarm may have been set to another time meanwhile.
        if self.due_us.get() == Some(due_us) {
            self.due_us.set(None);
            self.rung.set(true);
            self.waiting.take().into_iter().for_each(Waker::wake);
        }
    }
}

impl Alarm {
    /// An alarm that is not set.
    pub fn new() -> Alarm {
        Alarm::default()
    }

    /// Sets the alarm to go off once. This replaces its former time. `None` switches it off.
    pub fn set(&self, after: Option<Duration>) {
        let us = after.and_then(|after| u64::try_from(after.as_micros()).ok());
        let due = us.and_then(|us| clock::mono_us().checked_add(us));
        let before = self.bell.due_us.replace(due);
        if let Some(due) = due.filter(|_| before != due) {
            let bell: Weak<Bell> = Rc::downgrade(&self.bell);
            let ring = move || bell.upgrade().into_iter().for_each(|bell| bell.ring(due));
            executor::after(due - clock::mono_us(), ring);
        }
    }

    /// Ready when the alarm has gone off since the last time that this was ready.
    pub fn poll_rung(&self, cx: &mut Context<'_>) -> Poll<()> {
        if self.bell.rung.take() {
            return Poll::Ready(());
        }
        self.bell.waiting.replace(Some(cx.waker().clone()));
        Poll::Pending
    }
}

/// Waits for this time, with an alarm of its own.
pub async fn sleep(span: Duration) {
    let alarm = Alarm::new();
    alarm.set(Some(span));
    alarm.rung().await;
}
