//! Remembers the last process that has used each data directory of a broker, also while the directory is missing or has failed.
//! When the directory returns, the broker needs that process to tell the real disk from an older snapshot.
//!
//! Kafka's records have no field for it. So the controller adds it to the broker's registration, as the name of a feature that
//! supports only level 0. Such a feature is never enabled, and is kept in metadata snapshots.

use std::collections::BTreeSet;

use super::image::ClusterImage;
use super::membership::records_starts;
use crate::base::{NodeId, TopicId};
use crate::protocol::messages::metadata_records::{BrokerFeature, RegisterBrokerRecord};

/// The last process that has registered with a data directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DirectoryUser {
    pub incarnation: TopicId,
    pub broker_epoch: i64,
}

impl DirectoryUser {
    /// `None` if the registration neither has nor remembers the directory.
    pub fn of(directory: TopicId, registration: &RegisterBrokerRecord) -> Option<DirectoryUser> {
        if registration.log_dirs.contains(&directory) {
            return Some(DirectoryUser {
                incarnation: registration.incarnation_id,
                broker_epoch: registration.broker_epoch,
            });
        }
        let (prefix, mut features) = (feature_prefix(directory), registration.features.iter());
        let user = features.find_map(|it| it.name.strip_prefix(&prefix))?;
        let (incarnation, broker_epoch) = user.split_once('.')?;
        Some(DirectoryUser {
            incarnation: TopicId(u128::from_str_radix(incarnation, 16).ok()?.to_be_bytes()),
            broker_epoch: broker_epoch.parse().ok()?,
        })
    }

    fn feature(self, directory: TopicId) -> BrokerFeature {
        let prefix = feature_prefix(directory);
        let incarnation = u128::from_be_bytes(self.incarnation.0);
        BrokerFeature {
            name: format!("{prefix}{incarnation:x}.{}", self.broker_epoch),
            min_supported_version: 0,
            max_supported_version: 0,
        }
    }
}

/// Adds the users of directories to a new registration. A missing directory is forgotten once no replica is assigned to it.
pub(super) fn remember_users(image: &ClusterImage, registration: &mut RegisterBrokerRecord) {
    if !records_starts(registration.incarnation_id) {
        return;
    }
    let node = NodeId(registration.broker_id);
    let partitions = image.topics().flat_map(|topic| &topic.partitions);
    let mut directories =
        BTreeSet::from_iter(partitions.filter_map(|it| it.reported_directory(node)));
    directories.retain(|it| !registration.log_dirs.contains(it));
    // A directory that fails is removed from the registration, unless it is the only one.
    if registration.log_dirs.len() > 1 {
        directories.extend(&registration.log_dirs);
    }
    for directory in directories {
        let earlier = || DirectoryUser::of(directory, image.registration(node)?);
        let user = DirectoryUser::of(directory, registration).or_else(earlier);
        registration
            .features
            .extend(user.map(|it| it.feature(directory)));
    }
}

fn feature_prefix(directory: TopicId) -> String {
    format!("ringlog-directory.{directory}.")
}
