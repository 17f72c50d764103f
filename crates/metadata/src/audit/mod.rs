//! The audit log: who did what, from where, and with what result.
//!
//! An [`Event`] becomes one line of JSON. It waits in a [`Backlog`] until the file or the topic has it, so no request waits
//! for either. [`changes`] finds the events of administrative requests.

mod backlog;
pub mod changes;
mod recent;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use serde_json::Value;

use crate::access::{Operation, Principal, ResourceType, names};
use crate::base::NodeId;
use crate::base::text::escaped_json;
use crate::limits::AUDIT_TEXT_CHARS_MAX;
use crate::metadata::config::AuditKind;
use crate::protocol::ErrorCode;
pub use backlog::{Backlog, Class};
pub use recent::Recent;

/// The result of an event that has succeeded.
pub const OK: &str = "OK";

/// The result of a request without a response.
const UNKNOWN: &str = "UNKNOWN";

/// False for a result that only a client with the permission for a change can get. Anybody can send a request without a response.
fn has_failed(result: &str) -> bool {
    ![OK, ErrorCode::RequestTimedOut.name()].contains(&result)
}

/// The client that an event is about.
#[derive(Clone, Debug)]
pub struct Actor {
    /// `None` until it has logged in.
    pub principal: Option<Arc<Principal>>,
    pub host: String,
    pub port: u16,
    pub listener: Arc<str>,
    /// The client chooses this freely.
    pub client_id: Option<String>,
}

/// Something that a client did, or tried.
#[derive(Clone, PartialEq, Debug)]
pub struct Event {
    pub kind: AuditKind,
    /// [`OK`], or Kafka's name of an error.
    pub result: &'static str,
    pub fields: Vec<(&'static str, Value)>,
}

impl Event {
    /// A login with this mechanism, or the reason why it has failed.
    pub fn login(mechanism: &str, failure: Option<&str>) -> Event {
        let mut fields = vec![("mechanism", text(mechanism))];
        fields.extend(failure.map(|reason| ("reason", text(reason))));
        Event {
            kind: AuditKind::Login,
            result: failure.map_or(OK, |_| "AUTHENTICATION_FAILED"),
            fields,
        }
    }

    /// A decision of the ACLs about one resource of a request.
    #[doc(hidden)]
    pub fn decision(
        kind: AuditKind,
        request: &'static str,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> Event {
        let result = match kind {
            AuditKind::Denial => resource.refusal().name(),
            _ => OK,
        };
        let fields = vec![
            ("request", request.into()),
            ("operation", names::operation(operation as i8).into()),
            ("resource", names::resource(resource as i8).into()),
            ("name", text(name)),
        ];
        Event {
            kind,
            result,
            fields,
        }
    }

    pub fn class(&self) -> Class {
        Class {
            kind: self.kind,
            is_ok: !has_failed(self.result),
        }
    }

    /// The event as JSON, without a line feed.
    pub fn line(&self, time: &str, node: NodeId, actor: &Actor) -> String {
        let principal = actor.principal.as_ref().map(|it| text(&it.to_string()));
        let who = [
            ("principal", principal.into()),
            ("host", text(&actor.host)),
            ("port", actor.port.into()),
            ("listener", text(&actor.listener)),
            ("client_id", actor.client_id.as_deref().map(text).into()),
        ];
        let result = [("result", self.result.into())];
        let fields = who.iter().chain(&self.fields).chain(&result);
        line(time, node, self.kind.name(), fields)
    }
}

/// The line that says how many events of each kind are missing.
pub fn dropped_line(time: &str, node: NodeId, counts: &[(AuditKind, u64)]) -> String {
    let fields = counts.iter().map(|(kind, n)| (kind.name(), (*n).into()));
    line(time, node, "dropped", fields.collect::<Vec<_>>().iter())
}

/// Keeps the order of the fields, so that people can read the file, too.
fn line<'a>(
    time: &str,
    node: NodeId,
    event: &str,
    fields: impl Iterator<Item = &'a (&'static str, Value)>,
) -> String {
    let mut line = format!(r#"{{"time":"{time}","node":{node},"event":"{event}""#);
    line.extend(fields.map(|(name, value)| format!(r#","{name}":{value}"#)));
    escaped_json(&(line + "}")).into_owned()
}

/// A text of a client, which is cut if it is long.
pub fn text(text: &str) -> Value {
    short(text).into()
}

fn short(text: &str) -> String {
    match text.char_indices().nth(AUDIT_TEXT_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// The result for an error code.
pub fn result(code: i16) -> &'static str {
    match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => OK,
        error => error.name(),
    }
}
