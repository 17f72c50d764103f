//! Finds the replicas of a cluster's broker that may lack records which they once had.
//!
//! An empty directory may be a disk that is not mounted, and a directory with files may be an old snapshot. Such replicas are
//! not elected before they have copied from a leader, their own disk has returned, or an operator has accepted the loss.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use super::expected::{had_records, replicas};
use crate::base::defects::{Defect, has};
use crate::base::{Offset, TopicId, TopicPartition};
use crate::boot::data_dir::DataDirError;
use crate::log::files::{LEADER_EPOCHS, RECOVERY_POINTS, parse_leader_epochs, partition_directory};
use crate::metadata::{
    ClusterImage, DirectoryUser, INCOMPLETE, PartitionInfo, Places, Topic, is_named,
};
use crate::node::log_dirs::{LogDir, LogDirs};
use crate::node::skipped_damage;
use crate::node::start_history::StartHistory;
use crate::shard::storage::files::has_records;

/// Marks the data directories that have missed their last process. `clean_epoch` is the broker epoch of a clean shutdown.
pub(crate) fn note_rolled_back(log_dirs: &LogDirs, image: &ClusterImage, clean_epoch: Option<i64>) {
    let registration = image.registration(image.settings().node_id);
    let Some(registration) = registration else {
        return;
    };
    for log_dir in log_dirs.iter() {
        // A clean shutdown of that process shows that the directory is current.
        let user = DirectoryUser::of(log_dir.id, registration);
        if user.is_some_and(|it| Some(it.broker_epoch) == clean_epoch) {
            continue;
        }
        let history = StartHistory::read(&log_dir.path);
        if history.is_some_and(|it| it.misses(log_dir.id, registration))
            && !has(Defect::RolledBackReplicasLead)
        {
            log_dir.note_rolled_back();
            tracing::error!(
                directory = %log_dir.path.display(),
                "the data directory is older than this broker's last start, as after a restore from a snapshot: its replicas cannot \
                 become leaders until they have copied the newer records"
            );
        }
    }
}

/// Adds this process to the history of each data directory. That must be durable before the process registers.
pub(crate) fn note_start(
    log_dirs: &LogDirs,
    image: &ClusterImage,
    incarnation: TopicId,
) -> Result<(), DataDirError> {
    let registration = image.registration(image.settings().node_id);
    for log_dir in log_dirs.iter() {
        let earlier = StartHistory::read(&log_dir.path);
        let history = StartHistory::after(earlier, registration, incarnation);
        log_dir.write_history(history).map_err(|why| {
            let path = log_dir.path.clone();
            DataDirError::Unusable { path, why }
        })?;
    }
    Ok(())
}

/// Marks the replicas that must not be elected, and says what to do about them.
pub(super) fn note_incomplete(log_dirs: &LogDirs, image: &ClusterImage, places: &Places) {
    if !image.names_directories() || has(Defect::EmptyReplicasLead) {
        return;
    }
    let registration = image.registration(image.settings().node_id);
    let registered = registration.map_or(&[][..], |it| &it.log_dirs);
    let is_current = |log_dir: &&Arc<LogDir>| match StartHistory::read(&log_dir.path) {
        Some(history) if registration.is_some_and(|it| history.has(it)) => true,
        _ if registered.contains(&log_dir.id) => !log_dir.is_rolled_back(),
        history => history.is_none() && !log_dir.path.join(RECOVERY_POINTS).exists(),
    };
    let skipped = log_dirs
        .iter()
        .filter(|it| skipped_damage::is_marked(&it.path));
    let known = || log_dirs.iter().filter(|it| registered.contains(&it.id));
    let disks = DiskState {
        log_dirs,
        image,
        places,
        missing: Vec::from_iter(registered.iter().copied().filter(|it| log_dirs.lacks(*it))),
        current: log_dirs.iter().filter(is_current).map(|it| it.id).collect(),
        skipped: skipped.map(|it| it.id).collect(),
        was_clean: known().next().is_some() && known().all(|it| it.was_clean),
    };
    let mut first = None;
    for (topic, id, info) in replicas(image) {
        if disks.may_lack_records(topic, id, info) {
            log_dirs.incomplete().insert(id);
            first.get_or_insert_with(|| partition_directory(&topic.name, id.partition));
        }
    }
    if let Some(first) = first {
        let partitions = log_dirs.incomplete().len();
        tracing::warn!(
            partitions, %first,
            "the files of some replicas are missing or old, so they are copied from their leaders. A partition without another \
             complete replica stays offline: if a disk is not mounted, stop the broker, mount the disk and start again. If the files \
             are gone for good, accept the loss with `ringlog cluster elect --unclean`"
        );
    }
}

