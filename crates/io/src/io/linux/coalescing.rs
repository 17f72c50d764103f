//! Coalesces the wake-ups of sockets whose data can wait, as a network card coalesces interrupts.
//!
//! While such sockets wake a shard often, they leave its reactor for an epoll instance that is read once per interval. All other
//! sockets, the disk and the doorbells still wake the shard at once.

use std::cell::{Cell, RefCell};
use std::io;
use std::os::fd::RawFd;
use std::rc::{Rc, Weak};
use std::time::Duration;

use rustc_hash::FxHashMap;

use super::alarm::Alarm;
use super::clock::mono_us;
use super::epoll::instance::{EVENTS_MAX, Epoll};
use super::executor::spawn;
use super::operation::Sink;

/// The number of intervals over which the traffic is measured.
const WINDOW_TICKS: u64 = 64;
/// Coalescing starts with this many wake-ups in a window, because it saves at least half of them.
const WAKE_UPS_MIN: u64 = 2 * WINDOW_TICKS;
/// It ends if more ticks of a window than this find nothing to do.
const EMPTY_TICKS_MAX: u64 = WINDOW_TICKS / 4;
/// The intervals until it may start again. Bursts can meet both conditions.
const BACKOFF_TICKS: u64 = 8 * WINDOW_TICKS;

thread_local! {
    static CURRENT: RefCell<Weak<Coalescer>> = const { RefCell::new(Weak::new()) };
    static WINDOW: Cell<Window> = const { Cell::new(Window::starting_at(0)) };
}

/// Counts the wake-ups that coalescing would replace.
#[derive(Clone, Copy)]
struct Window {
    start_us: u64,
    wake_ups: u64,
}

impl Window {
    const fn starting_at(start_us: u64) -> Window {
        Window {
            start_us,
            wake_ups: 0,
        }
    }

    fn with_wake_up(mut self, now_us: u64, interval_us: u64) -> Window {
        if now_us >= self.start_us + WINDOW_TICKS * interval_us {
            self = Window::starting_at(now_us);
        }
        self.wake_ups += u64::from(now_us >= self.start_us);
        self
    }
}

/// The coalesced sockets of a shard. Its task owns it.
pub(super) struct Coalescer {
    epoll: RefCell<Epoll>,
    sinks: RefCell<FxHashMap<RawFd, Rc<dyn Sink>>>,
}

/// True if the current shard reads some of its sockets only once per interval.
#[doc(hidden)]
pub fn is_coalescing() -> bool {
    CURRENT.with_borrow(|it| it.strong_count() > 0)
}

/// Counts a wake-up that could have waited. Returns the shard's coalescer if there are enough of them.
pub(super) fn count_wake_up(interval_us: u64) -> Option<Rc<Coalescer>> {
    if let Some(running) = CURRENT.with_borrow(Weak::upgrade) {
        return Some(running);
    }
    WINDOW.set(WINDOW.get().with_wake_up(mono_us(), interval_us));
    if WINDOW.get().wake_ups != WAKE_UPS_MIN {
        return None;
    }
    // Without a free file descriptor, the sockets stay where they are.
    let coalescer = Rc::new(Coalescer {
        epoll: RefCell::new(Epoll::new().ok()?),
        sinks: RefCell::default(),
    });
    CURRENT.set(Rc::downgrade(&coalescer));
    spawn(coalescer.clone().run(interval_us)).detach();
    Some(coalescer)
}

impl Coalescer {
    /// Works like a watch of the reactor. When coalescing ends, the sink gets a last result without events.
    pub(super) fn watch(&self, fd: RawFd, events: u32, sink: Rc<dyn Sink>) -> io::Result<()> {
        self.epoll.borrow().add(fd, events, fd as u64)?;
        self.sinks.borrow_mut().insert(fd, sink);
        Ok(())
    }

    pub(super) fn unwatch(&self, fd: RawFd) {
        // This fails only for a descriptor that is closed or not watched.
        let _ = self.epoll.borrow().remove(fd);
        self.sinks.borrow_mut().remove(&fd);
    }

    async fn run(self: Rc<Self>, interval_us: u64) {
        let alarm = Alarm::new();
        let mut empty_ticks = 0;
        while empty_ticks <= EMPTY_TICKS_MAX {
            empty_ticks = 0;
            for _ in 0..WINDOW_TICKS {
                // All shards tick at the same time, so their calls to each other often find the receiver awake.
                alarm.set(Some(Duration::from_micros(
                    interval_us - mono_us() % interval_us,
                )));
                alarm.rung().await;
                empty_ticks += u64::from(self.deliver() == 0);
            }
        }
        WINDOW.set(Window::starting_at(mono_us() + BACKOFF_TICKS * interval_us));
        for sink in self.sinks.take().into_values() {
            sink.complete(0, 0, false);
        }
    }

    /// Returns the number of sockets with events.
    fn deliver(&self) -> usize {
        let (mut epoll, sinks) = (self.epoll.borrow_mut(), self.sinks.borrow());
        let mut total = 0;
        while let Ok(found) = epoll.wait(Some(Duration::ZERO)) {
            for (fd, events) in (0..found).map(|index| epoll.event(index)) {
                if let Some(sink) = sinks.get(&(fd as RawFd)) {
                    sink.clone().complete(0, events.cast_signed(), true);
                }
            }
            total += found;
            if found < EVENTS_MAX || total >= sinks.len() {
                break;
            }
        }
        total
    }
}

#[cfg(test)]
mod tests;
