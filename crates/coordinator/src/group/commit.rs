//! The offsets that OffsetCommit and TxnOffsetCommit store.

use std::sync::Arc;

use crate::base::{GenerationId, LeaderEpoch, Offset, PartitionIndex, TopicId};

/// The first version of OffsetCommit for members with an epoch.
pub(super) const VERSION_MEMBER_EPOCH: i16 = 9;

/// A member id that begins with this makes a commit conditional. It continues with the offset that each partition must still have,
/// separated by spaces. Kafka's coordinator ignores the member id of a commit to an empty group.
pub const IF_UNCHANGED: &str = "ringlog-if-unchanged";

/// An OffsetCommit request. Its topic ids are already resolved to names.
#[derive(Clone, Debug)]
pub struct OffsetCommit {
    /// The group. Old simple consumers may send an empty id.
    pub group_id: String,
    /// The version of OffsetCommit, or of TxnOffsetCommit. It decides which errors the client knows.
    pub api_version: i16,
    /// The generation of the member, negative for a simple consumer.
    pub generation_id: GenerationId,
    /// The member, empty for a simple consumer.
    pub member_id: String,
    pub group_instance_id: Option<String>,
    /// Versions 2 to 4: how long to keep these offsets; -1 for the broker's own retention.
    pub retention_time_ms: i64,
    pub topics: Vec<CommitTopic>,
}

/// The commit of a cluster link. It may change only offsets in the link's copies.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct LinkCommit {
    pub link: String,
    pub commit: Box<OffsetCommit>,
}

/// One topic of an OffsetCommit request.
#[derive(Clone, Debug)]
pub struct CommitTopic {
    pub name: Arc<str>,
    /// The topic's id, whether the request named it by name or by id.
    pub topic_id: TopicId,
    pub partitions: Vec<CommitPartition>,
}

/// One partition of an OffsetCommit request.
#[derive(Clone, Debug)]
pub struct CommitPartition {
    pub partition: PartitionIndex,
    pub offset: Offset,
    /// The leader epoch of the last consumed record, -1 when unknown.
    pub leader_epoch: LeaderEpoch,
    /// The metadata that the client commits with the offset.
    pub metadata: Option<String>,
}
