//! Doorbells. Any thread may ring an eventfd, and one task of a shard waits for it.
//!
//! A shard sleeps in its reactor, which watches the eventfd. No other thread ever wakes a task of the shard directly. The
//! eventfd is never read: each ring of the bell is an event of its own.

use std::cell::Cell;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::task::{Context, Poll};

pub use super::event_fd::EventFd;
use super::readiness::Readiness;

/// The shard's side of a doorbell. One task at a time may wait, and it may stop waiting at any time.
#[derive(Debug)]
pub struct EventWaiter {
    readiness: Readiness,
    /// Keeps the watched descriptor open.
    _event: OwnedFd,
    /// Only the first of consecutive errors is logged.
    is_failing: Cell<bool>,
}

impl EventWaiter {
    /// Starts watching `event` on the current shard. All earlier rings count as one.
    pub fn new(event: &impl AsFd) -> io::Result<EventWaiter> {
        let event = event.as_fd().try_clone_to_owned()?;
        Ok(EventWaiter {
            readiness: Readiness::to_read(event.as_raw_fd()),
            _event: event,
            is_failing: Cell::new(false),
        })
    }

    /// Ready when the doorbell was rung since the last time that this was ready.
    pub fn poll_rung(&self, cx: &mut Context<'_>) -> Poll<()> {
        self.readiness.poll_readable(cx).map(|watched| {
            // If the doorbell cannot be watched, it counts as rung. That is slow, but misses nothing.
            if !self.is_failing.replace(watched.is_err())
                && let Err(error) = watched
            {
                tracing::error!(
                    target: "ringlog::io::event",
                    %error,
                    "cannot poll the eventfd that wakes the core: the core polls its queues instead"
                );
            }
        })
    }
}

#[cfg(test)]
mod tests;
