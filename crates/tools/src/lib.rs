//! The commands that talk to a running cluster, Kafka or Ringlog. The console builds on them.
#![forbid(unsafe_code)]

pub mod admin;
pub mod cluster;
pub mod health;
pub mod progress;
pub mod top;

use ringlog_auth::{access, sasl};
use ringlog_base as base;
use ringlog_io::io;
use ringlog_metadata::limits;
use ringlog_metadata::metadata;
use ringlog_net as net;
use ringlog_protocol as protocol;
