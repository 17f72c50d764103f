//! The defaults that a broker has for the topic settings that decide which records are kept.

use std::collections::BTreeMap;

use ringlog_client::Cluster;
use ringlog_client::admin::settings::{Resource, Setting, describe_visible};

use super::CommandError;

pub(super) const POLICY: &str = "cleanup.policy";
pub(super) const RETENTION_MS: &str = "retention.ms";
pub(super) const RETENTION_BYTES: &str = "retention.bytes";
pub(super) const LOCAL_MS: &str = "local.retention.ms";
pub(super) const LOCAL_BYTES: &str = "local.retention.bytes";
pub(super) const TOMBSTONE_MS: &str = "delete.retention.ms";
pub(super) const COMPACTION_LAG_MS: &str = "min.compaction.lag.ms";
pub(super) const UNCLEAN: &str = "unclean.leader.election.enable";

/// A topic setting, a broker setting that is its default, and the factor between their units. The first one with a value counts.
pub(super) const SYNONYMS: [(&str, &str, i64); 10] = [
    (POLICY, "log.cleanup.policy", 1),
    (RETENTION_MS, "log.retention.ms", 1),
    (RETENTION_MS, "log.retention.minutes", 60_000),
    (RETENTION_MS, "log.retention.hours", 3_600_000),
    (RETENTION_BYTES, "log.retention.bytes", 1),
    (LOCAL_MS, "log.local.retention.ms", 1),
    (LOCAL_BYTES, "log.local.retention.bytes", 1),
    (TOMBSTONE_MS, "log.cleaner.delete.retention.ms", 1),
    (COMPACTION_LAG_MS, "log.cleaner.min.compaction.lag.ms", 1),
    (UNCLEAN, UNCLEAN, 1),
];

/// Values by the names of topic settings. A value that is not known is missing.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct TopicValues(pub BTreeMap<String, String>);

impl TopicValues {
    pub(super) fn number(&self, name: &str) -> Option<i64> {
        self.0.get(name)?.trim().parse().ok()
    }

    /// `None` if the setting is negative, which means no limit.
    pub(super) fn limit(&self, name: &str) -> Option<i64> {
        self.number(name).filter(|it| *it >= 0)
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        let value = self.0.get(name);
        value.is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
    }

    pub(super) fn has_policy(&self, policy: &str) -> bool {
        let policies = self.0.get(POLICY);
        policies.is_some_and(|all| all.split(',').any(|it| it.trim() == policy))
    }
}

/// The settings of one broker. It has none if the user may not read them.
#[derive(Default)]
pub(super) struct BrokerSettings(Vec<Setting>);

impl BrokerSettings {
    pub(super) fn of(cluster: &mut Cluster, node: i32) -> Result<BrokerSettings, CommandError> {
        let mut described = describe_visible(cluster, &[Resource::Node(node)], None)?;
        Ok(BrokerSettings(described.remove(0).unwrap_or_default()))
    }

    pub(super) fn of_any_node(cluster: &mut Cluster) -> Result<BrokerSettings, CommandError> {
        match cluster.nodes().into_iter().find(|it| cluster.is_up(*it)) {
            Some(node) => BrokerSettings::of(cluster, node),
            None => Ok(BrokerSettings::default()),
        }
    }

    pub(super) fn topic_defaults(&self) -> TopicValues {
        self.defaults_from(|setting| setting.value.clone())
    }

    /// The defaults once the settings from `source` are changed. An empty value removes a setting there.
    pub(super) fn topic_defaults_after(
        &self,
        source: i8,
        changes: &BTreeMap<String, String>,
    ) -> TopicValues {
        self.defaults_from(|setting| {
            let Some(new) = changes.get(&setting.name) else {
                return setting.value.clone();
            };
            let mut by_source = setting.by_source.clone();
            by_source.remove(&source);
            if !new.is_empty() {
                by_source.insert(source, new.clone());
            }
            by_source.into_values().next()
        })
    }

    fn defaults_from(&self, value_of: impl Fn(&Setting) -> Option<String>) -> TopicValues {
        let mut defaults = BTreeMap::new();
        for (topic_name, broker_name, factor) in SYNONYMS {
            let setting = self.0.iter().find(|it| it.name == broker_name);
            let Some(value) = setting.and_then(&value_of) else {
                continue;
            };
            let scaled = value.trim().parse::<i64>();
            let scaled = scaled.map(|it| it.saturating_mul(factor).to_string());
            defaults
                .entry(topic_name.to_owned())
                .or_insert(scaled.unwrap_or(value));
        }
        TopicValues(defaults)
    }
}
