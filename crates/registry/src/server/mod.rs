//! The HTTP server of the registry and of the proxy: one thread, with the certificate and the logins of one of the broker's
//! listeners. Unlike on the admin port, connections stay, because clients of these interfaces keep them in pools.

mod body;
mod browsers;
mod budget;
mod stall;

use std::collections::HashMap;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hyper::body::Incoming;
use hyper::header::{
    CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue, X_CONTENT_TYPE_OPTIONS,
};
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use ringlog_io::io::memory;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Handle};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::admin::gate::{Caller, Denied, Gate, Origin, challenges};
use crate::admin::web::{EXHAUSTED_PAUSE, TLS_HANDSHAKE};
use crate::fault::{self, Fault, Result};
use crate::limits::{ARRIVAL_MAX, HEAD_BYTES_MAX, HELD_BYTES_MAX, IDLE_MAX, STALL_MAX};
use crate::node::services::Figure;
pub use body::{Arriving, Payload};
#[doc(hidden)]
pub use budget::{Budget, Charge, Purpose};
use stall::Watched;

/// Other values of `Content-Encoding` are ignored: some clients name their character set there.
const COMPRESSIONS: [&str; 4] = ["br", "deflate", "gzip", "zstd"];

pub type Answering = Pin<Box<dyn Future<Output = Result<Answer>> + Send>>;

pub trait Handler: Send + Sync {
    /// The type of errors, and of other answers unless they have their own.
    fn content_type(&self) -> &'static str;

    /// The memory that a request needs for each byte of its body.
    #[doc(hidden)]
    fn body_weight(&self) -> usize {
        1
    }

    fn handle(self: Arc<Self>, exchange: Exchange) -> Answering;
}

/// A request whose caller has logged in, if the port asks for that.
pub struct Exchange {
    pub head: Parts,
    pub body: Arriving,
    pub caller: Caller,
}

impl Exchange {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }

    /// The type of the body, in lower case and without parameters.
    pub fn content_type(&self) -> String {
        self.header("content-type")
            .and_then(|it| it.split(';').next())
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase()
    }
}

pub struct Answer {
    pub status: u16,
    pub content_type: Option<&'static str>,
    pub payload: Payload,
}

impl Answer {
    /// Without a body, the status is 204.
    pub fn of(body: String) -> Answer {
        Answer {
            status: if body.is_empty() { 204 } else { 200 },
            content_type: None,
            payload: Payload::Whole(body.into()),
        }
    }
}

/// The sockets of a server, each with whether it has TLS, and their protection.
pub struct Port {
    pub sockets: Vec<(std::net::TcpListener, bool)>,
    pub gate: Gate,
    pub connections_max: usize,
}

pub struct Server {
    name: &'static str,
    runtime: Handle,
    budget: Arc<Budget>,
    connections: Mutex<HashMap<u64, Arc<Connection>>>,
    /// Counts connections and requests, which puts them in order.
    events: AtomicU64,
    /// By the first digit of the status.
    answers: [AtomicU64; 6],
}

#[derive(Default)]
struct Connection {
    last_event: AtomicU64,
    evicted: Notify,
}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

impl Server {
    /// Starts the thread, which runs until the process ends.
    pub fn start(name: &'static str) -> io::Result<Arc<Server>> {
        Server::start_within(name, Budget::new(Budget::share_bytes().min(HELD_BYTES_MAX)))
    }

    #[doc(hidden)]
    pub fn start_within(name: &'static str, budget: Arc<Budget>) -> io::Result<Arc<Server>> {
        let runtime = crate::admin::web::prepare(Builder::new_current_thread().thread_name(name))?;
        let server = Server {
            name,
            runtime: runtime.handle().clone(),
            budget,
            connections: Mutex::default(),
            events: AtomicU64::default(),
            answers: Default::default(),
        };
        std::thread::Builder::new()
            .name(name.to_owned())
            .spawn(move || runtime.block_on(std::future::pending::<()>()))?;
        Ok(Arc::new(server))
    }

    /// Runs a task on the server's thread.
    pub fn spawn(&self, task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        drop(self.runtime.spawn(task));
    }

    /// Blocks a thread that is not the server's until a future of the server is done.
    pub fn wait_for<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    pub fn open(self: &Arc<Self>, port: Port, handler: Arc<dyn Handler>) -> io::Result<()> {
        let (gate, _on_runtime) = (Arc::new(port.gate), self.runtime.enter());
        for (socket, has_tls) in port.sockets {
            socket.set_nonblocking(true)?;
            let (listener, server, gate, handler) = (
                TcpListener::from_std(socket)?,
                self.clone(),
                gate.clone(),
                handler.clone(),
            );
            self.spawn(Box::pin(async move {
                loop {
                    match listener.accept().await {
                        Ok((stream, peer)) => server.admit(
                            stream,
                            origin(&gate, peer, has_tls),
                            &handler,
                            port.connections_max.min(Budget::connections_max()),
                        ),
                        Err(_) => sleep(EXHAUSTED_PAUSE).await,
                    }
                }
            }));
        }
        Ok(())
    }

    /// Beyond the limit, the connection that has been silent for longest makes room. So idle clients lock nobody out.
    fn admit(
        self: &Arc<Self>,
        stream: TcpStream,
        origin: Origin,
        handler: &Arc<dyn Handler>,
        connections_max: usize,
    ) {
        let (number, connection) = (
            self.events.fetch_add(1, Relaxed),
            Arc::<Connection>::default(),
        );
        connection.last_event.store(number, Relaxed);
        let mut all = self.connections();
        if all.len() >= connections_max
            && let Some((&oldest, _)) = all.iter().min_by_key(|it| it.1.last_event.load(Relaxed))
        {
            all.remove(&oldest).inspect(|it| it.evicted.notify_one());
        }
        all.insert(number, connection.clone());
        let (server, handler) = (self.clone(), handler.clone());
        self.spawn(Box::pin(async move {
            tokio::select! {
                _ = server.serve(stream, origin, &connection, handler) => {}
                () = connection.evicted.notified() => {}
            }
            server.connections().remove(&number);
        }));
    }

