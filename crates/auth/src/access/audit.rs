//! The authorizer's decisions, for the broker's log and for a [`Witness`].
//!
//! The logger has the name that Kafka gives it. The writer of the log never blocks a core.

use core::net::IpAddr;

use super::Principal;
use super::resource::{Operation, ResourceType};
use crate::protocol::ApiKey;

/// The name of the logger.
pub const LOGGER: &str = "kafka.authorizer.logger";

/// The characters of a resource's name that a line has. Names of groups can be long.
const NAME_CHARS_MAX: usize = 256;

/// One decision.
pub struct Line<'a> {
    pub principal: &'a Principal,
    pub operation: Operation,
    pub host: IpAddr,
    pub resource: ResourceType,
    pub name: &'a str,
    pub api: ApiKey,
}

/// Gets the decisions about one client, for the audit log. It must not block.
pub trait Witness: Send + Sync {
    fn allowed(&self, line: &Line<'_>);

    /// A refusal has no line if its request had too many.
    fn refused(&self, line: Option<&Line<'_>>);
}

/// Logs that a client may do something.
pub(crate) fn allowed(line: &Line<'_>) {
    tracing::debug!(
        target: LOGGER, principal = %line.principal, operation = ?line.operation, host = %line.host,
        resource = ?line.resource, name = short(line.name), request = ?line.api, "allowed"
    );
}

/// Logs that a client may not do what it asked for.
pub(crate) fn refused(line: &Line<'_>) {
    tracing::info!(
        target: LOGGER, principal = %line.principal, operation = ?line.operation, host = %line.host,
        resource = ?line.resource, name = short(line.name), request = ?line.api, "denied"
    );
}

fn short(name: &str) -> &str {
    let end = name.char_indices().nth(NAME_CHARS_MAX);
    end.map_or(name, |(at, _)| &name[..at])
}
