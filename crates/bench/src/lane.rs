//! A connection under load: one task and one descriptor. It drives a [`Session`] with several requests in flight.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf, Bytes};
use ringlog_client::session::{Answer, Fault, Session};
use ringlog_client::{ANSWER_BYTES_MAX, Client, ClientError};

use crate::base::MonoMs;
use crate::error::BenchError;
use crate::io::clock;
use crate::io::executor::give_way;
use crate::io::recv_buffer::RecvBuffer;
use crate::io::send_queue::{Piece, SendQueue};
use crate::io::tls::Channel;
use crate::protocol::frame::{FrameSplitter, LENGTH_BYTES, frame_len};
use crate::timers::Timers;

/// The number of steps of a connection before others on its core get their turn.
const TURNS_PER_POLL: usize = 32;

/// The maximum number of bytes that wait for the socket. Beyond it, the connection creates no more requests.
const UNSENT_BYTES_MAX: u64 = 1 << 20;

/// The work of a connection.
pub trait Work {
    /// The next step. The lane has room for a request, which `session` must encode.
    fn next(&mut self, now_us: u64, session: &mut Session) -> Result<Next, Fault>;

    /// Handles the response to the oldest request in flight, which was sent at `sent_us`. Fails if it is malformed.
    fn answered(&mut self, answer: &Answer, sent_us: u64, now_us: u64) -> Result<(), Fault>;
}

pub fn unasked_partition() -> Fault {
    Fault::Protocol("a partition that was not asked for".to_owned())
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
    let (socket, session) = client.into_channel()?;
    let mut lane = Lane {
        socket,
        session,
        work,
        bounds,
        timers,
        received: RecvBuffer::new(),
        unsent: SendQueue::new(),
        in_flight: VecDeque::new(),
        is_logging_in: false,
        sent_some_us: 0,
        wait_until_us: None,
        woken_at_us: None,
        is_done: false,
    };
    let ended = poll_fn(|cx| lane.poll(cx)).await;
    Ok(ended.map_err(|fault| ClientError::of(fault, &address, &lane.session, bounds.timeout))?)
}

struct Lane<W> {
    work: W,
    bounds: Bounds,
    timers: Rc<Timers>,
    socket: Channel,
    session: Session,
    received: RecvBuffer,
    unsent: SendQueue,
    /// The times at which the requests in flight were sent.
    in_flight: VecDeque<u64>,
    /// True if the request in flight is a step of a login.
    is_logging_in: bool,
    /// The last time that the socket accepted bytes, or had none to send.
    sent_some_us: u64,
    wait_until_us: Option<u64>,
    /// The deadline that is set.
    woken_at_us: Option<u64>,
    is_done: bool,
}

impl<W: Work> Lane<W> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Fault>> {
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

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Result<bool, Fault> {
        let splitter = FrameSplitter::new(ANSWER_BYTES_MAX);
        let frame = self.received.next_frame(|bytes| frame_len(splitter, bytes));
        if let Some(frame) = frame.map_err(|why| Fault::Protocol(why.to_string()))? {
            self.take_answer(frame)?;
            return Ok(true);
        }
        match self.socket.poll_recv(cx, &mut self.received)? {
            Poll::Ready(0) => Err(Fault::Io(io::ErrorKind::UnexpectedEof.into())),
            received => Ok(received.is_ready()),
        }
    }

    fn take_answer(&mut self, mut frame: Bytes) -> Result<(), Fault> {
        let now_us = clock::mono_us();
        frame.advance(LENGTH_BYTES);
        let answer = self.session.answer(frame)?;
        let sent_us = self
            .in_flight
            .pop_front()
            .expect("the session had a request open");
        if self.is_logging_in {
            return self.log_in(Some(&answer), now_us);
        }
        self.work.answered(&answer, sent_us, now_us)
    }

    /// Takes the next step to renew the login.
    fn log_in(&mut self, answer: Option<&Answer>, now_us: u64) -> Result<(), Fault> {
        let frame = self.session.prepare(answer, MonoMs(now_us / 1000))?;
        self.is_logging_in = frame.is_some();
        if let Some(frame) = frame {
            self.queue(vec![Piece::Vec(frame)], true, now_us);
        }
        Ok(())
    }

    /// Sends requests as long as they are due and the lane has room for them.
    fn make_requests(&mut self) -> Result<bool, Fault> {
        let mut progress = false;
        while !self.is_done
            && self.in_flight.len() < self.bounds.window
            && self.unsent.len_bytes() < UNSENT_BYTES_MAX
        {
            let now_us = clock::mono_us();
            self.wait_until_us = None;
            if !self.session.is_ready(MonoMs(now_us / 1000)) {
                // A login has the connection to itself.
                if self.in_flight.is_empty() {
                    self.log_in(None, now_us)?;
                    progress = true;
                }
                break;
            }
            match self.work.next(now_us, &mut self.session)? {
                Next::Send {
                    pieces,
                    is_answered,
                } => self.queue(pieces, is_answered, now_us),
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

    fn queue(&mut self, pieces: Vec<Piece>, is_answered: bool, now_us: u64) {
        if self.unsent.is_empty() {
            self.sent_some_us = now_us;
        }
        self.unsent.push_all(pieces);
        if is_answered {
            self.in_flight.push_back(now_us);
        }
    }

    fn has_sent_all(&self) -> bool {
        self.unsent.is_empty() && !self.socket.has_unsent()
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> Result<bool, Fault> {
        let before = self.unsent.len_bytes();
        if self.has_sent_all() {
            return Ok(false);
        }
        let sent = self.socket.poll_send(cx, &mut self.unsent);
        if self.unsent.len_bytes() < before {
            self.sent_some_us = clock::mono_us();
        }
        Ok(sent?.is_ready())
    }

    /// Waits until bytes arrive or a deadline passes. Ready if the broker takes too long.
    fn wait(&mut self, cx: &mut Context<'_>) -> Poll<Fault> {
        let now_us = clock::mono_us();
        let timeout_us = self.bounds.timeout.as_micros() as u64;
        let oldest_us = self.in_flight.front().copied();
        let unsent_us = (!self.has_sent_all()).then_some(self.sent_some_us);
        let too_late = oldest_us
            .into_iter()
            .chain(unsent_us)
            .min()
            .map(|since| since + timeout_us);
        if too_late.is_some_and(|at_us| at_us <= now_us) {
            return Poll::Ready(Fault::Io(io::ErrorKind::TimedOut.into()));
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
}
