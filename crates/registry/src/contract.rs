//! The metadata and the rules that come with a schema. Clients execute the rules; the registry merges and stores them.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::OnceLock;

use serde_json::{Map, Value};

use crate::fault::{self, Fault, Result};
use crate::schemas::short;

/// The property in which clients want the number of the version.
const VERSION: &str = "confluent:version";

/// The lists of a rule set, and whether their rules convert between versions.
const RULE_LISTS: [(&str, bool); 3] = [
    ("migrationRules", true),
    ("domainRules", false),
    ("encodingRules", false),
];

/// Few schemas have one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contract(Option<Box<Parts>>);

#[derive(Clone, Debug)]
struct Parts {
    metadata: Option<Value>,
    rules: Option<Value>,
    /// Those of its essence, with and without the number of the version. A request's contract is compared with that of each
    /// version, which must not cost its size each time.
    hashes: OnceLock<[u64; 2]>,
}

impl Contract {
    pub(crate) fn new(metadata: Option<Value>, rules: Option<Value>) -> Contract {
        let [metadata, rules] = [metadata, rules].map(|it| it.filter(|it| !it.is_null()));
        let has_any = metadata.is_some() || rules.is_some();
        Contract(has_any.then(|| {
            Box::new(Parts {
                metadata,
                rules,
                hashes: OnceLock::new(),
            })
        }))
    }

    pub(crate) fn metadata(&self) -> Option<&Value> {
        self.0.as_ref()?.metadata.as_ref()
    }

    pub(crate) fn rules(&self) -> Option<&Value> {
        self.0.as_ref()?.rules.as_ref()
    }

    pub(crate) fn property(&self, name: &str) -> Option<&str> {
        self.metadata()?["properties"][name].as_str()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.is_same(&Contract::default())
    }

    pub(crate) fn is_same(&self, other: &Contract) -> bool {
        self.hashes()[0] == other.hashes()[0] && self.essence() == other.essence()
    }

    fn hashes(&self) -> [u64; 2] {
        let hash =
            |it: &Contract| BuildHasherDefault::<DefaultHasher>::default().hash_one(it.essence());
        match &self.0 {
            Some(parts) => *parts
                .hashes
                .get_or_init(|| [hash(self), hash(&self.with_version(None))]),
            None => [hash(self); 2],
        }
    }

    /// The same, but the number of the stored version counts only if this one names a number.
    pub(crate) fn finds(&self, stored: &Contract) -> bool {
        let names_version = self
            .property(VERSION)
            .is_some_and(|it| it.parse::<i32>().is_ok_and(|it| it > 0));
        self.is_same(stored)
            || !names_version
                && self.hashes()[1] == stored.hashes()[1]
                && self.with_version(None).is_same(&stored.with_version(None))
    }

    /// Changes or removes the number of the version, if the metadata has one.
    pub(crate) fn with_version(&self, version: Option<i32>) -> Contract {
        let mut metadata = self.metadata().cloned();
        if let Some(old) = metadata
            .as_mut()
            .and_then(|it| it.get_mut("properties")?.get_mut(VERSION))
        {
            *old = version.map(|it| it.to_string()).into();
        }
        Contract::new(metadata, self.rules().cloned())
    }

    /// A version without metadata or rules keeps those of the one before. `setting` gives those that the config puts around them.
    pub(crate) fn completed(
        &self,
        previous: Option<&Contract>,
        setting: &dyn Fn(&str) -> Option<Value>,
    ) -> Contract {
        let part = |name: &str, of: fn(&Contract) -> Option<&Value>| {
            let own = of(self).or_else(|| of(previous?)).cloned();
            let layers = [
                setting(&format!("default{name}")),
                own,
                setting(&format!("override{name}")),
            ];
            layers
                .into_iter()
                .flatten()
                .reduce(merged)
                .and_then(|it| essence(&it))
        };
        let mut rules = part("RuleSet", Contract::rules);
        let lists = rules
            .iter_mut()
            .filter_map(Value::as_object_mut)
            .flat_map(Map::values_mut);
        for rule in lists
            .filter_map(Value::as_array_mut)
            .flatten()
            .filter_map(Value::as_object_mut)
        {
            rule.entry("disabled").or_insert(false.into());
        }
        Contract::new(part("Metadata", Contract::metadata), rules)
    }

    fn essence(&self) -> [Option<Value>; 2] {
        [self.metadata(), self.rules()].map(|it| essence(it?))
    }

    /// Gives the bytes that count for the GUID.
    pub(crate) fn hash(&self, update: &mut dyn FnMut(&[u8])) {
        const OF_RULE: [&str; 10] = [
            "name",
            "doc",
            "kind",
            "mode",
            "type",
            "tags",
            "params",
            "expr",
            "onSuccess",
            "onFailure",
        ];
        let [metadata, rules] = self.essence().map(Option::unwrap_or_default);
        ["tags", "properties", "sensitive"]
            .iter()
            .for_each(|it| hash_texts(&metadata[it], update));
        for rule in RULE_LISTS
            .iter()
            .filter_map(|it| rules[it.0].as_array())
            .flatten()
        {
            OF_RULE.iter().for_each(|it| hash_texts(&rule[it], update));
            update(&[u8::from(rule["disabled"] == true)]);
        }
    }
}

