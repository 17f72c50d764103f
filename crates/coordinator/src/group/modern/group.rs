//! The state of a modern group. Its parts are the values of its records, so every change notes which record must be written.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Current, Key, Member, MemberDetails, Refusal, no_group};
use crate::base::{PartitionIndex, TimestampMs};
use crate::coordinator::AppendId;
use crate::group::classic::group::ClassicGroup;
use crate::group::commit::CommitTopic;
use crate::group::context::Context;
use crate::group::groups::{Group, ListedGroup};
use crate::group::memory::Memory;
use crate::group::story::Cause;
use crate::group::timers::{Timer, Timers};
use crate::metadata::ClusterImage;

/// The epoch of a new group, and of its empty assignment.
pub(crate) const FIRST_EPOCH: i32 = 1;

/// The partitions or the tasks of a member.
pub(super) type Owned<K> = <<K as Kind>::Details as MemberDetails>::Owned;

/// One type of modern group. Its value is the state that only this type has.
pub(crate) trait Kind: Sized {
    /// Kafka's name of the type.
    const NAME: &'static str;
    /// The word for what a member owns.
    const OWNS: &'static str = "partitions";

    type Details: MemberDetails;
    /// What a member should own.
    type Target: Clone + PartialEq;

    fn new(id: &str, memory: &Memory) -> Self;

    /// The group, if it is of this type.
    fn of(group: &mut Group) -> Option<&mut ModernGroup<Self>>;

    fn into_group(group: ModernGroup<Self>) -> Group;

    /// The group in place of a classic group with members.
    fn upgrade(
        new: ModernGroup<Self>,
        _classic: &ClassicGroup,
        _image: &ClusterImage,
    ) -> Result<ModernGroup<Self>, Refusal> {
        Err(no_group(Self::NAME, &new.id, true))
    }

    fn session_timeout_ms(group: &mut ModernGroup<Self>, image: &ClusterImage) -> i32;

    /// Begins the epoch after a member was removed.
    fn on_expelled(group: &mut ModernGroup<Self>, cause: Cause<'_>, cx: &mut Context<'_>);

    /// The epoch at which a member got a partition whose offset it commits.
    fn epoch_of(&self, _: &Owned<Self>, _: &CommitTopic, _: PartitionIndex) -> Option<i32> {
        None
    }

    /// Adds a part of a member to the indexes that keep a heartbeat fast, or removes it.
    fn index_details(&mut self, _: &mut Self::Details, _is_added: bool) {}
    fn index_current(&mut self, _member_id: &Arc<str>, _: &Current<Owned<Self>>, _is_added: bool) {}
    fn index_target(&mut self, _: &Self::Target, _is_added: bool) {}
}

/// The states of a group (Kafka's `ConsumerGroupState` and `StreamsGroupState`). A dead group does not exist.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    Empty,
    /// Topics of a streams group are missing, or have the wrong number of partitions.
    NotReady,
    /// The target assignment is older than the group's members and topics.
    Assigning,
    /// Members are on the way to their target assignments.
    Reconciling,
    Stable,
}

impl State {
    pub(crate) const ALL: [State; 5] = [
        State::Empty,
        State::NotReady,
        State::Assigning,
        State::Reconciling,
        State::Stable,
    ];

    /// Kafka's name for the state.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::NotReady => "NotReady",
            State::Assigning => "Assigning",
            State::Reconciling => "Reconciling",
            State::Stable => "Stable",
        }
    }
}

#[derive(Debug)]
pub(crate) struct ModernGroup<K: Kind> {
    pub(crate) id: Arc<str>,
    /// Grows with each change that needs new targets.
    pub(crate) epoch: i32,
    /// The hash of the group's topics with their partitions.
    pub(crate) metadata_hash: i64,
    pub(crate) members: BTreeMap<Arc<str>, Member<K::Details>>,
    /// The member id of each static member, by its instance id.
    pub(crate) static_members: BTreeMap<Arc<str>, Arc<str>>,
    pub(crate) targets: BTreeMap<Arc<str>, K::Target>,
    /// The group's epoch for which the targets were computed.
    pub(crate) assignment_epoch: i32,
    /// The time when they were computed; 0 if that does not delay the next computation.
    pub(crate) assigned_at: TimestampMs,
    /// The records that differ from the log.
    pub(crate) unwritten: BTreeSet<Key>,
    /// The last append of this group.
    pub(crate) last_append: Option<AppendId>,
    pub(crate) memory: Memory,
    /// The state that only this type of group has.
    pub(crate) own: K,
}

impl<K: Kind> ModernGroup<K> {
    /// A new group on the shard of this memory.
    pub(crate) fn new(id: Arc<str>, memory: &Memory) -> Self {
        let memory = memory.of_new_group();
        ModernGroup {
            own: K::new(&id, &memory),
            id,
            epoch: FIRST_EPOCH,
            metadata_hash: 0,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            targets: BTreeMap::new(),
            assignment_epoch: FIRST_EPOCH,
            assigned_at: TimestampMs(0),
            unwritten: BTreeSet::new(),
            last_append: None,
            memory,
        }
    }

