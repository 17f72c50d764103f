//! Decides which part of a log to compact, and when (Kafka's `LogCleanerManager.cleanableOffsets` and `LogToClean`).

use super::Source;
use crate::base::{Offset, TimestampMs};
use crate::log::Log;

/// A topic's settings for compaction.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CompactionRules {
    /// `min.compaction.lag.ms`: younger records are not compacted.
    pub min_lag_ms: i64,
    /// `max.compaction.lag.ms`: older records must be compacted.
    pub max_lag_ms: i64,
    /// `min.cleanable.dirty.ratio`: the share of the log that must be dirty before it is compacted.
    pub min_dirty_ratio: f64,
}

/// The part of a log that can be compacted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Dirt {
    /// The first record that was never compacted.
    pub from: Offset,
    /// The segments from the start of the log up to the first one that must not be compacted yet.
    pub sources: Vec<Source>,
    clean_bytes: u64,
    dirty_bytes: u64,
    /// True if a dirty record is older than `max.compaction.lag.ms`.
    is_overdue: bool,
}

impl Dirt {
    /// The share of bytes that were never compacted.
    pub fn ratio(&self) -> f64 {
        match self.dirty_bytes {
            0 => 0.0,
            dirty => dirty as f64 / (self.clean_bytes + dirty) as f64,
        }
    }

    /// True if the topic's settings ask for a compaction now.
    pub fn is_due(&self, rules: &CompactionRules) -> bool {
        self.dirty_bytes > 0 && (self.is_overdue || self.ratio() > rules.min_dirty_ratio)
    }
}

impl Log {
    /// Finds what can be compacted: whole segments below `end`, without records that are too young. `compacted` is the end
    /// of the last compaction.
    pub fn dirt(
        &self,
        compacted: Option<Offset>,
        end: Offset,
        now: TimestampMs,
        rules: &CompactionRules,
    ) -> Dirt {
        // Records below the log start offset count, because a crash of a follower can bring them back. A tombstone there must not
        // expire while its value stays.
        let known = self.first_base()..=self.log_end_offset;
        let from = compacted.filter(|offset| known.contains(offset));
        let from = from.unwrap_or(self.first_base());
        let next_bases = self.segments().skip(1).map(|segment| segment.base_offset);
        let closed = self.closed.iter().zip(next_bases);
        let closed = closed.map(|(segment, next_base)| Source {
            segment: *segment,
            next_base,
        });
        let mut sources: Vec<Source> = closed.collect();
        let is_dirty = |source: &Source| source.next_base > from;
        let is_overdue = sources.iter().any(|source| {
            let segment = &source.segment;
            let first = segment.first_timestamp.unwrap_or(segment.max_timestamp);
            let age_ms = now.0.saturating_sub(first.0);
            is_dirty(source) && first.0 > 0 && age_ms > rules.max_lag_ms
        });
        let stays = |source: &Source| {
            let age_ms = now.0.saturating_sub(source.segment.largest_timestamp().0);
            let is_young = rules.min_lag_ms > 0 && age_ms < rules.min_lag_ms;
            source.next_base > end || (is_dirty(source) && is_young)
        };
        let count = sources.iter().take_while(|source| !stays(source)).count();
        sources.truncate(count);
        let bytes = |counts: &dyn Fn(&Source) -> bool| {
            let counted = sources.iter().filter(|source| counts(source));
            counted.map(|it| u64::from(it.segment.size_bytes)).sum()
        };
        Dirt {
            from,
            clean_bytes: bytes(&|source| source.segment.base_offset < from),
            dirty_bytes: bytes(&is_dirty),
            is_overdue,
            sources,
        }
    }
}
