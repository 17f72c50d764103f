//! Checks changes of the settings of cluster links and of linked topics, and adds the records that these changes imply.
//!
//! Links need no request or record type of their own. A topic's link settings say what must hold, and the same metadata change makes
//! it so: it raises leader epochs, adds partitions, and moves the cluster's producer ids.

use std::collections::BTreeMap;

use super::create_partitions::{CreatePartitions, add_partitions, set_leader_epochs};
use super::{ApiError, Mutations, resource};
use crate::access::{Access, Operation};
use crate::base::{LeaderEpoch, NodeId, ProducerId, TopicId};
use crate::kraft::Record;
use crate::limits::{LINKED_PARTITIONS_MAX, LINKED_PRODUCER_IDS, LINKS_MAX};
use crate::metadata::config::TopicConfig;
use crate::metadata::config::link::{
    LinkSettings, PREFIX, TopicLink, TopicState, keys, link_names, names, setting_name, settings_of,
};
use crate::metadata::directories::Directories;
use crate::metadata::image::ClusterImage;
use crate::metadata::topic::{PartitionInfo, Topic};
use crate::metadata::{is_ringlog, topic_name};
use crate::pattern::Pattern;
use crate::protocol::ErrorCode;

type Configs = BTreeMap<String, String>;

/// True for a setting of a link or of a linked topic.
pub fn is_link_setting(name: &str) -> bool {
    name.starts_with(PREFIX)
}

/// Checks that a client may change the settings with these names. Those of links need Alter on the cluster. Otherwise, whoever may
/// create a topic could read the source with the link's credentials.
pub fn check_access<'a>(
    access: &Access,
    mut names: impl Iterator<Item = &'a str>,
) -> Result<(), ApiError> {
    if !names.any(is_link_setting) {
        return Ok(());
    }
    let message = "Changing links and linked topics requires the Alter permission on the cluster.";
    (access.cluster(Operation::Alter)).map_err(|code| ApiError::new(code, message))
}

fn invalid<T>(message: impl Into<String>) -> Result<T, ApiError> {
    Err(ApiError::new(ErrorCode::InvalidConfig, message))
}

fn of_links(configs: &Configs) -> impl Iterator<Item = (&String, &String)> {
    configs.iter().filter(|(name, _)| is_link_setting(name))
}

/// The settings that AlterConfigs keeps although its request does not name them. Tools that manage topics know nothing of links.
pub(super) fn kept_by_replacement(before: &Configs) -> Configs {
    (of_links(before).map(|(name, value)| (name.clone(), value.clone()))).collect()
}

/// Checks a change of the settings of one broker, or of all brokers.
pub(super) fn check_links(
    image: &ClusterImage,
    broker: Option<NodeId>,
    (before, after): (&Configs, &Configs),
) -> Result<(), ApiError> {
    if of_links(before).eq(of_links(after)) {
        return Ok(());
    }
    let (old, new) = (link_names(before), link_names(after));
    if broker.is_some() && !new.is_empty() {
        return invalid("The settings of a link apply to the whole cluster, not to one broker.");
    }
    if let Some((name, _)) = of_links(after).find(|(name, _)| !name[PREFIX.len()..].contains('.')) {
        return invalid(format!(
            "{name} is not a setting of a link: use {PREFIX}NAME.SETTING."
        ));
    }
    for name in &new {
        let settings = settings_of(name, after);
        if settings != settings_of(name, before) {
            let link = check_link(name, &settings)?;
            if !old.contains(name) {
                check_name_is_free(image, &link)?;
            }
        }
    }
    if !new.is_subset(&old) {
        if new.len() > LINKS_MAX {
            return invalid(format!("A cluster can have at most {LINKS_MAX} links."));
        }
        check_cluster(image)?;
    }
    for name in old.difference(&new).filter(|_| broker.is_none()) {
        let mut topics = image.topics_of_link(name);
        if let Some((topic, _)) = topics.find(|(_, it)| it.state != TopicState::Promoted) {
            return invalid(format!(
                "The link {name} still has topics, such as {}: promote them or delete them first.",
                topic.name
            ));
        }
    }
    Ok(())
}

/// The promoted topics and the ACLs of a deleted link keep its name. A new link with that name would report those topics as its own,
/// and remove the ACLs that its source lacks.
fn check_name_is_free(image: &ClusterImage, link: &LinkSettings) -> Result<(), ApiError> {
    let Some(source) = link.cluster_id.as_deref() else {
        return Ok(());
    };
    let mut topics = image.topics_of_link(&link.name);
    let Some((topic, earlier)) = topics.find(|(_, it)| it.source_cluster != source) else {
        return Ok(());
    };
    invalid(format!(
        "An earlier link named {} has copied the topic {} from another cluster, {:?}: choose another name.",
        link.name, topic.name, earlier.source_cluster
    ))
}

