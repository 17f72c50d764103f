//! Elections and reassignments on a single node. A partition has one replica, so both only check the request.

use super::placement::place_manually;
use super::{ApiError, invalid_request};
use crate::base::{NodeId, PartitionIndex};
use crate::metadata::image::ClusterImage;
use crate::protocol::ErrorCode;

/// Checks the election type of a request: 0 elects the preferred replica, 1 any replica.
pub fn check_election_type(election_type: i8) -> Result<(), ApiError> {
    match election_type {
        0 | 1 => Ok(()),
        other => invalid_request(format!("Unknown election type {other}")),
    }
}

/// The reason why a partition gets no new leader.
pub fn elect_leader(image: &ClusterImage, topic: &str, partition: PartitionIndex) -> ApiError {
    let unknown = |message| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
    match image.topic(topic).map(|topic| topic.partition(partition)) {
        None => unknown(format!("No such topic as {topic}")),
        Some(None) => unknown(format!("No such partition as {topic}-{partition}")),
        Some(Some(_)) => ApiError::new(
            ErrorCode::ElectionNotNeeded,
            "Leader election not needed for topic partition.",
        ),
    }
}

/// Moves a partition to these nodes, or cancels its move. It succeeds for the nodes that have the partition.
pub fn reassign_partition(
    image: &ClusterImage,
    topic: &str,
    partition: PartitionIndex,
    nodes: Option<&[NodeId]>,
) -> Result<(), ApiError> {
    let unknown = |message| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
    let known = image
        .topic(topic)
        .ok_or_else(|| unknown(format!("Unable to find a topic named {topic}.")))?;
    let info = known
        .partition(partition)
        .ok_or_else(|| unknown(format!("Unable to find partition {topic}:{partition}.")))?;
    let Some(nodes) = nodes else {
        return Err(ApiError::bare(ErrorCode::NoReassignmentInProgress));
    };
    let target = place_manually(image, nodes, None)?;
    let stays = target.shard.is_none_or(|shard| shard == info.shard);
    if stays && target.replicas == info.replicas {
        return Ok(());
    }
    let message =
        format!("Partition {topic}:{partition} cannot move: Ringlog has no reassignment.");
    Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message))
}
