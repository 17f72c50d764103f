//! The settings in DescribeConfigs responses, for topics, the broker, groups and client metrics subscriptions.

use std::borrow::{Borrow, Cow};
use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::broker::{BrokerConfig, broker_config_def};
use super::broker_table::{RUN_TIME_ONLY, run_time_config_def};
use super::changed::store_def;
use super::connections::listener_limit_def;
use super::def::{ConfigDef, ConfigType, Value};
use super::dynamic::family;
use super::group_table::{CLIENT_METRICS_CONFIGS, GROUP_CONFIGS};
use super::topic_table::{TOPIC_CONFIGS, Unit, synonyms};
use super::values::all_defs;

/// The source of a value. The numbers are those of DescribeConfigs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(i8)]
pub enum ConfigSource {
    /// An override of the topic.
    Topic = 1,
    /// Changed at run time, for this broker.
    DynamicBroker = 2,
    /// Changed at run time, for all brokers.
    DynamicDefaultBroker = 3,
    /// From the broker's file or flags.
    StaticBroker = 4,
    Default = 5,
    /// The level of a logger.
    BrokerLogger = 6,
    /// The client metrics subscription's own.
    ClientMetrics = 7,
    /// The group's own.
    Group = 8,
}

impl ConfigSource {
    /// The source's number in DescribeConfigs.
    pub const fn code(self) -> i8 {
        self as i8
    }
}

/// A possible source of a value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigSynonym {
    /// The name of the setting in that source.
    pub name: Cow<'static, str>,
    /// The value in that source. `None` for a secret.
    pub value: Option<String>,
    pub source: ConfigSource,
}

/// A setting in a DescribeConfigs response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigEntry {
    pub name: Cow<'static, str>,
    /// The value in effect. `None` if it is unset or a secret.
    pub value: Option<String>,
    pub source: ConfigSource,
    /// True if it cannot be changed at run time.
    pub is_read_only: bool,
    /// True for a secret.
    pub is_sensitive: bool,
    /// All sources with a value, the strongest first.
    pub synonyms: Vec<ConfigSynonym>,
    pub kind: ConfigType,
    /// A short description for users.
    pub documentation: String,
}

/// Every setting of a topic with these overrides, by name, or only those in `only`.
pub fn describe_topic_config(
    overrides: &BTreeMap<String, String>,
    broker: &BrokerConfig,
    only: Option<&[&str]>,
) -> Vec<ConfigEntry> {
    let shown = |def: &&ConfigDef| !def.internal || overrides.contains_key(def.name);
    let entries = TOPIC_CONFIGS
        .iter()
        .filter(shown)
        .filter(wanted(only))
        .map(|def| topic_entry(def, overrides, broker))
        .collect();
    sorted(entries)
}

/// Every setting of the broker, by name, or only those in `only`.
pub fn describe_broker_config(broker: &BrokerConfig, only: Option<&[&str]>) -> Vec<ConfigEntry> {
    let shown = |def: &&ConfigDef| !def.internal || broker.is_given(def.name);
    let is_set = |def: &&ConfigDef| !given_texts(&[def.name], broker).is_empty();
    let entries = all_defs()
        .filter(shown)
        .chain(RUN_TIME_ONLY.iter().filter(is_set))
        .filter(wanted(only))
        .map(|def| broker_entry(def, broker))
        .chain(listener_limits(broker, only))
        .collect();
    sorted(entries)
}

/// The settings that were changed at run time for all brokers, by name, or only those in `only`.
pub fn describe_broker_defaults(broker: &BrokerConfig, only: Option<&[&str]>) -> Vec<ConfigEntry> {
    let changed = broker.dynamic.of_all.iter();
    let def = |name: &String| broker_config_def(name).or_else(|| run_time_config_def(name));
    let known = changed.filter_map(|(name, text)| Some((def(name)?, text)));
    let wanted = wanted(only);
    let is_of_all = |synonym: &ConfigSynonym| synonym.source == ConfigSource::DynamicDefaultBroker;
    let limits = listener_limits(broker, only).into_iter();
    let limits = limits.filter_map(|mut entry| {
        let text = broker.dynamic.of_all.get(&*entry.name)?;
        entry.value = Some(text.clone()).filter(|_| !entry.is_sensitive);
        entry.source = ConfigSource::DynamicDefaultBroker;
        entry.synonyms.retain(is_of_all);
        Some(entry)
    });
    known
        .filter(|(def, _)| wanted(def))
        .map(|(def, text)| {
            let mut synonyms = broker_synonyms(def.name, broker);
            synonyms.retain(is_of_all);
            entry(def, Some(text.clone()), !def.dynamic, synonyms)
        })
        .chain(limits)
        .collect()
}

