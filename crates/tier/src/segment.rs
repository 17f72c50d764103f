//! A segment in remote storage, and how far it belongs to the log of a replica.

use std::sync::Arc;

use crate::base::{LeaderEpoch, NodeId, Offset, TimestampMs, TopicId, TopicPartition};
use crate::log::{LeaderEpochs, Log};

/// Each attempt to copy a segment has another one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SegmentId(pub TopicId);

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RemoteSegment {
    pub id: SegmentId,
    pub topic: Arc<str>,
    pub partition: TopicPartition,
    pub start: Offset,
    /// The start of the next segment. Kafka's records have the offset before it.
    pub end: Offset,
    pub max_timestamp: TimestampMs,
    /// The broker that began the copy, and its clock at that time.
    pub broker: NodeId,
    pub begun: TimestampMs,
    pub epochs: LeaderEpochs,
    pub size_bytes: u32,
    pub has_no_aborts: bool,
    /// The plugin's fields, which [`keys`](crate::keys) reads.
    pub custom: Option<Box<[u8]>>,
}

/// The history of a replica's log, with which remote segments are compared.
#[derive(Clone, Copy)]
pub struct Lineage<'a> {
    pub epochs: &'a LeaderEpochs,
    pub start: Offset,
    pub end: Offset,
}

impl Lineage<'_> {
    pub fn of(log: &Log) -> Lineage<'_> {
        Lineage {
            epochs: log.epochs(),
            start: log.log_start_offset(),
            end: log.log_end_offset(),
        }
    }
}

impl RemoteSegment {
    /// Its first offset that has an epoch. Those before it were deleted already when it was copied.
    pub fn first_kept(&self) -> Offset {
        let first = self.epochs.entries().first();
        first.map_or(self.start, |it| it.start_offset.max(self.start))
    }

    pub fn last_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.epoch_for(self.end.plus(-1))
    }

    /// True if all its records are those of the log. Two logs with the same epoch at one offset are equal up to it.
    pub fn belongs_to(&self, log: Lineage<'_>) -> bool {
        let own = log.epochs.epoch_for(self.end.plus(-1));
        self.end <= log.end && own.is_some() && own == self.last_epoch()
    }

    /// The end of the records from `from` on that it shares with the log. After an unclean election, the rest is abandoned.
    pub fn shared_end(&self, log: Lineage<'_>, from: Offset) -> Offset {
        // A replica that has copied a compacted log knows only the epochs of the remaining batches. So two equal logs may differ in
        // the epochs of offsets that have no record.
        if self.belongs_to(log) && (self.first_kept()..self.end).contains(&from) {
            return self.end;
        }
        let (mut at, end) = (from, self.end.min(log.end));
        let next_change = |epochs: &LeaderEpochs, at: Offset| {
            let entries = epochs.entries();
            let later = entries.partition_point(|it| it.start_offset <= at);
            entries
                .get(later)
                .map_or(end, |it| it.start_offset.min(end))
        };
        while at < end
            && let Some(epoch) = self.epochs.epoch_for(at)
            && log.epochs.epoch_for(at) == Some(epoch)
        {
            at = next_change(&self.epochs, at).min(next_change(log.epochs, at));
        }
        at
    }
}

#[cfg(test)]
mod tests;
