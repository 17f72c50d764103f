//! OffsetFetch (key 9): returns the committed offsets of a group.
//!
//! - An unknown group, or a partition without a commit, has the offset -1 and no error.
//! - From version 7 a client may ask for stable offsets (KIP-447): the reply then waits for the
//!   commits that are being written. An offset that an open transaction may change is UNSTABLE_OFFSET_COMMIT.
//! - An offset of a deleted topic is not returned for a new topic with the same name.

use std::sync::Arc;

use super::offsets::Offsets;
use super::records::CommittedOffset;
use crate::base::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use crate::protocol::ErrorCode;

/// An OffsetFetch request for one group. Its topic ids are already resolved to names.
#[derive(Clone, Debug)]
pub struct OffsetFetch {
    pub group_id: String,
    /// Wait for commits that are still being written (KIP-447).
    pub require_stable: bool,
    /// The member of a consumer group that asks, with its epoch.
    pub member_id: Option<String>,
    /// Negative for a client that is no member.
    pub member_epoch: i32,
    /// The requested partitions, or `None` for all partitions with an offset.
    pub topics: Option<Vec<FetchTopic>>,
}

/// One topic of an OffsetFetch request.
#[derive(Clone, Debug)]
pub struct FetchTopic {
    pub name: Arc<str>,
    /// The id of the topic that currently has this name, or zero. Offsets of an earlier topic with this name are not
    /// returned.
    pub topic_id: TopicId,
    pub partitions: Vec<PartitionIndex>,
}

/// One topic of an OffsetFetch reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedTopic {
    pub name: Arc<str>,
    /// The topic's id. If all offsets are requested, a name can occur with several ids, including those of deleted
    /// topics.
    pub topic_id: TopicId,
    pub partitions: Vec<FetchedOffset>,
}

/// One committed offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedOffset {
    pub partition: PartitionIndex,
    /// The committed offset, or -1.
    pub offset: Offset,
    /// The committed leader epoch, or -1.
    pub leader_epoch: LeaderEpoch,
    /// The metadata that the client committed with the offset.
    pub metadata: Arc<str>,
    pub error: ErrorCode,
}

impl Offsets {
    /// Returns the requested offsets of one group.
    pub(super) fn fetch(&self, request: OffsetFetch) -> Vec<FetchedTopic> {
        let group_id = &request.group_id;
        match request.topics {
            Some(topics) => {
                let topics = topics.into_iter();
                topics
                    .map(|topic| self.read_topic(group_id, topic))
                    .collect()
            }
            None => self.read_all(group_id),
        }
    }

    fn read_topic(&self, group_id: &str, topic: FetchTopic) -> FetchedTopic {
        let read = |partition: PartitionIndex| {
            let committed = self.get(group_id, &topic.name, partition);
            fetched(
                partition,
                committed.filter(|known| known.topic_id == topic.topic_id),
            )
        };
        FetchedTopic {
            partitions: topic.partitions.iter().map(|p| read(*p)).collect(),
            topic_id: topic.topic_id,
            name: topic.name,
        }
    }

    fn read_all(&self, group_id: &str) -> Vec<FetchedTopic> {
        let mut topics: Vec<FetchedTopic> = Vec::new();
        for (name, partitions) in self.of_group(group_id) {
            for (partition, committed) in partitions {
                let offset = fetched(*partition, Some(committed));
                match topics.last_mut() {
                    Some(topic) if topic.name == *name && topic.topic_id == committed.topic_id => {
                        topic.partitions.push(offset);
                    }
                    _ => topics.push(FetchedTopic {
                        name: Arc::clone(name),
                        topic_id: committed.topic_id,
                        partitions: vec![offset],
                    }),
                }
            }
        }
        topics
    }
}

pub(super) fn fetched(
    partition: PartitionIndex,
    committed: Option<&CommittedOffset>,
) -> FetchedOffset {
    match committed {
        Some(committed) => FetchedOffset {
            partition,
            offset: committed.offset,
            leader_epoch: committed.leader_epoch,
            metadata: Arc::clone(&committed.metadata),
            error: ErrorCode::None,
        },
        None => FetchedOffset {
            partition,
            offset: Offset(-1),
            leader_epoch: LeaderEpoch(-1),
            metadata: Arc::default(),
            error: ErrorCode::None,
        },
    }
}
