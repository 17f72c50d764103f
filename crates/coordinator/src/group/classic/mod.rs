//! Classic groups: their members join, and their leader assigns the partitions. [`group`] has the state of a group; each
//! request that changes it has a file of its own.

pub(super) mod describe;
pub(super) mod group;
mod join;
pub(super) mod member;
mod membership;
mod offsets;
mod rebalance;
pub(super) mod requests;
mod sync;
