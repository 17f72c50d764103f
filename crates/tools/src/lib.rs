//! The commands that need no broker in their process. [`commands`] talk to a running cluster, Kafka or Ringlog, through
//! [`ringlog_client`]. [`advice`] judges the host, and [`generate`] prints files.
#![forbid(unsafe_code)]

pub mod admin;
pub mod advice;
#[path = "compat.rs"]
pub mod cluster;
#[doc(hidden)]
pub mod commands;
pub mod debug;
#[doc(hidden)]
pub mod diff;
pub mod generate;
pub mod health;
pub mod progress;
pub mod top;

use ringlog_auth::{access, sasl};
use ringlog_base as base;
use ringlog_io::io;
use ringlog_metadata::kraft;
use ringlog_metadata::limits;
use ringlog_metadata::metadata;
use ringlog_net as net;
use ringlog_protocol as protocol;
use ringlog_schemas as schemas;
use ringlog_store as store;
use ringlog_tier as tier;
