//! The settings of a subject or of a whole registry, and `ringlog schema set`.

use std::process::ExitCode;

use clap::Args;
use ringlog_http::client::Method;
use ringlog_http::client::percent_encoded;
use serde_json::{Value, json};
use thiserror::Error;

use crate::commands::registry::{Answer, Failure, Registry, optional};
use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, ServerArgs};
use crate::io::terminal;

pub(super) const NAMES: [&str; 4] = [
    "compatibility",
    "validation",
    "mode",
    "subject.name.strategy",
];
const LEVEL: usize = 0;
const VALIDATION: usize = 1;
const MODE: usize = 2;
const STRATEGY: usize = 3;

const DEFAULT_STRATEGY: &str = "TopicNameStrategy";

const VALUES: [&str; 4] = [
    "NONE, BACKWARD, BACKWARD_TRANSITIVE, FORWARD, FORWARD_TRANSITIVE, FULL, FULL_TRANSITIVE",
    "NONE, ID, STRICT",
    "READWRITE, READONLY, READONLY_OVERRIDE, IMPORT",
    "TopicNameStrategy, RecordNameStrategy, TopicRecordNameStrategy",
];

#[derive(Clone, Debug, Args)]
pub(super) struct Set {
    /// An optional subject, followed by compatibility=LEVEL, mode=MODE or validation=none|id|strict. Without a subject,
    /// the settings apply to the whole registry. With validation, Ringlog brokers reject records that do not match the
    /// subjects TOPIC-key and TOPIC-value. If producers name subjects after their records, also set
    /// subject.name.strategy=RecordNameStrategy or TopicRecordNameStrategy.
    #[arg(value_name = "[SUBJECT] NAME=VALUE", required = true)]
    words: Vec<String>,
    /// Set mode=import even if schemas already exist.
    #[arg(long)]
    force: bool,
}

impl Set {
    pub(super) fn run(
        &self,
        server: &ServerArgs,
        registry: &Registry,
    ) -> Result<ExitCode, CommandError> {
        let (subject, pairs) = match &self.words[..] {
            [subject, pairs @ ..]
                if !subject.contains('=') && !subject.is_empty() && !pairs.is_empty() =>
            {
                (Some(subject.as_str()), pairs)
            }
            pairs => (None, pairs),
        };
        let changes: Result<Vec<_>, _> = pairs.iter().map(|it| change(it, subject)).collect();
        let mut changes = changes.map_err(CommandError::usage)?;
        // A subject that is read-only takes no other settings.
        changes.sort_by_key(|(at, value)| match *at == MODE {
            true if value.starts_with("READONLY") => 3,
            true => 0,
            // Validation must not begin with the wrong strategy.
            false if *at == STRATEGY => 1,
            false => 2,
        });
        let before = of(registry, subject)?;
        for (done, (at, value)) in changes.iter().enumerate() {
            if let Err(failure) = self.apply(registry, subject, *at, value) {
                for (at, _) in &changes[..done] {
                    terminal::note(format!("{} was changed.", NAMES[*at]));
                }
                let why = failure.about(subject.unwrap_or("the registry")).to_string();
                return Err(CommandError::Usage(why.replace("force=true", "--force")));
            }
        }
        let after = of(registry, subject)?;
        let row = |(at, _): &(usize, String)| {
            let cell = |all: &[Option<String>]| match &all[*at] {
                None if *at == VALIDATION => Cell::text("NONE"),
                None if *at == STRATEGY => Cell::text(DEFAULT_STRATEGY),
                value => value.as_ref().map_or(Cell::None, Cell::text),
            };
            vec![Cell::text(NAMES[*at]), cell(&before), cell(&after)]
        };
        server.show(&Table {
            columns: &["setting", "before", "after"],
            rows: changes.iter().map(row).collect(),
        })?;
        let validation = changes.iter().rfind(|it| it.0 == VALIDATION);
        if validation.is_some_and(|it| it.1 != "NONE") && after[VALIDATION].is_none() {
            let why = "this registry ignores validation, so no broker checks the records: only Ringlog's registry has that setting";
            return Err(CommandError::Usage(why.to_owned()));
        }
        subject.inspect(|it| warn_if_closed(registry, it));
        Ok(ExitCode::SUCCESS)
    }