/// Parses a link's settings, and checks its patterns.
pub fn check_link(name: &str, settings: &Configs) -> Result<LinkSettings, ApiError> {
    let link = LinkSettings::parse(name, settings).or_else(|why| invalid(why.to_string()))?;
    for (key, pattern) in [
        (keys::TOPICS, &link.topics),
        (keys::EXCLUDED_TOPICS, &link.excluded_topics),
        (keys::GROUPS, &link.groups),
    ] {
        if let Err(why) = Pattern::parse(pattern) {
            let setting = setting_name(name, key);
            return invalid(format!(
                "{setting} is not a valid regular expression: {why}"
            ));
        }
    }
    Ok(link)
}

/// Any other broker would take writes to a copy, and Kafka's controllers cannot raise its epochs.
pub fn check_cluster(image: &ClusterImage) -> Result<(), ApiError> {
    let refuse = |who: String| {
        let message = format!("Links need this release of Ringlog on all nodes, but {who}.");
        Err(ApiError::new(ErrorCode::PolicyViolation, message))
    };
    if let Some(broker) = image.broker_without_links() {
        return refuse(format!("broker {broker} runs Kafka or an earlier release"));
    }
    match image.is_alone() || image.is_of_controller || is_ringlog(image.controller_versions()) {
        true => Ok(()),
        false => refuse("the active controller is Kafka, or is not reachable".to_owned()),
    }
}

/// The link of a topic with these settings. It is an error if they name only a part of one.
fn complete<'a>(
    overrides: &Configs,
    config: &'a TopicConfig,
) -> Result<Option<&'a TopicLink>, ApiError> {
    match config.link.as_deref() {
        None if of_links(overrides).next().is_some() => invalid(format!(
            "A linked topic needs {}, {} and {}: change links with `ringlog link`.",
            names::LINK,
            names::STATE,
            names::FIRST_EPOCH
        )),
        link => Ok(link),
    }
}

/// Checks the link settings of a new topic. Returns the leader epoch of its partitions, if it is linked.
pub(super) fn check_new_topic(
    image: &ClusterImage,
    (name, partitions): (&str, usize),
    overrides: &Configs,
    config: &TopicConfig,
) -> Result<Option<LeaderEpoch>, ApiError> {
    let Some(link) = complete(overrides, config)? else {
        return Ok(None);
    };
    check_beginning(image, name, link)?;
    check_size(partitions)?;
    Ok(Some(link.first_epoch))
}

fn check_beginning(image: &ClusterImage, topic: &str, link: &TopicLink) -> Result<(), ApiError> {
    if topic_name::is_internal(topic) || topic == topic_name::REMOTE_LOG_METADATA {
        return invalid(format!("The internal topic {topic} cannot be linked."));
    }
    if image.link(&link.link).is_none() {
        return invalid(format!("The link {:?} does not exist.", link.link));
    }
    if !link.state.is_copy() {
        return invalid(format!(
            "A topic cannot be {} before it is linked.",
            link.state.name()
        ));
    }
    check_cluster(image)
}

fn check_size(partitions: usize) -> Result<(), ApiError> {
    match partitions <= LINKED_PARTITIONS_MAX {
        true => Ok(()),
        false => invalid(format!(
            "A linked topic can have at most {LINKED_PARTITIONS_MAX} partitions."
        )),
    }
}

/// Checks a change of a topic's settings, and returns the records that its link settings imply.
pub(super) fn change_topic(
    image: &ClusterImage,
    topic: &Topic,
    after: &Configs,
    config: &TopicConfig,
) -> Result<Vec<Record>, ApiError> {
    if of_links(&topic.overrides).eq(of_links(after)) {
        return Ok(Vec::new());
    }
    let (old, new) = (topic.config.link.as_deref(), complete(after, config)?);
    check_transition(image, topic, old, new)?;
    let Some(new) = new else {
        return Ok(Vec::new());
    };
    let cuts = after
        .get(names::TRUNCATE)
        .iter()
        .flat_map(|it| it.split(','))
        .count();
    if cuts != new.cuts.len() || new.cuts.keys().any(|it| topic.partition(*it).is_none()) {
        return invalid(format!(
            "{} must list partitions of the topic as PARTITION:OFFSET:EPOCH.",
            names::TRUNCATE
        ));
    }
    let begins_promotion = old.is_some_and(|it| it.state.is_copy()) && !new.state.is_copy();
    let mut records = Vec::new();
    for (id, info) in topic.partitions_with_ids() {
        let cut = new.cuts.get(&id.partition);
        let is_cut = cut.is_some() && cut != old.and_then(|it| it.cuts.get(&id.partition));
        let steps = i32::from(begins_promotion || is_cut);
        let raised = LeaderEpoch(info.leader_epoch.get().saturating_add(steps));
        let leader_epoch = raised.max(new.first_epoch);
        if leader_epoch > info.leader_epoch {
            let info = PartitionInfo {
                leader_epoch,
                partition_epoch: info.partition_epoch.saturating_add(1),
                ..info.clone()
            };
            records.push(image.partition_record(topic.id, id.partition, &info));
        }
    }
    let count = after
        .get(names::PARTITIONS)
        .and_then(|it| it.trim().parse().ok());
    if let Some(count) = count.filter(|it| new.state.is_copy() && *it > topic.partitions.len()) {
        records.extend(grow(image, topic, count, new.first_epoch)?);
    }
    Ok(records)
}

