//! Configs and modes. A subject inherits them from its context, and that from the scope of all contexts.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Call, Outcome, denial_of_hidden};
use crate::access::Operation::{AlterConfigs, Delete, Describe};
use crate::contract::{check_metadata, check_rules};
use crate::fault::{self, Fault, Result, not_permitted};
use crate::metadata::topic_name;
use crate::names;
use crate::record::{Entry, Key, Kind};
use crate::schemas::short;
use crate::state::{Fields, State};
use crate::strategy::{STRATEGY, Strategy};

const LEVEL: &str = "compatibilityLevel";

/// Ringlog's own field. Kafka would refuse it as a setting of the topic, so it belongs to the subject.
pub(super) const VALIDATION: &str = "validation";

/// The fields that a subject does not inherit.
const NOT_INHERITED: [&str; 3] = ["alias", VALIDATION, STRATEGY];

/// Which schemas must read which.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Level {
    /// The new schema reads the data of earlier ones.
    pub is_backward: bool,
    /// Earlier schemas read the data of the new one.
    pub is_forward: bool,
    /// All earlier versions count, not only the latest.
    pub is_transitive: bool,
}

impl Level {
    pub fn parse(text: &str) -> Option<Level> {
        let text = text.to_ascii_uppercase();
        let direction = text.strip_suffix("_TRANSITIVE").filter(|it| *it != "NONE");
        let (is_backward, is_forward) = match direction.unwrap_or(&text) {
            "NONE" => (false, false),
            "BACKWARD" => (true, false),
            "FORWARD" => (false, true),
            "FULL" => (true, true),
            _ => return None,
        };
        Some(Level {
            is_backward,
            is_forward,
            is_transitive: direction.is_some(),
        })
    }

    pub fn name(self) -> String {
        let direction = match (self.is_backward, self.is_forward) {
            (false, false) => "NONE",
            (true, false) => "BACKWARD",
            (false, true) => "FORWARD",
            (true, true) => "FULL",
        };
        format!(
            "{direction}{}",
            if self.is_transitive {
                "_TRANSITIVE"
            } else {
                ""
            }
        )
    }

