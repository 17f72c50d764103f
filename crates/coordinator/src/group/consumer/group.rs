//! The state of a consumer group, with the indexes that keep a heartbeat fast. Every change also notes which record must be
//! written.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::member::{Assignment, Current, Details, Member, Owned};
use super::search::Search;
use crate::base::{PartitionIndex, TimestampMs, TopicId};
use crate::coordinator::AppendId;
use crate::group::memory::{CountedBytes, Memory};
use crate::group::modern::Key;
use crate::group::subscriptions::{Subscriptions, Topics};
use crate::group::timers::{Timer, Timers};
use crate::metadata::ConsumerGroupSettings;

/// The epoch of a new group, and of its empty assignment.
pub(super) const FIRST_EPOCH: i32 = 1;
/// The assignment epoch after the record of it was deleted.
const NO_ASSIGNMENT_EPOCH: i32 = -1;

/// The states of a consumer group (Kafka's `ConsumerGroupState`). A dead group does not exist.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    Empty,
    /// The target assignment is older than the group's members and topics.
    Assigning,
    /// Members are on the way to their target assignments.
    Reconciling,
    Stable,
}

impl State {
    pub(crate) const ALL: [State; 4] = [
        State::Empty,
        State::Assigning,
        State::Reconciling,
        State::Stable,
    ];

    /// Kafka's name for the state.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::Assigning => "Assigning",
            State::Reconciling => "Reconciling",
            State::Stable => "Stable",
        }
    }
}

/// The topics that match a pattern.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Resolved {
    pub(crate) topics: Topics,
    /// The version of the cluster's metadata that was searched.
    pub(crate) version: i64,
    pub(crate) at: TimestampMs,
}

#[derive(Debug)]
pub(crate) struct ConsumerGroup {
    pub(crate) id: Arc<str>,
    /// Grows with each change of the members, their subscriptions or their topics.
    pub(crate) epoch: i32,
    /// The hash of all subscribed topics with their partitions.
    pub(crate) metadata_hash: i64,
    pub(crate) members: BTreeMap<Arc<str>, Member>,
    /// The member id of each static member, by its instance id.
    pub(crate) static_members: BTreeMap<Arc<str>, Arc<str>>,
    /// The partitions that each member should have.
    pub(crate) targets: BTreeMap<Arc<str>, Assignment>,
    /// The group's epoch for which the targets were computed.
    pub(crate) assignment_epoch: i32,
    /// The time when they were computed; 0 if that does not delay the next computation.
    pub(crate) assigned_at: TimestampMs,
    /// The topics that members name, and those that patterns match.
    pub(crate) subscriptions: Subscriptions,
    /// The patterns of members, each with the number of its members.
    pub(crate) patterns: BTreeMap<Arc<str>, usize>,
    /// The topics that match the patterns.
    pub(crate) resolved: BTreeMap<Arc<str>, Resolved>,
    resolved_bytes: CountedBytes,
    /// The assignors that members prefer, each with the number of its members.
    pub(crate) assignors: BTreeMap<Arc<str>, usize>,
    /// The epoch of the member that has a partition.
    owners: BTreeMap<(TopicId, PartitionIndex), i32>,
    /// True if the log has a record of the topics, which older releases write. It must be deleted.
    pub(crate) has_topics_record: bool,
    /// The search for topics that match the patterns, if it is under way.
    pub(crate) search: Option<Search>,
    /// The settings, and the version of the cluster's metadata that they and the hash are from.
    pub(crate) settings: Option<(i64, ConsumerGroupSettings)>,
    /// The cluster's metadata has changed since the hash was computed.
    pub(crate) has_old_hash: bool,
    /// The records that differ from the log.
    pub(crate) unwritten: BTreeSet<Key>,
    /// The last append of this group.
    pub(crate) last_append: Option<AppendId>,
    pub(crate) memory: Memory,
}

impl ConsumerGroup {
    /// A new group on the shard of this memory.
    pub(crate) fn new(id: Arc<str>, memory: &Memory) -> ConsumerGroup {
        let memory = memory.of_new_group();
        ConsumerGroup {
            id,
            epoch: FIRST_EPOCH,
            metadata_hash: 0,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            targets: BTreeMap::new(),
            assignment_epoch: FIRST_EPOCH,
            assigned_at: TimestampMs(0),
            subscriptions: Subscriptions::new(&memory),
            patterns: BTreeMap::new(),
            resolved: BTreeMap::new(),
            resolved_bytes: memory.hold(0),
            assignors: BTreeMap::new(),
            owners: BTreeMap::new(),
            has_topics_record: false,
            search: None,
            settings: None,
            has_old_hash: false,
            unwritten: BTreeSet::new(),
            last_append: None,
            memory,
        }
    }

