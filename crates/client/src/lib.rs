//! A client for any Kafka-compatible cluster.
#![doc(hidden)]
#![forbid(unsafe_code)]

mod connection;
pub mod leaders;

pub use connection::*;

use ringlog_auth::sasl;
use ringlog_base as base;
use ringlog_io::io;
use ringlog_metadata::{limits, metadata};
use ringlog_protocol as protocol;
