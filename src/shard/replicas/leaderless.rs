//! Notes where the replicas of partitions without a leader end, so that the controller can elect the most complete one.

use crate::limits::REPORTED_EPOCHS_MAX;
use crate::log::Durability;
use crate::metadata::{Change, Step};
use crate::protocol::messages::ringlog_log_ends::{ReplicaEpoch, ReplicaLogEnd};
use crate::shard::replicas::Replication;

impl Replication {
    /// Follows the steps of a new image, after they were carried out. Without a leader, the logs no longer grow.
    pub(crate) fn note_leaderless(&self, steps: &[Step<'_>]) {
        let changes_role = |step: &&Step<'_>| {
            matches!(
                step.change,
                Change::Lead { .. } | Change::Follow { .. } | Change::Remove
            )
        };
        for step in steps.iter().filter(changes_role) {
            let leaderless = &self.partitions.log_dirs.leaderless;
            leaderless.set(step.id(), self.leaderless_end(step));
        }
    }

    fn leaderless_end(&self, step: &Step<'_>) -> Option<ReplicaLogEnd> {
        let epoch = match step.change {
            Change::Follow { leader, epoch } if leader.get() < 0 => epoch,
            _ => return None,
        };
        let hosted = self.partitions.get(step.id())?;
        let is_synced = step.topic.config.durability == Durability::Fsync;
        let end = if is_synced {
            hosted.durable_log_end()
        } else {
            hosted.log_end()
        };
        let state = hosted.state.borrow();
        let entries = state.log().epochs().entries();
        let newest = &entries[entries.len().saturating_sub(REPORTED_EPOCHS_MAX)..];
        let epochs = newest.iter().map(|it| ReplicaEpoch {
            epoch: it.epoch.get(),
            start_offset: it.start_offset.get(),
        });
        Some(ReplicaLogEnd {
            topic_id: step.topic.id,
            partition: step.partition.get(),
            leader_epoch: epoch.get(),
            last_epoch: end.and_then(|it| it.epoch).unwrap_or(-1),
            end_offset: end.map_or(-1, |it| it.offset),
            directory: hosted.log_dir().id,
            is_synced,
            is_damaged: hosted.redo().is_some(),
            epochs: epochs.collect(),
            high_watermark: state.high_watermark().get(),
        })
    }
}
