//! The Kafka client of the command line, the console, the HTTP proxy, the schema registry and the load generator. It works with
//! any Kafka-compatible cluster. docs/internals/client.md has the decisions.
//!
//! | to see | look at |
//! | --- | --- |
//! | one connection: versions, SASL, and one request at a time | [`Client`], [`session`], [`blocking`] |
//! | the errors, with Kafka's codes | [`ClientError`] |
//! | the nodes of a cluster, and the connections to them | [`Cluster`], [`pool`] |
//! | the connections of a broker's services to their own cluster | [`local`] |
//! | connections that wait for the next request of an HTTP caller | [`idle`] |
//! | how a request finds its leader or coordinator | [`leaders`], [`routes`] |
//! | which errors are retried, and for how long | [`retry`] |
//! | changes that a broker has sent to its controller twice | [`repeated`] |
//! | reading and writing records | [`fetch`], [`aborted`], [`offsets`], [`writer`], [`records`] |
//! | creating, growing and deleting topics | [`topics`] |
//! | groups, settings, sizes, health and dead-letter records | [`admin`] |
//! | sums of which a part is unknown | [`total`] |
//! | sizes, times and settings as people write them | [`values`] |
//! | the released signatures, for other programs | [`compat`] |
//!
//! A [`Client`] sends a request once. A [`Cluster`] routes it, and retries it.
#![doc(hidden)]
#![forbid(unsafe_code)]

pub mod aborted;
pub mod admin;
mod cluster;
pub mod compat;
mod connection;
mod error;
pub mod fetch;
pub mod idle;
pub mod leaders;
pub mod local;
pub mod offsets;
pub mod pool;
pub mod records;
pub mod repeated;
pub mod retry;
pub mod routes;
#[cfg(test)]
mod testing;
pub mod topics;
pub mod total;
pub mod values;
pub mod writer;

pub use cluster::Cluster;
pub use connection::*;
pub use error::{ClientError, Entity, LoginFailure, check, check_with, error_name};

use ringlog_auth::sasl;
use ringlog_base as base;
use ringlog_io::io;
use ringlog_metadata::{limits, metadata};
use ringlog_protocol as protocol;