    pub(crate) fn state(&self) -> State {
        let epoch = self.assignment_epoch;
        let is_there = |member: &Member| member.current.is_reconciled_to(epoch);
        if self.members.is_empty() {
            State::Empty
        } else if self.epoch > epoch {
            State::Assigning
        } else if self.members.values().all(is_there) {
            State::Stable
        } else {
            State::Reconciling
        }
    }

    pub(crate) fn set_epoch(&mut self, epoch: i32, metadata_hash: i64) {
        self.epoch = epoch;
        self.metadata_hash = metadata_hash;
        self.unwritten.insert(Key::Group);
    }

    /// Sets the time and the epoch of the targets.
    pub(crate) fn set_assigned(&mut self, epoch: i32, at: TimestampMs) {
        self.assignment_epoch = epoch;
        self.assigned_at = at;
        self.unwritten.insert(Key::Targets);
    }

    /// The log no longer has the epoch of the targets.
    pub(crate) fn forget_assigned(&mut self) {
        self.set_assigned(NO_ASSIGNMENT_EPOCH, TimestampMs(0));
    }

    pub(crate) fn set_target(&mut self, member_id: &Arc<str>, target: Option<Assignment>) {
        match target {
            Some(target) => self.targets.insert(Arc::clone(member_id), target),
            None => self.targets.remove(member_id),
        };
        self.unwritten.insert(Key::Target(Arc::clone(member_id)));
    }

    /// Sets what a member has said about itself. Adds the member if it is new.
    pub(crate) fn set_details(&mut self, member_id: &Arc<str>, mut details: Details) {
        self.subscriptions.add(&mut details.topics);
        let member = self.members.remove(member_id);
        let mut member = member.unwrap_or_else(|| Member::new(Arc::clone(member_id), &self.memory));
        self.count(&details, true);
        let before = std::mem::replace(&mut member.details, details);
        self.subscriptions.remove(&before.topics);
        self.count(&before, false);
        member.count_memory();
        if let Some(instance_id) = &member.details.instance_id {
            let id = Arc::clone(member_id);
            self.static_members.insert(Arc::clone(instance_id), id);
        }
        self.members.insert(Arc::clone(member_id), member);
        self.unwritten.insert(Key::Details(Arc::clone(member_id)));
    }

    /// Sets the epoch and the partitions of a member. Adds the member if it is new.
    pub(crate) fn set_current(&mut self, member_id: &Arc<str>, current: Current) {
        let memory = &self.memory;
        let member = self.members.entry(Arc::clone(member_id));
        let member = member.or_insert_with_key(|id| Member::new(Arc::clone(id), memory));
        let before = std::mem::replace(&mut member.current, current.clone());
        member.count_memory();
        self.release(&before);
        for (topic, partitions) in current.assigned.iter().chain(&current.revoking) {
            for partition in partitions.keys() {
                self.owners.insert((*topic, *partition), current.epoch);
            }
        }
        self.unwritten.insert(Key::Current(Arc::clone(member_id)));
    }

    /// Removes a member with its target.
    pub(crate) fn remove(&mut self, member_id: &Arc<str>) {
        let Some(member) = self.members.remove(member_id) else {
            return;
        };
        self.subscriptions.remove(&member.details.topics);
        self.count(&member.details, false);
        self.release(&member.current);
        self.set_target(member_id, None);
        let id = || Arc::clone(member_id);
        self.unwritten
            .extend([Key::Details(id()), Key::Current(id())]);
    }

    /// Removes the partitions of a member from the index of owners. If another member has a partition already, its
    /// epoch is another one.
    fn release(&mut self, current: &Current) {
        for (topic, partitions) in current.assigned.iter().chain(&current.revoking) {
            for partition in partitions.keys() {
                let place = (*topic, *partition);
                if self.owners.get(&place) == Some(&current.epoch) {
                    self.owners.remove(&place);
                }
            }
        }
    }

    /// True if a member has this partition, or has not let it go yet.
    pub(crate) fn is_owned(&self, topic: TopicId, partition: PartitionIndex) -> bool {
        self.owners.contains_key(&(topic, partition))
    }

    /// Adds a member's details to the indexes, or removes them.
    fn count(&mut self, details: &Details, is_added: bool) {
        if let Some(pattern) = &details.pattern {
            count_one(&mut self.patterns, pattern, is_added);
        }
        if let Some(assignor) = &details.assignor {
            count_one(&mut self.assignors, assignor, is_added);
        }
        if let Some(instance_id) = details.instance_id.as_ref().filter(|_| !is_added) {
            self.static_members.remove(instance_id);
        }
    }

