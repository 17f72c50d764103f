//! Readiness of a descriptor. The shard's reactor reports each change of it.
//!
//! A watch stays in the kernel until its owner is dropped, and costs nothing while idle. It is edge-triggered: after an
//! event, the next one comes only with new data. So a task must read everything available before it waits.

use std::cell::{Cell, RefCell};
use std::io;
use std::os::fd::RawFd;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker};

use super::coalescing::{self, Coalescer};
use super::executor::give_way;
use super::operation::{Sink, WatchKey};
use super::reactor::{self, Reactor};

const READABLE: u32 = libc::POLLIN as u32;
const WRITABLE: u32 = libc::POLLOUT as u32;
const ENDED: u32 = (libc::POLLRDHUP | libc::POLLHUP | libc::POLLERR) as u32;

/// Watches a descriptor for one task. Must be dropped before the descriptor is closed.
pub(super) struct Readiness {
    watch: Rc<Watch>,
}

struct Watch {
    reactor: Rc<Reactor>,
    fd: RawFd,
    events: u32,
    key: Cell<Option<WatchKey>>,
    /// Reports the events instead of the reactor, for as long as it exists.
    coalescer: RefCell<Weak<Coalescer>>,
    /// True if an event has arrived since the last request for coalescing.
    has_woken: Cell<bool>,
    /// Events that have arrived but were not handled yet.
    told: Cell<u32>,
    /// True if the peer has closed its side, or the connection is broken.
    ended: Cell<bool>,
    /// The error that ended the watch. It is reported once, and the next wait starts the watch again.
    failed: Cell<Option<i32>>,
    dropped: Cell<bool>,
    waiting: RefCell<Option<Waker>>,
}

impl Readiness {
    /// Watches a descriptor for reading: a doorbell or a listening socket.
    pub(super) fn to_read(fd: RawFd) -> Readiness {
        Readiness::new(fd, READABLE)
    }

    /// Watches both directions of a connection.
    pub(super) fn of_connection(fd: RawFd) -> Readiness {
        Readiness::new(fd, READABLE | WRITABLE | libc::POLLRDHUP as u32)
    }

    fn new(fd: RawFd, events: u32) -> Readiness {
        let watch = Watch::new(fd, events);
        watch.arm();
        Readiness { watch }
    }

    /// Ready when new data or the end of the stream has arrived since the last time that this was ready.
    pub(super) fn poll_readable(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(cx, READABLE)
    }

    /// Ready when the socket has new room, or has ended, since the last time that this was ready.
    pub(super) fn poll_writable(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(cx, WRITABLE)
    }

    /// True if the peer has closed its side. Bytes that have arrived can still be read.
    pub(super) fn has_ended(&self) -> bool {
        self.watch.ended.get()
    }

    /// Allows events to be [reported](coalescing) up to `interval_us` late.
    pub(super) fn coalesce(&mut self, interval_us: u64) {
        let old = &self.watch;
        if old.is_coalesced() || !old.has_woken.take() {
            return;
        }
        let Some(coalescer) = coalescing::count_wake_up(interval_us) else {
            return;
        };
        // The old watch still gets the result of its cancellation. No event is lost, because a new one reports the current state.
        let watch = Watch::new(old.fd, old.events);
        if coalescer.watch(old.fd, old.events, watch.clone()).is_ok() {
            watch.coalescer.replace(Rc::downgrade(&coalescer));
            watch.told.set(old.told.get());
            watch.ended.set(old.ended.get());
            watch.waiting.swap(&old.waiting);
            *self = Readiness { watch };
        }
    }

    /// Reports events at once again.
    pub(super) fn end_coalescing(&self) {
        if self.watch.leave_coalescer() {
            self.watch.arm();
        }
    }

    fn poll(&self, cx: &mut Context<'_>, events: u32) -> Poll<io::Result<()>> {
        let watch = &*self.watch;
        if let Some(code) = watch.failed.take() {
            return Poll::Ready(Err(io::Error::from_raw_os_error(code)));
        }
        let told = watch.told.get();
        if told & events != 0 {
            watch.told.set(told & !events);
            return Poll::Ready(Ok(()));
        }
        if watch.key.get().is_none() && !watch.is_coalesced() {
            self.watch.arm();
            if watch.failed.get().is_some() {
                // Callers retry in a loop, which must not keep the other tasks from running.
                give_way(cx);
            }
        }
        let mut waiting = watch.waiting.borrow_mut();
        match &mut *waiting {
            Some(waker) => waker.clone_from(cx.waker()),
            none => *none = Some(cx.waker().clone()),
        }
        Poll::Pending
    }
}

