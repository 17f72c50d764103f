//! Reads and changes the settings of brokers, topics and groups.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use ringlog_client::{ClientError, check_with};

use super::CommandError;
use super::nodes::Cluster;
use super::table::{Cell, Table};
use super::values::{self, setting};
use crate::metadata::config::unknown_setting;
use crate::protocol::ApiKey;
use crate::protocol::messages::describe_configs::{
    DescribeConfigsResource, DescribeConfigsResourceResult,
};
use crate::protocol::messages::incremental_alter_configs::{AlterConfigsResource, AlterableConfig};
use crate::protocol::messages::{
    DescribeConfigsRequest, DescribeConfigsResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};

/// Operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// The time limit for a change to take effect.
const APPLY_LIMIT: Duration = Duration::from_secs(2);

/// The source of a value that nobody has changed.
pub(super) const DEFAULT_SOURCE: i8 = 5;
/// The source of a value that belongs to the topic itself.
const TOPIC_SOURCE: i8 = 1;
/// The same for a broker, and for a group.
pub(super) const NODE_SOURCE: i8 = 2;
const GROUP_SOURCE: i8 = 8;
/// The source of a value that all brokers share.
pub(super) const CLUSTER_SOURCE: i8 = 3;

/// Refuses an unknown name, which brokers would store without an effect. It can still be removed.
pub fn check_name(text: &str) -> Result<(), CommandError> {
    let (name, value) = setting(text)?;
    if value.is_empty() {
        return Ok(());
    }
    unknown_setting(&name).map_or(Ok(()), |why| Err(CommandError::Usage(why)))
}

/// The owner of settings.
#[derive(Clone, Copy, Debug)]
pub enum Resource<'a> {
    Topic(&'a str),
    Group(&'a str),
    Node(i32),
    AllNodes,
}

impl Resource<'_> {
    /// Kafka's code and name of the resource.
    pub(super) fn address(self) -> (i8, String) {
        match self {
            Resource::Topic(name) => (2, name.to_owned()),
            Resource::Group(name) => (32, name.to_owned()),
            Resource::Node(id) => (4, id.to_string()),
            Resource::AllNodes => (4, String::new()),
        }
    }
}

/// A setting with its value.
#[derive(Clone, Debug)]
pub struct Setting {
    pub name: String,
    /// `None` if it is unset, or a secret.
    pub value: Option<String>,
    /// The value of a broker's setting if its source is removed.
    pub default: Option<String>,
    /// The value from each source that has one. The lowest source counts.
    pub(super) by_source: BTreeMap<i8, String>,
    /// The numbers of DescribeConfigs.
    pub source: i8,
    pub kind: i8,
    pub is_read_only: bool,
    pub is_secret: bool,
}

impl Setting {
    fn of(told: &DescribeConfigsResourceResult<'_>) -> Setting {
        let mut weaker = told.synonyms.iter();
        let weaker = weaker.find(|it| it.name == told.name && it.source > told.config_source);
        let value = told.value.map(str::to_owned);
        let same_name = told.synonyms.iter().filter(|it| it.name == told.name);
        let by_source = same_name.filter_map(|it| Some((it.source, it.value?.to_owned())));
        Setting {
            name: told.name.to_owned(),
            by_source: by_source.collect(),
            default: match told.config_source {
                DEFAULT_SOURCE => value.clone(),
                _ => weaker.and_then(|it| it.value).map(str::to_owned),
            },
            value,
            source: told.config_source,
            kind: told.config_type,
            is_read_only: told.read_only,
            is_secret: told.is_sensitive,
        }
    }

    /// True if the topic, the group or the broker that was described has it for itself.
    pub(super) fn is_own(&self) -> bool {
        [TOPIC_SOURCE, NODE_SOURCE, GROUP_SOURCE].contains(&self.source)
    }

    /// True if a topic has this value itself, and does not inherit it from a broker.
    pub(super) fn is_of_topic(&self) -> bool {
        self.source == TOPIC_SOURCE
    }

