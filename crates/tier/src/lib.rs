//! Tiered storage (KIP-405) without I/O: Kafka's records about remote segments, and the objects of Aiven's plugin.
//! docs/internals/tiered.md has the decisions.
//!
//! | to see | look at |
//! | --- | --- |
//! | a remote segment, and how far it belongs to a replica's log | [`segment`] |
//! | the records of `__remote_log_metadata`, and what they add up to | [`event`], [`catalog`], [`remote_log`] |
//! | what a leader copies and deletes | [`rules`] |
//! | the names and the contents of objects | [`keys`], [`manifest`], [`indexes`] |
//! | how a segment becomes objects | [`packer`] |
//! | how objects become verified batches | [`layout`], [`window`], [`markers`] |
//! | how a log is found in the objects alone | [`salvage`], [`reindex`] |
#![forbid(unsafe_code)]

pub mod catalog;
mod compat;
mod error;
pub mod event;
#[cfg(any(test, fuzzing))]
pub mod fuzz;
pub mod indexes;
pub mod keys;
pub mod layout;
pub mod limits;
pub mod manifest;
#[doc(hidden)]
pub mod markers;
pub mod packer;
#[doc(hidden)]
pub mod reindex;
pub mod remote_log;
pub mod rules;
pub mod salvage;
pub mod segment;
#[cfg(any(test, fuzzing))]
mod testing;
pub mod window;

use ringlog_base as base;
use ringlog_log::log;
use ringlog_metadata::metadata::config::remote as settings;
use ringlog_protocol as protocol;

pub use compat::Result;
#[doc(hidden)]
pub use error::{EventError, PageError, SegmentError};
