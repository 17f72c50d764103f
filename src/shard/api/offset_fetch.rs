//! OffsetFetch (key 9), versions 1 to 10.
//!
//! - From version 2, no topics means all topics of the group. From version 8, a request may have several groups.
//!   Version 10 names topics by id, and an unknown id is UNKNOWN_TOPIC_ID.
//! - A group or partition without a commit is not an error: its offset is -1. The same holds for a topic that was
//!   deleted and created again, because commits belong to the id of a topic.
//! - An error of the whole group is returned in every partition (version 1), at the top level (2 to 7) or in the group.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;
use std::sync::Arc;

use crate::access::{Access, Operation, ResourceType};
use crate::base::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use crate::group::{FetchTopic, FetchedOffset, FetchedTopic, OffsetFetch};
use crate::limits::OFFSETS_PER_FETCH_MAX;
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchResponse, OffsetFetchResponseGroup,
    OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;
use crate::shard::api::room::Room;
use crate::shard::api::sizes::ASK_FOR_FEWER;
use crate::shard::calls::oneshot::join_in_steps;
use crate::shard::coordinators::route::{ask, owned};

pub async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    let version = request.header.api_version;
    let wanted = match request.decode::<OffsetFetchRequest<'_>>() {
        Ok(asked) if !request.may_have(count(&asked), OFFSETS_PER_FETCH_MAX) => {
            let count = count(&asked);
            let why = format!("OffsetFetch with {count} partitions: {ASK_FOR_FEWER}");
            return Response::close(why);
        }
        Ok(asked) => wanted(&shard.image(), &request, &asked),
        Err(error) => return Response::malformed(error),
    };
    let mut groups = join_in_steps(wanted.into_iter().map(|wanted| fetch(&shard, wanted))).await;
    let image = shard.image();
    let mut room = Room::of(&shard, &request);
    for group in &mut groups {
        group.keep_visible(&image, &request.access);
        group.fit_into(&mut room);
    }
    let response = match (version, groups.as_slice()) {
        (8.., _) => OffsetFetchResponse {
            groups: groups.iter().map(Fetched::encode).collect(),
            ..Default::default()
        },
        (_, [group]) => group.encode_alone(version),
        _ => OffsetFetchResponse::default(),
    };
    Response::encode(&request.header, &response)
}

fn count(asked: &OffsetFetchRequest<'_>) -> usize {
    let alone = asked.topics.iter().flatten();
    let alone = alone.map(|topic| topic.partition_indexes.len());
    let of_groups = asked.groups.iter().flat_map(|group| &group.topics);
    let of_groups = of_groups
        .flatten()
        .map(|topic| topic.partition_indexes.len());
    alone.chain(of_groups).sum()
}

/// The requested offsets of each group. Duplicates are removed, or a small request could ask for any amount of
/// metadata.
fn wanted(image: &ClusterImage, request: &Request, asked: &OffsetFetchRequest<'_>) -> Vec<Wanted> {
    let (version, access) = (request.header.api_version, &request.access);
    if version < 8 {
        let mut once = Once::default();
        let mut wanted = Wanted::of_group(access, asked.group_id, asked.require_stable);
        for topic in asked.topics.iter().flatten() {
            let partitions = once.new_ones(topic.name, TopicId::ZERO, &topic.partition_indexes);
            wanted.add_by_name(image, access, topic.name, partitions);
        }
        wanted.is_all = asked.topics.is_none();
        return vec![wanted];
    }
    let mut all_of = HashSet::new();
    let mut of_groups: HashMap<&str, Once<'_>> = HashMap::new();
    let mut groups = Vec::with_capacity(asked.groups.len());
    for group in &asked.groups {
        let mut wanted = Wanted::of_group(access, group.group_id, asked.require_stable);
        wanted.is_all = group.topics.is_none();
        (wanted.member_id, wanted.member_epoch) = (owned(group.member_id), group.member_epoch);
        if wanted.is_all && !all_of.insert(group.group_id) {
            continue;
        }
        let once = of_groups.entry(group.group_id).or_default();
        for topic in group.topics.iter().flatten() {
            let partitions = once.new_ones(topic.name, topic.topic_id, &topic.partition_indexes);
            match version {
                ..10 => wanted.add_by_name(image, access, topic.name, partitions),
                _ => wanted.add_by_id(image, access, topic.topic_id, partitions),
            }
        }
        groups.push(wanted);
    }
    groups
}