    pub fn line(&self) -> String {
        format!(
            "{}={}",
            self.name,
            self.value.as_deref().unwrap_or_default()
        )
    }

    fn shown(&self) -> Cell {
        match &self.value {
            None => Cell::None,
            Some(value) => Cell::text(match value.parse::<i64>() {
                Ok(ms) if self.name.ends_with(".ms") && ms >= 1000 => {
                    format!("{value} ({})", values::duration(ms))
                }
                Ok(bytes) if self.name.ends_with(".bytes") && bytes >= 1000 => {
                    format!("{value} ({})", values::size(bytes.unsigned_abs()))
                }
                _ => value.clone(),
            }),
        }
    }
}

pub(super) fn listed(settings: &[Setting]) -> Table {
    let row = |setting: &Setting| vec![Cell::text(&setting.name), setting.shown()];
    Table {
        columns: &["setting", "value"],
        rows: settings.iter().map(row).collect(),
    }
}

/// The settings of each resource, or only those with these names.
pub fn describe(
    cluster: &mut Cluster,
    resources: &[Resource<'_>],
    names: Option<&[&str]>,
) -> Result<Vec<Vec<Setting>>, CommandError> {
    let described = describe_each(cluster, resources, names)?.into_iter();
    Ok(described.collect::<Result<_, _>>()?)
}

/// The same, with `None` for each resource whose settings the user may not read.
pub fn describe_visible(
    cluster: &mut Cluster,
    resources: &[Resource<'_>],
    names: Option<&[&str]>,
) -> Result<Vec<Option<Vec<Setting>>>, CommandError> {
    let mut visible = Vec::new();
    for described in describe_each(cluster, resources, names)? {
        visible.push(match described {
            Err(ClientError::Refused { why, .. }) if why.contains("_AUTHORIZATION_FAILED") => None,
            described => Some(described?),
        });
    }
    Ok(visible)
}

/// The same, but a refusal concerns only its resource.
pub fn describe_each(
    cluster: &mut Cluster,
    resources: &[Resource<'_>],
    names: Option<&[&str]>,
) -> Result<Vec<Result<Vec<Setting>, ClientError>>, CommandError> {
    let addresses: Vec<_> = resources.iter().map(|it| it.address()).collect();
    let request = DescribeConfigsRequest {
        resources: addresses
            .iter()
            .map(|(code, name)| DescribeConfigsResource {
                resource_type: *code,
                resource_name: name,
                configuration_keys: names.map(<[&str]>::to_vec),
            })
            .collect(),
        include_synonyms: names.is_none(),
        ..DescribeConfigsRequest::default()
    };
    let answer = match resources {
        [Resource::Node(id)] => {
            cluster.patiently(|it| it.node(*id)?.call(ApiKey::DescribeConfigs, &request))?
        }
        _ => cluster.ask(ApiKey::DescribeConfigs, &request)?,
    };
    let response: DescribeConfigsResponse<'_> = answer.read()?;
    // Kafka puts the refused resources last.
    let results = response.results.iter();
    let results = results.map(|it| ((it.resource_type, it.resource_name), it));
    let results: BTreeMap<_, _> = results.collect();
    let described = addresses.iter().map(|(code, name)| {
        let result = results.get(&(*code, name.as_str()))?;
        let what = || format!("reading the settings of {name}");
        let checked = check_with(result.error_code, result.error_message, what);
        Some(checked.map(|()| result.configs.iter().map(Setting::of).collect()))
    });
    let missing = || CommandError::Usage("the broker has not described all resources".to_owned());
    described.collect::<Option<_>>().ok_or_else(missing)
}

/// The settings of a topic or a group that are its own. None for a user who may not read them.
pub fn overrides(
    cluster: &mut Cluster,
    resource: Resource<'_>,
) -> Result<Vec<Setting>, CommandError> {
    let settings = describe_visible(cluster, &[resource], None)?.remove(0);
    let mut settings = settings.unwrap_or_default();
    settings.retain(Setting::is_own);
    Ok(settings)
}

/// Changes settings. Returns their values before and after.
pub fn alter(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    wanted: &[String],
) -> Result<Table, CommandError> {
    let wanted: Result<Vec<_>, _> = wanted.iter().map(|text| setting(text)).collect();
    let wanted = wanted?;
    let names: Vec<&str> = wanted.iter().map(|(name, _)| name.as_str()).collect();
    let before = describe(cluster, &[resource], Some(&names))?.remove(0);
    store(cluster, resource, &wanted)?;
    let after = applied(cluster, resource, &wanted)?;
    let find = |settings: &[Setting], name: &str| {
        let found = settings.iter().find(|setting| setting.name == name);
        found.map_or(Cell::None, Setting::shown)
    };
    let row = |name: &&str| vec![Cell::text(name), find(&before, name), find(&after, name)];
    Ok(Table {
        columns: &["setting", "before", "after"],
        rows: names.iter().map(row).collect(),
    })
}

/// Changes settings, and does not wait until the brokers use them. An empty value returns to the default.
pub(super) fn store(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    wanted: &[(String, String)],
) -> Result<(), ClientError> {
    let changes = wanted.iter().map(|(name, value)| {
        let value = (!value.is_empty()).then_some(value.as_str());
        (name.as_str(), value)
    });
    submit(cluster, resource, &Vec::from_iter(changes), false)
}

/// Changes settings, or only lets the broker check them. `None` returns to the default.
pub(super) fn submit(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    changes: &[(&str, Option<&str>)],
    validate_only: bool,
) -> Result<(), ClientError> {
    let (code, owner) = resource.address();
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: code,
            resource_name: &owner,
            configs: changes
                .iter()
                .map(|&(name, value)| AlterableConfig {
                    name,
                    config_operation: if value.is_none() { DELETE } else { SET },
                    value,
                })
                .collect(),
        }],
        validate_only,
    };
    // Only a broker itself can check its new settings.
    let api = ApiKey::IncrementalAlterConfigs;
    let answer = match resource {
        Resource::Node(id) => cluster.patiently(|it| it.node(id)?.call(api, &request))?,
        _ => cluster.ask(api, &request)?,
    };
    let response: IncrementalAlterConfigsResponse<'_> = answer.read()?;
    for result in &response.responses {
        let what = || match resource {
            Resource::AllNodes => "changing the settings of all brokers".to_owned(),
            _ => format!("changing the settings of {owner}"),
        };
        check_with(result.error_code, result.error_message, what)?;
    }
    Ok(())
}

