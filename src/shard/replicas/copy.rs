//! Appends the records that a follower has fetched from its leader.

use std::rc::Rc;

use crate::base::defects::{Defect, has};
use crate::base::recycle::Lease;
use crate::base::{Now, Offset, TimestampMs, free_lists};
use crate::io::clock;
use crate::log::EpochEnd;
use crate::log::fetched::{Refused, Wanted};
use crate::partition::{AppendError, Effects, Partition};
use crate::protocol::ErrorCode;
use crate::protocol::records::{BatchView, Batches};
use crate::shard::calls::oneshot::Receiver;
use crate::shard::hosted::Hosted;
use crate::shard::hosted::health::Redo;
use crate::shard::partitions::Partitions;
use crate::shard::storage::acks::AckSink;

/// The response of a leader for one partition.
pub struct FetchedRecords<'a> {
    /// The batches that have passed the [check](Hosted::check_fetched).
    records: &'a [u8],
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// The leader's log start offset.
    pub log_start: Offset,
}

/// Hears when copied records are as safe as their topic requires.
pub(super) type Safe = Lease<Receiver<Result<(), ErrorCode>>>;

free_lists! {
    static RECEIVERS: Receiver<Result<(), ErrorCode>>;
}

impl FetchedRecords<'_> {
    pub(super) fn first(&self) -> Option<BatchView<'_>> {
        BatchView::first(self.records).ok()
    }
}

