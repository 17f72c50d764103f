//! Sends consumers to the closest replica of a partition (KIP-392).

use crate::base::{NodeId, Offset};
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;

/// The follower from which a consumer in this rack should read on. `None` if the leader is as close, or if no in-sync
/// follower there has the records. The rules are those of Kafka's `RackAwareReplicaSelector`.
pub(super) fn closest(
    partitions: &Partitions,
    hosted: &Hosted,
    rack: &str,
    from: Offset,
) -> Option<NodeId> {
    let image = partitions.image();
    if image.settings().broker_rack.as_deref() == Some(rack) {
        return None;
    }
    let is_there = |node: NodeId| {
        let broker = image.broker(node);
        broker.is_some_and(|broker| broker.rack.as_deref() == Some(rack))
    };
    let state = hosted.state.borrow();
    let readers = state.readers(from).filter(|(node, _)| is_there(*node));
    readers.max_by_key(|(_, end)| *end).map(|(node, _)| node)
}
