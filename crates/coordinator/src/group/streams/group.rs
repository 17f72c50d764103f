//! The state of a streams group, with the indexes that keep a heartbeat fast. Every change also notes which record must be
//! written.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use super::description::Description;
use super::member::{Current, Details, Member, Owned, Target, Task};
use super::topology::{Configured, Topology};
use crate::base::TimestampMs;
use crate::coordinator::AppendId;
use crate::group::memory::{CountedBytes, Memory};
use crate::group::modern::Key;
use crate::group::timers::{Timer, Timers};
use crate::metadata::StreamsGroupSettings;

/// The epoch of a new group, and of its empty assignment.
const FIRST_EPOCH: i32 = 1;
/// No topology.
pub(crate) const NO_TOPOLOGY: i32 = -1;

/// The states of a streams group (Kafka's `StreamsGroupState`). A dead group does not exist.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    Empty,
    /// Topics are missing, or have the wrong number of partitions.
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

/// The epoch of a group with all that its first record has.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Edition {
    /// Grows with each change of the members, the topology or the topics.
    pub(crate) epoch: i32,
    /// The hash of all topics of the application with their partitions.
    pub(crate) metadata_hash: i64,
    /// The epoch of the topology if all its topics exist, otherwise -1.
    pub(crate) validated_topology: i32,
    /// The settings of the last assignment.
    pub(crate) configs: BTreeMap<String, String>,
    /// The topologies whose descriptions a plugin of Kafka has stored or refused. They are kept for Kafka.
    pub(crate) descriptions: [i32; 2],
}

/// The memory of a task in a target, and in the group's indexes once its member has it.
pub(super) const TARGET_TASK_BYTES: usize = 320;

fn target_bytes(target: &Target) -> usize {
    (target.active.len() + target.standby.len()) * TARGET_TASK_BYTES
}

#[derive(Debug)]
pub(crate) struct StreamsGroup {
    pub(crate) id: Arc<str>,
    pub(crate) edition: Edition,
    pub(crate) topology: Option<Topology>,
    topology_bytes: CountedBytes,
    /// The subtopology that reads each topic.
    readers: BTreeMap<Arc<str>, Arc<str>>,
    pub(super) description: Description,
    /// The topology with the topics that exist.
    pub(crate) configured: Option<Rc<Configured>>,
    pub(crate) members: BTreeMap<Arc<str>, Member>,
    /// The member id of each static member, by its instance id.
    pub(crate) static_members: BTreeMap<Arc<str>, Arc<str>>,
    /// The tasks that each member should have.
    pub(crate) targets: BTreeMap<Arc<str>, Target>,
    pub(super) target_bytes: CountedBytes,
    /// The group's epoch for which the targets were computed.
    pub(crate) assignment_epoch: i32,
    /// The time when they were computed; 0 if that does not delay the next computation.
    pub(crate) assigned_at: TimestampMs,
    /// The members with each active task.
    active: BTreeMap<Task, BTreeSet<Arc<str>>>,
    /// The members with each standby task.
    standby: BTreeMap<Task, BTreeSet<Arc<str>>>,
    /// Grows with each change of the members' addresses and their tasks.
    pub(crate) endpoint_epoch: i32,
    /// The member that has asked the application to stop.
    pub(crate) shut_down_by: Option<Arc<str>>,
    /// The settings, and the version of the cluster's metadata that they are from.
    pub(crate) settings: Option<(i64, StreamsGroupSettings)>,
    /// The records that differ from the log.
    pub(crate) unwritten: BTreeSet<Key>,
    /// The last append of this group.
    pub(crate) last_append: Option<AppendId>,
    pub(crate) memory: Memory,
}

impl StreamsGroup {
    /// A new group on the shard of this memory.
    pub(crate) fn new(id: Arc<str>, memory: &Memory) -> StreamsGroup {
        let memory = memory.of_new_group();
        StreamsGroup {
            id,
            edition: Edition {
                epoch: FIRST_EPOCH,
                metadata_hash: 0,
                validated_topology: NO_TOPOLOGY,
                configs: BTreeMap::new(),
                descriptions: [NO_TOPOLOGY; 2],
            },
            topology: None,
            topology_bytes: memory.hold(0),
            readers: BTreeMap::new(),
            description: Description::Missing,
            configured: None,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            targets: BTreeMap::new(),
            target_bytes: memory.hold(0),
            assignment_epoch: FIRST_EPOCH,
            assigned_at: TimestampMs(0),
            active: BTreeMap::new(),
            standby: BTreeMap::new(),
            endpoint_epoch: 0,
            shut_down_by: None,
            settings: None,
            unwritten: BTreeSet::new(),
            last_append: None,
            memory,
        }
    }

    pub(crate) fn state(&self) -> State {
        let topology = self.topology.as_ref().map(|topology| topology.epoch);
        let epoch = self.assignment_epoch;
        let is_there = |member: &Member| member.current.is_reconciled_to(epoch);
        if self.members.is_empty() {
            State::Empty
        } else if topology != Some(self.edition.validated_topology) {
            State::NotReady
        } else if self.edition.epoch > epoch {
            State::Assigning
        } else if self.members.values().all(is_there) {
            State::Stable
        } else {
            State::Reconciling
        }
    }

    pub(crate) fn set_edition(&mut self, edition: Edition) {
        self.edition = edition;
        self.unwritten.insert(Key::Group);
    }

    pub(crate) fn set_topology(&mut self, topology: Option<Topology>) {
        let new = topology.as_ref();
        self.topology_bytes.set(new.map_or(0, Topology::bytes));
        self.readers = new.map(Topology::readers).unwrap_or_default();
        self.topology = topology;
        self.description = Description::Missing;
        self.configured = None;
        self.unwritten.insert(Key::Topics);
    }

