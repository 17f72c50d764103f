//! Simulated TCP connections. Bytes arrive later, in pieces, and are lost if the connection is reset. The network between
//! two hosts may be interrupted or slow, also in one direction only. Bytes then arrive when it works again.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use bytes::{Bytes, BytesMut};

use super::executor::{self, OUTSIDE};
use super::{clock, random};

use crate::base::lock;

/// The maximum number of bytes that are in transit or unread.
const WINDOW_BYTES: usize = 64 * 1024;

/// From one host to another.
type Path = (u32, u32);

/// The problems of the network on a path, each with its end time.
#[derive(Clone, Copy, Default, Debug)]
pub struct Trouble {
    /// Nothing arrives.
    pub cut_until_us: u64,
    /// Everything takes a long time.
    pub slow_until_us: u64,
}

thread_local! {
    static TROUBLES: RefCell<BTreeMap<Path, Trouble>> = RefCell::default();
}

/// Sets the problems of a path.
pub fn trouble(from: u32, to: u32, trouble: Trouble) {
    tracing::debug!(target: "ringlog::io::sim::wire", from, to, ?trouble, "the network has a problem");
    TROUBLES.with_borrow_mut(|all| all.insert((from, to), trouble));
}

/// The time until something sent now arrives.
pub fn travel_us(from: u32, to: u32) -> u64 {
    let now = clock::mono_us();
    let trouble = TROUBLES.with_borrow(|all| all.get(&(from, to)).copied());
    let trouble = trouble.unwrap_or_default();
    let delay = match trouble.slow_until_us > now {
        true => random::between(20_000, 1_500_000),
        false => delay_us(),
    };
    trouble.cut_until_us.saturating_sub(now) + delay
}

/// True if two hosts cannot reach each other.
pub fn is_cut(one: u32, other: u32) -> bool {
    let now = clock::mono_us();
    let is_cut =
        |path| TROUBLES.with_borrow(|all| all.get(&path).is_some_and(|it| it.cut_until_us > now));
    is_cut((one, other)) || is_cut((other, one))
}

/// One end of a connection.
#[derive(Debug)]
pub struct End {
    /// From this end to the other one.
    path: Path,
    incoming: Arc<Mutex<Stream>>,
    outgoing: Arc<Mutex<Stream>>,
}

/// One direction of a connection.
#[derive(Default, Debug)]
struct Stream {
    arrived: BytesMut,
    travelling: usize,
    /// The arrival time of the last bytes. Bytes never overtake earlier ones.
    last_due_us: u64,
    /// True if the sender has closed the connection and all of its bytes have arrived.
    has_ended: bool,
    is_reset: bool,
    /// True if the receiver has closed the connection.
    is_unread: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

/// Both ends of a new connection between two hosts.
pub fn connect(from: u32, to: u32) -> (End, End) {
    let (there, back) = (Arc::default(), Arc::default());
    let client = End {
        path: (from, to),
        incoming: Arc::clone(&back),
        outgoing: Arc::clone(&there),
    };
    let server = End {
        path: (to, from),
        incoming: there,
        outgoing: back,
    };
    (client, server)
}

/// The delay of a packet.
fn delay_us() -> u64 {
    match random::below(200) {
        0 => random::between(40_000, 900_000),
        1..5 => random::between(1_000, 40_000),
        _ => random::between(20, 400),
    }
}

/// Runs `event` on a stream after everything in transit has arrived.
fn deliver(
    (from, to): Path,
    stream: &Arc<Mutex<Stream>>,
    event: impl FnOnce(&mut Stream) + 'static,
) {
    let now = clock::mono_us();
    let due = (now + travel_us(from, to)).max(lock(stream).last_due_us);
    lock(stream).last_due_us = due;
    let stream = stream.clone();
    executor::after_in(OUTSIDE, due - now, move || {
        let mut stream = lock(&stream);
        event(&mut stream);
        stream.reader.take().into_iter().for_each(Waker::wake);
    });
}

impl End {
    /// Sends as many bytes as the window allows.
    pub fn poll_send(&self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let mut stream = lock(&self.outgoing);
        if stream.is_unread {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        let room = WINDOW_BYTES - stream.arrived.len() - stream.travelling;
        if room == 0 {
            stream.writer = Some(cx.waker().clone());
            return Poll::Pending;
        }
        let sent = bytes.len().min(room);
        stream.travelling += sent;
        drop(stream);
        let packet = bytes[..sent].to_vec();
        deliver(self.path, &self.outgoing, move |stream| {
            stream.travelling -= packet.len();
            if !stream.is_unread {
                stream.arrived.extend_from_slice(&packet);
            }
        });
        Poll::Ready(Ok(sent))
    }

    /// Receives some of the arrived bytes. An empty result is the end of the stream.
    pub fn poll_receive(&self, cx: &mut Context<'_>) -> Poll<io::Result<Bytes>> {
        let mut stream = lock(&self.incoming);
        if stream.is_reset {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        if stream.arrived.is_empty() && !stream.has_ended {
            stream.reader = Some(cx.waker().clone());
            return Poll::Pending;
        }
        let all = stream.arrived.len();
        let taken = match random::one_in(8) {
            true => random::below(all as u64 + 1).max(1).min(all as u64) as usize,
            false => all,
        };
        let bytes = stream.arrived.split_to(taken).freeze();
        stream.writer.take().into_iter().for_each(Waker::wake);
        Poll::Ready(Ok(bytes))
    }

    /// The other end reads the end of the stream after everything that was sent.
    pub fn end_sending(&self) {
        deliver(self.path, &self.outgoing, |stream| stream.has_ended = true);
    }

    /// Ready when the other end has closed the connection.
    pub fn poll_end(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut stream = lock(&self.incoming);
        if stream.has_ended || stream.is_reset {
            return Poll::Ready(());
        }
        stream.reader = Some(cx.waker().clone());
        Poll::Pending
    }
}

impl Drop for End {
    /// Closing a connection with unread bytes resets it, and the other end loses what it has not read.
    fn drop(&mut self) {
        let mut incoming = lock(&self.incoming);
        incoming.is_unread = true;
        incoming.writer.take().into_iter().for_each(Waker::wake);
        let resets = !incoming.arrived.is_empty() || incoming.travelling > 0;
        drop(incoming);
        deliver(self.path, &self.outgoing, move |stream| {
            stream.has_ended = true;
            stream.is_reset = resets;
        });
    }
}
