//! The share-partitions of a group. Their state is at other coordinators, so a change takes three steps: the group records its
//! intention, the driver calls the share coordinators, and the group records the result.
//!
//! A topic has one change at a time. Otherwise a deletion could overtake an initialization, and members would get a partition
//! without state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::base::{MonoMs, Offset, PartitionIndex, TopicId, TopicPartition};
use crate::group::consumer::member::Assignment;
use crate::metadata::{ClusterImage, Topic};
use crate::share_state::{NO_START_OFFSET, Operation, stored_bytes};

/// The memory of a topic in one index, without its name and its partitions.
const TOPIC_BYTES: usize = 96;
const PARTITION_BYTES: usize = 8;
/// The same in the record.
const TOPIC_RECORD_BYTES: usize = 22;
const PARTITION_RECORD_BYTES: usize = 4;

/// The bytes of share-partitions in memory, and in the one record that has them all.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Size {
    memory: usize,
    pub(super) record: usize,
    partitions: usize,
}

impl Size {
    /// The size of a topic in one list.
    pub(super) fn of(topic: &str, partitions: usize) -> Size {
        Size {
            memory: 2 * TOPIC_BYTES + topic.len() + partitions * PARTITION_BYTES,
            record: TOPIC_RECORD_BYTES + topic.len() + partitions * PARTITION_RECORD_BYTES,
            partitions,
        }
    }

    /// The memory that counts for the group, including that of the share coordinators. Those of other brokers do not learn the
    /// principal, so only this count keeps one with many groups from filling them.
    pub(super) fn memory(self, group: &str) -> usize {
        self.memory + self.partitions * stored_bytes(group)
    }

    pub(super) fn plus(self, other: Size) -> Size {
        Size {
            memory: self.memory + other.memory,
            record: self.record + other.record,
            partitions: self.partitions + other.partitions,
        }
    }
}

/// Operations of one kind that the driver must carry out, and then report with [`ShareWorkDone`](crate::group::ShareWorkDone).
pub type ShareWork = Vec<(TopicPartition, Operation)>;

#[derive(Default, Debug)]
pub(crate) struct Partitions {
    /// The share-partitions that may exist, because their initialization has begun.
    pub(crate) initializing: Assignment,
    pub(crate) initialized: Assignment,
    /// The topics that may still have share-partitions, because their deletion has not ended.
    pub(crate) deleting: BTreeSet<TopicId>,
    /// The names of all these topics.
    pub(crate) names: BTreeMap<TopicId, Arc<str>>,
    /// The topics with a change under way, and the time when it counts as abandoned.
    pub(crate) busy: BTreeMap<TopicId, MonoMs>,
}

impl Partitions {
    pub(crate) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    pub(super) fn size(&self) -> Size {
        let lists = self.initializing.iter().chain(&self.initialized);
        let lists = lists.map(|(topic, partitions)| (topic, partitions.len()));
        let topics = lists.chain(self.deleting.iter().map(|topic| (topic, 0)));
        let name = |topic: &TopicId| self.names.get(topic).map_or("", |name| &**name);
        let sizes = topics.map(|(topic, partitions)| Size::of(name(topic), partitions));
        sizes.fold(Size::default(), Size::plus)
    }

    /// The partitions of a topic that need a share-partition, with their start. Partitions that were added to a known topic are
    /// read from their beginning.
    pub(super) fn missing(&self, topic: &Topic) -> Vec<(PartitionIndex, Offset)> {
        let known = self.initialized.get(&topic.id);
        if known.is_some_and(|it| it.len() == topic.partitions.len()) {
            return Vec::new();
        }
        let start = known.map_or(NO_START_OFFSET, |_| Offset::ZERO);
        let missing = indexes(topic).filter(|index| known.is_none_or(|it| !it.contains(index)));
        missing.map(|index| (index, start)).collect()
    }

    pub(super) fn initialize(
        &mut self,
        topic: &Topic,
        starts: &[(PartitionIndex, Offset)],
        state_epoch: i32,
        until: MonoMs,
        work: &mut ShareWork,
    ) {
        for &(partition, start_offset) in starts {
            self.initializing
                .entry(topic.id)
                .or_default()
                .insert(partition);
            let operation = Operation::Initialize {
                state_epoch,
                start_offset,
            };
            let topic = topic.id;
            work.push((TopicPartition { topic, partition }, operation));
        }
        self.deleting.remove(&topic.id);
        self.names.insert(topic.id, Arc::clone(&topic.name));
        self.busy.insert(topic.id, until);
    }

    pub(super) fn delete(&mut self, topic: &Topic, until: MonoMs, work: &mut ShareWork) {
        let topic_id = topic.id;
        self.initializing.remove(&topic_id);
        self.initialized.remove(&topic_id);
        self.deleting.insert(topic_id);
        self.busy.insert(topic_id, until);
        work.extend(indexes(topic).map(|partition| {
            let topic = topic_id;
            (TopicPartition { topic, partition }, Operation::Delete)
        }));
    }

    /// Records the result of some work: true for each operation that has succeeded.
    pub(super) fn finish(&mut self, work: &[(TopicPartition, Operation)], succeeded: &[bool]) {
        let results = || work.iter().zip(succeeded);
        let failed = results().filter(|(_, succeeded)| !**succeeded);
        let failed: BTreeSet<TopicId> = failed.map(|((it, _), _)| it.topic).collect();
        for ((TopicPartition { topic, partition }, operation), succeeded) in results() {
            self.busy.remove(topic);
            let is_whole = !failed.contains(topic);
            match operation {
                // A new topic counts only as a whole. Its other partitions would else be taken for added ones.
                Operation::Initialize { start_offset, .. }
                    if is_whole || (*succeeded && *start_offset != NO_START_OFFSET) =>
                {
                    self.set_initialized(*topic, *partition);
                }
                Operation::Delete if is_whole && self.deleting.remove(topic) => {
                    self.names.remove(topic);
                }
                _ => {}
            }
        }
    }

    fn set_initialized(&mut self, topic: TopicId, partition: PartitionIndex) {
        let Some(initializing) = self.initializing.get_mut(&topic) else {
            return;
        };
        if initializing.remove(&partition) {
            self.initialized.entry(topic).or_default().insert(partition);
        }
        if initializing.is_empty() {
            self.initializing.remove(&topic);
        }
    }

    /// Forgets topics that were deleted. The share coordinators drop their state, too. Returns true if there were any.
    pub(super) fn forget_deleted(&mut self, image: &ClusterImage) -> bool {
        let is_gone = |id: &TopicId, _: &mut Arc<str>| image.was_deleted(*id);
        let gone: Vec<_> = self.names.extract_if(.., is_gone).collect();
        for (topic, _) in &gone {
            self.initializing.remove(topic);
            self.initialized.remove(topic);
            self.deleting.remove(topic);
            self.busy.remove(topic);
        }
        !gone.is_empty()
    }
}

fn indexes(topic: &Topic) -> impl Iterator<Item = PartitionIndex> + use<> {
    (0..).map(PartitionIndex).take(topic.partitions.len())
}
