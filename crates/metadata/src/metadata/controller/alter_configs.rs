//! AlterConfigs and IncrementalAlterConfigs: settings that are changed at run time.
//!
//! The checks and messages are those of Kafka's `ConfigAdminManager` and `ConfigurationControlManager`.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::broker_changes::{check_broker, settings_with};
use super::cluster::cleared_eligible;
use super::group_configs::{check_client_metrics, check_group, find};
use super::{ApiError, Outcome, batch_too_large, invalid_request, links, min_insync, resource};
use crate::access::{Access, Operation, ResourceType};
use crate::base::NodeId;
use crate::kraft::Record;
use crate::limits::STRING_BYTES_MAX;
use crate::metadata::config::{
    BrokerConfig, CLIENT_METRICS_CONFIGS, ConfigDef, ConfigType, DEAD_LETTER_AFTER_MS,
    DEAD_LETTER_SKIP, GROUP_CONFIGS, InvalidValue, TopicConfig, broker_config_def,
    check_still_tiered, topic_config_def,
};
use crate::metadata::image::ClusterImage;
use crate::metadata::snapshot::{broker_config, config, topic_config};
use crate::metadata::topic_name;
use crate::protocol::ErrorCode;
use crate::protocol::messages::alter_configs::AlterConfigsResource as ReplacedResource;
use crate::protocol::messages::incremental_alter_configs::AlterConfigsResource;
use crate::quota::limit::Limit;

/// A topic, a broker, a group or a client metrics subscription, with changes of its settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AlterResource {
    /// The resource type, as in DescribeConfigs.
    pub kind: i8,
    pub name: String,
    pub configs: Vec<AlterConfig>,
}

/// A change of one setting.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AlterConfig {
    pub name: String,
    /// The number of the operation: one of [`operation`].
    pub operation: i8,
    pub value: Option<String>,
}

impl AlterResource {
    /// Checks that a client may make this change. This comes before the checks of values, whose messages show settings.
    #[doc(hidden)]
    pub fn check_access(&self, access: &Access) -> Result<(), ApiError> {
        let check = |resource: ResourceType| {
            let allowed =
                access.check(Operation::AlterConfigs, resource, resource.name(&self.name));
            allowed.map_err(|code| ApiError::new(code, resource.refusal_text()))
        };
        check(ResourceType::with_configs(self.kind))?;
        links::check_access(access, self.configs.iter().map(|it| &*it.name))?;
        // With these settings, the broker copies or skips records that no member of the group has read, or may read.
        let mut given = self
            .configs
            .iter()
            .filter(|it| it.operation != operation::DELETE);
        match given.any(|it| it.name == DEAD_LETTER_AFTER_MS || it.name == DEAD_LETTER_SKIP) {
            true => check(ResourceType::Cluster),
            false => Ok(()),
        }
    }

    /// True if a cluster's controller checks the values. They depend on no settings of a broker.
    #[doc(hidden)]
    pub fn is_checked_by_controller(&self) -> bool {
        matches!(self.kind, resource::TOPIC | resource::CLIENT_METRICS)
    }

    /// The first check of the resources of a request, by type and name. It refuses all entries of one that appears twice.
    #[doc(hidden)]
    pub fn check_once<'a>(
        keys: impl Iterator<Item = (i8, &'a str)> + Clone,
    ) -> Vec<Result<(), ApiError>> {
        let mut times: HashMap<(i8, &str), usize> = HashMap::new();
        for key in keys.clone() {
            *times.entry(key).or_default() += 1;
        }
        let check = |key| match times.get(&key) {
            Some(1) => Ok(()),
            _ => invalid_request("Each resource must appear at most once."),
        };
        keys.map(check).collect()
    }
}

/// The resource of a request.
pub fn alter_resource(asked: &AlterConfigsResource<'_>) -> AlterResource {
    let configs = asked.configs.iter().map(|config| AlterConfig {
        name: config.name.to_owned(),
        operation: config.config_operation,
        value: config.value.map(str::to_owned),
    });
    AlterResource {
        kind: asked.resource_type,
        name: asked.resource_name.to_owned(),
        configs: configs.collect(),
    }
}

/// The resource of the older request, which has all its settings.
pub fn replace_resource(asked: &ReplacedResource<'_>) -> AlterResource {
    let configs = asked.configs.iter().map(|config| AlterConfig {
        name: config.name.to_owned(),
        operation: operation::SET,
        value: config.value.map(str::to_owned),
    });
    AlterResource {
        kind: asked.resource_type,
        name: asked.resource_name.to_owned(),
        configs: configs.collect(),
    }
}

