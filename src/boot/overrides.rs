//! Finds the settings of the start that have no effect, because the cluster has stored another value.
//!
//! An operator who edits server.properties and restarts the node expects a change. That fails silently for every setting that was
//! once changed at run time.

use std::collections::BTreeMap;

use ringlog_metadata::allowlist::Allowlist;

use crate::metadata::ClusterImage;
use crate::metadata::config::{
    BrokerConfig, ConfigEntry, ConfigSource, ConfigSynonym, ENABLED_MECHANISMS, REPORTER_ALLOWLIST,
    broker_config_def, describe_broker_config, describe_topic_config,
};
use crate::metadata::controller::raise_min_insync;

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

pub(super) fn log(image: &ClusterImage) {
    for warning in warnings(image) {
        tracing::warn!(target: "ringlog::boot", "{warning}");
    }
}

/// One warning for each overridden setting, and one if stored settings conflict with Cruise Control.
pub(super) fn warnings(image: &ClusterImage) -> Vec<String> {
    let (given, effective) = (image.static_settings(), image.settings());
    // A dedicated controller logs this before it takes office and raises the value.
    let raise = raise_min_insync(image).filter(|_| given.listeners.is_empty());
    let raised = raise.and_then(|(_, records)| image.apply(&records).ok());
    let mut warnings = between(given, raised.as_ref().map_or(effective, |it| it.settings()));
    warnings.extend(overridden_by_start(given, effective));
    // A conflict within the startup settings has already been reported.
    if given.cruise_control_conflict().is_none() {
        warnings.extend(effective.cruise_control_conflict().map(str::to_owned));
    }
    warnings
}

/// One warning for each stored authentication setting that does not apply as it is stored.
fn overridden_by_start(given: &BrokerConfig, effective: &BrokerConfig) -> Vec<String> {
    let is_overridden = |(name, text): &(&String, &String)| match name.as_str() {
        ENABLED_MECHANISMS => !given.mechanisms_lacking_in(text).is_empty(),
        other => given.overrides_stored(other),
    };
    let warning = |(name, _)| {
        format!(
            "the stored {name} does not replace the value in this node's settings, because it could lock out nodes and clients. \
             Put the value that you want into the node's settings, and run `ringlog config set --node {} {name}=`",
            given.node_id
        )
    };
    effective
        .dynamic()
        .own
        .iter()
        .filter(is_overridden)
        .map(warning)
        .collect()
}

fn between(given: &BrokerConfig, effective: &BrokerConfig) -> Vec<String> {
    let stored = effective.dynamic();
    let names = stored.own.keys().chain(stored.of_all.keys());
    let has_effect = |name: &&str| match *name {
        REPORTER_ALLOWLIST => Allowlist::compile(effective.reporter_allowlist()).is_ok(),
        ENABLED_MECHANISMS => false,
        other => {
            !given.overrides_stored(other)
                && broker_config_def(other).is_none_or(|it| !it.ignores_changes())
        }
    };
    let names = Vec::from_iter(names.map(String::as_str).filter(has_effect));
    if names.is_empty() {
        return Vec::new();
    }
    let warning = |entry: &ConfigEntry| {
        let mut sources = entry.synonyms.iter();
        let stored = sources.find(|it| it.name == entry.name)?;
        let written = sources.find(|it| it.source == ConfigSource::StaticBroker)?;
        (!is_same(stored, written, given, effective)).then(|| describe(stored, written, given))
    };
    let entries = describe_broker_config(effective, Some(&names));
    entries.iter().filter_map(warning).collect()
}

/// Secrets are not described, so they never count as the same.
fn is_same(
    stored: &ConfigSynonym,
    written: &ConfigSynonym,
    given: &BrokerConfig,
    effective: &BrokerConfig,
) -> bool {
    let (Some(one), Some(other)) = (&stored.value, &written.value) else {
        return false;
    };
    if stored.name.ends_with(&*written.name) {
        let parse = |text| broker_config_def(&written.name)?.parse(text).ok();
        return one.trim() == other.trim() || parse(one).is_some_and(|it| Some(it) == parse(other));
    }
    // The two have different units, such as log.retention.ms and log.retention.hours. Both are the default of a topic setting.
    let of_topics = describe_topic_config(&BTreeMap::new(), effective, None);
    let is_default_of = |it: &&ConfigEntry| it.synonyms.contains(stored);
    let topic_setting = of_topics.iter().find(is_default_of);
    topic_setting
        .is_some_and(|it| given.topic_default(&it.name) == effective.topic_default(&it.name))
}

