//! Counts the handovers between the shards of this node, so that a request can tell whether its partition has moved while it waited.
//! The owner alone does not show that, because the partition may have returned.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::topics::Topics;
use crate::base::TopicPartition;

#[derive(Clone, Default)]
pub(super) struct HandoverHistory {
    pub count: u64,
    /// The count after the last handover of each partition that has moved.
    last: Arc<BTreeMap<TopicPartition, u64>>,
}

impl HandoverHistory {
    /// Counts one handover, and forgets the partitions of deleted topics.
    pub(super) fn add(&mut self, moved: &[TopicPartition], topics: &Topics) {
        self.count += 1;
        let last = Arc::make_mut(&mut self.last);
        last.retain(|id, _| topics.by_id(id.topic).is_some());
        last.extend(moved.iter().map(|id| (*id, self.count)));
    }

    pub(super) fn has_moved_since(&self, id: TopicPartition, count: u64) -> bool {
        self.last.get(&id).is_some_and(|last| *last > count)
    }
}
