//! The state of a share-partition, as its leader reads and writes it.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use crate::base::{LeaderEpoch, Offset, TopicPartition};
use crate::protocol::ErrorCode;

/// The start offset of a share-partition until its first leader has applied `share.auto.offset.reset`.
pub const NO_START_OFFSET: Offset = Offset(-1);

/// Identifies a share-partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ShareKey {
    pub group: Arc<str>,
    pub partition: TopicPartition,
}

/// A range of records with the same state and the same number of deliveries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StateBatch {
    pub first_offset: Offset,
    pub last_offset: Offset,
    /// Kafka's number of the state. Later states have higher numbers.
    pub delivery_state: i8,
    pub delivery_count: i16,
}

/// The state of a share-partition, or a change of it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareState {
    /// The epoch of the group when it initialized the share-partition. A new one fences the leader's old state.
    pub state_epoch: i32,
    pub leader_epoch: LeaderEpoch,
    /// All records before this offset are done.
    pub start_offset: Offset,
    /// The number of later records that are done, or -1 if it is unknown.
    pub delivery_complete_count: i32,
    /// The records from the start offset on. A change has only the changed ranges.
    pub batches: Vec<StateBatch>,
}

/// The reason why the state of a share-partition was not read or written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StateError {
    pub code: ErrorCode,
    pub message: Cow<'static, str>,
}

impl ShareState {
    /// The state of a share-partition that does not exist.
    pub const NONE: ShareState = ShareState {
        state_epoch: 0,
        leader_epoch: LeaderEpoch(0),
        start_offset: NO_START_OFFSET,
        delivery_complete_count: -1,
        batches: Vec::new(),
    };
}

impl From<ErrorCode> for StateError {
    fn from(code: ErrorCode) -> StateError {
        let message = general_message(code).into();
        StateError { code, message }
    }
}

/// Kafka's message for an error that has no details. Its tools print it.
pub fn general_message(code: ErrorCode) -> &'static str {
    use ErrorCode as E;
    match code {
        E::UnknownTopicOrPartition => "This server does not host this topic-partition.",
        E::CoordinatorLoadInProgress => {
            "The coordinator is loading and hence can't process requests."
        }
        E::CoordinatorNotAvailable => "The coordinator is not available.",
        E::NotCoordinator => "This is not the correct coordinator.",
        E::InvalidGroupId => "The group id is invalid.",
        E::TopicAuthorizationFailed => "Topic authorization failed.",
        E::GroupAuthorizationFailed => "Group authorization failed.",
        E::ClusterAuthorizationFailed => "Cluster authorization failed.",
        E::UnsupportedVersion => "The version of API is not supported.",
        E::NonEmptyGroup => "The group is not empty.",
        E::FencedLeaderEpoch => {
            "The leader epoch in the request is older than the epoch on the broker."
        }
        E::FencedStateEpoch => {
            "The coordinator rejected the request because the state epoch did not match."
        }
        other => other.name(),
    }
}

/// The key as in FindCoordinator. Its hash determines the coordinator.
impl fmt::Display for ShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TopicPartition { topic, partition } = self.partition;
        write!(f, "{}:{topic}:{partition}", self.group)
    }
}
