//! Assigns the replicas of a partition to brokers.

use std::fmt::Display;

use super::ApiError;
use super::cluster::stripes::{Stripes, is_cordoned, new_partition};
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

    /// Checks that the partition with this index would have a leader.
    pub(super) fn led(
        self,
        image: &ClusterImage,
        index: impl Display,
    ) -> Result<Placement, ApiError> {
        if image.is_alone()
            || self
                .replicas
                .iter()
                .any(|it| image.active_epoch(*it).is_some())
        {
            return Ok(self);
        }
        let message = format!(
            "All brokers specified in the manual partition assignment for partition {index} are fenced or in controlled shutdown."
        );
        Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message))
    }

    /// The record that creates the partition.
    pub(super) fn record(
        self,
        image: &ClusterImage,
        directories: &mut Directories,
        topic: TopicId,
        index: i32,
    ) -> Record {
        if !image.is_alone() {
            return new_partition(image, topic, index, &self.replicas);
        }
        let mut info = PartitionInfo::new(self.replicas, directories.next());
        info.is_pinned = self.shard.is_some();
        info.shard = self.shard.unwrap_or(info.shard);
        image.partition_record(topic, PartitionIndex(index), &info)
    }
}

/// Why replicas cannot be placed, in Kafka's words.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum PlacementError {
    #[error("Invalid replication factor {0}: the replication factor must be positive.")]
    InvalidFactor(i32),
    #[error("All brokers are currently fenced, or have all their log directories cordoned.")]
    NoBrokers,
    #[error(
        "The target replication factor of {factor} cannot be reached because only {brokers} broker(s) are \
         registered or some brokers have all their log directories cordoned."
    )]
    TooFewBrokers { factor: i32, brokers: usize },
}

/// Chooses replicas for `count` partitions of a topic, from index `start` on.
pub(super) fn place_replicas(
    image: &ClusterImage,
    topic: TopicId,
    start: usize,
    count: i32,
    factor: i32,
) -> Result<Vec<Placement>, PlacementError> {
    let Ok(replicas @ 1..) = usize::try_from(factor) else {
        return Err(PlacementError::InvalidFactor(factor));
    };
    let stripes = (!image.is_alone()).then(|| Stripes::of(image));
    let (brokers, running) = match &stripes {
        Some(stripes) => (stripes.len(), stripes.running),
        None if image.settings().cordons_all() => (0, 0),
        None => (1, image.brokers().len()),
    };
    if running == 0 {
        return Err(PlacementError::NoBrokers);
    }
    if replicas > brokers {
        return Err(PlacementError::TooFewBrokers { factor, brokers });
    }
    let partitions = start..start + usize::try_from(count).unwrap_or(0);
    let on = |replicas| Placement {
        replicas,
        shard: None,
    };
    Ok(match stripes {
        Some(stripes) => stripes.place(topic, partitions, replicas).map(on).collect(),
        None => partitions
            .map(|_| on(vec![image.settings().node_id]))
            .collect(),
    })
}

/// Places a partition on these nodes. All partitions of a topic must have the same number of replicas. If cores are
/// nodes, the first one determines the shard. Two cores of one broker count as the same broker twice.
pub(super) fn place_manually(
    image: &ClusterImage,
    nodes: &[NodeId],
    factor: Option<usize>,
) -> Result<Placement, ApiError> {
    place_anew(image, nodes, factor, &[])
}

/// The same for a partition that has replicas. They may stay on cordoned brokers, so that those can be emptied one by one.
pub(super) fn place_anew(
    image: &ClusterImage,
    nodes: &[NodeId],
    factor: Option<usize>,
    present: &[i32],
) -> Result<Placement, ApiError> {
    let refuse = |why: String| {
        let message = format!("The manual partition assignment includes {why}");
        Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message))
    };
    // In a cluster, a fenced broker may get replicas, too.
    let place_of = |node| match image.is_alone() {
        true => image.place_of(node),
        false => image.registration(node).map(|_| Place {
            broker: node,
            shard: None,
        }),
    };
    let mut sorted = nodes.to_vec();
    sorted.sort();
    let mut seen = Vec::new();
    for node in sorted {
        let Some(place) = place_of(node) else {
            return refuse(format!("broker {node}, but no such broker is registered."));
        };
        let is_new = !image.is_alone() && !present.contains(&node.get());
        if is_new && image.registration(node).is_some_and(is_cordoned) {
            return refuse(format!(
                "broker {node}, but all its log directories are cordoned."
            ));
        }
        if seen.contains(&place.broker) {
            return refuse(format!("the broker {} more than once.", place.broker));
        }
        seen.push(place.broker);
    }
    let places: Vec<Place> = nodes.iter().filter_map(|node| place_of(*node)).collect();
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

/// True if an assignment was rejected because it adds a replica on a cordoned broker. Kafka's protocol has one error code for all
/// invalid assignments, so a client can recognize this cause only by the message.
#[doc(hidden)]
pub fn is_cordon_rejection(message: &str) -> bool {
    message.contains("cordoned")
}
