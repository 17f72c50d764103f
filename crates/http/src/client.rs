//! The HTTP client. [`request`] blocks its thread for one request. Asynchronous code that keeps its connections, such as the
//! object store, uses the individual steps: [`handshake`], [`to_origin_form`] and [`read_body`].

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

pub use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::HeaderValue;
pub use hyper::{Method, Request, Response, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ringlog_security::tls::server_name;
use rustls::ClientConfig;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::io::dial::dial;
use crate::io::resolver::resolve;
use crate::io::tls::faults::{Fault, explained};

pub type AnyError = Box<dyn Error + Send + Sync>;

/// The reasons why a request has no response.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum HttpError {
    /// The URL, a header or the TLS settings are invalid. Nothing was sent.
    #[error("{0}")]
    InvalidRequest(AnyError),
    /// The connection or its TLS handshake failed. Nothing was sent.
    #[error(transparent)]
    Connect(io::Error),
    /// The connection broke, or the response is not HTTP.
    #[error("{}", cause_of(.0))]
    Exchange(#[from] hyper::Error),
    #[error("no response within {}", seconds_or_ms(*.0))]
    Timeout(Duration),
    #[error("the response has more than {0} bytes")]
    TooLarge(usize),
}

impl HttpError {
    pub fn invalid(why: impl Into<AnyError>) -> HttpError {
        HttpError::InvalidRequest(why.into())
    }

    /// False if the request was certainly not sent.
    pub fn may_have_arrived(&self) -> bool {
        !matches!(self, HttpError::InvalidRequest(_) | HttpError::Connect(_))
    }
}

/// For a failed read or write, hyper's own message is only "connection error". With TLS 1.3, that includes a rejected certificate.
fn cause_of(error: &hyper::Error) -> String {
    let Some(cause) = error.source().and_then(|it| it.downcast_ref::<io::Error>()) else {
        return error.to_string();
    };
    match cause
        .get_ref()
        .and_then(|it| it.downcast_ref::<rustls::Error>())
    {
        Some(tls) => Fault(tls.clone()).to_string(),
        None => cause.to_string(),
    }
}

fn seconds_or_ms(time: Duration) -> String {
    match time.subsec_millis() {
        0 => format!("{} s", time.as_secs()),
        _ => format!("{} ms", time.as_millis()),
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub connect: Duration,
    /// The time from the established connection to the end of the response.
    pub answer: Duration,
    pub answer_bytes: usize,
}

/// Sends a request for an absolute URL on a new connection. It follows no redirect.
pub fn request(
    request: Request<Bytes>,
    tls: Option<Arc<ClientConfig>>,
    limits: Limits,
) -> Result<Response<Bytes>, HttpError> {
    let (host, port) = server_of(request.uri(), tls.is_some())?;
    let addresses = resolve(host, port).map_err(HttpError::Connect)?;
    let socket = dial(&*addresses, limits.connect).map_err(HttpError::Connect)?;
    let response = exchange(socket, request, tls, limits.answer, limits.answer_bytes);
    block_on(within(limits.answer, response))
}

/// Like [`request`], on a connected socket. The response may take any time, as long as no pause is longer than `silence`.
pub fn request_over(
    socket: std::net::TcpStream,
    request: Request<Bytes>,
    tls: Option<Arc<ClientConfig>>,
    silence: Duration,
    bytes_max: usize,
) -> Result<Response<Bytes>, HttpError> {
    block_on(exchange(socket, request, tls, silence, bytes_max))
}

fn block_on<T>(work: impl Future<Output = Result<T, HttpError>>) -> Result<T, HttpError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.map_err(HttpError::Connect)?.block_on(work)
}

async fn exchange(
    socket: std::net::TcpStream,
    mut request: Request<Bytes>,
    tls: Option<Arc<ClientConfig>>,
    silence: Duration,
    bytes_max: usize,
) -> Result<Response<Bytes>, HttpError> {
    let url = to_origin_form(&mut request)?;
    socket.set_nonblocking(true).map_err(HttpError::Connect)?;
    let socket = TcpStream::from_std(socket).map_err(HttpError::Connect)?;
    let response = async {
        let mut connection = handshake(socket, &url, tls).await?;
        Ok(connection.send_request(request.map(Full::new)).await?)
    };
    let (head, body) = within(silence, response).await?.into_parts();
    let body = read_body(body, silence, bytes_max).await?;
    Ok(Response::from_parts(head, body.into()))
}

/// Starts HTTP on a socket that is connected to the server of `url`.
pub async fn handshake<B>(
    socket: TcpStream,
    url: &Uri,
    tls: Option<Arc<ClientConfig>>,
) -> Result<SendRequest<B>, HttpError>
where
    B: Body<Data: Send, Error: Into<AnyError>> + Send + 'static,
{
    socket.set_nodelay(true).map_err(HttpError::Connect)?;
    let Some(tls) = tls else {
        return start_connection(socket).await;
    };
    let name = server_name(host(url)).map_err(HttpError::invalid)?;
    let stream = TlsConnector::from(tls).connect(name, socket).await;
    start_connection(stream.map_err(|why| HttpError::Connect(explained(why)))?).await
}

async fn start_connection<B>(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> Result<SendRequest<B>, HttpError>
where
    B: Body<Data: Send, Error: Into<AnyError>> + Send + 'static,
{
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    // The task ends after its sender is dropped, and its errors also fail the response.
    tokio::spawn(connection);
    Ok(sender)
}

/// Moves the server from the URL of a request to its `Host` header, and returns the absolute URL.
pub fn to_origin_form<B>(request: &mut Request<B>) -> Result<Uri, HttpError> {
    let url = request.uri().clone();
    let authority = url.authority().ok_or_else(no_host)?;
    let query = url.query().map(|query| format!("?{query}"));
    let target = format!("{}{}", url.path(), query.unwrap_or_default());
    *request.uri_mut() = target.parse().map_err(HttpError::invalid)?;
    let host = authority.as_str().parse().map_err(HttpError::invalid)?;
    let headers = request.headers_mut();
    // A signed request already has the header, and its signature covers it.
    headers.entry(header::HOST).or_insert(host);
    headers.insert(header::USER_AGENT, HeaderValue::from_static("ringlog"));
    Ok(url)
}

/// Reads a whole body. It fails after a pause of `silence`.
pub async fn read_body(
    mut body: Incoming,
    silence: Duration,
    bytes_max: usize,
) -> Result<Vec<u8>, HttpError> {
    let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
    let mut bytes = Vec::with_capacity(announced.min(bytes_max));
    loop {
        let next = async { Ok(body.frame().await.transpose()?) };
        let Some(frame) = within(silence, next).await? else {
            return Ok(bytes);
        };
        let data = frame.into_data().unwrap_or_default();
        if bytes.len() + data.len() > bytes_max {
            return Err(HttpError::TooLarge(bytes_max));
        }
        bytes.extend_from_slice(&data);
    }
}

/// Gives one step of a request a time limit.
pub async fn within<T>(
    limit: Duration,
    step: impl Future<Output = Result<T, HttpError>>,
) -> Result<T, HttpError> {
    let done = tokio::time::timeout(limit, step).await;
    done.unwrap_or(Err(HttpError::Timeout(limit)))
}

/// The host and the port to connect to.
pub fn server_of(url: &Uri, has_tls: bool) -> Result<(&str, u16), HttpError> {
    url.authority().ok_or_else(no_host)?;
    let default_port = if has_tls { 443 } else { 80 };
    Ok((host(url), url.port_u16().unwrap_or(default_port)))
}

fn no_host() -> HttpError {
    HttpError::invalid("the URL has no host")
}

/// The host without the brackets of IPv6.
pub fn host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}

/// Builds a GET request for a path at `HOST:PORT`. As for sockets, an IPv6 address needs no brackets.
pub fn get(address: &str, path: &str) -> Result<Request<Bytes>, HttpError> {
    let url = match address.rsplit_once(':') {
        Some((host, port)) if host.contains(':') && !host.starts_with('[') => {
            format!("http://[{host}]:{port}{path}")
        }
        _ => format!("http://{address}{path}"),
    };
    Request::get(url)
        .body(Bytes::new())
        .map_err(HttpError::invalid)
}

/// Escapes a name for a path or a query. It escapes no more than it must, because Spring's client escapes each `%` again.
pub fn percent_encoded(name: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    utf8_percent_encode(name, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;

    use super::*;

    /// Sends a request to a server that responds with `response`, and then waits for the client to close the connection.
    fn fetch(response: &'static str, answer: Duration) -> Result<Bytes, HttpError> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        std::thread::spawn(move || {
            let socket = listener.accept().unwrap().0;
            for line in BufReader::new(&socket).lines().map_while(Result::ok) {
                if line.is_empty() {
                    (&socket).write_all(response.as_bytes()).unwrap();
                }
            }
        });
        let limits = Limits {
            connect: Duration::from_secs(60),
            answer,
            answer_bytes: 4,
        };
        request(get(&address, "/")?, None, limits).map(Response::into_body)
    }

    #[test]
    fn each_failure_has_its_own_variant() {
        let patient = |response| fetch(response, Duration::from_secs(60));
        let chunked =
            "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n2\r\nab\r\n2\r\ncd\r\n0\r\n\r\n";
        assert_eq!(patient(chunked).unwrap(), "abcd");
        let large = patient("HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nabcde");
        assert!(matches!(large, Err(HttpError::TooLarge(4))), "{large:?}");
        let other = patient("SSH-2.0-OpenSSH\r\n");
        assert!(matches!(other, Err(HttpError::Exchange(_))), "{other:?}");
        let stalled = fetch(
            "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\na",
            Duration::from_millis(50),
        );
        assert_eq!(stalled.unwrap_err().to_string(), "no response within 50 ms");
    }

    #[test]
    fn a_broken_connection_names_its_cause() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        // Closing a socket with unread bytes resets the connection.
        std::thread::spawn(move || listener.accept().unwrap().0.peek(&mut [0]));
        let socket = std::net::TcpStream::connect(&address).unwrap();
        let failed = request_over(
            socket,
            get(&address, "/").unwrap(),
            None,
            Duration::from_secs(60),
            4,
        );
        let message = failed.unwrap_err().to_string();
        assert!(message.contains("Connection reset"), "{message}");
    }

    #[test]
    fn an_address_becomes_a_host_header() {
        for (address, expected) in [("a:1", "a:1"), ("[::1]:1", "[::1]:1"), ("::1:1", "[::1]:1")] {
            let mut request = get(address, "/b?c").unwrap();
            to_origin_form(&mut request).unwrap();
            assert_eq!(request.headers()[header::HOST], expected);
            assert_eq!(request.uri(), "/b?c");
        }
    }
}
