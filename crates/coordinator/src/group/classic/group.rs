//! The membership of a classic group: its members, its state and its protocol.
//!
//! Each request that changes the state has a file of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use bytes::Bytes;

use super::member::Member;
use super::requests::{JoinGroupResponse, JoinedMember, Protocol, SyncGroupResponse};
use crate::base::{GenerationId, TimestampMs};
use crate::coordinator::{AppendId, Effect, ReplyToken};
use crate::group::memory::{CountedBytes, Memory};
use crate::group::records::{GroupValue, ReplayError, subscribed_topics};
use crate::group::{Effects, Response};
use crate::protocol::ErrorCode;

/// The protocol type of consumers. The coordinator can read the metadata of such members.
pub(crate) const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

/// The states of a classic group. A dead group does not exist.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    /// No members. The group exists because of its offsets.
    Empty,
    /// The group waits for its members to join.
    PreparingRebalance,
    /// The group waits for the leader's assignment.
    CompletingRebalance,
    /// The members have their assignment.
    Stable,
}

impl State {
    pub(crate) const ALL: [State; 4] = [
        State::Empty,
        State::PreparingRebalance,
        State::CompletingRebalance,
        State::Stable,
    ];

    /// Kafka's name for the state.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::PreparingRebalance => "PreparingRebalance",
            State::CompletingRebalance => "CompletingRebalance",
            State::Stable => "Stable",
        }
    }
}

/// The delays before a new group's first rebalance: each new member extends them, up to the
/// rebalance timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InitialDelay {
    /// The current delay.
    pub(crate) delay_ms: i32,
    /// The time that later extensions may still add.
    pub(crate) remaining_ms: i32,
    /// True if a member joined during the delay.
    pub(crate) extended: bool,
}

#[derive(Debug)]
pub(crate) struct ClassicGroup {
    pub(crate) id: Arc<str>,
    pub(crate) state: State,
    /// The time when the group entered its state. `None` if the record has an old version without this time.
    pub(crate) state_timestamp: Option<TimestampMs>,
    pub(crate) protocol_type: Option<Arc<str>>,
    pub(crate) protocol_name: Option<Arc<str>>,
    pub(crate) generation_id: GenerationId,
    pub(crate) leader: Option<Arc<str>>,
    pub(crate) members: BTreeMap<Arc<str>, Member>,
    /// The member id of each static member, by its instance id.
    pub(crate) static_members: BTreeMap<Arc<str>, Arc<str>>,
    /// Member ids whose clients have not joined with them yet.
    pub(crate) pending_joins: BTreeMap<Arc<str>, CountedBytes>,
    /// Members of this generation that have not requested their assignment yet.
    pub(crate) pending_syncs: BTreeSet<Arc<str>>,
    /// The number of members with a parked JoinGroup.
    pub(crate) parked_joins: usize,
    /// The number of members that support each protocol.
    pub(crate) supporters: BTreeMap<Arc<str>, usize>,
    /// The hashes of the topics that the members consume, if their metadata can be read. Names would need ten times as
    /// much memory. If two topics have the same hash, the offsets of one may stay for too long.
    pub(crate) subscribed_topics: Option<BTreeSet<u64>>,
    /// Set before the first rebalance of a group.
    pub(crate) initial_delay: Option<InitialDelay>,
    /// The append in flight with an assignment, and its generation.
    pub(crate) storing: Option<(AppendId, GenerationId)>,
    /// The append in flight that creates the group.
    pub(crate) created_by: Option<AppendId>,
    pub(crate) memory: Memory,
}

fn topic_hash(topic: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    topic.hash(&mut hasher);
    hasher.finish()
}

impl ClassicGroup {
    /// A group without members, on the shard of this memory.
    pub(crate) fn empty(
        id: &str,
        state_timestamp: Option<TimestampMs>,
        memory: &Memory,
    ) -> ClassicGroup {
        ClassicGroup {
            id: Arc::from(id),
            state: State::Empty,
            state_timestamp,
            protocol_type: None,
            protocol_name: None,
            generation_id: GenerationId(0),
            leader: None,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            pending_joins: BTreeMap::new(),
            pending_syncs: BTreeSet::new(),
            parked_joins: 0,
            supporters: BTreeMap::new(),
            subscribed_topics: None,
            initial_delay: None,
            storing: None,
            created_by: None,
            memory: memory.of_new_group(),
        }
    }

