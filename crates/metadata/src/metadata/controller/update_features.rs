//! UpdateFeatures: moves the cluster to other levels of features, such as another `metadata.version`.
//!
//! The checks are those of Kafka's `FeatureControlManager`. Ringlog never changes a level by itself. The upgrade of
//! `kraft.version` moves the voters from the settings to the metadata log. Only a cluster's controller can do that, and it writes
//! those records by itself.

use std::collections::BTreeMap;

use thiserror::Error;

use super::{ApiError, Outcome, first_settings};
use crate::base::CollectMap;
use crate::kraft::{
    ELIGIBLE_LEADERS, KRAFT_VERSION, METADATA_VERSION, Record, feature, loses_metadata,
    supported_features,
};
use crate::metadata::image::ClusterImage;
use crate::metadata::snapshot::broker_config;
use crate::protocol::ErrorCode;

/// The lowest `metadata.version` with eligible leaders.
const ELIGIBLE_LEADERS_SINCE: i16 = 23;

/// The lowest `metadata.version` whose log can name the voters.
#[doc(hidden)]
pub const NAMED_VOTERS_SINCE: i16 = 21;

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// A level to finalize a feature at.
#[derive(Clone, Copy, Debug)]
pub struct FeatureUpdate<'a> {
    pub feature: &'a str,
    pub level: i16,
    /// One of those in [`upgrade_type`].
    pub upgrade_type: i8,
}

/// The types of updates (Kafka's `FeatureUpdate.UpgradeType`).
pub mod upgrade_type {
    pub const UPGRADE: i8 = 1;
    pub const SAFE_DOWNGRADE: i8 = 2;
    pub const UNSAFE_DOWNGRADE: i8 = 3;
}

type Levels<'a> = BTreeMap<&'a str, i16>;

/// Why an update is rejected. The messages are Kafka's, except for `SingleNode`.
#[derive(Debug, Error)]
enum UpdateError {
    #[error("Invalid update version {level} for feature {feature}. {why}")]
    InvalidLevel {
        feature: String,
        level: i16,
        why: LevelError,
    },
    #[error(
        "Unsupported metadata.version downgrade from {from} to {to}. Unsafe metadata downgrade is not supported in this version."
    )]
    UnsafeDowngrade { from: i16, to: i16 },
    #[error(
        "Unsupported metadata.version downgrade from {from} to {to}. Refusing to perform the requested downgrade because it \
         might delete metadata information."
    )]
    LossyDowngrade { from: i16, to: i16 },
    #[error(
        "Ringlog cannot upgrade kraft.version on a single node. Restart it with ringlog.quorum.enable=true, and upgrade it then."
    )]
    SingleNode,
}

/// Why a feature cannot have a level. `kind` is the role of the node.
#[derive(Debug, Error)]
enum LevelError {
    #[error("The controller does not support the given upgrade type.")]
    UpgradeType,
    #[error("A feature version cannot be less than 0.")]
    Negative,
    #[error("Feature {0} not found.")]
    UnknownFeature(String),
    #[error("{kind} {node} does not support this feature.")]
    Unsupported { kind: &'static str, node: i32 },
    #[error("{kind} {node} only supports versions {lowest}-{highest}")]
    OutOfRange {
        kind: &'static str,
        node: i32,
        lowest: i16,
        highest: i16,
    },
    #[error(
        "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade."
    )]
    DowngradeAsUpgrade,
    #[error("Can't downgrade to a newer version.")]
    UpgradeAsDowngrade,
    #[error("Can't downgrade the version of this feature.")]
    Irreversible,
    #[error(
        "{feature} could not be set to {level} because it depends on {METADATA_VERSION} level {since}"
    )]
    Dependency {
        feature: String,
        level: i16,
        since: i16,
    },
}

/// Updates features, all or none. With `validate_only`, nothing changes.
pub fn update_features(
    image: &ClusterImage,
    updates: &[FeatureUpdate<'_>],
    validate_only: bool,
) -> Outcome<Result<(), ApiError>> {
    let known = image.features().iter();
    let mut before: Levels<'_> = known.map(|(name, level)| (&**name, *level)).collect_map();
    before.insert(KRAFT_VERSION, image.kraft_version());
    let mut after = before.clone();
    after.extend(updates.iter().map(|update| (update.feature, update.level)));
    let refuse = |why: UpdateError| {
        let message = format!(
            "The update failed for all features since the following feature had an error: {why}"
        );
        Outcome::unchanged(Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message)))
    };
    for update in updates {
        if let Err(why) = check(image, update, &before, &after) {
            return refuse(why);
        }
    }
    let names_voters = after.remove(KRAFT_VERSION) != before.remove(KRAFT_VERSION);
    if names_voters && !validate_only && !image.is_of_controller {
        return refuse(UpdateError::SingleNode);
    }
    let changed = after
        .iter()
        .filter(|(name, level)| before.get(*name).unwrap_or(&0) != *level);
    let mut records: Vec<Record> = changed.map(|(name, level)| feature(name, *level)).collect();
    let level = |levels: &Levels<'_>| levels.get(ELIGIBLE_LEADERS).copied().unwrap_or(0);
    if level(&before) == 0 && level(&after) > 0 {
        share_min_insync_replicas(image, &mut records);
    }
    Outcome::of(Ok(()), records, validate_only)
}