    /// Forgets the topics of patterns that no member has any more. The removal of a member does not do that, because a
    /// static member may take its place, also while the log is replayed.
    pub(crate) fn forget_unused_patterns(&mut self) {
        let unused = self
            .resolved
            .keys()
            .filter(|it| !self.patterns.contains_key(*it));
        for pattern in unused.cloned().collect::<Vec<_>>() {
            self.set_resolved(&pattern, None);
        }
    }

    /// Sets the topics that match a pattern.
    pub(crate) fn set_resolved(&mut self, pattern: &Arc<str>, resolved: Option<Resolved>) {
        let before = self.resolved.remove(pattern);
        if before.is_none() && resolved.is_none() {
            return;
        }
        let mut bytes = self.resolved_bytes.bytes();
        if let Some(mut resolved) = resolved {
            self.subscriptions.add(&mut resolved.topics);
            bytes += resolved.topics.bytes();
            self.resolved.insert(Arc::clone(pattern), resolved);
        }
        if let Some(before) = before {
            self.subscriptions.remove(&before.topics);
            bytes -= before.topics.bytes();
        }
        self.resolved_bytes.set(bytes);
        self.unwritten.insert(Key::Pattern(Arc::clone(pattern)));
    }

    /// The topics that a member subscribes to, by name or by its pattern.
    pub(crate) fn topics_of<'a>(
        &'a self,
        details: &'a Details,
    ) -> impl Iterator<Item = &'a Arc<str>> {
        let pattern = details.pattern.as_ref();
        let resolved = pattern.and_then(|pattern| self.resolved.get(pattern));
        let by_pattern = resolved.into_iter().flat_map(|it| it.topics.iter());
        let by_pattern = by_pattern.filter(|topic| !details.topics.contains(topic));
        details.topics.iter().chain(by_pattern)
    }

    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.subscriptions.contains(topic)
    }

    pub(crate) fn session_timer(&self, member_id: &Arc<str>) -> Timer {
        Timer::Session {
            group: Arc::clone(&self.id),
            member: Arc::clone(member_id),
        }
    }

    pub(crate) fn rebalance_timer(&self, member_id: &Arc<str>) -> Timer {
        Timer::Rebalance {
            group: Arc::clone(&self.id),
            member: Arc::clone(member_id),
        }
    }

    pub(crate) fn cancel_timers_of(&self, member_id: &Arc<str>, timers: &mut Timers) {
        timers.cancel(&self.session_timer(member_id));
        timers.cancel(&self.rebalance_timer(member_id));
    }

    /// Cancels all timers, because the group is being removed.
    pub(crate) fn cancel_timers(&mut self, timers: &mut Timers) {
        timers.cancel(&Timer::Patterns(Arc::clone(&self.id)));
        self.search = None;
        for member_id in self.members.keys() {
            self.cancel_timers_of(member_id, timers);
        }
    }

    /// Panics unless the indexes agree with the members.
    pub(crate) fn invariants(&self) {
        let mut again = ConsumerGroup::new(Arc::clone(&self.id), &Memory::default());
        for (id, member) in &self.members {
            assert_eq!(*id, member.id);
            assert!(member.is_memory_counted());
            let topics = Topics::default();
            again.set_details(
                id,
                Details {
                    topics,
                    ..member.details.clone()
                },
            );
            again.set_current(id, member.current.clone());
        }
        let named = self.members.values().map(|it| &it.details.topics);
        let matched = self.resolved.values().map(|it| &it.topics);
        self.subscriptions.invariants(named.chain(matched.clone()));
        assert_eq!(self.static_members, again.static_members);
        assert_eq!(self.patterns, again.patterns);
        assert_eq!(self.assignors, again.assignors);
        assert_eq!(self.owners, again.owners);
        assert_eq!(
            self.resolved_bytes.bytes(),
            matched.map(Topics::bytes).sum::<usize>()
        );
    }

    /// Panics if a partition has two owners, or a member no timer that ends its session. This holds once the group is
    /// loaded.
    pub(crate) fn liveness_invariants(&self, timers: &Timers) {
        let of = |owned: &Owned| owned.values().map(BTreeMap::len).sum::<usize>();
        let members = self.members.values();
        let owned = members.map(|it| of(&it.current.assigned) + of(&it.current.revoking));
        assert_eq!(owned.sum::<usize>(), self.owners.len(), "two owners");
        for id in self.members.keys() {
            assert!(timers.is_set(&self.session_timer(id)), "a member for ever");
        }
        assert_eq!(
            timers.is_set(&Timer::Patterns(Arc::clone(&self.id))),
            self.search.is_some()
        );
    }
}

fn count_one(counts: &mut BTreeMap<Arc<str>, usize>, name: &Arc<str>, is_added: bool) {
    let count = counts.entry(Arc::clone(name)).or_default();
    *count = match is_added {
        true => *count + 1,
        false => count.saturating_sub(1),
    };
    if *count == 0 {
        counts.remove(name);
    }
}
