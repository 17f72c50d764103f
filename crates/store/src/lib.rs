//! The object store of tiered storage. Nothing here runs on a shard: [`Store`] takes jobs, and answers on its own threads.
//!
//! | to see | look at |
//! | --- | --- |
//! | the jobs that shards give it, and its threads | [`jobs`], [`lane`] |
//! | how a segment is copied, loaded and deleted | [`transfers`], [`pace`] |
//! | buckets and directories | [`objects`], [`clouds`], [`http`] |
//! | how to distinguish a directory from its copy, or from an empty mount point | [`identity`] |
//! | `ringlog check` | [`mod@probe`] |
//!
//! With the feature `sim`, the folder `sim` has the twins of [`lane`] and [`objects`].
#![forbid(unsafe_code)]

#[cfg(not(feature = "sim"))]
mod clouds;
mod failure;
#[cfg(not(feature = "sim"))]
mod http;
mod identity;
mod jobs;
#[cfg_attr(feature = "sim", path = "sim/lane.rs")]
mod lane;
#[cfg_attr(
    feature = "sim",
    expect(dead_code, reason = "the simulated store has no connections")
)]
pub mod limits;
#[cfg_attr(feature = "sim", path = "sim/objects.rs")]
mod objects;
mod pace;
mod probe;
mod transfers;

use ringlog_metadata::metadata::config::remote as settings;
use ringlog_tier as tier;
use {ringlog_base as base, ringlog_io::io, ringlog_log::log};

pub use failure::Failure;
#[doc(hidden)]
pub use identity::DirectoryIdentity;
pub use jobs::{Reply, Store};
#[cfg(feature = "sim")]
pub use objects::{calm, contents, replace_contents};
#[doc(hidden)]
pub use probe::{ProbeError, probe_store};
pub use probe::{explained, probe};
