//! Groups with the consumer protocol (KIP-848): the coordinator assigns the partitions, and members learn their own with
//! each heartbeat. [`group`] has the state that they add to a [modern group](super::modern).
//!
//! A heartbeat takes these steps: [`heartbeat`] checks the member and its subscription, [`target`] computes the assignment
//! that the group should have, and [`reconcile`] brings the member closer to it. A partition changes hands only after its
//! owner has reported that it has revoked the partition.

mod assignors;
mod classic;
mod describe;
pub(super) mod group;
pub(super) mod hash;
mod heartbeat;
mod kind;
pub(super) mod member;
mod migrate;
mod patterns;
mod racks;
mod reconcile;
pub(super) mod records;
pub(super) mod requests;
mod search;
mod target;
