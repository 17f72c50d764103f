//! Removes records that the leader does not have, on a follower.
//!
//! A truncation waits until all earlier I/O has ended. Then the driver changes the files, and no other I/O runs. A
//! replica that is elected during a truncation becomes the leader afterwards.

use super::{Effect, Effects, Partition, Truncate};
use crate::base::{LeaderEpoch, Now, Offset};
use crate::log::write_plan::{IoFailed, WriteQueue};
use crate::log::{EpochEnd, Remains};
use crate::replication;

/// A truncation that has not ended.
#[derive(Debug)]
pub(super) struct Truncating {
    target: Offset,
    /// The records below it stay. If the target is inside a batch, the whole batch is removed.
    stays_below: Offset,
    /// The driver is changing the files.
    pub is_under_way: bool,
    /// The epoch in which the replica is to lead afterwards.
    pub leads_next: Option<LeaderEpoch>,
}

impl Partition {
    /// Removes the records that the leader does not have. `leader` comes from the leader's answer to a fetch: the end
    /// of the last epoch that both logs may share.
    pub fn diverged(&mut self, leader: EpochEnd, out: &mut Effects) {
        let log_end = self.log.log_end_offset();
        let end = replication::common_end(self.log.epochs(), log_end, leader);
        self.truncate(end, out);
    }

    /// Removes every record at or after `target`. If `target` is outside this log, the log restarts there, empty,
    /// because the leader no longer has the records in between. Only followers truncate.
    pub fn truncate(&mut self, target: Offset, out: &mut Effects) {
        let target = target.max(Offset::ZERO);
        let is_end = target == self.log.log_end_offset();
        if self.leads() || self.unavailable().is_some() || self.truncating.is_some() || is_end {
            return;
        }
        let cut = self.log.plan_truncation(target).segment;
        self.truncating = Some(Truncating {
            target,
            stays_below: cut.map_or(Offset::ZERO, |segment| segment.base_offset),
            is_under_way: false,
            leads_next: None,
        });
        self.pump(out);
    }

    /// True while a truncation waits for I/O or changes the files. The follower does not fetch meanwhile.
    pub fn is_truncating(&self) -> bool {
        self.truncating.is_some()
    }

    /// The offset up to which the log is synced. A truncation in progress does not remove records below it.
    pub fn recovery_point(&self) -> Offset {
        let synced = self.writes.synced_offset();
        let truncating = self.truncating.as_ref();
        truncating.map_or(synced, |truncating| truncating.stays_below.min(synced))
    }

    /// Begins a truncation once no I/O is in flight. Returns true if no other I/O may begin.
    pub(super) fn begin_truncation(&mut self, out: &mut Effects) -> bool {
        let is_at_rest = self.writes.is_at_rest() && self.replacing.is_none();
        let may_begin = self.unavailable().is_none() && is_at_rest;
        let Some(truncating) = &mut self.truncating else {
            return false;
        };
        if !truncating.is_under_way && may_begin {
            truncating.is_under_way = true;
            out.push(Effect::Truncate(Box::new(Truncate {
                op: self.log.plan_truncation(truncating.target),
                // After a crash, the high watermark may not be known.
                is_committed: truncating.target < self.high_watermark.max(Offset(1)),
            })));
        }
        truncating.is_under_way
    }

    /// The files are changed and synced.
    pub fn on_truncated(&mut self, now: Now, result: Result<Remains, IoFailed>, out: &mut Effects) {
        let Some(truncating) = self.truncating.take() else {
            return;
        };
        let Ok(remains) = result else {
            return self.poison(out);
        };
        if self.unavailable().is_some() {
            return;
        }
        self.log.truncated(remains);
        self.transactions.truncated(&self.log);
        let (end, active) = (self.log.log_end_offset(), self.log.active().segment);
        let place = (active.base_offset, active.size_bytes);
        self.writes = WriteQueue::new(place.0, place.1, end, u64::from(place.1));
        self.apply_config();
        self.high_watermark = self.high_watermark.clamp(self.log.log_start_offset(), end);
        self.high_watermark_place = self.log.place_of(self.high_watermark);
        self.role.truncated(end);
        self.leader_epoch_start = self.leader_epoch_start.min(end);
        out.push(Effect::WriteEpochs);
        if let Some(epoch) = truncating.leads_next {
            self.lead(now, epoch, out);
        }
        self.progress(out); // The remaining records may be committed now, and consumers may wait for them.
    }
}