    /// A group from its record: stable, or without members.
    pub(crate) fn loaded(
        id: &str,
        value: GroupValue,
        memory: &Memory,
    ) -> Result<ClassicGroup, ReplayError> {
        let mut group = ClassicGroup::empty(id, value.state_timestamp, memory);
        group.generation_id = value.generation_id;
        group.protocol_type = Some(value.protocol_type).filter(|name| !name.is_empty());
        group.protocol_name = value.protocol_name;
        group.leader = value.leader;
        if !value.members.is_empty() {
            let Some(protocol) = group.protocol_name.clone() else {
                return Err(ReplayError::Impossible("members without a protocol"));
            };
            if group.protocol_type.is_none() {
                return Err(ReplayError::Impossible("members without a protocol type"));
            }
            group.state = State::Stable;
            for member in value.members {
                let taken = group.members.contains_key(&member.member_id)
                    || member
                        .group_instance_id
                        .as_ref()
                        .is_some_and(|id| group.static_members.contains_key(id));
                if taken {
                    return Err(ReplayError::Impossible("a member twice"));
                }
                group.insert(Member::loaded(member, &protocol, &group.memory));
            }
        }
        group.elect_existing_leader();
        group.subscribed_topics = group.read_subscriptions();
        Ok(group)
    }

    /// The record of the group, with these assignments.
    pub(crate) fn as_value(&self, assignment: impl Fn(&Member) -> Bytes) -> GroupValue {
        let protocol = self.protocol_name.as_deref();
        GroupValue {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation_id: self.generation_id,
            protocol_name: self.protocol_name.clone(),
            leader: self.leader.clone(),
            state_timestamp: self.state_timestamp,
            members: self
                .members
                .values()
                .map(|member| member.as_value(protocol, assignment(member)))
                .collect(),
        }
    }

    pub(crate) fn transition(&mut self, state: State, at: TimestampMs) {
        self.state = state;
        self.state_timestamp = Some(at);
    }

