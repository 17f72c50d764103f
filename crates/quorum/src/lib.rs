//! One controller's copy of the metadata log, and its part in elections, without I/O. The crate `raft` decides both.
//!
//! **A term is an epoch, an index is the offset after a record, and a batch of n records is n entries.** So Kafka's files are the
//! whole state of Raft. The entries are empty: batches travel beside them, and always whole.
//!
//! | content | module |
//! | --- | --- |
//! | the batches since a snapshot, and the voters that they name | [`log`] |
//! | what controllers send each other | [`message`] |
//! | the state machine | [`replica`] |
//! | the timeouts of elections | [`timers`] |
//!
//! docs/internals/quorum.md explains the rules that are not Raft's.
#![forbid(unsafe_code)]

#[cfg(any(test, fuzzing))]
pub mod fuzz;
pub mod limits;
pub mod log;
pub mod message;
pub mod replica;
#[doc(hidden)]
pub mod timers;

#[cfg(test)]
mod tests;

use ringlog_base as base;
use ringlog_metadata::kraft;
use ringlog_protocol as protocol;
