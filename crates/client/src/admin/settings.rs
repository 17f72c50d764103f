//! Reads and changes the settings of brokers, topics and groups.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::metadata::config::{OF_AUTHORIZER, unknown_setting};
use crate::metadata::controller::operation;
use crate::protocol::messages::describe_configs::{
    DescribeConfigsResource, DescribeConfigsResourceResult,
};
use crate::protocol::messages::incremental_alter_configs::{AlterConfigsResource, AlterableConfig};
use crate::protocol::messages::{
    DescribeConfigsRequest, DescribeConfigsResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};
use crate::retry::Backoff;
use crate::values::setting;
use crate::{Client, ClientError, Cluster, check_with};

/// The time limit for a change to take effect.
const APPLY_LIMIT: Duration = Duration::from_secs(2);

/// The source of a value that nobody has changed.
pub const DEFAULT_SOURCE: i8 = 5;
/// The source of a value that belongs to the topic itself.
const TOPIC_SOURCE: i8 = 1;
/// The same for a broker, and for a group.
pub const NODE_SOURCE: i8 = 2;
const GROUP_SOURCE: i8 = 8;
/// The source of a value that all brokers share.
pub const CLUSTER_SOURCE: i8 = 3;

/// The name of a setting and its new value. `None` returns to the default.
pub type NewValue<S = String> = (S, Option<S>);

/// The names of the resources whose part of a request was rejected, each with the reason.
pub type Refusals = Vec<(String, ClientError)>;

