//! Asks a leader where its logs begin or end.

use std::collections::BTreeMap;
use std::io;

use crate::base::{LeaderEpoch, Offset, PartitionIndex, TopicPartition};
use crate::kraft::follower_list_offsets_version;
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use crate::shard::calls::link::Link;

/// The first offset that the leader has, in ListOffsets.
pub(super) const EARLIEST: i64 = -2;
/// The first offset on the leader's disk.
pub(super) const EARLIEST_LOCAL: i64 = -4;
/// The end of the leader's log.
pub(super) const LATEST: i64 = -1;

/// The replica id of a client.
const CONSUMER: i32 = -1;

/// The offset or the error code of each partition.
type Answers = BTreeMap<TopicPartition, Result<Offset, i16>>;

/// One of these offsets for each partition that the broker at the other end leads in this epoch.
pub(super) async fn leaders_offsets(
    image: &ClusterImage,
    link: &mut Link,
    asked: &[(TopicPartition, LeaderEpoch)],
    timestamp: i64,
) -> io::Result<BTreeMap<TopicPartition, Offset>> {
    let me = image.settings().node_id.get();
    Ok(found(ask(image, link, asked, timestamp, me).await?))
}

/// The high watermarks that the leader is sure of. It gives them only to consumers.
pub(super) async fn high_watermarks(
    image: &ClusterImage,
    link: &mut Link,
    asked: &[(TopicPartition, LeaderEpoch)],
) -> io::Result<BTreeMap<TopicPartition, Offset>> {
    if asked.is_empty() {
        return Ok(BTreeMap::new());
    }
    Ok(found(ask(image, link, asked, LATEST, CONSUMER).await?))
}

fn found(answers: Answers) -> BTreeMap<TopicPartition, Offset> {
    let answers = answers.into_iter();
    answers
        .filter_map(|(id, it)| Some((id, it.ok()?)))
        .collect()
}

/// The same for a follower that cannot go on without the answer. A missing right is [`io::ErrorKind::PermissionDenied`].
pub(super) async fn leaders_offset(
    image: &ClusterImage,
    link: &mut Link,
    asked: (TopicPartition, LeaderEpoch),
    timestamp: i64,
) -> io::Result<Option<Offset>> {
    let me = image.settings().node_id.get();
    match ask(image, link, &[asked], timestamp, me)
        .await?
        .remove(&asked.0)
    {
        Some(Err(code)) if code == ErrorCode::TopicAuthorizationFailed.code() => {
            Err(io::Error::new(
                io::ErrorKind::PermissionDenied,
                "allow the brokers' user to describe the topic",
            ))
        }
        answer => Ok(answer.and_then(Result::ok)),
    }
}

async fn ask(
    image: &ClusterImage,
    link: &mut Link,
    asked: &[(TopicPartition, LeaderEpoch)],
    timestamp: i64,
    replica_id: i32,
) -> io::Result<Answers> {
    let mut by_name: BTreeMap<&str, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for (id, epoch) in asked {
        if let Some(topic) = image.topic_by_id(id.topic) {
            let partitions = by_name.entry(&topic.name).or_default();
            partitions.push(ListOffsetsPartition {
                partition_index: id.partition.get(),
                current_leader_epoch: epoch.get(),
                timestamp,
            });
        }
    }
    let topics = by_name.into_iter();
    let topics = topics.map(|(name, partitions)| ListOffsetsTopic { name, partitions });
    let request = ListOffsetsRequest {
        replica_id,
        topics: topics.collect(),
        ..ListOffsetsRequest::default()
    };
    let version = follower_list_offsets_version(image.metadata_version());
    let answer = link.call(version, &request).await?;
    let response: ListOffsetsResponse<'_> = answer.read()?;
    let mut offsets = BTreeMap::new();
    for answered in &response.topics {
        let Some(topic) = image.topic(answered.name) else {
            continue;
        };
        for found in &answered.partitions {
            let id = TopicPartition {
                topic: topic.id,
                partition: PartitionIndex(found.partition_index),
            };
            let offset = (found.error_code == 0).then_some(Offset(found.offset));
            offsets.insert(id, offset.ok_or(found.error_code));
        }
    }
    Ok(offsets)
}
