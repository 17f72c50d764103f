//! Says whether a node of a cluster may stop now, for a move between Kafka and Ringlog or for an upgrade.

use std::sync::Arc;

use super::data_dirs::DataPaths;
use super::join;
use super::recover::METADATA_DIRECTORY;
use crate::control::member::link::{ask_for_cluster, cluster_id};
use crate::control::voter::logged_voters;
use crate::io::worker::block_on;
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;

/// The reasons to wait. Without any, the cluster has all its controllers and replicas.
pub(super) fn reasons_to_wait(config: &BrokerConfig) -> Vec<String> {
    let mut reasons = Vec::new();
    for address in voters(config) {
        if let Err(why) = block_on(cluster_id(&address, config)) {
            reasons.push(format!("the controller {address} does not answer: {why}"));
        }
    }
    let image = block_on(ask_for_cluster(config)).and_then(|cluster| {
        let empty = ClusterImage::empty(Arc::new(config.clone())).of_controller(&cluster);
        join::read_once(config, &cluster, empty)
    });
    match image {
        Ok(image) => reasons.extend(lacking_replicas(&image)),
        Err(why) => reasons.push(why.to_string()),
    }
    reasons
}

/// The quorum of this node, if it has one. Voters may have come and gone since the settings were written.
fn voters(config: &BrokerConfig) -> Vec<String> {
    let Some(voter) = config.voter() else {
        return Vec::new();
    };
    let log = DataPaths::of(config).metadata().join(METADATA_DIRECTORY);
    let logged = logged_voters(&log, &voter.listeners[0].name);
    match logged.is_empty() {
        true => config.bootstrap_controllers.clone(),
        false => logged,
    }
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
