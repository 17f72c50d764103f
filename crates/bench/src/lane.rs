//! A connection under load: one task and one descriptor. It keeps several requests in flight, and responses arrive in
//! their order.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;

use crate::error::BenchError;
use crate::io::clock;
use crate::io::executor::give_way;
use crate::io::recv_buffer::RecvBuffer;
use crate::io::send_queue::{Piece, SendQueue};
use crate::io::tls::Channel;
use crate::net::client::{ANSWER_BYTES_MAX, Client, ClientError};
use crate::protocol::frame::{FrameSplitter, LENGTH_BYTES, frame_len};
use crate::protocol::{ApiKey, Reader, decode_response_header};
use crate::timers::Timers;

/// The number of steps of a connection before others on its core get their turn.
const TURNS_PER_POLL: usize = 32;

/// The maximum number of bytes that wait for the socket. Beyond it, the connection creates no more requests.
const UNSENT_BYTES_MAX: u64 = 1 << 20;

/// The work of a connection.
pub trait Work {
    /// The API and the version of its requests.
    fn api(&self) -> (ApiKey, i16);

    /// The next step. The lane has room for a request, which must have this correlation id.
    fn next(&mut self, now_us: u64, correlation_id: i32) -> Result<Next, String>;

    /// Handles the body of the response to the oldest request in flight, which was sent at `sent_us`. Fails if the
    /// response is malformed.
    fn answered(&mut self, body: &[u8], sent_us: u64, now_us: u64) -> Result<(), String>;
}

/// The next step of a connection.
#[derive(Debug)]
pub enum Next {
    Send {
        pieces: Vec<Piece>,
        /// True if the request has a response.
        is_answered: bool,
    },
    /// Wait until this time, or until a response arrives.
    Wait(u64),
    /// Wait until a response arrives.
    Await,
    /// Send nothing more. Only wait for the responses in flight.
    Done,
}

/// The limits of a connection under load.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// The maximum number of requests in flight.
    pub window: usize,
    /// The time limit for responses.
    pub timeout: Duration,
}

/// Uses a connection until its work is done.
pub async fn run<W: Work>(
    client: Client,
    work: W,
    bounds: Bounds,
    timers: Rc<Timers>,
) -> Result<(), BenchError> {
    let address = client.address().to_owned();
    let mut lane = Lane {
        socket: client.into_channel()?,
        work,
        bounds,
        timers,
        address,
        received: RecvBuffer::new(),
        unsent: SendQueue::new(),
        in_flight: VecDeque::new(),
        correlation_id: 0,
        sent_some_us: 0,
        wait_until_us: None,
        woken_at_us: None,
        is_done: false,
    };
    poll_fn(|cx| lane.poll(cx)).await
}

struct Lane<W> {
    work: W,
    bounds: Bounds,
    timers: Rc<Timers>,
    address: String,
    socket: Channel,
    received: RecvBuffer,
    unsent: SendQueue,
    in_flight: VecDeque<InFlight>,
    correlation_id: i32,
    /// The last time that the socket accepted bytes, or had none to send.
    sent_some_us: u64,
    wait_until_us: Option<u64>,
    /// The deadline that is set.
    woken_at_us: Option<u64>,
    is_done: bool,
}

struct InFlight {
    correlation_id: i32,
    sent_us: u64,
}

impl<W: Work> Lane<W> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BenchError>> {
        for _ in 0..TURNS_PER_POLL {
            let mut progress = self.poll_receive(cx)?;
            progress |= self.make_requests()?;
            progress |= self.poll_send(cx)?;
            if self.is_done && self.in_flight.is_empty() && self.has_sent_all() {
                return Poll::Ready(Ok(()));
            }
            if !progress {
                return self.wait(cx).map(Err);
            }
        }
        give_way(cx);
        Poll::Pending
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Result<bool, BenchError> {
        if let Some(frame) = self
            .received
            .next_frame(|bytes| frame_len(FrameSplitter::new(ANSWER_BYTES_MAX), bytes))
            .map_err(|why| self.wrong(why))?
        {
            self.take_answer(&frame)?;
            return Ok(true);
        }
        match self.socket.poll_recv(cx, &mut self.received) {
            Poll::Pending => Ok(false),
            Poll::Ready(Ok(0)) => Err(self.lost(io::Error::other("the broker closed it"))),
            Poll::Ready(Ok(_)) => Ok(true),
            Poll::Ready(Err(why)) => Err(self.lost(why)),
        }
    }

