//! The checks that every request of the JSON interface passes: the login, its origin, and the right to write.

use std::sync::Arc;

use axum::extract::{FromRequestParts, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use ringlog_http::gate::{Caller, Denied, challenges};
use serde_json::json;

use super::http::{Failure, Json};
use super::local::LocalKey;
use crate::access::{CLUSTER, Operation, ResourceType};
use crate::protocol::ApiKey;

/// Writes need this header. A browser lets another site send it only if the server agrees, and this one never does. A local
/// visitor puts the [`LocalKey`] into it.
const OF_THE_CONSOLE: &str = "x-ringlog-console";

/// The client of a request that has passed [`admit`].
#[derive(Clone)]
pub(super) struct Visitor {
    pub caller: Caller,
    /// True if the visitor has logged in, or is on the broker's host. Others neither write nor see records.
    pub is_trusted: bool,
    /// The port with the [`LocalKey`], if the visitor may be local, and would gain by proving it.
    pub key_port: Option<u16>,
}

impl Visitor {
    /// Refuses a visitor who is not trusted. `what` continues the sentence "you cannot".
    pub(super) fn may(&self, what: &str) -> Result<(), Failure> {
        if self.is_trusted {
            return Ok(());
        }
        let of_tunnel = self.key_port.map(|port| {
            format!("There, open the console as localhost. With a tunnel, also forward port {port}, and reload the page. ")
        });
        Err(Failure::forbidden(format!(
            "Without authentication, you can {what} only from the broker's own host. {}For other users, add a listener with \
             SASL, or name one in ringlog.admin.listener.name.",
            of_tunnel.unwrap_or_default()
        )))
    }

    pub(super) fn may_write(&self) -> Result<(), Failure> {
        self.may("make changes")
    }

    pub(super) fn may_read_records(&self) -> Result<(), Failure> {
        self.may("read records")
    }

    /// The permission for figures of this process, which no broker checks. It is that of the metrics.
    pub(super) fn may_describe_cluster(&self) -> Result<(), Failure> {
        Ok(self.caller.describes_cluster()?)
    }

    /// The same for a page that does without those figures. It leaves no refusal in the audit log.
    pub(super) fn sees_figures(&self) -> bool {
        self.has_on_cluster(Operation::Describe)
    }

    pub(super) fn has_on_cluster(&self, operation: Operation) -> bool {
        let access = self.caller.access(ApiKey::DescribeLogDirs);
        access.shows(operation, ResourceType::Cluster, CLUSTER)
    }
}

impl<S: Sync> FromRequestParts<S> for Visitor {
    type Rejection = StatusCode;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Visitor, StatusCode> {
        let visitor = parts.extensions.get::<Visitor>().cloned();
        visitor.ok_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

/// The layer around all handlers. Every method but GET and HEAD counts as a write.
pub(super) async fn admit(
    State(key): State<Arc<LocalKey>>,
    caller: Result<Caller, Denied>,
    mut request: Request,
    next: Next,
) -> Response {
    let caller = match caller {
        Ok(caller) => caller,
        Err(Denied::Unknown { passwords, tokens }) => {
            let body = json!({"error": "Log in first.", "passwords": passwords, "tokens": tokens});
            let challenges = challenges(passwords, tokens);
            return (StatusCode::UNAUTHORIZED, challenges, Json(body)).into_response();
        }
        Err(denied) => return Failure::from(denied).into_response(),
    };
    let (headers, is_write) = (request.headers(), !request.method().is_safe());
    let checked = check(caller, &key, headers, is_write).await;
    match checked {
        Ok(visitor) => {
            request.extensions_mut().insert(visitor);
            next.run(request).await
        }
        Err(failure) => failure.into_response(),
    }
}

async fn check(
    mut caller: Caller,
    key: &LocalKey,
    headers: &HeaderMap,
    is_write: bool,
) -> Result<Visitor, Failure> {
    let site = headers.get("sec-fetch-site");
    let is_foreign = site.is_some_and(|site| site != "same-origin" && site != "none");
    if is_foreign || (is_write && !headers.contains_key(OF_THE_CONSOLE)) {
        return Err(Failure::forbidden(
            "Other sites may not use the console. Changes need the header X-Ringlog-Console.",
        ));
    }
    if !caller.has_login() && !caller.names_own_host(headers, &|_| false) {
        return Err(Failure::forbidden(
            "Without authentication, open the console by an IP address, by localhost, or by a host of advertised.listeners.",
        ));
    }
    let is_loopback = caller.host().is_loopback();
    caller.is_local = is_loopback && headers.get(OF_THE_CONSOLE).is_some_and(|it| key.is(it));
    let needs_key = is_loopback
        && !caller.is_local
        && (!caller.has_login() || caller.access(ApiKey::Metadata).depends_on_host());
    let visitor = Visitor {
        is_trusted: caller.is_local || caller.has_login(),
        key_port: if needs_key { key.port().await } else { None },
        caller,
    };
    if is_write {
        visitor.may_write()?;
    }
    Ok(visitor)
}