/// The limits and the stores of single listeners that are set, or only those in `only`.
fn listener_limits(broker: &BrokerConfig, only: Option<&[&str]>) -> Vec<ConfigEntry> {
    let sources = [
        (&broker.dynamic.own, ConfigSource::DynamicBroker),
        (&broker.dynamic.of_all, ConfigSource::DynamicDefaultBroker),
        (&broker.of_listeners, ConfigSource::StaticBroker),
    ];
    let mut names: BTreeSet<&str> = sources
        .iter()
        .flat_map(|(texts, _)| texts.keys().map(String::as_str))
        .collect();
    if let Some(only) = only.filter(|only| !only.is_empty()) {
        let only: HashSet<&str> = only.iter().copied().collect();
        names.retain(|name| only.contains(name));
    }
    let describe = |name: &str| {
        let def = listener_limit_def(name).or(store_def(name))?;
        let own = sources.iter().filter_map(|(texts, source)| {
            Some(ConfigSynonym {
                value: Some(texts.get(name)?.clone()).filter(|_| !def.is_sensitive()),
                name: name.to_owned().into(),
                source: *source,
            })
        });
        let synonyms: Vec<_> = own.chain(broker_synonyms(def.name, broker)).collect();
        let value = synonyms.first()?.value.clone();
        // Kafka calls them read-only, although they can change.
        Some(ConfigEntry {
            name: name.to_owned().into(),
            ..entry(def, value, true, synonyms)
        })
    };
    names.into_iter().filter_map(describe).collect()
}

/// Every setting of a group with these overrides, by name; those of `only` when it is given.
pub fn describe_group_config(
    overrides: &BTreeMap<String, String>,
    broker: &BrokerConfig,
    only: Option<&[&str]>,
) -> Vec<ConfigEntry> {
    let mut entries = by_name(GROUP_CONFIGS, only, |def| {
        let entry = group_entry(def, broker);
        overridden(entry, overrides, ConfigSource::Group)
    });
    let is_internal = |name: &str| {
        GROUP_CONFIGS
            .iter()
            .any(|def| def.name == name && def.internal)
    };
    entries.retain(|entry| !is_internal(&entry.name) || overrides.contains_key(&*entry.name));
    entries
}

/// Every setting of a client metrics subscription with these overrides, by name; those of `only` when it is given.
/// Defaults have no synonym here, as in Kafka.
pub fn describe_client_metrics_config(
    overrides: &BTreeMap<String, String>,
    only: Option<&[&str]>,
) -> Vec<ConfigEntry> {
    by_name(CLIENT_METRICS_CONFIGS, only, |def| {
        let value = def.default_value().map(|value| value.to_string());
        let entry = entry(def, value, false, Vec::new());
        overridden(entry, overrides, ConfigSource::ClientMetrics)
    })
}

/// The entry with the resource's own value, if it has one.
fn overridden(
    mut entry: ConfigEntry,
    overrides: &BTreeMap<String, String>,
    source: ConfigSource,
) -> ConfigEntry {
    if let Some(value) = overrides.get(&*entry.name) {
        entry.value = Some(value.clone());
        entry.source = source;
        let synonym = ConfigSynonym {
            name: entry.name.clone(),
            value: Some(value.clone()),
            source,
        };
        entry.synonyms.insert(0, synonym);
    }
    entry
}

fn by_name(
    defs: &'static [ConfigDef],
    only: Option<&[&str]>,
    describe: impl Fn(&'static ConfigDef) -> ConfigEntry,
) -> Vec<ConfigEntry> {
    let entries = defs.iter().filter(wanted(only)).map(describe).collect();
    sorted(entries)
}

/// Every setting of a topic with these overrides, by name, for the CreateTopics response.
///
/// Kafka computes them differently than for DescribeConfigs. Values stay as they were written, and only given broker
/// settings count as such.
#[doc(hidden)]
pub fn describe_created_topic(
    overrides: &BTreeMap<String, String>,
    broker: &BrokerConfig,
) -> Vec<ConfigEntry> {
    let given = |def: &ConfigDef| {
        let names = synonyms(def.name);
        let of_broker: Vec<&'static str> = names.iter().map(|(name, _)| *name).collect();
        let (name, text, source) = given_texts(&of_broker, broker).into_iter().next()?;
        let (_, unit) = names.iter().find(|(known, _)| *known == name)?;
        let number = text.trim().parse().ok().filter(|_| *unit != Unit::Same);
        let text = number.map_or_else(|| text.to_owned(), |n| unit.to_ms(n).to_string());
        Some((text, source))
    };
    let shown = |def: &&ConfigDef| !def.internal || overrides.contains_key(def.name);
    let describe = |def: &'static ConfigDef| {
        let (value, source) = match (overrides.get(def.name), given(def)) {
            (Some(text), _) => (Some(text.clone()), ConfigSource::Topic),
            (None, Some((text, source))) => (Some(text), source),
            (None, None) => (def.default.map(str::to_owned), ConfigSource::Default),
        };
        ConfigEntry {
            source,
            ..entry(def, value, false, Vec::new())
        }
    };
    let entries = TOPIC_CONFIGS.iter().filter(shown).map(describe).collect();
    sorted(entries)
}

