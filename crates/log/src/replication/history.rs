//! Compares the leader epochs of two logs, to find where they diverge.

use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, Offset};
use crate::log::{EpochEnd, LeaderEpochs};

/// The epoch of the last record of a log that ends at `log_end`. A follower sends it with each fetch. `None` if the log
/// is empty.
pub fn last_epoch(epochs: &LeaderEpochs, log_end: Offset) -> Option<LeaderEpoch> {
    epochs.epoch_for(log_end.plus(-1))
}

/// Compares a fetch with the leader's log. `known` is the end of the largest epoch in that log that is not above the last
/// fetched one. If the follower's log is no prefix of the leader's, this returns `known` for [`common_end`].
pub fn divergence(
    known: EpochEnd,
    last_fetched: LeaderEpoch,
    fetch_offset: Offset,
) -> Option<EpochEnd> {
    (known.epoch < last_fetched || known.end_offset < fetch_offset).then_some(known)
}

/// The offset at which a follower has to cut its log, given the leader's answer. The logs may still differ below it. Then
/// the next fetch finds another end.
pub fn common_end(epochs: &LeaderEpochs, log_end: Offset, leader: EpochEnd) -> Offset {
    let end = leader.end_offset.min(log_end);
    match epochs.end_offset_for(leader.epoch, log_end) {
        Some(own) if !has(Defect::CutByLeaderOnly) => own.end_offset.min(end),
        _ => end,
    }
}