/// The partitions of a group that a request has named so far, by topic.
#[derive(Default)]
struct Once<'a> {
    seen: HashMap<(&'a str, TopicId), HashSet<i32>>,
}

impl<'a> Once<'a> {
    /// The partitions that the request has not named before.
    fn new_ones(&mut self, topic: &'a str, id: TopicId, partitions: &[i32]) -> Vec<i32> {
        let seen = self.seen.entry((topic, id)).or_default();
        let partitions = partitions.iter().copied();
        partitions.filter(|index| seen.insert(*index)).collect()
    }
}

/// The requested offsets of one group.
struct Wanted {
    group_id: String,
    member_id: Option<String>,
    member_epoch: i32,
    require_stable: bool,
    /// True if the request asks for all offsets of the group.
    is_all: bool,
    topics: Vec<FetchTopic>,
    /// The answers for topics with an unknown id, or which the client may not see.
    refused: Vec<FetchedTopic>,
    /// The error if the client may not see the group.
    error: Option<ErrorCode>,
}

/// The fetched offsets of a group.
struct Fetched {
    group_id: String,
    error: ErrorCode,
    topics: Vec<FetchedTopic>,
    /// True if the request asks for all offsets of the group.
    is_all: bool,
    /// The requested partitions, because version 1 repeats the group's error in each of them.
    asked: Vec<(Arc<str>, Vec<PartitionIndex>)>,
}

impl Wanted {
    fn of_group(access: &Access, group_id: &str, require_stable: bool) -> Wanted {
        Wanted {
            group_id: group_id.to_owned(),
            member_id: None,
            member_epoch: -1,
            require_stable,
            is_all: false,
            topics: Vec::new(),
            refused: Vec::new(),
            error: access.group(Operation::Describe, group_id).err(),
        }
    }

    fn add_by_name(
        &mut self,
        image: &ClusterImage,
        access: &Access,
        name: &str,
        partitions: Vec<i32>,
    ) {
        let topic_id = image.topic(name).map_or(TopicId::ZERO, |topic| topic.id);
        let error = access.topic(Operation::Describe, name).err();
        self.add(name.into(), topic_id, partitions, error);
    }

    fn add_by_id(
        &mut self,
        image: &ClusterImage,
        access: &Access,
        topic_id: TopicId,
        partitions: Vec<i32>,
    ) {
        let (name, error) = match image.topic_by_id(topic_id) {
            Some(topic) => {
                let error = access.topic(Operation::Describe, &topic.name).err();
                (topic.name.clone(), error)
            }
            None => ("".into(), Some(ErrorCode::UnknownTopicId)),
        };
        self.add(name, topic_id, partitions, error);
    }

    fn add(
        &mut self,
        name: Arc<str>,
        topic_id: TopicId,
        partitions: Vec<i32>,
        error: Option<ErrorCode>,
    ) {
        let partitions = partitions.into_iter().map(PartitionIndex);
        match error {
            None => self.topics.push(FetchTopic {
                name,
                topic_id,
                partitions: partitions.collect(),
            }),
            Some(error) => self.refused.push(FetchedTopic {
                name,
                topic_id,
                partitions: partitions.map(|it| failed(it, error)).collect(),
            }),
        }
    }
}

fn failed(partition: PartitionIndex, error: ErrorCode) -> FetchedOffset {
    FetchedOffset {
        partition,
        offset: Offset(-1),
        leader_epoch: LeaderEpoch(-1),
        metadata: "".into(),
        error,
    }
}

async fn fetch(shard: &Rc<Shard>, wanted: Wanted) -> Fetched {
    let Wanted {
        group_id,
        is_all,
        refused,
        ..
    } = wanted;
    let topics = wanted.topics.iter();
    let topics = topics.map(|topic| (&topic.name, topic.partitions.clone()));
    let of_refused = refused.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|it| it.partition);
        (&topic.name, partitions.collect())
    });
    let asked = topics.chain(of_refused);
    let asked = asked.map(|(name, partitions)| (name.clone(), partitions));
    let asked = asked.collect();
    let fetch = OffsetFetch {
        group_id: group_id.clone(),
        require_stable: wanted.require_stable,
        member_id: wanted.member_id,
        member_epoch: wanted.member_epoch,
        topics: (!is_all).then_some(wanted.topics),
    };
    let fetched = match wanted.error {
        None => ask(shard, &group_id, fetch).await,
        Some(error) => Err(error),
    };
    let (error, topics) = match fetched {
        Ok(topics) => (ErrorCode::None, topics.into_iter().chain(refused).collect()),
        Err(error) => (error, Vec::new()),
    };
    Fetched {
        group_id,
        error,
        topics,
        is_all,
        asked,
    }
}

