//! The state that a broker keeps for its clients, without I/O.
//!
//! | content | module |
//! | --- | --- |
//! | what a coordinator is | [`coordinator`] |
//! | groups of all protocols, and their offsets | [`group`] |
//! | which producer may use a transactional id, and how its transactions end | [`transaction`] |
//! | the durable state of share-partitions | [`share_state`] |
//! | which member of a share group has which records; dead letters | [`share_partition`] |
//! | the partitions that each consumer fetches | [`fetch_session`] |
#![forbid(unsafe_code)]

pub mod coordinator;
pub mod fetch_session;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
pub mod group;
pub mod limits;
pub mod share_partition;
pub mod share_state;
pub mod transaction;

use ringlog_auth::access;
use ringlog_base as base;
#[cfg(test)]
use ringlog_metadata::kraft;
use ringlog_metadata::{metadata, metrics, pattern, quota};
use ringlog_protocol as protocol;
