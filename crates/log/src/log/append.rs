//! Decides whether a batch may be appended, and where.

use thiserror::Error;

use super::joining::{JoiningProducer, Ticket};
use super::producer_state::ProducerError;
use super::recent::RecentBatch;
use super::roll::RollPlan;
use super::transactions::AbortedTxn;
use super::{BatchInfo, Log};
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, Now, Offset, TimestampMs};
use crate::limits::OFFSET_GAP_MAX;
use crate::protocol::ErrorCode;
use crate::protocol::records::{BatchBuilder, BatchHeader, BatchView, EndTxnMarker, TimestampType};

/// The result of an accepted batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Append {
    /// The batch is now part of the log. Copy its bytes to the planned position.
    Planned(AppendPlan),
    /// A retry of one of the producer's last batches. It gets the same response as the original.
    Duplicate(Duplicate),
}

/// What a batch is that the log does not reject.
#[derive(Clone, Copy)]
pub(crate) enum Verdict {
    /// It continues its producer's sequence, or has no producer.
    Next,
    NewProducer,
    Duplicate(Duplicate),
}

/// The position of an appended batch, and the values to write into its header.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AppendPlan {
    /// The closed segment, if this batch opened a new one.
    pub roll: Option<Box<RollPlan>>,
    /// The segment, by base offset.
    pub segment: Offset,
    pub position: u32,
    pub size_bytes: u32,
    /// The first record's offset, for the header.
    pub base_offset: Offset,
    pub last_offset: Offset,
    /// The leader epoch, for the header.
    pub leader_epoch: LeaderEpoch,
    /// The append time for the response, if the topic uses the broker's clock.
    pub log_append_time: Option<TimestampMs>,
    /// True if this is the first batch of its leader epoch. Write the epoch checkpoint then.
    pub new_epoch: bool,
}

/// A batch that was appended before.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Duplicate {
    pub base_offset: Offset,
    pub last_offset: Offset,
    /// The largest timestamp of the stored batch. The response returns it as the append time.
    pub timestamp: TimestampMs,
    pub log_start_offset: Offset,
}

/// The reasons why a batch is refused. The log does not change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum AppendError {
    /// The batch is larger than a segment.
    #[error("the batch has {size_bytes} bytes, which exceeds segment.bytes={segment_bytes}")]
    LargerThanSegment { size_bytes: u32, segment_bytes: u32 },
    /// The header is inconsistent.
    #[error("a batch of {size_bytes} bytes cannot have a last offset delta of {last_offset_delta}")]
    Malformed {
        size_bytes: u32,
        last_offset_delta: i32,
    },
    /// A transactional batch without a transaction, or another one within it.
    #[error("the batch is not part of the producer's ongoing transaction")]
    NoTransaction,
    /// The producer may not write this batch.
    #[error(transparent)]
    Producer(#[from] ProducerError),
}

impl AppendError {
    pub fn code(&self) -> ErrorCode {
        match self {
            AppendError::LargerThanSegment { .. } => ErrorCode::RecordListTooLarge,
            AppendError::Malformed { .. } => ErrorCode::InvalidRecord,
            AppendError::NoTransaction => ErrorCode::InvalidTxnState,
            AppendError::Producer(error) => error.code(),
        }
    }
}

impl Log {
    /// Appends a valid batch at the log's end (`UnifiedLog.append`). Returns the position for its bytes.
    pub fn append(
        &mut self,
        now: Now,
        batch: &BatchInfo,
        leader_epoch: LeaderEpoch,
    ) -> Result<Append, AppendError> {
        Ok(match self.judge(batch)? {
            Verdict::Duplicate(duplicate) => Append::Duplicate(duplicate),
            _ => Append::Planned(self.append_judged(now, batch, leader_epoch)),
        })
    }

    #[inline(always)]
    pub(crate) fn judge(&self, batch: &BatchInfo) -> Result<Verdict, AppendError> {
        self.check_shape(batch)?;
        if !batch.has_producer() {
            return Ok(Verdict::Next);
        }
        match self.find_duplicate(batch) {
            Some(duplicate) => Ok(Verdict::Duplicate(duplicate)),
            None => self.check_producer(batch),
        }
    }

    /// Appends a batch that [`judge`](Self::judge) has found to be new.
    #[inline(always)]
    pub(crate) fn append_judged(
        &mut self,
        now: Now,
        batch: &BatchInfo,
        leader_epoch: LeaderEpoch,
    ) -> AppendPlan {
        // A roll takes a snapshot of the producers, which must not have this batch yet.
        let plan = self.store(now, batch, self.log_end_offset, leader_epoch);
        if batch.has_producer() {
            self.keep_inherited(batch.producer_id);
            self.producers.record(batch, plan.base_offset);
        }
        plan
    }

    /// Notes that a producer wants to begin a transaction here. `None` if the transaction has begun already.
    pub fn join_transaction(&mut self, producer: JoiningProducer) -> Option<Ticket> {
        let is_open = self.producers.open_epoch(producer.id) == Some(producer.epoch);
        let fresh = Ticket(self.log_end_offset);
        (!is_open).then(|| self.producers.joining.begin(producer, fresh))
    }

    /// The coordinator has this partition in the transaction. The first batch is accepted, unless a marker is newer than the
    /// ticket.
    pub fn confirm_transaction(&mut self, producer: JoiningProducer, ticket: Ticket) {
        self.producers.joining.confirm(producer, ticket);
    }

