//! One wake-up for many replies.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::bell::Bell;

/// The number of counters that an end keeps for reuse. With more wide requests in flight, it allocates the others.
const KEPT_MAX: usize = 256;

/// Wakes an end when its last clone is dropped. The owners that serve one request share it, so that only the last reply wakes the
/// caller.
#[doc(hidden)]
pub struct SharedWake(Arc<Counter>);

struct Counter {
    /// The number of clones. The `Arc` cannot tell, because the end keeps one more reference.
    holders: AtomicUsize,
    bells: Arc<[Bell]>,
    place: usize,
}

impl Clone for SharedWake {
    fn clone(&self) -> SharedWake {
        self.0.holders.fetch_add(1, Ordering::Relaxed);
        SharedWake(self.0.clone())
    }
}

impl Drop for SharedWake {
    fn drop(&mut self) {
        // As in `Arc`, the last holder sees what all others have published.
        if self.0.holders.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.bells[self.0.place].ring_if_asleep();
        }
    }
}

/// The counters of one end, least recently used first.
#[derive(Default)]
pub(super) struct SharedWakes(RefCell<VecDeque<Arc<Counter>>>);

impl SharedWakes {
    pub(super) fn take(&self, bells: &Arc<[Bell]>, place: usize) -> SharedWake {
        let mut kept = self.0.borrow_mut();
        let counter = match kept.pop_front() {
            Some(oldest) if oldest.holders.load(Ordering::Acquire) == 0 => oldest,
            busy => {
                let has_room = kept.len() + 1 < KEPT_MAX;
                kept.extend(busy.filter(|_| has_room));
                Arc::new(Counter {
                    holders: AtomicUsize::new(0),
                    bells: bells.clone(),
                    place,
                })
            }
        };
        counter.holders.fetch_add(1, Ordering::Relaxed);
        kept.push_back(counter.clone());
        SharedWake(counter)
    }
}
