//! Repairs a replica that has [stepped aside](super::aside), with the records of its leader.
//!
//! **A replica gives up no intact record before it has read an intact copy of it.** The leader may be damaged in another place.
//! - Damaged batches are replaced in their file if the leader's fit exactly. Then two replicas repair each other.
//! - Otherwise the log is cut at the damage and copied from there, after a first reading of the leader's records.
//! - A compacted log is then copied whole. The leader may have removed the tombstone for a record before the damage. The same holds
//!   for an outdated log, whose replica was away for longer than `delete.retention.ms`.

mod source;

use std::cell::Cell;
use std::rc::Rc;

use tokio::sync::Semaphore;

use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, MonoMs, NodeId, Offset};
use crate::limits::{
    PAGE_BYTES, PATCH_BYTES_MAX, REPAIR_PAUSE_FACTOR, REPAIR_PAUSE_MS_MIN, REPAIRS_MAX,
};
use crate::log::scrub::Damage;
use crate::shard::calls::link::Link;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use source::Source;

/// The repair of one replica.
#[derive(Default)]
pub struct Repair {
    /// The leader epoch in which its log was found outdated. The next leader may still have the deletions.
    outdated_in: Cell<Option<LeaderEpoch>>,
    /// The time of the last progress or wait for a quota, while a compacted log is copied from its start.
    pub(super) copying_whole: Cell<Option<MonoMs>>,
    /// The last broker that it has followed.
    leader: Cell<Option<NodeId>>,
    stage: Cell<Stage>,
}

#[derive(Clone, Copy, Default)]
enum Stage {
    #[default]
    Idle,
    Reading,
    /// The leader of this epoch has these records intact.
    Proved(LeaderEpoch, Redo),
    /// The leader of this epoch is not asked again before this time.
    Failed(LeaderEpoch, MonoMs),
}

/// The part of a log to copy again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Redo {
    Whole,
    From(Offset),
}

/// Limits the repairs of a shard that read at once.
pub(super) struct Turns(Semaphore);

impl Default for Turns {
    fn default() -> Turns {
        Turns(Semaphore::new(REPAIRS_MAX))
    }
}

impl Redo {
    pub fn start(self, hosted: &Hosted) -> Offset {
        match self {
            Redo::Whole => Offset(hosted.log_start()),
            Redo::From(offset) => offset,
        }
    }
}

impl Repair {
    /// True while it reads from the leader. It may then write into a segment, so no compaction must replace that.
    pub(crate) fn is_reading(&self) -> bool {
        matches!(self.stage.get(), Stage::Reading)
    }

    /// Notes whom the replica follows. Replicas compact at different times, so the front of one log and the rest of another
    /// are no whole copy: a record may lack its tombstone, or a transaction its marker.
    pub(super) fn follow(&self, leader: NodeId) {
        if self.leader.replace(Some(leader)) != Some(leader) {
            self.copying_whole.set(None);
        }
    }

    /// Forgets the attempts so far, because the replica is well again.
    pub(super) fn end(&self) {
        self.outdated_in.set(None);
        if !self.is_reading() {
            self.stage.set(Stage::Idle);
        }
    }
}

impl Hosted {
    /// True if the log is compacted, or once was.
    pub(crate) fn may_have_gaps(&self) -> bool {
        self.state.borrow().log().config().cleanup_compact || self.compacted.get().is_some()
    }

    fn is_outdated(&self) -> bool {
        self.repair.outdated_in.get() == Some(self.state.borrow().leader_epoch())
    }

    /// The part of the log that a repair would copy again. `None` if it needs no repair.
    pub(super) fn redo(&self) -> Option<Redo> {
        if self.is_outdated() {
            return Some(Redo::Whole);
        }
        let first = self.damages.first()?;
        match self.may_have_gaps() && !has(Defect::RepairKeepsPrefix) {
            true => Some(Redo::Whole),
            false => Some(Redo::From(first)),
        }
    }

