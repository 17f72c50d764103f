//! The offset and time index of the active segment. Its newest entries are in memory, and older ones are evicted to its files.
//!
//! The entries are Kafka's. An offset entry maps the *last* offset of a batch to its position. A time entry maps the
//! largest timestamp so far to the last offset of its batch.

use crate::base::{Offset, TimestampMs};

/// One entry of the offset index. The offset is relative to the segment's base.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OffsetEntry {
    /// A batch's last offset, relative to the segment's base offset.
    pub relative_offset: u32,
    /// The position of the batch in the segment.
    pub position: u32,
}

/// One entry of the time index. The offset is relative to the segment's base.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeEntry {
    /// The largest timestamp so far.
    pub timestamp: TimestampMs,
    /// The last offset of the batch that holds it, relative to the segment's base offset.
    pub relative_offset: u32,
}

/// The start of a scan in a segment's file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ScanFrom {
    /// At this position, where a batch begins.
    Position(u32),
    /// At the position from the index file. Only the newest entries of the active segment are in memory.
    IndexFile,
}

/// Both indexes of one segment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SparseIndex {
    offsets: Vec<OffsetEntry>,
    times: Vec<TimeEntry>,
    bytes_since_entry: u32,
    /// The entries before those above, which only the files have. The last entry of each list always stays in memory.
    pub(super) evicted: EntryCounts,
}

/// A number of entries for each of the two indexes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct EntryCounts {
    pub offsets: u32,
    pub times: u32,
}

/// Bytes of one offset entry on disk.
pub const OFFSET_ENTRY_BYTES: u32 = 8;
/// Bytes of one time entry on disk.
pub const TIME_ENTRY_BYTES: u32 = 12;

impl SparseIndex {
    /// The index of an empty segment.
    pub fn new() -> Self {
        Self::default()
    }

    /// An index from files. `bytes_since_entry` is the size of the log from the last entry's batch on.
    pub fn from_entries(
        offsets: Vec<OffsetEntry>,
        times: Vec<TimeEntry>,
        bytes_since_entry: u32,
    ) -> Self {
        SparseIndex {
            offsets,
            times,
            bytes_since_entry,
            evicted: EntryCounts::default(),
        }
    }

    /// The entries in memory.
    pub fn offset_entries(&self) -> &[OffsetEntry] {
        &self.offsets
    }

    /// The entries in memory.
    pub fn time_entries(&self) -> &[TimeEntry] {
        &self.times
    }

    /// True if all entries are in memory.
    #[doc(hidden)]
    pub fn is_complete(&self) -> bool {
        self.evicted == EntryCounts::default()
    }

    /// A copy of the entries in memory that are before this position, and up to this time.
    pub(super) fn up_to(&self, position: u32, time: TimestampMs) -> SparseIndex {
        let offsets = self.offsets.partition_point(|e| e.position < position);
        let times = self.times.partition_point(|e| e.timestamp <= time);
        SparseIndex {
            offsets: self.offsets[..offsets].to_vec(),
            times: self.times[..times].to_vec(),
            bytes_since_entry: 0,
            evicted: self.evicted,
        }
    }

    /// Frees the memory of the oldest entries, which the files now have. The last ones of these stay.
    #[doc(hidden)]
    pub fn evict(&mut self, stored: &SparseIndex) {
        debug_assert_eq!(self.evicted, stored.evicted);
        let offsets = stored.offsets.len().saturating_sub(1);
        let times = stored.times.len().saturating_sub(1);
        self.offsets = self.offsets[offsets..].to_vec();
        self.times = self.times[times..].to_vec();
        self.evicted.offsets += offsets as u32;
        self.evicted.times += times as u32;
    }

