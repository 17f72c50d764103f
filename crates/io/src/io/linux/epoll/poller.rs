//! The shard's epoll instance: it watches descriptors, and the shard sleeps in it.
//!
//! Watches are edge-triggered, so they have the contract of the ring's multishot polls. Files are always "ready" for epoll, so
//! [threads](super::writers) write and sync them.

use std::cell::RefCell;
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::ptr;
use std::rc::Rc;
use std::time::{Duration, Instant};

use rustc_hash::FxHashMap;

use super::writers::{Ended, Writers};
use crate::io::linux::operation::{FileCall, Sink, Wait, WatchKey};
use crate::io::linux::threads::Employer;

/// The events of one turn. The kernel keeps further ones, and reports them first in the next turn.
const EVENTS_MAX: usize = 1024;
/// The key of the writers' doorbell, which only ends the wait.
const DOORBELL: u64 = 0;

// So the events need no translation.
const _: () = assert!(
    libc::EPOLLIN == libc::POLLIN as i32
        && libc::EPOLLOUT == libc::POLLOUT as i32
        && libc::EPOLLERR == libc::POLLERR as i32
        && libc::EPOLLHUP == libc::POLLHUP as i32
        && libc::EPOLLRDHUP == libc::POLLRDHUP as i32
);

pub(in crate::io::linux) struct Poller(RefCell<State>);

struct State {
    epoll: OwnedFd,
    /// The receivers of watches and calls, with their tokens. No key is used twice, so a late event finds nobody.
    sinks: FxHashMap<u64, (Rc<dyn Sink>, usize)>,
    last_key: u64,
    writers: Writers,
    events: Box<[libc::epoll_event]>,
    ended: Vec<Ended>,
    /// False once the kernel has refused epoll_pwait2 (Linux 5.11). Waits are then rounded up to milliseconds.
    has_exact_waits: bool,
}

impl Poller {
    pub(in crate::io::linux) fn new(employer: Employer) -> io::Result<Poller> {
        // SAFETY: epoll_create1 takes no pointers, and its new descriptor has no other owner.
        let epoll =
            unsafe { OwnedFd::from_raw_fd(checked(libc::epoll_create1(libc::EPOLL_CLOEXEC))?) };
        let state = State {
            epoll,
            sinks: FxHashMap::default(),
            last_key: DOORBELL,
            writers: Writers::new(employer)?,
            events: vec![libc::epoll_event { events: 0, u64: 0 }; EVENTS_MAX].into(),
            ended: Vec::new(),
            has_exact_waits: true,
        };
        let doorbell = state.writers.doorbell().as_raw_fd();
        state.control(
            libc::EPOLL_CTL_ADD,
            doorbell,
            libc::EPOLLIN as u32,
            DOORBELL,
        )?;
        Ok(Poller(RefCell::new(state)))
    }

    pub(in crate::io::linux) fn watch(
        &self,
        fd: RawFd,
        events: u32,
        sink: Rc<dyn Sink>,
    ) -> io::Result<WatchKey> {
        let mut state = self.0.borrow_mut();
        let key = state.new_key();
        state.control(libc::EPOLL_CTL_ADD, fd, events, key)?;
        state.sinks.insert(key, (sink, 0));
        Ok(WatchKey(key))
    }

    /// Closing the descriptor would not end the watch if it has a duplicate, as that of a doorbell has.
    pub(in crate::io::linux) fn unwatch(&self, fd: RawFd, key: WatchKey) {
        let mut state = self.0.borrow_mut();
        // If this fails, the events find no sink.
        let _ = state.control(libc::EPOLL_CTL_DEL, fd, 0, key.0);
        state.sinks.remove(&key.0);
    }

    /// # Safety
    ///
    /// The descriptor stays open, and the vectors and their bytes stay in memory, until the sink has received the result.
    pub(in crate::io::linux) unsafe fn submit(
        &self,
        call: FileCall<'_>,
        sink: Rc<dyn Sink>,
        token: usize,
    ) {
        let mut state = self.0.borrow_mut();
        let key = state.new_key();
        state.sinks.insert(key, (sink, token));
        // SAFETY: the sink gets the result after it was collected.
        unsafe { state.writers.queue(key, call) };
    }

