//! The basic types: ids, offsets, epochs and times, every bound ([`limits`]), and free lists. This module uses no other.
#![forbid(unsafe_code)]

mod collect;
pub mod defects;
mod distinct;
#[cfg(any(test, feature = "testing"))]
#[doc(hidden)]
pub mod fuzz;
#[doc(hidden)]
pub mod gss;
mod ids;
pub mod limits;
mod log_limit;
#[doc(hidden)]
pub mod mounts;
mod mutex;
mod read_at;
#[doc(hidden)]
pub mod readings;
#[doc(hidden)]
pub mod recycle;
#[cfg(any(test, feature = "testing"))]
#[doc(hidden)]
pub mod testing;
#[doc(hidden)]
pub mod text;
mod time;

#[doc(hidden)]
pub use collect::CollectMap;
#[doc(hidden)]
pub use distinct::are_distinct;
pub use ids::{
    GenerationId, LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId, ShardId,
    TopicId, TopicPartition,
};
pub use log_limit::LogLimit;
#[doc(hidden)]
pub use mutex::lock;
#[doc(hidden)]
pub use read_at::ReadAt;
pub use time::{Jumps, MonoMs, Now, TimestampMs};
