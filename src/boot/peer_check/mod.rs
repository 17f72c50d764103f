//! Finds the mistakes with which a node of a cluster starts, but then waits forever for the other nodes.
//!
//! None of them endangers security or data, so they fail `ringlog check`, but a start only logs them.
//!
//! | to see | look at |
//! | --- | --- |
//! | TLS, SASL and ACLs between nodes, tried in memory against this node's own listeners | [`link`] |
//! | controller addresses that do not lead to this node | [`addresses`] |
//! | what the other controllers answer | [`controllers`] |
//! | whether a closed connection is a rejection | [`silence`] |

mod addresses;
mod controllers;
mod error;
mod link;
mod problems;
mod silence;

use std::fmt::Display;
use std::sync::Arc;

use super::data_dir::read_meta;
use super::data_dirs::DataPaths;
use super::join;
use super::recover::METADATA_DIRECTORY;
use crate::control::voter::formatted_records;
use crate::io::worker::spawn;
use crate::kraft::Record;
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;
use addresses::OwnAddress;
use controllers::Node;
use link::{Link, has_other_voters};
pub(crate) use problems::Problems;

/// Runs all checks. `image` is the cluster's state, if it could be read. `first_users` are those of a cluster that this node founds.
pub(crate) fn check(
    config: &BrokerConfig,
    image: Option<&ClusterImage>,
    first_users: Vec<Record>,
    is_running: bool,
) -> Problems {
    let mut problems = Problems::default();
    addresses::check_inter_broker(config, addresses::is_local, &mut problems);
    let Some(own) = OwnAddress::of(config) else {
        // A broker has read its image from the controllers, so it can reach them.
        if let Some(Err(why)) = Link::to_brokers(config).map(|it| it.check(image)) {
            problems.add(has_other_brokers(config, image), why.to_string());
        }
        return problems;
    };
    let paths = DataPaths::of(config);
    let meta = read_meta(paths.metadata()).ok().flatten();
    let has_log = image.is_some_and(|it| !it.features().is_empty());
    let formatted = match has_log {
        true => Vec::new(),
        false => formatted_records(&paths.metadata().join(METADATA_DIRECTORY)),
    };
    let node = Node {
        cluster_id: meta
            .as_ref()
            .map(|it| &*it.cluster_id)
            .or(config.new_cluster_id()),
        is_empty: !has_log && formatted.is_empty() && (meta.is_none() || image.is_some()),
        is_running,
    };
    let initial = match node.is_empty {
        true => initial_image(config, &first_users),
        false => initial_image(config, &formatted).filter(|_| !formatted.is_empty()),
    };
    let image = initial.as_ref().or(image);

    own.check(&mut problems);
    let cluster = controllers::check(config, &own, &node, &mut problems);
    if let Some(Err(why)) = Link::to_controllers(config).map(|it| it.check(image)) {
        // A separate controller with metadata does not call itself, and the others may have different settings.
        let is_needed =
            !config.listeners.is_empty() || node.is_empty || !has_log && has_other_voters(config);
        problems.add(is_needed, why.to_string());
    }
    if let Some(link) = Link::to_brokers(config)
        && let Err(why) = link.check(image)
    {
        let is_needed =
            cluster.is_some() || has_other_voters(config) || has_other_brokers(config, image);
        match cluster.filter(|_| link.check(None).is_ok()) {
            None => problems.add(is_needed, why.to_string()),
            // The cluster may have users and ACLs that this node's disk lacks.
            Some(cluster) => match read_cluster(config, &cluster) {
                Some(current) => {
                    let obstacle = link.check(Some(&current)).err();
                    problems.obstacles.extend(obstacle.map(|it| it.to_string()));
                }
                None => problems.warnings.push(why.to_string()),
            },
        }
    }
    problems
}

/// The only broker of a cluster copies no partitions, so it works even if its inter-broker listener would reject other brokers.
fn has_other_brokers(config: &BrokerConfig, image: Option<&ClusterImage>) -> bool {
    let mut brokers = image.into_iter().flat_map(ClusterImage::registrations);
    brokers.any(|it| it.broker_id != config.node_id.get())
}

/// Logs the obstacles that show without the cluster's state. This runs beside the start, because it looks up host names.
pub(super) fn log_obstacles(config: &BrokerConfig, first_users: Vec<Record>) {
    if config.is_alone() {
        return;
    }
    let is_empty = matches!(read_meta(DataPaths::of(config).metadata()), Ok(None));
    let config = config.clone();
    // Without the thread, only these hints are lost.
    let _ = spawn("peer-check", async move || {
        let initial = initial_image(&config, &first_users).filter(|_| is_empty);
        let calls_itself = is_empty || !config.listeners.is_empty();
        let to_controllers = Link::to_controllers(&config).filter(|_| calls_itself);
        log(to_controllers.and_then(|it| it.check(initial.as_ref()).err()));
        let mut problems = Problems::default();
        if let Some(own) = OwnAddress::of(&config) {
            own.check(&mut problems);
        }
        log(problems.obstacles);
    });
}

/// Logs if the settings, or the cluster's users or ACLs, keep brokers from copying partitions.
pub(super) fn log_replication_obstacle(image: &ClusterImage) {
    let config = image.settings();
    let Some(Err(why)) = Link::to_brokers(config).map(|it| it.check(Some(image))) else {
        return;
    };
    let is_one_of_several_voters = config.voter().is_some() && has_other_voters(config);
    if is_one_of_several_voters || has_other_brokers(config, Some(image)) {
        log([why]);
    } else {
        tracing::warn!(target: "ringlog::boot", "{why}. This matters only once a second broker joins");
    }
}

fn log(obstacles: impl IntoIterator<Item = impl Display>) {
    for obstacle in obstacles {
        tracing::error!(target: "ringlog::boot", "{obstacle}");
    }
}

/// The state of a controller that has no metadata log yet. It has the SCRAM users among these records, and no features.
fn initial_image(config: &BrokerConfig, records: &[Record]) -> Option<ClusterImage> {
    let users = records
        .iter()
        .filter(|it| matches!(it, Record::UserScramCredential(_)));
    ClusterImage::empty(Arc::new(config.clone()))
        .apply(users)
        .ok()
}

fn read_cluster(config: &BrokerConfig, cluster: &str) -> Option<ClusterImage> {
    let empty = ClusterImage::empty(Arc::new(config.clone())).of_controller(cluster);
    join::read_once(config, cluster, empty).ok()
}
