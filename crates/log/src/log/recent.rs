//! The exact positions of the newest batches, so that reads near the end need no scan.

use std::collections::VecDeque;

use crate::base::{Offset, TimestampMs};
use crate::limits::RECENT_BATCHES_MAX;

/// The position of a recent batch. Its segment is the one with its offsets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecentBatch {
    pub base_offset: Offset,
    pub last_offset: Offset,
    /// Its position in the segment's file.
    pub position: u32,
    pub size_bytes: u32,
    /// Its largest timestamp.
    pub max_timestamp: TimestampMs,
}

impl RecentBatch {
    /// The position after its last byte.
    pub fn end_position(&self) -> u32 {
        self.position + self.size_bytes
    }
}

/// The last batches of the log, without gaps up to its end. Their number is limited.
#[derive(Clone, Debug, Default)]
pub struct RecentBatches {
    batches: VecDeque<RecentBatch>,
}

impl RecentBatches {
    pub(crate) fn push(&mut self, batch: RecentBatch) {
        if self.batches.len() == RECENT_BATCHES_MAX {
            self.batches.pop_front();
        }
        self.batches.push_back(batch);
    }

    /// The index of the batch that contains `offset`, or of the next one if the offset is in a gap. `None` if the
    /// window begins after it.
    pub(crate) fn find(&self, offset: Offset) -> Option<usize> {
        let first = self.batches.front()?;
        if offset < first.base_offset {
            return None;
        }
        let at = self.partition_point(|b| b.last_offset < offset);
        (at < self.batches.len()).then_some(at)
    }

    pub(crate) fn get(&self, index: usize) -> Option<&RecentBatch> {
        self.batches.get(index)
    }

    /// The index of the first batch from `from` on that does not satisfy `inside`. No later one may satisfy it.
    pub(crate) fn end_of(&self, from: usize, inside: impl Fn(&RecentBatch) -> bool) -> usize {
        if self.batches.back().is_none_or(&inside) {
            return self.batches.len();
        }
        // The window is a ring, so its batches are in two slices.
        let (older, newer) = self.batches.as_slices();
        if from < older.len() && !newer.first().is_some_and(&inside) {
            return from + older[from..].partition_point(inside);
        }
        let start = from.max(older.len());
        start + newer[start - older.len()..].partition_point(inside)
    }

    /// Most readers want the newest batches, and each step of a binary search would miss the processor's cache.
    fn partition_point(&self, is_before: impl Fn(&RecentBatch) -> bool) -> usize {
        const NEWEST: usize = 4;
        let len = self.batches.len();
        if self.batches.back().is_none_or(&is_before) {
            return len;
        }
        match len.checked_sub(NEWEST) {
            Some(near) if is_before(&self.batches[near]) => {
                let mut candidates = near + 1..len - 1;
                candidates
                    .find(|at| !is_before(&self.batches[*at]))
                    .unwrap_or(len - 1)
            }
            _ => self.batches.partition_point(is_before),
        }
    }

    /// Forgets batches that are no longer in memory according to `gone`, oldest first.
    pub(crate) fn evict_while(&mut self, gone: impl Fn(&RecentBatch) -> bool) {
        while self.batches.front().is_some_and(&gone) {
            self.batches.pop_front();
        }
        // An idle partition keeps the batches of its last page, so the window is rarely empty.
        if self.batches.len() <= self.batches.capacity() / 8 {
            self.batches.shrink_to(2 * self.batches.len());
        }
    }

    /// True if the window is empty.
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &RecentBatch> {
        self.batches.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_batch_is_found_in_windows_of_every_size() {
        let mut recent = RecentBatches::default();
        for len in 1..10 {
            recent.push(RecentBatch {
                base_offset: Offset(len - 1),
                last_offset: Offset(len - 1),
                position: 0,
                size_bytes: 70,
                max_timestamp: TimestampMs(0),
            });
            for offset in 0..=len {
                let expected = (offset < len).then_some(offset as usize);
                assert_eq!(recent.find(Offset(offset)), expected, "{offset} of {len}");
            }
        }
    }

    #[test]
    fn every_range_is_found_wherever_the_ring_wraps() {
        let mut recent = RecentBatches::default();
        for offset in 0..40 {
            recent.push(RecentBatch {
                base_offset: Offset(offset),
                last_offset: Offset(offset),
                position: 0,
                size_bytes: 70,
                max_timestamp: TimestampMs(0),
            });
            let first = (offset - 6).max(0);
            recent.evict_while(|batch| batch.last_offset < Offset(first));
            let len = recent.batches.len();
            for (from, end) in (0..len).flat_map(|from| (0..=len).map(move |end| (from, end))) {
                let bound = Offset(first + end as i64);
                let found = recent.end_of(from, |batch| batch.last_offset < bound);
                assert_eq!(found, end.max(from), "{from}..{end} at {offset}");
            }
        }
    }

    #[test]
    fn a_window_that_was_full_frees_its_memory() {
        let (mut recent, last) = (RecentBatches::default(), RECENT_BATCHES_MAX as i64);
        for offset in (1..=last).map(Offset) {
            recent.push(RecentBatch {
                base_offset: offset,
                last_offset: offset,
                position: 0,
                size_bytes: 70,
                max_timestamp: TimestampMs(0),
            });
        }
        recent.evict_while(|it| it.base_offset < Offset(last));
        assert_eq!(recent.find(Offset(last)), Some(0));
        assert!(recent.batches.capacity() <= 4);
    }
}
