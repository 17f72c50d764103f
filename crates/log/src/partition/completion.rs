//! Starts I/O, and handles its completion.

use std::sync::Arc;

use super::{Effect, Effects, Partition, Seal};
use crate::log::write_plan::{IoFailed, ReserveError};
use crate::log::{Durability, RollPlan};
use crate::protocol::ErrorCode;

impl Partition {
    /// Starts all I/O that can start now.
    pub fn pump(&mut self, out: &mut Effects) {
        if self.is_held {
            return;
        }
        if self.truncating.is_some() && self.begin_truncation(out) {
            return; // The files are about to change.
        }
        if let Some(op) = self.writes.next_reserve() {
            out.push(Effect::Reserve(op));
        }
        if self.writes.next_entry() {
            out.push(Effect::Journal);
        }
        // Whoever needs only the write should not wait for a sync.
        let all_need_sync =
            self.log.config().durability == Durability::Fsync && self.wait_written.len() == 0;
        let write = match self.has_durable_writes && all_need_sync {
            true => self.writes.next_write_or_durable(self.write_bytes_max),
            false => self.writes.next_write(self.write_bytes_max),
        };
        if let Some(op) = write {
            out.push(Effect::Write(op));
        }
        if let Some(op) = self.writes.next_sync() {
            out.push(Effect::Sync(op));
        }
        if let Some(op) = self.writes.next_seal()
            && let Some(sealed) = self.to_seal.front().cloned()
        {
            assert_eq!(sealed.segment.base_offset, op.segment);
            let condemned = self.doomed.iter().any(|d| d.segment == op.segment);
            let seal = Seal {
                op,
                sealed,
                condemned,
            };
            out.push(Effect::Seal(Box::new(seal)));
        }
    }

    /// Promises that the driver makes a write durable if the queue says so. By default, each write is followed by a sync.
    #[doc(hidden)]
    pub fn use_durable_writes(&mut self) {
        self.has_durable_writes = true;
    }

    /// The write completed.
    pub fn on_written(&mut self, result: Result<(), IoFailed>, out: &mut Effects) {
        self.writes.on_written(result);
        self.progress(out);
    }

    /// The write failed because the disk is full. [`retry_reserve`](Self::retry_reserve) repeats it.
    #[doc(hidden)]
    pub fn on_write_without_space(&mut self, out: &mut Effects) {
        self.writes.on_write_without_space();
        self.progress(out);
        self.refuse_without_place(out);
    }

    /// Begins the requested sync. It also covers all bytes that were written since the request.
    pub fn sync_begins(&mut self) {
        self.writes.sync_begins();
    }

    /// The sync completed.
    pub fn on_synced(&mut self, result: Result<(), IoFailed>, out: &mut Effects) {
        self.writes.on_synced(result);
        self.progress(out);
    }

    /// The seal completed.
    pub fn on_sealed(&mut self, result: Result<(), IoFailed>, out: &mut Effects) {
        if let Some(segment) = self.writes.on_sealed(result) {
            self.to_seal.pop_front();
            if let Some(at) = self.doomed.iter().position(|d| d.segment == segment) {
                out.push(Effect::Delete(self.doomed.remove(at)));
            }
        }
        self.progress(out);
    }

    /// The segment is cut and synced, but the disk has no space for its index files.
    pub fn on_seal_without_space(&mut self, out: &mut Effects) {
        self.writes.on_seal_without_space();
        self.progress(out);
        self.refuse_without_place(out);
    }

    /// The reservation completed.
    pub fn on_reserved(&mut self, result: Result<(), ReserveError>, out: &mut Effects) {
        self.writes.on_reserved(result);
        self.progress(out);
        self.refuse_without_place(out);
    }

    /// If the disk is full, refuses produce requests whose batches have no reserved space. The batches stay in memory
    /// and are written when space is free again. So a producer that sends them again gets a duplicate's answer.
    fn refuse_without_place(&mut self, out: &mut Effects) {
        if self.writes.is_out_of_space() {
            let placed = self.writes.reserved_offset();
            for parked in [&mut self.wait_written, &mut self.wait_committed] {
                for token in parked.take_beyond(placed) {
                    out.ack(token, Err(ErrorCode::KafkaStorageError));
                }
            }
        }
    }

    /// Limits the steps in which disk space is reserved.
    #[doc(hidden)]
    pub fn limit_reservations(&mut self, bytes: u64) {
        self.writes.limit_steps(bytes);
    }

    /// Gives back the unused disk space beyond `kept` bytes. Returns false if that is not possible now.
    #[doc(hidden)]
    pub fn release_space(&mut self, kept: u64, out: &mut Effects) -> bool {
        if self.is_held || self.truncating.is_some() || self.unavailable().is_some() {
            return false;
        }
        let release = self.writes.next_release(kept);
        release.map(|op| out.push(Effect::Reserve(op))).is_some()
    }

    /// Repeats a reservation, a write or a seal that failed because the disk was full.
    pub fn retry_reserve(&mut self, out: &mut Effects) {
        self.writes.retry_reserve();
        self.pump(out);
    }

    /// Takes over a closed segment.
    pub(super) fn rolled(&mut self, mut roll: RollPlan) {
        self.writes.rolled(roll.new_base);
        roll.sealed.aborted = self.aborted_in(&roll.sealed.segment);
        self.to_seal.push_back(Arc::new(roll.sealed));
    }

    pub(super) fn progress(&mut self, out: &mut Effects) {
        if self.writes.is_poisoned() {
            self.release_all(ErrorCode::KafkaStorageError, out);
            return;
        }
        self.commit();
        self.begin_like_leader(out);
        while let Some(token) = self.wait_written.pop_reached(self.writes.kept().0) {
            out.ack(token, Ok(()));
        }
        while let Some(token) = self.wait_committed.pop_reached(self.high_watermark) {
            out.ack(token, self.committed_by_enough());
        }
        while let Some(token) = self.wait_safe.pop_reached(self.safe_end().0) {
            out.ack(token, Ok(()));
        }
        while let Some(token) = self.watchers.pop_passed(self.high_watermark) {
            out.push(Effect::Wake { token });
        }
        self.pump(out);
    }

    /// Ends all waiting requests, because the partition makes no more progress.
    pub(super) fn release_all(&mut self, code: ErrorCode, out: &mut Effects) {
        let parked = [
            &mut self.wait_written,
            &mut self.wait_committed,
            &mut self.wait_safe,
        ];
        for parked in parked {
            while let Some(token) = parked.pop() {
                out.ack(token, Err(code));
            }
        }
        for watchers in [&mut self.watchers, &mut self.waiting_followers] {
            while let Some(token) = watchers.pop() {
                out.push(Effect::Wake { token });
            }
        }
    }
}