    /// How many earlier versions are compared.
    pub(super) fn versions(self) -> usize {
        if self.is_transitive {
            usize::MAX
        } else {
            usize::from(self.is_backward || self.is_forward)
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Mode {
    ReadWrite,
    ReadOnly,
    /// Read only, whatever the scopes within have.
    ReadOnlyOverride,
    /// Requests bring their own ids and versions, and nothing is compared.
    Import,
}

const MODES: [(&str, Mode); 4] = [
    ("READWRITE", Mode::ReadWrite),
    ("READONLY", Mode::ReadOnly),
    ("READONLY_OVERRIDE", Mode::ReadOnlyOverride),
    ("IMPORT", Mode::Import),
];

impl Mode {
    fn of(fields: &Fields) -> Option<Mode> {
        let name = fields.get("mode")?.as_str()?;
        MODES
            .iter()
            .find(|it| it.0.eq_ignore_ascii_case(name))
            .map(|it| it.1)
    }

    fn answer(self) -> Value {
        json!({"mode": MODES.iter().find(|it| it.1 == self).map(|it| it.0)})
    }
}

impl State {
    /// The level of a scope, if it has or inherits one. Otherwise a setting of the registry's process decides.
    pub fn level(&self, scope: &str) -> Option<Level> {
        Level::parse(self.config(scope, LEVEL)?.as_str()?)
    }

    /// `ID` or `STRICT`, if the subject asks for a validation of its topic's records.
    pub fn validation(&self, subject: &str) -> Option<&str> {
        let mode = self.config_with_rule(subject)?.get(VALIDATION)?.as_str();
        mode.filter(|it| matches!(*it, "ID" | "STRICT"))
    }

    /// The subject's own config, or the copy of its rule if another registry has dropped that.
    pub(crate) fn config_with_rule(&self, subject: &str) -> Option<&Fields> {
        let own = self.own_settings(subject, Kind::Config);
        let kept = || self.own_settings(&keeper_of(subject), Kind::Config);
        own.filter(|it| it.contains_key(VALIDATION))
            .or_else(kept)
            .or(own)
    }

    /// The subject's own config, with the rule that another registry may have dropped.
    fn whole_config(&self, subject: &str) -> Fields {
        let own = self.own_settings(subject, Kind::Config);
        let mut fields = own.cloned().unwrap_or_default();
        fields.extend(
            self.config_with_rule(subject)
                .map(rule_in)
                .unwrap_or_default(),
        );
        fields
    }

    /// The records that give a scope this config.
    fn config_records(&self, scope: &str, fields: &Fields) -> Vec<Entry> {
        let key = Key::new(scope, Kind::Config);
        match self.own_settings(scope, Kind::Config) {
            old if old.map_or(fields.is_empty(), |it| it == fields) => Vec::new(),
            _ if fields.is_empty() => self.tombstones(&key),
            _ => vec![key.with(fields)],
        }
    }
}

fn keeper_of(subject: &str) -> String {
    format!("{}{subject}", names::RULE_KEEPER)
}

/// The fields of a config that make its validation rule. Empty if it has none.
fn rule_in(config: &Fields) -> Fields {
    let mut rule = config.clone();
    rule.retain(|name, _| {
        name == VALIDATION || name == STRATEGY && config.contains_key(VALIDATION)
    });
    rule
}

impl Call<'_> {
    pub fn level_of(&self, scope: &str) -> Level {
        self.state.level(scope).unwrap_or(self.level)
    }

    /// A mode of another registry that this one does not know allows no changes.
    pub(super) fn mode_of(&self, scope: &str) -> Mode {
        let all = self.state.inherited_settings(scope, Kind::Mode).chain(
            self.state
                .own_settings("", Kind::Mode)
                .filter(|it| Mode::of(it) == Some(Mode::ReadOnlyOverride)),
        );
        let modes = Vec::from_iter(all.map(|it| Mode::of(it).unwrap_or(Mode::ReadOnly)));
        *modes
            .iter()
            .find(|it| **it == Mode::ReadOnlyOverride)
            .or(modes.first())
            .unwrap_or(&Mode::ReadWrite)
    }

    pub(super) fn demand_writable(&self, scope: &str) -> Result<()> {
        match self.mode_of(scope) {
            Mode::ReadWrite | Mode::Import => Ok(()),
            _ if scope.is_empty() => Err(not_permitted("The registry is in read-only mode")),
            _ => Err(not_permitted(format!(
                "Subject {} is in read-only mode",
                short(scope)
            ))),
        }
    }

    pub(super) fn config(&self) -> Result<Outcome> {
        let scope = self.readable_scope(Kind::Config)?;
        let mut fields = self.state.whole_config(&scope);
        let inherits = self.request.flag("defaultToGlobal");
        for inherited in self
            .state
            .inherited_settings(&scope, Kind::Config)
            .filter(|_| inherits)
        {
            for (name, value) in inherited
                .iter()
                .filter(|it| !NOT_INHERITED.contains(&it.0.as_str()))
            {
                fields.entry(name).or_insert_with(|| value.clone());
            }
        }
        Ok(Outcome::of(self.with_level(&scope, fields)))
    }

    pub(super) fn mode(&self) -> Result<Outcome> {
        let scope = self.readable_scope(Kind::Mode)?;
        let own = self
            .state
            .own_settings(&scope, Kind::Mode)
            .filter(|_| !self.request.flag("defaultToGlobal"));
        Ok(Outcome::of(
            own.and_then(Mode::of)
                .unwrap_or_else(|| self.mode_of(&scope))
                .answer(),
        ))
    }

    /// The config as the caller may see it. A denial would also withhold the level, so an alias of a hidden subject is omitted.
    fn with_level(&self, scope: &str, mut fields: Fields) -> Value {
        fields.retain(|_, it| !it.is_null());
        if fields.contains_key("alias") && !self.may_see(&self.state.unaliased(scope)) {
            fields.remove("alias");
        }
        fields.insert(LEVEL.to_owned(), self.level_of(scope).name().into());
        fields.into()
    }

    /// Everybody may read the settings of a context, because they count for the subjects of all.
    fn readable_scope(&self, kind: Kind) -> Result<String> {
        let scope = self.request.scope();
        if !names::split(&scope).1.is_empty() {
            self.demand(Describe, &scope)?;
        }
        let has_answer = self.request.name.is_empty()
            || self.request.flag("defaultToGlobal")
            || self.state.own_settings(&scope, kind).is_some()
            || kind == Kind::Config && self.state.validation(&scope).is_some();
        if has_answer {
            Ok(scope)
        } else {
            Err(missing(&scope, kind))
        }
    }

    fn changed_scope(&self) -> Result<String> {
        let scope = self.request.scope();
        self.demand(AlterConfigs, &scope)?;
        if self.state.versions(&scope).is_empty() {
            names::check(&scope, true)?;
        }
        Ok(scope)
    }

    /// Changes the fields that the request has. A null removes one.
    pub(super) fn set_config(&self) -> Result<Outcome> {
        let scope = self.changed_scope()?;
        let before = self.state.whole_config(&scope);
        let mut fields = before.clone();
        let (mut answer, mut unknown) = (Fields::new(), None);
        let had_strategy = fields.contains_key(STRATEGY);
        for (name, value) in self.request.body::<Fields>()? {
            let is_given = !value.is_null();
            let Some((stored_name, value)) = checked(&scope, self.own_topics, &name, value)? else {
                unknown = unknown.or(is_given.then_some(name));
                continue;
            };
            if value.is_null() {
                // The audit log has the answer, and must show that a check has ended.
                if fields.remove(stored_name).is_some() && name == VALIDATION {
                    answer.insert(name, "NONE".into());
                } else if stored_name == STRATEGY && had_strategy {
                    answer.insert(STRATEGY.to_owned(), Strategy::Topic.name().into());
                }
            } else {
                fields.insert(stored_name.to_owned(), value.clone());
                answer.insert(
                    if stored_name == STRATEGY {
                        STRATEGY.to_owned()
                    } else {
                        name
                    },
                    value,
                );
            }
        }
        if let Some(name) = unknown.filter(|_| answer.is_empty()) {
            let why = format_args!(
                "Invalid config: {:?} is not a config field. Set the compatibility level in \"compatibility\"",
                short(&name)
            );
            return Err(Fault::new(fault::INVALID_LEVEL, why));
        }
        if answer.is_empty() {
            answer.insert(
                "compatibility".to_owned(),
                self.level_of(&scope).name().into(),
            );
        }
        self.demand_writable(&scope)?;
        if let Some(alias) = answer.get("alias").and_then(Value::as_str) {
            let context = names::split(&scope).0;
            let target = names::within(context, alias);
            // Validation follows the alias, and its verdicts would tell the caller about the target's schemas.
            self.demand(Describe, &target)?;
            if names::split(&target).0 != context && !self.state.versions(&scope).is_empty() {
                return Err(not_permitted(
                    "A subject with versions cannot be an alias of a subject in another context, because its ids identify different \
                     schemas there",
                ));
            }
            // Clients would follow the alias to other schemas than those that the references mean.
            let mut versions = self.state.versions(&scope).iter();
            versions
                .try_for_each(|it| self.demand_unreferenced(&scope, it.number, &|_, _| true))?;
        }
        // Another registry drops the rule from each config that it writes, and that alone needs no repair.
        let mut records = match fields == before {
            true => Vec::new(),
            false => self.state.config_records(&scope, &fields),
        };
        let mut kept = rule_in(&fields);
        if !kept.is_empty() {
            // Some registries expect a level in each config.
            kept.insert(LEVEL.to_owned(), "NONE".into());
        }
        records.extend(self.state.config_records(&keeper_of(&scope), &kept));
        Ok(Outcome::after(records, Value::from(answer)))
    }

    pub(super) fn set_mode(&self) -> Result<Outcome> {
        let scope = self.changed_scope()?;
        let known = || {
            Fault::new(
                fault::INVALID_MODE,
                format_args!("Invalid mode: use {}", MODES.map(|it| it.0).join(", ")),
            )
        };
        let mode = Mode::of(&self.request.body()?).ok_or_else(known)?;
        if mode == Mode::Import {
            // Ids belong to the whole context, and an import can use up all of them.
            self.demand(AlterConfigs, &names::scope_of_context(&scope))?;
        }
        let mut records = Vec::new();
        if mode == Mode::Import
            && self.mode_of(&scope) != Mode::Import
            && !self.request.flag("force")
        {
            if self
                .state
                .subjects_in(&scope)
                .any(|(_, versions)| versions.iter().any(|it| !it.is_deleted))
            {
                return Err(not_permitted(
                    "Cannot import since found existing subjects: delete them, or add force=true",
                ));
            }
            // The import may need the ids and the numbers of deleted versions.
            let removed = BTreeSet::from_iter(self.state.subjects_in(&scope).map(|it| it.0));
            for (subject, versions) in self.state.subjects_in(&scope) {
                if !self.may_see(subject) && !(self.rights)(Delete, subject) {
                    return Err(denial_of_hidden(
                        Delete,
                        subject,
                        "a deleted subject that the import would remove",
                    ));
                }
                self.demand(Delete, subject)?;
                versions.iter().try_for_each(|it| {
                    self.demand_unreferenced(subject, it.number, &|other, _| {
                        !removed.contains(other)
                    })
                })?;
                records.extend(self.removal(subject, &Vec::from_iter(versions)));
            }
        }
        let mut fields = self
            .state
            .own_settings(&scope, Kind::Mode)
            .cloned()
            .unwrap_or_default();
        if Mode::of(&fields) != Some(mode) {
            fields.insert("mode".to_owned(), mode.answer()["mode"].take());
            records.push(Key::new(&scope, Kind::Mode).with(&fields));
        }
        Ok(Outcome::after(records, mode.answer()))
    }

    /// The records that remove a config or a mode. The validation stays: it protects a topic, and clients that delete a subject
    /// or its config do not know of it.
    pub(super) fn without_settings(&self, scope: &str, kind: Kind) -> Vec<Entry> {
        let (key, Some(own)) = (Key::new(scope, kind), self.state.own_settings(scope, kind)) else {
            return Vec::new();
        };
        let kept = rule_in(own);
        match kept.len() {
            0 => self.state.tombstones(&key),
            all if all == own.len() => Vec::new(),
            _ => vec![key.with(&kept)],
        }
    }

    /// Answers with the settings as they were.
    pub(super) fn unset(&self, kind: Kind) -> Result<Outcome> {
        let scope = self.changed_scope()?;
        let own = self.state.own_settings(&scope, kind);
        if own.is_none() && !self.request.name.is_empty() {
            return Err(fault::no_subject(&scope));
        }
        let answer = if kind == Kind::Config {
            self.demand_writable(&scope)?;
            self.with_level(&scope, own.cloned().unwrap_or_default())
        } else {
            own.and_then(Mode::of)
                .unwrap_or_else(|| self.mode_of(&scope))
                .answer()
        };
        Ok(Outcome::after(self.without_settings(&scope, kind), answer))
    }
}

pub(crate) fn can_be_validated(topic: &str, own_topics: &[String]) -> bool {
    !own_topics.iter().any(|it| it == topic) && !topic_name::is_internal(topic)
}

/// Checks that the subject belongs to a topic whose records can be validated.
fn demand_topic_subject(scope: &str, own_topics: &[String], field: &str) -> Result<()> {
    let why = match names::topic_of(scope) {
        Some((topic, _)) if can_be_validated(topic, own_topics) => return Ok(()),
        Some(_) => "internal topics, the registry's topic and the audit topic cannot be validated",
        None => {
            "only the subjects TOPIC-key and TOPIC-value of the default context support this setting"
        }
    };
    Err(Fault::new(
        fault::INVALID_LEVEL,
        format_args!("Invalid {field}: {why}"),
    ))
}

fn missing(scope: &str, kind: Kind) -> Fault {
    let (code, what) = if kind == Kind::Config {
        (fault::NO_CONFIG, "compatibility")
    } else {
        (fault::NO_MODE, "mode")
    };
    Fault::new(
        code,
        format_args!(
            "Subject '{}' does not have subject-level {what} configured",
            short(scope)
        ),
    )
}

/// A field of a request as it is stored. `None` for one that this registry does not know.
fn checked(
    scope: &str,
    own_topics: &[String],
    name: &str,
    value: Value,
) -> Result<Option<(&'static str, Value)>> {
    type Fits = fn(&Value) -> bool;
    const OTHERS: [(&str, Fits); 7] = [
        ("alias", Value::is_string),
        ("aliasForDeks", Value::is_string),
        ("compatibilityGroup", Value::is_string),
        ("compatibilityPolicy", |it| it == "STRICT"),
        ("normalize", Value::is_boolean),
        ("validateFields", Value::is_boolean),
        ("validateRules", Value::is_boolean),
    ];
    let wrong = |why: &str| Fault::new(fault::INVALID_LEVEL, why);
    let among = |names: [&'static str; 2]| names.into_iter().find(|it| *it == name);
    let text = value.as_str().unwrap_or_default().to_ascii_uppercase();
    Ok(Some(if name == "compatibility" || name == LEVEL {
        let known = "Invalid compatibility level: use NONE, BACKWARD, FORWARD or FULL, or one of the last three with the suffix _TRANSITIVE";
        // Clients send null for the fields that they do not change.
        if value.is_null() {
            return Ok(None);
        }
        (
            LEVEL,
            Level::parse(&text)
                .ok_or_else(|| wrong(known))?
                .name()
                .into(),
        )
    } else if name == VALIDATION {
        match &*text {
            _ if value.is_null() => (VALIDATION, value),
            "NONE" => (VALIDATION, Value::Null),
            "ID" | "STRICT" => {
                demand_topic_subject(scope, own_topics, name)?;
                (VALIDATION, text.into())
            }
            _ => return Err(wrong("Invalid validation: use NONE, ID or STRICT")),
        }
    } else if let Some(fits) = Strategy::field_fits(name, scope) {
        let known = "use TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy";
        if !fits {
            let why = "set the strategy for keys on the subject TOPIC-key, and the strategy for values on TOPIC-value";
            return Err(wrong(&format!("Invalid {name}: {why}")));
        }
        if value.is_null() || value == "" {
            return Ok(Some((STRATEGY, Value::Null)));
        }
        demand_topic_subject(scope, own_topics, name)?;
        let strategy = value.as_str().and_then(Strategy::parse);
        let strategy = strategy.ok_or_else(|| wrong(&format!("Invalid {name}: {known}")))?;
        (STRATEGY, strategy.name().into())
    } else if let Some(name) = among(["defaultMetadata", "overrideMetadata"]) {
        check_metadata(&value).map(|()| (name, value))?
    } else if let Some(name) = among(["defaultRuleSet", "overrideRuleSet"]) {
        check_rules(&value).map(|()| (name, value))?
    } else if let Some((name, fits)) = OTHERS.into_iter().find(|it| it.0 == name) {
        if !value.is_null() && !fits(&value) {
            return Err(wrong(&format!(
                "Invalid config: this registry does not support that value for {name}"
            )));
        }
        (name, if value == "" { Value::Null } else { value })
    } else {
        return Ok(None);
    }))
}
