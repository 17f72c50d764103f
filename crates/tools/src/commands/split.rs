//! Finds addresses that lead to different clusters: those on the command line, and the controller addresses of the brokers.

use std::collections::BTreeSet;

use ringlog_client::Cluster;
use ringlog_client::admin::settings::{Resource, describe_visible};
use ringlog_client::leaders::{self, Metadata};

use crate::metadata::config::{REJECTED_BY_CONTROLLERS, REJECTED_CERTIFICATE, SPLIT_CLUSTER};

/// The failures for `ringlog status`, as sentences. A node that does not answer proves nothing, and is reported elsewhere.
pub(super) fn failures(cluster: &mut Cluster, servers: &str) -> Vec<String> {
    let mut failures = Vec::from_iter(among_servers(cluster, servers));
    failures.extend(reported_by_broker(cluster));
    failures
}

fn among_servers(cluster: &Cluster, servers: &str) -> Option<String> {
    if !servers.contains(',') {
        return None;
    }
    let mut views = servers.split(',').map(str::trim).filter_map(|address| {
        let mut client = cluster.try_briefly(address).ok()?;
        Some((address, leaders::describe(&mut client, Some(&[])).ok()?))
    });
    let (first, view) = views.next()?;
    let (second, _) = views.find(|(_, other)| !is_same_cluster(&view, other))?;
    Some(format!("{first} and {second} belong to different clusters"))
}

/// Clusters that were founded with the same `CLUSTER_ID` differ only in their brokers. Two listeners of one broker have different
/// addresses, so only the node ids are compared.
fn is_same_cluster(one: &Metadata, other: &Metadata) -> bool {
    let knows_no_broker = one.nodes.is_empty() || other.nodes.is_empty();
    let shares_broker = one.nodes.keys().any(|id| other.nodes.contains_key(id));
    one.cluster_id == other.cluster_id && (knows_no_broker || shares_broker)
}

fn reported_by_broker(cluster: &mut Cluster) -> Option<String> {
    let nodes = Vec::from_iter(cluster.nodes().into_iter().filter(|it| cluster.is_up(*it)));
    nodes.into_iter().find_map(|node| {
        let finding = fact(cluster, node, SPLIT_CLUSTER)?;
        Some(format!(
            "the controller addresses of broker {node} lead to different clusters: {finding}"
        ))
    })
}

/// One sentence for each node that has rejected a changed keystore or truststore.
pub(super) fn rejected_certificates(cluster: &mut Cluster) -> BTreeSet<String> {
    let nodes = Vec::from_iter(cluster.nodes().into_iter().filter(|it| cluster.is_up(*it)));
    let sentence = |role: &str, id: &str, why: &str| {
        format!("{role} {id} has rejected its changed TLS files: {why}")
    };
    let mut sentences = BTreeSet::new();
    for node in nodes {
        let own = fact(cluster, node, REJECTED_CERTIFICATE);
        sentences.extend(own.map(|why| sentence("broker", &node.to_string(), &why)));
        let others = fact(cluster, node, REJECTED_BY_CONTROLLERS).unwrap_or_default();
        let others = others.lines().filter_map(|it| it.split_once(' '));
        sentences.extend(others.map(|(id, why)| sentence("controller", id, why)));
    }
    sentences
}

/// A pseudo-setting that a broker describes only to a client that names it.
fn fact(cluster: &mut Cluster, node: i32, name: &str) -> Option<String> {
    let described = describe_visible(cluster, &[Resource::Node(node)], Some(&[name]));
    let mut settings = described.ok()?.into_iter().flatten().flatten();
    settings.find(|it| it.name == name)?.value
}
