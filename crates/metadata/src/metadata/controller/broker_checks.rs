//! Checks the relations between broker settings when they change at run time.
//!
//! Most of these settings have no effect in Ringlog. But they are stored, and Kafka must be able to use them. The messages are
//! those of Kafka's `KafkaConfig.validateValues` and of the classes that implement `BrokerReconfigurable`.

use std::collections::BTreeMap;

use super::{ApiError, invalid_request};
use crate::allowlist::Allowlist;
use crate::limits::CLEANER_BUFFER_BYTES_MIN;
use crate::metadata::config::{
    BrokerConfig, REPORTER_ALLOWLIST, TopicConfig, Value, broker_config_def,
};

/// Thread pools that Kafka resizes at most by a factor of two at a time.
const THREAD_POOLS: [&str; 9] = [
    "background.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.follower.thread.pool.size",
    "remote.log.reader.threads",
];

/// Checks the settings in effect after a change against each other, and against those before it.
pub(super) fn check_settings(before: &BrokerConfig, after: &BrokerConfig) -> Result<(), ApiError> {
    // Ringlog starts despite contradictions, and its own lower defaults can cause them. So reject only those that this change introduces.
    let old = contradictions(before);
    if let Some(why) = contradictions(after)
        .into_iter()
        .find(|it| !old.contains(it))
    {
        return invalid_request(why);
    }
    let refused = refused_size(before, after)
        .or_else(|| refused_connections(before, after))
        .or_else(|| refused_remote_log(before, after));
    match refused {
        None => Ok(()),
        Some(why) => invalid_request(format!(
            "Invalid value org.apache.kafka.common.config.ConfigException: {why} for configuration Invalid dynamic \
             configuration"
        )),
    }
}

/// Checks a new allowlist of Strimzi's metrics reporter. A list that Kafka has stored must not block changes of other settings.
pub(super) fn check_allowlist(
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(), ApiError> {
    let old = before.get(REPORTER_ALLOWLIST);
    let new = after.get(REPORTER_ALLOWLIST).filter(|it| Some(*it) != old);
    let value = new.and_then(|text| broker_config_def(REPORTER_ALLOWLIST)?.parse(text).ok());
    let Some(Value::List(patterns)) = value else {
        return Ok(());
    };
    match Allowlist::compile(&patterns) {
        Ok(_) => Ok(()),
        Err(why) => invalid_request(why.to_string()),
    }
}

/// Settings that Kafka would refuse at its start, too.
fn contradictions(settings: &BrokerConfig) -> Vec<String> {
    let mut found = Vec::new();
    let number = |name: &str| settings.number(name).unwrap_or_default();
    let threads = number("log.cleaner.threads");
    if threads < 1 {
        found.push("log.cleaner.threads must be at least 1.".to_owned());
    } else if number("log.cleaner.dedupe.buffer.size") / threads <= CLEANER_BUFFER_BYTES_MIN {
        let why = "log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread.";
        found.push(why.to_owned());
    }
    for kind in ["consumer", "share", "streams"] {
        let name = format!("group.{kind}.assignment.interval.ms");
        let [min, max] =
            ["min", "max"].map(|bound| format!("group.{kind}.{bound}.assignment.interval.ms"));
        if number(&name) > number(&max) {
            found.push(format!("{name} must be less than or equal to {max}"));
        }
        if number(&name) < number(&min) {
            found.push(format!("{name} must be greater than or equal to {min}"));
        }
    }
    found
}

fn refused_size(before: &BrokerConfig, after: &BrokerConfig) -> Option<String> {
    let changed = |name| {
        let (now, wanted) = (before.number(name)?, after.number(name)?);
        (now != wanted).then_some((now, wanted))
    };
    for name in THREAD_POOLS {
        let why = match changed(name) {
            Some((now, wanted)) if wanted < now / 2 => "be at least half",
            Some((now, wanted)) if wanted > now * 2 => "not be greater than double",
            _ => continue,
        };
        let (now, wanted) = changed(name)?;
        return Some(format!(
            "Dynamic thread count update validation failed for {name}={wanted}, value should {why} the current value {now}"
        ));
    }
    let why = match changed("log.cleaner.threads") {
        Some((now, wanted)) if wanted < now / 2 => Some(("reduced to less than half", now)),
        Some((now, wanted)) if wanted > now * 2 => Some(("increased to more than double", now)),
        _ => None,
    };
    if let Some((why, now)) = why {
        return Some(format!(
            "Log cleaner threads cannot be {why} the current value {now}"
        ));
    }
    None
}

/// The bounds of these limits allow 0, but nobody could connect then. Kafka refuses it only for a listener.
fn refused_connections(before: &BrokerConfig, after: &BrokerConfig) -> Option<String> {
    let [before, after] = [before, after].map(|it| &it.connection_limits);
    let listeners = after
        .listeners
        .iter()
        .map(|(name, wanted)| (before.of_listener(name), *wanted));
    let name = listeners
        .chain([(before.broker, after.broker)])
        .find_map(|(now, wanted)| {
            if wanted.open == 0 && now.open > 0 {
                return Some("max.connections");
            }
            let stops = wanted.new_per_second == 0 && now.new_per_second > 0;
            stops.then_some("max.connection.creation.rate")
        })?;
    Some(format!("Invalid {name} 0"))
}

/// Compares what stays on the broker with what stays at all, once one of them changes.
fn refused_remote_log(before: &BrokerConfig, after: &BrokerConfig) -> Option<String> {
    let limits = |settings: &BrokerConfig| {
        let topic = TopicConfig::defaults(settings);
        let bytes = topic.retention_bytes.map_or(-1, |bytes| bytes as i64);
        [("ms", topic.retention_ms.unwrap_or(-1)), ("bytes", bytes)].map(|(unit, kept)| {
            let local = format!("log.local.retention.{unit}");
            let lag = format!("log.remote.copy.lag.{unit}");
            let number = |name: &str| settings.number(name).unwrap_or_default();
            (unit, kept, number(&local), number(&lag))
        })
    };
    let after = limits(after);
    let changed = after
        .into_iter()
        .zip(limits(before))
        .filter(|(after, before)| after != before);
    changed
        .map(|(after, _)| after)
        .find_map(|(unit, kept, local, lag)| {
            let invalid = |name: &str, value: i64, why: String| {
                Some(format!(
                    "Invalid value {value} for configuration log.{name}.{unit}: Value must {why}"
                ))
            };
            let stays = if local == -2 { kept } else { local };
            match (local, lag) {
                (-1, _) if kept != -1 => {
                    let why = format!("not be -1 as log.retention.{unit} value is set as {kept}.");
                    invalid("local.retention", local, why)
                }
                _ if kept != -1 && local > kept => {
                    let why =
                        format!("not be more than log.retention.{unit} property value: {kept}");
                    invalid("local.retention", local, why)
                }
                _ if stays >= 0 && lag > stays.max(0) => {
                    let why =
                        format!("not exceed log.local.retention.{unit} (effective value: {stays})");
                    invalid("remote.copy.lag", lag, why)
                }
                _ => None,
            }
        })
}
