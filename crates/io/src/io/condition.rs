//! Lets any number of tasks wait until a state of their shard has changed.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::task::{Poll, Waker};

/// The tasks that wait for a change of some state. Whoever changes that state calls [`notify`](Self::notify).
#[derive(Default)]
pub struct Condition {
    /// One waker for each wait, however often it is polled: glommio aborts when a task has 32,767 wakers.
    wakers: RefCell<BTreeMap<u64, Waker>>,
    next_ticket: Cell<u64>,
}

impl Condition {
    /// Waits until `holds` returns true. It is called now, and after each notification.
    pub async fn until(&self, mut holds: impl FnMut() -> bool) {
        let mut wait = Wait {
            condition: self,
            ticket: None,
        };
        poll_fn(|cx| {
            if holds() {
                return Poll::Ready(());
            }
            wait.register(cx.waker());
            Poll::Pending
        })
        .await;
    }

    /// Wakes all waiting tasks, in the order of their arrival.
    #[inline]
    pub fn notify(&self) {
        // This keeps the root of the tree for the next wait.
        let next = || self.wakers.borrow_mut().pop_first();
        if !self.wakers.borrow().is_empty() {
            std::iter::from_fn(next).for_each(|(_, waker)| waker.wake());
        }
    }
}

/// Removes the waker of a wait that ends without a notification, such as after a timeout.
struct Wait<'a> {
    condition: &'a Condition,
    ticket: Option<u64>,
}

impl Wait<'_> {
    fn register(&mut self, waker: &Waker) {
        let mut wakers = self.condition.wakers.borrow_mut();
        if let Some(known) = self.ticket.and_then(|it| wakers.get_mut(&it)) {
            return known.clone_from(waker);
        }
        let ticket = self.condition.next_ticket.get();
        self.condition.next_ticket.set(ticket + 1);
        wakers.insert(ticket, waker.clone());
        self.ticket = Some(ticket);
    }
}

impl Drop for Wait<'_> {
    #[inline]
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket {
            let _waker = self.condition.wakers.borrow_mut().remove(&ticket);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
    use std::task::{Context, Wake};

    use super::*;

    #[derive(Default)]
    struct Wakes(AtomicUsize);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Relaxed);
        }
    }

    #[test]
    fn a_wait_holds_one_waker_until_it_is_dropped() {
        let (condition, wakes) = (Condition::default(), Arc::<Wakes>::default());
        let mut wait = Box::pin(condition.until(|| false));
        for notifications in 0..3 {
            condition.notify();
            assert_eq!(wakes.0.load(Relaxed), notifications);
            for _ in 0..10 {
                let waker = Waker::from(wakes.clone());
                assert!(
                    wait.as_mut()
                        .poll(&mut Context::from_waker(&waker))
                        .is_pending()
                );
            }
            assert_eq!(Arc::strong_count(&wakes), 2);
        }
        drop(wait);
        assert_eq!(Arc::strong_count(&wakes), 1);
    }
}
