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
mod tests {
    use std::future::poll_fn;
    use std::os::fd::{AsFd, AsRawFd};

    use futures_lite::future::poll_once;

    use super::*;
    use crate::io::alarm::sleep;
    use crate::io::executor::testing::run_on_shard;
    use crate::io::linux::event_fd::EventFd;
    use crate::io::linux::readiness::Readiness;

    const HOUR_US: u64 = 3_600_000_000;

    fn watch(bell: &EventFd) -> Readiness {
        Readiness::to_read(bell.as_fd().as_raw_fd())
    }

    async fn readable(readiness: &Readiness) {
        poll_fn(|cx| readiness.poll_readable(cx)).await.unwrap();
    }

    async fn coalesced(bell: &EventFd, interval_us: u64) -> Readiness {
        let mut readiness = watch(bell);
        while !is_coalescing() {
            bell.ring();
            readable(&readiness).await;
            readiness.coalesce(interval_us);
        }
        readiness
    }

    #[test]
    fn only_frequent_wake_ups_after_the_backoff_start_coalescing() {
        let starts = |mut window: Window, gap_us| {
            (0..1_000_000).step_by(gap_us).any(|now_us| {
                window = window.with_wake_up(now_us, 1_000);
                window.wake_ups == WAKE_UPS_MIN
            })
        };
        assert!(starts(Window::starting_at(0), 400));
        assert!(!starts(Window::starting_at(0), 600));
        assert!(!starts(Window::starting_at(1_000_000), 10));
    }

    #[test]
    fn an_event_waits_for_the_tick_or_for_its_socket_to_leave_and_others_do_not() {
        run_on_shard(|| async {
            let [bell, other] = [(); 2].map(|()| EventFd::new().unwrap());
            let readiness = coalesced(&bell, HOUR_US).await;
            bell.ring();
            other.ring();
            readable(&watch(&other)).await;
            assert!(poll_once(readable(&readiness)).await.is_none());
            readiness.end_coalescing();
            readable(&readiness).await;
        });
    }

    #[test]
    fn ticks_deliver_events_and_a_quiet_socket_returns_to_the_reactor() {
        run_on_shard(|| async {
            let bell = EventFd::new().unwrap();
            let readiness = coalesced(&bell, 2_000).await;
            bell.ring();
            readable(&readiness).await;
            assert!(is_coalescing());
            while is_coalescing() {
                sleep(Duration::from_millis(10)).await;
            }
            for _ in 0..2 {
                bell.ring();
                readable(&readiness).await;
            }
        });
    }

    #[test]
    fn a_closed_socket_leaves_nothing_behind() {
        run_on_shard(|| async {
            let bell = EventFd::new().unwrap();
            drop(coalesced(&bell, HOUR_US).await);
            bell.ring();
            let coalescer = count_wake_up(HOUR_US).unwrap();
            assert_eq!(
                (coalescer.sinks.borrow().len(), coalescer.deliver()),
                (0, 0)
            );
        });
    }
}
