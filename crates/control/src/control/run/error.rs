//! The errors that end a running broker.

use std::io;

use thiserror::Error;

use crate::base::ShardId;
use crate::control::member::MemberError;
use crate::limits::STOP_MS_MAX;
use crate::metadata::ApplyError;

/// The reason why the broker ended, except for a requested shutdown.
#[derive(Debug, Error)]
pub enum ControlError {
    /// An error of the thread's runtime, signals or sockets.
    #[error("cannot start the control thread: {0}")]
    Runtime(#[from] io::Error),
    /// A shard ended.
    #[error("shard {0} failed: {1}")]
    Shard(ShardId, io::Error),
    /// The broker cannot belong to its cluster any more.
    #[error(transparent)]
    Member(#[from] MemberError),
    /// A durable change does not fit the state before it.
    #[error("internal error: the cluster's state cannot follow the metadata log: {0}")]
    Apply(#[from] ApplyError),
    /// A shard did not drain, or the metadata log was not written, in time.
    #[error("the shards did not stop within {} s: the next start recovers all partitions", STOP_MS_MAX / 1000)]
    Stuck,
    /// A second signal.
    #[error("a second signal stopped the broker at once: the next start recovers all partitions")]
    Impatient,
    /// The checkpoints of the shutdown could not be written.
    #[error("cannot write the checkpoints of a clean shutdown: {0}")]
    Checkpoints(io::Error),
}
