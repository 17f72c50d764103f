//! One request to an identity provider, with its redirects. It blocks its thread, and has limits of time and size.

use std::fs::File;
use std::io::{self, Read};
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use hyper::{Method, Request, Response, StatusCode, Uri, header};
use ringlog_security::tls::client_config;

use super::redirect;
use crate::client::{self, AnyError, Limits, host};
use crate::limits::{PROVIDER_ANSWER_BYTES_MAX, PROVIDER_REDIRECTS_MAX};
use crate::metadata::config::provider::{Endpoint, Location};
use crate::sasl::oauth::grant::{Credentials, error_code};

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
        (true, Some(settings)) => Some(client_config(settings).map_err(Failure::lasting)?.into()),
        (true, None) => return Err(Failure::lasting("it has no settings for TLS")),
    };
    let limits = Limits {
        connect: Duration::from_millis(endpoint.connect_ms),
        answer: Duration::from_millis(endpoint.answer_ms),
        answer_bytes: PROVIDER_ANSWER_BYTES_MAX,
    };
    client::request(request, tls, limits).map_err(Failure::passing)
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

fn read(path: &str) -> io::Result<Bytes> {
    let file = File::open(path)?.take(PROVIDER_ANSWER_BYTES_MAX as u64);
    Ok(crate::base::text::read(file)?.text.into())
}

fn request(uri: &Uri, credentials: Option<&Credentials>) -> Result<Request<Bytes>, AnyError> {
    let request = Request::builder()
        .uri(uri)
        .header(header::ACCEPT, "application/json")
        .header(header::CACHE_CONTROL, "no-cache");
    Ok(match credentials {
        None => request.body(Bytes::new())?,
        Some(credentials) => request
            .method(Method::POST)
            .header(header::AUTHORIZATION, credentials.authorization().0)
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Bytes::from(credentials.form()))?,
    })
}
