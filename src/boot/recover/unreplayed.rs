//! Decides about the entries that a replay has left because their partitions have no directories. Only the cluster's state tells a
//! deleted partition from one that somebody has moved out of sight.

use std::collections::BTreeSet;
use std::io;

use super::{Job, Recovery};
use crate::base::TopicPartition;
use crate::io::files::rename;
use crate::log::files::{JOURNAL_FOLDER, JOURNAL_SUFFIX};
use crate::node::journal_folder::left_file;
use crate::node::log_dirs::LogDir;
use crate::shard::storage::files::{has_records, owner};

impl Recovery<'_> {
    /// Takes the entries of unknown partitions out of the journal. Returns the partitions that have to stay offline, although they have no directory.
    pub(super) fn plan_unreplayed(&self) -> Vec<Job> {
        let all = self.log_dirs.iter().flat_map(|it| it.unreplayed().clone());
        let all: BTreeSet<TopicPartition> = all.collect();
        let mut offline = Vec::new();
        for id in all {
            let info = self.image.partition(id.topic, id.partition);
            if !info.is_some_and(|it| self.image.is_here(it)) {
                self.forget_unreplayed(id);
                continue;
            }
            let topic = self.image.topic_by_id(id.topic);
            let Some(job) = topic.and_then(|topic| self.job(&topic.name, id.partition)) else {
                continue;
            };
            if let Some(topic) = topic {
                // They show whether the files that are put back are complete.
                self.log_dir(id).checkpoints.carry_over(topic, id.partition);
            }
            if job.directory.symlink_metadata().is_ok() {
                // Its recovery is planned already. The replay has told every other cause.
                let is_foreign = owner(&job.directory).is_ok_and(|owner| {
                    owner.map_or_else(|| !has_records(&job.directory), |it| it != id.topic)
                });
                if is_foreign {
                    tracing::error!(
                        directory = %job.directory.display(),
                        "the journal has records of a partition whose directory is empty or belongs to another topic: unless the \
                         partition is copied from its leader, stop the broker and put its files back"
                    );
                }
            } else if job.has_others {
                self.note_incomplete(&job);
                tracing::error!(
                    directory = %job.directory.display(),
                    "the journal has records of a partition whose directory is missing: the partition is copied as soon as another \
                     replica becomes the leader. If no other replica has the records, stop the broker before that, and put the \
                     directory back"
                );
            } else {
                tracing::error!(
                    directory = %job.directory.display(),
                    "the journal has records of a partition whose directory is missing: stop the broker, and put it back or add its \
                     data directory to log.dirs"
                );
                offline.push(job);
            }
        }
        offline
    }

    /// If that fails, the next start tries again.
    fn forget_unreplayed(&self, id: TopicPartition) {
        for log_dir in self.log_dirs.iter() {
            if !log_dir.unreplayed().contains(&id) {
                continue;
            }
            if !self.image.was_deleted(id.topic) {
                let _ = self.keep_unreplayed(log_dir, id);
            } else if log_dir.forget_unreplayed(id).is_ok() {
                tracing::warn!(
                    topic_id = %id.topic, partition = %id.partition,
                    "removed the journal's records of a partition that does not exist here"
                );
            }
        }
    }

    /// Moves the entries out of the journal's folder, where they would keep Kafka out. The metadata may be older than they are.
    fn keep_unreplayed(&self, log_dir: &LogDir, id: TopicPartition) -> io::Result<()> {
        let time = self.now.wall.0;
        let name = format!("stray.{}.{}.{time}{JOURNAL_SUFFIX}", id.topic, id.partition);
        let kept = log_dir.path.join(name);
        let file = left_file(&log_dir.path, id);
        log_dir
            .journal_folder
            .release(std::slice::from_ref(&file))?;
        rename(&file, &kept)?;
        tracing::warn!(
            topic_id = %id.topic, partition = %id.partition, kept_as = %kept.display(),
            "the journal has records of a partition that does not exist here: if the metadata is outdated, stop the broker, move \
             that file into the folder {JOURNAL_FOLDER} beside it (create the folder if it is missing), and restart with the right metadata. Otherwise delete the file"
        );
        log_dir.forget_unreplayed(id)
    }
}
