//! What the metadata and the checkpoints say that the data directories should have.

use crate::base::{Offset, PartitionIndex, TopicPartition};
use crate::metadata::{ClusterImage, PartitionInfo, Topic};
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
