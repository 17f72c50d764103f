//! A simulated connection of a shard or a client.

use std::fmt;
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::os::fd::RawFd;
use std::task::{Context, Poll, ready};

use super::listener::RawConnection;
use super::wire::End;
use crate::base::ReadAt;
use crate::io::recv_buffer::RecvBuffer;
use crate::io::send_queue::{Head, SendQueue};

pub use crate::io::traffic::SocketCounters;

/// The most bytes that are sent in one step.
const PART_BYTES: u64 = 32 * 1024;

/// A connection.
pub struct Socket {
    /// `None` once it is detached.
    end: Option<End>,
    peer: SocketAddr,
    counters: SocketCounters,
}

impl Socket {
    /// Takes over a connection.
    pub fn adopt(connection: RawConnection) -> Socket {
        let (end, peer) = connection.into_parts();
        Socket {
            end: Some(end),
            peer,
            counters: SocketCounters::default(),
        }
    }

    /// Gives the connection up for another core. This socket must only be dropped afterwards.
    pub(in crate::io) fn detach(&mut self) -> io::Result<RawConnection> {
        let end = self.end.take().ok_or(io::ErrorKind::NotConnected)?;
        Ok(RawConnection::of_parts(end, self.peer))
    }

    fn end(&self) -> &End {
        self.end.as_ref().expect("a detached socket is not used")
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
        let bytes = ready!(self.end().poll_receive(cx))?;
        buffer.extend(&bytes);
        self.counters.received += bytes.len() as u64;
        Poll::Ready(Ok(bytes.len()))
    }

    /// Ready when the other end has closed the connection.
    pub fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.end().poll_end(cx)
    }

    /// Sends until the queue is empty.
    pub fn poll_send(
        &mut self,
        cx: &mut Context<'_>,
        queue: &mut SendQueue,
    ) -> Poll<io::Result<()>> {
        while !queue.is_empty() {
            let part = next_part(queue)?;
            let sent = ready!(self.end().poll_send(cx, &part))? as u64;
            let of_chunks = queue.advance(sent);
            self.counters.sent_from_chunks += of_chunks;
            self.counters.sent_from_memory += sent - of_chunks;
        }
        Poll::Ready(Ok(()))
    }

    /// Sends once, from buffers that the caller keeps. Returns the number of bytes that the socket has taken.
    pub(in crate::io) fn poll_send_parts(
        &mut self,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let first = parts.first().map_or(&[][..], |it| it);
        let sent = ready!(self.end().poll_send(cx, first))?;
        self.counters.sent_from_memory += sent as u64;
        Poll::Ready(Ok(sent))
    }

    /// Fails, because a simulated connection has no descriptor.
    pub(in crate::io) fn poll_call(
        &mut self,
        _: &mut Context<'_>,
        _: impl Fn(RawFd) -> io::Result<()>,
    ) -> Poll<io::Result<()>> {
        Poll::Ready(Err(io::ErrorKind::Unsupported.into()))
    }

    /// Signals to the peer that nothing more will be sent. Receiving goes on.
    pub fn end_sending(&self) {
        self.end().end_sending();
    }

    /// The simulated network has no memory to free.
    pub(in crate::io) fn discard_on_close(&self) {}

    /// Simulated wake-ups cost nothing, and the network has delays of its own.
    pub(in crate::io) fn allow_delay(&mut self, _delay_us: u64) {}
}

#[doc(hidden)]
pub fn is_coalescing() -> bool {
    false
}

/// The next bytes to send. Bytes of a file are read only now, as by sendfile.
fn next_part(queue: &SendQueue) -> io::Result<Vec<u8>> {
    if let Some(Head::File { file, offset, len }) = queue.head() {
        let mut part = vec![0; len.min(PART_BYTES) as usize];
        let read = file.read_at(&mut part, offset)?;
        part.truncate(read);
        return match read {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(part),
        };
    }
    let first = queue.front_memory().next().unwrap_or_default();
    Ok(first[..first.len().min(PART_BYTES as usize)].to_vec())
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Socket(to {})", self.peer)
    }
}
