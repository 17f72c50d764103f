//! The service behind the REST interfaces of the registry and the proxy. It authenticates each request, keeps its body within the
//! memory budget, and passes it to a [`Handler`]. Its connections have no maximum lifetime, because clients pool them.

mod body;
mod browsers;
mod cors;
pub mod pool;

use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use hyper::body::Incoming;
use hyper::header::{
    CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue, X_CONTENT_TYPE_OPTIONS,
};
use hyper::http::request::Parts;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use ringlog_metadata::metrics::figure::Figure;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Handle};

use crate::fault::{self, Fault, Result};
use crate::gate::{Caller, Denied, Gate, challenges};
use crate::limits::{HEAD_BYTES_MAX, HELD_BYTES_MAX};
pub use crate::server::budget::{Budget, Charge, Purpose};
use crate::server::receipt::Outbox;
pub use crate::server::receipt::{Fate, Receipt};
use crate::server::{self, ConnectionLimits, HttpServer, OpenConnections, TlsMode};
pub use body::{Arriving, Payload};
use cors::Permission;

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

    #[doc(hidden)]
    pub fn owed(status: u16, body: bytes::Bytes) -> Answer {
        Answer {
            status: if body.is_empty() && status == 200 {
                204
            } else {
                status
            },
            content_type: None,
            payload: Payload::Owed(body),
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
    connections: Arc<OpenConnections>,
    /// By the first digit of the status.
    answers: [AtomicU64; 6],
}

impl Server {
    /// Starts the thread, which runs until the process ends.
    pub fn start(name: &'static str) -> io::Result<Arc<Server>> {
        Server::start_within(name, Budget::new(Budget::share_bytes().min(HELD_BYTES_MAX)))
    }

    #[doc(hidden)]
    pub fn start_within(name: &'static str, budget: Arc<Budget>) -> io::Result<Arc<Server>> {
        let runtime =
            server::runtime(Builder::new_current_thread().enable_all().thread_name(name))?;
        let server = Server {
            name,
            runtime: runtime.handle().clone(),
            budget,
            connections: Arc::default(),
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
        let this = self.clone();
        let server = Arc::new(HttpServer {
            service: service_fn(move |request| this.clone().answer(request, handler.clone())),
            gate: Arc::new(port.gate),
            limits: ConnectionLimits {
                connections_max: port.connections_max.min(Budget::connections_max()),
                head_bytes_max: HEAD_BYTES_MAX,
                lifetime: None,
                budget: Some(self.budget.clone()),
            },
            connections: self.connections.clone(),
        });
        let _on_runtime = self.runtime.enter();
        for (socket, has_tls) in port.sockets {
            socket.set_nonblocking(true)?;
            let tls = if has_tls {
                TlsMode::Required
            } else {
                TlsMode::Disabled
            };
            tokio::spawn(server.clone().listen(TcpListener::from_std(socket)?, tls));
        }
        Ok(())
    }

    async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        handler: Arc<dyn Handler>,
    ) -> Result<Response<Payload>, Infallible> {
        let (head, body) = request.into_parts();
        let outbox = head.extensions.get::<Outbox>().cloned();
        let content_type = handler.content_type();
        let mut headers = HeaderMap::new();
        let page = Permission::grant(self.name, &head, &mut headers);
        if page.approves_preflight(&head, &mut headers) {
            return Ok(self.response(Answer::of(String::new()), headers));
        }
        let answered = match Caller::of(&head).await {
            Ok(caller)
                if let Some(why) = browsers::objection(&head, &caller, (self.name, page)) =>
            {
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
                headers.extend(challenges(passwords, tokens));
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
        if let (Payload::Tracked(_, receipt), Some(outbox)) = (&answer.payload, outbox) {
            outbox.track(receipt.clone());
        }
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static(answer.content_type.unwrap_or(content_type)),
        );
        Ok(self.response(answer, headers))
    }

    fn response(&self, answer: Answer, mut headers: HeaderMap) -> Response<Payload> {
        self.answers[usize::from(answer.status / 100).min(5)].fetch_add(1, Relaxed);
        headers.insert(
            X_CONTENT_TYPE_OPTIONS,
            const { HeaderValue::from_static("nosniff") },
        );
        let mut response = Response::new(answer.payload);
        *response.status_mut() =
            StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        *response.headers_mut() = headers;
        response
    }

    pub fn figures(&self) -> Vec<Figure> {
        let (name, count) = (self.name, |digit: usize| self.answers[digit].load(Relaxed));
        vec![
            Figure::gauge(
                format!("ringlog_{name}_connections"),
                "Open HTTP connections",
                self.connections.count(),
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
}