    pub(in crate::io::linux) fn turn(&self, wait: Wait) -> io::Result<()> {
        let waited = self.0.borrow_mut().wait(wait);
        // No borrow lasts while a sink runs, because it may submit the next operation.
        let mut ended = self.0.borrow_mut().take_ended();
        for (key, result) in ended.drain(..) {
            let sink = self.0.borrow_mut().sinks.remove(&key);
            if let Some((sink, token)) = sink {
                sink.complete(token, result, false);
            }
        }
        self.0.borrow_mut().ended = ended;
        for index in 0..waited? {
            let libc::epoll_event { events, u64: key } = self.0.borrow().events[index];
            let sink = self.0.borrow().sinks.get(&key).cloned();
            if let Some((sink, token)) = sink {
                sink.complete(token, events.cast_signed(), true);
            }
        }
        Ok(())
    }
}

impl State {
    fn new_key(&mut self) -> u64 {
        self.last_key += 1;
        self.last_key
    }

    fn control(&self, operation: i32, fd: RawFd, events: u32, key: u64) -> io::Result<()> {
        let events = events | libc::EPOLLET.cast_unsigned();
        let mut event = libc::epoll_event { events, u64: key };
        // SAFETY: the kernel reads a live local.
        checked(unsafe { libc::epoll_ctl(self.epoll.as_raw_fd(), operation, fd, &raw mut event) })
            .map(drop)
    }

    fn take_ended(&mut self) -> Vec<Ended> {
        let mut ended = std::mem::take(&mut self.ended);
        self.writers.collect(&mut ended);
        ended
    }

    /// Returns the number of events.
    fn wait(&mut self, wait: Wait) -> io::Result<usize> {
        self.writers.start_queued();
        let timeout = match wait {
            Wait::ForOne if self.writers.may_sleep() => None,
            Wait::Until(moment) if self.writers.may_sleep() => {
                Some(moment.saturating_duration_since(Instant::now()))
            }
            _ => Some(Duration::ZERO),
        };
        let exact = timeout.filter(|it| self.has_exact_waits && !it.is_zero());
        let found = match exact {
            Some(timeout) => self.wait_exactly(timeout),
            None => self.wait_in_milliseconds(timeout),
        };
        match found {
            Ok(found) => Ok(found as usize),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => Ok(0),
            // Old kernels lack the call, and old seccomp profiles refuse it with any code.
            Err(_) if exact.is_some() => {
                self.has_exact_waits = false;
                Ok(0)
            }
            Err(error) => Err(error),
        }
    }

    fn wait_exactly(&mut self, timeout: Duration) -> io::Result<i32> {
        // The kernel's timespec, which has 64 bits for each part on every architecture.
        let span = [
            timeout.as_secs().cast_signed(),
            timeout.subsec_nanos().into(),
        ];
        let (epoll, events) = (self.epoll.as_raw_fd(), self.events.as_mut_ptr());
        let no_signals = ptr::null::<libc::sigset_t>();
        // SAFETY: the kernel reads a live local, and writes at most `EVENTS_MAX` events. Not every libc has the call.
        let found = unsafe {
            libc::syscall(
                libc::SYS_epoll_pwait2,
                epoll,
                events,
                EVENTS_MAX,
                span.as_ptr(),
                no_signals,
                0_usize,
            )
        };
        checked(found as i32)
    }

    fn wait_in_milliseconds(&mut self, timeout: Option<Duration>) -> io::Result<i32> {
        let round_up =
            |it: Duration| i32::try_from(it.as_nanos().div_ceil(1_000_000)).unwrap_or(i32::MAX);
        let (epoll, events) = (self.epoll.as_raw_fd(), self.events.as_mut_ptr());
        // SAFETY: the kernel writes at most `EVENTS_MAX` events.
        checked(unsafe {
            libc::epoll_wait(
                epoll,
                events,
                EVENTS_MAX as i32,
                timeout.map_or(-1, round_up),
            )
        })
    }
}

fn checked(returned: i32) -> io::Result<i32> {
    match returned {
        0.. => Ok(returned),
        _ => Err(io::Error::last_os_error()),
    }
}
