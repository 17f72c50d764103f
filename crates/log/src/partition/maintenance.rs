//! Maintenance of a partition: flush, retention, roll and closing.

use super::{Effect, Effects, Partition};
use crate::base::{Now, Offset};
use crate::log::transactions::AbortedTxn;
use crate::log::{Retention, SealedSegment, Segment};
use crate::protocol::ErrorCode;

impl Partition {
    /// Handles what depends on the time: `flush.ms`, and followers that lag behind. Call it every few seconds.
    pub fn tick(&mut self, now: Now, out: &mut Effects) {
        if self.role.tick(now.mono, self.log.log_end_offset()) {
            self.progress(out);
        }
        self.follow_source_start(out);
        let due = self.last_flush.plus_ms(self.log.config().flush_ms);
        if now.mono >= due {
            self.last_flush = now.mono;
            self.flush(out);
        }
    }

    /// Starts to sync all appended records in their segments. [`is_settled`](Self::is_settled) returns true once they are durable.
    pub fn flush(&mut self, out: &mut Effects) {
        if self.unavailable().is_none() {
            self.writes.want_sync(self.log.log_end_offset());
            self.writes.want_segment_sync(self.log.log_end_offset());
            self.pump(out);
        }
    }

    /// True if all records are durable in their segments and no I/O is in flight. A closed partition only has to have no I/O in flight.
    pub fn is_settled(&self) -> bool {
        let durable = self.writes.synced_offset() == self.log.log_end_offset();
        self.is_still() && (durable || self.unavailable().is_some())
    }

    /// True if no I/O is in flight.
    pub fn is_still(&self) -> bool {
        let truncating = self.truncating.as_ref().is_some_and(|t| t.is_under_way);
        self.writes.is_idle() && !truncating && self.replacing.is_none()
    }

    /// Begins no I/O until [`resume`](Self::resume), because the files are about to move. Appends stay in memory.
    pub fn hold(&mut self) {
        self.is_held = true;
    }

    /// Begins I/O again.
    pub fn resume(&mut self, out: &mut Effects) {
        self.is_held = false;
        self.progress(out);
    }

    /// The active segment as if it were sealed now. A clean shutdown writes its index files from this.
    pub fn sealed_view(&self) -> SealedSegment {
        let sealed = self.log.sealed_view();
        SealedSegment {
            aborted: self.aborted_in(&sealed.segment),
            ..sealed
        }
    }

    /// The aborted transactions whose markers are in the newest segment.
    pub(super) fn aborted_in(&self, segment: &Segment) -> Vec<AbortedTxn> {
        self.transactions.aborted_from(segment.base_offset).to_vec()
    }

    /// Deletes old segments by the topic's rules.
    pub fn retention(&mut self, now: Now, out: &mut Effects) {
        self.retention_with_copies(now, Offset::ZERO, out);
    }

    /// The same, right after remote storage has shown the copies of the local records below `present`.
    #[doc(hidden)]
    pub fn retention_with_copies(&mut self, now: Now, present: Offset, out: &mut Effects) {
        let is_busy = self.truncating.is_some() || self.replacing.is_some();
        if self.unavailable().is_some() || is_busy {
            return; // The next check comes soon enough.
        }
        self.expire_committed(now, out);
        let epochs = self.log.epochs().entries().first().copied();
        // Nobody reads expired records, so they need no sync for readers.
        let written = self.role.committed(self.writes.kept().0);
        let bound = written.map_or(self.high_watermark, |end| end.max(self.high_watermark));
        let Retention { roll, deleted } = self.log.retention_with_copies(now, bound, present);
        let in_files = bound.min(self.writes.written_offset());
        if let Some(dating) = self.log.begin_dating(now, in_files) {
            out.push(Effect::Date(Box::new(dating)));
        }
        let start = self.log.local_start();
        if start > self.high_watermark {
            (self.high_watermark, self.high_watermark_place) = (start, Some((start, 0)));
        }
        if let Some(roll) = roll {
            self.rolled(*roll);
        }
        if !deleted.is_empty() {
            self.transactions.forget_deleted(&self.log);
            self.trim_evicted_aborts();
        }
        for segment in deleted {
            if self.writes.is_unsealed(segment.segment) {
                self.doomed.push(segment);
            } else {
                out.push(Effect::Delete(segment));
            }
        }
        if self.log.epochs().entries().first().copied() != epochs {
            out.push(Effect::WriteEpochs);
        }
        self.roll_expired_on_full_disk(now);
        self.progress(out);
    }

    /// An expired segment stays until its refused batches are written. Rolling it prevents new records from extending its retention.
    fn roll_expired_on_full_disk(&mut self, now: Now) {
        let oldest = self.log.first_base();
        let is_stuck = (self.writes.is_out_of_space() || self.expired == Some(oldest))
            && self.writes.is_unsealed(oldest)
            && self.writes.written_offset() > oldest;
        self.expired = (is_stuck && self.log.is_oldest_expired(now)).then_some(oldest);
        if let Some(roll) = self.expired.and_then(|_| self.log.roll_oldest(now)) {
            self.rolled(roll);
        }
    }

    /// True if the partition's next I/O finishes a segment that retention is waiting to delete.
    #[doc(hidden)]
    pub fn has_unsealed_expired_segment(&self) -> bool {
        // A truncation may have made the segment the active one again.
        let is_expired = self
            .to_seal
            .front()
            .is_some_and(|it| Some(it.segment.base_offset) == self.expired);
        is_expired || !self.doomed.is_empty()
    }

    /// Advances the log start offset (DeleteRecords), at most to the high watermark. The next retention pass deletes
    /// the segments below it.
    pub fn advance_start(
        &mut self,
        offset: Offset,
        out: &mut Effects,
    ) -> Result<Offset, ErrorCode> {
        if let Some(code) = self.refusal() {
            return Err(code);
        }
        if offset > self.high_watermark || offset < Offset::ZERO {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        if self.log.advance_start(offset) {
            out.push(Effect::WriteEpochs);
        }
        Ok(self.log.log_start_offset())
    }

    /// Closes the partition. All waiting and all further requests get `code`. The driver still reports the I/O in
    /// flight.
    pub fn close(&mut self, code: ErrorCode, out: &mut Effects) {
        self.closed.get_or_insert(code);
        self.admit_to_journal();
        self.release_all(code, out);
    }

    /// Takes the partition offline after a disk error in another file, such as an index or a checkpoint.
    pub fn poison(&mut self, out: &mut Effects) {
        self.writes.poison();
        self.release_all(ErrorCode::KafkaStorageError, out);
    }
}
