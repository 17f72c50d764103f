//! Reads, and lookups of offsets for clients.

use super::Partition;
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, Offset, ProducerId, TimestampMs};
use crate::log::{Dating, EpochEnd, LeaderEpochs, ReadStep, SparseIndex, TimeSearch};
use crate::protocol::ErrorCode;
use crate::replication::divergence;

/// The isolation level of a consumer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Isolation {
    /// Read up to the high watermark.
    ReadUncommitted,
    /// Read up to the last stable offset.
    ReadCommitted,
    /// Read up to the end of the log, as followers do.
    Everything,
}

/// A partition's offsets at one moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Offsets {
    /// The first offset that may be read.
    pub log_start: Offset,
    /// The end for `read_uncommitted`. All records below it are committed.
    pub high_watermark: Offset,
    /// The end for `read_committed`. All transactions below it have ended.
    pub last_stable: Offset,
    /// The offset of the next record.
    pub log_end: Offset,
}

/// The result of comparing a fetch's last epoch with this log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EpochCheck {
    /// The reader's log is a prefix of this one.
    Agrees,
    /// The reader's log differs, and must be truncated to this end.
    Diverges(EpochEnd),
}

impl Partition {
    /// Plans a read; see [`Log::read`](crate::log::Log::read). Records that only remote storage has get
    /// OFFSET_MOVED_TO_TIERED_STORAGE.
    pub fn read(
        &self,
        fetch_offset: Offset,
        max_bytes: u32,
        isolation: Isolation,
        min_one_batch: bool,
    ) -> Result<ReadStep, ErrorCode> {
        // Followers serve consumers, too (KIP-392).
        let refusal = match isolation {
            Isolation::Everything => self.refusal(),
            _ => self.unavailable(),
        };
        if let Some(code) = refusal {
            return Err(code);
        }
        let end = self.readable_end(isolation);
        let step = self.log.read(fetch_offset, max_bytes, end, min_one_batch);
        let mut step = step.map_err(|error| {
            if self.doubts_end() {
                return ErrorCode::NotLeaderOrFollower;
            }
            error.code()
        })?;
        if let ReadStep::Cold(cold) = &mut step {
            if self.log.is_remote(fetch_offset) {
                return Err(ErrorCode::OffsetMovedToTieredStorage);
            }
            let place = match isolation {
                Isolation::Everything => {
                    Some(self.writes.position().max(self.writes.journaled_place()))
                }
                _ => self.high_watermark_place,
            };
            if let Some((segment, position)) = place
                && cold.segment == segment
            {
                cold.end_position = cold.end_position.min(position);
                cold.is_end_exact |= end == self.high_watermark;
            }
            if let Some(index) = self.unsealed_index(cold.segment) {
                let before = cold.target.plus(-1);
                cold.scan_from = index.scan_from(cold.segment, before);
            }
        }
        Ok(step)
    }

    /// The history with which the epochs of stored batches are compared. It is empty without other replicas, because nobody
    /// could repair a wrong epoch then, and the batch's records are intact.
    #[doc(hidden)]
    pub fn epochs_to_check(&self) -> LeaderEpochs {
        match self.replicas.others.is_empty() {
            true => LeaderEpochs::default(),
            false => self.log.epochs().clone(),
        }
    }

    /// The search for the first record at or after a time; see
    /// [`Log::lookup_timestamp`](crate::log::Log::lookup_timestamp).
    pub fn lookup_timestamp(&self, timestamp: TimestampMs) -> Option<TimeSearch> {
        self.log
            .lookup_timestamp(timestamp)
            .map(|search| self.placed(search))
    }

    /// The search for the latest record; see [`Log::lookup_max_timestamp`](crate::log::Log::lookup_max_timestamp).
    pub fn lookup_max_timestamp(&self) -> Option<TimeSearch> {
        self.log
            .lookup_max_timestamp()
            .map(|search| self.placed(search))
    }

    /// Takes the result of [`Effect::Date`](super::Effect::Date).
    #[doc(hidden)]
    pub fn on_dated(&mut self, result: Dating) {
        self.log.dated(result);
    }

    fn placed(&self, search: TimeSearch) -> TimeSearch {
        let Some(index) = self.unsealed_index(search.segment) else {
            return search;
        };
        let before = index.offset_before_time(search.segment, search.timestamp);
        let target = before.max(search.from_offset);
        TimeSearch {
            scan_from: index.scan_from(search.segment, target),
            ..search
        }
    }

    /// The index of a segment that takes no more appends and whose index files are not complete yet.
    fn unsealed_index(&self, segment: Offset) -> Option<&SparseIndex> {
        let unsealed = self.to_seal.iter();
        let unsealed = unsealed.map(|sealed| (sealed.segment.base_offset, &sealed.index));
        let replacing = self.replacing.iter().map(|(base, index)| (*base, index));
        let mut all = unsealed.chain(replacing);
        all.find(|(base, _)| *base == segment)
            .map(|(_, index)| index)
    }