/// Refuses an unknown name, or a setting of the authorizer. Brokers would store either without an effect. It can still be removed.
pub fn check_name(text: &str) -> Result<(), ClientError> {
    let (name, value) = setting(text)?;
    if value.is_empty() {
        return Ok(());
    }
    if OF_AUTHORIZER.contains(&&*name) {
        return Err(ClientError::Invalid(format!(
            "{name} cannot be changed at run time: set it in server.properties, and restart the node"
        )));
    }
    unknown_setting(&name).map_or(Ok(()), |why| Err(ClientError::Invalid(why)))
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
    #[doc(hidden)]
    pub fn address(self) -> (i8, String) {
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
    #[doc(hidden)]
    pub by_source: BTreeMap<i8, String>,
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
    #[doc(hidden)]
    pub fn is_own(&self) -> bool {
        [TOPIC_SOURCE, NODE_SOURCE, GROUP_SOURCE].contains(&self.source)
    }

    /// True if a topic has this value itself, and does not inherit it from a broker.
    #[doc(hidden)]
    pub fn is_of_topic(&self) -> bool {
        self.source == TOPIC_SOURCE
    }

    pub fn line(&self) -> String {
        format!(
            "{}={}",
            self.name,
            self.value.as_deref().unwrap_or_default()
        )
    }
}

/// The settings of each resource, or only those with these names.
pub fn describe(
    cluster: &mut Cluster,
    resources: &[Resource<'_>],
    names: Option<&[&str]>,
) -> Result<Vec<Vec<Setting>>, ClientError> {
    describe_each(cluster, resources, names)?
        .into_iter()
        .collect()
}

/// The same, with `None` for each resource whose settings the user may not read.
pub fn describe_visible(
    cluster: &mut Cluster,
    resources: &[Resource<'_>],
    names: Option<&[&str]>,
) -> Result<Vec<Option<Vec<Setting>>>, ClientError> {
    let mut visible = Vec::new();
    for described in describe_each(cluster, resources, names)? {
        visible.push(match described {
            Err(error) if error.is_denied() => None,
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
) -> Result<Vec<Result<Vec<Setting>, ClientError>>, ClientError> {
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
        [Resource::Node(id)] => cluster.retry(|it| it.node(*id)?.send(&request))?,
        _ => cluster.ask(&request)?,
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
    let missing = || ClientError::Invalid("the broker has not described all resources".to_owned());
    described.collect::<Option<_>>().ok_or_else(missing)
}

/// The settings of a topic or a group that are its own. None for a user who may not read them.
pub fn overrides(
    cluster: &mut Cluster,
    resource: Resource<'_>,
) -> Result<Vec<Setting>, ClientError> {
    let settings = describe_visible(cluster, &[resource], None)?.remove(0);
    let mut settings = settings.unwrap_or_default();
    settings.retain(Setting::is_own);
    Ok(settings)
}

/// A setting before and after [`alter`].
#[derive(Debug)]
pub struct SettingChange {
    pub name: String,
    pub before: Option<Setting>,
    pub after: Option<Setting>,
}

/// Applies changes of the form `name=value`, and waits until the brokers use them.
pub fn alter(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    wanted: &[String],
) -> Result<Vec<SettingChange>, ClientError> {
    let wanted: Result<Vec<_>, _> = wanted.iter().map(|text| setting(text)).collect();
    let wanted = wanted?;
    let names: Vec<&str> = wanted.iter().map(|(name, _)| name.as_str()).collect();
    let before = describe(cluster, &[resource], Some(&names))?.remove(0);
    store(cluster, resource, &wanted)?;
    let after = applied(cluster, resource, &wanted)?;
    let change = |name: &&str| SettingChange {
        name: (*name).to_owned(),
        before: before.iter().find(|it| it.name == *name).cloned(),
        after: after.iter().find(|it| it.name == *name).cloned(),
    };
    Ok(names.iter().map(change).collect())
}

/// Changes settings, and does not wait until the brokers use them. An empty value returns to the default.
pub fn store(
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
pub fn submit(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    changes: &[(&str, Option<&str>)],
    validate_only: bool,
) -> Result<(), ClientError> {
    let what = |owner: &str| match resource {
        Resource::AllNodes => "changing the settings of all brokers".to_owned(),
        _ => format!("changing the settings of {owner}"),
    };
    let mut refusals = cluster.retry(|cluster| {
        // Only a broker itself can check its new settings.
        let client = match resource {
            Resource::Node(id) => cluster.node(id)?,
            _ => cluster.any()?,
        };
        submit_each(client, &[(resource, changes)], validate_only, what)
    })?;
    refusals.pop().map_or(Ok(()), |(_, why)| Err(why))
}

/// Changes settings in one request, or only lets the broker check them. `what` describes the change of a resource, for its error.
pub fn submit_each<S: AsRef<str>>(
    client: &mut Client,
    changes: &[(Resource<'_>, &[NewValue<S>])],
    validate_only: bool,
    what: impl Fn(&str) -> String,
) -> Result<Refusals, ClientError> {
    let addresses = Vec::from_iter(changes.iter().map(|(resource, _)| resource.address()));
    let mut resources = Vec::new();
    for ((code, name), (_, values)) in addresses.iter().zip(changes) {
        resources.push(AlterConfigsResource {
            resource_type: *code,
            resource_name: name,
            configs: values.iter().map(alterable).collect(),
        });
    }
    let answer = client.send(&IncrementalAlterConfigsRequest {
        resources,
        validate_only,
    })?;
    let response: IncrementalAlterConfigsResponse<'_> = answer.read()?;
    let refusals = response.responses.iter().filter_map(|it| {
        let why = check_with(it.error_code, it.error_message, || what(it.resource_name)).err()?;
        Some((it.resource_name.to_owned(), why))
    });
    Ok(refusals.collect())
}

fn alterable<S: AsRef<str>>((name, value): &NewValue<S>) -> AlterableConfig<'_> {
    AlterableConfig {
        name: name.as_ref(),
        config_operation: match value {
            Some(_) => operation::SET,
            None => operation::DELETE,
        },
        value: value.as_ref().map(S::as_ref),
    }
}

/// The settings after a change. Kafka answers before the change has taken effect.
pub fn applied(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    wanted: &[(String, String)],
) -> Result<Vec<Setting>, ClientError> {
    let names: Vec<&str> = wanted.iter().map(|(name, _)| name.as_str()).collect();
    let is_applied = |setting: &Setting| {
        let value = wanted.iter().find(|(name, _)| *name == setting.name);
        value.is_none_or(|(_, value)| match value.is_empty() {
            true => !setting.is_own(),
            false => setting.value.as_ref() == Some(value),
        })
    };
    let deadline = Instant::now() + APPLY_LIMIT;
    let mut backoff = Backoff::default();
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
        backoff.sleep();
    }
}

/// These settings of a broker that is up, as far as the user may read them.
pub fn of_any_node(cluster: &mut Cluster, names: &[&str]) -> Result<Vec<Setting>, ClientError> {
    let Some(node) = cluster.nodes().into_iter().find(|it| cluster.is_up(*it)) else {
        return Ok(Vec::new());
    };
    let mut described = describe_visible(cluster, &[Resource::Node(node)], Some(names))?;
    Ok(described.remove(0).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_of_the_authorizer_can_only_be_removed() {
        for name in ["super.users", "allow.everyone.if.no.acl.found"] {
            let error = check_name(&format!("{name}=false")).unwrap_err();
            assert!(error.to_string().contains("server.properties"), "{error}");
            check_name(&format!("{name}=")).unwrap();
        }
        check_name("log.retention.ms=1000").unwrap();
    }
}
