//! Every setting, one row each, and the lookups by name. [`rows`](crate::setting::rows) explains the format of a row.

pub(crate) mod broker;
pub mod cruise_control;
pub(crate) mod group;
pub(crate) mod link;
pub(crate) mod not_yet;
pub(crate) mod remote;
mod security;
pub(crate) mod topic;

use std::collections::BTreeMap;
use std::sync::LazyLock;

pub use link::link_settings;

use crate::def::ConfigDef;
use crate::setting::{Setting, Unit};

type Tables = &'static [&'static [Setting]];

/// The broker's settings, except those that are the default of a topic or group setting. These are in that setting's row.
const BROKER: Tables = &[
    broker::KAFKA,
    broker::RINGLOG,
    group::CONSUMER_BROKER,
    group::SHARE_BROKER,
    group::STREAMS_BROKER,
    group::SHARE_COORDINATOR,
    remote::REMOTE,
    security::SECURITY,
    not_yet::NOT_YET,
];

const GROUP: Tables = &[
    group::CONSUMER_GROUP,
    group::SHARE_GROUP,
    group::STREAMS_GROUP,
];

/// Every setting of a topic: Kafka 4.4's, then Ringlog's own.
pub const TOPIC_CONFIGS: &[ConfigDef] = &defs::<{ topic::TOPIC.len() }>(&[topic::TOPIC]);

/// Every setting of a group.
#[doc(hidden)]
pub const GROUP_CONFIGS: &[ConfigDef] = &defs::<{ count(GROUP) }>(GROUP);

/// Every setting of a client metrics subscription.
#[doc(hidden)]
pub const CLIENT_METRICS_CONFIGS: &[ConfigDef] =
    &defs::<{ group::CLIENT_METRICS.len() }>(&[group::CLIENT_METRICS]);

/// Every setting of the broker, by name.
static BROKER_SETTINGS: LazyLock<BTreeMap<&str, &Setting>> = LazyLock::new(|| {
    let mut by_name = BTreeMap::new();
    let defaults = topic::TOPIC.iter().chain(group_settings());
    let defaults = defaults.flat_map(|setting| setting.synonyms);
    for setting in BROKER.iter().copied().flatten().chain(defaults) {
        let name = setting.def.name;
        let earlier = by_name.insert(name, setting);
        assert!(earlier.is_none(), "{name} has two rows");
    }
    by_name
});

/// The broker's setting with this name.
pub fn broker_config_def(name: &str) -> Option<&'static ConfigDef> {
    let setting = broker_setting(name)?;
    (!setting.is_run_time_only).then_some(&setting.def)
}

/// The setting with this name, if it is accepted only at run time.
pub fn run_time_config_def(name: &str) -> Option<&'static ConfigDef> {
    let setting = broker_setting(name)?;
    setting.is_run_time_only.then_some(&setting.def)
}

/// The setting of a topic with this name.
pub fn topic_config_def(name: &str) -> Option<&'static ConfigDef> {
    TOPIC_CONFIGS.iter().find(|def| def.name == name)
}

pub(crate) fn broker_setting(name: &str) -> Option<&'static Setting> {
    BROKER_SETTINGS.get(name).copied()
}

/// Every setting of the broker, sorted by name.
pub fn broker_settings() -> impl Iterator<Item = &'static Setting> {
    BROKER_SETTINGS.values().copied()
}

/// The broker's settings that a configuration file can have, sorted by name.
pub(crate) fn all_defs() -> impl Iterator<Item = &'static ConfigDef> {
    let in_files = broker_settings().filter(|setting| !setting.is_run_time_only);
    in_files.map(|setting| &setting.def)
}

pub fn topic_settings() -> impl Iterator<Item = &'static Setting> {
    topic::TOPIC.iter()
}

pub fn group_settings() -> impl Iterator<Item = &'static Setting> {
    GROUP.iter().copied().flatten()
}

pub fn client_metrics_settings() -> impl Iterator<Item = &'static Setting> {
    group::CLIENT_METRICS.iter()
}

/// The broker settings that give one value in different units, the strongest first (Kafka's
/// `DynamicBrokerConfig.brokerConfigSynonyms`).
pub(crate) fn family(name: &'static str) -> Vec<&'static str> {
    // As in Kafka, a mere fallback such as log.flush.scheduler.interval.ms is in the family of the strongest name, but has no
    // other names itself.
    let is_member = |(rank, synonym): (usize, &Setting)| {
        synonym.def.name == name && (rank == 0 || synonym.unit != Unit::Same)
    };
    let mut families = topic_settings().map(|setting| setting.synonyms);
    match families.find(|synonyms| synonyms.iter().enumerate().any(is_member)) {
        Some(synonyms) => synonyms.iter().map(|synonym| synonym.def.name).collect(),
        None => vec![name],
    }
}

const fn count(tables: Tables) -> usize {
    match tables {
        [] => 0,
        [first, rest @ ..] => first.len() + count(rest),
    }
}

/// The definitions of all `N` rows of these tables. Constants cannot use iterators.
const fn defs<const N: usize>(mut tables: Tables) -> [ConfigDef; N] {
    let mut defs = [Setting::NEW.def; N];
    let mut at = 0;
    while let [table, later @ ..] = tables {
        let mut rows = *table;
        while let [row, rest @ ..] = rows {
            defs[at] = row.def;
            at += 1;
            rows = rest;
        }
        tables = later;
    }
    defs
}
