//! Lets a leader that has lost its local log continue after its remote segments, instead of assigning their offsets again.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use super::state::{Step, Tiering};
use crate::base::{LeaderEpoch, Offset};
use crate::io::clock;
use crate::io::timer::sleep;
use crate::limits::REMOTE_ROUND_PAUSE_MS;
use crate::log::Log;
use crate::partition::Partition;
use crate::shard::hosted::Hosted;
use crate::tier::salvage;
use crate::tier::segment::RemoteSegment;

/// The offset of the log's last record, or -1.
fn last_offset(log: &Log) -> Offset {
    log.log_end_offset().plus(-1)
}

impl Tiering {
    /// Continues the log after its remote segments, and lets it serve. The replica has led in `epoch` since before the last reading of
    /// the index.
    pub(super) async fn find_end(&self, hosted: &Rc<Hosted>, epoch: LeaderEpoch) -> Step {
        let is_blank = |state: &Partition| {
            state.doubts_end() && !state.was_cut() && state.log().log_end_offset() == Offset::ZERO
        };
        // The disk that had the log may also have had the index.
        if is_blank(&hosted.state.borrow()) {
            self.check_newest_is_indexed(hosted).await?;
        }
        if let Some(newest) = self.continuation(hosted)
            && !self.resume_after(hosted, newest).await?
        {
            self.remote.ask_for_round(hosted.id);
            return Ok(());
        }
        let is_due = |state: &Partition| state.doubts_end() && state.leader_epoch() == epoch;
        if is_due(&hosted.state.borrow()) {
            hosted.state.borrow_mut().confirm_end();
            self.remote.wake_readers(hosted);
        }
        Ok(())
    }

    /// It removes no record: the leader has none, and the segment must continue the history that it knows. Returns false if the log
    /// or the index has changed meanwhile.
    async fn resume_after(&self, hosted: &Rc<Hosted>, newest: Arc<RemoteSegment>) -> Step<bool> {
        let start = Offset(hosted.log_start());
        let load = |reply| (self.remote.node.store).inheritance(newest.clone(), start, reply);
        let inheritance = self.remote.errands.run(load).await?;
        let is_same_history = {
            let state = hosted.state.borrow();
            let last = last_offset(state.log());
            inheritance.epochs.epoch_for(last) == state.log().epochs().epoch_for(last)
        };
        if self.continuation(hosted).as_ref() != Some(&newest) || start.get() != hosted.log_start()
        {
            return Ok(false);
        }
        if !is_same_history {
            return Ok(true);
        }
        tracing::warn!(
            target: "ringlog::remote", partition = %hosted.name(), offset = %newest.end,
            "the local log is empty, but remote storage has later records: continuing after them. Records that were not copied to \
             remote storage are lost"
        );
        self.hub
            .partitions
            .storage
            .change(hosted, |state, effects| {
                state.resume_after_remote(clock::now(), newest.end, inheritance, effects);
            });
        while hosted.state.borrow().is_truncating() && hosted.state.borrow().unavailable().is_none()
        {
            sleep(Duration::from_millis(REMOTE_ROUND_PAUSE_MS)).await;
        }
        Ok(true)
    }

    /// The newest remote segment, if this replica leads without a local record, and its log ends before that segment does.
    fn continuation(&self, hosted: &Hosted) -> Option<Arc<RemoteSegment>> {
        let state = hosted.state.borrow();
        if !state.leads() || state.was_cut() || !self.has_work(hosted) {
            return None;
        }
        let (epoch, log) = (state.leader_epoch(), state.log());
        let end = log.log_end_offset();
        let last_epoch = log.epochs().epoch_for(last_offset(log));
        // Without the epoch of its last record, nothing shows that later segments were not abandoned by an unclean election.
        let is_comparable = end == Offset::ZERO || last_epoch.is_some();
        if log.tier().is_none() || log.has_local_records() || !is_comparable {
            return None;
        }
        let catalog = self.remote.catalog();
        let newest = salvage::newest_of(catalog.of(hosted.id).reaching(end).map(Arc::as_ref))?;
        // A later epoch than its own means that another broker leads.
        let is_possible = (last_epoch..=Some(epoch)).contains(&newest.last_epoch());
        is_possible.then(|| Arc::new(newest.clone()))
    }
}
