//! A TCP connection on a shard. One task polls both directions on one descriptor.
//!
//! System calls for receiving and sending never block. If a socket has no data or no room, the shard's reactor reports
//! when that changes.

use std::cell::RefCell;
use std::fmt;
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::task::{Context, Poll, ready};

#[doc(hidden)]
pub use super::coalescing::is_coalescing;
use super::executor::give_way;
use super::listener::RawConnection;
use super::readiness::Readiness;
use super::sendfile::{Attempt, send_front, send_parts};
use crate::io::recv_buffer::RecvBuffer;
use crate::io::send_queue::SendQueue;
pub use crate::io::traffic::SocketCounters;

/// The maximum number of bytes of one receive while the length of the frame is unknown.
const LANDING_BYTES: usize = 64 * 1024;
/// The bytes to receive first if a large frame is likely: the length prefix.
const LENGTH_BYTES: usize = 4;
/// The maximum number of bytes that one connection sends before others get their turn.
const SEND_TURN_BYTES: u64 = 512 * 1024;

thread_local! {
    /// The buffer for received bytes. Small frames are copied out of it, so idle connections need no buffer.
    static LANDING: RefCell<Box<[u8]>> = RefCell::new(vec![0; LANDING_BYTES].into());
}

/// A connection that belongs to the current shard.
pub struct Socket {
    // Dropped before the descriptor that it watches.
    readiness: Readiness,
    fd: OwnedFd,
    peer: SocketAddr,
    /// True if the last receive took all available bytes, so the next one has to wait.
    drained: bool,
    /// True if the last send filled the socket, so the next one has to wait.
    full: bool,
    counters: SocketCounters,
    /// The connection goes on with another descriptor.
    is_detached: bool,
}

impl Socket {
    /// Takes over an accepted or connected connection.
    pub fn adopt(connection: RawConnection) -> Socket {
        let (fd, peer) = connection.into_parts();
        Socket {
            readiness: Readiness::of_connection(fd.as_raw_fd()),
            fd,
            peer,
            drained: true,
            full: false,
            counters: SocketCounters::default(),
            is_detached: false,
        }
    }

    /// Gives the connection up for another core. This socket must only be dropped afterwards.
    pub(in crate::io) fn detach(&mut self) -> io::Result<RawConnection> {
        let fd = self.fd.try_clone()?;
        self.is_detached = true;
        Ok(RawConnection::of_parts(fd, self.peer))
    }

    /// The traffic so far.
    pub fn counters(&self) -> &SocketCounters {
        &self.counters
    }

    /// The traffic since the last call.
    pub fn take_counters(&mut self) -> SocketCounters {
        std::mem::take(&mut self.counters)
    }

    /// Receives once. Returns the number of bytes that were added to `buffer`, or 0 at the end of the stream.
    pub fn poll_recv(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut RecvBuffer,
    ) -> Poll<io::Result<usize>> {
        loop {
            if self.drained {
                ready!(self.readiness.poll_readable(cx))?;
                self.drained = false;
            }
            match self.receive(buffer) {
                Ok(received) => {
                    self.counters.received += received as u64;
                    return Poll::Ready(Ok(received));
                }
                Err(error) => match error.kind() {
                    io::ErrorKind::WouldBlock => self.drained = true,
                    io::ErrorKind::Interrupted => {}
                    _ => return Poll::Ready(Err(error)),
                },
            }
        }
    }