    /// Adds a batch at `position`. This creates an index entry if more than `interval_bytes` follow the last one. `max`
    /// is the largest timestamp of the segment, including this batch.
    pub(crate) fn note_batch(
        &mut self,
        relative_offset: u32,
        position: u32,
        size_bytes: u32,
        max: TimeEntry,
        interval_bytes: u32,
    ) {
        if self.bytes_since_entry > interval_bytes {
            self.offsets.push(OffsetEntry {
                relative_offset,
                position,
            });
            self.push_time(max);
            self.bytes_since_entry = 0;
        }
        self.bytes_since_entry = self.bytes_since_entry.saturating_add(size_bytes);
    }

    /// Adds the segment's final time entry, so that the index of a closed segment contains its largest timestamp.
    #[doc(hidden)]
    pub fn finish(&mut self, max: TimeEntry) {
        self.push_time(max);
    }

    fn push_time(&mut self, entry: TimeEntry) {
        let grows = |last: &TimeEntry| entry.timestamp > last.timestamp;
        if entry.timestamp.0 >= 0 && self.times.last().is_none_or(grows) {
            self.times.push(entry);
        }
    }

    /// True if either index would exceed `index_bytes`. The time index reserves one slot for its final entry.
    pub(crate) fn is_full(&self, index_bytes: u32) -> bool {
        self.evicted.offsets + self.offsets.len() as u32 >= index_bytes / OFFSET_ENTRY_BYTES
            || self.evicted.times + self.times.len() as u32 + 1 >= index_bytes / TIME_ENTRY_BYTES
    }

    /// The index of the batches up to the last entry before `target`, and the position of that entry's batch. That batch is
    /// the next one to [note](Self::note_batch).
    pub(crate) fn before(&self, base_offset: Offset, target: Offset) -> (SparseIndex, u32) {
        debug_assert!(self.is_complete());
        let is_before = |relative: u32| base_offset.plus(i64::from(relative)) < target;
        let kept = self
            .offsets
            .partition_point(|e| is_before(e.relative_offset));
        let last = kept.checked_sub(1).map(|at| self.offsets[at]);
        let is_covered =
            |e: &TimeEntry| last.is_some_and(|l| e.relative_offset <= l.relative_offset);
        let index = SparseIndex {
            offsets: self.offsets[..kept].to_vec(),
            times: self.times[..self.times.partition_point(is_covered)].to_vec(),
            ..SparseIndex::default()
        };
        (index, last.map_or(0, |entry| entry.position))
    }

    /// The start of a scan for `target`: the batch of the last entry at or below it, or the start of the segment.
    pub fn position_for(&self, base_offset: Offset, target: Offset) -> u32 {
        let relative = target.0.saturating_sub(base_offset.0);
        let after = self
            .offsets
            .partition_point(|e| i64::from(e.relative_offset) <= relative);
        after.checked_sub(1).map_or(0, |i| self.offsets[i].position)
    }

    /// The offset below which no record has a timestamp of `target` or later, as far as the index knows.
    pub fn offset_before_time(&self, base_offset: Offset, target: TimestampMs) -> Offset {
        let after = self.times.partition_point(|e| e.timestamp <= target);
        after.checked_sub(1).map_or(base_offset, |i| {
            base_offset.plus(i64::from(self.times[i].relative_offset))
        })
    }

    /// The start of a scan for `target`, unless its entry may be an evicted one.
    pub(crate) fn scan_from(&self, base_offset: Offset, target: Offset) -> ScanFrom {
        match self.position_for(base_offset, target) {
            0 if self.evicted.offsets > 0 => ScanFrom::IndexFile,
            position => ScanFrom::Position(position),
        }
    }

    /// Asserts that offsets, positions and timestamps increase, and are inside the segment.
    pub(crate) fn invariants(&self, size_bytes: u32) {
        assert!(
            self.offsets.is_sorted_by(
                |a, b| a.relative_offset < b.relative_offset && a.position < b.position
            )
        );
        assert!(self.times.is_sorted_by(
            |a, b| a.timestamp < b.timestamp && a.relative_offset <= b.relative_offset
        ));
        assert!(self.offsets.last().is_none_or(|e| e.position < size_bytes));
    }
}
