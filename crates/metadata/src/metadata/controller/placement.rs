//! Assigns the replicas of a partition to brokers.

use super::ApiError;
use crate::base::{NodeId, PartitionIndex, ShardId, TopicId};
use crate::kraft::Record;
use crate::metadata::directories::Directories;
use crate::metadata::image::ClusterImage;
use crate::metadata::nodes::Place;
use crate::metadata::topic::PartitionInfo;
use crate::protocol::ErrorCode;

/// The place of a new partition.
pub(super) struct Placement {
    /// The brokers that hold it, the preferred leader first.
    pub(super) replicas: Vec<NodeId>,
    /// The leader's shard, if the caller has chosen it.
    pub(super) shard: Option<ShardId>,
}

impl Placement {
    pub(super) fn replica_count(&self) -> usize {
        self.replicas.len()
    }

    /// The record that creates the partition.
    pub(super) fn record(
        self,
        image: &ClusterImage,
        directories: &mut Directories,
        topic: TopicId,
        index: i32,
    ) -> Record {
        let mut info = PartitionInfo::new(self.replicas, directories.next());
        info.is_pinned = self.shard.is_some();
        info.shard = self.shard.unwrap_or(info.shard);
        image.partition_record(topic, PartitionIndex(index), &info)
    }
}

/// Chooses replicas for `count` partitions from index `start` on. Each partition begins one broker further. Errors have
/// Kafka's text.
pub(super) fn place_replicas(
    image: &ClusterImage,
    start: usize,
    count: i32,
    factor: i32,
) -> Result<Vec<Placement>, String> {
    let brokers: Vec<NodeId> = image.brokers().map(|broker| broker.id).collect();
    let replicas = match usize::try_from(factor) {
        Ok(n) if n > 0 => n,
        _ => {
            return Err(format!(
                "Invalid replication factor {factor}: the replication factor must be positive."
            ));
        }
    };
    if brokers.is_empty() || image.settings().cordons_all() {
        let why = "All brokers are currently fenced, or have all their log directories cordoned.";
        return Err(why.to_owned());
    }
    if replicas > brokers.len() {
        return Err(format!(
            "The target replication factor of {factor} cannot be reached because only {} broker(s) are \
             registered or some brokers have all their log directories cordoned.",
            brokers.len()
        ));
    }
    let count = usize::try_from(count).unwrap_or(0);
    let of_partition = |index: usize| {
        let from = brokers.iter().cycle().skip((start + index) % brokers.len());
        Placement {
            replicas: from.take(replicas).copied().collect(),
            shard: None,
        }
    };
    Ok((0..count).map(of_partition).collect())
}

/// Places a partition on these nodes. All partitions of a topic must have the same number of replicas. If cores are
/// nodes, the first one determines the shard. Two cores of one broker count as the same broker twice.
pub(super) fn place_manually(
    image: &ClusterImage,
    nodes: &[NodeId],
    factor: Option<usize>,
) -> Result<Placement, ApiError> {
    let refuse = |why: String| {
        let message = format!("The manual partition assignment includes {why}");
        Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message))
    };
    let mut sorted = nodes.to_vec();
    sorted.sort();
    let mut seen = Vec::new();
    for node in sorted {
        let Some(place) = image.place_of(node) else {
            return refuse(format!("broker {node}, but no such broker is registered."));
        };
        if seen.contains(&place.broker) {
            return refuse(format!("the broker {} more than once.", place.broker));
        }
        seen.push(place.broker);
    }
    let places: Vec<Place> = nodes
        .iter()
        .filter_map(|node| image.place_of(*node))
        .collect();
    match (places.first(), factor) {
        (None, _) => refuse("an empty replica list.".to_owned()),
        (_, Some(factor)) if factor != nodes.len() => refuse(format!(
            "a partition with {} replica(s), but this is not consistent with previous partitions, \
             which have {factor} replica(s).",
            nodes.len()
        )),
        (Some(first), _) => Ok(Placement {
            replicas: places.iter().map(|place| place.broker).collect(),
            shard: first.shard,
        }),
    }
}
