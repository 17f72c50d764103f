//! A connection between two brokers on which both send frames whenever they have some.

use std::io;
use std::task::{Context, Poll, ready};

use bytes::Bytes;

use crate::io::recv_buffer::RecvBuffer;
use crate::io::send_queue::SendQueue;
use crate::io::tls::Channel;
use crate::protocol::frame::{FrameSplitter, LENGTH_BYTES, frame_len};

pub(crate) struct Duplex {
    pub channel: Channel,
    pub unsent: SendQueue,
    received: RecvBuffer,
}

impl Duplex {
    pub(crate) fn new(channel: Channel) -> Duplex {
        Duplex {
            channel,
            unsent: SendQueue::new(),
            received: RecvBuffer::new(),
        }
    }

    /// Ready when the socket has taken everything.
    pub(crate) fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.unsent.is_empty() && !self.channel.has_unsent() {
            true => Poll::Ready(Ok(())),
            false => self.channel.poll_send(cx, &mut self.unsent),
        }
    }

    /// The next frame, without its length.
    pub(crate) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
        bytes_max: usize,
    ) -> Poll<io::Result<Bytes>> {
        let splitter = FrameSplitter::new(bytes_max);
        loop {
            let frame = self.received.next_frame(|bytes| frame_len(splitter, bytes));
            if let Some(frame) = frame.map_err(io::Error::other)? {
                return Poll::Ready(Ok(frame.slice(LENGTH_BYTES..)));
            }
            if ready!(self.channel.poll_recv(cx, &mut self.received))? == 0 {
                return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
            }
        }
    }
}
