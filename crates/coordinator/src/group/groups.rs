//! A group of any type, for the code that all types share: offsets, deletion, listing and expiry.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::Effects;
use super::classic::group::{ClassicGroup, State};
use super::commit::OffsetCommit;
use super::consumer::group::ConsumerGroup;
use super::memory::Memory;
use super::modern::Key;
use super::records::{CommittedOffset, group_tombstone};
use super::share::group::ShareGroup;
use super::streams::group::StreamsGroup;
use super::timers::Timers;
use crate::base::TimestampMs;
use crate::coordinator::CoordinatorRecord;
use crate::protocol::ErrorCode;

#[derive(Debug)]
pub(super) enum Group {
    Classic(ClassicGroup),
    Consumer(ConsumerGroup),
    Streams(StreamsGroup),
    Share(ShareGroup),
}

impl Group {
    /// A group without members. The first commit of a simple consumer creates one.
    pub(super) fn empty(id: &str, state_timestamp: Option<TimestampMs>, memory: &Memory) -> Group {
        Group::Classic(ClassicGroup::empty(id, state_timestamp, memory))
    }

    pub(super) fn id(&self) -> &Arc<str> {
        match self {
            Group::Classic(group) => &group.id,
            Group::Consumer(group) => &group.id,
            Group::Streams(group) => &group.id,
            Group::Share(group) => &group.id,
        }
    }

    /// True if the group has no members and may be removed.
    pub(super) fn is_empty(&self) -> bool {
        match self {
            Group::Classic(group) => group.state == State::Empty,
            Group::Consumer(group) => group.members.is_empty(),
            Group::Streams(group) => group.members.is_empty(),
            Group::Share(group) => group.members.is_empty(),
        }
    }

    /// Checks that the sender may commit offsets. A simple consumer has a negative generation.
    pub(super) fn check_commit(&self, commit: &OffsetCommit) -> Result<(), ErrorCode> {
        let instance_id = commit.group_instance_id.as_deref();
        match self {
            Group::Classic(group) => {
                group.check_commit(&commit.member_id, instance_id, commit.generation_id)
            }
            Group::Consumer(group) => group.check_commit(commit, false),
            Group::Streams(group) => group.check_commit(commit, false),
            Group::Share(_) => Err(ErrorCode::GroupIdNotFound),
        }
    }

    /// The same for offsets in a transaction.
    pub(super) fn check_commit_in_transaction(
        &self,
        commit: &OffsetCommit,
    ) -> Result<(), ErrorCode> {
        let (member_id, generation_id) = (&commit.member_id, commit.generation_id);
        let instance_id = commit.group_instance_id.as_deref();
        match self {
            Group::Classic(group) => {
                group.check_commit_in_transaction(member_id, instance_id, generation_id)
            }
            Group::Consumer(group) => group.check_commit(commit, true),
            Group::Streams(group) => group.check_commit(commit, true),
            Group::Share(_) => Err(ErrorCode::GroupIdNotFound),
        }
    }

    /// Checks that the sender may fetch offsets.
    pub(super) fn check_fetch(
        &self,
        member_id: Option<&str>,
        member_epoch: i32,
    ) -> Result<(), ErrorCode> {
        match self {
            Group::Classic(_) | Group::Share(_) => Ok(()),
            Group::Consumer(group) => group.check_fetch(member_id, member_epoch),
            Group::Streams(group) => group.check_fetch(member_id, member_epoch),
        }
    }

    /// The records that delete the group.
    pub(super) fn tombstones(&self) -> Vec<CoordinatorRecord> {
        match self {
            Group::Classic(group) => vec![group_tombstone(&group.id)],
            Group::Consumer(group) => group.tombstones(),
            Group::Streams(group) => group.tombstones(),
            Group::Share(group) => group.tombstones(),
        }
    }

    pub(super) fn check_offset_delete(&self) -> Result<(), ErrorCode> {
        match self {
            Group::Classic(group) => group.check_offset_delete(),
            Group::Consumer(_) | Group::Streams(_) => Ok(()),
            Group::Share(_) => Err(ErrorCode::GroupIdNotFound),
        }
    }

