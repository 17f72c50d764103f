//! The HTTP server. It accepts connections, performs TLS handshakes, enforces the connection limits, and passes each request
//! to a service. The admin port uses an axum router as its service, and the registry and the proxy use the module `rest`.
//!
//! The server adds an [`Origin`] to each request, from which the service authenticates the [`Caller`](crate::gate::Caller).

pub mod budget;
mod connections;
pub(crate) mod receipt;
mod stall;

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::{Body, Incoming};
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::client::AnyError;
use crate::fault::{self, Fault};
use crate::gate::{Gate, Origin};
use crate::io::memory;
use crate::limits::{ARRIVAL_MAX, EXHAUSTED_PAUSE, IDLE_MAX, STALL_MAX};
use budget::Budget;
use connections::Activity;
pub use connections::OpenConnections;
use receipt::Outbox;
use stall::Watched;

/// The first byte of every TLS connection.
const TLS_HANDSHAKE: u8 = 22;

/// Whether the clients of a socket use TLS.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TlsMode {
    Disabled,
    /// The first byte of a connection decides. Health probes need this, because they often lack the certificate.
    Optional,
    Required,
}

pub struct ConnectionLimits {
    /// Above this number, a new connection replaces the one whose last request is the oldest. So idle or slow clients never lock
    /// others out.
    pub connections_max: usize,
    /// The size of the request line and the headers.
    pub head_bytes_max: usize,
    /// The longest duration of a connection. It accepts requests only during the first half of that time.
    pub lifetime: Option<Duration>,
    /// A client that stops reading its response is disconnected sooner while this budget is exhausted.
    pub budget: Option<Arc<Budget>>,
}

/// A service, with the settings that all its sockets share.
pub struct HttpServer<S> {
    pub service: S,
    pub gate: Arc<Gate>,
    pub limits: ConnectionLimits,
    pub connections: Arc<OpenConnections>,
}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

impl<S, B> HttpServer<S>
where
    S: Service<Request<Incoming>, Response = Response<B>, Error = Infallible, Future: Send>,
    S: Send + Sync + 'static,
    B: Body<Data: Send, Error: Into<AnyError>> + Send + 'static,
{
    /// Accepts connections until the future is dropped. Open connections then continue.
    pub async fn listen(self: Arc<Self>, listener: TcpListener, tls: TlsMode) -> Infallible {
        loop {
            match listener.accept().await {
                Ok((socket, peer)) => {
                    let serve = |activity| self.clone().serve(socket, peer, tls, activity);
                    let connections = &self.connections;
                    connections.admit(self.limits.connections_max, serve).await;
                }
                Err(error) => {
                    tracing::debug!(target: "ringlog::control::web", %error, "cannot accept an HTTP connection");
                    sleep(EXHAUSTED_PAUSE).await;
                }
            }
        }
    }

    async fn serve(
        self: Arc<Self>,
        socket: TcpStream,
        peer: SocketAddr,
        tls: TlsMode,
        activity: Activity,
    ) {
        let accepted = Instant::now();
        let mut origin = Origin {
            gate: self.gate.clone(),
            address: peer,
            is_encrypted: false,
            certificate: None,
            last_login: Arc::default(),
        };
        let outbox = Outbox::of(socket.as_raw_fd());
        let Ok(Ok(mut stream)) = timeout(ARRIVAL_MAX, secure(socket, tls, &mut origin)).await
        else {
            return;
        };
        if let Some(budget) = &self.limits.budget {
            stream = Box::new(Watched::new(
                stream,
                STALL_MAX,
                budget.clone(),
                outbox.clone(),
            ));
        }
        let service = service_fn(|mut request: Request<Incoming>| {
            activity.note_request();
            request.extensions_mut().insert(origin.clone());
            request.extensions_mut().insert(outbox.clone());
            self.service.call(request)
        });
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(IDLE_MAX)
            .max_buf_size(self.limits.head_bytes_max)
            .serve_connection(TokioIo::new(stream), service);
        let mut connection = pin!(connection);
        // The errors of a connection are the client's: it has left, or has sent something other than HTTP.
        let Some(lifetime) = self.limits.lifetime else {
            let _ = connection.await;
            return;
        };
        // A browser repeats a request whose connection breaks, even a write. So the last request must have time to complete.
        if timeout_at(accepted + lifetime / 2, connection.as_mut())
            .await
            .is_err()
        {
            connection.as_mut().graceful_shutdown();
            let _ = timeout_at(accepted + lifetime, connection).await;
        }
    }
}

/// Sets the socket options, and performs the TLS handshake if there is one.
async fn secure(
    socket: TcpStream,
    mode: TlsMode,
    origin: &mut Origin,
) -> io::Result<Box<dyn Stream>> {
    socket.set_nodelay(true)?;
    // The kernel charges unsent bytes to the control group. Some sandboxes lack the option.
    if let Some(limit) = memory::allowed_bytes() {
        let _ = SockRef::from(&socket).set_tcp_notsent_lowat(memory::socket_unsent_bytes(limit));
    }
    if mode == TlsMode::Disabled {
        return Ok(Box::new(socket));
    }
    let mut first = [0];
    socket.peek(&mut first).await?;
    if first == [TLS_HANDSHAKE]
        && let Some(tls) = origin.gate.tls()
    {
        return Ok(Box::new(origin.shake_hands(tls, socket).await?));
    }
    if mode == TlsMode::Required {
        reject_plaintext(socket).await?;
        return Err(io::ErrorKind::InvalidData.into());
    }
    Ok(Box::new(socket))
}

async fn reject_plaintext(mut socket: TcpStream) -> io::Result<()> {
    let body = Fault::new(fault::MALFORMED, "This port needs https").body();
    let response = format!(
        "HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    socket.write_all(response.as_bytes()).await?;
    // Closing a socket with unread bytes would reset it, and the client could lose the response.
    socket.shutdown().await?;
    tokio::io::copy(&mut socket, &mut tokio::io::sink()).await?;
    Ok(())
}

/// Builds a runtime whose threads for blocking work never exit, and starts the first of them. tokio panics if it has no such
/// thread and cannot start one, as at a limit of processes.
pub fn runtime(builder: &mut Builder) -> io::Result<Runtime> {
    let runtime = builder
        .thread_stack_size(ringlog_schemas::limits::STACK_BYTES)
        .thread_keep_alive(Duration::from_secs(u32::MAX.into()))
        .build()?;
    drop(runtime.spawn_blocking(|| {}));
    Ok(runtime)
}
