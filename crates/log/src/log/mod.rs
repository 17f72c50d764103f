//! One partition's log as pure calculation: positions of batches, offsets, and segments to delete.
//!
//! [`Log`] holds no record bytes and no files. An append returns a position ([`AppendPlan`]). A read returns a range
//! ([`ReadPlan`]), or a search that the driver must do in a file ([`ColdRead`]). [`WriteQueue`](write_plan::WriteQueue)
//! decides what to write and sync, and in which order. The rules are those of Kafka's `UnifiedLog`, `LocalLog` and
//! `LogSegment`.

use std::collections::VecDeque;

use thiserror::Error;

use crate::base::{Now, Offset};

pub mod abort_checksums;
mod append;
mod batch;
pub mod compaction;
mod config;
mod crowding;
mod dating;
#[doc(hidden)]
pub mod evicted_aborts;
#[doc(hidden)]
pub mod fetched;
pub mod files;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
pub mod index;
mod inherited;
mod joining;
#[doc(hidden)]
pub mod journal;
mod leader_epochs;
pub mod locate;
mod producer_snapshot;
mod producer_state;
mod read;
mod recent;
pub mod recovery;
mod retention;
mod roll;
pub mod scrub;
mod segments;
mod sparse_index;
mod tier;
mod time_lookup;
pub mod transactions;
mod truncate;
pub mod verified;
#[doc(hidden)]
pub mod waypoints;
pub mod write_plan;

pub(crate) use append::Verdict;
pub use append::{Append, AppendError, AppendPlan, Duplicate};
pub use batch::BatchInfo;
pub(crate) use batch::is_later_sequence;
pub use config::{Durability, LogConfig};
pub(crate) use crowding::allowance;
pub use crowding::{Writer, WriterCounts};
#[doc(hidden)]
pub use dating::Dating;
pub use joining::{JoiningProducer, Ticket};
pub use leader_epochs::{EpochEnd, EpochEntry, LeaderEpochs};
pub use producer_snapshot::{SnapshotError, fuzz_producer_snapshot};
pub use producer_state::{ProducerEntry, ProducerError, Producers, StoredBatch};
pub use read::{ColdRead, ReadError, ReadPlan, ReadStep};
pub use recent::{RecentBatch, RecentBatches};
pub use retention::{DeleteReason, Retention, SegmentToDelete};
pub use roll::{RollPlan, SealedSegment};
pub use segments::{ActiveSegment, Segment};
pub use sparse_index::{
    OFFSET_ENTRY_BYTES, OffsetEntry, ScanFrom, SparseIndex, TIME_ENTRY_BYTES, TimeEntry,
};
#[doc(hidden)]
pub use tier::{Inheritance, Tier};
pub use time_lookup::TimeSearch;
pub use truncate::{Remains, Truncation, remaining_part};

/// One partition's log.
#[derive(Clone, Debug)]
pub struct Log {
    config: LogConfig,
    closed: VecDeque<Segment>,
    active: ActiveSegment,
    log_start_offset: Offset,
    log_end_offset: Offset,
    recent: RecentBatches,
    epochs: LeaderEpochs,
    producers: Producers,
    inherited: inherited::Inherited,
    unchecked: dating::Unchecked,
    waypoints: waypoints::Waypoints,
    tier: Option<Tier>,
    copied_end: Offset,
    /// Retention would delete the segments below this offset, and waits for a check that their copies still exist.
    due_end: Offset,
    /// The start in the checkpoint, while the log begins later only because it was recovered without a tier.
    /// It is 0 without an entry: a tiered log gets its entry only when its start moves, or at a clean shutdown.
    stored_start: Option<Offset>,
    had_remote_records: bool,
}

