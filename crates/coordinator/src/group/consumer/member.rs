//! A member of a consumer group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::base::{PartitionIndex, TopicId};
use crate::group::Protocol;
use crate::group::memory::{CountedBytes, Memory};
use crate::group::modern::MemberState;
use crate::group::repeat::Repeat;
use crate::group::subscriptions::Topics;

/// The memory of a member, without its texts and partitions.
const MEMBER_BYTES: usize = 768;
/// The memory of a classic protocol, without its name and metadata.
const PROTOCOL_BYTES: usize = 64;
/// The memory of a member's partition, with the group's indexes of it.
const PARTITION_BYTES: usize = 64;

/// Partitions of a member, each with the member's epoch when it got the partition.
pub(crate) type Owned = BTreeMap<TopicId, BTreeMap<PartitionIndex, i32>>;

/// The partitions that a member should have.
pub(crate) type Assignment = BTreeMap<TopicId, BTreeSet<PartitionIndex>>;

/// The metadata that a member has sent. This is the content of its first record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Details {
    pub instance_id: Option<Arc<str>>,
    pub rack_id: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The topics that it subscribes to by name.
    pub(crate) topics: Topics,
    /// The pattern of further topics. It is not empty.
    pub(crate) pattern: Option<Arc<str>>,
    pub(crate) rebalance_timeout_ms: i32,
    /// The assignor that it prefers.
    pub(crate) assignor: Option<Arc<str>>,
    /// Set if the member uses the classic protocol.
    pub(crate) classic: Option<Classic>,
}

/// The part of a member that uses the classic protocol.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Classic {
    pub(crate) session_timeout_ms: i32,
    pub(crate) protocols: Vec<Protocol>,
}

/// A member's epoch and partitions. This is the content of its second record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Current {
    pub epoch: i32,
    /// The epoch before. A member that missed a response still sends it.
    pub(crate) previous_epoch: i32,
    pub(crate) state: MemberState,
    pub assigned: Owned,
    /// The partitions that the member must revoke.
    pub(crate) revoking: Owned,
}

#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) id: Arc<str>,
    pub(crate) details: Details,
    pub(crate) current: Current,
    pub(crate) repeat: Repeat,
    held: CountedBytes,
}

impl Default for Details {
    fn default() -> Details {
        Details {
            instance_id: None,
            rack_id: None,
            client_id: Arc::from(""),
            client_host: Arc::from(""),
            topics: Topics::default(),
            pattern: None,
            rebalance_timeout_ms: -1,
            assignor: None,
            classic: None,
        }
    }
}

impl Details {
    /// The memory that a member with these details needs, without its partitions and the names of its topics.
    pub(crate) fn bytes(&self) -> usize {
        let optional = [&self.instance_id, &self.rack_id, &self.pattern];
        let optional = optional.into_iter().flatten().map(|text| text.len());
        let classic = self.classic.iter().flat_map(|classic| &classic.protocols);
        let protocols = classic.map(|it| PROTOCOL_BYTES + it.name.len() + it.metadata.len());
        let texts = optional.sum::<usize>() + self.client_id.len();
        MEMBER_BYTES + texts + self.topics.bytes() + protocols.sum::<usize>()
    }
}

impl Current {
    /// A member that has just joined.
    pub(crate) fn joining() -> Current {
        Current {
            epoch: 0,
            previous_epoch: -1,
            state: MemberState::Stable,
            assigned: Owned::new(),
            revoking: Owned::new(),
        }
    }

    /// The epoch at which the member got a partition that it has or must revoke.
    pub(crate) fn epoch_of(&self, topic: TopicId, partition: PartitionIndex) -> Option<i32> {
        let of = |owned: &Owned| owned.get(&topic)?.get(&partition).copied();
        of(&self.assigned).or_else(|| of(&self.revoking))
    }

    /// True if the member has all that this target gives it.
    pub(crate) fn is_reconciled_to(&self, target_epoch: i32) -> bool {
        self.state == MemberState::Stable && self.epoch == target_epoch
    }
}

impl Member {
    pub(crate) fn new(id: Arc<str>, memory: &Memory) -> Member {
        let mut member = Member {
            id,
            details: Details::default(),
            current: Current::joining(),
            repeat: Repeat::default(),
            held: memory.hold(0),
        };
        member.count_memory();
        member
    }

    pub(crate) fn uses_classic_protocol(&self) -> bool {
        self.details.classic.is_some()
    }

    pub(crate) fn bytes(&self) -> usize {
        let owned = self.current.assigned.values();
        let partitions = owned.chain(self.current.revoking.values());
        let partitions: usize = partitions.map(BTreeMap::len).sum();
        self.id.len() + self.details.bytes() + partitions * PARTITION_BYTES
    }

    /// Updates the counted memory. Call it when the member has changed.
    pub(crate) fn count_memory(&mut self) {
        self.held.set(self.bytes());
    }

    pub(crate) fn is_memory_counted(&self) -> bool {
        self.held.bytes() == self.bytes()
    }
}
