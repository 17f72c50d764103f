//! Ringlog, a Kafka-compatible broker for Linux. ARCHITECTURE.md shows the whole, the path of a produce and a fetch, and what
//! must always hold. CONTRIBUTING.md has a glossary.
//!
//! The crates in `crates/` decide and do I/O, and this one re-exports their modules. Its own modules are **drivers**: they
//! execute what pure code decides, and report the results back to it.
//!
//! | content | module |
//! | --- | --- |
//! | one core: connections, APIs, partitions, coordinators | [`shard`] |
//! | from a frame to its handler | [`shard::clients::connection`], [`shard::api::dispatch`] |
//! | the one place where effects become I/O | [`shard::storage::apply`] |
//! | what all threads share, and what crosses between them | `ringlog_node`, [`calls`] |
//! | the metadata log, or the way to a cluster's controllers | [`control`] |
//! | metrics and health; the web console | [`control::web`], [`console`] |
//! | settings, recovery, start and stop | [`boot`] |
//! | subcommands | [`cli`] |
//! | a simulation of the whole broker, with the feature `sim` | `sim` |
//!
//! Hidden items are public only for the other crates of the workspace, and may change.
#![forbid(unsafe_code)]

#[cfg(feature = "broker")]
pub mod boot;
#[cfg(feature = "broker")]
pub mod cli;
#[cfg(feature = "broker")]
pub mod console;
#[cfg_attr(not(feature = "broker"), expect(dead_code, unused_imports))]
mod limits;
#[cfg(feature = "broker")]
pub mod shard;
#[cfg(any(test, feature = "sim"))]
pub mod sim;
#[cfg(test)]
mod tidy;

pub use ringlog_auth::{access, certificates, sasl};
pub use ringlog_coordinator::{
    coordinator, fetch_session, group, share_partition, share_state, transaction,
};
pub use ringlog_log::{log, partition, replication};
pub use ringlog_metadata::{audit, kraft, metadata, metrics, pattern, quota, telemetry};
pub use ringlog_protocol as protocol;

#[cfg(feature = "broker")]
pub use {node::calls, ringlog_io::io, ringlog_io::mesh};
#[cfg(feature = "broker")]
use {ringlog_bench as bench, ringlog_net as net, ringlog_tools as tools};
#[cfg(feature = "broker")]
use {ringlog_control::admin, ringlog_node as node};
#[cfg(feature = "broker")]
use {ringlog_store as store, ringlog_tier as tier};

/// The control plane: ordinary threads that decide metadata changes, write or follow the metadata log, and serve the admin port.
#[cfg(feature = "broker")]
pub mod control {
    pub use ringlog_control::admin::{gate, surveyor, web};
    pub(crate) use ringlog_control::control::{controller, member, voter};
    pub use ringlog_control::control::{metadata_log, run};
    pub use ringlog_net::{provider, tls};
    pub use ringlog_node::{audit, mailbox, metrics, turns};
}

/// The basic types: ids, offsets, epochs and times.
pub mod base {
    pub use ringlog_base::*;

    /// The bounds of all crates, each with its reason.
    pub mod limits {
        pub use crate::limits::*;
    }
}
