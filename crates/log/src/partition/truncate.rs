//! Removes records that the leader does not have, on a follower.
//!
//! A truncation waits until all earlier I/O has ended. Then the driver changes the files, and no other I/O runs. A
//! replica that is elected during a truncation becomes the leader afterwards.

use super::{Effect, Effects, Partition, Truncate};
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, Now, Offset};
use crate::log::write_plan::{IoFailed, WriteQueue};
use crate::log::{EpochEnd, Inheritance, Remains, Truncation};
use crate::replication;

/// A truncation that has not ended.
#[derive(Clone, Debug)]
pub(super) struct Truncating {
    target: Offset,
    /// The records below it stay. If the target is inside a batch, the whole batch is removed.
    stays_below: Offset,
    /// The records below the target are removed, too.
    begins_anew: bool,
    /// Nobody needs the records, so they are neither written first nor kept.
    discards: bool,
    /// Set if it begins anew after a remote segment.
    pub inheritance: Option<Box<Inheritance>>,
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
        if self.log.is_remote(target) {
            // Nothing here has the producers at that offset. From the start, the leader shows the way.
            self.begin_anew(self.log.log_start_offset(), out);
        } else if target != self.log.log_end_offset() {
            self.remove(target, false, None, out);
        }
    }

    /// Removes all records, with their producers, transactions and epochs. The log continues at `start`, as that of a new
    /// replica. Only followers do that.
    #[doc(hidden)]
    pub fn begin_anew(&mut self, start: Offset, out: &mut Effects) {
        self.remove(start, true, None, out);
    }

    /// True if a follower has to begin anew at `leader_start`, because the leader shares its log at most up to `end`. The
    /// leader has forgotten its epochs below its start, so nothing shows that this log had the same records there. If it had
    /// others, their transactions would stay open for ever.
    #[doc(hidden)]
    pub fn shares_nothing(&self, end: Offset, leader_start: Offset) -> bool {
        let open = self.transactions.first_unstable;
        let has_own = self.log.log_start_offset() < leader_start
            || open.is_some_and(|first| first < leader_start);
        has_own && end <= leader_start && !has(Defect::CutKeepsProducers)
    }

    /// Begins anew at `start`, without any need for disk space.
    pub(super) fn discard_all(&mut self, start: Offset, out: &mut Effects) {
        if let Some(truncating) = self.await_truncation(start, true) {
            truncating.discards = true;
            self.pump(out);
        }
    }

    pub(super) fn remove(
        &mut self,
        target: Offset,
        begins_anew: bool,
        inheritance: Option<Box<Inheritance>>,
        out: &mut Effects,
    ) {
        if let Some(truncating) = self.await_truncation(target, begins_anew) {
            truncating.inheritance = inheritance;
            self.pump(out);
        }
    }

    /// `None` if this replica cannot be truncated now.
    fn await_truncation(&mut self, target: Offset, begins_anew: bool) -> Option<&mut Truncating> {
        if self.leads() || self.unavailable().is_some() || self.truncating.is_some() {
            return None;
        }
        let cut = self.plan(target, begins_anew).segment;
        self.truncating = Some(Truncating {
            target,
            stays_below: cut.map_or(Offset::ZERO, |segment| segment.base_offset),
            begins_anew,
            discards: false,
            inheritance: None,
            is_under_way: false,
            leads_next: None,
        });
        self.admit_to_journal();
        self.truncating.as_mut()
    }

    fn plan(&self, target: Offset, begins_anew: bool) -> Truncation {
        match begins_anew {
            true => self.log.plan_beginning(target),
            false => self.log.plan_truncation(target),
        }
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
        // The driver has to get rid of the journal's entries, or a replay would bring the records back.
        let journaled = self.writes.journaled_offset();
        self.writes.want_segment_sync(journaled);
        let discards = self.truncating.as_ref().is_some_and(|it| it.discards);
        let is_written = self.writes.is_at_rest() || discards && self.writes.is_idle();
        let is_at_rest = is_written && self.replacing.is_none();
        let is_synced = journaled <= self.writes.synced_offset();
        let may_begin = self.unavailable().is_none() && is_at_rest && is_synced;
        let Some(truncating) = &mut self.truncating else {
            return false;
        };
        if truncating.is_under_way || !may_begin {
            return truncating.is_under_way;
        }
        truncating.is_under_way = true;
        let (target, begins_anew) = (truncating.target, truncating.begins_anew);
        // After a crash, the high watermark may not be known.
        let is_all = target <= self.log.log_start_offset() && target < self.log.log_end_offset();
        out.push(Effect::Truncate(Box::new(Truncate {
            op: self.plan(target, begins_anew),
            is_committed: !discards && (target < self.high_watermark || is_all),
        })));
        true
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
        match truncating.begins_anew {
            true => self.log.begun_anew(remains),
            false => self.log.truncated(remains),
        }
        if let Some(inheritance) = truncating.inheritance {
            self.log.inherit(*inheritance);
        }
        self.to_seal.clear();
        self.transactions.truncated(&self.log);
        self.trim_evicted_aborts();
        self.idle_marks = Default::default(); // New batches reuse the offsets.
        let (end, active) = (self.log.log_end_offset(), self.log.active().segment);
        let place = (active.base_offset, active.size_bytes);
        self.writes = WriteQueue::new(place.0, place.1, end, u64::from(place.1));
        self.apply_config();
        self.high_watermark = self.high_watermark.clamp(self.log.local_start(), end);
        self.high_watermark_place = self.log.place_of(self.high_watermark);
        self.role.truncated(end);
        self.idle_marks.truncated(end);
        self.leader_epoch_start = self.leader_epoch_start.min(end);
        out.push(Effect::WriteEpochs);
        if let Some(epoch) = truncating.leads_next {
            self.lead(now, epoch, out);
        }
        self.progress(out); // The remaining records may be committed now, and consumers may wait for them.
    }
}
