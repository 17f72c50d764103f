//! The place where a shard sleeps. It reports the readiness of descriptors, and the results of writes and syncs.
//!
//! Results are delivered only in a **turn**, on the shard's own thread.

use std::cell::RefCell;
use std::io;
use std::os::fd::RawFd;
use std::rc::Rc;

use super::epoll::poller::Poller;
use super::operation::{FileCall, Sink, Wait, WatchKey};
use super::uring::ring::Ring;

pub(super) enum Reactor {
    Ring(Ring),
    Epoll(Poller),
}

thread_local! {
    static CURRENT: RefCell<Option<Rc<Reactor>>> = const { RefCell::new(None) };
}

/// The reactor of this thread.
///
/// # Panics
/// If this is not the thread of a shard.
pub(super) fn current() -> Rc<Reactor> {
    let reactor = CURRENT.with_borrow(Option::clone);
    reactor.expect("sockets, files and doorbells are used on a shard's thread")
}

impl Reactor {
    /// Makes this the reactor of the current thread.
    pub(super) fn install(self) {
        CURRENT.set(Some(Rc::new(self)));
    }

    /// Reports each change of a descriptor that concerns these events of poll(2), and those that hold already.
    pub(super) fn watch(&self, fd: RawFd, events: u32, sink: Rc<dyn Sink>) -> io::Result<WatchKey> {
        match self {
            Reactor::Ring(ring) => Ok(ring.watch(fd, events, sink)),
            Reactor::Epoll(poller) => poller.watch(fd, events, sink),
        }
    }

    /// Ends a watch while its descriptor is still open. The sink may get further results.
    pub(super) fn unwatch(&self, fd: RawFd, key: WatchKey) {
        match self {
            Reactor::Ring(ring) => ring.unwatch(key),
            Reactor::Epoll(poller) => poller.unwatch(fd, key),
        }
    }

    /// Starts a call, at the latest with the next turn.
    ///
    /// # Safety
    ///
    /// The descriptor stays open, and the vectors and their bytes stay in memory, until the sink has received the result.
    pub(super) unsafe fn submit(&self, call: FileCall<'_>, sink: Rc<dyn Sink>, token: usize) {
        // SAFETY: the caller's promise is that of both.
        unsafe {
            match self {
                Reactor::Ring(ring) => ring.submit(call, sink, token),
                Reactor::Epoll(poller) => poller.submit(call, sink, token),
            }
        }
    }

    /// Starts all queued operations, waits as `wait` says, and delivers results.
    pub(super) fn turn(&self, wait: Wait) -> io::Result<()> {
        match self {
            Reactor::Ring(ring) => ring.turn(wait),
            Reactor::Epoll(poller) => poller.turn(wait),
        }
    }
}