    /// The first offset that a consumer may not read.
    pub fn readable_end(&self, isolation: Isolation) -> Offset {
        match isolation {
            Isolation::ReadUncommitted => self.high_watermark,
            Isolation::ReadCommitted => self.last_stable_offset(),
            Isolation::Everything => self.log.log_end_offset(),
        }
    }

    /// The high watermark: the first offset that consumers may not read. All records below it are committed.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The last stable offset: all transactions below it have ended. It is never below the log start offset, even if the first
    /// records of an open transaction were deleted.
    pub fn last_stable_offset(&self) -> Offset {
        let unstable = self.transactions.unstable(self.high_watermark);
        let unstable = unstable.map(|offset| offset.max(self.log.log_start_offset()));
        unstable.map_or(self.high_watermark, |offset| {
            offset.min(self.high_watermark)
        })
    }

    /// The aborted transactions among records that were read, each with its producer and its first offset.
    ///
    /// # Errors
    /// The records were deleted while the read waited for the disk. Their transactions may be forgotten, and a consumer would
    /// take aborted records for committed ones.
    pub fn aborted_between(
        &self,
        from: Offset,
        end: Offset,
    ) -> Result<Vec<(ProducerId, Offset)>, ErrorCode> {
        if from < self.log.log_start_offset() {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let aborted = self.transactions.aborted_between(from, end);
        Ok(aborted
            .map(|it| (it.producer_id, it.first_offset))
            .collect())
    }

    pub fn offsets(&self) -> Offsets {
        Offsets {
            log_start: self.log.log_start_offset(),
            high_watermark: self.high_watermark,
            last_stable: self.last_stable_offset(),
            log_end: self.log.log_end_offset(),
        }
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// Compares a client's leader epoch with the current one. `None` (-1 on the wire) is not checked.
    pub fn check_leader_epoch(&self, current: Option<LeaderEpoch>) -> Result<(), ErrorCode> {
        match current {
            _ if has(Defect::OldLeadersCount) => Ok(()),
            Some(epoch) if epoch < self.leader_epoch => Err(ErrorCode::FencedLeaderEpoch),
            Some(epoch) if epoch > self.leader_epoch => Err(ErrorCode::UnknownLeaderEpoch),
            _ => Ok(()),
        }
    }

    /// Checks that the latest offsets are known. A new leader does not know them until the high watermark reaches its
    /// first offset (OFFSET_NOT_AVAILABLE).
    pub fn check_offsets_available(&self) -> Result<(), ErrorCode> {
        if self.leader_epoch_start > self.high_watermark && !self.is_committed_as_far_as_possible()
        {
            return Err(ErrorCode::OffsetNotAvailable);
        }
        Ok(())
    }

    /// The answer to OffsetForLeaderEpoch. `None` means (-1, -1).
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        if epoch.get() == -1 || epoch > self.leader_epoch {
            return None;
        }
        let end_offset = self.log.log_end_offset();
        let epochs = self.log.epochs();
        // The log knows an epoch only after its first record. The current leader's epoch begins where the leader took
        // over, but a link's leader continues the epochs of its source.
        let before_leader = || EpochEnd {
            epoch: epochs.latest().unwrap_or(epoch),
            end_offset: match self.is_copy() {
                true => end_offset,
                false => self.leader_epoch_start,
            },
        };
        match epoch == self.leader_epoch {
            true => Some(EpochEnd { epoch, end_offset }),
            false => epochs
                .end_offset_for(epoch, end_offset)
                .or_else(|| (!has(Defect::EpochStartIsForgotten)).then(before_leader)),
        }
    }

    /// The epoch of the record at `offset`, for ListOffsets.
    pub fn epoch_for(&self, offset: Offset) -> Option<LeaderEpoch> {
        match offset >= self.leader_epoch_start && !self.is_copy() {
            true => Some(self.leader_epoch),
            false => self.log.epochs().epoch_for(offset),
        }
    }

    /// Compares a fetch's last fetched epoch with this log's history (KIP-595). If the reader's log has diverged, the
    /// result says where to truncate it.
    pub fn check_last_fetched_epoch(
        &self,
        last_fetched: LeaderEpoch,
        fetch_offset: Offset,
    ) -> Result<EpochCheck, ErrorCode> {
        let end = self
            .end_offset_for_epoch(last_fetched)
            .ok_or(ErrorCode::OffsetOutOfRange)?;
        if fetch_offset < self.log.log_start_offset() {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let diverging = divergence(end, last_fetched, fetch_offset);
        Ok(diverging.map_or(EpochCheck::Agrees, EpochCheck::Diverges))
    }
}
