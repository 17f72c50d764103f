//! Sends the changes of the ISR that this shard's leaders propose to the controller.

use std::collections::HashSet;
use std::rc::Rc;
use std::time::Duration;

use crate::io::timer::sleep;
use crate::limits::{ISR_CHANGES_PER_REQUEST_MAX, ISR_RETRY_MS};
use crate::node::calls::control::{IsrAltered, IsrChange};
use crate::shard::replicas::Replication;

impl Replication {
    /// Sends one request at a time. A successful change comes back with the metadata.
    pub(super) async fn run_isr_changes(self: Rc<Self>) {
        let changes = &self.partitions.isr_changes;
        loop {
            changes.bell.rung().await;
            let mut waiting = changes.waiting.take();
            if waiting.len() > ISR_CHANGES_PER_REQUEST_MAX {
                let later = waiting.split_off(ISR_CHANGES_PER_REQUEST_MAX);
                changes.waiting.replace(later);
                changes.bell.ring();
            }
            waiting.retain(|change| self.still_proposes(change));
            if waiting.is_empty() {
                continue;
            }
            let sent = waiting.clone();
            let Some(IsrAltered { refused, unsent }) = self.hub.ask_control(waiting).await else {
                return;
            };
            let refused: HashSet<_> = refused.into_iter().collect();
            let refused = sent.iter().filter(|it| refused.contains(&it.partition));
            refused.for_each(|change| self.isr_refused(change));
            if !unsent.is_empty() {
                // The controller may have made the change, so repeat exactly the same one.
                sleep(Duration::from_millis(ISR_RETRY_MS)).await;
                changes.waiting.borrow_mut().extend(unsent);
                changes.bell.ring();
            }
        }
    }

    /// False if an election or another change of the partition has ended the proposal.
    fn still_proposes(&self, change: &IsrChange) -> bool {
        let hosted = self.partitions.get(change.partition);
        let (epoch, partition_epoch) = (change.leader_epoch, change.proposal.partition_epoch);
        hosted.is_some_and(|it| it.state.borrow().is_proposing(epoch, partition_epoch))
    }

    fn isr_refused(&self, change: &IsrChange) {
        if let Some(hosted) = self.partitions.get(change.partition) {
            let partition_epoch = change.proposal.partition_epoch;
            self.partitions.storage.change(&hosted, |state, out| {
                state.isr_refused(change.leader_epoch, partition_epoch, out)
            });
        }
    }
}