/// The settings after a change. Kafka answers before the change has taken effect.
pub(super) fn applied(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    wanted: &[(String, String)],
) -> Result<Vec<Setting>, CommandError> {
    let names: Vec<&str> = wanted.iter().map(|(name, _)| name.as_str()).collect();
    let is_applied = |setting: &Setting| {
        let value = wanted.iter().find(|(name, _)| *name == setting.name);
        value.is_none_or(|(_, value)| match value.is_empty() {
            true => !setting.is_own(),
            false => setting.value.as_ref() == Some(value),
        })
    };
    let deadline = Instant::now() + APPLY_LIMIT;
    loop {
        let settings = describe(cluster, &[resource], Some(&names))?.remove(0);
        // The defaults of all brokers have only the settings that someone has set.
        let is_there = |(name, value): &(String, String)| {
            value.is_empty() != settings.iter().any(|it| it.name == *name)
        };
        let has_all = !matches!(resource, Resource::AllNodes) || wanted.iter().all(is_there);
        if has_all && settings.iter().all(is_applied) || Instant::now() > deadline {
            return Ok(settings);
        }
        thread::sleep(Duration::from_millis(20));
    }
}

/// These settings of a broker that is up, as far as the user may read them.
pub(super) fn of_any_node(
    cluster: &mut Cluster,
    names: &[&str],
) -> Result<Vec<Setting>, CommandError> {
    let Some(node) = cluster.nodes().into_iter().find(|it| cluster.is_up(*it)) else {
        return Ok(Vec::new());
    };
    let mut described = describe_visible(cluster, &[Resource::Node(node)], Some(names))?;
    Ok(described.remove(0).unwrap_or_default())
}
