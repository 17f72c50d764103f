//! Replication between brokers, on the shard that owns a replica.
//!
//! | to see | look at |
//! | --- | --- |
//! | how a follower copies records from its leader | [`fetcher`], [`copy`] |
//! | how a leader notes what its followers have, and changes the ISR | [`isr`] |
//! | a connection to another broker | [`link`], [`links`] |
//! | where the logs of a leader begin and end | [`offsets`] |
//! | what a follower need not repeat in its fetches | [`session`] |
//! | limits for copying | [`throttle`] |
//! | what a replica does while its disk is full | [`aside`] |
//! | how it replaces damaged or outdated records | [`repair`] |
//!
//! The rules are in [`replication`](crate::replication).

pub mod aside;
pub mod copy;
pub mod fetcher;
pub mod isr;
mod offsets;
pub mod repair;
mod session;
mod tiered;
