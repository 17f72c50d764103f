use std::collections::{BTreeMap, BTreeSet};

use super::broker;
use crate::setting::{Setting, rows};
use crate::table::{
    all_defs, broker_settings, client_metrics_settings, group_settings, topic_settings,
};
use crate::testing::overrides;
use crate::*;

#[test]
fn tables_are_sound() {
    let tables: [Vec<&Setting>; 4] = [
        broker_settings().collect(),
        topic_settings().collect(),
        group_settings().collect(),
        client_metrics_settings().collect(),
    ];
    for table in tables {
        let names: BTreeSet<&str> = table.iter().map(|it| it.def.name).collect();
        assert_eq!(names.len(), table.len(), "a name stands once");
        for Setting { def, synonyms, .. } in table {
            if let Some(text) = def.default {
                let value = def.parse(text);
                let value = value.unwrap_or_else(|e| panic!("{}: {e}", def.name));
                assert_eq!(value.to_string(), text, "{}", def.name);
            }
            let is_described = !def.doc.is_empty();
            assert!(def.status == Status::NotYet || is_described, "{}", def.name);
            for synonym in *synonyms {
                assert!(broker_config_def(synonym.def.name).is_some(), "{synonym:?}");
            }
        }
    }
    assert!(all_defs().count() > 350, "every name that Kafka 4.4 knows");
}

#[test]
fn the_manual_shows_the_default_that_the_synonyms_supply() {
    let broker = BrokerConfig::default();
    for setting in topic_settings().chain(group_settings()) {
        if let Some(shown) = setting.def.default_value() {
            let supplied = broker.values.default_of(setting);
            assert_eq!(supplied, Some(shown), "{}", setting.def.name);
        }
    }
}

/// In a table, the next two mistakes fail the build.
#[test]
#[should_panic = "a row with a field has an effect"]
fn a_row_with_a_field_cannot_be_without_effect() {
    Setting::NEW.int("a").doc("A.").not_yet().field("a");
}

#[test]
#[should_panic = "a synonym has an effect exactly if its setting has one"]
fn the_synonym_of_a_setting_with_an_effect_cannot_be_without_effect() {
    const WITHOUT_EFFECT: &[Setting] = rows! { int "log.a"; };
    Setting::NEW
        .int("a")
        .doc("A.")
        .with_synonyms(WITHOUT_EFFECT);
}

#[test]
fn the_flush_scheduler_interval_is_reported_with_its_effect() {
    let pairs = [("log.flush.scheduler.interval.ms", "7")];
    let (config, warnings) = BrokerConfig::parse(&pairs).unwrap();
    assert_eq!(TopicConfig::defaults(&config).flush_ms, 7);
    assert_eq!(warnings, []);
}

#[test]
fn group_settings_are_described_with_their_effect() {
    let entries = describe_group_config(&BTreeMap::new(), &broker(&[]), None);
    let idle = entries
        .iter()
        .filter(|it| it.documentation.contains("effect in Ringlog yet"));
    let idle: Vec<&str> = idle.map(|it| &*it.name).collect();
    assert_eq!(
        idle,
        [
            "streams.assignor.name",
            "streams.rack.aware.assignment.tags"
        ]
    );
}

#[test]
fn a_long_group_setting_keeps_its_range() {
    let own = overrides(&[("streams.acceptable.recovery.lag", "5000000000")]);
    let settings = broker(&[]).streams_group(&own);
    assert_eq!(settings.acceptable_recovery_lag, 5_000_000_000);
}
