//! The system calls of an edge-triggered epoll instance.

use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::ptr;
use std::time::Duration;

/// The events of one turn. The kernel keeps further ones, and reports them first in the next turn.
pub(in crate::io::linux) const EVENTS_MAX: usize = 1024;

// So the events need no translation.
const _: () = assert!(
    libc::EPOLLIN == libc::POLLIN as i32
        && libc::EPOLLOUT == libc::POLLOUT as i32
        && libc::EPOLLERR == libc::POLLERR as i32
        && libc::EPOLLHUP == libc::POLLHUP as i32
        && libc::EPOLLRDHUP == libc::POLLRDHUP as i32
);

pub(in crate::io::linux) struct Epoll {
    epoll: OwnedFd,
    events: Box<[libc::epoll_event]>,
    /// False once the kernel has refused epoll_pwait2 (Linux 5.11). Waits are then rounded up to milliseconds.
    has_exact_waits: bool,
}

impl Epoll {
    pub(in crate::io::linux) fn new() -> io::Result<Epoll> {
        // SAFETY: epoll_create1 takes no pointers, and its new descriptor has no other owner.
        let epoll =
            unsafe { OwnedFd::from_raw_fd(checked(libc::epoll_create1(libc::EPOLL_CLOEXEC))?) };
        Ok(Epoll {
            epoll,
            events: vec![libc::epoll_event { events: 0, u64: 0 }; EVENTS_MAX].into(),
            has_exact_waits: true,
        })
    }

    pub(in crate::io::linux) fn add(&self, fd: RawFd, events: u32, key: u64) -> io::Result<()> {
        self.control(libc::EPOLL_CTL_ADD, fd, events, key)
    }

    pub(in crate::io::linux) fn remove(&self, fd: RawFd) -> io::Result<()> {
        self.control(libc::EPOLL_CTL_DEL, fd, 0, 0)
    }

    fn control(&self, operation: i32, fd: RawFd, events: u32, key: u64) -> io::Result<()> {
        let events = events | libc::EPOLLET.cast_unsigned();
        let mut event = libc::epoll_event { events, u64: key };
        // SAFETY: the kernel reads a live local.
        checked(unsafe { libc::epoll_ctl(self.epoll.as_raw_fd(), operation, fd, &raw mut event) })
            .map(drop)
    }

    /// The key and the poll(2) events of one result of the last wait.
    pub(in crate::io::linux) fn event(&self, index: usize) -> (u64, u32) {
        let libc::epoll_event { events, u64: key } = self.events[index];
        (key, events)
    }

    /// Returns the number of events.
    pub(in crate::io::linux) fn wait(&mut self, timeout: Option<Duration>) -> io::Result<usize> {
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
