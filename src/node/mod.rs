//! What all threads of a node share. Shards and the control plane know each other only through it.
//!
//! | to see | look at |
//! | --- | --- |
//! | what crosses between threads | [`calls`], [`mailbox`] |
//! | the data directories | [`log_dirs`], [`checkpoints`], [`turns`] |
//! | the counters of the shards | [`metrics`] |
//! | the audit log | [`audit`] |

pub mod audit;
pub mod calls;
pub(crate) mod checkpoints;
pub(crate) mod ids;
pub(crate) mod log_dirs;
pub mod mailbox;
pub mod metrics;
pub mod turns;
