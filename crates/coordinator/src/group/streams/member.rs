//! A member of a streams group: one thread of an application.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::memory::Memory;
use crate::group::modern::{self, MemberDetails};

/// The memory of a member, without its texts and tasks.
const MEMBER_BYTES: usize = 768;
/// The memory of a member's task. The group's indexes of it count with the targets.
const TASK_BYTES: usize = 64;

/// A partition of a subtopology.
pub(crate) type Task = (Arc<str>, i32);

/// How far the state of each task has come in its changelogs, or where these end.
pub(crate) type TaskOffsets = BTreeMap<Task, i64>;

pub(crate) fn offsets_bytes(offsets: &TaskOffsets) -> usize {
    offsets.keys().map(|(id, _)| TASK_BYTES + id.len()).sum()
}

/// The tasks that a member should have.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Target {
    pub active: BTreeSet<Task>,
    pub standby: BTreeSet<Task>,
}

/// Tasks of a member. Active ones have the member's epoch when it got them.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Owned {
    pub active: BTreeMap<Task, i32>,
    pub standby: BTreeSet<Task>,
}

impl Owned {
    pub(crate) fn is_empty(&self) -> bool {
        self.active.is_empty() && self.standby.is_empty()
    }

    pub fn len(&self) -> usize {
        self.active.len() + self.standby.len()
    }

    /// True if it has all of these active tasks and standby tasks.
    pub(crate) fn includes(&self, [active, standby]: &[Vec<Task>; 2]) -> bool {
        active.iter().all(|task| self.active.contains_key(task))
            && standby.iter().all(|task| self.standby.contains(task))
    }
}

pub(crate) type Member = modern::Member<Details>;
pub(crate) type Current = modern::Current<Owned>;

/// The metadata that a member has sent. This is the content of its first record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Details {
    pub instance_id: Option<Arc<str>>,
    pub rack_id: Option<Arc<str>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    pub(crate) rebalance_timeout_ms: i32,
    pub topology_epoch: i32,
    /// The process that the member belongs to. Members of a process share their state directory.
    pub process_id: Arc<str>,
    /// The address of the application for interactive queries.
    pub endpoint: Option<(Arc<str>, u16)>,
    pub tags: BTreeMap<Arc<str>, Arc<str>>,
}

impl Default for Details {
    fn default() -> Details {
        Details {
            instance_id: None,
            rack_id: None,
            client_id: Arc::from(""),
            client_host: Arc::from(""),
            rebalance_timeout_ms: -1,
            topology_epoch: -1,
            process_id: Arc::from(""),
            endpoint: None,
            tags: BTreeMap::new(),
        }
    }
}

impl Details {
    /// The memory that a member with these details needs, without its tasks.
    pub fn bytes(&self) -> usize {
        let optional = [&self.instance_id, &self.rack_id];
        let optional = optional.into_iter().flatten().map(|text| text.len());
        let tags = self
            .tags
            .iter()
            .map(|(key, value)| 64 + key.len() + value.len());
        let host = self.endpoint.as_ref().map_or(0, |(host, _)| host.len());
        let texts = self.client_id.len() + self.process_id.len() + host;
        MEMBER_BYTES + texts + optional.sum::<usize>() + tags.sum::<usize>()
    }
}

impl MemberDetails for Details {
    type Owned = Owned;
    /// The offsets and the end offsets.
    type Offsets = [TaskOffsets; 2];
    const NO_EPOCH: i32 = 0;

    fn instance_id(&self) -> Option<&Arc<str>> {
        self.instance_id.as_ref()
    }

    fn client_id(&self) -> &Arc<str> {
        &self.client_id
    }

    fn rebalance_timeout_ms(&self) -> i32 {
        self.rebalance_timeout_ms
    }

    fn member_bytes(member: &Member) -> usize {
        let tasks = member.current.assigned.len() + member.current.revoking.len();
        let offsets: usize = member.offsets.iter().map(offsets_bytes).sum();
        member.id.len() + member.details.bytes() + tasks * TASK_BYTES + offsets
    }

    fn reset_epochs(owned: &mut Owned) {
        owned.active.values_mut().for_each(|epoch| *epoch = 0);
    }
}

impl Member {
    /// Keeps the reported offsets, if the group has memory to spare. They are only for tools.
    pub(crate) fn note_offsets(&mut self, reported: [Option<TaskOffsets>; 2], memory: &Memory) {
        for (kind, reported) in reported.into_iter().enumerate() {
            if let Some(reported) = reported {
                self.offsets[kind].clear();
                self.count_memory();
                if memory.has_spare(offsets_bytes(&reported)) {
                    self.offsets[kind] = reported;
                    self.count_memory();
                }
            }
        }
    }
}