fn describe(stored: &ConfigSynonym, written: &ConfigSynonym, given: &BrokerConfig) -> String {
    let shown = |it: &ConfigSynonym| match &it.value {
        Some(value) => format!("{}={}", it.name, value.trim()),
        None => it.name.to_string(),
    };
    let name = &stored.name;
    let advice = match stored.source {
        ConfigSource::DynamicBroker => format!(
            "To remove the stored value, run `ringlog config set --node {} {name}=`",
            given.node_id
        ),
        // This value cannot be removed while the cluster has eligible leaders.
        _ if name == MIN_INSYNC_REPLICAS => format!(
            "To change the stored value, run `ringlog config set {}`",
            shown(written)
        ),
        _ => format!("To remove the stored value, run `ringlog config set {name}=`"),
    };
    format!(
        "{} in this node's settings has no effect, because the cluster has stored {}, which overrides it. {advice}",
        shown(written),
        shown(stored)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::config::DynamicConfigs;

    fn warned(written: &str, stored: &str, is_own: bool) -> String {
        let tls = [
            ("listeners", "SSL://:1"),
            ("ssl.keystore.location", "old.pem"),
        ];
        let pairs = [&tls[..], &[written.split_once('=').unwrap()]].concat();
        let (given, _) = BrokerConfig::parse(&pairs).unwrap();
        let (name, value) = stored.split_once('=').unwrap();
        let mut dynamic = DynamicConfigs::default();
        let scope = if is_own {
            &mut dynamic.own
        } else {
            &mut dynamic.of_all
        };
        scope.insert(name.to_owned(), value.to_owned());
        between(&given, &given.with_dynamic(dynamic).unwrap()).join("\n")
    }

    #[test]
    fn an_overridden_setting_is_named_with_the_command_that_applies_it() {
        for (written, stored, is_own, command) in [
            (
                "min.insync.replicas=2",
                "min.insync.replicas=1",
                false,
                "min.insync.replicas=2`",
            ),
            (
                "min.insync.replicas=1",
                "min.insync.replicas=2",
                false,
                "min.insync.replicas=1`",
            ),
            (
                "log.retention.hours=2",
                "log.retention.ms=2",
                false,
                "log.retention.ms=`",
            ),
            (
                "max.connections=5",
                "max.connections=6",
                true,
                "--node 1 max.connections=`",
            ),
            (
                "ssl.keystore.location=new.pem",
                "listener.name.ssl.ssl.keystore.location=old.pem",
                true,
                "--node 1 listener.name.ssl.ssl.keystore.location=`",
            ),
        ] {
            let warning = warned(written, stored, is_own);
            assert!(
                warning.starts_with(written) && warning.contains(stored),
                "{warning}"
            );
            assert!(
                warning.contains(&format!("`ringlog config set {command}")),
                "{warning}"
            );
        }
    }

    #[test]
    fn the_same_value_has_no_warning() {
        for (written, stored) in [
            ("min.insync.replicas=2 ", "min.insync.replicas=2"),
            ("log.retention.hours=2", "log.retention.ms=7200000"),
            (
                "unclean.leader.election.enable=TRUE",
                "unclean.leader.election.enable=true",
            ),
            ("num.partitions=2", "message.max.bytes=5000"),
            ("num.io.threads=2", "num.io.threads=3"),
        ] {
            assert_eq!(warned(written, stored, false), "");
        }
    }

    #[test]
    fn only_a_usable_allowlist_overrides_the_configured_one() {
        let line = |patterns: &str| format!("{REPORTER_ALLOWLIST}={patterns}");
        assert_ne!(warned(&line("a"), &line("b"), false), "");
        assert_eq!(warned(&line("a"), &line("(?!a).*"), false), "");
    }

    #[test]
    fn a_secret_is_not_shown() {
        let stored = "listener.name.ssl.ssl.key.password=hush2";
        let warning = warned("ssl.key.password=hush1", stored, true);
        assert!(
            warning.starts_with("ssl.key.password in") && !warning.contains("hush"),
            "{warning}"
        );
    }
}
