//! Appends a batch to the log. The produce request then waits for its acknowledgement.

use thiserror::Error;

use super::{Effect, Effects, Partition, Sender};
use crate::base::defects::{Defect, has};
use crate::base::{Now, Offset};
use crate::log::{
    self, AppendPlan, BatchInfo, Duplicate, Durability, JoiningProducer, Ticket, Verdict,
};
use crate::protocol::ErrorCode;
use crate::protocol::records::EndTxnMarker;
use crate::replication::Leader;

/// The acknowledgement that a produce request asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acks {
    /// `acks=0`: no answer.
    None,
    /// `acks=1`: the leader has written the batch.
    Leader,
    /// `acks=all`: the batch is committed.
    All,
}

/// The result of an append that succeeded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Appended {
    /// The log has a place for the batch. The driver copies its bytes there, with the new header, and then calls
    /// [`Partition::pump`]. The partition itself carries out a roll.
    Stored {
        /// The position of the batch, and the values to stamp on it.
        plan: AppendPlan,
        /// True if the batch opened a new segment, and so needs a new tail buffer.
        rolled: bool,
    },
    /// The producer has sent this batch before, and the log has it.
    Duplicate(Duplicate),
}

/// The reasons why a batch is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum AppendError {
    /// A rule of the log refuses the batch.
    #[error(transparent)]
    Log(#[from] log::AppendError),
    /// The partition is closed, its disk has failed, or another node leads it.
    #[error("the partition is not available")]
    Unavailable(ErrorCode),
    /// The disk is full.
    #[error("no disk space is left for the partition")]
    NoSpace,
    /// The ISR is smaller than `min.insync.replicas`, and the producer wants `acks=all`.
    #[error("fewer replicas are in sync than min.insync.replicas requires")]
    NotEnoughReplicas,
    /// A batch of the leader does not continue this log.
    #[error("the batch does not continue the log")]
    NotNext,
    /// Too many produce requests wait for this partition. The client may send the batch again.
    #[error("too many produce requests wait for the partition")]
    Busy,
    /// Only a cluster link writes to the partition.
    #[doc(hidden)]
    #[error(
        "the topic is a read-only copy: promote it with `ringlog link promote` before writing to it"
    )]
    ReadOnly,
    /// The promotion of a linked partition is not committed yet. The client may send the batch again.
    #[doc(hidden)]
    #[error("the promotion of the partition is not replicated yet")]
    Promoting,
    #[error("an earlier batch of the producer may still arrive: retry the oldest batch first")]
    Overtaking,
    #[error(
        "the principal has too many producers in this partition: reuse producers, or raise ringlog.partition.producers.max"
    )]
    TooManyProducers,
    #[error(
        "the principal has too many producers on this broker: reuse producers, or raise ringlog.producers.max.bytes"
    )]
    NoProducerMemory,
    /// See [`Producers::keep_at_most`](log::Producers::keep_at_most).
    #[error(
        "the batch may be stored already, but the broker had no memory for its producer: raise ringlog.producers.max.bytes"
    )]
    EvictedProducer,
}

impl AppendError {
    pub fn code(&self) -> ErrorCode {
        match self {
            AppendError::Log(error) => error.code(),
            AppendError::Unavailable(code) => *code,
            AppendError::NoSpace => ErrorCode::KafkaStorageError,
            AppendError::NotNext => ErrorCode::CorruptMessage,
            // All clients retry this error in the same producer epoch, and know that the attempt has stored nothing.
            AppendError::NotEnoughReplicas
            | AppendError::Promoting
            | AppendError::Overtaking
            | AppendError::TooManyProducers
            | AppendError::NoProducerMemory
            | AppendError::EvictedProducer => ErrorCode::NotEnoughReplicas,
            AppendError::ReadOnly => ErrorCode::PolicyViolation,
            AppendError::Busy => ErrorCode::RequestTimedOut,
        }
    }
}

impl Partition {
    /// Appends a valid batch. `token` gets its [`Effect::Ack`] once `acks` is satisfied. For a duplicate, that depends
    /// on the stored batch, so it may happen at once.
    pub fn append(
        &mut self,
        now: Now,
        batch: &BatchInfo,
        sender: &Sender<'_>,
        acks: Acks,
        token: u64,
        out: &mut Effects,
    ) -> Result<Appended, AppendError> {
        if let Err(error) = self.check_open(acks).and_then(|()| self.check_place(batch)) {
            self.postpone(now.mono, batch, sender);
            return Err(error);
        }
        let is_new_producer = match self.log.judge(batch) {
            Ok(Verdict::Next) => false,
            Ok(Verdict::NewProducer) => {
                self.admit_producer(now.mono, batch, sender)?;
                true
            }
            Ok(Verdict::Duplicate(duplicate)) => {
                self.postponed.resolve(batch.producer_id);
                match has(Defect::DuplicateIsNotAwaited) {
                    true => out.ack(token, Ok(())),
                    false => self.park(duplicate.last_offset.next(), acks, token, out),
                }
                return Ok(Appended::Duplicate(duplicate));
            }
            Err(error) => {
                if error.code() == ErrorCode::OutOfOrderSequenceNumber {
                    self.check_overtaking(now.mono, batch, sender)?;
                }
                return Err(error.into());
            }
        };
        self.postponed.resolve(batch.producer_id);
        let plan = self.log.append_judged(now, batch, self.leader_epoch);
        if is_new_producer {
            (self.log.producers_mut()).count_for(batch.producer_id, sender.writer);
        }
        if batch.transactional {
            let first = &mut self.transactions.first_unstable;
            first.get_or_insert(plan.base_offset);
        }
        Ok(self.stored(plan, acks, token, out))
    }