/// With eligible leaders, all brokers must have the same `min.insync.replicas` (KIP-966).
fn share_min_insync_replicas(image: &ClusterImage, records: &mut Vec<Record>) {
    let is_set = |broker| {
        let configs = image.broker_configs(broker);
        configs.is_some_and(|configs| configs.contains_key(MIN_INSYNC_REPLICAS))
    };
    if !is_set(None) {
        records.extend(first_settings(image.static_settings(), records));
    }
    let brokers = image
        .broker_configs
        .keys()
        .filter(|it| it.is_some() && is_set(**it));
    records.extend(brokers.map(|it| broker_config(*it, MIN_INSYNC_REPLICAS, None)));
}

fn check(
    image: &ClusterImage,
    update: &FeatureUpdate<'_>,
    before: &Levels<'_>,
    after: &Levels<'_>,
) -> Result<(), UpdateError> {
    let FeatureUpdate { feature, level, .. } = update;
    let invalid = |why| UpdateError::InvalidLevel {
        feature: (*feature).to_owned(),
        level: *level,
        why,
    };
    check_level(image, update, before).map_err(invalid)?;
    let now = before.get(feature).copied().unwrap_or(0);
    if *feature == METADATA_VERSION && loses_metadata(now, *level) {
        let (from, to) = (now, *level);
        return Err(match update.upgrade_type {
            upgrade_type::UNSAFE_DOWNGRADE => UpdateError::UnsafeDowngrade { from, to },
            _ => UpdateError::LossyDowngrade { from, to },
        });
    }
    let metadata_version = after.get(METADATA_VERSION).copied().unwrap_or(0);
    let since = match *feature {
        ELIGIBLE_LEADERS => ELIGIBLE_LEADERS_SINCE,
        KRAFT_VERSION => NAMED_VOTERS_SINCE,
        _ => 0,
    };
    if *level > 0 && metadata_version < since {
        return Err(invalid(LevelError::Dependency {
            feature: (*feature).to_owned(),
            level: *level,
            since,
        }));
    }
    Ok(())
}

fn check_level(
    image: &ClusterImage,
    update: &FeatureUpdate<'_>,
    before: &Levels<'_>,
) -> Result<(), LevelError> {
    use upgrade_type::{SAFE_DOWNGRADE, UNSAFE_DOWNGRADE, UPGRADE};
    let (kind, node) = ("Local controller", image.settings().node_id.get());
    let name = update.feature;
    if ![UPGRADE, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE].contains(&update.upgrade_type) {
        return Err(LevelError::UpgradeType);
    }
    if update.level < 0 {
        return Err(LevelError::Negative);
    }
    let known = supported_features().find(|(known, _)| *known == name);
    let Some((_, levels)) = known else {
        return Err(match update.level {
            0 => LevelError::UnknownFeature(name.to_owned()),
            _ => LevelError::Unsupported { kind, node },
        });
    };
    if !levels.contains(&update.level) {
        let (lowest, highest) = levels.into_inner();
        return Err(LevelError::OutOfRange {
            kind,
            node,
            lowest,
            highest,
        });
    }
    if !image.is_alone() {
        check_nodes(image, name, update.level)?;
    }
    let now = before.get(name).copied().unwrap_or(0);
    let is_upgrade = update.upgrade_type == UPGRADE;
    if update.level < now && is_upgrade {
        return Err(LevelError::DowngradeAsUpgrade);
    }
    if update.level > now && !is_upgrade {
        return Err(LevelError::UpgradeAsDowngrade);
    }
    match update.level < now && name == KRAFT_VERSION {
        true => Err(LevelError::Irreversible),
        false => Ok(()),
    }
}

/// Checks that all registered nodes of a cluster support a level, also those that do not run.
fn check_nodes(image: &ClusterImage, name: &str, level: i16) -> Result<(), LevelError> {
    let check = |kind: &'static str, node: i32, levels: Option<(i16, i16)>| match levels
        .unwrap_or_default()
    {
        (lowest, highest) if (lowest..=highest).contains(&level) => Ok(()),
        (_, 0) => Err(LevelError::Unsupported { kind, node }),
        (lowest, highest) => Err(LevelError::OutOfRange {
            kind,
            node,
            lowest,
            highest,
        }),
    };
    for broker in image.registrations() {
        let known = broker.features.iter().find(|it| it.name == name);
        check(
            "Broker",
            broker.broker_id,
            known.map(|it| (it.min_supported_version, it.max_supported_version)),
        )?;
    }
    for controller in image.registered_controllers() {
        let known = controller.features.iter().find(|it| it.name == name);
        let levels = known.map(|it| (it.min_supported_version, it.max_supported_version));
        check("Controller", controller.controller_id, levels)?;
    }
    Ok(())
}
