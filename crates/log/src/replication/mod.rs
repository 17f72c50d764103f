//! Decides which records of a replicated partition are committed, and keeps the logs of its replicas equal.
//!
//! - The **leader** ([`Leader`]) tracks the progress of each follower. This determines the high watermark, the changes
//!   of the ISR that it proposes to the controller, and the answer to `acks=all`.
//! - A **follower** fetches from the end of its log. If its history differs from the leader's, [`divergence`] and
//!   [`common_end`] say where the two logs diverge, and the follower truncates its log there.
//!
//! The rules are those of Kafka's `Partition` and `AbstractFetcherThread` (KIP-101, 279, 497, 595, 903, 966). One rule
//! is stricter: a follower that reports how far it has synced counts only up to there. The tests run a cluster of three
//! replicas through elections, power cuts and delayed messages, and also with one rule disabled at a time.

mod history;
mod leader;

pub use history::{common_end, divergence, last_epoch};
pub use leader::{FollowerFetch, Leader, Limits, Proposal, Replica, Replicas};

/// The rules that prevent the loss of records. Tests disable one rule at a time, to prove that they detect its absence.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Rule {
    /// Replicas that are proposed for the ISR count at once.
    CountProposed,
    /// Replicas that are to leave the ISR count until the controller has confirmed it.
    CountLeaving,
    /// A follower counts only up to the end of its synced records.
    CountSynced,
    /// A follower joins the ISR only after it has reached the start of the leader's epoch.
    JoinAfterEpochStart,
    /// A follower joins the ISR only after it has reached the high watermark.
    JoinAtHighWatermark,
    /// The high watermark does not move while the ISR is smaller than `min.insync.replicas`.
    StandStill,
    /// A request that a broker sent before its restart does not count.
    CheckBrokerEpoch,
    /// A truncation compares the histories of both logs.
    CompareBoth,
}

/// True unless a simulation leaves the rule out.
#[cfg(not(test))]
fn holds(rule: Rule) -> bool {
    use crate::base::defects::{Defect, has};
    !has(match rule {
        Rule::CountProposed => Defect::ProposedDoNotCount,
        Rule::CountLeaving => Defect::LeavingDoNotCount,
        Rule::CountSynced => Defect::FetchBeforeSync,
        Rule::JoinAfterEpochStart => Defect::JoinBeforeEpochStart,
        Rule::JoinAtHighWatermark => Defect::JoinBeforeWatermark,
        Rule::StandStill => Defect::WatermarkMovesAlone,
        Rule::CheckBrokerEpoch => Defect::OldBrokersCount,
        Rule::CompareBoth => Defect::CutByLeaderOnly,
    })
}

#[cfg(test)]
use tests::holds;

#[cfg(test)]
mod tests;
