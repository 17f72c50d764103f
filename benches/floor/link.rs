//! A connection that never blocks, with or without TLS.

use std::io::{self, Read, Write};
use std::pin::Pin;
use std::task::{Context, Poll};

use rustls::ServerConnection;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// The least room for a read.
const READ_BYTES: usize = 256 << 10;

/// Pieces from this size on are sent from where they are, without a copy.
const DIRECT_BYTES: usize = 16 << 10;

pub(super) struct Link {
    socket: TcpStream,
    tls: Option<ServerConnection>,
    input: Vec<u8>,
    filled: usize,
    /// Bytes to send, before their encryption.
    output: Vec<u8>,
}

impl Link {
    pub(super) fn new(socket: TcpStream, mut tls: Option<ServerConnection>) -> io::Result<Link> {
        socket.set_nodelay(true)?;
        if let Some(tls) = &mut tls {
            tls.set_buffer_limit(None);
        }
        Ok(Link {
            socket,
            tls,
            input: Vec::new(),
            filled: 0,
            output: Vec::new(),
        })
    }

    /// Hands over each frame that has arrived. False if the connection has ended.
    pub(super) fn receive(
        &mut self,
        cx: &mut Context<'_>,
        mut handle: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<bool> {
        loop {
            match self.read(cx) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(true),
                Ok(0) | Err(_) => return Ok(false),
                Ok(len) => self.filled += len,
            }
            let mut rest = &self.input[..self.filled];
            while let Some((len, after)) = rest.split_first_chunk()
                && let Some((frame, after)) =
                    after.split_at_checked(u32::from_be_bytes(*len) as usize)
            {
                handle(frame)?;
                rest = after;
            }
            let left = rest.len();
            self.input.copy_within(self.filled - left..self.filled, 0);
            self.filled = left;
        }
    }

    fn read(&mut self, cx: &mut Context<'_>) -> io::Result<usize> {
        if self.input.len() < self.filled + READ_BYTES {
            self.input.resize(2 * (self.filled + READ_BYTES), 0);
        }
        let room = &mut self.input[self.filled..];
        let mut socket = Polled(&mut self.socket, cx);
        let Some(tls) = &mut self.tls else {
            return socket.read(room);
        };
        loop {
            match tls.reader().read(room) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                read => return read,
            }
            tls.read_tls(&mut socket)?;
            tls.process_new_packets().map_err(io::Error::other)?;
        }
    }

    /// Small pieces wait for [`flush`](Self::flush).
    pub(super) fn send(&mut self, cx: &mut Context<'_>, mut bytes: &[u8]) {
        if bytes.len() >= DIRECT_BYTES {
            self.flush(cx);
            if self.output.is_empty() {
                bytes = &bytes[write(&mut self.socket, &mut self.tls, cx, bytes)..];
            }
        }
        self.output.extend_from_slice(bytes);
    }

    pub(super) fn flush(&mut self, cx: &mut Context<'_>) {
        let taken = write(&mut self.socket, &mut self.tls, cx, &self.output);
        self.output.drain(..taken);
    }
}

/// Returns the number of bytes that were taken. The next read finds out if the connection has failed.
fn write(
    socket: &mut TcpStream,
    tls: &mut Option<ServerConnection>,
    cx: &mut Context<'_>,
    bytes: &[u8],
) -> usize {
    let mut socket = Polled(socket, cx);
    if let Some(tls) = tls {
        let taken = tls.writer().write(bytes).unwrap_or(0);
        while tls.wants_write() && tls.write_tls(&mut socket).is_ok() {}
        return taken;
    }
    let mut taken = 0;
    while taken < bytes.len()
        && let Ok(len) = socket.write(&bytes[taken..])
    {
        taken += len;
    }
    taken
}

/// A socket that reports `WouldBlock`, and wakes the task when that is over.
struct Polled<'a, 'w>(&'a mut TcpStream, &'a mut Context<'w>);

fn now<T>(polled: Poll<io::Result<T>>) -> io::Result<T> {
    match polled {
        Poll::Ready(result) => result,
        Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
    }
}

impl Read for Polled<'_, '_> {
    fn read(&mut self, room: &mut [u8]) -> io::Result<usize> {
        let mut room = ReadBuf::new(room);
        now(Pin::new(&mut *self.0).poll_read(self.1, &mut room))?;
        Ok(room.filled().len())
    }
}

impl Write for Polled<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        now(Pin::new(&mut *self.0).poll_write(self.1, bytes))
    }

    fn write_vectored(&mut self, pieces: &[io::IoSlice<'_>]) -> io::Result<usize> {
        now(Pin::new(&mut *self.0).poll_write_vectored(self.1, pieces))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
