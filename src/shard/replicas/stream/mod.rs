//! Replication between two Ringlog brokers as a stream, from the core of the leader to the core of the follower.
//!
//! The leader pushes new records without being asked. The follower reports how far they are safe whenever its disk has answered.
//!
//! A stream carries only the usual case: a replica in the ISR whose next records are in the leader's memory. For everything else,
//! either side ends the partition's **seat** in the stream, and the [fetcher](super::fetcher) goes on with Kafka's protocol.
//!
//! | to see | look at |
//! | --- | --- |
//! | the frames | [`wire`] |
//! | the leader's side | [`feed`] |
//! | the follower's side | [`intake`] |
//! | which partitions get a seat | [`seats`] |
//! | how the connection reaches the leader's core | [`streams`](crate::shard::clients::streams) |

pub(crate) mod feed;
mod intake;
pub(super) mod seats;
pub(crate) mod wire;
