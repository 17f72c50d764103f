//! Closes a connection whose client stops reading its response. The response would otherwise hold its memory forever. The same
//! wrapper reports the events of the connection to its [`Outbox`].

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, sleep, timeout};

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
    linger: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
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
        }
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
        if self.linger.is_none() && !self.outbox.is_waiting() {
            self.outbox.close();
            let ended = Pin::new(&mut self.stream).poll_shutdown(cx);
            return self.watch(cx, ended);
        }
        // Only the way in which the client closes shows whether it has read the response. TLS must not send its closure alert, because
        // most clients would leave it unread, and so reset the connection. They know the length of the response.
        let (outbox, limit) = (self.outbox.clone(), self.limit);
        let linger = self.linger.get_or_insert_with(|| {
            Box::pin(async move {
                outbox.shut_down();
                let end = Instant::now() + limit;
                while outbox.is_waiting() && Instant::now() < end {
                    sleep(RECEIPT_LINGER).await;
                }
                outbox.close();
            })
        });
        linger.as_mut().poll(cx).map(Ok)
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
