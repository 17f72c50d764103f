//! The durable state of share-partitions (KIP-932). A share-partition is the view that one share group has of one partition.

mod state;

pub use state::{NO_START_OFFSET, ShareKey, ShareState, StateBatch, StateError};
