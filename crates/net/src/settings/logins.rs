//! Turns the login modules of the JAAS file into the settings `sasl.jaas.config` of the listeners.
//!
//! A setting overrides the file. The file is read only if a mechanism needs it.

use std::collections::BTreeMap;

use super::error::JaasFileError;
use super::jaas::{JaasFile, MODULES, SERVER};
use super::{Given, value};
use crate::metadata::config::java::SystemProperties;
use crate::metadata::config::unknown::is_ignored;
use crate::metadata::config::{SecurityProtocol, VoterConfig, listener_names, security_protocol};
use crate::sasl::Mechanism;
use crate::sasl::jaas::Entry;

pub(super) const JAAS: &str = "sasl.jaas.config";

const ENABLED: &str = "sasl.enabled.mechanisms";

/// A listener of this broker, or of the nodes to which it connects.
#[derive(Default)]
struct Used {
    /// The mechanisms with which clients log in.
    offered: Vec<String>,
    /// Those with which the broker logs in.
    own: Vec<String>,
}

/// Adds the settings, and returns warnings.
pub(super) fn add(
    given: &mut Vec<Given>,
    java: &SystemProperties,
) -> Result<Vec<String>, JaasFileError> {
    let mut warnings = foreign_modules(given);
    for (listener, used) in listeners(given) {
        for warning in add_modules(given, &listener, &used, java)? {
            if !warnings.contains(&warning) {
                warnings.push(warning);
            }
        }
    }
    Ok(warnings)
}

/// The warnings for settings whose class is not Kafka's. Unlike in a file, only its last word counts there.
fn foreign_modules(given: &[Given]) -> Vec<String> {
    let settings = given
        .iter()
        .filter(|it| it.name.ends_with(JAAS) && !is_ignored(&it.name));
    let last: BTreeMap<&str, &Given> = settings.map(|it| (&*it.name, it)).collect();
    let told = |Given { place, name, value }: &Given| {
        let module = value.parse::<Entry>().ok()?.module;
        (!MODULES.contains(&module.as_str())).then(|| {
            format!(
                "{place}: {name} has the Java class {}, which Ringlog cannot load. The checks in that class do not run, \
                 and its options are treated as options of Kafka's standard login module: specify Kafka's login module \
                 instead",
                module.escape_debug()
            )
        })
    };
    last.into_values().filter_map(told).collect()
}

/// The warnings for settings that seem to have the module of the setting `right`, which comes from a section instead.
fn overruled(given: &[Given], listener: &str, right: &str, section: &str) -> Vec<String> {
    let names = [JAAS, &of_listener(listener, JAAS), right].map(|it| it.replace('_', "."));
    let is_overruled = |it: &&Given| {
        names.contains(&it.name.to_ascii_lowercase().replace('_', "."))
            && !it.value.trim().is_empty()
    };
    let told = |Given { place, name, .. }: &Given| {
        format!(
            "{place}: {name} is ignored, and {section} is used instead: rename the setting to {right}, or remove it"
        )
    };
    given.iter().filter(is_overruled).map(told).collect()
}

/// The names of all listeners in lower case, with or without logins.
fn all_listeners(given: &[Given]) -> Vec<String> {
    let lists = [
        "listeners",
        "controller.listener.names",
        "inter.broker.listener.name",
    ];
    let all = lists
        .into_iter()
        .flat_map(|name| items(value(given, name).unwrap_or_default()));
    let name = |it: String| {
        it.split(':')
            .next()
            .unwrap_or_default()
            .to_ascii_lowercase()
    };
    all.map(name).chain(listeners(given).into_keys()).collect()
}