    async fn serve(
        self: &Arc<Self>,
        stream: TcpStream,
        mut origin: Origin,
        connection: &Arc<Connection>,
        handler: Arc<dyn Handler>,
    ) -> io::Result<()> {
        let stream = timeout(ARRIVAL_MAX, secure(stream, &mut origin)).await??;
        let (server, connection) = (self.clone(), connection.clone());
        let service = service_fn(move |request| {
            connection
                .last_event
                .store(server.events.fetch_add(1, Relaxed), Relaxed);
            server
                .clone()
                .answer(request, origin.clone(), handler.clone())
        });
        let mut builder = http1::Builder::new();
        builder
            .timer(TokioTimer::new())
            .header_read_timeout(IDLE_MAX)
            .max_buf_size(HEAD_BYTES_MAX);
        builder
            .serve_connection(
                TokioIo::new(Watched::new(stream, STALL_MAX, self.budget.clone())),
                service,
            )
            .await
            .map_err(io::Error::other)
    }

    async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        origin: Origin,
        handler: Arc<dyn Handler>,
    ) -> Result<Response<Payload>, Infallible> {
        let ((head, body), content_type) = (request.into_parts(), handler.content_type());
        let mut headers = HeaderMap::new();
        let answered = match Caller::of(origin, &head.headers).await {
            Ok(caller) if let Some(why) = browsers::objection(&head, &caller) => {
                Err(Fault::new(fault::FORBIDDEN, why))
            }
            Ok(_)
                if head
                    .headers
                    .get(CONTENT_ENCODING)
                    .is_some_and(|it| COMPRESSIONS.iter().any(|name| it == name)) =>
            {
                Err(Fault::new(
                    fault::WRONG_CONTENT_TYPE,
                    "Send the body without compression",
                ))
            }
            Ok(caller) => {
                let body = Arriving::new(body, self.budget.clone(), handler.body_weight());
                handler.handle(Exchange { body, head, caller }).await
            }
            Err(Denied::Unknown { passwords, tokens }) => {
                headers = challenges(passwords, tokens);
                Err(Fault::new(
                    fault::NO_LOGIN,
                    "Unauthorized: authenticate as a user of the brokers",
                ))
            }
            Err(Denied::Forbidden(why)) => Err(Fault::new(fault::FORBIDDEN, why)),
            Err(Denied::Unencrypted) => Err(Fault::new(fault::FORBIDDEN, "This port needs https")),
        };
        let answered = answered.and_then(|it| {
            Ok(Answer {
                payload: it.payload.charged(&self.budget)?,
                ..it
            })
        });
        let answer = answered.unwrap_or_else(|fault| Answer {
            status: fault.status(),
            ..Answer::of(fault.body())
        });
        self.answers[usize::from(answer.status / 100).min(5)].fetch_add(1, Relaxed);
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static(answer.content_type.unwrap_or(content_type)),
        );
        headers.insert(
            X_CONTENT_TYPE_OPTIONS,
            const { HeaderValue::from_static("nosniff") },
        );
        let mut response = Response::new(answer.payload);
        *response.status_mut() =
            StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        *response.headers_mut() = headers;
        Ok(response)
    }

    pub fn figures(&self) -> Vec<Figure> {
        let (name, count) = (self.name, |digit: usize| self.answers[digit].load(Relaxed));
        vec![
            Figure::gauge(
                format!("ringlog_{name}_connections"),
                "Open HTTP connections",
                self.connections().len(),
            ),
            Figure::counter(
                format!("ringlog_{name}_requests"),
                "Completed HTTP requests",
                (0..6).map(count).sum(),
            ),
            Figure::counter(
                format!("ringlog_{name}_refusals"),
                "HTTP requests that returned a 4xx status",
                count(4),
            ),
            Figure::counter(
                format!("ringlog_{name}_failures"),
                "HTTP requests that returned a 5xx status",
                count(5),
            ),
        ]
    }

    fn connections(&self) -> MutexGuard<'_, HashMap<u64, Arc<Connection>>> {
        self.connections
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

fn origin(gate: &Arc<Gate>, address: SocketAddr, is_encrypted: bool) -> Origin {
    Origin {
        gate: gate.clone(),
        address,
        is_encrypted,
        certificate: None,
        last_login: Arc::default(),
    }
}

async fn secure(mut stream: TcpStream, origin: &mut Origin) -> io::Result<Box<dyn Stream>> {
    stream.set_nodelay(true)?;
    // The kernel charges unsent bytes to the control group. Some sandboxes lack the option.
    if let Some(limit) = memory::allowed_bytes() {
        let _ = SockRef::from(&stream).set_tcp_notsent_lowat(memory::socket_unsent_bytes(limit));
    }
    if !origin.is_encrypted {
        return Ok(Box::new(stream));
    }
    let mut first = [0];
    stream.peek(&mut first).await?;
    match origin.gate.tls().await.filter(|_| first == [TLS_HANDSHAKE]) {
        Some(tls) => Ok(Box::new(origin.shake_hands(tls, stream).await?)),
        None => {
            let body = Fault::new(fault::MALFORMED, "This port needs https").body();
            let answer = format!(
                "HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(answer.as_bytes()).await?;
            // To close a socket with unread bytes would destroy the answer.
            stream.shutdown().await?;
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await?;
            Err(io::ErrorKind::InvalidData.into())
        }
    }
}
