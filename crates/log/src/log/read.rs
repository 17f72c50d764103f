//! Maps an offset to a range of a segment file.

use thiserror::Error;

use super::Log;
use super::segments::Segment;
use super::sparse_index::ScanFrom;
use crate::base::Offset;
use crate::protocol::ErrorCode;

/// The result of a read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadStep {
    /// No records below the upper bound.
    Empty,
    Plan(ReadPlan),
    /// The driver must search the range in the file.
    Cold(ColdRead),
}

/// A range of whole batches in one segment's file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReadPlan {
    /// The segment, by base offset.
    pub segment: Offset,
    /// The position of the first batch.
    pub position: u32,
    pub len: u32,
    /// The offset after the last batch of the range.
    pub next_offset: Offset,
}

/// A search in a segment's file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ColdRead {
    /// The segment, by base offset.
    pub segment: Offset,
    /// The start of the scan: the index entry for the offset before the target. The batch there confirms where the next begins.
    pub scan_from: ScanFrom,
    /// The offset to find: the range begins with the first batch whose last offset is not below it.
    pub target: Offset,
    /// The maximum size of the range.
    pub max_bytes: u32,
    /// Return the first batch even if it is larger than `max_bytes`.
    pub min_one_batch: bool,
    /// No byte at or after this position may be read.
    pub end_position: u32,
    /// True if all batches before `end_position` are below `end_offset`. Else the search also finds the end of the range.
    pub is_end_exact: bool,
    /// No batch that begins at or after this offset may be read.
    pub end_offset: Offset,
    /// The segment to continue with if this one has no record at or after the target. Offsets may have gaps.
    pub next_segment: Option<Offset>,
}

/// The reasons why a read is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ReadError {
    /// The offset is outside the log.
    #[error("offset {offset} is outside the log, which holds {start} to {end}")]
    OutOfRange {
        /// The requested offset.
        offset: Offset,
        /// The log start offset.
        start: Offset,
        /// The log end offset.
        end: Offset,
    },
}

impl ReadError {
    pub fn code(&self) -> ErrorCode {
        match self {
            ReadError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
        }
    }
}

impl Log {
    /// Plans a read from `fetch_offset` up to `upper_bound` (the high watermark or the last stable offset), within one
    /// segment (`UnifiedLog.read`). Ranges that are known in memory contain only complete batches. With
    /// `min_one_batch`, the first batch is returned completely, even if it is larger than `max_bytes`.
    pub fn read(
        &self,
        fetch_offset: Offset,
        max_bytes: u32,
        upper_bound: Offset,
        min_one_batch: bool,
    ) -> Result<ReadStep, ReadError> {
        if fetch_offset < self.log_start_offset || fetch_offset > self.log_end_offset {
            return Err(ReadError::OutOfRange {
                offset: fetch_offset,
                start: self.log_start_offset,
                end: self.log_end_offset,
            });
        }
        let nothing_asked = max_bytes == 0 && !min_one_batch;
        if fetch_offset >= upper_bound || nothing_asked {
            return Ok(ReadStep::Empty);
        }
        Ok(match self.recent.find(fetch_offset) {
            Some(first) => self.read_recent(first, max_bytes, upper_bound, min_one_batch),
            None => self.read_cold(fetch_offset, max_bytes, upper_bound, min_one_batch),
        })
    }

    fn read_recent(
        &self,
        first: usize,
        max_bytes: u32,
        upper_bound: Offset,
        min_one_batch: bool,
    ) -> ReadStep {
        let Some(head) = self.recent.get(first) else {
            return ReadStep::Empty;
        };
        let (segment, next_segment) = self.segment_at(head.base_offset);
        let bound = next_segment.map_or(upper_bound, |next| next.min(upper_bound));
        let position_max = u64::from(head.position) + u64::from(max_bytes);
        let beyond = self.recent.end_of(first, |b| {
            b.last_offset < bound && u64::from(b.position) + u64::from(b.size_bytes) <= position_max
        });
        let last = match beyond.checked_sub(1).filter(|&last| last >= first) {
            Some(last) => last,
            None if min_one_batch && head.last_offset < bound => first,
            None => return ReadStep::Empty,
        };
        let Some(tail) = self.recent.get(last) else {
            return ReadStep::Empty;
        };
        ReadStep::Plan(ReadPlan {
            segment: segment.base_offset,
            position: head.position,
            len: tail.end_position() - head.position,
            next_offset: tail.last_offset.next(),
        })
    }

    fn read_cold(
        &self,
        target: Offset,
        max_bytes: u32,
        end_offset: Offset,
        min_one_batch: bool,
    ) -> ReadStep {
        let (segment, next_segment) = self.segment_at(target);
        let end = self.place_of(end_offset);
        let end_position =
            end.and_then(|(at, position)| (at == segment.base_offset).then_some(position));
        let is_below = next_segment.is_some_and(|next| next <= end_offset);
        ReadStep::Cold(ColdRead {
            segment: segment.base_offset,
            scan_from: self.scan_from(segment, target.plus(-1)),
            target,
            max_bytes,
            min_one_batch,
            end_position: end_position.unwrap_or(segment.size_bytes),
            is_end_exact: end_position.is_some() || is_below,
            end_offset,
            next_segment: next_segment.filter(|&next| next < end_offset),
        })
    }

    /// The start of a scan for `target` in `segment`.
    pub(super) fn scan_from(&self, segment: &Segment, target: Offset) -> ScanFrom {
        if segment.base_offset != self.active.segment.base_offset {
            return ScanFrom::IndexFile;
        }
        self.active.index.scan_from(segment.base_offset, target)
    }

    /// The place of an offset, if it is in memory: a segment, and the position of the batch that begins there.
    pub fn place_of(&self, offset: Offset) -> Option<(Offset, u32)> {
        if offset >= self.log_end_offset {
            let active = &self.active.segment;
            return Some((active.base_offset, active.size_bytes));
        }
        let batch = self.recent.get(self.recent.find(offset)?)?;
        let (segment, _) = self.segment_at(batch.base_offset);
        Some((segment.base_offset, batch.position))
    }

    /// The base offset of the segment after the one that contains `offset`.
    #[doc(hidden)]
    pub fn next_segment(&self, offset: Offset) -> Option<Offset> {
        self.segment_at(offset).1
    }

    /// The segment that contains `offset`, and the base offset of the one after it.
    pub(super) fn segment_at(&self, offset: Offset) -> (&Segment, Option<Offset>) {
        let active = &self.active.segment;
        if offset >= active.base_offset {
            return (active, None);
        }
        let after = self.closed.partition_point(|s| s.base_offset <= offset);
        let at = after.saturating_sub(1);
        let next = self.closed.get(at + 1).unwrap_or(active).base_offset;
        (self.closed.get(at).unwrap_or(active), Some(next))
    }
}
