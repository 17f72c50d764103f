//! Reads and commits the offsets of consumer groups, wherever their coordinators are.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{GenerationId, LeaderEpoch, NodeId, Offset, PartitionIndex, TopicPartition};
use crate::group::{CommitPartition, CommitTopic, IF_UNCHANGED, OffsetCommit, OffsetFetch};
use crate::limits::OVERDUE_COMMIT_PARTITIONS_MAX;
use crate::metadata::Elsewhere;
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::protocol::ErrorCode;
use crate::protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse,
};
use crate::protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchResponse,
};
use crate::shard::coordinators::route::{ask, find_coordinator};
use crate::shard::hub::Hub;
use crate::shard::hub::produce::error_of;

/// The version of both requests. It has the ids of topics, and all brokers with dead-letter queues know it.
const VERSION: i16 = 10;

/// Offsets with their metadata.
pub(super) type Offsets = BTreeMap<TopicPartition, (Offset, Arc<str>)>;

/// All offsets of a group. With `require_stable`, those are missing that an open transaction may change.
pub(super) async fn fetch(
    hub: &Rc<Hub>,
    group: &str,
    require_stable: bool,
) -> Result<Offsets, ErrorCode> {
    if let Some(node) = peer(hub, group) {
        return fetch_at(hub, node, group, require_stable).await;
    }
    let request = OffsetFetch {
        group_id: group.to_owned(),
        require_stable,
        member_id: None,
        member_epoch: -1,
        topics: None,
    };
    let mut all = Offsets::new();
    for fetched in ask(hub, group, request).await? {
        let partitions = fetched.partitions.into_iter();
        for it in partitions.filter(|it| it.error.is_none() && it.offset >= Offset::ZERO) {
            let (topic, partition) = (fetched.topic_id, it.partition);
            all.insert(
                TopicPartition { topic, partition },
                (it.offset, it.metadata),
            );
        }
    }
    Ok(all)
}

async fn fetch_at(
    hub: &Hub,
    node: NodeId,
    group_id: &str,
    require_stable: bool,
) -> Result<Offsets, ErrorCode> {
    let request = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id,
            topics: None,
            ..Default::default()
        }],
        require_stable,
        ..Default::default()
    };
    let image = hub.image();
    let answer = hub.links.call(&image, node, VERSION, &request).await;
    let answer = answer.map_err(unavailable)?;
    let response: OffsetFetchResponse<'_> = answer.read().map_err(unavailable)?;
    check(
        response
            .groups
            .iter()
            .map(|it| error_of(Some(it.error_code))),
    )?;
    let mut all = Offsets::new();
    for fetched in response.groups.iter().flat_map(|it| &it.topics) {
        let (topic, partitions) = (fetched.topic_id, fetched.partitions.iter());
        for it in partitions.filter(|it| it.error_code == 0 && it.committed_offset >= 0) {
            let partition = PartitionIndex(it.partition_index);
            let value = (
                Offset(it.committed_offset),
                it.metadata.unwrap_or_default().into(),
            );
            all.insert(TopicPartition { topic, partition }, value);
        }
    }
    Ok(all)
}

/// Commits as a client that is no member. A group with members refuses that with UNKNOWN_MEMBER_ID. With the offsets that were
/// `seen`, Ringlog's coordinator leaves out the partitions that have changed since.
pub(super) async fn commit(
    hub: &Rc<Hub>,
    group: &str,
    offsets: &Offsets,
    seen: Option<&Offsets>,
) -> Result<(), ErrorCode> {
    let image = hub.image();
    let topics = offsets.iter().filter_map(|(id, (offset, metadata))| {
        Some(CommitTopic {
            name: image.topic_by_id(id.topic)?.name.clone(),
            topic_id: id.topic,
            partitions: vec![CommitPartition {
                partition: id.partition,
                offset: *offset,
                leader_epoch: LeaderEpoch(-1),
                metadata: Some(metadata.to_string()),
            }],
        })
    });
    let topics: Vec<_> = topics.collect();
    for topics in topics.chunks(OVERDUE_COMMIT_PARTITIONS_MAX) {
        let member_id = seen.map_or_else(String::new, |seen| condition(topics, seen));
        if let Some(node) = peer(hub, group) {
            commit_at(hub, node, group, &member_id, topics).await?;
            continue;
        }
        let request = OffsetCommit {
            group_id: group.to_owned(),
            api_version: VERSION,
            generation_id: GenerationId(-1),
            member_id,
            group_instance_id: None,
            retention_time_ms: -1,
            topics: topics.to_vec(),
        };
        check(ask(hub, group, request).await?)?;
    }
    Ok(())
}

/// The member id that makes a commit depend on these offsets.
fn condition(topics: &[CommitTopic], seen: &Offsets) -> String {
    let mut words = vec![IF_UNCHANGED.to_owned()];
    for of_topic in topics {
        for it in &of_topic.partitions {
            let (topic, partition) = (of_topic.topic_id, it.partition);
            let seen = seen.get(&TopicPartition { topic, partition });
            words.push(seen.map_or(-1, |it| it.0.get()).to_string());
        }
    }
    words.join(" ")
}

async fn commit_at(
    hub: &Hub,
    node: NodeId,
    group_id: &str,
    member_id: &str,
    topics: &[CommitTopic],
) -> Result<(), ErrorCode> {
    let topics = topics.chunk_by(|a, b| a.topic_id == b.topic_id);
    let topics = topics.map(|same| {
        let partitions = same.iter().flat_map(|it| &it.partitions);
        let partitions = partitions.map(|it| OffsetCommitRequestPartition {
            partition_index: it.partition.get(),
            committed_offset: it.offset.get(),
            committed_leader_epoch: it.leader_epoch.get(),
            committed_metadata: it.metadata.as_deref(),
        });
        OffsetCommitRequestTopic {
            name: &same[0].name,
            topic_id: same[0].topic_id,
            partitions: partitions.collect(),
        }
    });
    let request = OffsetCommitRequest {
        group_id,
        member_id,
        topics: topics.collect(),
        ..Default::default()
    };
    let image = hub.image();
    let answer = hub.links.call(&image, node, VERSION, &request).await;
    let answer = answer.map_err(unavailable)?;
    let response: OffsetCommitResponse<'_> = answer.read().map_err(unavailable)?;
    let partitions = response.topics.iter().flat_map(|it| &it.partitions);
    check(partitions.map(|it| error_of(Some(it.error_code))))
}

/// The other broker that coordinates a group.
fn peer(hub: &Hub, group: &str) -> Option<NodeId> {
    match find_coordinator(&hub.image(), CONSUMER_OFFSETS, group) {
        Err(Elsewhere::LedBy(node)) => Some(node),
        Ok(_) | Err(Elsewhere::Unknown) => None,
    }
}

fn check(errors: impl IntoIterator<Item = ErrorCode>) -> Result<(), ErrorCode> {
    let mut errors = errors.into_iter();
    errors.find(|it| !it.is_none()).map_or(Ok(()), Err)
}

fn unavailable(_: std::io::Error) -> ErrorCode {
    ErrorCode::CoordinatorNotAvailable
}
