//! Moves a partition to another shard, without an error for its clients. `docs/internals/metadata.md` has the reasons.
//!
//! 1. The old owner holds the partition's I/O, and asks the control thread. Appends go on in memory.
//! 2. Each shard gets the image with the new owner, and sends both owners a fence after its earlier calls.
//! 3. From the first fence on, the new owner puts all calls aside.
//! 4. After the last fence, the old owner sends the replica. The new one continues its I/O, and then serves those calls.

use std::rc::Rc;

use crate::base::ShardId;
use crate::base::defects::{Defect, has};
use crate::io::timer::in_time;
use crate::limits::HANDOVER_HOLD_MS_MAX;
use crate::mesh::Address;
use crate::metadata::ImageUpdate;
use crate::node::calls::handover::{Handover, Parcel, Step};
use crate::protocol::ErrorCode;
use crate::shard::Shard;
use crate::shard::calls::oneshot::oneshot;
use crate::shard::hosted::{Hosted, Tenure};
use crate::shard::hub::Owner;
use crate::shard::storage::acks::AckSink;

impl Shard {
    /// True if the partition could move now. The records that a share group has in flight would be delivered again.
    pub(super) fn may_hand_over(&self, hosted: &Hosted) -> bool {
        let is_steady = self.maintenance.knows_damages.get() && !self.draining.get();
        is_steady && hosted.fits_parcel() && !self.shares.serves(hosted.id)
    }

    /// Gives away a partition that has left the journal. False if it stays.
    pub(super) async fn hand_over(self: &Rc<Self>, hosted: &Rc<Hosted>, to: ShardId) -> bool {
        let hold = || !self.may_hand_over(hosted) || self.hold(hosted);
        in_time(HANDOVER_HOLD_MS_MAX, hosted.progress.until(hold)).await;
        if hosted.tenure.get() != Tenure::Offered {
            return false;
        }
        let has_left = self.offer(hosted, to).await;
        if !has_left {
            hosted.tenure.set(Tenure::Own);
            self.partitions.storage.release(hosted);
            self.resume_copying(hosted);
        }
        has_left
    }

    fn hold(&self, hosted: &Hosted) -> bool {
        let is_held = hosted.begin_change_of_place();
        if is_held {
            hosted.tenure.set(Tenure::Offered);
            // What a follower hears of its leader could need a repair.
            self.replication.stop_fetching(hosted.id);
        }
        is_held
    }

    async fn offer(&self, hosted: &Hosted, to: ShardId) -> bool {
        let version = self.image().version();
        let is_still = || hosted.state.borrow().is_still();
        in_time(HANDOVER_HOLD_MS_MAX, hosted.progress.until(is_still)).await;
        // Only this shard's checkpoints could end them, and a truncation on the next one would not wait for that.
        let has_entries =
            self.partitions.storage.has_entries(hosted) && !has(Defect::HandoverKeepsEntries);
        if !is_still() || has_entries || !self.may_hand_over(hosted) {
            return false;
        }
        let (sender, answer) = oneshot();
        self.transit.asking.set(Some(sender));
        let handover = Handover {
            partition: hosted.id,
            from: self.id,
            to,
        };
        let ask = Step::Ask { handover, version };
        self.mesh.send(Address::Control, ask.into()).await;
        answer.await;
        hosted.tenure.get() == Tenure::HandedOver
    }

    fn resume_copying(&self, hosted: &Rc<Hosted>) {
        let topic = hosted.topic.borrow().clone();
        if let Some(info) = topic.partition(hosted.id.partition)
            && info.leader != self.config().node_id
            && !hosted.is_closed()
        {
            (self.replication).fetch_from(hosted, info.leader, info.leader_epoch);
        }
    }

    pub(super) fn take_step(self: &Rc<Self>, step: Step) {
        match step {
            Step::Answer => drop(self.transit.asking.take()),
            Step::Begin(handover, update) => self.reroute(handover, &update),
            Step::Fence(handover) => self.count_fence(handover),
            Step::Arrive(parcel) => self.receive(*parcel),
            Step::Acknowledge { token, result } => {
                self.partitions.storage.acks.answer(token, result);
            }
            Step::Ask { .. } | Step::End => debug_assert!(false, "a step of the control thread"),
        }
    }

    fn reroute(self: &Rc<Self>, handover: Handover, update: &ImageUpdate) {
        self.reconcile(update);
        if handover.to == self.id {
            self.transit.hold_images();
        }
        for owner in [handover.to, handover.from] {
            match owner == self.id {
                true => self.count_fence(handover),
                false => self.send(owner, Step::Fence(handover).into()),
            }
        }
    }

    fn count_fence(self: &Rc<Self>, handover: Handover) {
        self.transit.fences.update(|fences| fences + 1);
        if handover.to == self.id {
            self.transit.expect_parcel();
            self.end_if_complete();
        } else if self.has_all_fences() {
            self.transit.end();
            self.give(handover);
        }
    }

    fn has_all_fences(&self) -> bool {
        self.transit.fences.get() == self.image().shard_count()
    }

    fn give(self: &Rc<Self>, handover: Handover) {
        let (partitions, metrics) = (&self.partitions, &self.metrics);
        let hosted = partitions.get(handover.partition);
        let hosted = hosted.expect("only an image that names this shard removes a partition");
        self.shares.resign(hosted.id);
        let parcel = partitions.give(&hosted, handover);
        tracing::debug!(partition = %hosted.name(), core = %handover.to, "moved a partition to another core");
        metrics.handovers.increment();
        metrics.partitions.set(partitions.len() as u64);
        (metrics.partition_load).set(metrics.partition_load.get().saturating_sub(parcel.load));
        self.send(handover.to, Step::Arrive(Box::new(parcel)).into());
    }

    fn receive(self: &Rc<Self>, mut parcel: Parcel) {
        for token in parcel.state.produce_tokens() {
            *token = self.relay(parcel.handover.from, *token);
        }
        self.metrics.partition_load.add(parcel.load);
        let hosted = self.partitions.take_over(parcel);
        self.metrics.partitions.set(self.partitions.len() as u64);
        self.resume_copying(&hosted);
        let (images, calls) = self.transit.receive();
        for update in images {
            self.apply_image(&update);
        }
        for (call, sender) in calls {
            sender.send(self.serve(call));
        }
        self.end_if_complete();
    }

    /// A token of this shard whose acknowledgement goes to a token of another one.
    fn relay(self: &Rc<Self>, to: ShardId, token: u64) -> u64 {
        let (shard, (sender, result)) = (self.clone(), oneshot());
        self.spawn(async move {
            let result = result.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower));
            let step = Step::Acknowledge { token, result };
            shard.mesh.reply(Address::Shard(to), step.into());
        });
        self.partitions.storage.acks.open(AckSink::Own(sender))
    }

    /// A late fence would otherwise count for the next handover.
    fn end_if_complete(&self) {
        if self.transit.has_received() && self.has_all_fences() {
            self.transit.end();
            self.mesh.reply(Address::Control, Step::End.into());
        }
    }
}