impl Hosted {
    /// Checks the records with which the leader continues this log.
    pub(crate) fn check_fetched<'a>(
        &self,
        records: &'a [u8],
        high_watermark: Offset,
        log_start: Offset,
    ) -> Result<FetchedRecords<'a>, Refused> {
        let state = self.state.borrow();
        let wanted = Wanted {
            from: state.log().log_end_offset(),
            to: Offset(i64::MAX),
            may_be_within: true, // Such a batch is not appended, but may make this log begin anew.
            leader_epoch: state.leader_epoch(),
        };
        Ok(FetchedRecords {
            records: wanted.check(records)?,
            high_watermark,
            log_start,
        })
    }

    /// Appends the leader's batches as they are. The receiver hears when they are as safe as the topic requires.
    pub fn copy_from_leader(
        self: &Rc<Self>,
        partitions: &Rc<Partitions>,
        fetched: &FetchedRecords<'_>,
    ) -> Result<Safe, AppendError> {
        let mut effects = Effects::new();
        let mut records = fetched.records;
        let must_begin = |state: &Partition| {
            state.is_accepted_unseen(fetched.log_start)
                || state.lacks_remote_past(fetched.log_start)
        };
        if must_begin(&self.state.borrow()) {
            self.begin_anew(partitions, fetched.log_start);
            records = &[]; // The next fetch brings them again.
        } else if self.is_outdated_by(partitions, fetched) {
            self.note_outdated(partitions);
            records = &[];
        }
        let now = clock::now();
        (partitions.copied_bytes).update(|sum| sum + records.len() as u64);
        let mut batches = Batches::new(records).flatten();
        let copied = batches.try_for_each(|it| self.copy_batch(&it, now, &mut effects));
        let receiver = RECEIVERS.lease(1);
        let token = partitions
            .storage
            .acks
            .open(AckSink::Own(receiver.sender()));
        let mut state = self.state.borrow_mut();
        state.take_over(fetched.high_watermark, fetched.log_start, &mut effects);
        state.when_safe(token, &mut effects);
        self.meter.leaders_end.set(fetched.high_watermark.get());
        if state.log().log_end_offset() >= fetched.high_watermark {
            self.health.is_refilling.set(false);
            self.health.copying_whole.set(None);
        }
        drop(state);
        partitions.storage.count_unwritten(self);
        partitions.storage.mark_dirty(self);
        partitions.storage.apply(self, &mut effects);
        copied.map(|()| receiver)
    }

    /// True if the leader may have compacted away deletions of records in this log, so that it must be copied whole.
    fn is_outdated_by(&self, partitions: &Partitions, fetched: &FetchedRecords<'_>) -> bool {
        let state = self.state.borrow();
        let (log, config) = (state.log(), state.log().config());
        // Around a repair that keeps a prefix, this check would find the gap and hide that defect.
        let is_off = has(Defect::AbsenceKeepsPrefix)
            || has(Defect::RepairKeepsPrefix)
                && (self.health.is_refilling.get() || self.damages.first().is_some());
        if !config.cleanup_compact || is_off {
            return false;
        }
        let now = clock::now();
        let retention_ms = self.topic.borrow().config.delete_retention_ms;
        if log.is_blank() {
            self.health.copying_whole.set(Some(now.mono));
        }
        let kept_since = TimestampMs(now.wall.0.saturating_sub(retention_ms));
        !self.continue_whole_copy()
            && log.may_miss_deletions(fetched.records, fetched.high_watermark, kept_since)
            && partitions.image().names_directories()
    }

    /// The leader of a compacted log may have removed deletions that this replica has missed. It lacks committed records, so
    /// it is aside already.
    fn note_outdated(self: &Rc<Self>, partitions: &Partitions) {
        tracing::info!(
            partition = %self.name(),
            "this replica is behind by more than delete.retention.ms, and may have missed deletions: copying the entire log again"
        );
        let epoch = self.state.borrow().leader_epoch();
        self.health.outdated_in.set(Some(epoch));
        self.health.is_resting.set(true);
        self.health.is_aside.set(true);
        partitions.storage.note_unfit(self);
    }

    /// Notes that a copy from the start is not interrupted: the leader answers, or the copy waits for a quota or for its turn. Such
    /// a copy has old records and gaps, too. It goes on however long it takes, because its leader keeps the deletions. False if there
    /// is none.
    pub(super) fn continue_whole_copy(&self) -> bool {
        let Some(last) = self.health.copying_whole.get() else {
            return false;
        };
        let now = clock::mono();
        let goes_on = now <= last.plus_ms(self.copy_pause_ms_max());
        self.health.copying_whole.set(goes_on.then_some(now));
        goes_on
    }

    fn copy_batch(
        self: &Rc<Self>,
        batch: &BatchView<'_>,
        now: Now,
        effects: &mut Effects,
    ) -> Result<(), AppendError> {
        let next_bridge = || self.state.borrow().log().bridge_to(batch.header());
        while let Some(bridge) = next_bridge() {
            let bridge = BatchView::first(&bridge).map_err(|_| AppendError::NotNext)?;
            self.copy_batch(&bridge, now, effects)?;
        }
        let plan = self.state.borrow_mut().replicate(now, batch, effects)?;
        self.batch_began.set(batch.header().base_timestamp);
        self.copy_in(plan.segment, plan.position, &[batch.bytes()]);
        self.last_append.set(now.mono);
        Ok(())
    }

    /// Removes the records that the leader does not have. The partition does not fetch until that is done.
    pub fn cut_to_leader(
        self: &Rc<Self>,
        partitions: &Rc<Partitions>,
        end: EpochEnd,
        leader_start: Offset,
    ) {
        if self
            .state
            .borrow()
            .shares_nothing(end.end_offset, leader_start)
        {
            return self.begin_anew(partitions, leader_start);
        }
        tracing::info!(
            partition = %self.name(), epoch = end.epoch.get(), end = end.end_offset.get(),
            "removing records that the leader does not have"
        );
        partitions
            .storage
            .change(self, |state, effects| state.diverged(end, effects));
    }

    /// Removes the records of a compacted or linked log that the leader has accepted, but may never have had. True if there are any.
    pub(super) fn cut_unconfirmed(
        self: &Rc<Self>,
        partitions: &Rc<Partitions>,
        fetched: &FetchedRecords<'_>,
    ) -> bool {
        let next = fetched.first();
        let next = next.as_ref().map(BatchView::header);
        let from = (self.state.borrow()).unconfirmed_from(next, fetched.high_watermark);
        let Some(from) = from.filter(|_| self.may_have_gaps()) else {
            return false;
        };
        tracing::info!(
            partition = %self.name(), offset = from.get(),
            "the leader of this compacted or linked log may not know where their histories diverge: copying again from this offset"
        );
        partitions
            .storage
            .change(self, |state, effects| state.truncate(from, effects));
        true
    }

    /// Removes all records, because the leader cannot tell if it had them.
    fn begin_anew(self: &Rc<Self>, partitions: &Rc<Partitions>, start: Offset) {
        tracing::info!(
            partition = %self.name(), offset = start.get(),
            "the leader has deleted all records that it may share with this log: continuing with the records that the leader still has"
        );
        partitions
            .storage
            .change(self, |state, effects| state.begin_anew(start, effects));
    }

    /// Creates the files of a log that has none. It does not fetch until they are durable.
    pub(super) fn begin_empty(self: &Rc<Self>, partitions: &Rc<Partitions>) {
        let start = Offset(self.log_start());
        partitions
            .storage
            .change(self, |state, effects| state.begin_anew(start, effects));
    }

    /// Continues at an offset that the leader has. The log then begins there, if this one does not reach it.
    pub fn continue_at(self: &Rc<Self>, partitions: &Rc<Partitions>, offset: Offset) {
        tracing::info!(
            partition = %self.name(), offset = offset.get(),
            "the leader no longer has the records after this log: continuing with the records that the leader still has"
        );
        partitions
            .storage
            .change(self, |state, effects| state.truncate(offset, effects));
    }

    /// Removes records for a repair, so that they are copied again. Their segments stay under other names until then.
    pub(super) async fn copy_again(self: &Rc<Self>, partitions: &Rc<Partitions>, part: Redo) {
        let from = part.start(self);
        tracing::warn!(
            partition = %self.name(), offset = from.get(),
            "the records from this offset on are copied again, because some are damaged or outdated"
        );
        self.health.is_refilling.set(true);
        partitions
            .storage
            .change(self, |state, effects| match part {
                Redo::Whole => state.begin_anew(from, effects),
                Redo::From(_) => state.truncate(from, effects),
            });
        // A truncation forgets the damage when the records are gone. After a crash before that, it must still be known.
        if !self.state.borrow().is_truncating() && self.damages.forget_from(from) {
            self.note_damages().await;
        }
    }
}