    fn take_answer(&mut self, frame: &Bytes) -> Result<(), BenchError> {
        let now_us = clock::mono_us();
        let (api, version) = self.work.api();
        let mut reader = Reader::new(frame.get(LENGTH_BYTES..).unwrap_or_default());
        let id =
            decode_response_header(&mut reader, api, version).map_err(|why| self.wrong(why))?;
        match self.in_flight.pop_front() {
            Some(request) if request.correlation_id == id => {
                let answered = self.work.answered(reader.rest(), request.sent_us, now_us);
                answered.map_err(|why| self.wrong(why))
            }
            Some(request) => {
                let expected = request.correlation_id;
                Err(self.wrong(format!("correlation id {id}, not {expected}")))
            }
            None => Err(self.wrong("nothing was asked")),
        }
    }

    /// Sends requests as long as they are due and the lane has room for them.
    fn make_requests(&mut self) -> Result<bool, BenchError> {
        let mut progress = false;
        while !self.is_done
            && self.in_flight.len() < self.bounds.window
            && self.unsent.len_bytes() < UNSENT_BYTES_MAX
        {
            let now_us = clock::mono_us();
            self.wait_until_us = None;
            let next = self.work.next(now_us, self.correlation_id);
            match next.map_err(|why| self.wrong(why))? {
                Next::Send {
                    pieces,
                    is_answered,
                } => {
                    if self.unsent.is_empty() {
                        self.sent_some_us = now_us;
                    }
                    pieces.into_iter().for_each(|piece| self.unsent.push(piece));
                    if is_answered {
                        self.in_flight.push_back(InFlight {
                            correlation_id: self.correlation_id,
                            sent_us: now_us,
                        });
                    }
                    self.correlation_id = self.correlation_id.wrapping_add(1);
                }
                Next::Wait(until_us) => {
                    self.wait_until_us = Some(until_us);
                    break;
                }
                Next::Await => break,
                Next::Done => self.is_done = true,
            }
            progress = true;
        }
        Ok(progress)
    }

    fn has_sent_all(&self) -> bool {
        self.unsent.is_empty() && !self.socket.has_unsent()
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> Result<bool, BenchError> {
        let before = self.unsent.len_bytes();
        if self.has_sent_all() {
            return Ok(false);
        }
        let sent = self.socket.poll_send(cx, &mut self.unsent);
        if self.unsent.len_bytes() < before {
            self.sent_some_us = clock::mono_us();
        }
        match sent {
            Poll::Pending => Ok(false),
            Poll::Ready(Ok(())) => Ok(true),
            Poll::Ready(Err(why)) => Err(self.lost(why)),
        }
    }

    /// Waits until bytes arrive or a deadline passes. Ready if the broker takes too long.
    fn wait(&mut self, cx: &mut Context<'_>) -> Poll<BenchError> {
        let now_us = clock::mono_us();
        let timeout_us = self.bounds.timeout.as_micros() as u64;
        let oldest_us = self.in_flight.front().map(|request| request.sent_us);
        let unsent_us = (!self.has_sent_all()).then_some(self.sent_some_us);
        let too_late = oldest_us
            .into_iter()
            .chain(unsent_us)
            .min()
            .map(|since| since + timeout_us);
        if too_late.is_some_and(|at_us| at_us <= now_us) {
            let slow = ClientError::Slow {
                address: self.address.clone(),
                what: self.work.api().0.spec().name,
                seconds: self.bounds.timeout.as_secs(),
            };
            return Poll::Ready(slow.into());
        }
        let Some(deadline) = self.wait_until_us.into_iter().chain(too_late).min() else {
            return Poll::Pending;
        };
        // A timer for an earlier time fires and is then set again. This is rare, since most waits end with a
        // response.
        if self
            .woken_at_us
            .is_none_or(|at_us| at_us <= now_us || deadline < at_us)
        {
            self.woken_at_us = Some(deadline);
            self.timers.wake_at(deadline, cx.waker().clone());
        }
        Poll::Pending
    }

    fn wrong(&self, why: impl ToString) -> BenchError {
        ClientError::Protocol {
            address: self.address.clone(),
            what: self.work.api().0.spec().name,
            why: why.to_string(),
        }
        .into()
    }

    fn lost(&self, why: io::Error) -> BenchError {
        ClientError::Lost {
            address: self.address.clone(),
            what: self.work.api().0.spec().name,
            why,
        }
        .into()
    }
}
