//! The rules for topics with tiered storage, with the messages of Kafka's `LogConfig`.

use std::collections::BTreeMap;

use super::{BrokerConfig, ConfigDef, InvalidValue, Values, topic_values};
use crate::log::Tier;
use crate::remote;

const ENABLE: &str = "remote.storage.enable";

pub(super) fn check(values: &Values, node: &BrokerConfig) -> Result<(), InvalidValue> {
    let why = if !values.flag(ENABLE) {
        return Ok(());
    } else if !remote::is_on(&node.values) {
        "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."
    } else if values.has("cleanup.policy", "compact") {
        "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list."
    } else {
        return ["bytes", "ms"]
            .into_iter()
            .try_for_each(|unit| check_retention(values, unit));
    };
    Err(InvalidValue(why.to_owned()))
}

/// Compares what stays on the brokers with what stays at all.
fn check_retention(values: &Values, unit: &str) -> Result<(), InvalidValue> {
    let names =
        ["retention", "local.retention", "remote.copy.lag"].map(|it| format!("{it}.{unit}"));
    let [kept, local, lag] = names.each_ref().map(|it| values.number(it));
    let [of_kept, of_local, of_lag] = names;
    let stays = if local == -2 { kept } else { local };
    let invalid = |name, value, why| {
        format!("Invalid value {value} for configuration {name}: Value must not {why}")
    };
    Err(InvalidValue(if kept >= 0 && local == -1 {
        invalid(
            &of_local,
            local,
            format!("be -1 as {of_kept} value is set as {kept}."),
        )
    } else if kept >= 0 && local > kept {
        invalid(
            &of_local,
            local,
            format!("be more than {of_kept} property value: {kept}"),
        )
    } else if values.flag("remote.log.copy.disable") && stays != kept {
        format!(
            "When `remote.log.copy.disable` is set to true, the `{of_local}` and `{of_kept}` must be set to the identical value \
             because there will be no more logs copied to the remote storage."
        )
    } else if stays >= 0 && lag > stays {
        invalid(
            &of_lag,
            lag,
            format!("exceed {of_local} (effective value: {stays})"),
        )
    } else {
        return Ok(());
    }))
}

/// The settings of a tiered topic for its logs.
#[doc(hidden)]
pub fn tier_of(overrides: &BTreeMap<String, String>, node: &BrokerConfig) -> Tier {
    // Such a topic is not in any image. Without limits, nothing is copied or deleted.
    let Ok(values) = topic_values(overrides, node, ConfigDef::parse_existing) else {
        return Tier {
            copies: true,
            ..Tier::default()
        };
    };
    let or_inherited = |name: String, mark: i64, other: i64| match values.number(&name) {
        own if own == mark => other,
        own => own,
    };
    let [(local_ms, lag_ms), (local_bytes, lag_bytes)] = ["ms", "bytes"].map(|unit| {
        let whole = values.number(&format!("retention.{unit}"));
        let local = or_inherited(format!("local.retention.{unit}"), -2, whole);
        (
            local,
            or_inherited(format!("remote.copy.lag.{unit}"), -1, local),
        )
    });
    Tier {
        copies: !values.flag("remote.log.copy.disable"),
        local_retention_ms: (local_ms >= 0).then_some(local_ms),
        local_retention_bytes: local_bytes.try_into().ok(),
        copy_lag_ms: (lag_ms >= 0).then_some(lag_ms),
        copy_lag_bytes: lag_bytes.try_into().ok(),
    }
}

/// Checks the next settings of a topic that has tiered storage. Without it, its remote records are lost.
#[doc(hidden)]
pub fn check_still_tiered(after: &BTreeMap<String, String>) -> Result<(), InvalidValue> {
    let is_on = |name: &str| {
        after
            .get(name)
            .is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
    };
    match is_on(ENABLE) || is_on("remote.log.delete.on.disable") {
        true => Ok(()),
        false => Err(InvalidValue(
            "It is invalid to disable remote storage without deleting remote data. If you want to keep the remote data and turn to \
             read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable remote storage \
             and delete all remote data, please set `remote.storage.enable=false,remote.log.delete.on.disable=true`."
                .to_owned(),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::super::TopicConfig;
    use super::*;
    use crate::testing::overrides;

    #[test]
    fn a_topic_inherits_its_local_limits() {
        let node = BrokerConfig::parse(&[("log.local.retention.bytes", "9")])
            .unwrap()
            .0;
        let topic = overrides(&[("retention.ms", "5"), ("remote.copy.lag.ms", "-1")]);
        let expected = Tier {
            copies: true,
            local_retention_ms: Some(5),
            local_retention_bytes: Some(9),
            copy_lag_ms: Some(5),
            copy_lag_bytes: Some(9),
        };
        assert_eq!(tier_of(&topic, &node), expected);
    }

    #[test]
    fn a_controller_admits_tiered_topics_without_a_store() {
        let (controller, warnings) = BrokerConfig::parse(&[
            ("process.roles", "controller"),
            ("controller.quorum.bootstrap.servers", "a:9093,b:9093"),
            (remote::SYSTEM_ENABLE, "true"),
        ])
        .unwrap();
        assert!(warnings.is_empty(), "{warnings:?}");
        for (more, refusal) in [
            ("local.retention.ms=5", ""),
            ("retention.ms=-1 local.retention.ms=-1", ""),
            ("cleanup.policy=compact", "only supports topics"),
            ("local.retention.ms=-1", "must not be -1"),
            (
                "retention.bytes=4 local.retention.bytes=5",
                "must not be more than retention.bytes",
            ),
            (
                "local.retention.ms=5 remote.log.copy.disable=true",
                "identical value",
            ),
            (
                "local.retention.ms=5 remote.copy.lag.ms=6",
                "must not exceed",
            ),
        ] {
            let pairs = more
                .split(' ')
                .filter_map(|it| it.split_once('='))
                .chain([(ENABLE, "true")]);
            let mut topic =
                BTreeMap::from_iter(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
            let why = TopicConfig::resolve(&topic, &controller)
                .err()
                .map_or(String::new(), |it| it.0);
            assert!(
                why.contains(refusal) && why.is_empty() == refusal.is_empty(),
                "{more}: {why}"
            );
            assert!(check_still_tiered(&topic).is_ok());
            topic.remove(ENABLE);
            assert!(check_still_tiered(&topic).is_err());
        }
    }
}
