//! The state of tiered storage, for `ringlog status` and for plans that delete records.

use ringlog_client::admin::health::{Health, added_replicas};
use ringlog_client::admin::settings::{Resource, describe_visible};
use ringlog_client::admin::tiers::{ENABLE, is_tiered};
use ringlog_client::leaders::{Partition, Topic};
use ringlog_client::values::some;
use ringlog_client::{ClientError, Cluster};

use super::{CommandError, operate};
use crate::base::{Offset, PartitionIndex, TopicPartition};
use crate::metadata::topic_name::REMOTE_LOG_METADATA;

/// True if each broker that is up says that it has a store.
pub(super) fn has_store(cluster: &mut Cluster) -> Result<bool, CommandError> {
    let names = ["remote.log.storage.system.enable", "ringlog.remote.url"];
    let nodes = Vec::from_iter(cluster.nodes().into_iter().filter(|it| cluster.is_up(*it)));
    for node in nodes {
        let settings = describe_visible(cluster, &[Resource::Node(node)], Some(&names))?;
        let mut settings = settings.iter().flatten().flatten();
        if settings.all(|it| matches!(it.value.as_deref(), None | Some("" | "false"))) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The size of each finished remote segment of a topic. This reads `__remote_log_metadata`, because the leader of an untiered topic
/// gives the same answer whether it has no remote segments or has not learned of them yet.
pub(super) fn segment_sizes(
    cluster: &mut Cluster,
    topic: &Topic,
) -> Result<Vec<u64>, CommandError> {
    let index = match cluster.topic(REMOTE_LOG_METADATA) {
        // Brokers delete only the finished segments that this topic lists.
        Err(ClientError::Unknown { .. }) => return Ok(Vec::new()),
        index => index?,
    };
    let catalog = operate::reindex::read_index(cluster, &index)?;
    let segments = topic.partitions.iter().flat_map(|it| {
        let id = TopicPartition {
            topic: topic.id,
            partition: PartitionIndex(it.index),
        };
        catalog.of(id).reaching(Offset::ZERO)
    });
    Ok(segments.map(|it| u64::from(it.size_bytes)).collect())
}

/// A sentence if `__remote_log_metadata` survives fewer failures than a topic whose records it describes.
pub(super) fn index_shortage(cluster: &mut Cluster, health: &Health) -> Option<String> {
    let topics = &health.topics;
    let index = topics.iter().find(|it| it.name == REMOTE_LOG_METADATA)?;
    let fewest = index.partitions.iter().map(|it| it.replicas.len()).min()?;
    let has_more = |topic: &&Topic| topic.partitions.iter().any(|it| it.replicas.len() > fewest);
    let larger = Vec::from_iter(topics.iter().filter(|it| !it.is_internal).filter(has_more));
    if larger.is_empty() {
        return None;
    }
    let resources = Vec::from_iter(larger.iter().map(|it| Resource::Topic(&it.name)));
    let settings = describe_visible(cluster, &resources, Some(&[ENABLE])).ok()?;
    let tiered = larger.into_iter().zip(settings);
    let tiered = tiered.filter(|it| it.1.as_deref().is_some_and(is_tiered));
    // During a move, a partition has both its old and its new replicas.
    let adding = added_replicas(cluster, &health.control, true);
    let replicas = |topic: &Topic, partition: &Partition| {
        let added = adding.get(&(topic.name.clone(), partition.index));
        partition
            .replicas
            .len()
            .saturating_sub(added.map_or(0, Vec::len))
    };
    let counts = tiered.flat_map(|(topic, _)| {
        topic
            .partitions
            .iter()
            .map(move |it| (replicas(topic, it), &topic.name))
    });
    let (most, name) = counts.max().filter(|it| it.0 > fewest)?;
    Some(format!(
        "{REMOTE_LOG_METADATA} has {}, but the tiered topic {name} has {most}: run `ringlog cluster replicas {REMOTE_LOG_METADATA} {most} --yes`",
        some(fewest, "replica")
    ))
}
