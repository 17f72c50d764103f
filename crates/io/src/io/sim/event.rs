//! Simulated doorbells.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use crate::base::lock;

#[derive(Debug)]
pub struct EventFd(Arc<Bell>);

#[derive(Default, Debug)]
struct Bell {
    rung: AtomicBool,
    waiting: Mutex<Option<Waker>>,
}

impl EventFd {
    pub fn new() -> io::Result<EventFd> {
        Ok(EventFd(Arc::default()))
    }

    pub fn ring(&self) {
        self.0.rung.store(true, Ordering::Relaxed);
        let mut waiting = lock(&self.0.waiting);
        let waker = waiting.take();
        drop(waiting);
        waker.into_iter().for_each(Waker::wake);
    }

    pub(crate) fn clear(&self) {
        self.0.rung.store(false, Ordering::Relaxed);
    }
}

impl AsFd for EventFd {
    fn as_fd(&self) -> BorrowedFd<'_> {
        unreachable!("only tokio asks for the descriptor, and it is not simulated")
    }
}

/// The waiting side of a doorbell.
#[derive(Debug)]
pub struct EventWaiter(Arc<Bell>);

impl EventWaiter {
    /// Starts watching a doorbell.
    pub fn new(event: &EventFd) -> io::Result<EventWaiter> {
        Ok(EventWaiter(event.0.clone()))
    }

    /// Ready when the doorbell was rung since the last time that this was ready.
    pub fn poll_rung(&self, cx: &mut Context<'_>) -> Poll<()> {
        if self.0.rung.swap(false, Ordering::Relaxed) {
            return Poll::Ready(());
        }
        let mut waiting = lock(&self.0.waiting);
        *waiting = Some(cx.waker().clone());
        Poll::Pending
    }
}