    fn apply(
        &self,
        registry: &Registry,
        subject: Option<&str>,
        at: usize,
        value: &str,
    ) -> Answer<()> {
        let path = path(if at == MODE { "mode" } else { "config" }, subject);
        if !value.is_empty() || at == STRATEGY {
            let force = if self.force && at == MODE {
                "?force=true"
            } else {
                ""
            };
            let body = json!({ NAMES[at]: value });
            return registry
                .ask(Method::PUT, &format!("{path}{force}"), Some(&body))
                .map(drop);
        }
        let own = match registry.get(&path) {
            Err(Failure::Refused { status: 404, .. }) => return Ok(()),
            own => own?,
        };
        // The API deletes only a whole config, so its other fields are written again.
        let mut rest = match (at, own) {
            (LEVEL, Value::Object(fields)) => fields,
            _ => serde_json::Map::new(),
        };
        rest.retain(|name, value| {
            !name.starts_with("compatibilityLevel") && name != NAMES[LEVEL] && !value.is_null()
        });
        let deleted = registry.ask(Method::DELETE, &path, None);
        // After an internal error of the registry, the config may be deleted all the same.
        let is_rejected = matches!(deleted, Err(Failure::Refused { status: ..500, .. }));
        if rest.is_empty() || is_rejected {
            return deleted.map(drop);
        }
        let rest = Value::from(rest);
        let restored = deleted.and_then(|_| registry.ask(Method::PUT, &path, Some(&rest)));
        restored.map(drop).map_err(|why| {
            Failure::Away(format!(
                "{why}. Other settings may have been removed too. To restore them, send {rest} with PUT {path}"
            ))
        })
    }
}

/// The reasons why a `NAME=VALUE` pair is rejected.
#[derive(Debug, Error)]
enum ChangeError {
    #[error("{pair}: write compatibility=LEVEL, mode=MODE or validation=none|id|strict")]
    UnknownSetting { pair: String },
    #[error("{pair}: give one of {allowed}")]
    UnknownValue { pair: String, allowed: &'static str },
    #[error("validation is set for one subject, as in `ringlog schema set orders-value {pair}`")]
    NoSubject { pair: String },
    #[error("{pair}: write {}=STRATEGY", NAMES[STRATEGY])]
    StrategyPrefix { pair: String },
    #[error("{pair}: set it for the subject TOPIC{}", endings.join(" or TOPIC"))]
    StrategySubject {
        pair: String,
        endings: &'static [&'static str],
    },
}

/// The place of a setting in [`NAMES`], and its value.
fn change(pair: &str, subject: Option<&str>) -> Result<(usize, String), ChangeError> {
    let strategy = pair
        .split_once('=')
        .and_then(|(name, value)| Some((name.strip_suffix(NAMES[STRATEGY])?, value)));
    if let Some((prefix, value)) = strategy {
        return checked_strategy(pair, prefix, value, subject).map(|it| (STRATEGY, it.to_owned()));
    }
    let known = pair
        .split_once('=')
        .and_then(|(name, value)| Some((NAMES.iter().position(|it| *it == name)?, value)));
    let (at, value) = known.ok_or_else(|| ChangeError::UnknownSetting {
        pair: pair.to_owned(),
    })?;
    let value = value.to_uppercase().replace('-', "_");
    match (at, value.as_str()) {
        (VALIDATION, _) if subject.is_none() => Err(ChangeError::NoSubject {
            pair: pair.to_owned(),
        }),
        (VALIDATION, "") => Ok((at, "NONE".to_owned())),
        _ if value.is_empty() || VALUES[at].split(", ").any(|it| it == value) => Ok((at, value)),
        _ => Err(ChangeError::UnknownValue {
            pair: pair.to_owned(),
            allowed: VALUES[at],
        }),
    }
}

