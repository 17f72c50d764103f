//! Readiness of a descriptor. The shard's reactor reports each change of it.
//!
//! A watch stays in the kernel until its owner is dropped, and costs nothing while idle. It is edge-triggered: after an
//! event, the next one comes only with new data. So a task must read everything available before it waits.

use std::cell::{Cell, RefCell};
use std::io;
use std::os::fd::RawFd;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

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
    /// Events that have arrived but were not handled yet.
    told: Cell<u32>,
    /// True if the peer has closed its side, or the connection is broken.
    ended: Cell<bool>,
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
        let watch = Rc::new(Watch {
            reactor: reactor::current(),
            fd,
            events,
            key: Cell::new(None),
            told: Cell::new(0),
            ended: Cell::new(false),
            failed: Cell::new(None),
            dropped: Cell::new(false),
            waiting: RefCell::new(None),
        });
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

    fn poll(&self, cx: &mut Context<'_>, events: u32) -> Poll<io::Result<()>> {
        let watch = &*self.watch;
        if let Some(code) = watch.failed.get() {
            return Poll::Ready(Err(io::Error::from_raw_os_error(code)));
        }
        let told = watch.told.get();
        if told & events != 0 {
            watch.told.set(told & !events);
            return Poll::Ready(Ok(()));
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
        if let Some(key) = self.watch.key.get() {
            self.watch.reactor.unwatch(self.watch.fd, key);
        }
    }
}

impl Watch {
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
