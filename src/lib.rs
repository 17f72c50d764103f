//! Ringlog, a Kafka-compatible broker for Linux. This page is the map of the code. ARCHITECTURE.md shows the whole, the
//! path of a produce and a fetch, and what must always hold. CONTRIBUTING.md has a glossary.
//!
//! Each module is pure, an edge or a driver.
//!
//! **Pure** modules work on bytes and state only. They have no clock, randomness, sockets, files or async, and build with
//! `--no-default-features`.
//!
//! | content | module |
//! | --- | --- |
//! | ids, offsets, epochs, the clock reading; every bound | [`base`], [`base::limits`] |
//! | which APIs are served, in which versions | [`protocol::api`] |
//! | bytes to messages and back | [`protocol::frame`], [`protocol::messages`] |
//! | record batches: checks, stamps, compression | [`protocol::records`] |
//! | one partition's log: appends, reads, what to write next | [`log`], [`log::write_plan`] |
//! | what is valid after a crash | [`log::recovery`] |
//! | what compaction keeps | [`log::compaction`] |
//! | who waits for which offset; what may be acknowledged | [`partition`] |
//! | the partitions that each consumer fetches | [`fetch_session`] |
//! | which records are committed; where the logs of two replicas diverge | [`replication`] |
//! | what a coordinator is; consumer groups and their offsets | [`coordinator`], [`group`] |
//! | which producer may use a transactional id, and how its transactions end | [`transaction`] |
//! | the durable state of share-partitions | [`share_state`] |
//! | which member of a share group has which records; dead letters | [`share_partition`] |
//! | the records and files of Kafka's metadata log | [`kraft`] |
//! | who a client is, and what it may do | [`access`] |
//! | who did what, from where, and with what result | [`audit`] |
//! | how clients log in; certificates and their keys | [`sasl`], [`certificates`] |
//! | client quotas, and what clients have used of them | [`quota`] |
//! | regular expressions from clients | [`pattern`] |
//! | the figures of topics and groups for a scrape; lag | [`metrics`] |
//! | the metrics that clients push | [`telemetry`] |
//! | the cluster's state, its changes, all settings | [`metadata`], [`metadata::controller`], [`metadata::config`] |
//!
//! **Edge** modules use the operating system. They know nothing of Kafka.
//!
//! | content | module |
//! | --- | --- |
//! | executors, sockets, files, memory, zero-copy sends | [`io`] |
//! | queues between threads | [`mesh`] |
//!
//! **Driver** modules execute what the pure code decides, and report the results back to it.
//!
//! | content | module |
//! | --- | --- |
//! | one core: connections, APIs, partitions, coordinators | [`shard`] |
//! | from a frame to its handler | [`shard::clients::connection`], [`shard::api::dispatch`] |
//! | the one place where effects become I/O | [`shard::partitions::apply`] |
//! | compaction, off the cores | [`shard::partitions::compaction`] |
//! | what crosses between cores | [`calls`] |
//! | the metadata log, metrics and health | [`control`] |
//! | settings, recovery, start and stop | [`boot`] |
//! | the load generator | [`bench`](mod@bench) |
//! | subcommands | [`cli`] |
//! | the web console | [`console`] |
//! | requests of tools to any broker | `client` |
//! | a simulation of the whole broker, with the feature `sim` | `sim` |
//!
//! Not supported yet: tiered storage.
//! docs/compatibility.md lists what is missing, by API.

// Crate-private items that only the broker uses. The build with the broker finds the code that nothing uses.
#![cfg_attr(not(feature = "broker"), expect(dead_code))]

pub mod access;
pub mod audit;
pub mod base;
pub mod certificates;
pub mod coordinator;
pub mod fetch_session;
pub mod group;
pub mod kraft;
pub mod log;
pub mod metadata;
pub mod metrics;
pub mod partition;
pub mod pattern;
pub mod protocol;
pub mod quota;
pub mod replication;
pub mod sasl;
pub mod share_partition;
pub mod share_state;
pub mod telemetry;
pub mod transaction;

#[cfg(feature = "broker")]
mod admin;
#[cfg(feature = "broker")]
mod bench;
#[cfg(feature = "broker")]
pub mod boot;
#[cfg(feature = "broker")]
pub mod cli;
#[cfg(feature = "broker")]
pub mod console;
#[cfg(feature = "broker")]
pub mod control;
#[cfg(feature = "broker")]
pub mod io;
#[cfg(feature = "broker")]
pub mod mesh;
#[cfg(feature = "broker")]
mod net;
#[cfg(feature = "broker")]
mod node;
#[cfg(feature = "broker")]
pub mod shard;
#[cfg(any(test, feature = "sim"))]
pub mod sim;
#[cfg(test)]
mod tidy;

#[cfg(feature = "broker")]
pub use node::calls;
