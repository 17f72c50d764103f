//! docs/reference/settings.md, from the definitions with which the broker parses and describes its settings.

use std::collections::BTreeMap;

use ringlog::metadata::config::{
    BrokerConfig, Check, ConfigDef, ConfigType, READ_AT_START, Status, broker_config_def,
    describe_broker_config, describe_topic_config, is_of_store, run_time_config_def,
    topic_config_def,
};

use super::{check, code, code_list, prose, table};

/// Settings for users that DescribeConfigs shows only once they are set, as in Kafka.
const HIDDEN: [&str; 5] = [
    "follower.replication.throttled.rate",
    "leader.replication.throttled.rate",
    "producer.id.expiration.check.interval.ms",
    "replica.alter.log.dirs.io.max.bytes.per.second",
    "unstable.api.versions.enable",
];

#[test]
fn the_page_of_settings_is_up_to_date() {
    let (of_brokers, idle_of_brokers): (Vec<_>, Vec<_>) =
        broker_defs().into_iter().partition(is_in_effect);
    let (own, of_kafka): (Vec<ConfigDef>, Vec<ConfigDef>) = of_brokers
        .iter()
        .partition(|def| def.name.starts_with("ringlog.") || def.name == "fetch.zero.copy");
    let (of_topics, idle_of_topics): (Vec<_>, Vec<_>) = topic_defs(&of_brokers)
        .into_iter()
        .partition(|(def, _)| is_in_effect(def));
    let idle_of_topics = idle_of_topics.into_iter().map(|(def, _)| def);
    let parts = [
        ("own", broker_table(&own)),
        ("brokers", broker_table(&of_kafka)),
        ("topics", topic_table(&of_topics)),
        ("brokers, no effect", names(idle_of_brokers.into_iter())),
        ("topics, no effect", names(idle_of_topics)),
    ];
    check("docs/reference/settings.md", &parts);
}

fn is_in_effect(def: &ConfigDef) -> bool {
    def.status == Status::InEffect
}

fn broker_defs() -> Vec<ConfigDef> {
    let described = describe_broker_config(&BrokerConfig::default(), None);
    let mut names: Vec<&str> = described.iter().map(|it| &*it.name).chain(HIDDEN).collect();
    names.sort_unstable();
    let def = |name| broker_config_def(name).or(run_time_config_def(name));
    let defs = names.into_iter().map(|name| *def(name).expect(name));
    defs.collect()
}

/// The settings of topics, each with the broker's setting that gives its default.
fn topic_defs(of_brokers: &[ConfigDef]) -> Vec<(ConfigDef, Option<String>)> {
    // A description names only synonyms that have a value, and those such as `log.retention.ms` have no default.
    let is_unset = |def: &&ConfigDef| def.kind == ConfigType::Long && def.default.is_none();
    let unset = of_brokers.iter().filter(is_unset);
    let pairs: Vec<_> = unset.map(|def| (def.name, "1")).collect();
    let (broker, _) = BrokerConfig::parse(&pairs).expect("valid settings");
    let described = describe_topic_config(&BTreeMap::new(), &broker, None);
    let defs = described.iter().map(|entry| {
        let def = topic_config_def(&entry.name).expect("a definition");
        (*def, entry.synonyms.first().map(|it| code(&it.name)))
    });
    defs.collect()
}

fn broker_table(defs: &[ConfigDef]) -> String {
    let head = ["setting", "default", "values", "at run time", "meaning"];
    table(head, defs.iter().map(|def| row(def, at_run_time(def))))
}

fn topic_table(defs: &[(ConfigDef, Option<String>)]) -> String {
    let head = ["setting", "default", "values", "broker setting", "meaning"];
    let rows = defs
        .iter()
        .map(|(def, synonym)| row(def, synonym.as_deref().unwrap_or_default()));
    table(head, rows)
}

fn row(def: &ConfigDef, fourth: &str) -> [String; 5] {
    let default = match def.default {
        None => String::new(),
        Some("") => "empty".to_owned(),
        Some(text) => code(text),
    };
    let name = code(def.name);
    [name, default, values(def), fourth.into(), prose(def.doc)]
}

/// Kafka can also change the listeners, their logins and their TLS at run time. Ringlog changes only their stores.
fn at_run_time(def: &ConfigDef) -> &'static str {
    let protects = def.name.starts_with("sasl.") || def.name.starts_with("ssl.");
    if run_time_config_def(def.name).is_some() {
        "only"
    } else if is_of_store(def.name) {
        "per listener"
    } else if def.dynamic && !protects && !READ_AT_START.contains(&def.name) {
        "yes"
    } else {
        ""
    }
}

fn values(def: &ConfigDef) -> String {
    let kind = def.kind.name().to_lowercase();
    match def.check {
        Check::AtLeast(min) => format!("{kind}, from {min}"),
        Check::Between(min, max) => format!("{min} to {max}"),
        Check::Fraction(min, max) => format!("{min:.1} to {max:.1}"),
        Check::Level(min, max) => format!("{min} to {max}, or -1"),
        Check::OneOf(texts) | Check::OneOfAnyCase(texts) => code_list(texts),
        Check::Distinct { of, .. } if !of.is_empty() => format!("list of {}", code_list(of)),
        Check::Any | Check::Distinct { .. } | Check::NonEmpty | Check::ThrottledReplicas => kind,
    }
}

/// A list with one item for all names that begin with the same word.
fn names(defs: impl Iterator<Item = ConfigDef>) -> String {
    let names: Vec<&str> = defs.map(|def| def.name).collect();
    let items = names.chunk_by(|a, b| a.split('.').next() == b.split('.').next());
    items.map(|it| format!("- {}\n", code_list(it))).collect()
}
