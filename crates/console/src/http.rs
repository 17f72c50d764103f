//! The parameters, answers and errors of the JSON interface.

use std::time::Duration;

use axum::body::to_bytes;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use ringlog_http::gate::Denied;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::base::text;
use crate::limits::{CONSOLE_BODY_BYTES_MAX, CONSOLE_REQUEST_MS_MAX, CONSOLE_ROWS_MAX};

/// The result of a handler.
pub(super) type Answer = Result<Json, Failure>;

#[derive(Debug)]
pub(super) struct Json(pub Value);

impl IntoResponse for Json {
    fn into_response(self) -> Response {
        let headers = [
            (header::CONTENT_TYPE, "application/json"),
            (header::CACHE_CONTROL, "no-store"),
        ];
        (headers, self.0.to_string()).into_response()
    }
}

/// A request that has failed, with a sentence for the person who made it.
#[derive(Debug)]
pub(super) struct Failure {
    pub status: StatusCode,
    pub why: String,
}

impl Failure {
    pub(super) fn new(status: StatusCode, why: impl ToString) -> Failure {
        let why = why.to_string();
        Failure { status, why }
    }

    /// The request makes no sense.
    pub(super) fn wrong(why: impl ToString) -> Failure {
        Failure::new(StatusCode::BAD_REQUEST, why)
    }

    pub(super) fn forbidden(why: impl ToString) -> Failure {
        Failure::new(StatusCode::FORBIDDEN, why)
    }
}

impl From<Denied> for Failure {
    fn from(denied: Denied) -> Failure {
        match denied {
            Denied::Unencrypted => {
                Failure::forbidden("This port requires TLS: open it with https.")
            }
            Denied::Unknown { .. } => Failure::new(StatusCode::UNAUTHORIZED, "Log in first."),
            Denied::Forbidden(why) => Failure::forbidden(why),
        }
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        (self.status, Json(json!({"error": self.why}))).into_response()
    }
}

/// The parameters in the address. A handler may take several of these.
pub(super) struct Query<T>(pub T);

impl<S: Sync, T: DeserializeOwned> FromRequestParts<S> for Query<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Query<T>, Failure> {
        let parsed = serde_urlencoded::from_str(parts.uri.query().unwrap_or_default());
        let wrong = |why| Failure::wrong(format!("The query parameters are invalid: {why}."));
        parsed.map(Query).map_err(wrong)
    }
}

/// The JSON body of a write.
pub(super) struct Body<T>(pub T);

impl<S: Sync, T: DeserializeOwned> FromRequest<S> for Body<T> {
    type Rejection = Failure;

    async fn from_request(request: Request, _: &S) -> Result<Body<T>, Failure> {
        let reading = to_bytes(request.into_body(), CONSOLE_BODY_BYTES_MAX);
        let read = timeout(Duration::from_millis(CONSOLE_REQUEST_MS_MAX / 4), reading).await;
        let slow = |_| Failure::new(StatusCode::REQUEST_TIMEOUT, "The request is incomplete.");
        let bytes = read.map_err(slow)?.map_err(|_| {
            let why = format!("A request may have at most {CONSOLE_BODY_BYTES_MAX} bytes.");
            Failure::new(StatusCode::PAYLOAD_TOO_LARGE, why)
        })?;
        let wrong = |why| Failure::wrong(format!("The request is invalid: {why}."));
        // A script may send a file as an editor has saved it. Latin-1 would be a guess, which a record would keep.
        let decoded = text::decode(&bytes).ok();
        let decoded = decoded.filter(|it| it.encoding != text::Encoding::Latin1);
        let bytes = decoded.as_ref().map_or(&*bytes, |it| it.text.as_bytes());
        serde_json::from_slice(bytes).map(Body).map_err(wrong)
    }
}

/// The part of a list that a request asks for.
#[derive(Clone, Debug, Deserialize)]
#[serde(default)]
pub(super) struct Paging {
    #[serde(deserialize_with = "in_lower_case")]
    q: String,
    sort: String,
    offset: usize,
    limit: usize,
}

/// A search may be long, and is compared with each row. So it is converted only once.
fn in_lower_case<'de, D: Deserializer<'de>>(text: D) -> Result<String, D::Error> {
    String::deserialize(text).map(|text| text.to_lowercase())
}

impl Default for Paging {
    fn default() -> Paging {
        Paging {
            q: String::new(),
            sort: String::new(),
            offset: 0,
            limit: 50,
        }
    }
}

impl Paging {
    /// True if the search finds this name.
    pub(super) fn finds(&self, name: &str) -> bool {
        self.q.is_empty() || name.to_lowercase().contains(&self.q)
    }

    /// The column to sort by. It is empty for the list's own order.
    pub(super) fn column(&self) -> &str {
        self.sort.trim_start_matches('-')
    }

    pub(super) fn limit(&self) -> usize {
        self.limit.clamp(1, CONSOLE_ROWS_MAX)
    }

    /// The page of rows that are in ascending order.
    pub(super) fn page<T>(&self, mut rows: Vec<T>) -> Vec<T> {
        if self.sort.starts_with('-') {
            rows.reverse();
        }
        let rows = rows.into_iter().skip(self.offset);
        rows.take(self.limit()).collect()
    }
}
