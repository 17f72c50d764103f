//! Compares the replicas of a cluster with its settings.

use ringlog_client::Cluster;
use ringlog_client::admin::health::Health;
use ringlog_client::admin::settings::{Resource, Setting, describe_visible};
use ringlog_client::leaders::Topic;
use ringlog_client::values::some;

use crate::metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};

const ADVERTISE: &str = "ringlog.advertise";
const DEFAULT_FACTOR: &str = "default.replication.factor";
const INTERNAL_FACTORS: [(&str, &str); 3] = [
    (CONSUMER_OFFSETS, "offsets.topic.replication.factor"),
    (
        TRANSACTION_STATE,
        "transaction.state.log.replication.factor",
    ),
    (
        SHARE_GROUP_STATE,
        "share.coordinator.state.topic.replication.factor",
    ),
];

/// The source of a topic's own setting in DescribeConfigs.
const OF_TOPIC: i8 = 1;

/// The setting by which the active controller adds replicas to this topic, and its value. `None` unless that controller is also a
/// Ringlog broker, whose settings the user may see.
pub(super) fn configured_factor(
    cluster: &mut Cluster,
    topic: &str,
) -> Option<(&'static str, usize)> {
    let name = INTERNAL_FACTORS.iter().find(|it| it.0 == topic)?.1;
    let controller = cluster.control().ok()?.quorum()?.leader;
    let node = cluster.nodes().into_iter().find(|it| *it == controller)?;
    let settings = of_node(cluster, node, &[name, ADVERTISE])?;
    let value = |name| settings.iter().find(|it| it.name == name)?.value.as_ref();
    value(ADVERTISE)?;
    Some((name, value(name)?.parse().ok()?))
}

fn of_node(cluster: &mut Cluster, node: i32, names: &[&str]) -> Option<Vec<Setting>> {
    let described = describe_visible(cluster, &[Resource::Node(node)], Some(names));
    described.ok()?.pop()?
}

/// A sentence if the cluster has fewer brokers than its settings need, or else if topics have one replica although the settings ask for more.
pub(super) fn shortage(cluster: &mut Cluster, health: &Health) -> Option<String> {
    let names = INTERNAL_FACTORS.iter().map(|it| it.1);
    let names = Vec::from_iter(names.chain([DEFAULT_FACTOR, ADVERTISE]));
    let node = cluster.nodes().into_iter().find(|it| cluster.is_up(*it))?;
    let settings = of_node(cluster, node, &names)?;
    let factor = |name: &str| -> Option<usize> {
        let setting = settings.iter().find(|it| it.name == name)?;
        setting.value.as_ref()?.parse().ok()
    };
    // A single node that advertises its cores looks like several brokers.
    let is_per_core =
        |it: &Setting| it.name == ADVERTISE && it.value.as_deref() == Some("per-core");
    let brokers = match settings.iter().any(is_per_core) {
        true => 1,
        false => health.brokers.len(),
    };
    if let Some(wanted) = factor(DEFAULT_FACTOR).filter(|it| *it > brokers) {
        let brokers = some(brokers, "broker");
        return Some(format!(
            "{DEFAULT_FACTOR} is {wanted}, but the cluster has only {brokers}"
        ));
    }
    let lone = health.topics.iter().filter_map(|topic| {
        let own = INTERNAL_FACTORS.iter().find(|it| it.0 == topic.name);
        let wanted = factor(own.map_or(DEFAULT_FACTOR, |it| it.1))?.min(brokers);
        let is_lone = topic.partitions.iter().any(|it| it.replicas.len() == 1);
        (is_lone && wanted > 1).then_some((topic, wanted))
    });
    let lone: Vec<(&Topic, usize)> = lone.collect();
    if lone.is_empty() {
        return None;
    }
    let resources = Vec::from_iter(lone.iter().map(|it| Resource::Topic(&it.0.name)));
    let described = describe_visible(cluster, &resources, Some(&["min.insync.replicas"])).ok()?;
    // Nothing records whether a topic was meant to have one replica, except this setting.
    let is_chosen = |it: &Setting| it.source == OF_TOPIC && it.value.as_deref() == Some("1");
    let lone = lone
        .into_iter()
        .zip(described)
        .filter(|((topic, _), own)| topic.is_internal || !own.iter().flatten().any(is_chosen));
    let mut lone = lone.map(|it| it.0);
    let (Topic { name, .. }, wanted) = lone.next()?;
    Some(format!(
        "{} with one replica although the settings ask for more, such as {name}: run `ringlog cluster replicas {name} {wanted} --yes`",
        some(1 + lone.count(), "topic")
    ))
}
