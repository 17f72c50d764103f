//! Moves share-partitions to another shard together with their partition, so that members keep their locks.
//!
//! While the partition is held, its keepers finish their calls to the share coordinator and start no new ones. Fetches and
//! acknowledgements go on in memory, and the next owner writes those changes. So two shards never write the same state.

use std::any::Any;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::defects::{Defect, has};
use crate::base::{MonoMs, ShardId, TopicPartition};
use crate::mesh::Address;
use crate::node::calls::handover::Step;
use crate::node::calls::share::SessionId;
use crate::protocol::ErrorCode;
use crate::shard::calls::oneshot::{Sender, oneshot};
use crate::shard::hosted::Hosted;
use crate::shard::shares::outbox::Outbox;
use crate::shard::shares::served::Served;
use crate::shard::shares::{Shares, keeper};
use crate::shard::storage::acks::AckSink;
use crate::share_partition::SharePartition;
use crate::share_partition::digest::Digest;
use crate::share_state::StateError;

/// A share-partition on its way to another shard.
struct MovingShare {
    group: Arc<str>,
    state: SharePartition,
    digest: Digest,
    members: BTreeMap<Arc<str>, SessionId>,
    outbox: Option<Outbox>,
    checked_at: MonoMs,
    is_check_due: bool,
    /// The old owner's token for the requests that wait for the next write.
    writers: Option<u64>,
}

impl Shares {
    /// Tells the keepers of a partition that it was held or released.
    pub(crate) fn wake_keepers(&self, partition: TopicPartition) {
        if let Some(groups) = self.served.borrow().get(&partition) {
            for served in groups.values() {
                served.keeper.ring();
                served.hosted.progress.notify();
            }
        }
    }

    /// True if no share-partition of a held partition has a call in flight.
    pub(crate) fn are_paused(&self, partition: TopicPartition) -> bool {
        let all = self.served.borrow();
        let mut groups = all.get(&partition).into_iter().flat_map(BTreeMap::values);
        groups.all(|it| it.paused.get().is_some()) || has(Defect::HandoverIgnoresShareWrites)
    }

    /// Closes the paused share-partitions of a partition, and packs them for [`take_over`](Self::take_over).
    pub(crate) fn give(&self, partition: TopicPartition) -> Vec<Box<dyn Any + Send>> {
        if has(Defect::HandoverDropsShareLocks) {
            self.resign(partition);
        }
        let groups = self.served.borrow_mut().remove(&partition);
        let groups = groups.into_iter().flat_map(BTreeMap::into_values);
        groups.filter_map(|it| self.pack(&it)).collect()
    }

    /// `None` if it is not loaded. It has no locks then, and the next fetch loads it.
    fn pack(&self, served: &Served) -> Option<Box<dyn Any + Send>> {
        let (writers, is_check_due) = (served.writers.take(), served.is_check_due());
        let mut members = served.members.take();
        // The search for old records is a member without an id, and stays on its shard.
        members.remove("");
        Some(Box::new(MovingShare {
            group: served.key.group.clone(),
            state: served.take_state()?,
            digest: served.paused.get()?,
            members,
            outbox: served.outbox.take(),
            checked_at: served.checked_at.get(),
            is_check_due,
            writers: (!writers.is_empty()).then(|| self.token_for(writers)),
        }))
    }

    fn token_for(&self, writers: Vec<Sender<Result<(), StateError>>>) -> u64 {
        let (sender, result) = oneshot();
        let token = self.hub.partitions.storage.acks.open(AckSink::Own(sender));
        self.hub.spawn(async move {
            let Some(result) = result.await else { return };
            for writer in writers {
                writer.send(result.map_err(StateError::from));
            }
        });
        token
    }

    /// Continues a share-partition of another shard.
    pub(crate) fn take_over(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        from: ShardId,
        share: Box<dyn Any + Send>,
    ) {
        let moving: MovingShare = *share.downcast().expect("`give` has packed it");
        let served = self.insert(&moving.group, hosted.clone());
        served.loaded(Ok(moving.state));
        served.members.replace(moving.members);
        served.outbox.set(moving.outbox);
        served.checked_at.set(moving.checked_at);
        if moving.is_check_due {
            served.ask_for_check(self.hub.now().mono);
        }
        if let Some(token) = moving.writers {
            self.relay_next_write(&served, from, token);
        }
        (self.hub).spawn(keeper::keep_loaded(self.clone(), served, moving.digest));
    }

    fn relay_next_write(&self, served: &Served, to: ShardId, token: u64) {
        let (hub, write) = (self.hub.clone(), served.next_write());
        self.hub.spawn(async move {
            let result = match write.await {
                Some(result) => result.map_err(|error| error.code),
                None => Err(ErrorCode::NotLeaderOrFollower),
            };
            let step = Step::Acknowledge { token, result };
            hub.mesh.reply(Address::Shard(to), step.into());
        });
    }
}
