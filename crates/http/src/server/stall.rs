//! Closes a connection whose client stops reading its response. The response would otherwise hold its memory forever. The same
//! wrapper reports the events of the connection to its [`Outbox`].

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep, timeout};

use super::Stream;
use super::budget::Budget;
use super::receipt::Outbox;
use crate::limits::{RECEIPT_LINGER, SHORTAGE_RESPONSE_MAX, SHORTAGE_STALL_MAX};

pub(super) struct Watched {
    stream: Box<dyn Stream>,
    limit: Duration,
    /// Runs while a write waits.
    stall: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
    /// When the current response first had to wait.
    blocked_since: Option<Instant>,
    budget: Arc<Budget>,
    outbox: Outbox,
    /// Runs while the shutdown waits for the client.
    linger: Option<Pin<Box<Sleep>>>,
    shut_down_at: Option<Instant>,
}

impl Watched {
    pub(super) fn new(
        stream: Box<dyn Stream>,
        limit: Duration,
        budget: Arc<Budget>,
        outbox: Outbox,
    ) -> Watched {
        Watched {
            stream,
            limit,
            stall: None,
            blocked_since: None,
            budget,
            outbox,
            linger: None,
            shut_down_at: None,
        }
    }

    fn poll_linger(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let linger = (self.linger).get_or_insert_with(|| Box::pin(sleep(RECEIPT_LINGER)));
        ready!(linger.as_mut().poll(cx));
        self.linger = None;
        Poll::Ready(())
    }

    fn watch<T>(
        &mut self,
        cx: &mut Context<'_>,
        written: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.stall = None;
            return written;
        }
        let stall = self.stall.get_or_insert_with(|| {
            let age = self
                .blocked_since
                .get_or_insert_with(Instant::now)
                .elapsed();
            let grace = SHORTAGE_STALL_MAX.min(SHORTAGE_RESPONSE_MAX.saturating_sub(age));
            let (limit, budget) = (self.limit, self.budget.clone());
            Box::pin(async move {
                let _ = timeout(limit, budget.shortage_after(grace)).await;
            })
        });
        ready!(stall.as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        self.outbox.close();
    }
}

impl AsyncRead for Watched {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, buf));
        self.outbox.review();
        Poll::Ready(read)
    }
}

impl AsyncWrite for Watched {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(cx, bufs);
        self.watch(cx, written)
    }

    /// Otherwise hyper copies a body, and the copy is not charged.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // A socket is always flushed, so that is no sign of progress.
        match Pin::new(&mut self.stream).poll_flush(cx) {
            Poll::Pending => self.watch(cx, Poll::Pending),
            flushed => {
                // hyper flushes only after it has written all that it has.
                self.blocked_since = None;
                if matches!(flushed, Poll::Ready(Ok(()))) {
                    self.outbox.note_flushed();
                }
                flushed
            }
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.shut_down_at.is_none() {
            // A client that sends anything now has ended its side, or has no answer to expect.
            let mut byte = [0];
            let mut byte = ReadBuf::new(&mut byte);
            if self.outbox.is_waiting() && self.as_mut().poll_read(cx, &mut byte).is_pending() {
                ready!(self.poll_linger(cx));
            }
            self.outbox.note_shutdown();
            let ended = Pin::new(&mut self.stream).poll_shutdown(cx);
            ready!(self.watch(cx, ended))?;
            self.shut_down_at = Some(Instant::now());
        }
        let is_patient = self
            .shut_down_at
            .is_some_and(|it| it.elapsed() < self.limit);
        while is_patient && self.outbox.is_waiting() {
            ready!(self.poll_linger(cx));
        }
        self.outbox.close();
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
#[tokio::test]
async fn a_write_fails_only_if_the_client_takes_nothing() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    let (near, mut far) = tokio::io::duplex(4);
    let (mut near, mut taken) = (
        Watched::new(
            Box::new(near),
            Duration::from_millis(1),
            Budget::new(0),
            Outbox::of(-1),
        ),
        [0; 64],
    );
    let (written, read) = tokio::join!(near.write_all(&[7; 64]), far.read_exact(&mut taken));
    assert_eq!(
        (written.ok(), read.ok(), taken),
        (Some(()), Some(64), [7; 64])
    );
    let stalled = near.write_all(&[7; 64]).await.unwrap_err();
    assert_eq!(stalled.kind(), io::ErrorKind::TimedOut);
}
