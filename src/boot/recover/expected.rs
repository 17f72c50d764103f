//! What the metadata and the checkpoints say that the data directories should have.

use std::collections::HashSet;
use std::path::Path;

use super::directory::ACCEPTED_GAP;
use super::{Job, Recovery};
use crate::base::{Offset, PartitionIndex, TopicPartition};
use crate::io::files::remove_file;
use crate::metadata::{ClusterImage, PartitionInfo, Topic};
use crate::node::checkpoints::strays::{RestoredOffsets, SavedOffsets};
use crate::node::log_dirs::LogDirs;

/// The replicas of this node.
pub(super) fn replicas(
    image: &ClusterImage,
) -> impl Iterator<Item = (&Topic, TopicPartition, &PartitionInfo)> {
    let all = image.topics().flat_map(|topic| {
        let id = |index| TopicPartition {
            topic: topic.id,
            partition: PartitionIndex(index),
        };
        (0..)
            .zip(&topic.partitions)
            .map(move |(index, info)| (&**topic, id(index), info))
    });
    all.filter(|(_, _, info)| image.is_here(info))
}

/// True if a checkpoint shows that a partition has had records.
pub(super) fn had_records(log_dirs: &LogDirs, topic: &Topic, id: TopicPartition) -> bool {
    let mut points = log_dirs
        .iter()
        .map(|it| it.checkpoints.recovery_point(topic, id.partition));
    points.any(|point| point > Some(Offset::ZERO))
}

impl Recovery<'_> {
    /// The partitions of a single node that had records, and have no directory. They stay offline, because an empty log would use their
    /// offsets again. In a cluster, the controller [does not elect](super::suspects) such replicas.
    pub(super) fn plan_missing(&self, planned: &[Job]) -> Vec<Job> {
        if !self.image.is_alone() {
            return Vec::new();
        }
        let planned: HashSet<_> = planned.iter().map(|it| it.id).collect();
        let missing = replicas(self.image).filter(|(_, id, _)| !planned.contains(id));
        let jobs = missing.filter_map(|(topic, id, _)| self.job(&topic.name, id.partition));
        // After a crash, an entry without the topic's id may belong to an earlier topic with the same name.
        let had_records = |job: &Job| {
            job.recovery_point > Offset::ZERO && (job.clean_end.is_some() || job.is_checkpointed)
        };
        jobs.filter(|job| had_records(job) && !self.take_acceptance(job))
            .collect()
    }

    /// True if the operator has accepted the loss of a partition's directory. That counts once.
    fn take_acceptance(&self, job: &Job) -> bool {
        let mut acceptance = job.directory.clone().into_os_string();
        acceptance.push(format!(".{ACCEPTED_GAP}"));
        let acceptance = Path::new(&acceptance);
        if !acceptance.exists() {
            return false;
        }
        let empty = RestoredOffsets {
            topic: &job.topic,
            partition: job.id.partition,
            offsets: SavedOffsets::default(),
        };
        let forgotten = self.log_dir(job.id).checkpoints.restore(&[empty]);
        if let Err(why) = forgotten.and_then(|()| remove_file(acceptance)) {
            tracing::warn!(
                file = %acceptance.display(), %why,
                "cannot record that the loss of a partition was accepted: remove the file once the partition has records again"
            );
        }
        true
    }
}
