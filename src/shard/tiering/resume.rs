//! Lets a leader that has lost its local log continue after its remote segments, instead of assigning their offsets again.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use super::state::{Step, Tiering};
use crate::base::Offset;
use crate::io::clock;
use crate::io::timer::sleep;
use crate::limits::REMOTE_ROUND_PAUSE_MS;
use crate::log::Log;
use crate::shard::hosted::Hosted;
use crate::tier::salvage;
use crate::tier::segment::RemoteSegment;

/// The offset of the log's last record, or -1.
fn last_offset(log: &Log) -> Offset {
    log.log_end_offset().plus(-1)
}

impl Tiering {
    /// It removes no record: the leader has none, and the remote segments must continue the history that it knows.
    pub(super) async fn resume_after_remote(&self, hosted: &Rc<Hosted>) -> Step {
        let Some(newest) = self.continuation(hosted) else {
            return Ok(());
        };
        let start = Offset(hosted.log_start());
        let load = |reply| (self.remote.node.store).inheritance(newest.clone(), start, reply);
        let inheritance = self.remote.errands.run(load).await?;
        let is_same_history = {
            let state = hosted.state.borrow();
            let last = last_offset(state.log());
            inheritance.epochs.epoch_for(last) == state.log().epochs().epoch_for(last)
        };
        // A producer may have written meanwhile.
        let is_still_due = self.continuation(hosted).as_ref() == Some(&newest);
        if !is_same_history || !is_still_due || start.get() != hosted.log_start() {
            return Ok(());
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
        Ok(())
    }

    /// The newest remote segment, if this replica leads without a local record, and its log ends before that segment does.
    fn continuation(&self, hosted: &Hosted) -> Option<Arc<RemoteSegment>> {
        let epoch = self.leads(hosted)?;
        let state = hosted.state.borrow();
        if state.was_cut() {
            return None;
        }
        let log = state.log();
        let end = log.log_end_offset();
        let last_epoch = log.epochs().epoch_for(last_offset(log));
        // Without the epoch of its last record, nothing shows that later segments were not abandoned by an unclean election.
        let is_comparable = end == Offset::ZERO || last_epoch.is_some();
        if log.tier().is_none() || log.first_base() < end || !is_comparable {
            return None;
        }
        let catalog = self.remote.catalog();
        let newest = salvage::newest_of(catalog.of(hosted.id).reaching(end).map(Arc::as_ref))?;
        // A later epoch than its own means that another broker leads.
        let is_possible = (last_epoch..=Some(epoch)).contains(&newest.last_epoch());
        is_possible.then(|| Arc::new(newest.clone()))
    }
}
