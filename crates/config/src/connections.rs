//! Reads the settings that limit connections. Two of them also exist for single listeners.

use core::net::IpAddr;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::def::{ConfigDef, ConfigProblem};
use super::listener::Listener;
use super::security::{OF_LISTENER, Settings};
use super::table::broker_config_def;
use super::values::Values;

const OPEN: &str = "max.connections";
const RATE: &str = "max.connection.creation.rate";
const PER_ADDRESS: &str = "max.connections.per.ip";
const OVERRIDES: &str = "max.connections.per.ip.overrides";

/// The limits of the broker, or of one listener.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// `max.connections`.
    pub open: usize,
    /// `max.connection.creation.rate`.
    pub new_per_second: usize,
}

impl Default for Limits {
    /// No limits, as Kafka writes them.
    fn default() -> Limits {
        Limits {
            open: i32::MAX as usize,
            new_per_second: i32::MAX as usize,
        }
    }
}

/// All settings that limit connections.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct ConnectionLimits {
    pub broker: Limits,
    /// By the listener's name, in capitals.
    pub listeners: BTreeMap<String, Limits>,
    /// The listener for other brokers, unless it is the only one. Clients must not be able to stop replication.
    pub protected: Option<String>,
    /// `max.connections.per.ip`.
    pub per_address: usize,
    /// The addresses in `max.connections.per.ip.overrides`.
    pub addresses: BTreeMap<IpAddr, usize>,
    /// The host names in that setting.
    pub hosts: Arc<[(String, usize)]>,
}

impl ConnectionLimits {
    /// The limits of the broker, as they apply to the connections of a listener.
    pub fn of_broker(&self, listener: &str) -> Limits {
        match self.protected.as_deref() == Some(listener) {
            true => Limits::default(),
            false => self.broker,
        }
    }

    /// The limits of a listener.
    pub fn of_listener(&self, listener: &str) -> Limits {
        self.listeners.get(listener).copied().unwrap_or_default()
    }

    /// If only a stored setting closes the broker to other addresses, the overrides of the start still apply. So a restart can let an
    /// administrator in again.
    pub(super) fn keep_overrides(&mut self, at_start: &ConnectionLimits) {
        if self.per_address == 0 && at_start.per_address > 0 {
            for (address, max) in &at_start.addresses {
                self.addresses.entry(*address).or_insert(*max);
            }
        }
    }
}

/// True for a limit of the broker, or of a listener, with which nobody could connect.
pub(super) fn admits_nobody(name: &str, text: &str) -> bool {
    let is_limit = [OPEN, RATE].contains(&name) || listener_limit_def(name).is_some();
    is_limit && text.trim().parse::<i64>() == Ok(0)
}

/// True for a value with which some address may be unable to connect. Whether it is depends on the broker's other settings.
pub fn may_block_addresses(name: &str, text: &str) -> bool {
    let is_zero = text.trim().parse::<i64>() == Ok(0);
    admits_nobody(name, text) || name == PER_ADDRESS && is_zero || name == OVERRIDES
}

/// The setting behind a name such as `listener.name.out.max.connections`. Only these limits change at run time for one
/// listener.
pub fn listener_limit_def(name: &str) -> Option<&'static ConfigDef> {
    let (_, setting) = name.strip_prefix(OF_LISTENER)?.split_once('.')?;
    [OPEN, RATE]
        .contains(&setting)
        .then(|| broker_config_def(setting))?
}

