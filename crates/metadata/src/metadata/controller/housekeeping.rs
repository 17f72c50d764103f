//! Changes that the broker makes by itself: automatically created topics and producer ids.

use super::create_topics::{CreateTopic, create_topics};
use super::{ApiError, Mutations, Outcome};
use crate::base::{ProducerId, TimestampMs, TopicId};
use crate::kraft::Record;
use crate::limits::{PRODUCER_ID_BLOCK, PRODUCER_ID_CLOCK_MS, PRODUCER_ID_CYCLE};
use crate::metadata::config::remote::MetadataTopic;
use crate::metadata::image::ClusterImage;
use crate::metadata::topic_name;
use crate::protocol::ErrorCode;

/// A topic that was requested by name, with the result of its creation.
pub type AutoCreated = (String, Result<(), ApiError>);

/// Creates the missing topics with the broker's defaults, and `__consumer_offsets` with its own settings. Refuses the
/// topics that only their coordinators may create. `ids` are new random ids, one for each name.
///
/// The caller checks if topics may be created automatically (`auto.create.topics.enable`, and the client's request).
/// All names must differ.
pub fn auto_create(
    image: &ClusterImage,
    names: &[&str],
    ids: &[TopicId],
) -> Outcome<Vec<AutoCreated>> {
    let reserved = names
        .iter()
        .copied()
        .filter(|name| is_reserved(name) && image.topic(name).is_none());
    let missing = missing_topics(image, names.iter().copied());
    let unlimited = &mut Mutations::unlimited();
    let Outcome { result, records } = create_topics(image, &missing, false, ids, unlimited);
    let there = names.iter().filter(|name| image.topic(name).is_some());
    let mut answers: Vec<AutoCreated> = there.map(|name| ((*name).to_owned(), Ok(()))).collect();
    answers.extend(
        result
            .into_iter()
            .map(|(name, created)| (name, created.map(|_| ()))),
    );
    let refusal = ApiError::bare(ErrorCode::InvalidTopicException);
    answers.extend(reserved.map(|name| (name.to_owned(), Err(refusal.clone()))));
    Outcome {
        result: answers,
        records,
    }
}

/// True for topics that only their coordinators may create, with special settings.
fn is_reserved(name: &str) -> bool {
    matches!(
        name,
        topic_name::TRANSACTION_STATE | topic_name::SHARE_GROUP_STATE
    )
}

/// The topics to create for clients that have named them. Where this broker has no default, that of the controller counts.
pub fn missing_topics<'a>(
    image: &ClusterImage,
    names: impl Iterator<Item = &'a str>,
) -> Vec<CreateTopic> {
    let settings = image.settings();
    let given = |name, value| match !image.is_alone() && settings.is_given(name) {
        true => value,
        false => -1,
    };
    let replicas = given(
        "default.replication.factor",
        settings.default_replication_factor,
    );
    let topic = |name: &str| match name {
        topic_name::CONSUMER_OFFSETS => internal_topic(name, image),
        topic_name::REMOTE_LOG_METADATA if settings.remote().is_some() => {
            internal_topic(name, image)
        }
        _ => CreateTopic {
            name: name.to_owned(),
            num_partitions: given("num.partitions", settings.num_partitions),
            replication_factor: i16::try_from(replicas).unwrap_or(i16::MAX),
            assignments: Vec::new(),
            configs: Vec::new(),
        },
    };
    let missing = names.filter(|name| !is_reserved(name) && image.topic(name).is_none());
    missing.map(topic).collect()
}

/// The smallest `segment.bytes` of a topic. `offsets.topic.segment.bytes` may be smaller, and must not prevent the
/// creation of the topic.
const SEGMENT_BYTES_MIN: i32 = 1 << 20;

/// The topic of a coordinator. A single node gives it one replica. In a cluster, it waits for enough brokers, because it
/// keeps its replicas for ever.
pub fn internal_topic(name: &str, image: &ClusterImage) -> CreateTopic {
    if name == topic_name::SHARE_GROUP_STATE {
        return share_state_topic(image);
    }
    let settings = image.settings();
    if let (topic_name::REMOTE_LOG_METADATA, Some(remote)) = (name, settings.remote()) {
        return remote_segments_topic(image, remote.topic);
    }
    let is_of_groups = name == topic_name::CONSUMER_OFFSETS;
    let (num_partitions, replicas, segment_bytes, compression) = match is_of_groups {
        true => (
            settings.offsets_topic_num_partitions,
            settings.offsets_topic_replication_factor,
            settings.offsets_topic_segment_bytes,
            "producer",
        ),
        false => (
            settings.transaction_state_log_num_partitions,
            settings.transaction_state_log_replication_factor,
            settings.transaction_state_log_segment_bytes,
            "uncompressed",
        ),
    };
    let replicas = if image.is_alone() { 1 } else { replicas };
    let config = |name: &str, value: String| (name.to_owned(), Some(value));
    let mut configs = vec![
        config("cleanup.policy", "compact".to_owned()),
        config("compression.type", compression.to_owned()),
        config(
            "segment.bytes",
            segment_bytes.max(SEGMENT_BYTES_MIN).to_string(),
        ),
    ];
    if !is_of_groups {
        let in_sync = settings.transaction_state_log_min_isr.min(replicas.into());
        configs.push(config("min.insync.replicas", in_sync.to_string()));
        configs.push(config("unclean.leader.election.enable", "false".to_owned()));
    }
    CreateTopic {
        name: name.to_owned(),
        num_partitions,
        replication_factor: replicas,
        assignments: Vec::new(),
        configs,
    }
}

