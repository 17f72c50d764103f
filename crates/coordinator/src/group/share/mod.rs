//! Share groups (KIP-932). The coordinator assigns partitions as in a consumer group, but several members may have the same
//! one, so nobody revokes anything. Members and most records are those of [`consumer`](super::consumer) groups.
//!
//! A group has no offsets here. Its progress is in [share-partitions](crate::share_state), and a partition is assigned only
//! once it has one. [`partitions`] records which exist, and [`heartbeat`] and [`changes`] have the driver create and delete them.

mod assignor;
pub(super) mod changes;
pub(super) mod describe;
mod expiry;
pub(super) mod group;
pub(super) mod heartbeat;
mod kind;
pub(super) mod partitions;
pub(super) mod records;
