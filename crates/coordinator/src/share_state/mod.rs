//! The share coordinator: the durable state of share-partitions (KIP-932). A share-partition is the view that one share
//! group has of one partition. The partition's leader decides who gets which record, and stores the outcome here.
//!
//! One [`Coordinator`] serves one partition of `__share_group_state`, as a [`Machine`](crate::coordinator::Machine). It
//! behaves as the coordinator of Kafka 4.4, and each can load the records of the other.

mod batches;
mod coordinator;
mod operation;
mod records;
mod sizes;
mod state;

#[cfg(test)]
pub(crate) mod tests;

#[cfg(test)]
pub(crate) use batches::merge;
pub(crate) use coordinator::stored_bytes;
pub use coordinator::{Coordinator, Request, Response};
pub use operation::{Operation, Outcome};
#[doc(hidden)]
pub use sizes::unfinished_max;
pub use state::{NO_START_OFFSET, ShareKey, ShareState, StateBatch, StateError, general_message};
