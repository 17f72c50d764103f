//! The shard's epoll instance: it watches descriptors, and the shard sleeps in it.
//!
//! Watches are edge-triggered, so they have the contract of the ring's multishot polls. Files are always "ready" for epoll, so
//! [threads](super::writers) write and sync them.

use std::cell::RefCell;
use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::rc::Rc;
use std::time::{Duration, Instant};

use rustc_hash::FxHashMap;

use super::instance::Epoll;
use super::writers::{Ended, Writers};
use crate::io::linux::operation::{FileCall, Sink, Wait, WatchKey};
use crate::io::linux::threads::Employer;

/// The key of the writers' doorbell, which only ends the wait.
const DOORBELL: u64 = 0;

pub(in crate::io::linux) struct Poller(RefCell<State>);

struct State {
    epoll: Epoll,
    /// The receivers of watches and calls, with their tokens. No key is used twice, so a late event finds nobody.
    sinks: FxHashMap<u64, (Rc<dyn Sink>, usize)>,
    last_key: u64,
    writers: Writers,
    ended: Vec<Ended>,
}

impl Poller {
    pub(in crate::io::linux) fn new(employer: Employer) -> io::Result<Poller> {
        let state = State {
            epoll: Epoll::new()?,
            sinks: FxHashMap::default(),
            last_key: DOORBELL,
            writers: Writers::new(employer)?,
            ended: Vec::new(),
        };
        let doorbell = state.writers.doorbell().as_raw_fd();
        state.epoll.add(doorbell, libc::EPOLLIN as u32, DOORBELL)?;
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
        state.epoll.add(fd, events, key)?;
        state.sinks.insert(key, (sink, 0));
        Ok(WatchKey(key))
    }

    /// Closing the descriptor would not end the watch if it has a duplicate, as that of a doorbell has.
    pub(in crate::io::linux) fn unwatch(&self, fd: RawFd, key: WatchKey) {
        let mut state = self.0.borrow_mut();
        // If this fails, the events find no sink.
        let _ = state.epoll.remove(fd);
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
            let (key, events) = self.0.borrow().epoll.event(index);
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
        self.epoll.wait(timeout)
    }
}
