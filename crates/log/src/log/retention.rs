//! Deletes old segments: by time, by size, and below the log start offset.

use super::Log;
use super::roll::RollPlan;
use super::segments::Segment;
use crate::base::{Now, Offset};

/// The reason for deleting a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DeleteReason {
    /// It ends at or before the log start offset.
    LogStart,
    /// The log is larger than `retention.bytes` without it.
    Size,
    /// Its records are older than `retention.ms`.
    Time,
}

/// A segment that is no longer part of the log. Its files may be deleted once no write or seal of it is in flight.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentToDelete {
    /// The segment, by base offset.
    pub segment: Offset,
    pub size_bytes: u32,
    pub reason: DeleteReason,
}

/// The result of a retention pass.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Retention {
    /// The active segment, if it expired, too, and was closed for that.
    pub roll: Option<Box<RollPlan>>,
    /// The segments that are no longer part of the log, oldest first.
    pub deleted: Vec<SegmentToDelete>,
}

/// The offsets beyond which a retention pass deletes nothing.
#[derive(Clone, Copy)]
struct Bounds {
    written: Offset,
    /// It counts only for segments that are deleted because they have a copy.
    present: Offset,
}

impl Log {
    /// Applies the retention rules (`UnifiedLog.deleteOldSegments`). It deletes segments below the log start offset,
    /// then by size, then by time. It begins with the oldest, and stops at the first segment that stays. Records at or
    /// after `written` are never deleted. If all segments expire, the active one is rolled first.
    ///
    /// With tiered storage, the local limits apply. A segment then stays until its copy is checked, and the log start offset stays.
    pub fn retention(&mut self, now: Now, written: Offset) -> Retention {
        self.retention_with_copies(now, written, Offset::ZERO)
    }

    /// The same, right after remote storage has shown the copies of the local records below `present`.
    pub(crate) fn retention_with_copies(
        &mut self,
        now: Now,
        written: Offset,
        present: Offset,
    ) -> Retention {
        let mut done = Retention::default();
        let bounds = Bounds { written, present };
        self.due_end = Offset::ZERO;
        self.delete_below_start(now, bounds, &mut done);
        let (keep_bytes, keep_ms) = self.local_limits();
        self.delete_by_size(now, bounds, keep_bytes, &mut done);
        self.delete_by_time(now, bounds, keep_ms, &mut done);
        done
    }

    /// The milliseconds that retention keeps on the local disk, if it deletes by time.
    pub fn local_retention_ms(&self) -> Option<i64> {
        self.local_limits().1
    }

    /// The bytes and the milliseconds that retention keeps on the local disk.
    fn local_limits(&self) -> (Option<u64>, Option<i64>) {
        match self.tier.filter(|it| it.copies) {
            Some(tier) => (tier.local_retention_bytes, tier.local_retention_ms),
            None if self.config.cleanup_delete => {
                (self.config.retention_bytes, self.config.retention_ms)
            }
            None => (None, None),
        }
    }

    /// True if the oldest segment is beyond the local limits, whether or not it is written, committed or copied.
    pub(crate) fn is_oldest_expired(&self, now: Now) -> bool {
        let Some(oldest) = self.segments().next().filter(|it| it.size_bytes > 0) else {
            return false;
        };
        let (keep_bytes, keep_ms) = self.local_limits();
        let other_bytes = self.size_bytes() - u64::from(oldest.size_bytes);
        keep_bytes.is_some_and(|keep| other_bytes >= keep)
            || keep_ms.is_some_and(|keep| self.older_than(now, keep)(oldest, self.base_after(0)))
    }

    /// Closes the oldest segment if it is the active one.
    pub(crate) fn roll_oldest(&mut self, now: Now) -> Option<RollPlan> {
        self.closed.is_empty().then(|| self.roll_to_new(now.wall))
    }