impl Fetched {
    /// Removes the offsets of deleted topics, and of those that the client may not see, from a response with all offsets.
    fn keep_visible(&mut self, image: &ClusterImage, access: &Access) {
        if self.is_all {
            self.topics.retain(|topic| {
                image.topic_by_id(topic.topic_id).is_some()
                    && access.shows(Operation::Describe, ResourceType::Topic, &topic.name)
            });
        }
    }

    /// Subtracts the size of this group from `room`. If the group does not fit, it gets an error instead.
    fn fit_into(&mut self, room: &mut Room<'_>) {
        let of_topic = |topic: &FetchedTopic| {
            let metadata = topic.partitions.iter().map(|offset| offset.metadata.len());
            metadata.sum::<usize>() + topic.name.len()
        };
        if !room.take(self.topics.iter().map(of_topic).sum()) {
            self.error = ErrorCode::PolicyViolation;
            self.topics = Vec::new();
        }
    }

    fn encode(&self) -> OffsetFetchResponseGroup<'_> {
        let mut topics = Vec::new();
        if self.error.is_none() {
            topics.extend(self.topics.iter().map(encode_topic));
        }
        OffsetFetchResponseGroup {
            group_id: &self.group_id,
            topics,
            error_code: self.error.code(),
        }
    }

    fn encode_alone(&self, version: i16) -> OffsetFetchResponse<'_> {
        let failed_everywhere = version < 2 && !self.error.is_none();
        let topics = match failed_everywhere {
            true => self
                .asked
                .iter()
                .map(|(name, all)| self.failed_topic(name, all))
                .collect(),
            false => self.topics.iter().map(encode_topic_alone).collect(),
        };
        OffsetFetchResponse {
            topics,
            error_code: self.error.code(),
            ..Default::default()
        }
    }

    fn failed_topic<'a>(
        &self,
        name: &'a str,
        partitions: &[PartitionIndex],
    ) -> OffsetFetchResponseTopic<'a> {
        OffsetFetchResponseTopic {
            name,
            partitions: partitions
                .iter()
                .map(|index| OffsetFetchResponsePartition {
                    partition_index: index.get(),
                    committed_offset: -1,
                    metadata: Some(""),
                    error_code: self.error.code(),
                    ..Default::default()
                })
                .collect(),
        }
    }
}

fn encode_topic_alone(topic: &FetchedTopic) -> OffsetFetchResponseTopic<'_> {
    OffsetFetchResponseTopic {
        name: &topic.name,
        partitions: topic
            .partitions
            .iter()
            .map(|fetched| OffsetFetchResponsePartition {
                partition_index: fetched.partition.get(),
                committed_offset: fetched.offset.get(),
                committed_leader_epoch: fetched.leader_epoch.get(),
                metadata: Some(&fetched.metadata),
                error_code: fetched.error.code(),
            })
            .collect(),
    }
}

/// A topic in the response, from version 8.
fn encode_topic(topic: &FetchedTopic) -> OffsetFetchResponseTopics<'_> {
    let partitions = topic
        .partitions
        .iter()
        .map(|fetched| OffsetFetchResponsePartitions {
            error_code: fetched.error.code(),
            ..partition(
                fetched.partition.get(),
                fetched.offset,
                fetched.leader_epoch,
                &fetched.metadata,
            )
        });
    OffsetFetchResponseTopics {
        name: &topic.name,
        topic_id: topic.topic_id,
        partitions: partitions.collect(),
    }
}

fn partition(
    index: i32,
    offset: Offset,
    leader_epoch: LeaderEpoch,
    metadata: &str,
) -> OffsetFetchResponsePartitions<'_> {
    OffsetFetchResponsePartitions {
        partition_index: index,
        committed_offset: offset.get(),
        committed_leader_epoch: leader_epoch.get(),
        metadata: Some(metadata),
        ..Default::default()
    }
}