/// The state of a log after recovery.
#[derive(Clone, Debug)]
pub struct RecoveredLog {
    /// All segments except for the last one, ascending.
    pub closed: Vec<Segment>,
    /// The last segment, with its indexes.
    pub active: ActiveSegment,
    /// The log start offset of the checkpoint. It is raised to the base offset of the first segment. It is ignored if
    /// it is after the log's end, because it would hide future records.
    pub log_start_offset: Offset,
    /// The offset after the last valid record.
    pub log_end_offset: Offset,
    /// The leader epochs. Those outside the log are removed.
    pub epochs: LeaderEpochs,
    /// The producers' state at the log's end.
    pub producers: Producers,
}

/// The recovered segments do not form one log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error(
    "segment {segment} overlaps the previous segment or begins after the log end offset {log_end_offset}"
)]
pub struct DisorderedSegments {
    /// The first segment that is out of order.
    pub segment: Offset,
    pub log_end_offset: Offset,
}

impl Log {
    /// An empty log that begins at `base_offset`.
    pub fn new(now: Now, config: LogConfig, base_offset: Offset) -> Self {
        Log {
            config,
            closed: VecDeque::new(),
            active: ActiveSegment::empty(base_offset, now.wall),
            log_start_offset: base_offset,
            log_end_offset: base_offset,
            recent: RecentBatches::default(),
            epochs: LeaderEpochs::default(),
            producers: Producers::default(),
            inherited: Default::default(),
            unchecked: dating::Unchecked::below(base_offset),
            waypoints: Default::default(),
            tier: None,
            copied_end: Offset::ZERO,
            due_end: Offset::ZERO,
            stored_start: None,
            had_remote_records: false,
        }
    }

    /// The log that recovery found.
    pub fn recovered(config: LogConfig, found: RecoveredLog) -> Result<Self, DisorderedSegments> {
        Log::recovered_in_tier(config, found, None)
    }

    /// The same. With a tier, the log start offset stays below the first segment.
    #[doc(hidden)]
    pub fn recovered_in_tier(
        config: LogConfig,
        found: RecoveredLog,
        tier: Option<Tier>,
    ) -> Result<Self, DisorderedSegments> {
        let mut log = Log {
            config,
            closed: found.closed.into(),
            active: found.active,
            log_start_offset: found.log_start_offset,
            log_end_offset: found.log_end_offset,
            recent: RecentBatches::default(),
            epochs: found.epochs,
            producers: found.producers,
            inherited: Default::default(),
            unchecked: dating::Unchecked::below(found.log_end_offset),
            waypoints: Default::default(),
            tier,
            copied_end: Offset::ZERO,
            due_end: Offset::ZERO,
            stored_start: None,
            had_remote_records: false,
        };
        log.check_order()?;
        if log.log_start_offset > log.log_end_offset {
            log.log_start_offset = Offset::ZERO;
        }
        // Restored metadata may lack the tier. But only a tiered log keeps the leader epochs of deleted segments.
        let before = log.first_base().plus(-1);
        log.had_remote_records =
            log.is_remote(before) && (tier.is_some() || log.epochs.epoch_for(before).is_some());
        if tier.is_none() {
            log.stored_start = Some(log.log_start_offset);
            log.log_start_offset = log.local_start();
        }
        log.epochs.truncate_from_end(log.log_end_offset);
        log.epochs.truncate_from_start(log.log_start_offset);
        Ok(log)
    }

    fn check_order(&self) -> Result<(), DisorderedSegments> {
        let mut from = Offset::ZERO;
        for segment in self.segments() {
            if segment.base_offset < from || segment.base_offset > self.log_end_offset {
                return Err(DisorderedSegments {
                    segment: segment.base_offset,
                    log_end_offset: self.log_end_offset,
                });
            }
            from = segment.base_offset.next();
        }
        Ok(())
    }

    pub fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Changes the settings, from the next append on.
    pub fn set_config(&mut self, config: LogConfig) {
        self.config = config;
    }

    /// The first offset that may be read.
    pub fn log_start_offset(&self) -> Offset {
        self.log_start_offset
    }

