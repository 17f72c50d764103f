//! Sentences that say what an answer may lack. Its field `gaps` has them.

use ringlog_client::Cluster;
use ringlog_client::leaders::Topic;
use ringlog_client::offsets::{Offsets, unknown_ends};

use crate::metadata::ClusterImage;

/// For the brokers that the work so far has done without.
pub(super) fn of(cluster: &Cluster) -> Vec<String> {
    let absent = cluster.absences().keys();
    let said = absent.map(|id| format!("Broker {id} does not answer, so its part is missing."));
    said.collect()
}

/// The same for a list from all coordinators, which have their state in this topic.
pub(super) fn with_coordinators(
    cluster: &Cluster,
    image: &ClusterImage,
    topic: &str,
) -> Vec<String> {
    let mut partitions = image.topic(topic).into_iter().flat_map(|it| &it.partitions);
    let has_offline = partitions.any(|it| it.leader.get() < 0);
    let mut gaps = of(cluster);
    gaps.extend(
        has_offline.then(|| "Some coordinators are offline, so their part is missing.".to_owned()),
    );
    gaps
}

/// The same for figures from the ends of these topics.
pub(super) fn with_ends(cluster: &Cluster, topics: &[Topic], ends: &Offsets) -> Vec<String> {
    of(cluster)
        .into_iter()
        .chain(unknown_ends(topics, ends))
        .collect()
}
