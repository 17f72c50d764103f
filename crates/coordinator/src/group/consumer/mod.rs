//! Groups with the consumer protocol (KIP-848): the coordinator assigns the partitions, and members learn their own with
//! each heartbeat. [`group`] has the state of a group. Its parts are the values of its records, so each change of a part
//! is a record.
//!
//! A heartbeat takes these steps: [`heartbeat`] checks the member and its subscription, [`target`] computes the assignment
//! that the group should have, and [`reconcile`] brings the member closer to it. A partition changes hands only after its
//! owner has reported that it has revoked the partition.

mod assignors;
mod classic;
pub(super) mod describe;
pub(super) mod group;
pub(super) mod hash;
pub(super) mod heartbeat;
mod leave;
pub(super) mod member;
mod migrate;
mod offsets;
mod patterns;
mod racks;
mod reconcile;
pub(super) mod records;
pub(super) mod requests;
mod search;
mod target;
