//! The evidence that a topic or a replica was deleted on purpose.
//!
//! A topic that an image lacks is not necessarily deleted: the metadata may be older than the data, or belong to another
//! cluster. Only a `RemoveTopicRecord` proves a deletion. Snapshots do not contain these records, so the image remembers those
//! that this process has read.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use crate::base::TopicId;
use crate::limits::DELETED_TOPICS_REMEMBERED;

/// A change that deletes a topic copies only the current generation, so that one is closed at this size.
const GENERATION_IDS: usize = 512;

/// The ids of recently deleted topics.
#[derive(Clone, Default)]
pub(super) struct DeletedTopics {
    current: Arc<BTreeSet<TopicId>>,
    /// The closed generations, oldest first. Each is sorted.
    previous: Arc<VecDeque<Arc<[TopicId]>>>,
}

impl DeletedTopics {
    pub(super) fn insert(&mut self, id: TopicId) {
        Arc::make_mut(&mut self.current).insert(id);
    }

    /// Call this only between two images, so that each image has all deletions since the one before it.
    pub(super) fn forget_oldest(&mut self) {
        if self.current.len() < GENERATION_IDS {
            return;
        }
        let previous = Arc::make_mut(&mut self.previous);
        previous.push_back(std::mem::take(&mut self.current).iter().copied().collect());
        let newer_ids = |all: &VecDeque<Arc<[TopicId]>>| -> usize {
            all.iter().skip(1).map(|it| it.len()).sum()
        };
        while newer_ids(previous) >= DELETED_TOPICS_REMEMBERED {
            previous.pop_front();
        }
    }

    pub(super) fn contains(&self, id: TopicId) -> bool {
        self.current.contains(&id) || self.previous.iter().any(|it| it.binary_search(&id).is_ok())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = TopicId> {
        let previous = self.previous.iter().flat_map(|it| it.iter());
        previous.chain(self.current.iter()).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::PartitionIndex;
    use crate::kraft::Record;
    use crate::metadata::testing::{empty_image, partition, remove_topic, topic};
    use crate::protocol::messages::metadata_records::PartitionRecord;

    const ID: TopicId = TopicId([7; 16]);

    #[test]
    fn only_a_record_or_a_later_epoch_proves_a_removal() {
        let on_node = |node, partition_epoch| {
            let record = Record::Partition(PartitionRecord {
                topic_id: ID,
                partition_id: 0,
                replicas: vec![node],
                partition_epoch,
                ..PartitionRecord::default()
            });
            empty_image(1).apply(&[topic(ID, "t"), record]).unwrap()
        };
        let earlier = on_node(1, 5);
        let cases = [
            (earlier.apply(&[remove_topic(ID)]).unwrap(), true),
            (on_node(2, 6), true),
            (on_node(2, 4), false),
            (earlier.emptied(), false),
        ];
        for (image, expected) in cases {
            let topic = earlier.topic_by_id(ID).unwrap();
            assert_eq!(image.proves_removal(topic, PartitionIndex(0)), expected);
        }
    }

    #[test]
    fn a_deletion_copies_few_ids_however_many_are_remembered() {
        let id = |number: usize| TopicId((number as u128).to_le_bytes());
        let mut deleted = DeletedTopics::default();
        for number in 0..2 * DELETED_TOPICS_REMEMBERED {
            deleted.forget_oldest();
            deleted.insert(id(number));
            assert!(deleted.current.len() <= GENERATION_IDS);
            assert!(deleted.contains(id(number.saturating_sub(DELETED_TOPICS_REMEMBERED))));
        }
        assert!(deleted.iter().count() <= DELETED_TOPICS_REMEMBERED + GENERATION_IDS);
    }

    #[test]
    fn an_image_has_all_deletions_of_its_step_and_forgets_old_ones() {
        let id = |number: usize| TopicId((number as u128 + 100).to_be_bytes());
        let count = DELETED_TOPICS_REMEMBERED + 1;
        let mut image = empty_image(1);
        for step in 0..3 {
            let ids = (step * count..(step + 1) * count).map(id);
            let lives = |id| [topic(id, "t"), partition(id, 0, 0), remove_topic(id)];
            let records: Vec<_> = ids.clone().flat_map(lives).collect();
            image = image.apply(&records).unwrap();
            assert!(ids.clone().all(|id| image.was_deleted(id)));
        }
        assert!(!image.was_deleted(id(0)));
    }
}