fn remote_segments_topic(image: &ClusterImage, settings: MetadataTopic) -> CreateTopic {
    let replicas = if image.is_alone() {
        1
    } else {
        settings.replicas
    };
    let configs = [
        ("cleanup.policy", "delete".to_owned()),
        (
            "min.insync.replicas",
            settings.min_insync_replicas.min(replicas).to_string(),
        ),
        ("remote.storage.enable", "false".to_owned()),
        ("retention.ms", settings.retention_ms.to_string()),
        // The broker's defaults must not cost it a record, because the segment would be lost with it.
        ("retention.bytes", "-1".to_owned()),
        ("unclean.leader.election.enable", "false".to_owned()),
    ];
    CreateTopic {
        name: topic_name::REMOTE_LOG_METADATA.to_owned(),
        num_partitions: settings.partitions,
        replication_factor: replicas,
        assignments: Vec::new(),
        configs: configs
            .map(|(name, value)| (name.to_owned(), Some(value)))
            .into(),
    }
}

/// The topic of the share coordinators. They delete its old records themselves.
fn share_state_topic(image: &ClusterImage) -> CreateTopic {
    let settings = image.settings().share_state();
    let replicas = if image.is_alone() {
        1
    } else {
        settings.replicas
    };
    let in_sync = settings.min_insync_replicas.min(replicas.into());
    let segment_bytes = settings.segment_bytes.max(SEGMENT_BYTES_MIN);
    let configs = [
        ("cleanup.policy", "delete".to_owned()),
        ("compression.type", "producer".to_owned()),
        ("segment.bytes", segment_bytes.to_string()),
        ("min.insync.replicas", in_sync.to_string()),
        ("retention.ms", "-1".to_owned()),
    ];
    CreateTopic {
        name: topic_name::SHARE_GROUP_STATE.to_owned(),
        num_partitions: settings.partitions,
        replication_factor: replicas,
        assignments: Vec::new(),
        configs: configs.map(|(name, it)| (name.to_owned(), Some(it))).into(),
    }
}

/// Creates the topic of a coordinator, unless it exists.
pub fn create_internal_topic(
    image: &ClusterImage,
    name: &str,
    id: TopicId,
) -> Outcome<Result<(), ApiError>> {
    if image.topic(name).is_some() {
        return Outcome::unchanged(Ok(()));
    }
    let topic = internal_topic(name, image);
    let unlimited = &mut Mutations::unlimited();
    let Outcome { result, records } = create_topics(image, &[topic], false, &[id], unlimited);
    let created = result.into_iter().next();
    Outcome {
        result: created.map_or(Ok(()), |(_, created)| created.map(|_| ())),
        records,
    }
}

/// A range of producer ids for one shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerIdBlock {
    pub first: ProducerId,
    pub len: i64,
}

/// Takes the next block of producer ids. `None` once all 63 bits are used.
pub fn allocate_producer_ids(image: &ClusterImage) -> Option<Outcome<ProducerIdBlock>> {
    let first = image.next_producer_id();
    let next = ProducerId(first.get().checked_add(PRODUCER_ID_BLOCK)?);
    Some(Outcome {
        result: ProducerIdBlock {
            first,
            len: PRODUCER_ID_BLOCK,
        },
        records: vec![image.producer_ids(next)],
    })
}

/// The record with which every leader of the metadata log but the first one moves the next producer id up to the clock.
///
/// No node can tell that all disks were restored from copies. A new producer with the id of an earlier one would then have its first
/// batches acknowledged as duplicates, and never stored. The clock counts one block per millisecond, so it is ahead of the forgotten ids.
/// If the ids are ahead instead, as in a cluster with links, they take only its low bits.
#[doc(hidden)]
pub fn skip_producer_ids(image: &ClusterImage, now: TimestampMs) -> Record {
    let clock = now.0.rem_euclid(PRODUCER_ID_CLOCK_MS) * PRODUCER_ID_BLOCK;
    // Kafka rejects a record that does not raise the id.
    let lowest = image.next_producer_id().get().saturating_add(1);
    let next = match clock >= lowest {
        true => clock,
        false => lowest.saturating_add((clock - lowest).rem_euclid(PRODUCER_ID_CYCLE)),
    };
    image.producer_ids(ProducerId(next))
}
