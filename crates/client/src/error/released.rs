//! The error type of earlier releases, which has the error code only in its text. [`compat`](crate::compat) converts to it.

use std::io;

use thiserror::Error;

/// The reasons why a request has no answer.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The name cannot be resolved, or the text is not an address.
    #[error("cannot resolve the address {address}: {why}")]
    Unresolved { address: String, why: io::Error },
    /// The connection failed.
    #[error("cannot connect to {address}: {why}")]
    Connect { address: String, why: io::Error },
    /// The handshake failed.
    #[error("cannot connect to {address} with TLS: {why}")]
    Tls { address: String, why: io::Error },
    /// The broker takes too long to answer.
    #[error("{address} has not answered {what} within {seconds} s (--timeout)")]
    Slow {
        address: String,
        what: &'static str,
        /// The time limit.
        seconds: u64,
    },
    /// The connection broke.
    #[error("lost the connection to {address} during {what}: {why}")]
    Lost {
        address: String,
        what: &'static str,
        why: io::Error,
    },
    /// The response does not match the request.
    #[error("invalid response from {address} to {what}: {why}")]
    Protocol {
        address: String,
        what: &'static str,
        why: String,
    },
    /// The broker does not support an API, or none of the versions that this client supports.
    #[error("{address} supports no version of {api} that this program supports")]
    Unsupported { address: String, api: &'static str },
    /// The cluster has not chosen a leader or coordinator yet, or it is loading.
    #[error("{what} is not possible yet: {why}")]
    NotYet {
        what: String,
        /// Kafka's name of the error.
        why: String,
    },
    /// The cluster does not have a topic, a group or a node.
    #[error("the {kind} {name} does not exist{hint}")]
    Unknown {
        kind: &'static str,
        name: String,
        hint: &'static str,
    },
    /// The broker refused the request.
    #[error("{what} failed: {why}")]
    Refused {
        what: String,
        /// Kafka's name of the error, and the broker's message if it sent one.
        why: String,
    },
}
