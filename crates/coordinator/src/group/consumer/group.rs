//! The state of a consumer group, with the indexes that keep a heartbeat fast.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::member::{Details, count};
use super::search::Search;
use crate::base::{PartitionIndex, TimestampMs, TopicId};
use crate::group::memory::{CountedBytes, Memory, discount};
use crate::group::modern::{Key, ModernGroup, State};
use crate::group::subscriptions::{Subscriptions, Topics};
use crate::group::timers::{Timer, Timers};
use crate::metadata::ConsumerGroupSettings;

/// The topics that match a pattern.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Resolved {
    pub(crate) topics: Topics,
    /// The version of the cluster's metadata that was searched.
    pub(crate) version: i64,
    pub(crate) at: TimestampMs,
}

pub(crate) type ConsumerGroup = ModernGroup<Consumer>;

#[derive(Debug)]
pub(crate) struct Consumer {
    /// The topics that members name, and those that patterns match.
    pub(crate) subscriptions: Subscriptions,
    /// The patterns of members, each with the number of its members.
    pub(crate) patterns: BTreeMap<Arc<str>, usize>,
    /// The topics that match the patterns.
    pub(crate) resolved: BTreeMap<Arc<str>, Resolved>,
    pub(super) resolved_bytes: CountedBytes,
    /// The assignors that members prefer, each with the number of its members.
    pub(crate) assignors: BTreeMap<Arc<str>, usize>,
    /// The epoch of the member that has a partition.
    pub(super) owners: BTreeMap<(TopicId, PartitionIndex), i32>,
    /// True if the log has a record of the topics, which older releases write. It must be deleted.
    pub(crate) has_topics_record: bool,
    /// The search for topics that match the patterns, if it is under way.
    pub(crate) search: Option<Search>,
    /// The settings, and the version of the cluster's metadata that they and the hash are from.
    pub(crate) settings: Option<(i64, ConsumerGroupSettings)>,
    /// The cluster's metadata has changed since the hash was computed.
    pub(crate) has_old_hash: bool,
}

impl ConsumerGroup {
    pub(crate) fn state(&self) -> State {
        self.progress()
    }

    /// True if a member has this partition, or has not let it go yet.
    pub(crate) fn is_owned(&self, topic: TopicId, partition: PartitionIndex) -> bool {
        self.own.owners.contains_key(&(topic, partition))
    }

    /// Forgets the topics of patterns that no member has any more. The removal of a member does not do that, because a
    /// static member may take its place, also while the log is replayed.
    pub(crate) fn forget_unused_patterns(&mut self) {
        let unused = self
            .own
            .resolved
            .keys()
            .filter(|it| !self.own.patterns.contains_key(*it));
        for pattern in unused.cloned().collect::<Vec<_>>() {
            self.set_resolved(&pattern, None);
        }
    }

    /// Sets the topics that match a pattern.
    pub(crate) fn set_resolved(&mut self, pattern: &Arc<str>, resolved: Option<Resolved>) {
        let before = self.own.resolved.remove(pattern);
        if before.is_none() && resolved.is_none() {
            return;
        }
        let mut bytes = self.own.resolved_bytes.bytes();
        if let Some(mut resolved) = resolved {
            self.own.subscriptions.add(&mut resolved.topics);
            bytes += resolved.topics.bytes();
            self.own.resolved.insert(Arc::clone(pattern), resolved);
        }
        if let Some(before) = before {
            self.own.subscriptions.remove(&before.topics);
            bytes -= before.topics.bytes();
        }
        self.own.resolved_bytes.set(bytes);
        self.unwritten.insert(Key::Pattern(Arc::clone(pattern)));
    }

    /// The topics that a member subscribes to, by name or by its pattern.
    pub(crate) fn topics_of<'a>(
        &'a self,
        details: &'a Details,
    ) -> impl Iterator<Item = &'a Arc<str>> {
        let pattern = details.pattern.as_ref();
        let resolved = pattern.and_then(|pattern| self.own.resolved.get(pattern));
        let by_pattern = resolved.into_iter().flat_map(|it| it.topics.iter());
        let by_pattern = by_pattern.filter(|topic| !details.topics.contains(topic));
        details.topics.iter().chain(by_pattern)
    }

    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.own.subscriptions.contains(topic)
    }

    /// Cancels all timers, because the group is empty or is being removed.
    pub(crate) fn cancel_timers(&mut self, timers: &mut Timers) {
        timers.cancel(&Timer::Patterns(Arc::clone(&self.id)));
        self.own.search = None;
        self.cancel_member_timers(timers);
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
        let matched = self.own.resolved.values().map(|it| &it.topics);
        self.own
            .subscriptions
            .invariants(named.chain(matched.clone()));
        assert_eq!(self.static_members, again.static_members);
        assert_eq!(self.own.patterns, again.own.patterns);
        assert_eq!(self.own.assignors, again.own.assignors);
        assert_eq!(self.own.owners, again.own.owners);
        assert_eq!(
            self.own.resolved_bytes.bytes(),
            matched.map(Topics::bytes).sum::<usize>()
        );
    }

    /// Panics if a partition has two owners, or a member no timer that ends its session. This holds once the group is
    /// loaded.
    pub(crate) fn liveness_invariants(&self, timers: &Timers) {
        let members = self.members.values();
        let owned = members.map(|it| count(&it.current.assigned) + count(&it.current.revoking));
        assert_eq!(owned.sum::<usize>(), self.own.owners.len(), "two owners");
        self.session_invariants(timers);
        assert_eq!(
            timers.is_set(&Timer::Patterns(Arc::clone(&self.id))),
            self.own.search.is_some()
        );
    }
}

pub(super) fn count_one(counts: &mut BTreeMap<Arc<str>, usize>, name: &Arc<str>, is_added: bool) {
    if is_added {
        *counts.entry(Arc::clone(name)).or_default() += 1;
    } else {
        discount(counts, name);
    }
}