    /// A retry needs no place. If it were refused while smaller batches are accepted, the log would soon forget it.
    fn check_place(&self, batch: &BatchInfo) -> Result<(), AppendError> {
        match self.writes.has_place(batch.size_bytes) || self.log.has_stored(batch) {
            true => Ok(()),
            false => Err(AppendError::NoSpace),
        }
    }

    /// See [`Log::join_transaction`](log::Log::join_transaction).
    pub fn join_transaction(&mut self, producer: JoiningProducer) -> Option<Ticket> {
        self.log.join_transaction(producer)
    }

    /// See [`Log::confirm_transaction`](log::Log::confirm_transaction).
    pub fn confirm_transaction(&mut self, producer: JoiningProducer, ticket: Ticket) {
        self.log.confirm_transaction(producer, ticket);
    }

    /// Appends the marker that ends a producer's transaction. `token` gets its [`Effect::Ack`] once the marker is committed.
    /// Also returns whether the transaction had records here. `None` if the log has the marker already, maybe not yet on the
    /// disk.
    pub fn end_transaction(
        &mut self,
        now: Now,
        batch: &BatchInfo,
        marker: EndTxnMarker,
        needs_new_epoch: bool,
        token: u64,
        out: &mut Effects,
    ) -> Result<Option<(AppendPlan, bool)>, AppendError> {
        self.check_open(Acks::All)?;
        if needs_new_epoch && self.log.producers().has_marker(batch) {
            self.park(self.log.log_end_offset(), Acks::All, token, out);
            return Ok(None);
        }
        if !self.writes.has_place(batch.size_bytes) {
            return Err(AppendError::NoSpace);
        }
        let open = self.log.producers().get(batch.producer_id);
        let open = open.and_then(|producer| producer.txn_first_offset);
        let epoch = self.leader_epoch;
        let appended = self
            .log
            .append_marker(now, batch, marker, needs_new_epoch, epoch);
        let (plan, aborted) = appended?;
        let at = plan.base_offset;
        let Appended::Stored { plan, .. } = self.stored(plan, Acks::All, token, out) else {
            unreachable!("a marker is never a duplicate");
        };
        // A segment that the marker has closed does not have it.
        self.transactions.aborted.extend(aborted);
        self.note_end(open, at);
        Ok(Some((plan, open.is_some())))
    }

    /// Notes the marker of a transaction that began at `start`.
    pub(super) fn note_end(&mut self, start: Option<Offset>, marker: Offset) {
        self.transactions.first_unstable = self.log.producers().first_open_transaction();
        if let Some(start) = start {
            let high_watermark = self.high_watermark;
            self.transactions.end(start, marker, high_watermark);
        }
    }

    fn check_open(&self, acks: Acks) -> Result<(), AppendError> {
        if let Some(code) = self.refusal() {
            return Err(AppendError::Unavailable(code));
        }
        if acks == Acks::All && !self.role.leader().is_some_and(Leader::accepts_all) {
            return Err(AppendError::NotEnoughReplicas);
        }
        if self.wait_written.is_full() || self.wait_committed.is_full() {
            return Err(AppendError::Busy);
        }
        Ok(())
    }

    fn stored(
        &mut self,
        mut plan: AppendPlan,
        acks: Acks,
        token: u64,
        out: &mut Effects,
    ) -> Appended {
        let roll = plan.roll.take();
        let rolled = roll.is_some();
        if let Some(roll) = roll {
            self.rolled(*roll);
        }
        let end = plan.last_offset.next();
        self.writes.appended(plan.position + plan.size_bytes, end);
        if plan.new_epoch {
            out.push(Effect::WriteEpochs);
        }
        self.park(end, acks, token, out);
        if self.waiting_followers.len() > 0 {
            self.wake_followers(out);
        }
        if self.has_readers() {
            self.make_readable();
        }
        self.flush_by_count();
        Appended::Stored { plan, rolled }
    }

    fn park(&mut self, end: Offset, acks: Acks, token: u64, out: &mut Effects) {
        match acks {
            Acks::None => {}
            Acks::All if has(Defect::AckBeforeSync) => {
                self.park(end, Acks::Leader, token, out);
            }
            Acks::Leader if end <= self.writes.kept().0 => out.ack(token, Ok(())),
            Acks::Leader => self.wait_written.park(end, token),
            Acks::All if end <= self.high_watermark => out.ack(token, self.committed_by_enough()),
            Acks::All => {
                if self.log.config().durability == Durability::Fsync {
                    self.writes.want_sync(end);
                }
                self.wait_committed.park(end, token);
            }
        }
    }

    /// The answer to `acks=all` for committed records. The ISR may have shrunk since the append.
    pub(super) fn committed_by_enough(&self) -> Result<(), ErrorCode> {
        match self.role.leader().is_none_or(Leader::has_enough) {
            true => Ok(()),
            false => Err(ErrorCode::NotEnoughReplicasAfterAppend),
        }
    }

    /// `flush.messages`.
    fn flush_by_count(&mut self) {
        let end = self.log.log_end_offset();
        let unflushed = end.0 - self.writes.sync_target().0;
        if unflushed >= self.log.config().flush_messages {
            self.writes.want_sync(end);
        }
    }
}