fn hash_texts(value: &Value, update: &mut dyn FnMut(&[u8])) {
    match value {
        Value::String(text) => update(text.as_bytes()),
        Value::Array(items) => items.iter().for_each(|it| hash_texts(it, update)),
        Value::Object(members) => members.iter().for_each(|(key, value)| {
            update(key.as_bytes());
            hash_texts(value, update);
        }),
        _ => {}
    }
}

/// A value without what is null, false or empty, and with its sets of texts in order. Clients differ in those.
fn essence(value: &Value) -> Option<Value> {
    match value {
        Value::Null | Value::Bool(false) => None,
        Value::Object(members) => {
            let members = Map::from_iter(
                members
                    .iter()
                    .filter_map(|(key, value)| Some((key.clone(), essence(value)?))),
            );
            (!members.is_empty()).then(|| members.into())
        }
        Value::Array(items) => match items
            .iter()
            .map(Value::as_str)
            .collect::<Option<BTreeSet<_>>>()
        {
            Some(texts) => (!texts.is_empty()).then(|| texts.into_iter().collect()),
            None => Some(items.iter().filter_map(essence).collect()),
        },
        other => Some(other.clone()),
    }
}

/// The upper layer wins for each property, for the tags of each field, and for each rule's name.
fn merged(mut lower: Value, upper: Value) -> Value {
    let (Some(all), Value::Object(upper)) = (lower.as_object_mut(), upper) else {
        return lower;
    };
    for (key, value) in upper {
        match (all.entry(key).or_insert(Value::Null), value) {
            (Value::Object(members), Value::Object(more)) => members.extend(more),
            (Value::Array(items), Value::Array(more)) => {
                let names = BTreeSet::from_iter(more.iter().filter_map(|it| it["name"].as_str()));
                items.retain(|it| it["name"].as_str().is_none_or(|name| !names.contains(name)));
                items.extend(more);
            }
            (_, Value::Null) => {}
            (old, value) => *old = value,
        }
    }
    lower
}

/// Another registry could not read a record with metadata of another form.
pub(crate) fn check_metadata(metadata: &Value) -> Result<()> {
    let fits = metadata.is_null()
        || metadata.is_object()
            && is_map(&metadata["tags"], is_texts)
            && is_map(&metadata["properties"], Value::is_string)
            && is_texts(&metadata["sensitive"]);
    let form = "Invalid metadata: \"properties\" must map names to strings, \"tags\" must map names to lists of strings, and \"sensitive\" must be a list of strings";
    if fits {
        Ok(())
    } else {
        Err(Fault::new(fault::INVALID_SCHEMA, form))
    }
}

pub(crate) fn check_rules(rules: &Value) -> Result<()> {
    let invalid = |why: String| {
        Err(Fault::new(
            fault::INVALID_RULES,
            format_args!("Invalid rule set: {why}"),
        ))
    };
    if !(rules.is_null() || rules.is_object()) {
        return invalid("it must be an object".to_owned());
    }
    for (list, converts) in RULE_LISTS.into_iter().filter(|it| !rules[it.0].is_null()) {
        let Some(all) = rules[list].as_array() else {
            return invalid(format!("{list} must be a list"));
        };
        let mut names = BTreeSet::new();
        for rule in all {
            let name = rule["name"].as_str().unwrap_or_default();
            let why = if names.insert(name) {
                rule_fault(rule, name, converts)
            } else {
                Some("is a duplicate")
            };
            if let Some(why) = why {
                return invalid(format!("the rule {:?} in {list} {why}", short(name)));
            }
        }
    }
    Ok(())
}

fn rule_fault(rule: &Value, name: &str, converts: bool) -> Option<&'static str> {
    let is_among =
        |key: &str, words: &[&str]| rule[key].is_null() || words.iter().any(|it| rule[key] == *it);
    let are_texts = ["doc", "type", "expr", "onSuccess", "onFailure"]
        .iter()
        .all(|it| rule[it].is_null() || rule[it].is_string());
    Some(if name.is_empty() {
        "needs a name"
    } else if !is_among("kind", &["TRANSFORM", "CONDITION"]) {
        "needs the kind TRANSFORM or CONDITION"
    } else if converts && !is_among("mode", &["UPGRADE", "DOWNGRADE", "UPDOWN"]) {
        "needs the mode UPGRADE, DOWNGRADE or UPDOWN"
    } else if !converts && !is_among("mode", &["WRITE", "READ", "WRITEREAD"]) {
        "needs the mode WRITE, READ or WRITEREAD"
    } else if !(are_texts
        && is_texts(&rule["tags"])
        && is_map(&rule["params"], Value::is_string)
        && (rule["disabled"].is_null() || rule["disabled"].is_boolean()))
    {
        "has a field of the wrong type"
    } else {
        return None;
    })
}

fn is_texts(value: &Value) -> bool {
    value.is_null()
        || value
            .as_array()
            .is_some_and(|it| it.iter().all(Value::is_string))
}

fn is_map(value: &Value, fits: fn(&Value) -> bool) -> bool {
    value.is_null() || value.as_object().is_some_and(|it| it.values().all(fits))
}
