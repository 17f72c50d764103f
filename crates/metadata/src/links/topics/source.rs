//! Checks the Metadata responses of a link's source, and selects its topics.

use std::collections::BTreeMap;

use thiserror::Error;

use crate::base::{LeaderEpoch, NodeId, TopicId};
use crate::limits::{SOURCE_BROKERS_MAX, SOURCE_CLUSTER_ID_BYTES_MAX};
use crate::metadata::config::link::{LinkSettings, TopicState};
use crate::metadata::{ClusterImage, topic_name};
use crate::pattern::Pattern;
use crate::protocol::ErrorCode;
use crate::protocol::messages::metadata::{MetadataResponse, MetadataResponseTopic};

/// The topic of Confluent's and Redpanda's schema registries, and by default of Ringlog's.
const SCHEMAS: &str = "_schemas";

/// Why a link must not use the cluster that answers at its source's address.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum WrongSource {
    #[error(
        "the source has this cluster's own ID {0}: a link needs two clusters with different IDs. --server names the cluster that gets the copies, and --source the other cluster"
    )]
    ThisCluster(String),
    #[error(
        "the source's address leads to the cluster {found:?}, but the link copies from the cluster {pinned:?}: correct the address"
    )]
    OtherCluster { found: String, pinned: String },
    #[error("the source's cluster ID is too long, or has characters other than printable ASCII")]
    InvalidId,
    #[error("the source reports {0} brokers, and a link supports at most {SOURCE_BROKERS_MAX}")]
    TooManyBrokers(usize),
}

/// Checks a source by its cluster id, which is empty if it has none, and by the number of its brokers.
pub fn check_source(
    image: &ClusterImage,
    link: &LinkSettings,
    id: &str,
    brokers: usize,
) -> Result<(), WrongSource> {
    if id.len() > SOURCE_CLUSTER_ID_BYTES_MAX || !id.bytes().all(|it| it.is_ascii_graphic()) {
        return Err(WrongSource::InvalidId);
    }
    if id == image.cluster_id() {
        return Err(WrongSource::ThisCluster(id.to_owned()));
    }
    if let Some(pinned) = link.cluster_id.as_ref().filter(|it| it.as_str() != id) {
        return Err(WrongSource::OtherCluster {
            found: id.to_owned(),
            pinned: pinned.clone(),
        });
    }
    match brokers <= SOURCE_BROKERS_MAX {
        true => Ok(()),
        false => Err(WrongSource::TooManyBrokers(brokers)),
    }
}

/// A topic of the source.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SourceTopic {
    pub name: String,
    /// Zero if the source has no topic ids.
    pub id: TopicId,
    /// The leader of each partition, by index. Empty if the source does not list the partitions from 0 on.
    pub leaders: Vec<Option<NodeId>>,
    /// 0 if the source has no epochs.
    pub highest_epoch: LeaderEpoch,
    pub error: Option<ErrorCode>,
}

impl SourceTopic {
    /// All topics of a response that a link could copy, by name.
    pub fn all_of(response: &MetadataResponse<'_>) -> BTreeMap<String, SourceTopic> {
        let topics = response.topics.iter().filter_map(SourceTopic::of);
        topics.map(|it| (it.name.clone(), it)).collect()
    }

    fn of(topic: &MetadataResponseTopic<'_>) -> Option<SourceTopic> {
        let name = topic.name.filter(|it| topic_name::validate(it).is_ok())?;
        if name.starts_with("__") || (topic.is_internal && name != SCHEMAS) {
            return None;
        }
        let mut partitions = Vec::from_iter(&topic.partitions);
        partitions.sort_unstable_by_key(|it| it.partition_index);
        if !(partitions.iter().zip(0..)).all(|(it, index): (_, i32)| it.partition_index == index) {
            partitions.clear();
        }
        let leaders = partitions.iter().map(|it| it.leader_id);
        let epochs = partitions.iter().map(|it| it.leader_epoch);
        let error = ErrorCode::from_code(topic.error_code).unwrap_or(ErrorCode::UnknownServerError);
        Some(SourceTopic {
            name: name.to_owned(),
            id: topic.topic_id,
            leaders: leaders.map(|it| (it >= 0).then_some(NodeId(it))).collect(),
            highest_epoch: LeaderEpoch(epochs.fold(0, i32::max)),
            error: (error != ErrorCode::None).then_some(error),
        })
    }
}

/// The topics that a link's settings ask for.
pub struct Selection {
    link: String,
    /// `None` if a pattern is invalid. Only another kind of controller stores such a pattern.
    patterns: Option<(Pattern, Pattern)>,
    copies_schemas: bool,
}

impl Selection {
    /// Compiles the link's patterns, which can take milliseconds.
    pub fn of(link: &LinkSettings) -> Selection {
        let included = Pattern::parse(&link.topics).ok();
        Selection {
            link: link.name.clone(),
            patterns: included.zip(Pattern::parse(&link.excluded_topics).ok()),
            copies_schemas: link.copies_schemas,
        }
    }

    /// True for the link's unpromoted topics too. The shards keep copying such a topic after the patterns have changed.
    pub fn includes(&self, image: &ClusterImage, topic: &str) -> bool {
        let link = image.topic(topic).and_then(|it| it.config.link.as_deref());
        link.is_some_and(|it| it.link == self.link && it.state != TopicState::Promoted)
            || self.matches(topic)
    }

    /// True if the link would copy a topic of the source with this name.
    pub fn matches(&self, topic: &str) -> bool {
        if topic.starts_with("__") {
            return false;
        }
        if topic == SCHEMAS {
            return self.copies_schemas;
        }
        // The length of a name and the size of a pattern are limited, and this does not run on a shard.
        (self.patterns.as_ref())
            .is_some_and(|(included, excluded)| included.matches(topic) && !excluded.matches(topic))
    }
}
