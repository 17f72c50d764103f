//! One request to an identity provider, with its redirects. It blocks its thread, and has limits of time and size.

use std::error::Error;
use std::fs::File;
use std::io::{self, Read};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Method, Request, Response, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::redirect;
use crate::io::dial::dial;
use crate::io::tls::faults::explained;
use crate::limits::{PROVIDER_ANSWER_BYTES_MAX, PROVIDER_REDIRECTS_MAX};
use crate::metadata::config::provider::{Endpoint, Location};
use crate::sasl::oauth::grant::{Credentials, error_code};
use crate::tls::client_config;

type AnyError = Box<dyn Error + Send + Sync>;

/// The reason why nothing was fetched.
pub(crate) struct Failure {
    pub why: String,
    /// True if the same request may succeed later.
    pub is_passing: bool,
}

impl Failure {
    pub(crate) fn lasting(why: impl ToString) -> Failure {
        Failure {
            why: why.to_string(),
            is_passing: false,
        }
    }

    fn passing(why: impl ToString) -> Failure {
        Failure {
            why: why.to_string(),
            is_passing: true,
        }
    }
}

/// The content of a location. With credentials, this is a request for a token.
pub(crate) fn fetch(
    endpoint: &Endpoint,
    credentials: Option<&Credentials>,
) -> Result<Bytes, Failure> {
    let mut uri: Uri = match &endpoint.location {
        Location::File(path) => return read(path).map_err(Failure::lasting),
        Location::Web(url) => url.parse().map_err(Failure::lasting)?,
    };
    for redirects in 0..=PROVIDER_REDIRECTS_MAX {
        let located = |Failure { why, is_passing }| Failure {
            why: match redirects {
                0 => why,
                _ => format!("it redirects to {}, and there {why}", redirect::shown(&uri)),
            },
            is_passing,
        };
        let response = ask(endpoint, &uri, credentials).map_err(located)?;
        let Some(target) = redirect::target(&uri, &response).map_err(Failure::lasting)? else {
            return content(response).map_err(located);
        };
        if credentials.is_some() {
            let target = redirect::shown(&target);
            return Err(Failure::lasting(format!(
                "it redirects to {target}, but the broker sends its secret only to the URL in its settings: set that one"
            )));
        }
        uri = target;
    }
    Err(Failure::lasting(format!(
        "it redirects more than {PROVIDER_REDIRECTS_MAX} times: set the URL that has the keys"
    )))
}

fn ask(
    endpoint: &Endpoint,
    uri: &Uri,
    credentials: Option<&Credentials>,
) -> Result<Response<Bytes>, Failure> {
    let request = request(uri, credentials).map_err(Failure::lasting)?;
    let tls = match (redirect::is_encrypted(uri), &endpoint.tls) {
        (false, _) => None,
        (true, Some(settings)) => {
            Some(Arc::new(client_config(settings).map_err(Failure::lasting)?).into())
        }
        (true, None) => return Err(Failure::lasting("it has no settings for TLS")),
    };
    call(endpoint, uri, tls, request).map_err(Failure::passing)
}

fn content(response: Response<Bytes>) -> Result<Bytes, Failure> {
    let (status, body) = (response.status(), response.into_body());
    if status.is_success() {
        return Ok(body);
    }
    let code = error_code(&body).map(|code| format!(" with the error {code}"));
    Err(Failure {
        why: format!("it answers {status}{}", code.unwrap_or_default()),
        is_passing: status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS,
    })
}

/// True if requests cross a network without encryption.
pub(crate) fn is_exposed(endpoint: &Endpoint) -> bool {
    let is_local = |uri: Uri| {
        let address = host(&uri).parse::<IpAddr>();
        host(&uri) == "localhost" || address.is_ok_and(|address| address.is_loopback())
    };
    match &endpoint.location {
        Location::Web(url) => !endpoint.location.is_encrypted() && !url.parse().is_ok_and(is_local),
        Location::File(_) => false,
    }
}

fn host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}

fn read(path: &str) -> io::Result<Bytes> {
    let file = File::open(path)?.take(PROVIDER_ANSWER_BYTES_MAX as u64);
    Ok(crate::base::text::read(file)?.text.into())
}

fn request(uri: &Uri, credentials: Option<&Credentials>) -> Result<Request<Full<Bytes>>, AnyError> {
    let authority = uri.authority().ok_or("the URL has no host")?;
    let query = uri.query().map(|query| format!("?{query}"));
    let request = Request::builder()
        .uri(format!("{}{}", uri.path(), query.unwrap_or_default()))
        .header(header::HOST, authority.as_str())
        .header(header::ACCEPT, "application/json")
        .header(header::CACHE_CONTROL, "no-cache")
        .header(header::USER_AGENT, "ringlog");
    Ok(match credentials {
        None => request.body(Full::default())?,
        Some(credentials) => request
            .method(Method::POST)
            .header(header::AUTHORIZATION, credentials.authorization().0)
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Full::from(credentials.form()))?,
    })
}

fn call(
    endpoint: &Endpoint,
    uri: &Uri,
    tls: Option<TlsConnector>,
    request: Request<Full<Bytes>>,
) -> Result<Response<Bytes>, AnyError> {
    let usual_port = if tls.is_some() { 443 } else { 80 };
    let address = (host(uri), uri.port_u16().unwrap_or(usual_port));
    let socket = dial(address, Duration::from_millis(endpoint.connect_ms))?;
    socket.set_nonblocking(true)?;
    let answered = async {
        let socket = TcpStream::from_std(socket)?;
        let Some(tls) = tls else {
            return exchange(socket, request).await;
        };
        let name = ServerName::try_from(host(uri).to_owned())?;
        exchange(tls.connect(name, socket).await.map_err(explained)?, request).await
    };
    let limit = Duration::from_millis(endpoint.answer_ms);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let answer = runtime.block_on(async { tokio::time::timeout(limit, answered).await });
    answer.map_err(|_| format!("no answer within {} ms", endpoint.answer_ms))?
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request<Full<Bytes>>,
) -> Result<Response<Bytes>, AnyError> {
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    // It ends with the runtime, and its errors are also those of the response.
    tokio::spawn(connection);
    let (head, body) = sender.send_request(request).await?.into_parts();
    let body = Limited::new(body, PROVIDER_ANSWER_BYTES_MAX);
    Ok(Response::from_parts(head, body.collect().await?.to_bytes()))
}
