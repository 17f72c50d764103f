//! Marks what an answer may lack: the sentences of its field `gaps`, and the fields of incomplete totals.

use ringlog_client::Cluster;
use ringlog_client::admin::groups::GroupGap;
use ringlog_client::leaders::Topic;
use ringlog_client::offsets::{Offsets, unknown_ends};
use ringlog_client::total::Total;
use serde_json::{Value, json};

use crate::metadata::ClusterImage;
use crate::metadata::topic_name::CONSUMER_OFFSETS;

/// For the brokers that the work so far has done without.
pub(super) fn of(cluster: &Cluster) -> Vec<String> {
    let absent = cluster.absences().keys();
    let said = absent.map(|id| format!("Broker {id} does not answer, so its data is missing."));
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
        has_offline.then(|| "Some coordinators are offline, so their data is missing.".to_owned()),
    );
    gaps
}

/// The same for a list of groups. The image tells about offline coordinators even if the visitor may not describe their topic.
pub(super) fn with_groups(
    cluster: &Cluster,
    image: &ClusterImage,
    gap: Option<GroupGap>,
) -> Vec<String> {
    let mut gaps = with_coordinators(cluster, image, CONSUMER_OFFSETS);
    let loading = gap.filter(|it| *it == GroupGap::Loading);
    gaps.extend(loading.map(|it| it.sentence().to_owned()));
    gaps
}

/// The fields for a lag. If `is_partial`, the real lag may be higher.
pub(super) fn lag_fields(lag: Total) -> Value {
    json!({"lag": lag.lower_bound(), "is_partial": lag.exact().is_none()})
}

/// Sets a field to a total if that is exact, and to null otherwise. `NAME_at_least` then has the sum of the known parts.
pub(super) fn set_total(row: &mut Value, name: &str, total: Total) {
    row[name] = total.exact().into();
    if let Total::AtLeast(part) = total {
        row[format!("{name}_at_least")] = part.into();
    }
}

/// The same as [`of`] for figures from the ends of these topics.
pub(super) fn with_ends(cluster: &Cluster, topics: &[Topic], ends: &Offsets) -> Vec<String> {
    of(cluster)
        .into_iter()
        .chain(unknown_ends(topics, ends))
        .collect()
}