    /// The offset that the next record gets.
    pub fn log_end_offset(&self) -> Offset {
        self.log_end_offset
    }

    /// All segments, oldest first, the active one last.
    pub fn segments(&self) -> impl Iterator<Item = &Segment> {
        self.closed.iter().chain([&self.active.segment])
    }

    pub fn active(&self) -> &ActiveSegment {
        &self.active
    }

    /// The size of the batches in all segments.
    pub fn size_bytes(&self) -> u64 {
        self.segments().map(|s| u64::from(s.size_bytes)).sum()
    }

    pub fn epochs(&self) -> &LeaderEpochs {
        &self.epochs
    }

    /// Begins a leader epoch at the log's end. Returns true if the epoch checkpoint must be written.
    pub fn begin_epoch(&mut self, epoch: crate::base::LeaderEpoch) -> bool {
        self.epochs.assign(epoch, self.log_end_offset)
    }

    /// Removes the epochs that begin at the log's end, because they have no records. Returns true if it removed any.
    pub fn forget_empty_epochs(&mut self) -> bool {
        self.epochs.truncate_from_end(self.log_end_offset)
    }

    pub fn producers(&self) -> &Producers {
        &self.producers
    }

    pub(crate) fn producers_mut(&mut self) -> &mut Producers {
        &mut self.producers
    }

    /// Forgets the producers whose batches are all below `idle_below`, and older than `producer.id.expiration.ms`.
    pub fn expire_producers(&mut self, now: Now, idle_below: Offset) {
        let expiration_ms = self.config.producer_id_expiration_ms;
        self.forget_producers(|it| it.expire(now.wall, expiration_ms, idle_below));
    }

    pub(crate) fn limit_producers(&mut self, max: usize) {
        self.forget_producers(|it| it.keep_at_most(max));
    }

    pub(crate) fn forget_producers_below(&mut self, offset: Offset) {
        self.forget_producers(|it| it.forget_below(offset));
    }

    /// Advances the log start offset to `offset`, at most to the end of the log. Returns true if it changed. The next
    /// retention pass deletes the segments below it.
    pub fn advance_start(&mut self, offset: Offset) -> bool {
        self.raise_start(offset.min(self.log_end_offset))
    }

    fn raise_start(&mut self, offset: Offset) -> bool {
        if offset <= self.log_start_offset {
            return false;
        }
        self.log_start_offset = offset;
        self.stored_start = None;
        self.epochs.truncate_from_start(offset);
        true
    }

    /// Forgets the exact positions of batches that begin before `below_position` of `segment`, or in an older segment:
    /// their bytes have left memory.
    pub fn evict_recent(&mut self, segment: Offset, below_position: u32) {
        let next = self.segment_at(segment).1;
        self.recent.evict_while(|b| {
            let in_segment = next.is_none_or(|next| b.base_offset < next);
            b.base_offset < segment || (in_segment && b.position < below_position)
        });
    }

    /// The base offset of the oldest segment.
    pub fn first_base(&self) -> Offset {
        self.closed
            .front()
            .unwrap_or(&self.active.segment)
            .base_offset
    }

    /// Asserts what must hold between events.
    pub fn invariants(&self) {
        assert!(self.log_start_offset <= self.log_end_offset);
        assert!(self.check_order().is_ok());
        assert!(
            self.active.segment.size_bytes <= self.config.segment_bytes || self.recent.is_empty()
        );
        self.active.index.invariants(self.active.segment.size_bytes);
        self.producers.invariants();
        let mut end = None;
        for batch in self.recent.iter() {
            // A follower also copies the gaps of a compacted log.
            assert!(end.is_none_or(|end| batch.base_offset >= end));
            let (segment, _) = self.segment_at(batch.base_offset);
            assert!(batch.end_position() <= segment.size_bytes);
            end = Some(batch.last_offset.next());
        }
        assert!(end.is_none_or(|end| end == self.log_end_offset));
    }
}

#[cfg(test)]
mod tests;
