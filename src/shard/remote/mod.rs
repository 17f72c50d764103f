//! A shard's side of remote storage: the records that it has loaded, and the way to the store's threads.
//!
//! No read waits here. It gets [`Miss::Pending`] and starts a load, whose end wakes the partition's readers. So the load outlives
//! the fetch, and other partitions of that fetch do not wait.

mod aborts;
mod ahead;
mod cache;
pub(crate) mod errands;
mod loads;
pub(crate) mod read;
pub(crate) mod state;

pub(crate) use state::{Miss, Remote};
