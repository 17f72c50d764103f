//! The sizes of tiered partitions in remote storage.

use std::collections::{BTreeMap, BTreeSet};

use ringlog_client::ClientError;
use ringlog_client::leaders::{COPIES_FAIL, COPY_LAG_BYTES, Isolation, REMOTE_BYTES, offsets};

use super::nodes::{Cluster, Partition, Place, Topic};
use super::offsets::places;
use super::resource_settings::{Resource, Setting, describe_visible};
use super::values::some;
use super::{CommandError, operate};
use crate::base::{Offset, PartitionIndex, TopicPartition};
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::protocol::ErrorCode;

pub const ENABLE: &str = "remote.storage.enable";

/// A partition is missing if it is not tiered, or if its leader is Kafka, is away, or does not know its size yet.
#[derive(Default, Debug)]
pub struct RemoteSizes(BTreeMap<Place, [u64; 2]>);

impl RemoteSizes {
    /// The bytes in remote storage, and those of the closed segments that have no copy there.
    pub fn of(&self, place: &Place) -> [Option<u64>; 2] {
        self.0.get(place).map_or([None; 2], |it| it.map(Some))
    }

    pub fn of_topic(&self, topic: &Topic) -> [Option<u64>; 2] {
        [0, 1].map(|at| {
            places(topic)
                .filter_map(|it| self.of(&it)[at])
                .reduce(u64::saturating_add)
        })
    }
}

pub fn is_tiered(settings: &[Setting]) -> bool {
    (settings.iter()).any(|it| it.name == ENABLE && it.value.as_deref() == Some("true"))
}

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

/// The number in an answer to one of Ringlog's own timestamps. `None` for an offset.
fn figure(answer: i64) -> Option<u64> {
    (-2_i64).checked_sub(answer)?.try_into().ok()
}

/// The problems of tiered storage, as sentences.
pub(super) fn trouble(cluster: &mut Cluster, topics: &[Topic]) -> Vec<String> {
    let all = [
        store_failures(cluster, topics),
        index_shortage(cluster, topics),
    ];
    all.into_iter().flatten().collect()
}

/// A sentence if `__remote_log_metadata` survives fewer failures than a topic whose records it describes.
fn index_shortage(cluster: &mut Cluster, topics: &[Topic]) -> Option<String> {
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
    let adding = operate::adding(cluster).unwrap_or_default();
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

/// A sentence if leaders cannot use their store. Each is asked once: the rest of the status says more about one that refuses.
fn store_failures(cluster: &mut Cluster, topics: &[Topic]) -> Option<String> {
    let has_list = topics.iter().any(|it| it.name == REMOTE_LOG_METADATA);
    if !has_list && !has_store(cluster).ok()? {
        return None;
    }
    let mut led = BTreeMap::<i32, Vec<(&str, i32)>>::new();
    for topic in topics {
        for it in &topic.partitions {
            led.entry(it.leader)
                .or_default()
                .push((&topic.name, it.index));
        }
    }
    led.retain(|leader, _| cluster.is_up(*leader));
    let ask = |(leader, partitions): (i32, Vec<_>)| {
        let (client, wanted) = (
            cluster.reach(leader, true).ok()?,
            (COPIES_FAIL, Isolation::Uncommitted),
        );
        offsets(client, &partitions, wanted, &mut |_, error| {
            error != ErrorCode::None
        })
        .ok()
    };
    let answers = led.into_iter().filter_map(ask).flatten();
    let failing = answers.filter(|it| figure(it.1) == Some(1)).count();
    let why = || {
        format!(
            "remote storage fails for {}, see the brokers' logs",
            some(failing, "partition")
        )
    };
    (failing > 0).then(why)
}

#[doc(hidden)]
impl Cluster {
    pub fn remote_sizes<'t>(
        &mut self,
        topics: impl IntoIterator<Item = &'t Topic>,
    ) -> Result<RemoteSizes, ClientError> {
        let topics = Vec::from_iter(topics.into_iter().cloned());
        let mut ask = |what| self.survey_offsets(&topics, what, &mut BTreeSet::new());
        let (sizes, lags) = (ask(REMOTE_BYTES)?, ask(COPY_LAG_BYTES)?);
        let both = sizes.into_iter().filter_map(|(place, size)| {
            let lag = *lags.get(&place)?;
            Some((place, [figure(size)?, figure(lag)?]))
        });
        Ok(RemoteSizes(both.collect()))
    }
}
