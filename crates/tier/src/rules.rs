//! What the leader of a partition copies, and what it deletes. The rules are those of Kafka's `RemoteLogManager`.

use std::sync::Arc;

use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, Offset, TimestampMs};
use crate::catalog::Catalog;
use crate::event::State;
use crate::keys::Listed;
use crate::limits::DELETED_TOGETHER_MAX;
use crate::log::{Log, Segment};
use crate::remote_log::RemoteLog;
use crate::segment::{Lineage, RemoteSegment};

/// A segment to delete, with its present state.
pub type Condemned = (Arc<RemoteSegment>, State);

/// The closed local segments without a verified copy, each with its end.
pub fn uncopied(log: &Log) -> impl Iterator<Item = (&Segment, Offset)> {
    let ends = log.segments().skip(1).map(|it| it.base_offset);
    let copied_end = log.copied_end();
    (log.segments().zip(ends)).skip_while(move |(_, end)| *end <= copied_end)
}

/// The segment to copy now. `stable_end` is the end of the sealed segments, or the last stable offset if that is lower.
pub fn next_copy(log: &Log, stable_end: Offset, now: TimestampMs) -> Option<(Segment, Offset)> {
    let tier = log.tier().filter(|it| it.copies)?;
    let (segment, end) = uncopied(log).next().filter(|it| it.1 <= stable_end)?;
    // A time in the future would never become old.
    let age_ms = now.0.saturating_sub(segment.largest_timestamp().0);
    let is_old = (tier.copy_lag_ms).is_some_and(|lag| !(0..lag).contains(&age_ms));
    let is_buried = || (tier.copy_lag_bytes).is_some_and(|lag| bytes_from(log, end) >= lag);
    (is_old || is_buried()).then_some((*segment, end))
}

fn bytes_from(log: &Log, offset: Offset) -> u64 {
    let later = log.segments().filter(|it| it.base_offset >= offset);
    later.map(|it| u64::from(it.size_bytes)).sum()
}

/// The log start offset that `retention.ms` and `retention.bytes` ask for. It moves only by whole remote segments.
pub fn retained_start(remote: &RemoteLog, log: &Log, now: TimestampMs) -> Offset {
    let (config, mut start) = (log.config(), log.log_start_offset());
    if !config.cleanup_delete {
        return start;
    }
    let may_exceed = |keep: &u64| remote.bytes() + log.size_bytes() > *keep;
    let keep_bytes = config.retention_bytes.filter(may_exceed);
    let mut excess = keep_bytes.map_or(0, |keep| {
        let add = |(bytes, _), (it, own): (&RemoteSegment, u64)| (bytes + own, it.end);
        let (bytes, end) = chain(remote, Lineage::of(log)).fold((0, start), add);
        (bytes + bytes_from(log, end)).saturating_sub(keep)
    });
    for (segment, bytes) in chain(remote, Lineage::of(log)) {
        let age_ms = now.0.saturating_sub(segment.max_timestamp.0);
        let is_old = config.retention_ms.is_some_and(|keep| age_ms >= keep);
        let is_spare = excess > 0 && bytes <= excess;
        // Local records before this segment have no copy, and nothing says that they have expired.
        let is_after_local = segment.start > start.max(log.first_base());
        if !(is_old || is_spare) || is_after_local {
            break;
        }
        (start, excess) = (segment.end, excess.saturating_sub(bytes));
    }
    start
}

/// The copies of the log's records in order, each with the share of its bytes that no earlier one has.
fn chain<'a>(
    remote: &'a RemoteLog,
    log: Lineage<'a>,
) -> impl Iterator<Item = (&'a RemoteSegment, u64)> {
    let mut reached = log.start;
    remote.reaching(log.start).filter_map(move |segment| {
        if segment.end <= reached || !segment.belongs_to(log) {
            return None;
        }
        let from = std::mem::replace(&mut reached, segment.end).max(segment.start);
        let offsets = |from: Offset| u128::from(segment.end.get().abs_diff(from.get()));
        let bytes = u128::from(segment.size_bytes) * offsets(from) / offsets(segment.start);
        Some((&**segment, bytes as u64))
    })
}

/// The next segments that the log does not need. A later leader's segments stay: this one may not have heard of its election.
///
/// A log without a tier loses its segments only if the topic's settings say so (`discards_all`). Its start proves nothing: the
/// metadata may be a copy from before the topic was tiered.
#[doc(hidden)]
pub fn deletable(
    remote: &RemoteLog,
    log: &Log,
    epoch: LeaderEpoch,
    discards_all: bool,
) -> Vec<Condemned> {
    let lineage = Lineage::of(log);
    let is_tiered = log.tier().is_some();
    // The record that finishes such a copy may still arrive, and followers would then delete their own segments.
    let is_covered = |it: &RemoteSegment| {
        let from = it.start.max(lineage.start);
        is_tiered && remote.covered_end(lineage, from, it.end) >= it.end
    };
    let is_left_over = |(segment, state): &(&Arc<RemoteSegment>, State)| {
        *state == State::Deleting || discards_all || is_covered(segment)
    };
    let copied = remote.all().skip_while(|it| it.1 != State::Copied);
    let expired = copied.take_while(|it| discards_all || is_tiered && it.0.end <= lineage.start);
    let all = remote.unfinished().filter(is_left_over).chain(expired);
    some_of(all.filter(|it| it.0.last_epoch() <= Some(epoch)))
}

/// The next segments that the log does not need. A log without a tier needs none, so check first that the topic's settings ask
/// for the deletion of its remote segments.
pub fn unneeded(remote: &RemoteLog, log: &Log, epoch: LeaderEpoch) -> Vec<Condemned> {
    deletable(remote, log, epoch, log.tier().is_none())
}

/// True if the objects of a segment without a record may be deleted after their report.
///
/// That the log has the same offsets proves nothing: after a restore of all brokers, it has other records there. So an object with
/// records also needs a recorded deletion, or a log start that has passed it.
#[doc(hidden)]
pub fn is_disposable(catalog: &Catalog, log: &Log, stray: &Listed) -> bool {
    let segment = &stray.segment;
    let is_given_up = || {
        segment.start < log.log_start_offset()
            || catalog.is_abandoned(segment.id)
            || has(Defect::UnrecordedUploadsAreDeleted)
    };
    !stray.is_finished
        && is_safe_elsewhere(catalog.of(segment.partition), log, segment.start)
        && (!stray.has_records || is_given_up())
}

/// True if the log has an offset elsewhere, or no longer needs it.
fn is_safe_elsewhere(remote: &RemoteLog, log: &Log, offset: Offset) -> bool {
    let offset = offset.max(log.log_start_offset());
    !log.is_remote(offset) || remote.find(Lineage::of(log), offset).is_some()
}

/// As many as one step deletes.
pub fn some_of<'a>(all: impl Iterator<Item = (&'a Arc<RemoteSegment>, State)>) -> Vec<Condemned> {
    let some = all.take(DELETED_TOGETHER_MAX);
    some.map(|(it, state)| (it.clone(), state)).collect()
}

#[cfg(test)]
mod tests;
