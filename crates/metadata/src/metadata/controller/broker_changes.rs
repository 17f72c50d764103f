//! Checks which broker settings may change at run time. [`broker_checks`](super::broker_checks) checks the relations between them.

use std::collections::BTreeMap;

use super::broker_checks::{check_allowlist, check_settings};
use super::{ApiError, invalid_request};
use crate::base::NodeId;
use crate::metadata::config::{
    BrokerConfig, ConfigDef, DynamicConfigs, ENABLED_MECHANISMS, InvalidValue, READ_AT_START,
    broker_config_def, guards, is_of_authentication, is_of_store, listener_limit_def,
    run_time_config_def, store_def,
};
use crate::metadata::image::ClusterImage;

type Configs = BTreeMap<String, String>;

/// The first words of settings of logins and protection, most of which Kafka changes for one broker only.
const OF_SECURITY: [&str; 2] = ["sasl.", "ssl."];

/// Those of them that Kafka does not change at all without the prefix of a listener.
const OF_LISTENERS: [&str; 5] = [
    "ssl.client.auth",
    "ssl.engine.",
    "ssl.key.",
    "ssl.keystore.",
    "ssl.truststore.",
];

/// Checks the settings that one broker, or all brokers, would have after a change.
pub(super) fn check_broker(
    image: &ClusterImage,
    broker: Option<NodeId>,
    (before, after): (&Configs, &Configs),
    changes: &[(String, Option<String>)],
) -> Result<(), ApiError> {
    let set = changes
        .iter()
        .filter_map(|(name, value)| Some((name.as_str(), value.as_deref()?)));
    // A cluster's controller checks this, too: a tool may ask it directly, and such a setting could stop every node's start.
    if !image.is_of_controller || broker.is_none_or(|it| !image.kafka_brokers.contains(&it)) {
        // The other refusals point to server.properties, where such a setting would stop the start.
        if let Some(why) = set
            .clone()
            .find_map(|(name, value)| guards::refusal(name, value))
        {
            return invalid_request(why.to_string());
        }
        check_dynamic(after, broker)?;
        check_protection(set.map(|(name, _)| name))?;
        check_authentication(before, after)?;
        check_allowlist(before, after)?;
    }
    // Only a broker knows its own settings.
    if !image.is_of_controller {
        check_mechanisms(image.static_settings(), before, after)?;
        match settings_with(image, broker, after.clone()) {
            Ok(settings) => check_settings(image.settings(), &settings)?,
            Err(why) => return invalid_request(why.to_string()),
        }
    }
    Ok(())
}

/// This broker's settings if one broker, or all brokers, had these stored settings.
pub(super) fn settings_with(
    image: &ClusterImage,
    broker: Option<NodeId>,
    configs: Configs,
) -> Result<BrokerConfig, InvalidValue> {
    let mut dynamic = DynamicConfigs::clone(image.settings().dynamic());
    match broker {
        Some(_) => dynamic.own = configs,
        None => dynamic.of_all = configs,
    }
    image.static_settings().with_dynamic(dynamic)
}

/// Checks that these settings of a broker, or of all brokers, can change at run time. Like Kafka, this accepts unknown
/// names.
fn check_dynamic(configs: &Configs, broker: Option<NodeId>) -> Result<(), ApiError> {
    let known: Vec<&ConfigDef> = configs
        .keys()
        .filter_map(|name| broker_config_def(name))
        .collect();
    let names = |is_wrong: &dyn Fn(&ConfigDef) -> bool| -> Option<String> {
        let wrong: Vec<&str> = known
            .iter()
            .filter(|def| is_wrong(def))
            .map(|def| def.name)
            .collect();
        (!wrong.is_empty()).then(|| format!("[{}]", wrong.join(", ")))
    };
    if let Some(names) = names(&|def| !def.dynamic) {
        return invalid_request(format!("Cannot update these configs dynamically: {names}"));
    }
    let at_run_time = configs.keys().filter_map(|name| run_time_config_def(name));
    for def in known.iter().copied().chain(at_run_time) {
        if let Err(why) = def.parse(&configs[def.name]) {
            return invalid_request(why.to_string());
        }
    }
    for (name, text) in configs {
        if let Some(Err(why)) = listener_limit_def(name).map(|def| def.parse(text)) {
            return invalid_request(why.to_string());
        }
    }
    let stores = configs.keys().filter(|name| store_def(name).is_some());
    let stores = stores.map(String::as_str).collect::<Vec<_>>().join(", ");
    let stores = (!stores.is_empty()).then(|| format!("[{stores}]"));
    if let Some(names) = names(&is_of_one_broker)
        .or(stores)
        .filter(|_| broker.is_none())
    {
        return invalid_request(format!(
            "Cannot update these configs at default cluster level, broker id must be specified: {names}"
        ));
    }
    Ok(())
}

/// True if Kafka changes the setting for one broker only, not for all of them.
fn is_of_one_broker(def: &ConfigDef) -> bool {
    let begins_with = |words: &[&str]| words.iter().any(|word| def.name.starts_with(word));
    READ_AT_START.contains(&def.name)
        || def.name == "cordoned.log.dirs"
        || (begins_with(&OF_SECURITY) && !begins_with(&OF_LISTENERS))
}

/// Nobody can tell whether the other nodes and the administrators could still authenticate after such a change.
fn check_authentication(before: &Configs, after: &Configs) -> Result<(), ApiError> {
    let mut changed = after
        .iter()
        .filter(|(name, text)| before.get(*name) != Some(*text));
    match changed.find(|(name, _)| is_of_authentication(name)) {
        None => Ok(()),
        Some((name, _)) => invalid_request(format!(
            "A change of {name} at run time could lock out nodes and clients. Change server.properties and restart the broker."
        )),
    }
}

/// A mechanism can be added at run time, and removed again. Those in the settings of the start stay.
fn check_mechanisms(
    at_start: &BrokerConfig,
    before: &Configs,
    after: &Configs,
) -> Result<(), ApiError> {
    let new = after
        .get(ENABLED_MECHANISMS)
        .filter(|it| Some(*it) != before.get(ENABLED_MECHANISMS));
    let lacking = new
        .map(|it| at_start.mechanisms_lacking_in(it))
        .unwrap_or_default();
    match lacking.is_empty() {
        true => Ok(()),
        false => invalid_request(format!(
            "The new {ENABLED_MECHANISMS} would lock out the users of {}. To remove a mechanism, change server.properties and \
             restart the broker.",
            lacking.join(", ")
        )),
    }
}

/// Refuses new listeners, and new protection of them. It would be shown, but protect nothing. Settings that Kafka has stored may stay.
fn check_protection<'a>(set: impl Iterator<Item = &'a str>) -> Result<(), ApiError> {
    let names: Vec<&str> = set
        .filter(|name| store_def(name).is_none())
        .filter(|name| {
            name.starts_with("ssl.")
                || (name.starts_with("listener.name.") && listener_limit_def(name).is_none())
                || READ_AT_START.contains(name)
        })
        .collect();
    match names.is_empty() {
        true => Ok(()),
        false if names.iter().any(|name| is_of_store(name)) => invalid_request(format!(
            "These security configs can be dynamically updated only per-listener using the listener prefix: [{}]",
            names.join(", ")
        )),
        false => invalid_request(format!(
            "Ringlog reads these configs at the start only: [{}]. Change server.properties and restart the broker.",
            names.join(", ")
        )),
    }
}
