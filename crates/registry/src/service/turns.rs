//! The locks that registrations take before the write lock: first their subject's, then the slow lane. Both are fair.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::fault::{self, Fault, Result};
use crate::limits::WRITE_MAX;

pub(super) type Turn = OwnedMutexGuard<()>;

#[derive(Default)]
pub(super) struct Turns {
    subjects: Mutex<HashMap<String, Weak<Mutex<()>>>>,
    slow_lane: Arc<Mutex<()>>,
    write_timeouts: AtomicU64,
}

impl Turns {
    /// Held from a registration's comparison until its write, so that other registrations do not outdate the comparison.
    pub(super) async fn subject(&self, subject: String) -> Result<Turn> {
        let mut subjects = self.subjects.lock().await;
        subjects.retain(|_, it| it.strong_count() > 0);
        let lock = subjects
            .get(&subject)
            .and_then(Weak::upgrade)
            .unwrap_or_default();
        subjects.insert(subject, Arc::downgrade(&lock));
        drop(subjects);
        self.wait_for(lock).await
    }

    /// Only its holder keeps large results while it waits for the write lock. It must not wait for a check.
    pub(super) async fn slow_lane(&self) -> Result<Turn> {
        self.wait_for(self.slow_lane.clone()).await
    }

    pub(super) fn try_slow_lane(&self) -> Option<Turn> {
        self.slow_lane.clone().try_lock_owned().ok()
    }

    /// The registrations that are waiting fail, too. Otherwise each would try for [`WRITE_MAX`], one after the other.
    pub(super) fn note_write_timeout(&self) {
        self.write_timeouts.fetch_add(1, Ordering::Relaxed);
    }

    async fn wait_for(&self, lock: Arc<Mutex<()>>) -> Result<Turn> {
        let timeouts = self.write_timeouts.load(Ordering::Relaxed);
        let turn = lock.lock_owned().await;
        if self.write_timeouts.load(Ordering::Relaxed) == timeouts {
            return Ok(turn);
        }
        let seconds = WRITE_MAX.as_secs();
        let why = format_args!(
            "An earlier change was not confirmed within {seconds} s. Retry the request"
        );
        Err(Fault::new(fault::TIMEOUT, why))
    }
}

#[test]
fn a_subject_has_one_holder_and_its_waiters_share_a_write_timeout() {
    use std::task::{Context, Poll, Waker};
    let (turns, cx) = (Turns::default(), &mut Context::from_waker(Waker::noop()));
    let [mut first, mut second, mut other, mut later] =
        ["a", "a", "b", "a"].map(|it| Box::pin(turns.subject(it.to_owned())));
    let held = first.as_mut().poll(cx);
    assert!(second.as_mut().poll(cx).is_pending());
    assert!(matches!(other.as_mut().poll(cx), Poll::Ready(Ok(_))));
    turns.note_write_timeout();
    drop(held);
    assert!(matches!(second.as_mut().poll(cx), Poll::Ready(Err(_))));
    assert!(matches!(later.as_mut().poll(cx), Poll::Ready(Ok(_))));
    assert_eq!(turns.subjects.try_lock().unwrap().len(), 1);
}
