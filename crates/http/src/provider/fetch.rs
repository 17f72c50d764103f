//! One request to an identity provider, with its redirects. It blocks its thread, and has limits of time and size.

use std::fs::File;
use std::io::{self, Read};
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use hyper::{Method, Request, Response, Uri, header, http};
use ringlog_security::tls::build_client_config;

use super::error::FetchError;
use super::redirect;
use crate::client::{self, Limits, host};
use crate::limits::{PROVIDER_ANSWER_BYTES_MAX, PROVIDER_REDIRECTS_MAX};
use crate::metadata::config::provider::{Endpoint, Location};
use crate::sasl::oauth::grant::{Credentials, error_code};

/// The content of a location. With credentials, this is a request for a token.
pub(crate) fn fetch(
    endpoint: &Endpoint,
    credentials: Option<&Credentials>,
) -> Result<Bytes, FetchError> {
    let mut uri: Uri = match &endpoint.location {
        Location::File(path) => return read(path).map_err(FetchError::File),
        Location::Web(url) => url.parse::<Uri>().map_err(http::Error::from)?,
    };
    for redirects in 0..=PROVIDER_REDIRECTS_MAX {
        let located = |why: FetchError| match redirects {
            0 => why,
            _ => FetchError::AfterRedirect {
                target: redirect::shown(&uri),
                why: Box::new(why),
            },
        };
        let response = ask(endpoint, &uri, credentials).map_err(located)?;
        let Some(target) = redirect::target(&uri, &response)? else {
            return content(response).map_err(located);
        };
        if credentials.is_some() {
            let target = redirect::shown(&target);
            return Err(FetchError::RedirectWithSecret { target });
        }
        uri = target;
    }
    Err(FetchError::TooManyRedirects)
}

fn ask(
    endpoint: &Endpoint,
    uri: &Uri,
    credentials: Option<&Credentials>,
) -> Result<Response<Bytes>, FetchError> {
    let request = request(uri, credentials)?;
    let tls = match (redirect::is_encrypted(uri), &endpoint.tls) {
        (false, _) => None,
        (true, Some(settings)) => Some(build_client_config(settings)?.into()),
        (true, None) => return Err(FetchError::NoTlsSettings),
    };
    let limits = Limits {
        connect: Duration::from_millis(endpoint.connect_ms),
        answer: Duration::from_millis(endpoint.answer_ms),
        answer_bytes: PROVIDER_ANSWER_BYTES_MAX,
    };
    Ok(client::request(request, tls, limits)?)
}

fn content(response: Response<Bytes>) -> Result<Bytes, FetchError> {
    let (status, body) = (response.status(), response.into_body());
    if status.is_success() {
        return Ok(body);
    }
    let code = error_code(&body);
    Err(FetchError::Status { status, code })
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

fn request(uri: &Uri, credentials: Option<&Credentials>) -> Result<Request<Bytes>, http::Error> {
    let request = Request::builder()
        .uri(uri)
        .header(header::ACCEPT, "application/json")
        .header(header::CACHE_CONTROL, "no-cache");
    match credentials {
        None => request.body(Bytes::new()),
        Some(credentials) => request
            .method(Method::POST)
            .header(header::AUTHORIZATION, credentials.authorization().0)
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Bytes::from(credentials.form())),
    }
}