/// The operations of IncrementalAlterConfigs (Kafka's `AlterConfigOp.OpType`).
pub mod operation {
    pub const SET: i8 = 0;
    pub const DELETE: i8 = 1;
    /// Adds elements to a list.
    pub const APPEND: i8 = 2;
    /// Removes elements from a list.
    pub const SUBTRACT: i8 = 3;
}

type Configs = BTreeMap<String, String>;

/// Changes settings. For each resource, all changes succeed or none. With `replace`, this removes the settings that the
/// request does not name. With `validate_only`, nothing changes.
pub fn alter_configs(
    image: &ClusterImage,
    resources: &[AlterResource],
    replace: bool,
    validate_only: bool,
) -> Outcome<Vec<Result<(), ApiError>>> {
    let once = AlterResource::check_once(resources.iter().map(|it| (it.kind, &*it.name)));
    let (mut records, mut room) = (Vec::new(), Room::of(image));
    let alter = |(resource, once): (&AlterResource, Result<(), ApiError>)| {
        once?;
        let changes = alter(image, resource, replace)?;
        room.take(resource, &changes)?;
        let cleared = cleared_eligible(image, &changes);
        records.extend(changes.into_iter().chain(cleared));
        Ok(())
    };
    let result = resources.iter().zip(once).map(alter).collect();
    records.extend(links::move_producer_ids(image, &records));
    if let Err(error) = batch_too_large(records.len()) {
        return Outcome::unchanged(vec![Err(error); resources.len()]);
    }
    Outcome::of(result, records, validate_only)
}

/// The checks that the controllers of a cluster leave to the broker, because they depend on its settings.
pub fn check_for_controller(
    image: &ClusterImage,
    resource: &AlterResource,
    replace: bool,
) -> Result<(), ApiError> {
    match resource.is_checked_by_controller() {
        true => check_form(resource),
        false => alter(image, resource, replace).map(drop),
    }
}

fn alter(
    image: &ClusterImage,
    resource: &AlterResource,
    replace: bool,
) -> Result<Vec<Record>, ApiError> {
    check_form(resource)?;
    match resource.kind {
        resource::TOPIC => alter_topic(image, resource, replace),
        resource::BROKER => alter_broker(image, resource, replace),
        resource::BROKER_LOGGER if !replace => {
            invalid_request("Change loggers in a request without other resources.")
        }
        resource::CLIENT_METRICS | resource::GROUP => {
            alter_group_or_metrics(image, resource, replace)
        }
        kind => invalid_request(format!("Unknown resource type {kind}")),
    }
}

pub(super) fn check_form(resource: &AlterResource) -> Result<(), ApiError> {
    let mut names = HashSet::new();
    if !resource
        .configs
        .iter()
        .all(|config| names.insert(&config.name))
    {
        return invalid_request("Error due to duplicate config keys");
    }
    let lacks_value =
        |config: &&AlterConfig| config.value.is_none() && config.operation != operation::DELETE;
    let without: Vec<&str> = resource
        .configs
        .iter()
        .filter(lacks_value)
        .map(|config| &*config.name)
        .collect();
    match without.is_empty() {
        true => Ok(()),
        false => invalid_request(format!(
            "Null value not supported for : {}",
            without.join(", ")
        )),
    }
}

fn alter_topic(
    image: &ClusterImage,
    resource: &AlterResource,
    replace: bool,
) -> Result<Vec<Record>, ApiError> {
    let none = Configs::new();
    let topic = image.topic(&resource.name);
    let before = topic.map_or(&none, |topic| &topic.overrides);
    let after = altered(before, resource, replace, topic_config_def)?;
    if resource.name.is_empty() {
        return invalid_request("Default topic resources are not allowed.");
    }
    let invalid = |message| ApiError::new(ErrorCode::InvalidTopicException, message);
    topic_name::validate(&resource.name).map_err(|why| invalid(why.to_string()))?;
    let invalid = |why: InvalidValue| ApiError::new(ErrorCode::InvalidConfig, why.to_string());
    let checked = without_obsolete(&after, resource, topic_config_def);
    let config = TopicConfig::resolve(&checked, image.settings()).map_err(invalid)?;
    let Some(topic) = topic else {
        let message = format!("The topic '{}' does not exist.", resource.name);
        return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message));
    };
    if topic.is_tiered() {
        check_still_tiered(&after).map_err(invalid)?;
    }
    let record = |(name, value): (String, Option<String>)| {
        topic_config(&topic.name, &name, value.as_deref())
    };
    let implied = links::change_topic(image, topic, &after, &config)?;
    Ok(differences(before, &after)
        .map(record)
        .chain(implied)
        .collect())
}

