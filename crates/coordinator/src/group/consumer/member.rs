//! A member of a consumer group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::base::{PartitionIndex, TopicId};
use crate::group::Protocol;
use crate::group::modern::{self, MemberDetails};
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

pub(crate) type Member = modern::Member<Details>;
pub(crate) type Current = modern::Current<Owned>;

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

impl MemberDetails for Details {
    type Owned = Owned;
    type Offsets = ();
    const NO_EPOCH: i32 = -1;

    fn instance_id(&self) -> Option<&Arc<str>> {
        self.instance_id.as_ref()
    }

    fn client_id(&self) -> &Arc<str> {
        &self.client_id
    }

    fn rebalance_timeout_ms(&self) -> i32 {
        self.rebalance_timeout_ms
    }

    fn classic_session_timeout_ms(&self) -> Option<i32> {
        self.classic.as_ref().map(|it| it.session_timeout_ms)
    }

    fn member_bytes(member: &Member) -> usize {
        let partitions = count(&member.current.assigned) + count(&member.current.revoking);
        member.id.len() + member.details.bytes() + partitions * PARTITION_BYTES
    }

    fn reset_epochs(owned: &mut Owned) {
        let epochs = owned.values_mut().flat_map(BTreeMap::values_mut);
        epochs.for_each(|epoch| *epoch = 0);
    }
}

pub(super) fn count(owned: &Owned) -> usize {
    owned.values().map(BTreeMap::len).sum()
}

pub(crate) fn without_epochs(owned: &Owned) -> Assignment {
    let topics = owned.iter();
    topics
        .map(|(topic, partitions)| (*topic, partitions.keys().copied().collect()))
        .collect()
}
