//! The state of a streams group, with the indexes that keep a heartbeat fast.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use super::description::Description;
use super::member::{Current, Details, Member, Owned, Target, Task};
use super::topology::{Configured, Topology};
use crate::base::PartitionIndex;
use crate::group::commit::CommitTopic;
use crate::group::context::Context;
use crate::group::groups::Group;
use crate::group::memory::{CountedBytes, Memory};
use crate::group::modern::{Key, Kind, ModernGroup, State};
use crate::group::story::Cause;
use crate::group::timers::{Timer, Timers};
use crate::metadata::{ClusterImage, StreamsGroupSettings};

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

fn target_bytes(target: &Target) -> usize {
    (target.active.len() + target.standby.len()) * TARGET_TASK_BYTES
}

pub(crate) type StreamsGroup = ModernGroup<Streams>;

#[derive(Debug)]
pub(crate) struct Streams {
    pub(crate) edition: Edition,
    pub(crate) topology: Option<Topology>,
    topology_bytes: CountedBytes,
    /// The subtopology that reads each topic.
    readers: BTreeMap<Arc<str>, Arc<str>>,
    pub(super) description: Description,
    /// The topology with the topics that exist.
    pub(crate) configured: Option<Rc<Configured>>,
    pub(super) target_bytes: CountedBytes,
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
}

impl Kind for Streams {
    const NAME: &'static str = "streams";
    const OWNS: &'static str = "tasks";

    type Details = Details;
    type Target = Target;

    fn new(_id: &str, memory: &Memory) -> Streams {
        Streams {
            edition: Edition {
                validated_topology: NO_TOPOLOGY,
                configs: BTreeMap::new(),
                descriptions: [NO_TOPOLOGY; 2],
            },
            topology: None,
            topology_bytes: memory.hold(0),
            readers: BTreeMap::new(),
            description: Description::Missing,
            configured: None,
            target_bytes: memory.hold(0),
            active: BTreeMap::new(),
            standby: BTreeMap::new(),
            endpoint_epoch: 0,
            shut_down_by: None,
            settings: None,
        }
    }

    fn of(group: &mut Group) -> Option<&mut StreamsGroup> {
        match group {
            Group::Streams(group) => Some(group),
            _ => None,
        }
    }

    fn into_group(group: StreamsGroup) -> Group {
        Group::Streams(group)
    }

    fn session_timeout_ms(group: &mut StreamsGroup, image: &ClusterImage) -> i32 {
        group.settings(image).session_timeout_ms
    }

    fn on_expelled(group: &mut StreamsGroup, cause: Cause<'_>, cx: &mut Context<'_>) {
        group.update_edition(Some(cause), cx);
        if group.members.is_empty() {
            group.own.shut_down_by = None;
        }
    }

    /// Only active tasks read partitions.
    fn epoch_of(&self, owned: &Owned, topic: &CommitTopic, index: PartitionIndex) -> Option<i32> {
        let id = self.readers.get(&*topic.name)?;
        owned.active.get(&(Arc::clone(id), index.get())).copied()
    }

    fn index_current(&mut self, member_id: &Arc<str>, current: &Current, is_added: bool) {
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
        for Owned { active, standby } in [&current.assigned, &current.revoking] {
            active.keys().for_each(|task| set(&mut self.active, task));
            standby.iter().for_each(|task| set(&mut self.standby, task));
        }
    }

    fn index_target(&mut self, target: &Target, is_added: bool) {
        let (all, its) = (self.target_bytes.bytes(), target_bytes(target));
        let all = if is_added { all + its } else { all - its };
        self.target_bytes.set(all);
    }
}

impl StreamsGroup {
    pub(crate) fn state(&self) -> State {
        let topology = self.own.topology.as_ref().map(|topology| topology.epoch);
        if !self.members.is_empty() && topology != Some(self.own.edition.validated_topology) {
            return State::NotReady;
        }
        self.progress()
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
