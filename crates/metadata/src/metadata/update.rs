//! A new image together with its changes, so that a shard looks only at the topics that changed.

use std::sync::Arc;

use super::image::ClusterImage;
use super::topic::Topic;

/// The next state of the cluster.
#[derive(Clone, Debug)]
pub struct ImageUpdate {
    pub image: Arc<ClusterImage>,
    /// The difference from the previous image.
    pub changes: Arc<Changes>,
}

impl ImageUpdate {
    /// The step from one image to a later one.
    pub fn between(old: &ClusterImage, new: Arc<ClusterImage>) -> ImageUpdate {
        ImageUpdate {
            changes: Arc::new(Changes::between(old, &new)),
            image: new,
        }
    }
}

/// The difference between two images. Each topic is in at most one list, and each list is in the order of names.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// Topics that only the new image has.
    pub created: Vec<Arc<Topic>>,
    /// Topics with other partitions, leaders or settings, as they are in the new image. A change of the broker's settings
    /// changes all topics, and one of its replication quotas those with throttled replicas.
    pub changed: Vec<Arc<Topic>>,
    /// Topics that only the old image has.
    pub removed: Vec<Arc<Topic>>,
    /// True if a broker was added, or has another address or registration.
    pub brokers: bool,
    /// True if a client quota changed.
    pub quotas: bool,
    /// True if clients should push other metrics.
    pub subscriptions: bool,
}

impl Changes {
    fn between(old: &ClusterImage, new: &ClusterImage) -> Changes {
        let in_old = |topic: &Arc<Topic>| old.topic_by_id(topic.id).is_some();
        let is_gone = |topic: &Arc<Topic>| new.topic_by_id(topic.id).is_none();
        let differing = new.topics.different_from(&old.topics);
        let (changed, created) = differing.into_iter().partition(in_old);
        let mut removed = old.topics.different_from(&new.topics);
        removed.retain(is_gone);
        Changes {
            created,
            changed,
            removed,
            brokers: old.brokers != new.brokers
                || old.active_epochs() != new.active_epochs()
                || old.online_directories != new.online_directories,
            quotas: !old.quotas.is_same(&new.quotas),
            subscriptions: old.subscriptions.edition() != new.subscriptions.edition(),
        }
    }
}