    /// Sets the time and the epoch of the targets.
    pub(crate) fn set_assigned(&mut self, epoch: i32, at: TimestampMs) {
        self.assignment_epoch = epoch;
        self.assigned_at = at;
        self.unwritten.insert(Key::Targets);
    }

    pub(crate) fn set_target(&mut self, member_id: &Arc<str>, target: Option<Target>) {
        let bytes = self.target_bytes.bytes() + target.as_ref().map_or(0, target_bytes);
        let before = match target {
            Some(target) => self.targets.insert(Arc::clone(member_id), target),
            None => self.targets.remove(member_id),
        };
        self.target_bytes
            .set(bytes - before.as_ref().map_or(0, target_bytes));
        self.unwritten.insert(Key::Target(Arc::clone(member_id)));
    }

    /// Sets what a member has said about itself. Adds the member if it is new.
    pub(crate) fn set_details(&mut self, member_id: &Arc<str>, details: Details) {
        let memory = &self.memory;
        let member = self.members.entry(Arc::clone(member_id));
        let member = member.or_insert_with_key(|id| Member::new(Arc::clone(id), memory));
        let before = std::mem::replace(&mut member.details, details);
        member.count_memory();
        if let Some(instance_id) = &before.instance_id {
            self.static_members.remove(instance_id);
        }
        if let Some(instance_id) = &member.details.instance_id {
            let id = Arc::clone(member_id);
            self.static_members.insert(Arc::clone(instance_id), id);
        }
        self.unwritten.insert(Key::Details(Arc::clone(member_id)));
    }

    /// Sets the epoch and the tasks of a member. Adds the member if it is new.
    pub(crate) fn set_current(&mut self, member_id: &Arc<str>, current: Current) {
        let memory = &self.memory;
        let member = self.members.entry(Arc::clone(member_id));
        let member = member.or_insert_with_key(|id| Member::new(Arc::clone(id), memory));
        let before = std::mem::replace(&mut member.current, current.clone());
        member.count_memory();
        self.index(member_id, &before, false);
        self.index(member_id, &current, true);
        self.unwritten.insert(Key::Current(Arc::clone(member_id)));
    }

    /// Removes a member with its target.
    pub(crate) fn remove(&mut self, member_id: &Arc<str>) {
        let Some(member) = self.members.remove(member_id) else {
            return;
        };
        if let Some(instance_id) = &member.details.instance_id {
            self.static_members.remove(instance_id);
        }
        self.index(member_id, &member.current, false);
        self.set_target(member_id, None);
        let id = || Arc::clone(member_id);
        self.unwritten
            .extend([Key::Details(id()), Key::Current(id())]);
    }

    fn index(&mut self, member_id: &Arc<str>, current: &Current, is_added: bool) {
        let set = |index: &mut BTreeMap<Task, BTreeSet<Arc<str>>>, task: &Task| {
            let members = index.entry(task.clone()).or_default();
            match is_added {
                true => members.insert(Arc::clone(member_id)),
                false => members.remove(member_id),
            };
            if members.is_empty() {
                index.remove(task);
            }
        };
        for owned in [&current.assigned, &current.revoking] {
            owned
                .active
                .keys()
                .for_each(|task| set(&mut self.active, task));
            owned
                .standby
                .iter()
                .for_each(|task| set(&mut self.standby, task));
        }
    }

    /// True if a member runs this task, or has not let it go yet.
    pub(crate) fn is_active(&self, task: &Task) -> bool {
        self.active.contains_key(task)
    }

    /// True if another member of this process has the task, in any role. Its state directory then has a lock on it.
    pub(crate) fn is_in_process(&self, task: &Task, member: &Member) -> bool {
        let of = |index: &BTreeMap<Task, BTreeSet<Arc<str>>>| {
            let mut members = index.get(task).into_iter().flatten();
            members.any(|id| {
                let other = self.members.get(id).filter(|_| *id != member.id);
                other.is_some_and(|it| it.details.process_id == member.details.process_id)
            })
        };
        of(&self.active) || of(&self.standby)
    }

    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        !self.members.is_empty() && self.readers.contains_key(topic)
    }

    /// The epoch at which a member got the task that reads this partition. Standby tasks read no partitions.
    pub(crate) fn task_epoch(&self, owned: &Owned, topic: &str, partition: i32) -> Option<i32> {
        let id = self.readers.get(topic)?;
        owned.active.get(&(Arc::clone(id), partition)).copied()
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
    pub(crate) fn cancel_timers(&self, timers: &mut Timers) {
        timers.cancel(&Timer::Join(Arc::clone(&self.id)));
        for member_id in self.members.keys() {
            self.cancel_timers_of(member_id, timers);
        }
    }

    /// Panics unless the indexes agree with the members.
    pub(crate) fn invariants(&self) {
        let mut again = StreamsGroup::new(Arc::clone(&self.id), &Memory::default());
        for (id, member) in &self.members {
            assert_eq!(*id, member.id);
            assert!(member.is_memory_counted());
            again.set_details(id, member.details.clone());
            again.set_current(id, member.current.clone());
        }
        assert_eq!(self.static_members, again.static_members);
        assert_eq!(self.active, again.active);
        assert_eq!(self.standby, again.standby);
        let targets: usize = self.targets.values().map(target_bytes).sum();
        assert_eq!(self.target_bytes.bytes(), targets);
    }

    /// Panics if a task has two active members, or a member no timer that ends its session. This holds once the group is
    /// loaded.
    pub(crate) fn liveness_invariants(&self, timers: &Timers) {
        assert!(self.active.values().all(|members| members.len() == 1));
        for id in self.members.keys() {
            assert!(timers.is_set(&self.session_timer(id)), "a member for ever");
        }
    }
}
