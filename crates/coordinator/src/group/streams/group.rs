//! The state of a streams group, with the indexes that keep a heartbeat fast.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::description::Description;
use super::member::{Member, Target, Task};
use super::topology::{Configured, Topology};
use crate::group::memory::{CountedBytes, Memory};
use crate::group::modern::{Key, ModernGroup, State};
use crate::group::timers::{Timer, Timers};
use crate::metadata::StreamsGroupSettings;

/// No topology.
pub(crate) const NO_TOPOLOGY: i32 = -1;

/// The part of a group's first record that follows its epoch and its hash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Edition {
    /// The epoch of the topology if all its topics exist, otherwise -1.
    pub(crate) validated_topology: i32,
    /// The settings of the last assignment.
    pub(crate) configs: BTreeMap<String, String>,
    /// The topologies whose descriptions a plugin of Kafka has stored or refused. They are kept for Kafka.
    pub(crate) descriptions: [i32; 2],
}

/// The memory of a task in a target, and in the group's indexes once its member has it.
pub(super) const TARGET_TASK_BYTES: usize = 320;

pub(super) fn target_bytes(target: &Target) -> usize {
    (target.active.len() + target.standby.len()) * TARGET_TASK_BYTES
}

pub(crate) type StreamsGroup = ModernGroup<Streams>;

#[derive(Debug)]
pub(crate) struct Streams {
    pub(crate) edition: Edition,
    pub(crate) topology: Option<Topology>,
    pub(super) topology_bytes: CountedBytes,
    /// The subtopology that reads each topic.
    pub(super) readers: BTreeMap<Arc<str>, Arc<str>>,
    pub(super) description: Description,
    /// The topology with the topics that exist.
    pub(crate) configured: Option<Arc<Configured>>,
    pub(super) target_bytes: CountedBytes,
    /// The members with each active task.
    pub(super) active: BTreeMap<Task, BTreeSet<Arc<str>>>,
    /// The members with each standby task.
    pub(super) standby: BTreeMap<Task, BTreeSet<Arc<str>>>,
    /// Grows with each change of the members' addresses and their tasks.
    pub(crate) endpoint_epoch: i32,
    /// The member that has asked the application to stop.
    pub(crate) shut_down_by: Option<Arc<str>>,
    /// The settings, and the version of the cluster's metadata that they are from.
    pub(crate) settings: Option<(i64, StreamsGroupSettings)>,
}

impl StreamsGroup {
    pub(crate) fn state(&self) -> State {
        let topology = self.own.topology.as_ref().map(|topology| topology.epoch);
        if !self.members.is_empty() && topology != Some(self.own.edition.validated_topology) {
            return State::NotReady;
        }
        self.progress()
    }

    /// The topology with the topics that exist, if its tasks can be assigned.
    pub(super) fn ready(&self) -> Option<&Configured> {
        let configured = self.own.configured.as_deref();
        configured.filter(|it| it.problem.is_none())
    }

    pub(crate) fn set_topology(&mut self, topology: Option<Topology>) {
        let new = topology.as_ref();
        self.own.topology_bytes.set(new.map_or(0, Topology::bytes));
        self.own.readers = new.map(Topology::readers).unwrap_or_default();
        self.own.topology = topology;
        self.own.description = Description::Missing;
        self.own.configured = None;
        self.unwritten.insert(Key::Topics);
    }

    /// True if a member runs this task, or has not let it go yet.
    pub(crate) fn is_active(&self, task: &Task) -> bool {
        self.own.active.contains_key(task)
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
        of(&self.own.active) || of(&self.own.standby)
    }

    /// The topics that its members read.
    pub(crate) fn source_topics(&self) -> impl Iterator<Item = &str> {
        let topics = self.own.readers.keys().map(|it| &**it);
        topics.filter(|_| !self.members.is_empty())
    }

    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        !self.members.is_empty() && self.own.readers.contains_key(topic)
    }

    /// Cancels all timers, because the group is being removed.
    pub(crate) fn cancel_timers(&self, timers: &mut Timers) {
        timers.cancel(&Timer::Join(Arc::clone(&self.id)));
        self.cancel_member_timers(timers);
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
        assert_eq!(self.own.active, again.own.active);
        assert_eq!(self.own.standby, again.own.standby);
        let targets: usize = self.targets.values().map(target_bytes).sum();
        assert_eq!(self.own.target_bytes.bytes(), targets);
    }

    /// Panics if a task has two active members, or a member no timer that ends its session. This holds once the group is
    /// loaded.
    pub(crate) fn liveness_invariants(&self, timers: &Timers) {
        assert!(self.own.active.values().all(|members| members.len() == 1));
        self.session_invariants(timers);
    }
}
