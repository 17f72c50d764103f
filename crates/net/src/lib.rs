//! The security of Kafka listeners. [`listeners`] and [`logins`] protect the connections that shards and controllers accept, and
//! [`settings`] reads the configuration files of brokers and clients.
#![forbid(unsafe_code)]

mod compat;
pub mod listeners;
pub mod logins;
pub mod settings;
mod stamps;
pub mod users;

pub use compat::*;

use ringlog_auth::{access, sasl};
use ringlog_base as base;
use ringlog_io::io;
use ringlog_metadata::limits;
use ringlog_metadata::{metadata, pattern};
use ringlog_protocol as protocol;