fn sorted(mut entries: Vec<ConfigEntry>) -> Vec<ConfigEntry> {
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    entries
}

/// Selects the settings in `only`. An empty list or none selects all settings.
fn wanted(only: Option<&[&str]>) -> impl Fn(&&'static ConfigDef) -> bool {
    let names: HashSet<&str> = only.unwrap_or_default().iter().copied().collect();
    move |def| names.is_empty() || names.contains(def.name)
}

fn topic_entry(
    def: &'static ConfigDef,
    overrides: &BTreeMap<String, String>,
    broker: &BrokerConfig,
) -> ConfigEntry {
    let mut found = Vec::new();
    let value = match overrides.get(def.name) {
        Some(text) => {
            // Values that cannot be parsed are shown as text, because a description must not fail.
            let value = def
                .parse(text)
                .map_or_else(|_| text.clone(), |value| value.to_string());
            let source = ConfigSource::Topic;
            found.push(ConfigSynonym {
                name: def.name.into(),
                value: Some(value.clone()),
                source,
            });
            Some(value)
        }
        None => broker.topic_default(def.name).map(Value::to_string),
    };
    if let Some((strongest, _)) = synonyms(def.name).first() {
        found.extend(broker_synonyms(strongest, broker));
    }
    // Topic settings can always be changed at run time.
    entry(def, value, false, found)
}

fn broker_entry(def: &'static ConfigDef, broker: &BrokerConfig) -> ConfigEntry {
    let synonyms = broker_synonyms(def.name, broker);
    let value = match broker.values.knows(def.name) {
        true => broker.values.get(def.name).map(Value::to_string),
        false => synonyms.first().and_then(|synonym| synonym.value.clone()),
    };
    entry(def, value, !def.dynamic, synonyms)
}

/// A group's setting has the value of the broker's setting, if the broker has one with that name.
fn group_entry(def: &'static ConfigDef, broker: &BrokerConfig) -> ConfigEntry {
    let name = match def.name {
        "streams.assignor.name" => "group.streams.assignors".to_owned(),
        name => format!("group.{name}"),
    };
    if let Some(of_broker) = broker_config_def(&name) {
        let told = broker_entry(of_broker, broker);
        return entry(def, told.value, false, told.synonyms);
    }
    let value = def.default_value().map(|value| value.to_string());
    let synonym = ConfigSynonym {
        name: def.name.into(),
        value: value.clone(),
        source: ConfigSource::Default,
    };
    entry(def, value, false, vec![synonym])
}

fn entry(
    def: &'static ConfigDef,
    value: Option<String>,
    is_read_only: bool,
    synonyms: Vec<ConfigSynonym>,
) -> ConfigEntry {
    ConfigEntry {
        name: def.name.into(),
        value: value.filter(|_| !def.is_sensitive()),
        source: synonyms
            .first()
            .map_or(ConfigSource::Default, |first| first.source),
        is_read_only,
        is_sensitive: def.is_sensitive(),
        synonyms,
        kind: def.kind,
        documentation: def.documentation(),
    }
}

/// The sources of `name`'s value: given ones before defaults. Sources before the first mention of the name itself are
/// dropped, as in Kafka. So a topic's `retention.ms` has no synonym if only `log.retention.hours` has a value.
fn broker_synonyms(name: &'static str, broker: &BrokerConfig) -> Vec<ConfigSynonym> {
    let family = family(name);
    let given = given_texts(&family, broker)
        .into_iter()
        .map(|(name, text, source)| (name, text.to_owned(), source));
    let default = family.iter().filter_map(|name| {
        let value = all_defs().find(|def| def.name == *name)?.default_value()?;
        Some((*name, value.to_string(), ConfigSource::Default))
    });
    let is_secret = |name: &str| all_defs().any(|def| def.name == name && def.is_sensitive());
    given
        .chain(default)
        .skip_while(|(found, ..)| *found != name)
        .map(|(name, text, source)| {
            let value = Some(text).filter(|_| !is_secret(name));
            ConfigSynonym {
                name: name.into(),
                value,
                source,
            }
        })
        .collect()
}

/// The given values of these settings: first those of run time, then those of the start.
fn given_texts<'b>(
    names: &[&'static str],
    broker: &'b BrokerConfig,
) -> Vec<(&'static str, &'b str, ConfigSource)> {
    fn of<'b, K: Borrow<str> + Ord>(
        texts: &'b BTreeMap<K, String>,
        names: &[&'static str],
        source: ConfigSource,
    ) -> Vec<(&'static str, &'b str, ConfigSource)> {
        let found = names.iter().map(|name| (*name, texts.get(*name)));
        found
            .filter_map(|(name, text)| Some((name, text?.as_str(), source)))
            .collect()
    }
    let dynamic = &broker.dynamic;
    [
        of(&dynamic.own, names, ConfigSource::DynamicBroker),
        of(&dynamic.of_all, names, ConfigSource::DynamicDefaultBroker),
        of(&broker.given, names, ConfigSource::StaticBroker),
    ]
    .concat()
}
