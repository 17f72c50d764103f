//! Checks the settings of groups and client metrics subscriptions, as Kafka's `GroupConfig` and `ClientMetricsConfigs` do.

use std::collections::BTreeMap;

use super::{ApiError, invalid_request};
use crate::metadata::config::{
    BrokerConfig, CLIENT_METRICS_CONFIGS, ConfigDef, GROUP_CONFIGS, InvalidValue, ShareOffsetReset,
};
use crate::protocol::ErrorCode;
use crate::telemetry::Subscription;

type Configs = BTreeMap<String, String>;

fn invalid<T>(message: impl Into<String>) -> Result<T, ApiError> {
    Err(ApiError::new(ErrorCode::InvalidConfig, message))
}

pub(super) fn find(defs: &'static [ConfigDef], name: &str) -> Option<&'static ConfigDef> {
    defs.iter().find(|def| def.name == name)
}

fn check_values(configs: &Configs, defs: &'static [ConfigDef]) -> Result<(), ApiError> {
    let invalid = |why: InvalidValue| ApiError::new(ErrorCode::InvalidConfig, why.to_string());
    let mut known = configs
        .iter()
        .filter_map(|(name, text)| Some((find(defs, name)?, text)));
    known.try_for_each(|(def, text)| def.parse(text).map(drop).map_err(invalid))
}

/// Checks the settings of a group together with those that it takes from the broker.
pub(super) fn check_group(configs: &Configs, broker: &BrokerConfig) -> Result<(), ApiError> {
    let unknown = configs
        .keys()
        .find(|name| find(GROUP_CONFIGS, name).is_none());
    if let Some(name) = unknown {
        return invalid(format!("Unknown group config name: {name}"));
    }
    check_values(configs, GROUP_CONFIGS)?;
    let reset = configs.get("share.auto.offset.reset").map(|it| it.trim());
    if let Some(reset) = reset.filter(|it| ShareOffsetReset::parse(it).is_none()) {
        return invalid(format!(
            "Invalid value {reset} for configuration share.auto.offset.reset: Invalid value `{reset}` for configuration \
             share.auto.offset.reset. The value must be either 'earliest', 'latest' or of the format \
             'by_duration:<PnDTnHnMn.nS>'."
        ));
    }
    let number = |name: &str| match configs.get(name) {
        Some(text) => text.trim().parse().ok(),
        None => broker.number(&format!("group.{name}")),
    };
    for def in GROUP_CONFIGS
        .iter()
        .filter(|def| configs.contains_key(def.name))
    {
        if let Some(value) = number(def.name) {
            check_bounds(def.name, value, broker)?;
        }
    }
    for protocol in ["consumer", "share", "streams"] {
        let session = format!("{protocol}.session.timeout.ms");
        let heartbeat = format!("{protocol}.heartbeat.interval.ms");
        if number(&session) <= number(&heartbeat) {
            return invalid(format!("{session} must be greater than {heartbeat}"));
        }
    }
    let dead_letters = "errors.deadletterqueue.topic.name";
    if configs
        .get(dead_letters)
        .is_some_and(|it| it.trim().starts_with("__"))
    {
        return invalid(format!(
            "{dead_letters}: DLQ topic name must not start with '__'"
        ));
    }
    Ok(())
}

/// Checks one setting of a group against the bounds that the broker sets for all groups.
fn check_bounds(name: &str, value: i64, broker: &BrokerConfig) -> Result<(), ApiError> {
    let (least, most) = broker.group_bounds(name);
    let is_wrong =
        least.is_some_and(|least| value < least) || most.is_some_and(|most| value > most);
    let must = match (least, most) {
        _ if !is_wrong => return Ok(()),
        (Some(least), Some(most)) => format!("be in the range {least} to {most} inclusive."),
        (Some(least), None) => format!("be greater than or equal to {least}"),
        (None, Some(most)) => format!("be less than or equal to {most}"),
        (None, None) => return Ok(()),
    };
    invalid(format!("{name} must {must}"))
}

/// Checks the settings of a client metrics subscription (KIP-714).
pub(super) fn check_client_metrics(configs: &Configs) -> Result<(), ApiError> {
    let unknown = configs
        .keys()
        .find(|name| find(CLIENT_METRICS_CONFIGS, name).is_none());
    if let Some(name) = unknown {
        return invalid_request(format!("Unknown client metrics configuration: {name}"));
    }
    check_values(configs, CLIENT_METRICS_CONFIGS)?;
    let interval = configs.get("interval.ms");
    let interval: Option<i64> = interval.and_then(|text| text.trim().parse().ok());
    if let Some(interval) = interval.filter(|interval| !(100..=3_600_000).contains(interval)) {
        return invalid_request(format!(
            "Invalid value {interval} for interval.ms, interval must be between 100 and 3600000 (1 hour)"
        ));
    }
    match Subscription::from_configs(configs) {
        Ok(_) => Ok(()),
        Err(why) => invalid(why.to_string()),
    }
}
