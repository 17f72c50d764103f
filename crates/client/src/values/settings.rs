//! Reads `name=value`, with short names and units.

use thiserror::Error;

use super::durations::{
    DurationError, HOUR, MICROSECOND, MILLISECOND, MINUTE, SECOND, Unit, count_of,
};
use super::number::{is_bare_number, normalize};
use super::sizes::{SizeError, byte_count, byte_rate};
use crate::ClientError;
use crate::metadata::config::{ConfigType, broker_config_def, topic_config_def};

/// Short names of the most common settings of topics.
const SHORT_NAMES: [(&str, &str); 6] = [
    ("retention", "retention.ms"),
    ("size", "retention.bytes"),
    ("cleanup", "cleanup.policy"),
    ("compression", "compression.type"),
    ("max-message", "max.message.bytes"),
    ("min-isr", "min.insync.replicas"),
];

/// What the number of a setting counts.
#[derive(Clone, Copy)]
enum Quantity {
    Time(Unit),
    Size,
    Rate,
}

#[derive(Debug, Error)]
enum QuantityError {
    #[error(transparent)]
    Duration(#[from] DurationError),
    #[error(transparent)]
    Size(#[from] SizeError),
}

/// Kafka's settings have their unit at the end of their name.
const SUFFIXES: [(&str, Quantity); 11] = [
    (".us", Quantity::Time(MICROSECOND)),
    (".ms", Quantity::Time(MILLISECOND)),
    (".seconds", Quantity::Time(SECOND)),
    (".minutes", Quantity::Time(MINUTE)),
    (".hours", Quantity::Time(HOUR)),
    (".bytes", Quantity::Size),
    (".bytes.between.snapshots", Quantity::Size),
    (".buffer.size", Quantity::Size),
    (".receive.size", Quantity::Size),
    (".bytes.per.second", Quantity::Rate),
    (".throttled.rate", Quantity::Rate),
];

/// The settings in which -1 turns the limit off, and the words for that.
const RETENTION_LIMITS: [&str; 4] = [
    "retention.ms",
    "retention.bytes",
    "log.retention.ms",
    "log.retention.bytes",
];
const NO_LIMIT: [&str; 3] = ["forever", "unlimited", "infinite"];

/// A setting from `name=value`. Short names and units work for the settings that have a time or a size.
pub fn setting(text: &str) -> Result<(String, String), ClientError> {
    let invalid = |why: &str| ClientError::Invalid(format!("{text}: {why}"));
    let (name, value) =
        (text.split_once('=')).ok_or_else(|| invalid("give settings as name=value"))?;
    let short = SHORT_NAMES.iter().find(|(short, _)| *short == name);
    let name = short.map_or(name, |(_, long)| long);
    // As milliseconds or bytes, `retention=7` or `size=10` would delete all records.
    if short.is_some() && name.starts_with("retention.") && is_bare_number(&normalize(value)) {
        return Err(invalid("add a unit, as in retention=7d or size=10GB"));
    }
    let value = match SUFFIXES.iter().find(|(suffix, _)| name.ends_with(suffix)) {
        Some((_, quantity)) if !is_kafka_value(name, value) => convert(name, *quantity, value)
            .map_err(|why| invalid(&why.to_string()))?
            .to_string(),
        _ => value.to_owned(),
    };
    Ok((name.to_owned(), value))
}

/// True for the name or the short name of a topic setting.
pub fn is_topic_setting(name: &str) -> bool {
    SHORT_NAMES.iter().any(|(short, _)| *short == name) || topic_config_def(name).is_some()
}

/// True if the value needs no conversion. An empty value restores the default, and brokers ignore spaces around a number.
fn is_kafka_value(name: &str, value: &str) -> bool {
    let is_double = broker_config_def(name).is_some_and(|it| it.kind == ConfigType::Double);
    let number = value.trim_ascii();
    value.is_empty() || number.parse::<i64>().is_ok() || is_double && number.parse::<f64>().is_ok()
}

fn convert(name: &str, quantity: Quantity, value: &str) -> Result<i64, QuantityError> {
    let word = normalize(value).to_ascii_lowercase();
    match quantity {
        _ if RETENTION_LIMITS.contains(&name) && NO_LIMIT.contains(&&*word) => Ok(-1),
        Quantity::Time(unit) => Ok(count_of(unit, value)?),
        Quantity::Size => Ok(byte_count(value)?),
        Quantity::Rate => Ok(byte_rate(value)?),
    }
}
