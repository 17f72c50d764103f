//! Decides which records of a replicated partition are committed, and keeps the logs of its replicas equal.
//!
//! - The **leader** ([`Leader`]) tracks the progress of each follower. This determines the high watermark, the changes
//!   of the ISR that it proposes to the controller, and the answer to `acks=all`.
//! - A **follower** fetches from the end of its log. If its history differs from the leader's, [`divergence`] and
//!   [`common_end`] say where the two logs diverge, and the follower truncates its log there.
//!
//! The rules are those of Kafka's `Partition` and `AbstractFetcherThread` (KIP-101, 279, 497, 595, 903, 966). One rule
//! is stricter: a follower that reports how far it has synced counts only up to there. The tests run a cluster of three
//! replicas through elections, power cuts and delayed messages, and also with one defect at a time.

mod history;
mod leader;

pub use history::{common_end, divergence, last_epoch};
pub use leader::{FollowerFetch, Leader, Limits, Proposal, Replica, Replicas};

#[cfg(test)]
mod tests;