struct DiskState<'a> {
    log_dirs: &'a LogDirs,
    image: &'a ClusterImage,
    places: &'a Places,
    /// The data directories that the broker's last process had, and this one lacks.
    missing: Vec<TopicId>,
    /// The data directories with files of that process, and the ones that no process has used.
    current: Vec<TopicId>,
    /// The data directories whose journals have lost records in `log replay --skip-damage`.
    skipped: Vec<TopicId>,
    /// True if the remaining data directories of the broker's last process show that it has shut down cleanly.
    was_clean: bool,
}

impl DiskState<'_> {
    fn may_lack_records(&self, topic: &Topic, id: TopicPartition, info: &PartitionInfo) -> bool {
        let log_dirs = self.log_dirs;
        let reported = info.reported_directory(self.image.settings().node_id);
        let reported = reported.unwrap_or(TopicId::ZERO);
        let is_only_replica = info.replicas.len() == 1;
        // Only another replica can still have such records.
        if !is_only_replica && self.may_lack_journal(id, reported) {
            return true;
        }
        let Some(place) = self.places.get(&id) else {
            if log_dirs.lacks(reported) {
                return true;
            }
            // The journal keeps such a partition offline until its files are back.
            if is_only_replica && log_dirs.with_unreplayed(id).is_some() {
                return false;
            }
            // Without a reported directory, the replica may have been in any.
            let mut possible = log_dirs.iter();
            let is_rolled_back = possible
                .any(|it| it.is_rolled_back() && (it.id == reported || !is_named(reported)));
            return is_rolled_back
                || !self.missing.is_empty() && !is_named(reported)
                || self.had_records(topic, id);
        };
        let log_dir = log_dirs.get(*place);
        let name = partition_directory(&topic.name, id.partition);
        let directory = log_dir.path.join(name);
        if reported == INCOMPLETE {
            // With other replicas, the files may be a partial copy.
            return !(is_only_replica
                && has_records(&directory)
                && self.led_last(&directory, info));
        }
        // Files outside of the reported directory were moved by hand, or are from before the time on another disk. An only
        // replica stores its epoch with its first record, so an idle one needs this evidence of a move.
        if is_only_replica && self.missing.contains(&reported) && self.current.contains(place) {
            return false;
        }
        let is_suspect = log_dirs.lacks(reported) || log_dir.is_rolled_back();
        is_suspect && !self.led_last(&directory, info)
    }

    /// True if the replica's newest records may have been in a journal that was skipped, or that was left behind when the
    /// replica was moved by hand. Its leader epochs do not show such a loss.
    fn may_lack_journal(&self, id: TopicPartition, reported: TopicId) -> bool {
        let place = self.places.get(&id);
        let was_in = |it: &TopicId| place == Some(it) || *it == reported || !is_named(reported);
        // If the last process already lacked the directory, nothing shows how the process before it has ended.
        let may_have_crashed = !self.was_clean || !self.missing.contains(&reported);
        let was_moved = self.log_dirs.lacks(reported) && place.is_some();
        self.skipped.iter().any(was_in) || was_moved && may_have_crashed
    }

    /// High watermarks are written more often than recovery points.
    fn had_records(&self, topic: &Topic, id: TopicPartition) -> bool {
        let mut checkpoints = self.log_dirs.iter().map(|it| &it.checkpoints);
        had_records(self.log_dirs, topic, id)
            || checkpoints.any(|it| it.high_watermark(topic, id.partition) > Some(Offset::ZERO))
    }

    /// True if the partition's last leader was this broker, with these files: they have the epoch in which it led.
    fn led_last(&self, directory: &Path, info: &PartitionInfo) -> bool {
        let me = self.image.settings().node_id;
        let has_led_last = info.has_led_last(me) || info.isr == [me] || info.replicas == [me];
        let epoch = if info.leader == me {
            info.leader_epoch.get()
        } else if info.leader.get() < 0 && has_led_last {
            // The loss of the leader has begun another epoch.
            info.leader_epoch.get() - 1
        } else {
            return false;
        };
        let text = fs::read_to_string(directory.join(LEADER_EPOCHS)).unwrap_or_default();
        let entries = parse_leader_epochs(&text).unwrap_or_default();
        entries.last().is_some_and(|it| it.epoch.get() >= epoch)
    }
}