impl Drop for Readiness {
    fn drop(&mut self) {
        self.watch.dropped.set(true);
        self.watch.waiting.take();
        self.watch.leave_coalescer();
        if let Some(key) = self.watch.key.get() {
            self.watch.reactor.unwatch(self.watch.fd, key);
        }
    }
}

impl Watch {
    fn new(fd: RawFd, events: u32) -> Rc<Watch> {
        Rc::new(Watch {
            reactor: reactor::current(),
            fd,
            events,
            key: Cell::new(None),
            coalescer: RefCell::default(),
            has_woken: Cell::new(false),
            told: Cell::new(0),
            ended: Cell::new(false),
            failed: Cell::new(None),
            dropped: Cell::new(false),
            waiting: RefCell::new(None),
        })
    }

    fn is_coalesced(&self) -> bool {
        self.coalescer.borrow().strong_count() > 0
    }

    /// Returns false if the watch was not coalesced.
    fn leave_coalescer(&self) -> bool {
        let coalescer = self.coalescer.take().upgrade();
        coalescer.inspect(|it| it.unwatch(self.fd)).is_some()
    }

    fn arm(self: &Rc<Self>) {
        match self.reactor.watch(self.fd, self.events, self.clone()) {
            Ok(key) => self.key.set(Some(key)),
            Err(error) => self.failed.set(error.raw_os_error().or(Some(libc::EIO))),
        }
    }

    fn tell(&self, events: u32) {
        let told = match events & ENDED {
            0 => events,
            // The end of the connection wakes readers and writers.
            _ => READABLE | WRITABLE,
        };
        self.told.set(self.told.get() | told);
        self.ended.set(self.ended.get() || events & ENDED != 0);
    }
}

impl Sink for Watch {
    fn complete(self: Rc<Self>, _token: usize, result: i32, more: bool) {
        if !more {
            self.key.set(None);
        }
        if self.dropped.get() {
            return;
        }
        match u32::try_from(result) {
            Ok(events) => {
                self.tell(events);
                self.has_woken.set(true);
                if !more {
                    self.arm();
                }
            }
            Err(_) => self.failed.set(Some(-result)),
        }
        let waiting = self.waiting.take();
        waiting.into_iter().for_each(Waker::wake);
    }
}

impl std::fmt::Debug for Readiness {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Readiness(of {})", self.watch.fd)
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::os::fd::{AsFd, AsRawFd};

    use futures_lite::future::poll_once;

    use super::*;
    use crate::io::executor::testing::run_on_shard;
    use crate::io::executor::yield_to_io;
    use crate::io::linux::event_fd::EventFd;

    async fn readable(readiness: &Readiness) -> io::Result<()> {
        poll_fn(|cx| readiness.poll_readable(cx)).await
    }

    #[test]
    fn a_watch_that_keeps_failing_lets_other_tasks_run() {
        run_on_shard(|| async {
            let readiness = Readiness::to_read(RawFd::MAX);
            for _ in 0..3 {
                let error = readable(&readiness).await.unwrap_err();
                assert_eq!(error.raw_os_error(), Some(libc::EBADF));
                assert!(poll_once(readable(&readiness)).await.is_none());
            }
        });
    }

    #[test]
    fn a_watch_works_again_after_an_error() {
        run_on_shard(|| async {
            let bell = EventFd::new().unwrap();
            let readiness = Readiness::to_read(bell.as_fd().as_raw_fd());
            let watch = &readiness.watch;
            watch.reactor.unwatch(watch.fd, watch.key.get().unwrap());
            // Only the ring reports a cancellation.
            if matches!(*watch.reactor, Reactor::Epoll(_)) {
                watch.clone().complete(0, -libc::ECANCELED, false);
            }
            readable(&readiness).await.unwrap_err();
            bell.ring();
            readable(&readiness).await.unwrap();
        });
    }

    #[test]
    fn a_watch_survives_an_overflow_of_the_completion_queue() {
        run_on_shard(|| async {
            let bell = EventFd::new().unwrap();
            let readiness = Readiness::to_read(bell.as_fd().as_raw_fd());
            yield_to_io().await;
            // Each cancellation of an unknown key has a result.
            for _ in 0..2 * crate::io::linux::uring::ring::COMPLETIONS {
                readiness.watch.reactor.unwatch(-1, WatchKey(1 << 40));
            }
            for _ in 0..3 {
                bell.ring();
                readable(&readiness).await.unwrap();
            }
        });
    }
}