    /// Ready when the peer has closed the connection, or its side of it, even if received bytes are left.
    pub fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while !self.readiness.has_ended() {
            match ready!(self.readiness.poll_readable(cx)) {
                // More bytes have arrived for the next receive.
                Ok(()) => self.drained = false,
                Err(_) => break,
            }
        }
        Poll::Ready(())
    }

    /// Receives the available bytes. The rest of a large frame goes directly to its place, and other bytes go through
    /// the landing buffer.
    fn receive(&mut self, buffer: &mut RecvBuffer) -> io::Result<usize> {
        let fd = self.fd.as_raw_fd();
        let (received, room) = match buffer.room_for_large() {
            Some(room) => {
                let len = room.len();
                // SAFETY: the room has this length.
                let received = unsafe { recv(fd, room.as_mut_ptr().cast(), len) }?;
                // SAFETY: the kernel has just written this number of bytes to the beginning of the room.
                unsafe { buffer.received(received) };
                (received, len)
            }
            None => LANDING.with_borrow_mut(|landing| {
                let landing = match buffer.wants_length_first() {
                    true => &mut landing[..LENGTH_BYTES],
                    false => &mut landing[..buffer.step_bytes.unwrap_or(LANDING_BYTES)],
                };
                // SAFETY: the landing buffer has this length.
                let received = unsafe { recv(fd, landing.as_mut_ptr(), landing.len()) }?;
                buffer.extend(&landing[..received]);
                io::Result::Ok((received, landing.len()))
            })?,
        };
        // The end of the stream is reported only once, so do not wait for it again.
        self.drained = received < room && !self.readiness.has_ended();
        Ok(received)
    }

    /// Sends until the queue is empty. After an error the connection is unusable, because the number of bytes that
    /// reached the peer is unknown.
    pub fn poll_send(
        &mut self,
        cx: &mut Context<'_>,
        queue: &mut SendQueue,
    ) -> Poll<io::Result<()>> {
        let mut turn = 0;
        while !queue.is_empty() {
            if self.full {
                ready!(self.readiness.poll_writable(cx))?;
                self.full = false;
            }
            match send_front(self.fd.as_raw_fd(), queue, &mut self.counters)? {
                Attempt::Sent(sent) => turn += sent,
                Attempt::Full => self.full = true,
            }
            if turn >= SEND_TURN_BYTES {
                // Otherwise a fast reader would keep the core busy with its connection.
                give_way(cx);
                return Poll::Pending;
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Sends once, from buffers that the caller keeps. Returns the number of bytes that the socket has taken.
    pub(in crate::io) fn poll_send_parts(
        &mut self,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let sent = ready!(self.poll_call(cx, |fd| send_parts(fd, parts, 0)))?;
        self.counters.send_calls += 1;
        self.counters.sent_from_memory += sent;
        Poll::Ready(Ok(sent as usize))
    }

    /// Makes another system call on the sending side. If that finds the socket full, it is repeated when there is room.
    pub(in crate::io) fn poll_call<T>(
        &mut self,
        cx: &mut Context<'_>,
        call: impl Fn(RawFd) -> io::Result<T>,
    ) -> Poll<io::Result<T>> {
        loop {
            if self.full {
                ready!(self.readiness.poll_writable(cx))?;
                self.full = false;
            }
            match call(self.fd.as_raw_fd()) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.full = true,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                result => return Poll::Ready(result),
            }
        }
    }

    pub(in crate::io) fn allow_delay(&mut self, delay_us: u64) {
        match delay_us {
            0 => self.readiness.end_coalescing(),
            _ => self.readiness.coalesce(delay_us),
        }
    }

    /// Makes the close a reset. Otherwise the kernel would keep the unsent bytes for minutes.
    pub(in crate::io) fn discard_on_close(&self) {
        let _ = socket2::SockRef::from(&self.fd).set_linger(Some(std::time::Duration::ZERO));
    }

    /// Signals to the peer that nothing more will be sent. Receiving goes on.
    pub fn end_sending(&self) {
        // An error means that the peer has already closed the connection.
        let _ = shutdown(self.fd.as_raw_fd(), libc::SHUT_WR);
    }
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Socket(to {})", self.peer)
    }
}

impl Drop for Socket {
    /// Shuts the connection down at once. A ring keeps the descriptor open for a moment longer.
    fn drop(&mut self) {
        if !self.is_detached {
            // An error means that the peer has already closed the connection.
            let _ = shutdown(self.fd.as_raw_fd(), libc::SHUT_RDWR);
        }
    }
}

fn shutdown(fd: RawFd, how: libc::c_int) -> io::Result<()> {
    // SAFETY: shutdown takes no pointers.
    match unsafe { libc::shutdown(fd, how) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Receives the available bytes without blocking.
///
/// # Safety
///
/// `len` bytes behind `into` may be written; they need not be initialised.
unsafe fn recv(fd: RawFd, into: *mut u8, len: usize) -> io::Result<usize> {
    // SAFETY: the kernel writes at most `len` bytes, which the caller allows.
    let received = unsafe { libc::recv(fd, into.cast(), len, libc::MSG_DONTWAIT) };
    usize::try_from(received).map_err(|_| io::Error::last_os_error())
}

#[cfg(test)]
mod tests;
