//! The leader's side of replication: what followers have, and the changes of the ISR that follow from it.

use std::cell::RefCell;
use std::rc::Rc;

use crate::base::{LeaderEpoch, Now};
use crate::io::clock;
use crate::io::timer::TaskBell;
use crate::node::calls::control::IsrChange;
use crate::node::calls::shard::{FetchItem, Follower};
use crate::partition::EpochCheck;
use crate::protocol::ErrorCode;
use crate::replication::FollowerFetch;
use crate::shard::hosted::{Hosted, Tenure};
use crate::shard::partitions::Partitions;

/// The changes of the ISR that the controller has not seen.
#[derive(Default)]
pub struct IsrChanges {
    pub waiting: RefCell<Vec<IsrChange>>,
    pub bell: TaskBell,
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
        self.note_fetch(hosted, clock::now(), &fetched, last_epoch)
    }

    /// Takes what a follower has, from a fetch or from a stream.
    pub(crate) fn note_fetch(
        &self,
        hosted: &Rc<Hosted>,
        now: Now,
        fetched: &FollowerFetch,
        last_epoch: Option<LeaderEpoch>,
    ) -> Result<EpochCheck, ErrorCode> {
        let check = self.storage.change(hosted, |state, out| {
            state.fetched(now, fetched, last_epoch, out)
        });
        self.propose_isr(hosted, now);
        check
    }

    /// Has the controller change the ISR of a partition, if that is necessary.
    pub fn propose_isr(&self, hosted: &Hosted, now: Now) {
        if hosted.tenure.get() != Tenure::Own {
            return; // The next owner would not hear of a refusal.
        }
        let mut state = hosted.state.borrow_mut();
        if let Some(proposal) = state.propose_isr(now) {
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
