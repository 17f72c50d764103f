//! Repairs a replica that has [stepped aside](super::aside), with the records of its leader.
//!
//! **A replica gives up no intact record before it has read an intact copy of it.** The leader may be damaged in another place.
//! - Damaged batches are replaced in their file if the leader's fit exactly. Then two replicas repair each other.
//! - Otherwise the log is cut at the damage and copied from there, after a first reading of the leader's records.
//! - A compacted log is then copied whole. The leader may have removed the tombstone for a record before the damage. The same holds
//!   for an outdated log, whose replica was away for longer than `delete.retention.ms`.

mod source;

use std::rc::Rc;

use crate::base::{LeaderEpoch, NodeId};
use crate::io::clock;
use crate::limits::{PAGE_BYTES, PATCH_BYTES_MAX, REPAIR_PAUSE_FACTOR, REPAIR_PAUSE_MS_MIN};
use crate::log::scrub::Damage;
use crate::shard::calls::link::Link;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::hosted::health::Stage;
use crate::shard::replicas::Replication;
use source::Source;

impl Hosted {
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

impl Replication {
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
        match hosted.health.stage.get() {
            Stage::Reading => {}
            Stage::Failed(then, until) if then == epoch && clock::now().mono < until => {}
            _ if hosted.is_repair_proved() => {
                hosted.health.end_repair();
                self.partitions.log_dirs.incomplete().insert(hosted.id);
                hosted.copy_again(&self.partitions, redo).await;
                hosted.health.is_resting.set(false);
            }
            _ => {
                hosted.health.stage.set(Stage::Reading);
                spawn(self.clone().attempt(hosted.clone(), leader, epoch));
            }
        }
    }

    async fn attempt(self: Rc<Self>, hosted: Rc<Hosted>, leader: NodeId, epoch: LeaderEpoch) {
        let _turn = self.repairs.acquire().await;
        let begun = clock::now().mono;
        let read = async {
            let link = Link::to_broker(&self.partitions.image(), leader, "repair").await?;
            let mut source = Source {
                partitions: &self.partitions,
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
                    "cannot read intact records for a repair from the leader: this replica keeps its own records, and tries again"
                );
                let now = clock::now().mono;
                let took_ms = i64::try_from(now.0.saturating_sub(begun.0)).unwrap_or(0);
                let pause_ms = REPAIR_PAUSE_MS_MIN.max(took_ms * REPAIR_PAUSE_FACTOR);
                Stage::Failed(epoch, now.plus_ms(pause_ms))
            }
        };
        hosted.health.stage.set(stage);
    }
}
