//! The durable committed offsets, by group, topic and partition.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::commit::OffsetCommit;
use super::memory::Memory;
use super::records::CommittedOffset;
use crate::base::PartitionIndex;
use crate::quota::budget::{Budget, Charge, Payer};

type ByPartition = BTreeMap<PartitionIndex, CommittedOffset>;
type ByTopic = BTreeMap<Arc<str>, ByPartition>;

/// The memory of an offset, without its metadata.
const OFFSET_BYTES: usize = 100;
/// The memory of the first offset that a group commits for a topic: a node of the tree.
const TOPIC_BYTES: usize = 900;
/// The memory of a group's first offset, without the group id: its state and a node of the tree.
const GROUP_BYTES: usize = 1_200;

#[derive(Debug)]
pub(super) struct Offsets {
    groups: BTreeMap<Arc<str>, OfGroup>,
    budget: Budget,
}

#[derive(Debug)]
struct OfGroup {
    topics: ByTopic,
    /// The memory of all of them. It counts for the last client that has added to it.
    charge: Charge,
}

impl Offsets {
    pub(super) fn new(memory: &Memory) -> Offsets {
        Offsets {
            groups: BTreeMap::new(),
            budget: memory.of_offsets().clone(),
        }
    }

    pub(super) fn get(
        &self,
        group: &str,
        topic: &str,
        partition: PartitionIndex,
    ) -> Option<&CommittedOffset> {
        self.groups.get(group)?.topics.get(topic)?.get(&partition)
    }

    /// The memory that a commit needs beyond that of the offsets that it replaces.
    pub(super) fn bytes_for(&self, request: &OffsetCommit) -> usize {
        let group = self.groups.get(request.group_id.as_str());
        let mut bytes = group.map_or(GROUP_BYTES + request.group_id.len(), |_| 0);
        for topic in &request.topics {
            let known = group.and_then(|group| group.topics.get(&*topic.name));
            bytes += known.map_or(TOPIC_BYTES, |_| 0);
            for commit in &topic.partitions {
                let before = known.and_then(|known| known.get(&commit.partition));
                let after = OFFSET_BYTES + commit.metadata.as_ref().map_or(0, String::len);
                bytes += after.saturating_sub(before.map_or(0, offset_bytes));
            }
        }
        bytes
    }

    pub(super) fn insert(
        &mut self,
        group: Arc<str>,
        topic: Arc<str>,
        partition: PartitionIndex,
        offset: CommittedOffset,
        payer: &Payer,
    ) {
        let OfGroup { topics, charge } =
            self.groups.entry(group).or_insert_with_key(|id| OfGroup {
                topics: ByTopic::new(),
                charge: self.budget.charge(payer, GROUP_BYTES + id.len()),
            });
        let mut bytes = charge.bytes() + offset_bytes(&offset);
        let partitions = topics.entry(topic).or_default();
        if partitions.is_empty() {
            bytes += TOPIC_BYTES;
        }
        let before = partitions.insert(partition, offset);
        bytes -= before.as_ref().map_or(0, offset_bytes);
        match bytes > charge.bytes() && payer != charge.payer() {
            true => *charge = self.budget.charge(payer, bytes),
            false => charge.set(bytes),
        }
    }

    pub(super) fn remove(&mut self, group: &str, topic: &str, partition: PartitionIndex) {
        let Some(OfGroup { topics, charge }) = self.groups.get_mut(group) else {
            return;
        };
        let Some(partitions) = topics.get_mut(topic) else {
            return;
        };
        let removed = partitions.remove(&partition);
        let mut bytes = removed.as_ref().map_or(0, offset_bytes);
        if partitions.is_empty() {
            topics.remove(topic);
            bytes += TOPIC_BYTES;
        }
        charge.set(charge.bytes() - bytes);
        if topics.is_empty() {
            self.groups.remove(group);
        }
    }

    pub(super) fn has_group(&self, group: &str) -> bool {
        self.groups.contains_key(group)
    }

    /// The offsets of a group, by topic.
    pub(super) fn of_group(&self, group: &str) -> impl Iterator<Item = (&Arc<str>, &ByPartition)> {
        self.groups.get(group).into_iter().flat_map(|it| &it.topics)
    }

    /// Panics unless the counted memory is correct.
    pub(super) fn invariants(&self) {
        let of_topic = |partitions: &ByPartition| {
            let offsets = partitions.values().map(offset_bytes);
            TOPIC_BYTES + offsets.sum::<usize>()
        };
        for (id, group) in &self.groups {
            let topics: usize = group.topics.values().map(of_topic).sum();
            assert_eq!(group.charge.bytes(), GROUP_BYTES + id.len() + topics);
        }
    }
}

/// Two values are equal if their offsets are equal. The counted memory does not matter.
impl PartialEq for Offsets {
    fn eq(&self, other: &Offsets) -> bool {
        self.groups == other.groups
    }
}

impl PartialEq for OfGroup {
    fn eq(&self, other: &OfGroup) -> bool {
        self.topics == other.topics
    }
}

fn offset_bytes(offset: &CommittedOffset) -> usize {
    OFFSET_BYTES + offset.metadata.len()
}
