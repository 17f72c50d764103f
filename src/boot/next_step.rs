//! Says whether a node of a cluster may stop now, for a move between Kafka and Ringlog or for an upgrade.

use std::sync::Arc;

use super::join;
use crate::control::member::link::{ask_for_cluster, silent_controllers};
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;

/// The reasons to wait. Without any, the cluster has all its controllers and replicas.
pub(super) fn reasons_to_wait(config: &BrokerConfig) -> Vec<String> {
    let mut reasons = Vec::new();
    if config.voter().is_some() {
        let silent = silent_controllers(config);
        reasons.extend(
            silent.map(|(address, why)| format!("the controller {address} does not answer: {why}")),
        );
    }
    let image = ask_for_cluster(config).and_then(|cluster| {
        let empty = ClusterImage::empty(Arc::new(config.clone())).of_controller(&cluster);
        join::read_once(config, &cluster, empty)
    });
    match image {
        Ok(image) => reasons.extend(lacking_replicas(&image)),
        Err(why) => reasons.push(why.to_string()),
    }
    reasons
}

fn lacking_replicas(image: &ClusterImage) -> Option<String> {
    let mut lacking = image.topics().flat_map(|topic| {
        let partitions = topic.partitions.iter().enumerate();
        let lacking =
            partitions.filter(|(_, it)| it.isr.len() < it.replicas.len() || it.leader.get() < 0);
        lacking.map(move |(index, _)| (&topic.name, index))
    });
    let (topic, index) = lacking.next()?;
    let count = 1 + lacking.count();
    Some(format!(
        "not all replicas are in sync (partitions: {count}, such as {topic}-{index})"
    ))
}
