//! Appends the records that a follower has fetched from its leader.

use std::rc::Rc;

use crate::base::Offset;
use crate::log::EpochEnd;
use crate::partition::{AppendError, Effects, Partition};
use crate::protocol::ErrorCode;
use crate::protocol::records::{BatchView, Batches};
use crate::shard::calls::oneshot::{Receiver, oneshot};
use crate::shard::partitions::Partitions;
use crate::shard::partitions::append::AckSink;
use crate::shard::partitions::hosted::Hosted;

/// The response of a leader for one partition.
pub struct FetchedRecords<'a> {
    pub records: &'a [u8],
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// The leader's log start offset.
    pub log_start: Offset,
}

impl Hosted {
    /// Appends the leader's batches as they are. The receiver hears when they are as safe as the topic requires.
    pub fn copy_from_leader(
        self: &Rc<Self>,
        partitions: &Rc<Partitions>,
        fetched: &FetchedRecords<'_>,
    ) -> Result<Receiver<Result<(), ErrorCode>>, AppendError> {
        let mut effects = Effects::new();
        let mut copied = Ok(());
        let mut records = fetched.records;
        if self.state.borrow().is_accepted_unseen(fetched.log_start) {
            self.begin_anew(partitions, fetched.log_start);
            records = &[]; // The next fetch brings them again.
        }
        for batch in Batches::new(records) {
            copied = match batch {
                Ok(batch) if batch.verify_checksum().is_ok() => {
                    self.copy_batch(partitions, &batch, &mut effects)
                }
                _ => Err(AppendError::Unavailable(ErrorCode::CorruptMessage)),
            };
            if copied.is_err() {
                break;
            }
        }
        let (sender, receiver) = oneshot();
        let token = partitions.acks.open(AckSink::Own(sender));
        let mut state = self.state.borrow_mut();
        state.take_over(fetched.high_watermark, fetched.log_start, &mut effects);
        state.when_safe(token, &mut effects);
        if state.log().log_end_offset() >= fetched.high_watermark {
            self.is_refilling.set(false);
        }
        drop(state);
        self.count_unwritten(partitions);
        partitions.mark_dirty(self);
        partitions.apply(self, &mut effects);
        copied.map(|()| receiver)
    }

    fn copy_batch(
        self: &Rc<Self>,
        partitions: &Rc<Partitions>,
        batch: &BatchView<'_>,
        effects: &mut Effects,
    ) -> Result<(), AppendError> {
        let next_bridge = || self.state.borrow().log().bridge_to(batch.header());
        while let Some(bridge) = next_bridge() {
            let bridge = BatchView::first(&bridge).map_err(|_| AppendError::NotNext)?;
            self.copy_batch(partitions, &bridge, effects)?;
        }
        let now = partitions.now();
        let plan = self.state.borrow_mut().replicate(now, batch, effects)?;
        self.copy_in(plan.segment, plan.position, &[batch.bytes()]);
        self.last_append.set(now.mono);
        Ok(())
    }

    /// Removes the records that the leader does not have. The partition does not fetch until that is done.
    pub fn cut_to_leader(self: &Rc<Self>, partitions: &Rc<Partitions>, end: EpochEnd) {
        tracing::info!(
            partition = %self.name(), epoch = end.epoch.get(), end = end.end_offset.get(),
            "removing records that the leader does not have"
        );
        self.cut(partitions, |state, effects| state.diverged(end, effects));
    }

    /// Removes all records, because the leader cannot tell if it had them.
    fn begin_anew(self: &Rc<Self>, partitions: &Rc<Partitions>, start: Offset) {
        tracing::info!(
            partition = %self.name(), offset = start.get(),
            "the leader has deleted all records that it may share with this log: continuing with those that it has"
        );
        self.cut(partitions, |state, effects| {
            state.begin_anew(start, effects)
        });
    }

    /// Continues at an offset that the leader has. The log then begins there, if this one does not reach it.
    pub fn continue_at(self: &Rc<Self>, partitions: &Rc<Partitions>, offset: Offset) {
        tracing::info!(
            partition = %self.name(), offset = offset.get(),
            "the leader no longer has the records after this log: continuing with those that it has"
        );
        self.cut(partitions, |state, effects| state.truncate(offset, effects));
    }

    /// Removes damaged records with all that follow, so that they are copied again.
    pub async fn copy_again(self: &Rc<Self>, partitions: &Rc<Partitions>) {
        let Some(first) = self.damages.first() else {
            return;
        };
        let is_busy = |state: &Partition| state.leads() || state.is_truncating();
        if is_busy(&self.state.borrow()) {
            return;
        }
        tracing::warn!(
            partition = %self.name(), offset = first.get(),
            "the records from this offset on are copied again, because some are damaged"
        );
        self.damages.clear();
        self.is_refilling.set(true);
        self.cut(partitions, |state, effects| state.truncate(first, effects));
        self.note_damages().await;
    }

    fn cut(
        self: &Rc<Self>,
        partitions: &Rc<Partitions>,
        cut: impl FnOnce(&mut Partition, &mut Effects),
    ) {
        let mut effects = Effects::new();
        cut(&mut self.state.borrow_mut(), &mut effects);
        partitions.apply(self, &mut effects);
    }
}
