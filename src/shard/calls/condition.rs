//! Lets any number of tasks wait until a state of their shard has changed.

use std::cell::RefCell;
use std::future::poll_fn;
use std::task::{Poll, Waker};

/// The tasks that wait for a change of some state. Whoever changes that state calls [`notify`](Self::notify).
#[derive(Default)]
pub struct Condition(RefCell<Vec<Waker>>);

impl Condition {
    /// Waits until `holds` returns true. It is called now, and after each notification.
    pub async fn until(&self, mut holds: impl FnMut() -> bool) {
        poll_fn(|cx| {
            if holds() {
                return Poll::Ready(());
            }
            self.0.borrow_mut().push(cx.waker().clone());
            Poll::Pending
        })
        .await;
    }

    pub fn notify(&self) {
        self.0.take().into_iter().for_each(Waker::wake);
    }
}
