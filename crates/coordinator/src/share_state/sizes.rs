//! The size of a share-partition's state. Its snapshot must fit into one batch of `__share_group_state`, so leaders and
//! coordinators both go by the setting of that topic.

use crate::limits::{SHARE_STATE_BATCHES_MAX, SHARE_STATE_MIBS_MAX, SHARE_UNFINISHED_MAX};
use crate::metadata::ClusterImage;
use crate::metadata::topic_name::SHARE_GROUP_STATE;

/// The unfinished records of a share-partition with delayed delivery.
pub fn unfinished_max(image: &ClusterImage) -> i64 {
    let topic = image.topic(SHARE_GROUP_STATE);
    let mibs = topic.map_or(1, |it| i64::from(it.config.max_message_bytes) >> 20);
    SHARE_UNFINISHED_MAX * mibs.clamp(1, SHARE_STATE_MIBS_MAX)
}

/// The batches of a state. Each further unfinished record may need two.
pub(super) fn batches_max(image: &ClusterImage) -> usize {
    SHARE_STATE_BATCHES_MAX + 2 * (unfinished_max(image) - SHARE_UNFINISHED_MAX) as usize
}
