//! The admin server: /metrics, /health/live and /health/ready. The number of connections and their duration are
//! bounded. Beyond the limit, a new connection replaces the oldest one. So idle or slow clients never block a health
//! probe.

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::serve::Listener;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Sleep, sleep};

use super::exposition::{self, Format};
use super::metrics::ShardMetrics;
use super::surveyor::Surveyor;
use crate::base::limits::{ADMIN_CONNECTION_MS_MAX, ADMIN_CONNECTIONS_MAX};
use crate::telemetry::Telemetry;

/// The pause between attempts to accept while the process has no free descriptor.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(100);

/// The data that the pages show.
#[derive(Clone, Debug)]
pub struct Pages {
    /// The metrics of all shards.
    pub metrics: Arc<[ShardMetrics]>,
    pub surveyor: Surveyor,
    /// The metrics that clients push.
    pub telemetry: Arc<Telemetry>,
    /// True while the broker serves clients.
    pub ready: Arc<AtomicBool>,
}

/// Serves the pages on its own thread until the process ends. The control thread may wait for the disk, but a broker
/// with a hanging disk must still answer health probes.
pub fn spawn(listener: std::net::TcpListener, pages: Pages) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let serve = async {
        let served = match TcpListener::from_std(listener) {
            Ok(listener) => serve(listener, pages).await,
            Err(error) => Err(error),
        };
        if let Err(error) = served {
            tracing::error!(
                %error,
                "the admin server stopped: metrics and health are unavailable until the broker restarts"
            );
        }
    };
    let thread = std::thread::Builder::new().name("admin".to_owned());
    thread.spawn(move || runtime.block_on(serve))?;
    Ok(())
}

async fn serve(listener: TcpListener, pages: Pages) -> io::Result<()> {
    let router = Router::new()
        .route("/metrics", get(metrics))
        .route("/health/live", get(|| async { "live\n" }))
        .route("/health/ready", get(ready))
        .with_state(pages);
    let listener = BoundedListener {
        listener,
        places: Arc::new(Semaphore::new(ADMIN_CONNECTIONS_MAX)),
        holders: VecDeque::new(),
    };
    axum::serve(listener, router).await
}

async fn metrics(State(pages): State<Pages>, headers: HeaderMap) -> impl IntoResponse {
    let accept = headers.get(header::ACCEPT).and_then(|it| it.to_str().ok());
    let format = Format::accepted(accept.unwrap_or_default());
    let findings = pages.surveyor.findings(pages.metrics.clone()).await;
    match exposition::page(&pages.metrics, findings, &pages.telemetry, format) {
        Ok(page) => Ok(([(header::CONTENT_TYPE, format.content_type())], page)),
        Err(_) => Err(StatusCode::INTERNAL_SERVER_ERROR),
    }
}

async fn ready(State(pages): State<Pages>) -> impl IntoResponse {
    match pages.ready.load(Ordering::Relaxed) {
        true => (StatusCode::OK, "ready\n"),
        false => (StatusCode::SERVICE_UNAVAILABLE, "not ready\n"),
    }
}

/// Accepts every connection, and ends the oldest when too many are open.
struct BoundedListener {
    listener: TcpListener,
    places: Arc<Semaphore>,
    /// The channels that ask connections to end, oldest first. Some may have ended already.
    holders: VecDeque<oneshot::Sender<()>>,
}

impl BoundedListener {
    /// A place for an accepted connection. While the oldest connection ends, the places are exceeded by one.
    async fn place(&mut self) -> (OwnedSemaphorePermit, oneshot::Receiver<()>) {
        self.holders.retain(|holder| !holder.is_closed());
        if self.places.available_permits() == 0
            && let Some(oldest) = self.holders.pop_front()
        {
            // If the connection ends by itself at the same time, the result is the same.
            let _ = oldest.send(());
        }
        let place = self.places.clone().acquire_owned().await;
        let (holder, needed) = oneshot::channel();
        self.holders.push_back(holder);
        (place.expect("the semaphore is never closed"), needed)
    }
}

impl Listener for BoundedListener {
    type Io = BoundedStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (BoundedStream, SocketAddr) {
        loop {
            match self.listener.accept().await {
                Ok((stream, peer)) => {
                    let (place, needed) = self.place().await;
                    let stream = BoundedStream {
                        stream,
                        deadline: Box::pin(sleep(Duration::from_millis(ADMIN_CONNECTION_MS_MAX))),
                        needed,
                        is_over: false,
                        _place: place,
                    };
                    return (stream, peer);
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot accept an admin connection");
                    sleep(EXHAUSTED_PAUSE).await;
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// A connection that ends at its deadline, or when a newer one needs its place.
struct BoundedStream {
    stream: TcpStream,
    deadline: Pin<Box<Sleep>>,
    needed: oneshot::Receiver<()>,
    is_over: bool,
    _place: OwnedSemaphorePermit,
}

impl BoundedStream {
    fn check_end(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        // A finished channel must not be polled again.
        self.is_over = self.is_over
            || self.deadline.as_mut().poll(cx).is_ready()
            || Pin::new(&mut self.needed).poll(cx).is_ready();
        match self.is_over {
            true => Err(io::ErrorKind::TimedOut.into()),
            false => Ok(()),
        }
    }
}

impl AsyncRead for BoundedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check_end(cx)?;
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for BoundedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check_end(cx)?;
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpStream;

    use super::*;

    #[test]
    fn idle_connections_keep_no_probe_waiting() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let pages = Pages {
            metrics: Arc::from([ShardMetrics::default()]),
            surveyor: Surveyor::default(),
            telemetry: Arc::default(),
            ready: Arc::new(AtomicBool::new(true)),
        };
        spawn(listener, pages).unwrap();
        let open = || TcpStream::connect(address).unwrap();
        let mut idle: Vec<TcpStream> = (0..ADMIN_CONNECTIONS_MAX).map(|_| open()).collect();
        for begun in idle.iter_mut().step_by(2) {
            begun.write_all(b"GET /metrics HTTP/1.1\r\nHost:").unwrap();
        }
        for _ in 0..3 {
            let mut probe = open();
            let limit = Duration::from_millis(ADMIN_CONNECTION_MS_MAX / 3);
            probe.set_read_timeout(Some(limit)).unwrap();
            let request = b"GET /health/live HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
            probe.write_all(request).unwrap();
            let mut answer = String::new();
            probe.read_to_string(&mut answer).unwrap();
            assert!(answer.ends_with("\r\n\r\nlive\n"), "{answer}");
        }
        // The newest connection is still open.
        let last = idle.last_mut().unwrap();
        last.set_read_timeout(Some(Duration::from_millis(10)))
            .unwrap();
        let waits = last.read(&mut [0]).unwrap_err().kind();
        assert_eq!(waits, io::ErrorKind::WouldBlock);
    }
}
