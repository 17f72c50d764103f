//! The leader's side of replication: what followers have, and changes of the ISR.

use std::cell::RefCell;
use std::collections::HashSet;
use std::rc::Rc;
use std::time::Duration;

use crate::base::LeaderEpoch;
use crate::io::timer::{TaskBell, sleep};
use crate::limits::ISR_RETRY_MS;
use crate::node::calls::control::{IsrAltered, IsrChange};
use crate::node::calls::shard::{FetchItem, Follower};
use crate::partition::{Effects, EpochCheck};
use crate::protocol::ErrorCode;
use crate::replication::FollowerFetch;
use crate::shard::Shard;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;

/// The changes of the ISR that the controller has not seen.
#[derive(Default)]
pub struct IsrChanges {
    waiting: RefCell<Vec<IsrChange>>,
    bell: TaskBell,
}

impl Partitions {
    /// A follower has everything before the offset of its fetch.
    pub fn fetched_by(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        follower: Follower,
        item: &FetchItem,
        last_epoch: Option<LeaderEpoch>,
    ) -> Result<EpochCheck, ErrorCode> {
        let fetched = FollowerFetch {
            node: follower.node,
            broker_epoch: follower.broker_epoch,
            log_end: item.offset,
            synced_end: None,
            log_start: item.log_start,
        };
        let mut effects = Effects::new();
        let now = self.now();
        let check = hosted
            .state
            .borrow_mut()
            .fetched(now, &fetched, last_epoch, &mut effects);
        self.apply(hosted, &mut effects);
        self.apply_acks();
        self.propose_isr(hosted);
        check
    }

    /// Has the controller change the ISR of a partition, if that is necessary.
    pub fn propose_isr(&self, hosted: &Hosted) {
        let mut state = hosted.state.borrow_mut();
        if let Some(proposal) = state.propose_isr(self.now()) {
            let change = IsrChange {
                partition: hosted.id,
                leader_epoch: state.leader_epoch(),
                proposal,
            };
            self.isr_changes.waiting.borrow_mut().push(change);
            self.isr_changes.bell.ring();
        }
    }
}

/// Sends changes of the ISR to the controller, one request at a time. A successful change comes back with the metadata.
pub async fn run_isr_changes(shard: Rc<Shard>) {
    let changes = &shard.partitions.isr_changes;
    loop {
        changes.bell.rung().await;
        let mut waiting = changes.waiting.take();
        waiting.retain(|change| shard.still_proposes(change));
        if waiting.is_empty() {
            continue;
        }
        let sent = waiting.clone();
        let Some(IsrAltered { refused, unsent }) = shard.ask_control(waiting).await else {
            return;
        };
        let refused: HashSet<_> = refused.into_iter().collect();
        let refused = sent.iter().filter(|it| refused.contains(&it.partition));
        refused.for_each(|change| shard.isr_refused(change));
        if !unsent.is_empty() {
            // The controller may have made the change, so repeat exactly the same one.
            sleep(Duration::from_millis(ISR_RETRY_MS)).await;
            changes.waiting.borrow_mut().extend(unsent);
            changes.bell.ring();
        }
    }
}

impl Shard {
    /// False if an election or another change of the partition has ended the proposal.
    fn still_proposes(&self, change: &IsrChange) -> bool {
        let hosted = self.partitions.get(change.partition);
        let (epoch, partition_epoch) = (change.leader_epoch, change.proposal.partition_epoch);
        hosted.is_some_and(|it| it.state.borrow().is_proposing(epoch, partition_epoch))
    }

    fn isr_refused(&self, change: &IsrChange) {
        if let Some(hosted) = self.partitions.get(change.partition) {
            let partition_epoch = change.proposal.partition_epoch;
            let mut effects = Effects::new();
            let mut state = hosted.state.borrow_mut();
            state.isr_refused(change.leader_epoch, partition_epoch, &mut effects);
            drop(state);
            self.partitions.apply(&hosted, &mut effects);
            self.partitions.apply_acks();
        }
    }
}
