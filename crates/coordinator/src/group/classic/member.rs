//! One member of a classic group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::requests::{JoinGroup, JoinedMember, Protocol};
use crate::coordinator::ReplyToken;
use crate::group::memory::{CountedBytes, Memory};
use crate::group::records::MemberValue;

/// The memory of a member, without its names and metadata.
const MEMBER_BYTES: usize = 512;
/// The memory of a member's protocol, without its name and metadata. It includes the group's count of members with that
/// protocol.
const PROTOCOL_BYTES: usize = 150;

#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) id: Arc<str>,
    pub(crate) instance_id: Option<Arc<str>>,
    pub(crate) client_id: Arc<str>,
    pub(crate) client_host: Arc<str>,
    pub(crate) rebalance_timeout_ms: i32,
    pub(crate) session_timeout_ms: i32,
    /// The supported protocols in order of preference. Each name occurs once.
    pub(crate) protocols: Vec<Protocol>,
    pub(crate) assignment: Bytes,
    /// A JoinGroup that waits for the others.
    pub(crate) parked_join: Option<ReplyToken>,
    /// A SyncGroup that waits for the leader.
    pub(crate) parked_sync: Option<ReplyToken>,
    /// True until the member has received its id. Only then may its first JoinGroup time out.
    pub(crate) is_new: bool,
    held: CountedBytes,
}

impl Member {
    pub(crate) fn joining(id: Arc<str>, request: &JoinGroup, memory: &Memory) -> Member {
        Member {
            id,
            instance_id: request.group_instance_id.as_deref().map(Arc::from),
            client_id: Arc::from(&*request.client_id),
            client_host: Arc::from(&*request.client_host),
            rebalance_timeout_ms: request.rebalance_timeout_ms,
            session_timeout_ms: request.session_timeout_ms,
            protocols: request.protocols.clone(),
            assignment: Bytes::new(),
            parked_join: None,
            parked_sync: None,
            is_new: true,
            held: memory.hold(0),
        }
    }

    pub(crate) fn loaded(value: MemberValue, protocol: &Arc<str>, memory: &Memory) -> Member {
        Member {
            id: value.member_id,
            instance_id: value.group_instance_id,
            client_id: value.client_id,
            client_host: value.client_host,
            rebalance_timeout_ms: value.rebalance_timeout_ms,
            session_timeout_ms: value.session_timeout_ms,
            protocols: vec![Protocol {
                name: Arc::clone(protocol),
                metadata: value.subscription,
            }],
            assignment: value.assignment,
            parked_join: None,
            parked_sync: None,
            is_new: false,
            held: memory.hold(0),
        }
    }

    /// Updates the counted memory. Call it when the member has changed.
    pub(crate) fn count_memory(&mut self) {
        self.held.set(self.bytes());
    }

    pub(crate) fn is_memory_counted(&self) -> bool {
        self.held.bytes() == self.bytes()
    }

    pub(crate) fn bytes(&self) -> usize {
        let instance_id = self.instance_id.as_ref().map_or(0, |id| id.len());
        let names = self.id.len() + instance_id + self.client_id.len();
        MEMBER_BYTES + names + protocol_bytes(&self.protocols) + self.assignment.len()
    }

    /// The metadata for a protocol, empty if the member does not know it.
    pub(crate) fn metadata(&self, protocol: Option<&str>) -> Bytes {
        self.protocols
            .iter()
            .find(|known| Some(&*known.name) == protocol)
            .map_or_else(Bytes::new, |known| known.metadata.clone())
    }

    /// True if the member does not have to send heartbeats: it waits for a rebalance, and is not new.
    pub(crate) fn is_excused(&self) -> bool {
        !self.is_new && (self.parked_join.is_some() || self.parked_sync.is_some())
    }

    /// The protocol that the member prefers among those that all support.
    pub(crate) fn vote(
        &self,
        supporters: &BTreeMap<Arc<str>, usize>,
        members: usize,
    ) -> Option<&Arc<str>> {
        self.protocols
            .iter()
            .map(|protocol| &protocol.name)
            .find(|name| supporters.get(*name) == Some(&members))
    }

    pub(crate) fn as_joined(&self, protocol: Option<&str>) -> JoinedMember {
        JoinedMember {
            member_id: Arc::clone(&self.id),
            group_instance_id: self.instance_id.clone(),
            metadata: self.metadata(protocol),
        }
    }

    pub(crate) fn as_value(&self, protocol: Option<&str>, assignment: Bytes) -> MemberValue {
        MemberValue {
            member_id: Arc::clone(&self.id),
            group_instance_id: self.instance_id.clone(),
            client_id: Arc::clone(&self.client_id),
            client_host: Arc::clone(&self.client_host),
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            session_timeout_ms: self.session_timeout_ms,
            subscription: self.metadata(protocol),
            assignment,
        }
    }
}

fn protocol_bytes(protocols: &[Protocol]) -> usize {
    let protocols = protocols.iter();
    protocols
        .map(|protocol| PROTOCOL_BYTES + protocol.name.len() + protocol.metadata.len())
        .sum()
}

/// The memory that a member needs if it joins with this request.
pub(crate) fn joining_bytes(request: &JoinGroup) -> usize {
    let instance_id = request.group_instance_id.as_ref().map_or(0, String::len);
    let names = 2 * (request.client_id.len() + instance_id);
    MEMBER_BYTES + names + protocol_bytes(&request.protocols)
}

/// Removes repeated names of protocols. The first one counts.
pub(crate) fn dedup_protocols(protocols: &mut Vec<Protocol>) {
    let mut seen = BTreeSet::new();
    protocols.retain(|protocol| seen.insert(Arc::clone(&protocol.name)));
}

/// The id of a new member: its instance id or its client's, a dash, and a random UUID.
pub(crate) fn new_member_id(request: &JoinGroup) -> Arc<str> {
    const UUID_CHARS: usize = 36;
    let prefix = match &request.group_instance_id {
        Some(instance_id) => instance_id,
        None => &request.client_id,
    };
    // The id itself must fit into a string on the wire.
    let prefix = &prefix[..prefix.floor_char_boundary(i16::MAX as usize - UUID_CHARS - 1)];
    let hex = format!("{:032x}", u128::from_be_bytes(request.uuid));
    let (a, b, c, d, e) = (
        &hex[..8],
        &hex[8..12],
        &hex[12..16],
        &hex[16..20],
        &hex[20..],
    );
    Arc::from(format!("{prefix}-{a}-{b}-{c}-{d}-{e}"))
}
