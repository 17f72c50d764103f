//! Decides about the entries that a replay has left because their partitions have no directories. Only the cluster's state tells a
//! deleted partition from one that somebody has moved out of sight.

use std::collections::BTreeSet;

use super::{Job, Recovery};
use crate::base::TopicPartition;
use crate::io::files::remove_file;
use crate::node::journal_folder;

impl Recovery<'_> {
    /// Removes the entries of deleted partitions. Returns the partitions that have to stay offline, although they have no directory.
    pub(super) fn plan_unreplayed(&self) -> Vec<Job> {
        let all = self.log_dirs.iter().flat_map(|it| &it.unreplayed);
        let all: BTreeSet<TopicPartition> = all.copied().collect();
        let mut offline = Vec::new();
        for id in all {
            let info = self.image.partition(id.topic, id.partition);
            if !info.is_some_and(|it| self.image.is_here(it)) {
                self.forget_unreplayed(id);
                continue;
            }
            let topic = self.image.topic_by_id(id.topic);
            let job = topic.and_then(|topic| self.job(&topic.name, id.partition));
            let Some(job) = job.filter(|it| it.directory.symlink_metadata().is_err()) else {
                continue;
            };
            if job.has_others {
                self.note_incomplete(&job);
                tracing::error!(
                    directory = %job.directory.display(),
                    "the journal has records of a partition whose directory is missing: it is copied from another replica. If none \
                     has them, stop the broker and put the directory back"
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
            let _ = remove_file(&journal_folder::left_file(&log_dir.path, id));
        }
    }
}