    fn delete_below_start(&mut self, now: Now, bounds: Bounds, done: &mut Retention) {
        let (start, end) = (self.log_start_offset, self.log_end_offset);
        let below = |_: &Segment, next: Option<Offset>| next.unwrap_or(end) <= start;
        self.delete_oldest(now, bounds, DeleteReason::LogStart, below, done);
    }

    fn delete_by_size(
        &mut self,
        now: Now,
        bounds: Bounds,
        keep_bytes: Option<u64>,
        done: &mut Retention,
    ) {
        let Some(mut excess) = keep_bytes.and_then(|keep| self.size_bytes().checked_sub(keep))
        else {
            return;
        };
        let spare = |segment: &Segment, _| {
            let size = u64::from(segment.size_bytes);
            let delete = size <= excess;
            excess = excess.saturating_sub(size);
            delete
        };
        self.delete_oldest(now, bounds, DeleteReason::Size, spare, done);
    }

    fn delete_by_time(
        &mut self,
        now: Now,
        bounds: Bounds,
        keep_ms: Option<i64>,
        done: &mut Retention,
    ) {
        if let Some(keep_ms) = keep_ms {
            let old = self.older_than(now, keep_ms);
            self.delete_oldest(now, bounds, DeleteReason::Time, old, done);
        }
    }

    /// Returns a predicate for a segment and the base offset of the next one.
    fn older_than(
        &self,
        now: Now,
        keep_ms: i64,
    ) -> impl Fn(&Segment, Option<Offset>) -> bool + use<> {
        let (unchecked, end) = (self.unchecked, self.log_end_offset);
        let has_copies = self.has_copies();
        move |segment, next| {
            let mut time = unchecked.time_of(segment, next.unwrap_or(end));
            // One record from the future must not keep all later ones on the disk.
            if has_copies && time > now.wall {
                time = segment.last_modified;
            }
            now.wall.0.saturating_sub(time.0) > keep_ms
        }
    }

    /// Deletes segments, oldest first, as long as `condemned(segment, next base)` is true.
    fn delete_oldest(
        &mut self,
        now: Now,
        bounds: Bounds,
        reason: DeleteReason,
        mut condemned: impl FnMut(&Segment, Option<Offset>) -> bool,
        done: &mut Retention,
    ) {
        let awaits_copies = self.has_copies() && reason != DeleteReason::LogStart;
        let (mut count, mut must_roll) = (0, false);
        let mut due_end = self.due_end;
        for (index, segment) in self.segments().enumerate() {
            let next = self.base_after(index);
            let end = next.unwrap_or(self.log_end_offset);
            let empty_last = next.is_none() && segment.size_bytes == 0;
            if empty_last || bounds.written < end || !condemned(segment, next) {
                break;
            }
            // Only a closed segment gets a copy.
            must_roll = next.is_none() && count == index;
            if awaits_copies && (next.is_none() || end > self.copied_end) {
                break;
            }
            if awaits_copies && end > bounds.present {
                // The pass that deletes this segment finds the next one.
                due_end = due_end.max(end);
                break;
            }
            count += 1;
        }
        self.due_end = due_end;
        if must_roll {
            done.roll = Some(Box::new(self.roll_to_new(now.wall)));
        }
        if count > 0 {
            done.deleted
                .extend(self.closed.drain(..count).map(|s| SegmentToDelete {
                    segment: s.base_offset,
                    size_bytes: s.size_bytes,
                    reason,
                }));
            let first = self.first_base();
            self.recent.evict_while(|b| b.base_offset < first);
            if !awaits_copies {
                self.raise_start(first);
            }
        }
    }

    fn has_copies(&self) -> bool {
        self.tier.is_some_and(|it| it.copies)
    }

    /// The base offset of the segment after the one at `index`.
    pub(super) fn base_after(&self, index: usize) -> Option<Offset> {
        match self.closed.get(index + 1) {
            Some(next) => Some(next.base_offset),
            None if index < self.closed.len() => Some(self.active.segment.base_offset),
            None => None,
        }
    }
}