/// As in Kafka, a listener without limits of its own has those of the broker.
pub(super) fn read(
    values: &Values,
    listeners: &[Listener],
    for_brokers: &str,
    pairs: &[(&str, &str)],
) -> Result<ConnectionLimits, ConfigProblem> {
    let number = |name: &str| count(values.number(name));
    let mut limits = ConnectionLimits {
        broker: Limits {
            open: number(OPEN),
            new_per_second: number(RATE),
        },
        protected: (listeners.len() > 1).then(|| for_brokers.to_owned()),
        per_address: number(PER_ADDRESS),
        ..ConnectionLimits::default()
    };
    for listener in listeners {
        let listener = &*listener.name;
        let settings = Settings { listener, pairs };
        let own = Limits {
            open: count(settings.number(None, OPEN)?),
            new_per_second: count(settings.number(None, RATE)?),
        };
        limits.listeners.insert(listener.to_owned(), own);
    }
    let problem = |name: &str, message| ConfigProblem {
        pair: pairs.iter().rposition(|(given, _)| *given == name),
        message,
    };
    let text = values.text(OVERRIDES).unwrap_or_default();
    let overrides = overrides(&text).ok_or_else(|| {
        let why = format!("{OVERRIDES} must be a list of address:count, but it is: {text}");
        problem(OVERRIDES, why)
    })?;
    if limits.per_address == 0 && overrides.is_empty() {
        let why = format!("{PER_ADDRESS} can be set to zero only if {OVERRIDES} property is set.");
        return Err(problem(PER_ADDRESS, why));
    }
    let mut hosts = Vec::new();
    for (host, max) in overrides {
        match host.parse::<IpAddr>() {
            Ok(address) => drop(limits.addresses.insert(address.to_canonical(), max)),
            Err(_) => hosts.push((host.to_owned(), max)),
        }
    }
    limits.hosts = hosts.into();
    Ok(limits)
}

/// Parses `host:count,…`. An IPv6 address has no brackets.
fn overrides(text: &str) -> Option<Vec<(&str, usize)>> {
    let entries = text.split(',').filter(|entry| !entry.trim().is_empty());
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "-%._:".contains(c);
    let parsed = entries.map(|entry| {
        let (host, max) = entry.rsplit_once(':')?;
        let (host, max) = (host.trim(), max.trim().parse::<i32>().ok()?);
        let is_host = host.chars().all(is_legal);
        is_host.then_some((host, count(max.into())))
    });
    parsed.collect()
}

fn count(number: i64) -> usize {
    usize::try_from(number).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::parse_settings;
    use crate::{BrokerConfig, DynamicConfigs};

    const OF_OUT: &str = "listener.name.out.max.connections";

    fn parse(more: &[(&str, &str)]) -> Result<BrokerConfig, String> {
        let listeners = [
            ("listeners", "PLAINTEXT://:1,OUT://:2"),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,OUT:PLAINTEXT",
            ),
        ];
        parse_settings(&[&listeners, more])
    }

    #[test]
    fn a_listener_has_its_own_limits_or_those_of_the_broker() {
        let file = parse(&[(OPEN, "9"), (RATE, "4"), (OF_OUT, "5")]).unwrap();
        let stored = |name: &str, text: &str| DynamicConfigs {
            of_all: [(name.to_owned(), text.to_owned())].into(),
            own: [("message.max.bytes".to_owned(), "wrong".to_owned())].into(),
        };
        // (a change, and then the limits of the broker for OUT, of OUT, and of the listener for brokers)
        for (name, text, expected) in [
            (RATE, "4", [9, 5, 9]),
            (OPEN, "7", [7, 5, 7]),
            (OF_OUT, "6", [9, 6, 9]),
            (OF_OUT, "wrong", [9, 5, 9]),
        ] {
            let limits = file.with_stored(stored(name, text)).0.connection_limits;
            let found = [
                limits.of_broker("OUT"),
                limits.of_listener("OUT"),
                limits.of_listener("PLAINTEXT"),
            ];
            assert_eq!(found.map(|it| it.open), expected, "{name}={text}");
            assert_eq!(found.map(|it| it.new_per_second), [4; 3]);
            assert_eq!(limits.of_broker("PLAINTEXT"), Limits::default());
        }
        assert_eq!(BrokerConfig::default().connection_limits.protected, None);
    }

    #[test]
    fn overrides_name_addresses_and_hosts() {
        let config = parse(&[(PER_ADDRESS, "0"), (OVERRIDES, "::1:2, gateway:3,")]);
        let limits = config.unwrap().connection_limits;
        assert_eq!(limits.addresses, [("::1".parse().unwrap(), 2)].into());
        assert_eq!(*limits.hosts, [("gateway".to_owned(), 3)]);
        for (name, text, part) in [
            (PER_ADDRESS, "0", "can be set to zero only if"),
            (OVERRIDES, "gateway", "a list of address:count"),
            (OVERRIDES, "10.0.0.0/8:5", "a list of address:count"),
            (OF_OUT, "-1", "must be at least 0"),
        ] {
            let error = parse(&[(name, text)]).unwrap_err();
            assert!(error.contains(part), "{name}={text}: {error}");
        }
    }
}
