//! Decides about the directories that are not those of this node's partitions. The metadata may be older than the data, so only
//! a recorded deletion or the files themselves can prove that a directory is not needed. All others are set aside.

use std::io;
use std::path::Path;

use super::places::was_moved;
use super::{Job, Recovery};
use crate::base::PartitionIndex;
use crate::io::files::rename;
use crate::io::fs::remove_dir_all;
use crate::io::random;
use crate::log::files::{deleted_directory, partition_directory};
use crate::node::log_dirs::LogDir;
use crate::shard::storage::files::{has_records, owner};
use crate::shard::storage::stray::{StrayReason, rename_to_stray, save_checkpointed};

/// Operators set levels by this released name.
const LOGGER: &str = "ringlog::boot::recover";

impl Recovery<'_> {
    /// Renames the directory of a partition that this broker does not have. If that fails, the directory stays, which is harmless.
    pub(super) fn pass_over(&self, log_dir: &LogDir, topic: &str, index: PartitionIndex) {
        let directory = log_dir.path.join(partition_directory(topic, index));
        if let Err(why) = self.clear_name(log_dir, topic, index) {
            tracing::warn!(
                target: LOGGER, directory = %directory.display(), %why,
                "cannot rename the directory of a partition that does not exist here: move it away by hand"
            );
        }
    }

    /// Deletes the directory with this name if its topic was deleted, and sets it aside otherwise.
    pub(super) fn clear_name(
        &self,
        log_dir: &LogDir,
        topic: &str,
        index: PartitionIndex,
    ) -> io::Result<()> {
        let directory = log_dir.path.join(partition_directory(topic, index));
        // If this broker has already known a new topic with the name, an operator has put the directory back to undo the deletion.
        let is_left_over = |id| {
            self.image.was_deleted(id)
                && (self.image.topic(topic).is_none()
                    || log_dir.checkpoints.last_topic(topic) == Some(id))
        };
        match owner(&directory).is_ok_and(|it| it.is_some_and(is_left_over)) {
            true => remove_after_start(log_dir, topic, index),
            false => self.set_aside(log_dir, topic, index),
        }
    }

    pub(super) fn set_aside(
        &self,
        log_dir: &LogDir,
        topic: &str,
        index: PartitionIndex,
    ) -> io::Result<()> {
        let name = partition_directory(topic, index);
        let id = save_checkpointed(log_dir, topic, index);
        let unknown = id.filter(|id| self.image.partition(id.topic, id.partition).is_none());
        self.log_dirs.unknown_strays().extend(unknown);
        let info = id.and_then(|id| self.image.partition(id.topic, id.partition));
        let reason = if info.is_some_and(|it| self.image.is_here(it)) {
            StrayReason::Superseded
        } else {
            self.log_dirs.restorable_strays().extend(id);
            StrayReason::Unknown
        };
        let aside = rename_to_stray(&log_dir.path.join(&name), topic, index, reason)?;
        tracing::warn!(
            target: LOGGER, directory = name, kept_as = %aside.display(),
            "renamed the directory of a partition that does not exist here: if the metadata is outdated, restart with the right \
             metadata, which restores the partition. Delete the directory only if you do not need its data"
        );
        Ok(())
    }

    /// Removes the copy of an interrupted move, unless it may have the only records of a partition. `job` is the partition that
    /// has the name now.
    pub(super) fn clear_copy(
        &self,
        copy: &Path,
        topic: &str,
        index: PartitionIndex,
        job: Option<&Job>,
    ) -> io::Result<()> {
        if job.is_none() && self.image.topic(topic).is_some() {
            return Ok(()); // The partition may be in a data directory that is missing.
        }
        let copied_topic = owner(copy).ok().flatten();
        let is_needless = match (job, copied_topic) {
            (Some(job), Some(id)) if id == job.id.topic => job.directory.exists(),
            (_, Some(id)) => self.image.was_deleted(id),
            (Some(job), None) => job.directory.exists(),
            // A copy gets the topic's id last, so its source is still there, or was deleted.
            (None, None) => true,
        };
        if is_needless || !has_records(copy) {
            remove_deleted(copy);
            return Ok(());
        }
        let aside = rename_to_stray(copy, topic, index, StrayReason::Unusable)?;
        tracing::warn!(
            target: LOGGER, directory = partition_directory(topic, index), kept_as = %aside.display(),
            "the directory of a partition is missing, but a move has left a copy of it: to use the copy, stop the broker and rename \
             the copy to the name of the missing directory. Otherwise delete it"
        );
        Ok(())
    }
}

fn remove_after_start(log_dir: &LogDir, topic: &str, index: PartitionIndex) -> io::Result<()> {
    let name = partition_directory(topic, index);
    let unique = u128::from_be_bytes(random::bytes());
    let deleted = log_dir.path.join(deleted_directory(topic, index, unique));
    rename(&log_dir.path.join(&name), &deleted)?;
    tracing::info!(target: LOGGER, directory = name, "removing the directory of a deleted topic");
    log_dir.leftovers().push(deleted);
    Ok(())
}

/// True if a move has left this directory, and the same partition is in its new place.
pub(super) fn has_moved(directory: &Path, job: &Job) -> bool {
    let is_of_topic = |path: &Path| owner(path).is_ok_and(|it| it == Some(job.id.topic));
    was_moved(directory) && is_of_topic(directory) && is_of_topic(&job.directory)
}

/// Completes a deletion. This is not durable: if a power cut brings files back, the next start removes them.
pub(super) fn remove_deleted(directory: &Path) {
    if let Err(why) = remove_dir_all(directory) {
        tracing::warn!(
            target: LOGGER, directory = %directory.display(), %why,
            "cannot remove the directory of a deleted partition: remove it by hand"
        );
    }
}
