//! The subscriptions: which clients push which metrics, and how often.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::InstanceId;
use crate::limits::{PATTERN_STEPS_MAX, SUBSCRIPTION_PATTERN_SIZE_MAX};
use crate::pattern::Pattern;
use crate::protocol::crc::crc32c;

/// The push interval of a subscription that has none, and of clients without a subscription.
const INTERVAL_MS_DEFAULT: i32 = 300_000;

/// The prefix that stands for all metrics.
const ALL: &str = "*";

/// The properties by which a subscription selects clients, with their names in the setting `match`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Attribute {
    InstanceId,
    ClientId,
    SoftwareName,
    SoftwareVersion,
    Address,
    Port,
}

const ATTRIBUTES: [(&str, Attribute); 6] = [
    ("client_instance_id", Attribute::InstanceId),
    ("client_id", Attribute::ClientId),
    ("client_software_name", Attribute::SoftwareName),
    ("client_software_version", Attribute::SoftwareVersion),
    ("client_source_address", Attribute::Address),
    ("client_source_port", Attribute::Port),
];

/// A client, as subscriptions see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Client {
    pub instance: InstanceId,
    pub id: Option<String>,
    pub software_name: String,
    pub software_version: String,
    pub address: String,
    pub port: u16,
}

impl Client {
    fn attribute(&self, attribute: Attribute) -> Option<String> {
        Some(match attribute {
            Attribute::InstanceId => self.instance.to_string(),
            Attribute::ClientId => self.id.clone()?,
            Attribute::SoftwareName => self.software_name.clone(),
            Attribute::SoftwareVersion => self.software_version.clone(),
            Attribute::Address => self.address.clone(),
            Attribute::Port => self.port.to_string(),
        })
    }
}

/// One subscription: a resource of the type client metrics.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Subscription {
    /// The prefixes of the metrics' names.
    metrics: Vec<String>,
    interval_ms: i32,
    /// The patterns that a client must match, all of them.
    patterns: BTreeMap<Attribute, Pattern>,
}

/// A malformed element of the setting `match`.
#[derive(Debug, thiserror::Error)]
#[error("Illegal client matching pattern: {element}")]
pub(crate) struct InvalidMatch {
    element: String,
}

impl Subscription {
    /// Reads the settings of a subscription, whose types have been checked.
    pub(crate) fn from_configs(
        configs: &BTreeMap<String, String>,
    ) -> Result<Subscription, InvalidMatch> {
        let list = |name: &str| {
            let text = configs.get(name).map_or("", |text| text.trim());
            let items = text.split(',').filter(|_| !text.is_empty());
            items.map(str::trim)
        };
        let mut patterns = BTreeMap::new();
        for item in list("match") {
            let (attribute, pattern) = condition(item).ok_or_else(|| InvalidMatch {
                element: item.to_owned(),
            })?;
            patterns.insert(attribute, pattern);
        }
        let interval = configs.get("interval.ms");
        let interval = interval.and_then(|text| text.trim().parse().ok());
        Ok(Subscription {
            metrics: list("metrics").map(str::to_owned).collect(),
            interval_ms: interval.unwrap_or(INTERVAL_MS_DEFAULT),
            patterns,
        })
    }

    /// `None` if the steps do not suffice.
    fn selects(&self, client: &Client, steps: &mut usize) -> Option<bool> {
        for (attribute, pattern) in &self.patterns {
            let value = client.attribute(*attribute);
            if !value.map_or(Some(false), |it| pattern.matches_within(&it, steps))? {
                return Some(false);
            }
        }
        Some(true)
    }
}

/// Reads an element of `match`, such as `client_id=orders-.*`. As in Kafka, equals signs at its end do not count.
fn condition(item: &str) -> Option<(Attribute, Pattern)> {
    let (name, pattern) = item.trim_end_matches('=').split_once('=')?;
    let known = ATTRIBUTES.iter().find(|(known, _)| *known == name.trim());
    if pattern.contains('=') {
        return None;
    }
    let pattern = Pattern::parse(pattern.trim()).ok()?;
    (pattern.size() <= SUBSCRIPTION_PATTERN_SIZE_MAX).then_some((known?.1, pattern))
}

/// All subscriptions of the cluster. Copies are cheap.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Subscriptions {
    all: Arc<Vec<Subscription>>,
    /// Counts the changes.
    edition: u64,
}

/// The metrics that a client should push, and their interval.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Wanted {
    /// Names this set of metrics for this client.
    pub subscription_id: i32,
    /// The prefixes of the metrics' names, or only `*`. Empty if the client should push nothing.
    pub metrics: Vec<String>,
    pub interval_ms: i32,
}

impl Subscriptions {
    /// The next edition, with the subscriptions that have these settings. Kafka may have accepted patterns that are not
    /// supported here. Such a subscription selects no client.
    pub fn replaced(
        &self,
        configs: impl Iterator<Item = BTreeMap<String, String>>,
    ) -> Subscriptions {
        let parsed = configs.filter_map(|configs| Subscription::from_configs(&configs).ok());
        Subscriptions {
            all: Arc::new(parsed.collect()),
            edition: self.edition + 1,
        }
    }

    #[doc(hidden)]
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// Grows with each change.
    pub fn edition(&self) -> u64 {
        self.edition
    }

    /// A client pushes the metrics of all subscriptions that select it, at their shortest interval.
    /// `None` if the patterns need too many steps for this client.
    pub fn of_client(&self, client: &Client) -> Option<Wanted> {
        let mut metrics = BTreeSet::new();
        let mut interval_ms = INTERVAL_MS_DEFAULT;
        let mut steps = PATTERN_STEPS_MAX;
        for subscription in self.all.iter() {
            if subscription.selects(client, &mut steps)? {
                metrics.extend(subscription.metrics.iter().cloned());
                interval_ms = interval_ms.min(subscription.interval_ms);
            }
        }
        if metrics.contains(ALL) {
            metrics = BTreeSet::from([ALL.to_owned()]);
        }
        let metrics: Vec<String> = metrics.into_iter().collect();
        Some(Wanted {
            subscription_id: subscription_id(&metrics, interval_ms, client.instance),
            metrics,
            interval_ms,
        })
    }
}

/// The number that Kafka computes. So most clients notice nothing when Kafka and Ringlog follow each other.
fn subscription_id(metrics: &[String], interval_ms: i32, instance: InstanceId) -> i32 {
    let text = format!("[{}]{interval_ms}", metrics.join(", "));
    let id = u128::from_be_bytes(instance.0);
    let folded = (id >> 64) as u64 ^ id as u64;
    let folded = (folded >> 32) as u32 ^ folded as u32;
    (crc32c(text.as_bytes()) ^ folded).cast_signed()
}

mod compat {
    use super::{BTreeMap, Subscription};

    impl Subscription {
        /// Reads the settings of a subscription, whose types have been checked.
        ///
        /// # Errors
        /// With the element of `match` that is malformed.
        pub fn parse(configs: &BTreeMap<String, String>) -> Result<Subscription, String> {
            Subscription::from_configs(configs).map_err(|why| why.element)
        }
    }
}

#[cfg(test)]
pub(super) mod tests;
