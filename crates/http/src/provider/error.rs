//! The errors of requests to an identity provider.

use std::io;

use hyper::{StatusCode, http};
use ringlog_security::tls::TlsConfigError;
use thiserror::Error;

use crate::client::HttpError;
use crate::limits::PROVIDER_REDIRECTS_MAX;
use crate::metadata::config::provider::Location;
use crate::sasl::oauth::DocumentError;

/// The reasons why the broker lacks the provider's keys or its own token.
#[derive(Debug, Error)]
pub enum ProviderError {
    #[error("cannot get {what} from {location}: {why}")]
    Fetch {
        what: &'static str,
        location: Location,
        why: Box<FetchError>,
    },
    #[error(
        "{location} has no key that can verify tokens: Ringlog needs an RSA, P-256, P-384, P-521 or Ed25519 key"
    )]
    NoUsableKey { location: Location },
}

/// The reasons why nothing was fetched. A `target` is a URL without its query, which may have a secret.
#[derive(Debug, Error)]
pub enum FetchError {
    #[error(transparent)]
    File(io::Error),
    /// The URL or a header is invalid.
    #[error(transparent)]
    InvalidRequest(#[from] http::Error),
    #[error("no TLS settings are configured for it")]
    NoTlsSettings,
    #[error(transparent)]
    Tls(#[from] TlsConfigError),
    #[error(transparent)]
    Http(#[from] HttpError),
    /// `code` is the provider's OAuth error code, in quotes.
    #[error("it responded with {status}{}", with_code(code.as_deref()))]
    Status {
        status: StatusCode,
        code: Option<String>,
    },
    #[error(transparent)]
    Document(#[from] DocumentError),
    #[error("it redirects to {target}, where the request failed: {why}")]
    AfterRedirect {
        target: String,
        why: Box<FetchError>,
    },
    #[error("it redirects, but not to a valid https or http URL: set the final URL")]
    InvalidRedirect,
    #[error(
        "it redirects from https to {target}, where anyone on the network path could replace the keys: set a URL that does \
         not redirect away from https"
    )]
    UnencryptedRedirect { target: String },
    #[error(
        "it redirects to {target}, but the broker sends its secret only to the configured URL: configure the redirect \
         target as the URL"
    )]
    RedirectWithSecret { target: String },
    #[error(
        "it redirects more than {} times: set the URL that has the keys",
        PROVIDER_REDIRECTS_MAX
    )]
    TooManyRedirects,
}

impl FetchError {
    /// True if the same request may succeed later.
    pub(super) fn is_retriable(&self) -> bool {
        match self {
            FetchError::Http(_) => true,
            FetchError::Status { status, .. } => {
                status.is_server_error() || *status == StatusCode::TOO_MANY_REQUESTS
            }
            FetchError::AfterRedirect { why, .. } => why.is_retriable(),
            _ => false,
        }
    }
}

fn with_code(code: Option<&str>) -> String {
    code.map_or_else(String::new, |code| format!(" with the error {code}"))
}