    pub(super) fn is_subscribed_to(&self, topic: &str) -> bool {
        match self {
            Group::Classic(group) => group.is_subscribed_to(topic),
            Group::Consumer(group) => group.is_subscribed_to(topic),
            Group::Streams(group) => group.is_subscribed_to(topic),
            Group::Share(_) => false,
        }
    }

    pub(super) fn is_expired(
        &self,
        committed: &CommittedOffset,
        now: TimestampMs,
        retention_ms: i64,
    ) -> bool {
        match self {
            Group::Classic(group) => group.is_expired(committed, now, retention_ms),
            Group::Consumer(_) | Group::Streams(_) | Group::Share(_) => {
                committed.is_expired(committed.commit_timestamp, now, retention_ms)
            }
        }
    }

    pub(super) fn list(&self) -> ListedGroup {
        match self {
            Group::Classic(group) => group.list(),
            Group::Consumer(group) => group.list(group.state()),
            Group::Streams(group) => group.list(group.state()),
            Group::Share(group) => group.list(group.state()),
        }
    }

    /// These records could not be written. The next append has them.
    pub(super) fn write_again(&mut self, keys: BTreeSet<Key>) {
        match self {
            Group::Classic(_) => {}
            Group::Consumer(group) => group.unwritten.extend(keys),
            Group::Share(group) => group.unwritten.extend(keys),
            Group::Streams(group) => group.unwritten.extend(keys),
        }
    }

    /// Cancels all timers of a group that is being removed.
    pub(super) fn cancel_timers(&mut self, timers: &mut Timers) {
        match self {
            Group::Classic(group) => group.cancel_timers(timers),
            Group::Consumer(group) => group.cancel_timers(timers),
            Group::Streams(group) => group.cancel_timers(timers),
            // Only its members have timers.
            Group::Share(_) => {}
        }
    }

    /// Answers every request that waits in the group with this error.
    pub(super) fn fail_parked(&mut self, error: ErrorCode, out: &mut Effects) {
        match self {
            Group::Classic(group) => group.fail_parked(error, out),
            // Their replies wait for appends only.
            Group::Consumer(_) | Group::Streams(_) | Group::Share(_) => {}
        }
    }

    /// Panics unless the group is consistent.
    pub(super) fn invariants(&self) {
        match self {
            Group::Classic(group) => group.invariants(),
            Group::Consumer(group) => group.invariants(),
            Group::Streams(group) => group.invariants(),
            Group::Share(group) => group.invariants(),
        }
    }

    /// Panics unless every wait of the group has a timer that ends it.
    pub(super) fn liveness_invariants(&self, timers: &Timers) {
        match self {
            Group::Classic(group) => group.liveness_invariants(timers),
            Group::Consumer(group) => group.liveness_invariants(timers),
            Group::Streams(group) => group.liveness_invariants(timers),
            Group::Share(group) => group.session_invariants(timers),
        }
    }
}

/// A group in the response to DescribeGroups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedGroup {
    pub error: ErrorCode,
    /// The error message, from version 6.
    pub error_message: Option<String>,
    pub group_id: String,
    /// Kafka's name of the state. `Dead` for an unknown group.
    pub state: &'static str,
    pub protocol_type: Arc<str>,
    /// The chosen protocol, empty unless the group is stable.
    pub protocol_data: Arc<str>,
    pub members: Vec<DescribedMember>,
}

/// A member in the response to DescribeGroups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedMember {
    pub member_id: Arc<str>,
    pub group_instance_id: Option<Arc<str>>,
    /// The client id that it joined with.
    pub client_id: Arc<str>,
    /// The address that it joined from.
    pub client_host: Arc<str>,
    /// Its metadata for the chosen protocol, empty unless the group is stable.
    pub metadata: Bytes,
    pub assignment: Bytes,
}

/// A group in the response to ListGroups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedGroup {
    pub group_id: Arc<str>,
    pub protocol_type: Arc<str>,
    /// Kafka's name of the state.
    pub state: &'static str,
    /// Kafka's name of the group's type.
    pub group_type: &'static str,
}
