//! What all threads of a node share. Shards and the control plane know each other only through it.
//!
//! | to see | look at |
//! | --- | --- |
//! | what crosses between threads | [`calls`], [`mailbox`] |
//! | the data directories | [`log_dirs`], [`checkpoints`], [`log_start`], [`journal_folder`], [`turns`] |
//! | evidence of old or incomplete files | [`start_history`], [`skipped_damage`] |
//! | the replicas that wait for an election | [`leaderless`] |
//! | credentials, reports and rates of cluster links | [`links`] |
//! | the counters of the shards | [`metrics`] |
//! | the broker's phase, and the progress of recovery | [`broker_state`] |
//! | answers of shards and of controllers | [`answers`] |
//! | controller addresses that lead to different clusters | [`split`] |
#![forbid(unsafe_code)]

pub mod answers;
#[doc(hidden)]
pub mod broker_state;
#[doc(hidden)]
pub mod build_info;
pub mod calls;
pub mod checkpoints;
mod compat;
pub mod ids;
pub mod journal_folder;
#[doc(hidden)]
pub mod leaderless;
#[doc(hidden)]
pub mod links;
pub mod log_dirs;
pub mod log_start;
pub mod mailbox;
pub mod metrics;
pub mod services;
#[doc(hidden)]
pub mod skipped_damage;
#[doc(hidden)]
pub mod split;
#[doc(hidden)]
pub mod start_history;
pub mod turns;

pub use compat::*;

use ringlog_auth::access;
use ringlog_base as base;
use ringlog_coordinator::{fetch_session, group, share_partition, share_state, transaction};
use ringlog_io::io;
use ringlog_limits as limits;
use ringlog_log::{log, partition, replication};
use ringlog_metadata::{metadata, quota};
use ringlog_protocol as protocol;
