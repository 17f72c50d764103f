//! Removes the end of a log. Followers need this if their log has diverged from the leader's.
//!
//! [`Log::plan_truncation`] says which files have to change. The driver changes them, determines the remaining log with
//! [`remaining_part`], and passes it to [`Log::truncated`].

use super::locate::{Extent, LocateError, ReadAt, Scan};
use super::producer_state::Producers;
use super::segments::{ActiveSegment, Segment};
use super::sparse_index::SparseIndex;
use super::{BatchInfo, LeaderEpochs, Log, LogConfig, RecentBatches};
use crate::base::{Offset, TimestampMs};

/// The files that a truncation changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Truncation {
    /// The first offset to remove.
    pub target: Offset,
    /// The segment that holds the target. `None` if no records remain. An empty log then begins at the target.
    pub segment: Option<Segment>,
    /// The indexes of that segment, if it is the active one. Their older entries may be only in the files.
    pub index: Option<SparseIndex>,
    /// The segments to delete, newest first.
    pub deleted: Vec<Offset>,
    /// True if batches of idempotent producers are removed. Their state must then be loaded from the last snapshot and
    /// the batches after it.
    pub loses_producers: bool,
    /// The number of producers before the truncation. The loaded state must have room for them.
    pub producer_count: usize,
    pub config: LogConfig,
}

/// The remaining log after a truncation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Remains {
    /// The newest segment, which is now the active one.
    pub active: ActiveSegment,
    /// The next offset.
    pub end: Offset,
    /// The producers' state at that offset, if it had to be loaded.
    pub producers: Option<Producers>,
}

impl Log {
    /// Plans the removal of every record at or after `target`. If `target` is outside the log, an empty log begins
    /// there (Kafka's `truncateFullyAndStartAt`). All records must be in the files, and all closed segments sealed.
    pub fn plan_truncation(&self, target: Offset) -> Truncation {
        let is_inside = (self.first_base()..=self.log_end_offset).contains(&target);
        self.plan(target, is_inside.then(|| *self.segment_at(target).0))
    }

    /// Plans the removal of all records and of all that is known of their producers. An empty log begins at `start`.
    pub(crate) fn plan_beginning(&self, start: Offset) -> Truncation {
        self.plan(start, None)
    }

    fn plan(&self, target: Offset, segment: Option<Segment>) -> Truncation {
        let is_active = |s: &Segment| s.base_offset == self.active.segment.base_offset;
        let is_deleted = |s: &&Segment| segment.is_none_or(|cut| s.base_offset > cut.base_offset);
        let later = self.segments().filter(is_deleted).map(|s| s.base_offset);
        let mut deleted: Vec<Offset> = later.collect();
        deleted.reverse();
        Truncation {
            target,
            segment,
            index: segment.filter(is_active).map(|_| self.active.index.clone()),
            deleted,
            loses_producers: self.producers.reach(target),
            producer_count: self.producers.len(),
            config: self.config.clone(),
        }
    }

    /// Replaces the state by the remaining log after a truncation.
    pub fn truncated(&mut self, remains: Remains) {
        let base = remains.active.segment.base_offset;
        let begins_anew = self.segments().all(|segment| segment.base_offset != base);
        if begins_anew {
            self.forget_all(base);
        }
        self.closed.retain(|segment| segment.base_offset < base);
        self.active = remains.active;
        self.waypoints = Default::default();
        self.log_end_offset = remains.end;
        self.log_start_offset = self.log_start_offset.min(remains.end);
        self.copied_end = self.copied_end.min(base);
        self.recent = RecentBatches::default();
        self.epochs.truncate_from_end(remains.end);
        if let Some(producers) = remains.producers {
            self.producers = producers;
        }
    }

    /// Replaces the state by the empty log that [`plan_beginning`](Self::plan_beginning) has planned.
    pub(crate) fn begun_anew(&mut self, remains: Remains) {
        self.forget_all(remains.end);
        self.truncated(remains);
    }

    fn forget_all(&mut self, start: Offset) {
        self.closed.clear();
        self.log_start_offset = start;
        self.stored_start = None;
        self.epochs = LeaderEpochs::default();
    }
}

/// Finds the part of a segment that remains if the log is cut at `target`, and the new end of the log. Only whole
/// batches are removed. The scan begins at the last index entry before the target.
pub fn remaining_part(
    file: &impl ReadAt,
    segment: &Segment,
    index: &SparseIndex,
    target: Offset,
    config: &LogConfig,
) -> Result<(ActiveSegment, Offset), LocateError> {
    let base = segment.base_offset;
    let (index, position) = index.before(base, target);
    let largest = index.time_entries().last();
    let mut kept = ActiveSegment::empty(base, segment.last_modified);
    if let Some(entry) = largest {
        kept.segment.max_timestamp = entry.timestamp;
        kept.segment.max_timestamp_offset = base.plus(i64::from(entry.relative_offset));
    }
    kept.segment.size_bytes = position;
    kept.index = index;
    let end = u64::from(segment.size_bytes);
    let extent = |from| Extent { from, end };
    if position > 0 {
        let first = Scan::new(file, extent(0)).next()?;
        kept.segment.first_timestamp = first.map(|batch| batch.header.latest_timestamp());
    }
    let mut scan = Scan::new(file, extent(u64::from(position)));
    // Damage may follow the target.
    let mut next = base;
    while next < target
        && let Some(batch) = scan.next()?
    {
        let last_offset = batch.header.last_offset();
        if last_offset >= target {
            break;
        }
        next = last_offset.next();
        let info = scan.open_implausible(&batch);
        let info = info.unwrap_or_else(|| BatchInfo::from(&batch.header));
        kept.push(config, segment.last_modified, &info, last_offset);
    }
    // Compaction may have left a gap before the target. Recovery finds the end by the last batch.
    Ok((kept, next))
}

impl Remains {
    /// An empty log.
    pub fn nothing(begin: Offset, now: TimestampMs) -> Remains {
        Remains {
            active: ActiveSegment::empty(begin, now),
            end: begin,
            producers: Some(Producers::default()),
        }
    }
}
