//! The topics whose deletion this node has read in the metadata log.
//!
//! A topic that an image lacks may be deleted, or the log may be an old copy or belong to another cluster. Only the record of the
//! deletion allows a broker to delete the topic's objects in remote storage. Snapshots do not have those records.

use std::collections::VecDeque;
use std::sync::Arc;

use super::image::ClusterImage;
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
}

impl ClusterImage {
    /// The latest topics that a record has deleted. Empty on a node without remote storage.
    #[doc(hidden)]
    pub fn deleted_topics(&self) -> impl Iterator<Item = TopicId> {
        self.deleted_topics.0.iter().copied()
    }
}