    /// True if the leader has the records that a repair would copy again, so that its next step removes them here.
    pub(super) fn is_repair_proved(&self) -> bool {
        let wanted = (self.state.borrow().leader_epoch(), self.redo());
        matches!(self.repair.stage.get(), Stage::Proved(epoch, redo) if (epoch, Some(redo)) == wanted)
    }

    /// True if the damaged bytes can be replaced in their file. Appends write the last page again, from memory. A move to another
    /// data directory may have copied them already.
    fn can_patch(&self, damage: &Damage) -> bool {
        let written = self.written_end(damage.segment, u32::MAX);
        let bytes = damage.to.position.saturating_sub(damage.from.position);
        (1..=PATCH_BYTES_MAX).contains(&bytes)
            && damage.to.position <= written - written % PAGE_BYTES as u32
            && !self.is_moving()
    }
}

impl Partitions {
    /// The leader of a compacted log may have removed deletions that this replica has missed. It lacks committed records, so
    /// it is aside already.
    pub(super) fn note_outdated(&self, hosted: &Rc<Hosted>) {
        tracing::info!(
            partition = %hosted.name(),
            "this replica is behind by more than delete.retention.ms, and may have missed deletions: the log is copied whole"
        );
        let epoch = hosted.state.borrow().leader_epoch();
        hosted.repair.outdated_in.set(Some(epoch));
        hosted.is_resting.set(true);
        hosted.is_aside.set(true);
        self.note_unfit(hosted);
    }

    /// Takes the next step of a repair. The caller has just seen that the replica is not in the ISR. Once the repair is
    /// [proved](Hosted::is_repair_proved), the cluster must also know that the replica is incomplete.
    pub(super) async fn repair(self: &Rc<Self>, hosted: &Rc<Hosted>, leader: NodeId) {
        let (epoch, is_busy) = {
            let state = hosted.state.borrow();
            let is_busy = state.leads() || state.is_truncating() || state.unavailable().is_some();
            (state.leader_epoch(), is_busy)
        };
        let Some(redo) = hosted.redo().filter(|_| !is_busy) else {
            return;
        };
        match hosted.repair.stage.get() {
            Stage::Reading => {}
            Stage::Failed(then, until) if then == epoch && self.now().mono < until => {}
            _ if hosted.is_repair_proved() => {
                hosted.repair.end();
                self.log_dirs.incomplete().insert(hosted.id);
                hosted.copy_again(self, redo).await;
                hosted.is_resting.set(false);
            }
            _ => {
                hosted.repair.stage.set(Stage::Reading);
                self.spawn(self.clone().attempt(hosted.clone(), leader, epoch));
            }
        }
    }

    async fn attempt(self: Rc<Self>, hosted: Rc<Hosted>, leader: NodeId, epoch: LeaderEpoch) {
        let _turn = self.asides.repairs.0.acquire().await;
        let begun = self.now().mono;
        let read = async {
            let link = Link::to_broker(&self.image(), leader, "repair").await?;
            let mut source = Source {
                partitions: &self,
                hosted: &hosted,
                link,
                epoch,
            };
            source.patch_or_prove().await
        };
        let stage = match read.await {
            Ok(None) => Stage::Idle,
            Ok(Some(redo)) => Stage::Proved(epoch, redo),
            Err(error) => {
                tracing::warn!(
                    partition = %hosted.name(), leader = leader.get(), %error,
                    "cannot read intact records for a repair from the leader: this replica keeps its own, and tries again"
                );
                let now = self.now().mono;
                let took_ms = i64::try_from(now.0.saturating_sub(begun.0)).unwrap_or(0);
                let pause_ms = REPAIR_PAUSE_MS_MIN.max(took_ms * REPAIR_PAUSE_FACTOR);
                Stage::Failed(epoch, now.plus_ms(pause_ms))
            }
        };
        hosted.repair.stage.set(stage);
    }
}