    /// The state that follows from the epochs of the group and its members.
    pub(crate) fn progress(&self) -> State {
        let (epoch, mut members) = (self.assignment_epoch, self.members.values());
        if self.members.is_empty() {
            State::Empty
        } else if self.epoch > epoch {
            State::Assigning
        } else if members.all(|it| it.current.is_reconciled_to(epoch)) {
            State::Stable
        } else {
            State::Reconciling
        }
    }

    pub(crate) fn list(&self, state: State) -> ListedGroup {
        ListedGroup {
            group_id: Arc::clone(&self.id),
            protocol_type: Arc::from(K::NAME),
            state: state.name(),
            group_type: K::NAME,
        }
    }

    pub(crate) fn set_epoch(&mut self, epoch: i32, metadata_hash: i64) {
        self.epoch = epoch;
        self.metadata_hash = metadata_hash;
        self.unwritten.insert(Key::Group);
    }

    pub(crate) fn begin_epoch(&mut self, metadata_hash: i64) {
        self.set_epoch(self.epoch.saturating_add(1), metadata_hash);
    }

    /// True if new targets must wait, because the last ones are younger than the interval.
    pub(crate) fn is_too_early(&self, interval_ms: i32, now: TimestampMs) -> bool {
        // The clock may have been set back since then.
        let age_ms = now.0.saturating_sub(self.assigned_at.0);
        self.assigned_at.0 != 0 && (0..interval_ms.into()).contains(&age_ms)
    }

    /// Sets the targets of the present epoch, in the order of the members.
    pub(crate) fn set_targets(&mut self, targets: Vec<K::Target>, now: TimestampMs) {
        let ids: Vec<Arc<str>> = self.members.keys().cloned().collect();
        for (id, target) in ids.iter().zip(targets) {
            if self.targets.get(id) != Some(&target) {
                self.set_target(id, Some(target));
            }
        }
        self.set_assigned(self.epoch, now);
    }

    /// Sets the epoch and the time of the targets.
    pub(crate) fn set_assigned(&mut self, epoch: i32, at: TimestampMs) {
        self.assignment_epoch = epoch;
        self.assigned_at = at;
        self.unwritten.insert(Key::Targets);
    }

    pub(crate) fn set_target(&mut self, member_id: &Arc<str>, target: Option<K::Target>) {
        let before = match target {
            Some(target) => {
                self.own.index_target(&target, true);
                self.targets.insert(Arc::clone(member_id), target)
            }
            None => self.targets.remove(member_id),
        };
        if let Some(before) = before {
            self.own.index_target(&before, false);
        }
        self.unwritten.insert(Key::Target(Arc::clone(member_id)));
    }

    /// Sets what a member has said about itself. Adds the member if it is new.
    pub(crate) fn set_details(&mut self, member_id: &Arc<str>, mut details: K::Details) {
        // The new details come first, so that what they share with the old ones stays in the indexes.
        self.own.index_details(&mut details, true);
        let member = Member::entry(&mut self.members, member_id, &self.memory);
        let mut before = std::mem::replace(&mut member.details, details);
        self.own.index_details(&mut before, false);
        member.count_memory();
        if let Some(instance_id) = before.instance_id() {
            self.static_members.remove(instance_id);
        }
        if let Some(instance_id) = member.details.instance_id() {
            let id = Arc::clone(member_id);
            self.static_members.insert(Arc::clone(instance_id), id);
        }
        self.unwritten.insert(Key::Details(Arc::clone(member_id)));
    }

    /// Sets the epoch of a member, and what it owns. Adds the member if it is new.
    pub(crate) fn set_current(&mut self, member_id: &Arc<str>, current: Current<Owned<K>>) {
        let member = Member::entry(&mut self.members, member_id, &self.memory);
        self.own.index_current(member_id, &member.current, false);
        self.own.index_current(member_id, &current, true);
        member.current = current;
        member.count_memory();
        self.unwritten.insert(Key::Current(Arc::clone(member_id)));
    }

    /// Removes a member with its target.
    pub(super) fn remove(&mut self, member_id: &Arc<str>) {
        let Some(mut member) = self.members.remove(member_id) else {
            return;
        };
        if let Some(instance_id) = member.details.instance_id() {
            self.static_members.remove(instance_id);
        }
        self.own.index_details(&mut member.details, false);
        self.own.index_current(member_id, &member.current, false);
        self.set_target(member_id, None);
        self.unwritten.insert(Key::Details(Arc::clone(member_id)));
        self.unwritten.insert(Key::Current(Arc::clone(member_id)));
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

    pub(super) fn cancel_timers_of(&self, member_id: &Arc<str>, timers: &mut Timers) {
        timers.cancel(&self.session_timer(member_id));
        timers.cancel(&self.rebalance_timer(member_id));
    }

    pub(crate) fn cancel_member_timers(&self, timers: &mut Timers) {
        for member_id in self.members.keys() {
            self.cancel_timers_of(member_id, timers);
        }
    }

    /// Panics if a member has no timer that ends its session. This holds once the group is loaded.
    pub(crate) fn session_invariants(&self, timers: &Timers) {
        for id in self.members.keys() {
            assert!(timers.is_set(&self.session_timer(id)), "a member for ever");
        }
    }
}
