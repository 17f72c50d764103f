//! The doorbell of a receiver. Senders ring it only if the receiver sleeps.
//!
//! Two races are possible. In each, both parties first write their own flag and then read the other's. Sequentially
//! consistent fences decide them:
//!
//! - *A message and a receiver that goes to sleep.* The sender publishes the message, fences, and reads `asleep`. The
//!   receiver sets `asleep`, fences, and looks at its rings once more. The thread whose fence comes second sees the
//!   other's write. So either the receiver finds the message, or the sender finds it asleep and rings.
//! - *Room and a sender whose ring is full.* The sender sets `starved`, fences, and tries once more. The
//!   receiver takes messages out, fences, and reads `starved`. Either the sender finds the room, or the
//!   receiver finds it starved and rings. A starved end that is about to sleep sets
//!   `asleep` before its last try, so that the first argument holds for this ring too.
//!
//! A receiver that stops polling clears `is_polling` before it sets `asleep`, so the first argument also holds for deferred messages.
//!
//! The thread that rings clears the flag first, so each sleep ends with exactly one ring.

use std::io;
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering, fence};
use std::task::{Context, Poll, ready};

use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::io::event::{EventFd, EventWaiter};

/// The part of an end's state that all threads share. Two bells must not share a pair of cache lines.
#[derive(Debug)]
#[repr(align(128))]
pub(super) struct Bell {
    event: EventFd,
    asleep: AtomicBool,
    /// True while the end will soon look at its rings without being woken.
    is_polling: AtomicBool,
    /// The [bits](bit_of) of the senders whose rings may have messages. The receiver need not touch the other rings.
    senders: AtomicU64,
    /// By index of the receiver: true if this end has parked messages for its full ring.
    starved: Box<[AtomicBool]>,
}

/// In a larger mesh than this, several ends share a bit.
pub(super) const SENDER_BITS: usize = u64::BITS as usize;

fn bit_of(place: usize) -> u64 {
    1 << (place % SENDER_BITS)
}

impl Bell {
    pub(super) fn new(ends: usize) -> io::Result<Bell> {
        Ok(Bell {
            event: EventFd::new()?,
            asleep: AtomicBool::new(false),
            is_polling: AtomicBool::new(false),
            senders: AtomicU64::new(0),
            starved: (0..ends).map(|_| AtomicBool::new(false)).collect(),
        })
    }

    pub(super) fn wait_on_executor(&self) -> io::Result<Waiter> {
        Ok(Waiter::Executor(EventWaiter::new(&self.event)?))
    }

    /// Wakes the end if it sleeps. Call it after publishing the data that the end should find.
    #[inline]
    pub(super) fn ring_if_asleep(&self) {
        fence(Ordering::SeqCst);
        if self.asleep.load(Ordering::Relaxed) && self.asleep.swap(false, Ordering::AcqRel) {
            self.event.ring();
        }
    }

    pub(super) fn ring_unless_polling(&self) {
        fence(Ordering::SeqCst);
        if !self.is_polling.load(Ordering::Relaxed) {
            self.ring_if_asleep();
        }
    }

    pub(super) fn set_polling(&self, is_polling: bool) {
        self.is_polling.store(is_polling, Ordering::Relaxed);
    }

    /// Publishes the messages in the ring of a sender.
    #[inline]
    pub(super) fn add_sender(&self, from: usize) {
        self.senders.fetch_or(bit_of(from), Ordering::Release);
    }

    #[inline]
    pub(super) fn has_senders(&self) -> bool {
        self.senders.load(Ordering::Relaxed) != 0
    }

    #[inline]
    pub(super) fn take_senders(&self) -> u64 {
        self.senders.swap(0, Ordering::Acquire)
    }

    /// Announces sleep. A check of the rings after this call sees everything that was published before.
    pub(super) fn fall_asleep(&self) {
        self.asleep.store(true, Ordering::Relaxed);
        fence(Ordering::SeqCst);
    }

    #[inline]
    pub(super) fn wake_up(&self) {
        self.asleep.store(false, Ordering::Relaxed);
    }

    /// Announces that messages for `to` are parked. An attempt to send after this call sees all room that was made
    /// before.
    pub(super) fn starve(&self, to: usize) {
        self.starved[to].store(true, Ordering::Relaxed);
        fence(Ordering::SeqCst);
    }

    /// Wakes this end if it waits for room that the end `to` has just made.
    #[inline]
    pub(super) fn feed_if_starved(&self, to: usize) {
        fence(Ordering::SeqCst);
        let starved = &self.starved[to];
        if starved.load(Ordering::Relaxed) && starved.swap(false, Ordering::AcqRel) {
            self.ring_if_asleep();
        }
    }
}

/// The way in which an end waits for its doorbell.
#[derive(Debug)]
pub(super) enum Waiter {
    Executor(EventWaiter),
    Tokio(AsyncFd<SharedBell>),
}

/// A bell in the form that tokio needs to watch it.
#[derive(Debug)]
pub(super) struct SharedBell {
    bells: Arc<[Bell]>,
    place: usize,
}

impl AsRawFd for SharedBell {
    fn as_raw_fd(&self) -> RawFd {
        self.bells[self.place].event.as_fd().as_raw_fd()
    }
}

impl Waiter {
    pub(super) fn on_tokio(bells: Arc<[Bell]>, place: usize) -> io::Result<Waiter> {
        let bell = SharedBell { bells, place };
        // SAFETY: the bell keeps its one descriptor open for as long as it lives.
        let fd = unsafe { AsyncFd::register_with_interest(bell, Interest::READABLE) };
        Ok(Waiter::Tokio(fd?))
    }

    pub(super) fn poll_rung(&self, cx: &mut Context<'_>) -> Poll<()> {
        match self {
            Waiter::Executor(waiter) => waiter.poll_rung(cx),
            Waiter::Tokio(fd) => {
                // An error of the poller counts as a ring: the end then checks its queues and waits again.
                if let Ok(mut guard) = ready!(fd.poll_read_ready(cx)) {
                    let shared = guard.get_inner();
                    shared.bells[shared.place].event.clear();
                    guard.clear_ready();
                }
                Poll::Ready(())
            }
        }
    }
}