fn check_transition(
    image: &ClusterImage,
    topic: &Topic,
    old: Option<&TopicLink>,
    new: Option<&TopicLink>,
) -> Result<(), ApiError> {
    use TopicState::{Copying, Paused, Promoted, Promoting};
    let state = |it: Option<&TopicLink>| it.map(|it| it.state);
    match (state(old), state(new), old.zip(new)) {
        (None | Some(Promoted), None, _) => Ok(()),
        (Some(_), None, _) => invalid(format!(
            "The topic {} is linked: promote it before you remove its link settings.",
            topic.name
        )),
        (Some(Copying | Paused), Some(Copying | Paused | Promoting), Some((old, new)))
        | (Some(Promoting), Some(Promoting | Promoted), Some((old, new)))
        | (Some(Promoted), Some(Promoted), Some((old, new))) => check_same_source(old, new),
        (None | Some(Promoted), Some(Copying | Paused), _) => {
            new.map_or(Ok(()), |new| check_adoption(image, topic, new))
        }
        (old, Some(new), _) => invalid(format!(
            "The topic {} cannot change from {} to {}.",
            topic.name,
            old.map_or("not linked", TopicState::name),
            new.name()
        )),
    }
}

fn check_same_source(old: &TopicLink, new: &TopicLink) -> Result<(), ApiError> {
    let is_same = old.link == new.link
        && old.source_cluster == new.source_cluster
        && old.source_topic == new.source_topic;
    let may_have_epoch = match new.state.is_copy() {
        true => new.first_epoch >= old.first_epoch,
        false => new.first_epoch == old.first_epoch,
    };
    let is_same_promotion =
        (old.state, new.state) == (TopicState::Promoting, TopicState::Promoting);
    match is_same && may_have_epoch && (!is_same_promotion || new.gap == old.gap) {
        true => Ok(()),
        false => invalid(
            "The link and the source of a topic cannot change, its epoch can rise only while it is copied, and its gap cannot change \
             during a promotion.",
        ),
    }
}

/// The existing records count as copied, so their epochs must be below the topic's new ones.
fn check_adoption(image: &ClusterImage, topic: &Topic, link: &TopicLink) -> Result<(), ApiError> {
    check_beginning(image, &topic.name, link)?;
    check_size(topic.partitions.len())?;
    let highest = topic.partitions.iter().map(|it| it.leader_epoch).max();
    match highest < Some(link.first_epoch) {
        true => Ok(()),
        false => invalid(format!(
            "{} must be above the leader epochs of the topic {}.",
            names::FIRST_EPOCH,
            topic.name
        )),
    }
}

fn grow(
    image: &ClusterImage,
    topic: &Topic,
    count: usize,
    first_epoch: LeaderEpoch,
) -> Result<Vec<Record>, ApiError> {
    check_size(count)?;
    let request = CreatePartitions {
        topic: topic.name.to_string(),
        count: count as i32,
        assignments: None,
    };
    let (mut records, unlimited) = (Vec::new(), &mut Mutations::unlimited());
    let directories = &mut Directories::of(image);
    add_partitions(image, topic, &request, directories, &mut records, unlimited)?;
    set_leader_epochs(&mut records, first_epoch);
    Ok(records)
}

/// The record that moves the cluster's producer ids to a random range, if these records link its first topic.
///
/// A producer that moves here keeps the id that the source gave it. If this cluster gave the same id to another producer, one of the
/// two would have its batches acknowledged as duplicates, and never stored. The random topic id chooses the range.
pub(super) fn move_producer_ids(image: &ClusterImage, records: &[Record]) -> Option<Record> {
    if image.next_producer_id().get() >= LINKED_PRODUCER_IDS.start {
        return None;
    }
    let name = records.iter().find_map(|record| match record {
        Record::Config(it) if it.resource_type == resource::TOPIC && it.name == names::LINK => {
            it.value.as_ref().map(|_| &*it.resource_name)
        }
        _ => None,
    })?;
    let created = records.iter().find_map(|record| match record {
        Record::Topic(it) if it.name == name => Some(it.topic_id),
        _ => None,
    });
    let TopicId(random) = created.or_else(|| Some(image.topic(name)?.id))?;
    let span = LINKED_PRODUCER_IDS.end - LINKED_PRODUCER_IDS.start;
    let offset = (u128::from_be_bytes(random) % span as u128) as i64;
    Some(image.producer_ids(ProducerId(LINKED_PRODUCER_IDS.start + offset)))
}
