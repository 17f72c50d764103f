//! Doorbells. Any thread may ring an eventfd, and one task of a shard waits for it.
//!
//! A shard sleeps in its ring, which watches the eventfd. No other thread ever wakes a task of the shard directly. The
//! eventfd is never read: each ring of the bell is an event of its own.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd};
use std::task::{Context, Poll};

use super::readiness::Readiness;

/// A doorbell that any thread may ring. Several rings may count as one.
#[derive(Debug)]
pub struct EventFd(OwnedFd);

impl EventFd {
    pub fn new() -> io::Result<EventFd> {
        // SAFETY: eventfd takes no pointers; a non-negative result is a descriptor that we own.
        let fd = unsafe { libc::eventfd(0, libc::EFD_CLOEXEC | libc::EFD_NONBLOCK) };
        if fd < 0 {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: `fd` was just created and has no other owner.
        Ok(EventFd(unsafe { OwnedFd::from_raw_fd(fd) }))
    }

    /// Rings the bell. The only possible error is a full counter, and then the bell has been rung already.
    pub fn ring(&self) {
        let one = 1u64;
        // SAFETY: the kernel reads eight bytes of a live local.
        unsafe { libc::write(self.0.as_raw_fd(), (&raw const one).cast(), 8) };
    }

    /// Clears all rings so far. A level-triggered poller such as tokio needs this.
    pub(crate) fn clear(&self) {
        let mut rings = 0u64;
        // SAFETY: the kernel writes at most eight bytes to a live local.
        unsafe { libc::read(self.0.as_raw_fd(), (&raw mut rings).cast(), 8) };
    }
}

impl AsFd for EventFd {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// The shard's side of a doorbell. One task at a time may wait, and it may stop waiting at any time.
#[derive(Debug)]
pub struct EventWaiter {
    readiness: Readiness,
    /// Keeps the watched descriptor open.
    _event: OwnedFd,
}

impl EventWaiter {
    /// Starts watching `event` on the current shard. All earlier rings count as one.
    pub fn new(event: &impl AsFd) -> io::Result<EventWaiter> {
        let event = event.as_fd().try_clone_to_owned()?;
        Ok(EventWaiter {
            readiness: Readiness::to_read(event.as_raw_fd()),
            _event: event,
        })
    }

    /// Ready when the doorbell was rung since the last time that this was ready.
    pub fn poll_rung(&self, cx: &mut Context<'_>) -> Poll<()> {
        self.readiness.poll_readable(cx).map(|watched| {
            // If the doorbell cannot be watched, it counts as rung. That is slow, but misses nothing.
            if let Err(error) = watched {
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