/// Also accepts the spellings of Confluent Server and Redpanda, such as the prefix `confluent.value.` and the name of a Java class.
fn checked_strategy(
    pair: &str,
    prefix: &str,
    value: &str,
    subject: Option<&str>,
) -> Result<&'static str, ChangeError> {
    let pair = pair.to_owned();
    let vendor = |name| prefix.strip_prefix(name);
    let endings: &[&str] = match vendor("confluent.")
        .or(vendor("redpanda."))
        .unwrap_or(prefix)
    {
        "" => &["-key", "-value"],
        "key." => &["-key"],
        "value." => &["-value"],
        _ => return Err(ChangeError::StrategyPrefix { pair }),
    };
    if !subject.is_some_and(|subject| endings.iter().any(|it| subject.ends_with(it))) {
        return Err(ChangeError::StrategySubject { pair, endings });
    }
    let name = value.trim_start_matches("io.confluent.kafka.serializers.subject.");
    let mut known = VALUES[STRATEGY].split(", ").chain([""]);
    known
        .find(|it| it.eq_ignore_ascii_case(name))
        .ok_or(ChangeError::UnknownValue {
            pair,
            allowed: VALUES[STRATEGY],
        })
}

/// No list shows a subject without versions, but its validation still holds.
pub(super) fn warn_if_closed(registry: &Registry, subject: &str) {
    let is_validated = effective(registry, "config", Some(subject)).is_ok_and(|config| {
        // A record-name strategy uses the versions of other subjects.
        let strategy = text(&config, NAMES[STRATEGY]);
        level_and_validation(&config)[VALIDATION].is_some()
            && strategy.is_none_or(|it| it == DEFAULT_STRATEGY)
    });
    if is_validated && matches!(optional(registry.version(subject, None, false)), Ok(None)) {
        terminal::note(format!(
            "{subject} has no version, so its topic rejects all records: register a schema, or set validation=none."
        ));
    }
}

/// The values that apply, in the order of [`NAMES`], as far as the registry tells them.
pub(super) fn of(registry: &Registry, subject: Option<&str>) -> Answer<[Option<String>; 4]> {
    let own = effective(registry, "config", subject)?;
    let [mut level, validation] = level_and_validation(&own);
    let mode_of = |subject| Ok(text(&effective(registry, "mode", subject)?, "mode"));
    let mut mode = mode_of(subject)?;
    // Not every registry knows `defaultToGlobal`.
    if subject.is_some() && level.is_none() {
        [level, _] = config(registry, None)?;
    }
    if subject.is_some() && mode.is_none() {
        mode = mode_of(None)?;
    }
    Ok([level, validation, mode, text(&own, NAMES[STRATEGY])])
}

/// The level of compatibility, and the validation unless it is off.
pub(super) fn config(registry: &Registry, subject: Option<&str>) -> Answer<[Option<String>; 2]> {
    effective(registry, "config", subject).map(|it| level_and_validation(&it))
}

fn level_and_validation(config: &Value) -> [Option<String>; 2] {
    let level = text(config, "compatibilityLevel").or(text(config, NAMES[LEVEL]));
    [
        level,
        text(config, NAMES[VALIDATION]).filter(|it| it != "NONE"),
    ]
}

fn effective(registry: &Registry, route: &str, subject: Option<&str>) -> Answer {
    let answer = registry.get(&format!("{}?defaultToGlobal=true", path(route, subject)));
    Ok(optional(answer)?.unwrap_or_default())
}

fn text(object: &Value, name: &str) -> Option<String> {
    object[name].as_str().map(str::to_owned)
}

fn path(route: &str, subject: Option<&str>) -> String {
    let subject = subject.map(|it| format!("/{}", percent_encoded(it)));
    format!("/{route}{}", subject.unwrap_or_default())
}
