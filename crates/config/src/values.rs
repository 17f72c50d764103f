//! The values of all the broker's settings, given or default, by name.

mod limits;

use std::collections::BTreeMap;

use super::broker_table::IN_EFFECT;
use super::def::{ConfigDef, Value};
use super::listener::{self, Listener};
use super::not_yet_table::NOT_YET;
use super::remote_table;
use super::topic_table::{TOPIC_CONFIGS, synonyms};
use crate::base::{CollectMap, NodeId};

/// Every setting of the broker that Kafka or Ringlog knows.
pub(super) fn all_defs() -> impl Iterator<Item = &'static ConfigDef> {
    let in_effect = IN_EFFECT
        .iter()
        .chain(limits::LIMITS)
        .chain(remote_table::SETTINGS);
    in_effect.chain(NOT_YET)
}

/// Every setting's value, given or default.
#[derive(Clone)]
pub(super) struct Values(BTreeMap<&'static str, Option<Value>>);

impl Values {
    pub(super) fn new(mut given: BTreeMap<&'static str, Value>) -> Values {
        // An operator who has turned balancing off expects no moves by default.
        if given.get("ringlog.balance.bytes.per.second") == Some(&Value::Number(0)) {
            let even = Value::Text("even".to_owned());
            given.entry("ringlog.placement").or_insert(even);
        }
        let effective =
            all_defs().map(|d| (d.name, given.remove(d.name).or_else(|| d.default_value())));
        Values(effective.collect_map())
    }

    /// Whether this is the name of a setting of the start, with or without a value.
    pub(super) fn knows(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    pub(super) fn copy(&mut self, from: &Values, names: [&'static str; 2]) {
        self.0
            .extend(names.map(|name| (name, from.get(name).cloned())));
    }

    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name)?.as_ref()
    }

    pub(super) fn number(&self, name: &str) -> i64 {
        match self.get(name) {
            Some(Value::Number(n)) => *n,
            other => unreachable!("{name} is a number with a default, not {other:?}"),
        }
    }

    pub(super) fn double(&self, name: &str) -> f64 {
        match self.get(name) {
            Some(Value::Double(n)) => *n,
            other => unreachable!("{name} is a double with a default, not {other:?}"),
        }
    }

    pub(super) fn int(&self, name: &str) -> i32 {
        i32::try_from(self.number(name)).expect("an INT")
    }

    pub(super) fn short(&self, name: &str) -> i16 {
        i16::try_from(self.number(name)).expect("a SHORT")
    }

    pub(super) fn not_negative(&self, name: &str) -> Option<i64> {
        Some(self.number(name)).filter(|n| *n >= 0)
    }

    pub(super) fn buffer_bytes(&self, name: &str) -> Option<i32> {
        Some(self.int(name)).filter(|n| *n > 0)
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.get(name) == Some(&Value::Boolean(true))
    }

    pub(super) fn text(&self, name: &str) -> Option<String> {
        match self.get(name)? {
            Value::Text(text) => Some(text.clone()),
            other => unreachable!("{name} is text, not {other:?}"),
        }
    }

    pub(super) fn items(&self, name: &str) -> &[String] {
        match self.get(name) {
            Some(Value::List(items)) => items,
            _ => &[],
        }
    }

    pub(super) fn node_id(&self) -> Result<NodeId, String> {
        let (node, broker) = (self.int("node.id"), self.int("broker.id"));
        if broker != -1 && broker != node {
            return Err("You must set `node.id` to the same value as `broker.id`.".to_owned());
        }
        Ok(NodeId(node))
    }

    pub(super) fn has_role(&self, role: &str) -> bool {
        self.items("process.roles").iter().any(|it| it == role)
    }

    pub(super) fn log_dirs(&self) -> Vec<String> {
        match self.items("log.dirs") {
            [] => self.items("log.dir").to_vec(),
            dirs => dirs.to_vec(),
        }
    }

    /// The listeners to open and those to advertise, without those of controllers.
    pub(super) fn listeners(&self) -> Result<(Vec<Listener>, Vec<Listener>), String> {
        if !self.has_role("broker") {
            return Ok(Default::default());
        }
        let controllers = self.items("controller.listener.names");
        let is_broker = |l: &Listener| {
            !controllers
                .iter()
                .any(|name| name.eq_ignore_ascii_case(&l.name))
        };
        let open = |name| -> Result<Vec<Listener>, String> {
            let all = listener::parse_all(self.items(name)).map_err(|e| format!("{name}: {e}"))?;
            Ok(all.into_iter().filter(is_broker).collect())
        };
        let (listeners, advertised) = (open("listeners")?, open("advertised.listeners")?);
        if listeners.is_empty() {
            return Err(
                "listeners: all listeners are for controllers: add one for clients".to_owned(),
            );
        }
        for told in &advertised {
            if told.host == "0.0.0.0" {
                return Err(
                    "advertised.listeners cannot use the nonroutable meta-address 0.0.0.0. \
                            Use a routable IP address."
                        .to_owned(),
                );
            }
            if !listeners.iter().any(|l| l.name == told.name) {
                return Err(format!(
                    "advertised.listeners: {told} is not one of listeners"
                ));
            }
        }
        self.check_inter_broker_listener(&listeners)?;
        Ok((listeners, advertised))
    }

    fn check_inter_broker_listener(&self, listeners: &[Listener]) -> Result<(), String> {
        let Some(name) = self.text("inter.broker.listener.name") else {
            return Ok(());
        };
        if listeners.iter().any(|l| l.name.eq_ignore_ascii_case(&name)) {
            return Ok(());
        }
        let names: Vec<&str> = listeners.iter().map(|l| &*l.name).collect();
        Err(format!(
            "inter.broker.listener.name must be a listener name defined in advertised.listeners. The valid options based \
             on currently configured listeners are {}",
            names.join(",")
        ))
    }

    /// The defaults of topics. Each comes from the first synonym with a value, given or default, as in Kafka's
    /// `extractLogConfigMap`.
    pub(super) fn topic_defaults(&self) -> Vec<Option<Value>> {
        let default = |def: &ConfigDef| {
            let found = synonyms(def.name).iter().find_map(|(name, unit)| {
                let value = self.get(name)?;
                Some(match value {
                    Value::Number(n) => Value::Number(unit.to_ms(*n)),
                    other => other.clone(),
                })
            });
            match found.or_else(|| def.default_value()) {
                // For the broker, every negative retention means no limit. Topics write that as -1.
                Some(Value::Number(n)) if def.name == "retention.ms" => {
                    Some(Value::Number(n.max(-1)))
                }
                other => other,
            }
        };
        TOPIC_CONFIGS.iter().map(default).collect()
    }
}