/// The settings without the unknown ones that another release has stored, such as Kafka 3's `message.format.version`. As in Kafka,
/// they do not prevent other changes.
fn without_obsolete(
    configs: &Configs,
    resource: &AlterResource,
    def: impl Fn(&str) -> Option<&'static ConfigDef>,
) -> Configs {
    let requested: HashSet<&str> = resource.configs.iter().map(|it| &*it.name).collect();
    let mut kept = configs.clone();
    kept.retain(|name, _| def(name).is_some() || requested.contains(&**name));
    kept
}

fn alter_broker(
    image: &ClusterImage,
    resource: &AlterResource,
    replace: bool,
) -> Result<Vec<Record>, ApiError> {
    let broker = broker_of(image, &resource.name)?;
    let none = Configs::new();
    let before = image.broker_configs(broker).unwrap_or(&none);
    let mut after = altered(before, resource, replace, broker_config_def)?;
    if broker.is_none()
        && resource
            .configs
            .iter()
            .any(|it| it.name == min_insync::NAME)
    {
        min_insync::note_choice(image, &mut after);
    }
    let changes = Vec::from_iter(differences(before, &after));
    // A stored setting that has become invalid blocks other changes, as in Kafka. It must not block the failover of a link.
    let is_of_link = |config: &AlterConfig| links::is_link_setting(&config.name);
    if replace || resource.configs.is_empty() || !resource.configs.iter().all(is_of_link) {
        check_broker(image, broker, (before, &after), &changes)?;
    }
    check_min_isr(image, resource, broker, before, &after)?;
    links::check_links(image, broker, (before, &after))?;
    let record =
        |(name, value): (String, Option<String>)| broker_config(broker, &name, value.as_deref());
    Ok(changes.into_iter().map(record).collect())
}

/// This broker's settings after a valid change of them. `None` for other resources.
pub fn altered_settings(
    image: &ClusterImage,
    resource: &AlterResource,
    replace: bool,
) -> Option<BrokerConfig> {
    let broker = broker_of(image, &resource.name).ok();
    let broker = broker.filter(|_| resource.kind == resource::BROKER)?;
    let before = image.broker_configs(broker).cloned().unwrap_or_default();
    let after = altered(&before, resource, replace, broker_config_def).ok()?;
    settings_with(image, broker, after).ok()
}

fn alter_group_or_metrics(
    image: &ClusterImage,
    resource: &AlterResource,
    replace: bool,
) -> Result<Vec<Record>, ApiError> {
    let AlterResource { kind, name, .. } = resource;
    let before = image.resource_configs(*kind, name);
    // Kafka does not know which of these settings are lists.
    let after = altered(&before, resource, replace, |_| None)?;
    let checked = |defs| without_obsolete(&after, resource, |name| find(defs, name));
    match (*kind, &**name) {
        (resource::GROUP, "") => {
            return invalid_request("Default group resources are not allowed.");
        }
        (resource::GROUP, _) => check_group(&checked(GROUP_CONFIGS), image.settings())?,
        (_, "") => return invalid_request("Subscription name can't be empty"),
        _ => check_client_metrics(&checked(CLIENT_METRICS_CONFIGS))?,
    }
    let changed = differences(&before, &after);
    let record = |(key, value): (String, Option<String>)| {
        config(*kind, name.clone(), &key, value.as_deref())
    };
    Ok(changed.map(record).collect())
}

/// Counts the new subscriptions of a request. Kafka has no limit for them, but each new client must be compared with all.
struct Room<'a> {
    known: BTreeSet<&'a str>,
    left: usize,
}

impl Room<'_> {
    fn of(image: &ClusterImage) -> Room<'_> {
        let known = image.configured_resources(resource::CLIENT_METRICS);
        let max = image.settings().limit(Limit::Subscriptions);
        let left = max.saturating_sub(known.len());
        Room { known, left }
    }

    fn take(&mut self, resource: &AlterResource, changes: &[Record]) -> Result<(), ApiError> {
        let is_subscription = resource.kind == resource::CLIENT_METRICS;
        if !is_subscription || changes.is_empty() || self.known.contains(&*resource.name) {
            return Ok(());
        }
        self.left = self.left.checked_sub(1).ok_or_else(|| {
            let message = "Too many client metrics subscriptions: raise ringlog.client.metrics.subscriptions.max.";
            ApiError::new(ErrorCode::PolicyViolation, message)
        })?;
        Ok(())
    }
}

