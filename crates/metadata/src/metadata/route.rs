//! Decides which shard or node serves a partition. All requests use this.

use crate::base::{NodeId, PartitionIndex, ShardId, TopicId, TopicPartition};
use crate::metadata::{ClusterImage, Topic};
use crate::protocol::ErrorCode;

/// The location of a partition that this node leads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Route {
    /// The shard that has it.
    pub owner: ShardId,
    pub partition: TopicPartition,
}

/// The reasons why this node does not serve a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Elsewhere {
    /// Another node is the leader.
    LedBy(NodeId),
    /// The partition does not exist.
    Unknown,
}

impl From<Elsewhere> for ErrorCode {
    fn from(elsewhere: Elsewhere) -> ErrorCode {
        match elsewhere {
            Elsewhere::LedBy(_) => ErrorCode::NotLeaderOrFollower,
            Elsewhere::Unknown => ErrorCode::UnknownTopicOrPartition,
        }
    }
}

impl ClusterImage {
    /// Finds the shard from which consumers can read a partition, whoever leads it (KIP-392).
    pub fn read_route(&self, topic: &Topic, partition: PartitionIndex) -> Result<Route, Elsewhere> {
        let info = topic.partition(partition).ok_or(Elsewhere::Unknown)?;
        if !info.replicas.contains(&self.settings().node_id) {
            return Err(Elsewhere::LedBy(info.leader));
        }
        Ok(Route {
            owner: info.shard,
            partition: TopicPartition {
                topic: topic.id,
                partition,
            },
        })
    }

    /// Finds the shard with this node's replica of a partition, and the topic's id, whoever leads it.
    pub fn replica(
        &self,
        topic: &str,
        partition: PartitionIndex,
    ) -> Result<(ShardId, TopicId), ErrorCode> {
        let topic = self.topic(topic);
        let known = topic.and_then(|topic| Some((topic.partition(partition)?, topic.id)));
        let (info, topic) = known.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        match info.replicas.contains(&self.settings().node_id) {
            true => Ok((info.shard, topic)),
            false => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Finds the shard that serves a partition, or the node that leads it.
    pub fn route(&self, topic: &Topic, partition: PartitionIndex) -> Result<Route, Elsewhere> {
        let info = topic.partition(partition).ok_or(Elsewhere::Unknown)?;
        if info.leader != self.settings().node_id {
            return Err(Elsewhere::LedBy(info.leader));
        }
        Ok(Route {
            owner: info.shard,
            partition: TopicPartition {
                topic: topic.id,
                partition,
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TopicId;
    use crate::metadata::testing;
    use crate::protocol::messages::metadata_records::PartitionRecord;

    #[test]
    fn a_partition_is_served_by_the_shard_that_leads_it() {
        let id = TopicId([1; 16]);
        let elsewhere = PartitionRecord {
            partition_id: 1,
            topic_id: id,
            replicas: vec![1, 99],
            leader: 99,
            ..PartitionRecord::default()
        };
        let records = [
            testing::topic(id, "t"),
            testing::partition(id, 0, 3),
            elsewhere.into(),
        ];
        let image = testing::empty_image(4).apply(&records);
        let image = image.expect("records of this image");
        let topic = image.topic("t").expect("it was made");
        let route = |index| {
            image
                .route(topic, PartitionIndex(index))
                .map(|route| route.owner)
        };
        assert_eq!(route(0), Ok(ShardId(3)));
        assert_eq!(route(1), Err(Elsewhere::LedBy(NodeId(99))));
        assert_eq!(route(2), Err(Elsewhere::Unknown));
    }
}
