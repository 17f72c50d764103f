//! A member of a streams group: one thread of an application.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::memory::{CountedBytes, Memory};
use crate::group::modern::MemberState;
use crate::group::repeat::Repeat;

/// The memory of a member, without its texts and tasks.
const MEMBER_BYTES: usize = 768;
/// The memory of a member's task. The group's indexes of it count with the targets.
const TASK_BYTES: usize = 64;

/// A partition of a subtopology.
pub type Task = (Arc<str>, i32);

/// How far the state of each task has come in its changelogs, or where these end.
pub type TaskOffsets = BTreeMap<Task, i64>;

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

/// A member's epoch and tasks. This is the content of its second record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Current {
    pub epoch: i32,
    /// The epoch before. A member that missed a response still sends it.
    pub(crate) previous_epoch: i32,
    pub(crate) state: MemberState,
    pub assigned: Owned,
    /// The tasks that the member must revoke.
    pub(crate) revoking: Owned,
}

impl Current {
    /// A member that has just joined.
    pub(crate) fn joining() -> Current {
        Current {
            epoch: 0,
            previous_epoch: 0,
            state: MemberState::Stable,
            assigned: Owned::default(),
            revoking: Owned::default(),
        }
    }

    /// True if the member has all that this target gives it.
    pub(crate) fn is_reconciled_to(&self, target_epoch: i32) -> bool {
        self.state == MemberState::Stable && self.epoch == target_epoch
    }
}

#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) id: Arc<str>,
    pub(crate) details: Details,
    pub(crate) current: Current,
    /// The offsets and the end offsets that it has reported last. No record has them.
    pub(crate) offsets: [TaskOffsets; 2],
    pub(crate) repeat: Repeat,
    held: CountedBytes,
}

impl Member {
    pub(crate) fn new(id: Arc<str>, memory: &Memory) -> Member {
        let mut member = Member {
            id,
            details: Details::default(),
            current: Current::joining(),
            offsets: Default::default(),
            repeat: Repeat::default(),
            held: memory.hold(0),
        };
        member.count_memory();
        member
    }

    pub(crate) fn bytes(&self) -> usize {
        let tasks = self.current.assigned.len() + self.current.revoking.len();
        let offsets: usize = self.offsets.iter().map(offsets_bytes).sum();
        self.id.len() + self.details.bytes() + tasks * TASK_BYTES + offsets
    }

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

    /// Updates the counted memory. Call it when the member has changed.
    pub(crate) fn count_memory(&mut self) {
        self.held.set(self.bytes());
    }

    pub(crate) fn is_memory_counted(&self) -> bool {
        self.held.bytes() == self.bytes()
    }
}