/// Adds the login modules that the settings of a listener lack. A mechanism without one is not offered, and has a warning.
fn add_modules(
    given: &mut Vec<Given>,
    listener: &str,
    used: &Used,
    java: &SystemProperties,
) -> Result<Vec<String>, JaasFileError> {
    let mut missing = Vec::new();
    for mechanism in used.mechanisms() {
        let name = of_listener(
            listener,
            &format!("{}.{JAAS}", mechanism.to_ascii_lowercase()),
        );
        // The users of SCRAM are in the metadata.
        let is_needed = !matches!(Mechanism::by_name(mechanism), Some(Mechanism::Scram(_)))
            || used.own.contains(mechanism);
        match value(given, &name).map(str::parse::<Entry>) {
            Some(Ok(entry)) => {
                java.check_module(&entry.module)
                    .map_err(|why| JaasFileError::InvalidModule {
                        place: name,
                        why: why.into(),
                    })?;
            }
            None if is_needed => missing.push((mechanism, name)),
            // The parser of the settings has the message for a wrong entry.
            _ => {}
        }
    }
    if missing.is_empty() {
        return Ok(Vec::new());
    }
    let Some(file) = JaasFile::open(java)? else {
        return Ok(Vec::new());
    };
    // OAUTHBEARER works without a module.
    let is_required = |mechanism: &str| mechanism != Mechanism::OAuthBearer.name();
    let mut warnings = file.strays(&all_listeners(given));
    let names = [&*format!("{listener}.{SERVER}"), SERVER];
    let Some(section) = file.section(&names)? else {
        let required = missing.iter().find(|(mechanism, _)| is_required(mechanism));
        return required.map_or(Ok(warnings), |(_, name)| Err(file.lacks(&names, name)));
    };
    let (mut offered, mut idle) = (used.offered.clone(), Vec::new());
    let push = |given: &mut Vec<Given>, name, value| {
        let place = section.place.clone();
        given.push(Given { place, name, value });
    };
    for (mechanism, name) in missing {
        match Mechanism::by_name(mechanism).and_then(|it| section.entry(it)) {
            Some(entry) => {
                // The broker may need the same module for its clients and for itself.
                if value(given, &name).is_none() {
                    warnings.extend(overruled(given, listener, &name, &section.place));
                    push(given, name, entry.to_setting());
                }
            }
            None if !is_required(mechanism) => {}
            None if offered.len() > 1 && !used.own.contains(mechanism) => {
                offered.retain(|it| it != mechanism);
                idle.push(mechanism.as_str());
            }
            None => {
                return Err(JaasFileError::NoModule {
                    place: section.place.clone(),
                    mechanism: mechanism.clone(),
                });
            }
        }
    }
    if idle.is_empty() {
        return Ok(warnings);
    }
    push(given, of_listener(listener, ENABLED), offered.join(","));
    let (place, idle) = (&section.place, idle.join(" and "));
    warnings.push(format!(
        "{place} has no login module for {idle}, so the listener {listener} offers only the other mechanisms"
    ));
    Ok(warnings)
}

impl Used {
    fn mechanisms(&self) -> impl Iterator<Item = &String> {
        self.offered.iter().chain(&self.own)
    }
}

/// The listeners with logins, by their names in lower case. The parser of the settings finds what is wrong with them.
fn listeners(given: &[Given]) -> BTreeMap<String, Used> {
    let list = |name: &str| items(&value(given, name).unwrap_or_default().to_ascii_lowercase());
    let is_voter = VoterConfig::is_wanted(list, list("ringlog.quorum.enable") == ["true"]);
    let controllers = list("controller.listener.names");
    let own = listener_names(value(given, "listeners").unwrap_or_default());
    let own = own.map(str::to_ascii_lowercase);
    let mut uses = Vec::from_iter(
        own.filter(|it| is_voter || !controllers.contains(it))
            .map(|it| (it, ENABLED)),
    );
    if is_voter || list("process.roles") == ["broker"] {
        let brokers = [
            list("inter.broker.listener.name"),
            list("security.inter.broker.protocol"),
        ]
        .concat();
        let first = |names: &[String], default: &str| {
            names.first().map_or(default, String::as_str).to_owned()
        };
        if list("process.roles") != ["controller"] {
            uses.push((
                first(&brokers, "plaintext"),
                "sasl.mechanism.inter.broker.protocol",
            ));
        }
        uses.push((
            first(&controllers, "controller"),
            "sasl.mechanism.controller.protocol",
        ));
    }
    let map = value(given, "listener.security.protocol.map").unwrap_or_default();
    let mut all = BTreeMap::<String, Used>::new();
    for (listener, setting) in uses {
        let protocol = SecurityProtocol::by_name(security_protocol(map, &listener));
        if !protocol.is_some_and(SecurityProtocol::has_logins) {
            continue;
        }
        let mechanisms = strongest(given, &listener, setting).unwrap_or(Mechanism::Gssapi.name());
        let used = all.entry(listener).or_default();
        match setting {
            ENABLED => used.offered = items(mechanisms),
            _ => used.own.extend(items(mechanisms)),
        }
    }
    all
}

fn items(list: &str) -> Vec<String> {
    let items = list.split(',').map(str::trim).filter(|it| !it.is_empty());
    items.map(str::to_owned).collect()
}

fn strongest<'a>(given: &'a [Given], listener: &str, name: &str) -> Option<&'a str> {
    value(given, &of_listener(listener, name)).or_else(|| value(given, name))
}

fn of_listener(listener: &str, name: &str) -> String {
    format!("listener.name.{listener}.{name}")
}