    /// Appends a batch of the leader as it is, with the leader's offsets and epoch. Its log may have gaps between offsets.
    /// Also returns the transaction that the batch aborts. `None` if the batch does not continue this log.
    pub fn replicate(
        &mut self,
        now: Now,
        batch: &BatchView<'_>,
    ) -> Option<(AppendPlan, Option<AbortedTxn>)> {
        self.replicate_as(now, batch.header(), batch.bytes())
    }

    /// The same for a batch that is stored with another header.
    pub(crate) fn replicate_as(
        &mut self,
        now: Now,
        header: &BatchHeader,
        bytes: &[u8],
    ) -> Option<(AppendPlan, Option<AbortedTxn>)> {
        let info = BatchInfo::from(header);
        // The leader may have taken the batch while segments were larger.
        let fits = info.last_offset_delta >= 0
            && header.base_offset >= self.log_end_offset
            && self.reaches(header);
        fits.then(|| {
            let plan = self.store(now, &info, header.base_offset, header.leader_epoch);
            self.unchecked.note(header);
            if has(Defect::FollowersForgetProducers) {
                return (plan, None);
            }
            let aborted = self.producers.replay_batch(header, bytes);
            (plan, aborted)
        })
    }

    /// A batch without records that a follower appends first, if compaction has left a gap that no segment can span.
    pub fn bridge_to(&self, header: &BatchHeader) -> Option<Vec<u8>> {
        self.bridge_in(self.epochs.latest().unwrap_or(header.leader_epoch), header)
    }

    /// The same with this leader epoch.
    pub(crate) fn bridge_in(&self, epoch: LeaderEpoch, header: &BatchHeader) -> Option<Vec<u8>> {
        let gap = header.base_offset.0.saturating_sub(self.log_end_offset.0);
        if self.reaches(header) || !(1..=OFFSET_GAP_MAX).contains(&gap) {
            return None;
        }
        let offset = self.log_end_offset.plus((gap - 1).min(i32::MAX.into()));
        let batch = BatchBuilder::new().base_offset(offset).leader_epoch(epoch);
        batch.spanning_to(0).build().ok()
    }

    /// True if a segment that begins at the log's end could have this batch.
    pub(crate) fn reaches(&self, header: &BatchHeader) -> bool {
        header.last_offset() <= self.log_end_offset.plus(i32::MAX.into())
    }

    /// Appends the marker that ends a producer's transaction (`ProducerAppendInfo.appendEndTxnMarker`). Also returns the
    /// transaction if the marker aborts it.
    pub fn append_marker(
        &mut self,
        now: Now,
        batch: &BatchInfo,
        marker: EndTxnMarker,
        needs_new_epoch: bool,
        leader_epoch: LeaderEpoch,
    ) -> Result<(AppendPlan, Option<AbortedTxn>), AppendError> {
        self.check_shape(batch)?;
        self.producers
            .check_marker(batch, marker, needs_new_epoch)?;
        let plan = self.store(now, batch, self.log_end_offset, leader_epoch);
        let at = plan.base_offset;
        Ok((plan, self.producers.end_transaction(batch, at, marker)))
    }

    fn check_shape(&self, batch: &BatchInfo) -> Result<(), AppendError> {
        let &BatchInfo {
            size_bytes,
            last_offset_delta,
            ..
        } = batch;
        if size_bytes > self.config.segment_bytes {
            return Err(AppendError::LargerThanSegment {
                size_bytes,
                segment_bytes: self.config.segment_bytes,
            });
        }
        if size_bytes == 0 || last_offset_delta < 0 {
            return Err(AppendError::Malformed {
                size_bytes,
                last_offset_delta,
            });
        }
        Ok(())
    }

    /// True if the batch is a retry of one of its producer's last batches.
    pub fn has_stored(&self, batch: &BatchInfo) -> bool {
        self.find_duplicate(batch).is_some()
    }

    fn find_duplicate(&self, batch: &BatchInfo) -> Option<Duplicate> {
        let stored = self.producers.find_duplicate(batch);
        let stored = stored.or_else(|| self.find_inherited(batch))?;
        Some(Duplicate {
            base_offset: stored.first_offset(),
            last_offset: stored.last_offset,
            timestamp: stored.timestamp,
            log_start_offset: self.log_start_offset,
        })
    }

    fn check_producer(&self, batch: &BatchInfo) -> Result<Verdict, AppendError> {
        if batch.transactional {
            self.producers.check_epoch(batch)?;
        }
        if !self.producers.fits_transaction(batch) {
            return Err(AppendError::NoTransaction);
        }
        Ok(match self.producers.check(batch)? {
            true => Verdict::Next,
            false => Verdict::NewProducer,
        })
    }

    fn store(
        &mut self,
        now: Now,
        batch: &BatchInfo,
        base_offset: Offset,
        leader_epoch: LeaderEpoch,
    ) -> AppendPlan {
        let last_offset = base_offset.plus(i64::from(batch.last_offset_delta));
        let new_epoch = self.epochs.assign(leader_epoch, base_offset);
        let roll = self
            .active
            .should_roll(&self.config, now.wall, batch, last_offset)
            .then(|| Box::new(self.roll_to_new(now.wall)));
        let position = self.active.push(&self.config, now.wall, batch, last_offset);
        self.recent.push(RecentBatch {
            base_offset,
            last_offset,
            position,
            size_bytes: batch.size_bytes,
            max_timestamp: batch.max_timestamp,
        });
        self.log_end_offset = last_offset.next();
        AppendPlan {
            roll,
            segment: self.active.segment.base_offset,
            position,
            size_bytes: batch.size_bytes,
            base_offset,
            last_offset,
            leader_epoch,
            log_append_time: (self.config.timestamp_type == TimestampType::LogAppendTime)
                .then_some(batch.max_timestamp),
            new_epoch,
        }
    }
}