    pub(crate) fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_deref() == Some(member_id)
    }

    /// True if a member with these protocols may join. It must share one with all other members.
    pub(crate) fn supports(&self, protocol_type: &str, protocols: &[Protocol]) -> bool {
        match self.state {
            State::Empty => !protocol_type.is_empty() && !protocols.is_empty(),
            _ => {
                self.protocol_type.as_deref() == Some(protocol_type)
                    && protocols.iter().any(|protocol| {
                        self.supporters.get(&protocol.name).copied().unwrap_or(0)
                            == self.members.len()
                    })
            }
        }
    }

    /// Checks that the sender is the member that it claims to be. A sender with an instance id but no member id has
    /// lost its id and must join again. librdkafka does this after the broker was silent for a whole session. Kafka
    /// fences such a client, which ends it permanently.
    pub(crate) fn validate(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
    ) -> Result<(), ErrorCode> {
        if let Some(instance_id) = instance_id {
            match self.static_members.get(instance_id) {
                _ if member_id.is_empty() => return Err(ErrorCode::UnknownMemberId),
                None => return Err(ErrorCode::UnknownMemberId),
                Some(known) if &**known != member_id => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }
        match self.members.contains_key(member_id) {
            true => Ok(()),
            false => Err(ErrorCode::UnknownMemberId),
        }
    }

    /// Adds a member. The first one determines the protocol type and is the leader.
    pub(crate) fn insert(&mut self, mut member: Member) {
        member.count_memory();
        if let Some(instance_id) = &member.instance_id {
            self.static_members
                .insert(Arc::clone(instance_id), Arc::clone(&member.id));
        }
        self.leader.get_or_insert_with(|| Arc::clone(&member.id));
        self.pending_joins.remove(&member.id);
        self.parked_joins += usize::from(member.parked_join.is_some());
        for protocol in &member.protocols {
            let supporters = self.supporters.entry(Arc::clone(&protocol.name));
            *supporters.or_default() += 1;
        }
        let before = self.members.insert(Arc::clone(&member.id), member);
        debug_assert!(before.is_none());
    }

    /// Removes a member, and answers its parked requests. If it was the leader, any other member becomes the leader.
    pub(crate) fn remove(&mut self, member_id: &str, out: &mut Effects) {
        self.complete_join(
            member_id,
            JoinGroupResponse::error("", ErrorCode::UnknownMemberId),
            out,
        );
        self.complete_sync(
            member_id,
            SyncGroupResponse::error(ErrorCode::UnknownMemberId),
            out,
        );
        if let Some(member) = self.members.remove(member_id) {
            self.forget_protocols(&member.protocols);
            if let Some(instance_id) = &member.instance_id {
                self.static_members.remove(instance_id);
            }
        }
        if self.is_leader(member_id) {
            self.leader = None;
            self.elect_existing_leader();
        }
        self.pending_joins.remove(member_id);
        self.pending_syncs.remove(member_id);
    }

    /// Updates a member that joins again, and parks its JoinGroup. If an earlier JoinGroup is already parked, its
    /// client has given up that connection.
    pub(crate) fn update(
        &mut self,
        member_id: &str,
        protocols: Vec<Protocol>,
        rebalance_timeout_ms: i32,
        session_timeout_ms: i32,
        parked_join: Option<ReplyToken>,
        out: &mut Effects,
    ) {
        self.complete_join(
            member_id,
            JoinGroupResponse::error(member_id, ErrorCode::RebalanceInProgress),
            out,
        );
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };
        member.rebalance_timeout_ms = rebalance_timeout_ms;
        member.session_timeout_ms = session_timeout_ms;
        member.parked_join = parked_join;
        self.parked_joins += usize::from(parked_join.is_some());
        for protocol in &protocols {
            let supporters = self.supporters.entry(Arc::clone(&protocol.name));
            *supporters.or_default() += 1;
        }
        let before = std::mem::replace(&mut member.protocols, protocols);
        member.count_memory();
        self.forget_protocols(&before);
    }

    /// Replaces the id of a static member. Waiting requests with the old id are fenced.
    pub(crate) fn replace_static(&mut self, old_id: &str, new_id: &Arc<str>, out: &mut Effects) {
        self.complete_join(
            old_id,
            JoinGroupResponse::error(old_id, ErrorCode::FencedInstanceId),
            out,
        );
        self.complete_sync(
            old_id,
            SyncGroupResponse::error(ErrorCode::FencedInstanceId),
            out,
        );
        let Some(mut member) = self.members.remove(old_id) else {
            return;
        };
        if let Some(instance_id) = &member.instance_id {
            self.static_members
                .insert(Arc::clone(instance_id), Arc::clone(new_id));
        }
        member.id = Arc::clone(new_id);
        member.is_new = false;
        member.count_memory();
        self.members.insert(Arc::clone(new_id), member);
        if self.is_leader(old_id) {
            self.leader = Some(Arc::clone(new_id));
        }
        // If the SyncGroup of the old member is missing, the new member must send it.
        if self.pending_syncs.remove(old_id) {
            self.pending_syncs.insert(Arc::clone(new_id));
        }
    }

    /// Makes sure that the leader is a member that waits for the rebalance. Returns false if no member does.
    pub(crate) fn elect_joined_leader(&mut self) -> bool {
        let has_joined = |member: &&Member| member.parked_join.is_some();
        let leader = self.leader.as_ref().and_then(|id| self.members.get(id));
        if leader.filter(has_joined).is_some() {
            return true;
        }
        match self.members.values().find(has_joined) {
            Some(member) => {
                self.leader = Some(Arc::clone(&member.id));
                true
            }
            None => false,
        }
    }

    fn elect_existing_leader(&mut self) {
        let exists = |id: &Arc<str>| self.members.contains_key(id);
        if self.leader.as_ref().is_none_or(|id| !exists(id)) {
            self.leader = self.members.keys().next().cloned();
        }
    }

    pub(crate) fn has_all_joined(&self) -> bool {
        self.members.len() == self.parked_joins && self.pending_joins.is_empty()
    }

    /// The longest rebalance timeout among the members.
    pub(crate) fn rebalance_timeout_ms(&self) -> i32 {
        let timeouts = self.members.values().map(|m| m.rebalance_timeout_ms);
        timeouts.max().unwrap_or(0).max(0)
    }

    /// Of the protocols that all members know, the one that most members prefer. If several have the same number of
    /// votes, the first by name.
    pub(crate) fn select_protocol(&self) -> Option<Arc<str>> {
        let mut votes = BTreeMap::<&Arc<str>, usize>::new();
        for member in self.members.values() {
            if let Some(choice) = member.vote(&self.supporters, self.members.len()) {
                *votes.entry(choice).or_default() += 1;
            }
        }
        // `max_by_key` returns the last of several equal entries, so reverse the names.
        let chosen = votes.into_iter().rev().max_by_key(|(_, votes)| *votes);
        chosen.map(|(name, _)| Arc::clone(name))
    }

    /// Begins the next generation with the members that have joined.
    pub(crate) fn begin_generation(&mut self, at: TimestampMs) {
        self.generation_id = GenerationId(self.generation_id.get().wrapping_add(1).max(0));
        self.protocol_name = self.select_protocol();
        self.subscribed_topics = self.read_subscriptions();
        self.pending_syncs.clear();
        let state = match self.members.is_empty() {
            true => State::Empty,
            false => State::CompletingRebalance,
        };
        self.initial_delay = None;
        self.transition(state, at);
    }

    /// True if the group may consume the topic. Consumers with unreadable metadata count as subscribed.
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.subscribed_topics {
            Some(topics) => topics.contains(&topic_hash(topic)),
            None => self.is_consumer_group(),
        }
    }

    pub(crate) fn is_consumer_group(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER_PROTOCOL_TYPE)
    }

    pub(crate) fn read_subscriptions(&self) -> Option<BTreeSet<u64>> {
        if !self.is_consumer_group() {
            return None;
        }
        if self.members.is_empty() {
            return Some(BTreeSet::new());
        }
        let protocol = Some(self.protocol_name.as_deref()?);
        let mut all = BTreeSet::new();
        for member in self.members.values() {
            let metadata = member.metadata(protocol);
            all.extend(subscribed_topics(&metadata)?.into_iter().map(topic_hash));
        }
        Some(all)
    }

    fn forget_protocols(&mut self, protocols: &[Protocol]) {
        for protocol in protocols {
            if let Some(supporters) = self.supporters.get_mut(&protocol.name) {
                *supporters -= 1;
                if *supporters == 0 {
                    self.supporters.remove(&protocol.name);
                }
            }
        }
    }

    /// The members, for the response to the leader.
    pub(crate) fn joined_members(&self) -> Vec<JoinedMember> {
        let protocol = self.protocol_name.as_deref();
        let members = self.members.values();
        members.map(|member| member.as_joined(protocol)).collect()
    }

    /// The reply to a JoinGroup of a member of this generation.
    pub(crate) fn join_response(&self, member_id: &Arc<str>) -> JoinGroupResponse {
        JoinGroupResponse {
            error: ErrorCode::None,
            generation_id: self.generation_id,
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol_name.clone(),
            leader: self.leader.clone().unwrap_or_default(),
            skip_assignment: false,
            member_id: Arc::clone(member_id),
            members: match self.is_leader(member_id) {
                true => self.joined_members(),
                false => Vec::new(),
            },
        }
    }

    /// Answers a member's parked JoinGroup, if it has one.
    pub(crate) fn complete_join(
        &mut self,
        member_id: &str,
        response: JoinGroupResponse,
        out: &mut Effects,
    ) {
        let member = self.members.get_mut(member_id);
        if let Some(token) = member.and_then(|member| member.parked_join.take()) {
            self.parked_joins -= 1;
            let response = Response::JoinGroup(response);
            out.push(Effect::reply(token, response));
        }
    }

    /// Answers a member's parked SyncGroup, if it has one.
    pub(crate) fn complete_sync(
        &mut self,
        member_id: &str,
        response: SyncGroupResponse,
        out: &mut Effects,
    ) -> bool {
        let member = self.members.get_mut(member_id);
        let Some(token) = member.and_then(|member| member.parked_sync.take()) else {
            return false;
        };
        let response = Response::SyncGroup(response);
        out.push(Effect::reply(token, response));
        true
    }

    /// Answers all parked requests with an error, because the group is removed.
    pub(crate) fn fail_parked(&mut self, error: ErrorCode, out: &mut Effects) {
        let ids: Vec<_> = self.members.keys().cloned().collect();
        for id in ids {
            self.complete_join(&id, JoinGroupResponse::error(&id, error), out);
            self.complete_sync(&id, SyncGroupResponse::error(error), out);
        }
    }

    /// Panics unless the group is consistent with itself.
    pub(crate) fn invariants(&self) {
        let members = self.members.len();
        let parked = |member: &&Member| member.parked_join.is_some();
        assert_eq!(
            self.parked_joins,
            self.members.values().filter(parked).count()
        );
        let with_instance = self.members.values().filter(|m| m.instance_id.is_some());
        assert_eq!(self.static_members.len(), with_instance.count());
        for (instance_id, id) in &self.static_members {
            assert_eq!(self.members[id].instance_id.as_ref(), Some(instance_id));
        }
        for (id, member) in &self.members {
            assert_eq!(*id, member.id);
            assert!(!self.pending_joins.contains_key(id));
            assert!(member.is_memory_counted());
            let may_wait_for_sync = self.state == State::CompletingRebalance;
            assert!(member.parked_sync.is_none() || may_wait_for_sync);
        }
        match &self.leader {
            Some(leader) => assert!(self.members.contains_key(leader)),
            None => assert_eq!(members, 0),
        }
        for id in &self.pending_syncs {
            assert!(self.members.contains_key(id));
        }
        match self.state {
            State::Empty => assert_eq!(members, 0),
            State::PreparingRebalance => assert!(self.pending_syncs.is_empty()),
            State::CompletingRebalance | State::Stable => assert!(members > 0),
        }
        if members > 0 {
            assert!(self.protocol_type.is_some());
            assert!(self.select_protocol().is_some(), "no common protocol");
        }
        assert!(self.initial_delay.is_none() || self.state == State::PreparingRebalance);
    }
}