/// The broker that a resource names; none for all brokers.
fn broker_of(image: &ClusterImage, name: &str) -> Result<Option<NodeId>, ApiError> {
    if name.is_empty() {
        return Ok(None);
    }
    let node = image.settings().node_id;
    let Ok(id) = name.parse::<i32>() else {
        return invalid_request(format!("Node id must be an integer, but it is: {name}"));
    };
    let is_controller = || {
        image
            .registered_controllers()
            .any(|it| it.controller_id == id)
    };
    match image.place_of(NodeId(id)) {
        _ if image.is_of_controller => {
            match image.registration(NodeId(id)).is_some() || is_controller() {
                true => Ok(Some(NodeId(id))),
                false => Err(ApiError::new(
                    ErrorCode::BrokerIdNotRegistered,
                    format!("No node with id {id} found."),
                )),
            }
        }
        Some(place) if place.broker == node => Ok(Some(node)),
        _ => invalid_request(format!(
            "Unexpected broker id, expected {node}, but received {name}"
        )),
    }
}

/// With eligible leaders (KIP-966), all brokers must have the same `min.insync.replicas`.
fn check_min_isr(
    image: &ClusterImage,
    resource: &AlterResource,
    broker: Option<NodeId>,
    before: &Configs,
    after: &Configs,
) -> Result<(), ApiError> {
    use min_insync::NAME;
    let is_named = resource.configs.iter().any(|config| config.name == NAME);
    let is_touched = is_named || before.get(NAME) != after.get(NAME);
    let why = match broker {
        _ if !is_touched || !image.has_eligible_leaders() => return Ok(()),
        Some(_) => "Broker-level min.insync.replicas cannot be altered while ELR is enabled.",
        None if after.contains_key(NAME) => return Ok(()),
        None => "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.",
    };
    Err(ApiError::new(ErrorCode::InvalidConfig, why))
}

/// The settings of a resource after the changes.
fn altered(
    before: &Configs,
    resource: &AlterResource,
    replace: bool,
    def: fn(&str) -> Option<&'static ConfigDef>,
) -> Result<Configs, ApiError> {
    let mut after = match replace {
        true => links::kept_by_replacement(before),
        false => before.clone(),
    };
    for AlterConfig {
        name,
        operation,
        value,
    } in &resource.configs
    {
        let value = value.as_deref().unwrap_or_default();
        let altered = match *operation {
            operation::SET => Some(value.to_owned()),
            operation::DELETE => None,
            operation::APPEND | operation::SUBTRACT => {
                let def = def(name).filter(|def| def.kind == ConfigType::List);
                let Some(def) = def else {
                    return Err(not_a_list(resource, name, *operation));
                };
                let now = before.get(name).map_or(def.default, |text| Some(text));
                let now = now.unwrap_or_default();
                Some(altered_list(now, value, *operation == operation::APPEND))
            }
            other => return invalid_request(format!("Unknown operations type {other}")),
        };
        // A list can grow beyond what a record of the metadata log holds.
        if altered
            .as_ref()
            .is_some_and(|it| it.len() > STRING_BYTES_MAX)
        {
            let why = format!(
                "The configuration value cannot be added because it exceeds the maximum value size of {STRING_BYTES_MAX} bytes."
            );
            return Err(ApiError::new(ErrorCode::InvalidConfig, why));
        }
        match altered {
            Some(value) => after.insert(name.clone(), value),
            None => after.remove(name),
        };
    }
    Ok(after)
}

fn not_a_list(resource: &AlterResource, name: &str, operation: i8) -> ApiError {
    let is_append = operation == operation::APPEND;
    let message = match (resource.kind, is_append) {
        (resource::BROKER, true) => {
            format!("Config value append is not allowed for config key: {name}")
        }
        (resource::BROKER, false) => {
            format!("Config value subtract is not allowed for config key: {name}")
        }
        (_, true) => format!("Can't APPEND to key {name} because its type is not LIST."),
        (_, false) => format!("Can't SUBTRACT to key {name} because its type is not LIST."),
    };
    ApiError::new(ErrorCode::InvalidConfig, message)
}

fn altered_list(now: &str, value: &str, append: bool) -> String {
    let given = value.split(',');
    let mut items: Vec<&str> = now.split(',').filter(|item| !item.is_empty()).collect();
    if append {
        let mut known: HashSet<&str> = items.iter().copied().collect();
        items.extend(given.filter(|item| known.insert(item)));
    } else {
        let given: HashSet<&str> = given.collect();
        items.retain(|item| !given.contains(item));
    }
    items.join(",")
}

/// The settings that differ, with their new values. A removed setting has none.
fn differences<'a>(
    before: &'a Configs,
    after: &'a Configs,
) -> impl Iterator<Item = (String, Option<String>)> + use<'a> {
    let set = after
        .iter()
        .filter(|(name, value)| before.get(*name) != Some(value))
        .map(|(name, value)| (name.clone(), Some(value.clone())));
    let removed = before
        .keys()
        .filter(|name| !after.contains_key(*name))
        .map(|name| (name.clone(), None));
    set.chain(removed)
}
