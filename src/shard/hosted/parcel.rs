//! Packs a replica for another shard, and unpacks it there.

use std::rc::Rc;
use std::sync::Arc;

use super::health::Stage;
use super::tails::Tail;
use super::{Compaction, EpochFile, Hosted, Residence, Tenure};
use crate::io::chunk::ChunkPool;
use crate::io::clock;
use crate::limits::HANDOVER_UNWRITTEN_BYTES_MAX;
use crate::metadata::Topic;
use crate::node::calls::handover::Parcel;
use crate::partition::Effects;

impl Hosted {
    /// True if its leader runs a coordinator.
    pub(crate) fn is_internal(&self) -> bool {
        self.topic.borrow().internal
    }

    /// True if a parcel would have all that matters. It has no room for repairs, moves and answers of the controller.
    pub(crate) fn fits_parcel(&self) -> bool {
        let (state, topic, health) = (self.state.borrow(), self.topic.borrow(), &self.health);
        let is_settled_at_controller = topic.partition(self.id.partition).is_some_and(|info| {
            !info.is_pinned && !state.is_proposing(info.leader_epoch, info.partition_epoch)
        });
        let steps_aside = health.is_resting.get() || health.is_aside.get();
        let lacks_records = health.is_refilling.get() || self.is_outdated();
        let is_well = !(steps_aside || lacks_records)
            && health.copying_whole.get().is_none()
            && matches!(health.stage.get(), Stage::Idle)
            && self.damages.first().is_none()
            && !self.suspects.is_checking.get()
            && self.compaction.get() == Compaction::Idle
            && !state.writes().is_out_of_space();
        is_settled_at_controller
            && is_well
            && self.has_directory.get()
            && !(self.is_closed() || self.is_moving() || state.is_truncating())
            && state.writes().unwritten_bytes() <= HANDOVER_UNWRITTEN_BYTES_MAX
    }

    /// Closes this replica, which is [held](Self::begin_change_of_place) and has no I/O.
    pub(crate) fn pack(&self, effects: &mut Effects) -> Parcel {
        let unwritten = self.unwritten();
        let scrub = self.scrub_progress();
        let verified = std::mem::take(&mut *self.verified());
        self.residence.set(Residence::Left);
        self.tenure.set(Tenure::HandedOver);
        // Reads that wait for the disk begin again, and find it closed.
        self.changes.update(|changes| changes + 1);
        Parcel {
            partition: self.id,
            state: self.state.borrow_mut().hand_over(effects),
            log_dir: self.log_dir(),
            unwritten,
            to_delete: self.to_delete.take(),
            has_unwritten_epochs: self.epoch_file.get() != EpochFile::Current,
            may_have_removed: self.may_have_removed.get(),
            compacted: self.compacted.get(),
            scrub,
            verified,
            timeline: self.meter.timeline.take(),
            load: self.load.get(),
            home: self.load.home.get(),
            leader_core: self.health.leader_core.get(),
            // The next owner does not know of a lost copy, so it would report too little lag.
            has_remote_sizes: self.remote.has_sizes() && !self.remote.has_lost_copy.get(),
            has_remote_trouble: self.remote.is_troubled.get(),
            shares: Vec::new(),
            coordinator: None,
        }
    }

    /// The successor, which is still held.
    pub(crate) fn unpack(parcel: Parcel, topic: Arc<Topic>, pool: &Arc<ChunkPool>) -> Rc<Hosted> {
        let (id, mut state) = (parcel.partition, parcel.state);
        let (writing, written) = state.writes().position();
        let in_memory = parcel.unwritten.first().filter(|it| it.segment == writing);
        state.evict_recent(writing, in_memory.map_or(written, |it| it.position as u32));
        let tails = parcel.unwritten.iter().map(|it| Tail::copy(pool, it));
        let hosted = Hosted::with_tails(id, topic, &parcel.log_dir, state, pool, tails.collect());
        hosted.has_directory.set(true);
        hosted.last_append.set(clock::now().mono);
        hosted.to_delete.replace(parcel.to_delete);
        if parcel.has_unwritten_epochs {
            hosted.epoch_file.set(EpochFile::Stale);
        }
        hosted.may_have_removed.set(parcel.may_have_removed);
        hosted.compacted.set(parcel.compacted);
        hosted.set_scrub_progress(parcel.scrub);
        *hosted.verified() = parcel.verified;
        hosted.meter.timeline.replace(parcel.timeline);
        hosted.load.set(parcel.load);
        hosted.load.home.set(parcel.home);
        hosted.health.leader_core.set(parcel.leader_core);
        hosted.remote.inherits_sizes.set(parcel.has_remote_sizes);
        hosted.remote.is_troubled.set(parcel.has_remote_trouble);
        hosted
    }
}
