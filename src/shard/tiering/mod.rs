//! Keeps the remote segments of a shard's partitions: in rounds, each replica verifies them, and each leader copies and deletes.
//!
//! | to see | look at |
//! | --- | --- |
//! | when a round runs | [`rounds`] |
//! | the topic `__remote_log_metadata` | [`ledger`] |
//! | how that topic loses its obsolete records | [`trimming`] |
//! | leader epochs that a replica lacks | [`epochs`] |
//! | a leader that has lost its local log | [`resume`] |
//! | the copy of a segment, and the check of another broker's | [`copy`] |
//! | when a local segment is deleted | [`local_retention`] |
//! | the retention of remote segments | [`expiry`] |
//! | the segments of deleted topics, and of unknown ones | [`deleted_topics`] |
//! | the checks of the store, the owner and the leader | [`evidence`] |
//! | objects that no record names | [`strays`] |
//!
//! The rules are in the crate `tier`.

mod copy;
mod deleted_topics;
mod epochs;
mod evidence;
mod expiry;
mod ledger;
mod local_retention;
mod resume;
mod rounds;
mod state;
mod strays;
mod trimming;

pub(super) use rounds::start;
