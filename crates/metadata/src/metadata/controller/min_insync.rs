//! Keeps the cluster's `min.insync.replicas` as high as the nodes' settings ask for.
//!
//! A new cluster stores the value by itself (KIP-966), and a stored value overrides all files. So the active controller raises it.
//! A lower value that an operator has stored stays, until the files ask for even more than they did then.

use std::collections::BTreeMap;

use crate::base::defects::{Defect, has};
use crate::kraft::Record;
use crate::metadata::config::BrokerConfig;
use crate::metadata::image::ClusterImage;
use crate::metadata::snapshot::broker_config;

pub(super) const NAME: &str = "min.insync.replicas";

/// The stored setting with the value of the files that an operator has overridden.
const OVERRIDDEN: &str = "ringlog.min.insync.replicas.overridden";

/// A broker registers the value in its settings as the highest level of this feature. No cluster enables it.
const FEATURE: &str = "ringlog.min.insync.replicas";

/// The feature for the registration of a broker with these settings, and its highest level.
pub fn min_insync_feature(given: &BrokerConfig) -> Option<(&'static str, i16)> {
    let value = given.number(NAME).filter(|it| *it > 1)?;
    Some((FEATURE, i16::try_from(value).unwrap_or(i16::MAX)))
}

/// The value that all registered brokers ask for, or a higher one of this dedicated controller. One broker with a wrong file must not
/// stop the writes of the whole cluster.
fn wanted(image: &ClusterImage) -> i64 {
    match has(Defect::OneBrokerRaisesMinInsync) {
        true => highest(image),
        false => own(image).max(of_brokers(image).min()).unwrap_or(1),
    }
}

fn highest(image: &ClusterImage) -> i64 {
    own(image).max(of_brokers(image).max()).unwrap_or(1)
}

fn own(image: &ClusterImage) -> Option<i64> {
    let own = Some(image.static_settings()).filter(|it| it.listeners.is_empty());
    own?.number(NAME)
}

fn of_brokers(image: &ClusterImage) -> impl Iterator<Item = i64> {
    image.registrations().map(|broker| {
        let feature = broker.features.iter().find(|it| it.name == FEATURE);
        feature.map_or(1, |it| i64::from(it.max_supported_version))
    })
}

fn number(stored: &BTreeMap<String, String>, name: &str) -> Option<i64> {
    stored.get(name)?.trim().parse().ok()
}

/// The value to which the stored one must rise, and the records for that. The eligible leaders stay: a higher value lets no leader
/// commit without them, and a partition whose brokers are restarting for the new value would have no candidate left.
pub fn raise_min_insync(image: &ClusterImage) -> Option<(i64, Vec<Record>)> {
    let (stored, wanted) = (image.broker_configs(None)?, wanted(image));
    let settled = number(stored, NAME)?.max(number(stored, OVERRIDDEN).unwrap_or(0));
    let record = || broker_config(None, NAME, Some(&wanted.to_string()));
    (wanted > settled && !has(Defect::FirstMinInsyncStays)).then(|| (wanted, vec![record()]))
}

/// Notes in the settings of all brokers that an operator has chosen their value.
pub(super) fn note_choice(image: &ClusterImage, stored: &mut BTreeMap<String, String>) {
    let highest = highest(image);
    match number(stored, NAME).is_some_and(|it| it < highest) {
        true => stored.insert(OVERRIDDEN.to_owned(), highest.to_string()),
        false => stored.remove(OVERRIDDEN),
    };
}
