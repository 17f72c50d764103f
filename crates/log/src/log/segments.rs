//! The segments of a log. A closed segment needs only a few words of memory, and the active one also has its newest
//! index entries.

use super::batch::BatchInfo;
use super::config::LogConfig;
use super::sparse_index::{SparseIndex, TimeEntry};
use crate::base::{Offset, TimestampMs};
use crate::protocol::records::NO_TIMESTAMP;

/// The state of a segment, closed or active.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Segment {
    /// The offset of the first record, which names the files.
    pub base_offset: Offset,
    /// The size of the batches in the log file, without reserved space.
    pub size_bytes: u32,
    /// The first batch's largest timestamp, from which `segment.ms` and `max.compaction.lag.ms` count. `None` while the segment
    /// is empty. A start reads it for the oldest and the newest segment, and for all segments of compacted topics.
    pub first_timestamp: Option<TimestampMs>,
    /// The largest timestamp, or -1.
    pub max_timestamp: TimestampMs,
    /// The last offset of the batch with that timestamp.
    pub max_timestamp_offset: Offset,
    /// The time of the last append.
    pub last_modified: TimestampMs,
}

impl Segment {
    /// A segment without a batch.
    pub fn empty(base_offset: Offset, now: TimestampMs) -> Self {
        Segment {
            base_offset,
            size_bytes: 0,
            first_timestamp: None,
            max_timestamp: NO_TIMESTAMP,
            max_timestamp_offset: base_offset,
            last_modified: now,
        }
    }

    /// The time for retention: the latest timestamp of the records, or the last change if they have no timestamps.
    pub fn largest_timestamp(&self) -> TimestampMs {
        if self.max_timestamp.0 >= 0 {
            self.max_timestamp
        } else {
            self.last_modified
        }
    }

    /// The final entry of its time index.
    #[doc(hidden)]
    pub fn max_time_entry(&self) -> TimeEntry {
        TimeEntry {
            timestamp: self.max_timestamp,
            relative_offset: relative(self.base_offset, self.max_timestamp_offset),
        }
    }
}

/// The segment that takes appends.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ActiveSegment {
    /// The common state of all segments.
    pub segment: Segment,
    /// The time of the segment's creation.
    pub created: TimestampMs,
    pub index: SparseIndex,
}

impl ActiveSegment {
    /// A new segment.
    pub fn empty(base_offset: Offset, now: TimestampMs) -> Self {
        ActiveSegment {
            segment: Segment::empty(base_offset, now),
            created: now,
            index: SparseIndex::new(),
        }
    }

    /// True if the batch must go to a new segment (Kafka's `LogSegment.shouldRoll`).
    pub(crate) fn should_roll(
        &self,
        config: &LogConfig,
        now: TimestampMs,
        batch: &BatchInfo,
        last_offset: Offset,
    ) -> bool {
        let size = self.segment.size_bytes;
        let size_max = config.segment_bytes.min(config.active_bytes_max);
        let outgrown = u64::from(size) + u64::from(batch.size_bytes) > u64::from(size_max);
        let expired = self.waited_ms(now, batch.max_timestamp)
            > config.segment_ms.saturating_sub(config.segment_jitter_ms);
        let unaddressable = last_offset.0 - self.segment.base_offset.0 > i64::from(i32::MAX);
        let full = outgrown || self.index.is_full(config.segment_index_bytes) || unaddressable;
        // The successor of an empty segment would have the same offset, and so the same file name.
        size > 0 && (full || expired)
    }

    /// The age of the segment: by the timestamps of its records, or by the clock if they have none.
    fn waited_ms(&self, now: TimestampMs, batch_timestamp: TimestampMs) -> i64 {
        match self.segment.first_timestamp {
            Some(first) if first.0 >= 0 => batch_timestamp.0.saturating_sub(first.0),
            _ => now.0.saturating_sub(self.created.0),
        }
    }

    /// Adds a batch at the segment's end and returns its position.
    #[doc(hidden)]
    pub fn push(
        &mut self,
        config: &LogConfig,
        now: TimestampMs,
        batch: &BatchInfo,
        last_offset: Offset,
    ) -> u32 {
        let position = self.segment.size_bytes;
        // Compaction leaves batches without records. A search by time would look for one there in vain.
        if batch.record_count > 0 && batch.max_timestamp > self.segment.max_timestamp {
            self.segment.max_timestamp = batch.max_timestamp;
            self.segment.max_timestamp_offset = last_offset;
        }
        let first = &mut self.segment.first_timestamp;
        first.get_or_insert(batch.max_timestamp);
        self.index.note_batch(
            relative(self.segment.base_offset, last_offset),
            position,
            batch.size_bytes,
            self.segment.max_time_entry(),
            config.index_interval_bytes,
        );
        self.segment.size_bytes += batch.size_bytes;
        self.segment.last_modified = now;
        position
    }
}

/// An offset relative to the segment's base offset. A segment is closed before this exceeds `i32::MAX`.
pub(crate) fn relative(base_offset: Offset, offset: Offset) -> u32 {
    u32::try_from(offset.0 - base_offset.0).expect("an offset lies in its segment")
}
