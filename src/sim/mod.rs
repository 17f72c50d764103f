//! Simulates a whole broker with its clients, its disk and its network. A seed determines everything, so a failure can
//! be repeated.
//!
//! | to see | look at |
//! | --- | --- |
//! | what must hold | [`history`], [`model`] |
//! | what happens to the broker: kills, power cuts, disk troubles | [`run`] |
//! | what happens to its files after a crash | `mishaps` |
//! | how the broker is put together | [`broker`] |
//! | what clients do | [`client`], [`producer`], [`consumer`], [`churn`], [`keeper`], [`member`], `mover`, `share_consumer` |
//! | exactly-once pipelines | [`transactions`] |
//! | topics with keys, whose replicas are compared with a model | `tables` |
//! | a cluster of several brokers | [`cluster`] |
//! | the simulated system: clock, tasks, disk, network | the files of `crates/io/src/io/sim` |

#[cfg(feature = "sim")]
pub mod broker;
#[cfg(feature = "sim")]
pub mod churn;
#[cfg(feature = "sim")]
pub mod client;
#[cfg(feature = "sim")]
pub mod cluster;
#[cfg(feature = "sim")]
pub mod consumer;
pub mod history;
#[cfg(feature = "sim")]
pub mod keeper;
#[cfg(feature = "sim")]
pub mod member;
#[cfg(feature = "sim")]
mod mishaps;
pub(crate) mod model;
#[cfg(feature = "sim")]
mod mover;
#[cfg(feature = "sim")]
pub mod producer;
#[cfg(feature = "sim")]
pub mod run;
#[cfg(feature = "sim")]
mod share_consumer;
#[cfg(feature = "sim")]
pub(crate) mod tables;
#[cfg(feature = "sim")]
pub mod transactions;
#[cfg(feature = "sim")]
pub mod world;
