//! The topics whose deletion this node has read in the metadata log.
//!
//! A topic that an image lacks may be deleted, or the log may be an old copy or belong to another cluster. Only the record of the
//! deletion allows a broker to delete the topic's objects in remote storage. Snapshots do not have those records.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::base::TopicId;
use crate::limits::DELETED_TOPICS_MAX;

/// The ids, oldest first.
#[derive(Clone, Default)]
pub(super) struct DeletedTopics(Arc<VecDeque<TopicId>>);

impl DeletedTopics {
    pub(super) fn push(&mut self, id: TopicId) {
        let ids = Arc::make_mut(&mut self.0);
        if ids.len() == DELETED_TOPICS_MAX {
            ids.pop_front();
        }
        ids.push_back(id);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = TopicId> {
        self.0.iter().copied()
    }
}
