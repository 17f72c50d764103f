//! `/api/settings`. Brokers never tell the values of secrets, so the console cannot show them.

use std::collections::BTreeMap;

use ringlog_client::Cluster;
use ringlog_client::admin::settings::{Resource, Setting, alter, check_name, describe};
use serde::Deserialize;
use serde_json::{Value, json};

use super::http::{Body, Failure, Query};
use super::workers::{Brokers, Outcome, Reply};
use crate::metadata::config::{Check, broker_config_def, topic_config_def};
use crate::tools::commands::expiry;

/// Names by their numbers in DescribeConfigs.
const SOURCES: [&str; 6] = ["unknown", "topic", "node", "cluster", "file", "default"];
const TYPES: [&str; 10] = [
    "unknown", "boolean", "string", "int", "short", "long", "double", "list", "class", "password",
];

/// New values by name. `None` stands for the default.
pub(super) type Changes = BTreeMap<String, Option<String>>;

/// The changes as the command line has them.
pub(super) fn assignments(changes: &Changes) -> Vec<String> {
    let changes = changes.iter();
    changes
        .map(|(name, value)| format!("{name}={}", value.as_deref().unwrap_or_default()))
        .collect()
}

/// A misspelt `topic` must not change all brokers.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Asked {
    topic: Option<String>,
    node: Option<i32>,
    #[serde(default)]
    settings: Changes,
    /// Changes nothing, and returns sentences about the records that the change would delete.
    #[serde(default)]
    plan: bool,
}

impl Asked {
    fn resource(&self) -> Outcome<Resource<'_>> {
        match (&self.topic, self.node) {
            (Some(topic), None) => Ok(Resource::Topic(topic)),
            (None, Some(node)) => Ok(Resource::Node(node)),
            (None, None) => Ok(Resource::AllNodes),
            (Some(_), Some(_)) => Err(Failure::wrong("Name a topic or a node, not both.")),
        }
    }
}

pub(super) async fn show(brokers: Brokers, Query(asked): Query<Asked>) -> Reply {
    let broker = brokers.visitor.caller.image.settings().clone();
    let work = move |cluster: &mut Cluster| {
        let mut settings = describe(cluster, &[asked.resource()?], None)?.concat();
        // DescribeConfigs omits a default that the broker has in another unit, as with log.retention.hours.
        for setting in settings.iter_mut().filter(|_| asked.topic.is_some()) {
            setting.default = broker.topic_default(&setting.name).map(ToString::to_string);
        }
        let rows = settings.iter().map(|it| row(it, asked.topic.is_some()));
        Ok(json!({"settings": rows.collect::<Value>()}))
    };
    brokers.ask(work).await
}

fn row(setting: &Setting, is_of_topic: bool) -> Value {
    let name = |names: &[&'static str], code: i8| *names.get(code as usize).unwrap_or(&"unknown");
    let def = match is_of_topic {
        true => topic_config_def(&setting.name),
        false => broker_config_def(&setting.name),
    };
    let choices = def.and_then(|def| match def.check {
        Check::OneOf(choices) | Check::OneOfAnyCase(choices) => Some(choices),
        _ => None,
    });
    json!({
        "name": setting.name,
        "value": setting.value,
        "source": name(&SOURCES, setting.source),
        "default": setting.default,
        "type": name(&TYPES, setting.kind),
        "read_only": setting.is_read_only,
        "secret": setting.is_secret,
        "meaning": def.map(|def| def.doc).filter(|doc| !doc.is_empty()),
        "choices": choices,
    })
}

pub(super) async fn change(brokers: Brokers, Body(asked): Body<Asked>) -> Reply {
    let wanted = assignments(&asked.settings);
    let work = move |cluster: &mut Cluster| {
        if asked.topic.is_none() {
            wanted.iter().try_for_each(|text| check_name(text))?;
        }
        if asked.plan {
            return Ok(json!({"losses": expiry::plan(cluster, asked.resource()?, &wanted)?}));
        }
        alter(cluster, asked.resource()?, &wanted)?;
        Ok(json!({}))
    };
    brokers.ask(work).await
}
