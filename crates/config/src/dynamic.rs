//! The settings of brokers that were changed at run time (KIP-226). They override the settings of the start.

use std::collections::BTreeMap;

#[doc(hidden)]
pub const THROTTLED_RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];

/// Settings that were changed at run time, as text.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct DynamicConfigs {
    /// The settings for this broker. They override those for all brokers.
    pub own: BTreeMap<String, String>,
    pub of_all: BTreeMap<String, String>,
}

impl DynamicConfigs {
    /// The settings that count for this broker.
    pub(super) fn merged(&self) -> BTreeMap<&String, &String> {
        self.of_all.iter().chain(&self.own).collect()
    }

    /// True if all settings but the rates of replication quotas are the same.
    #[doc(hidden)]
    pub fn differs_only_in_throttles(&self, other: &DynamicConfigs) -> bool {
        let is_other = |it: &(&String, &String)| !THROTTLED_RATES.contains(&it.0.as_str());
        let mut both = [(&self.own, &other.own), (&self.of_all, &other.of_all)].into_iter();
        both.all(|(a, b)| a.iter().filter(is_other).eq(b.iter().filter(is_other)))
    }
}
