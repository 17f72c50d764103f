//! DescribeShareGroupOffsets (key 90), versions 0 and 1.
//!
//! - Returns the start offsets of share-partitions (KIP-932): of those that the request names, or of all that the group has.
//!   An unknown one has the offset -1, and so has one whose coordinator does not answer.
//! - Version 1 has the lag: the records from the start offset on that are not done (KIP-1226).
//! - The size of the response is bounded, and further groups get POLICY_VIOLATION.

use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;
use std::sync::Arc;

use crate::access::{Access, Operation, ResourceType};
use crate::base::{PartitionIndex, TopicId, TopicPartition};
use crate::group::ListShares;
use crate::limits::SHARE_OFFSETS_DESCRIBED_MAX;
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup as AskedGroup,
    DescribeShareGroupOffsetsResponse, DescribeShareGroupOffsetsResponseGroup as Group,
    DescribeShareGroupOffsetsResponsePartition as Partition,
    DescribeShareGroupOffsetsResponseTopic as Topic,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::sizes::Tally;
use crate::shard::coordinators::high_watermarks;
use crate::shard::coordinators::route::ask;
use crate::shard::coordinators::share_state::operate;
use crate::share_state::{self, NO_START_OFFSET, ShareState, general_message};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DescribeShareGroupOffsetsRequest<'_> = request.decode()?;
    let named = asked
        .groups
        .iter()
        .flat_map(|it| it.topics.iter().flatten());
    request.check_named(named.map(|it| (it.topic_name, it.partitions.len())))?;
    let image = shard.image();
    let mut tally = request.tally(SHARE_OFFSETS_DESCRIBED_MAX);
    let mut groups = Vec::with_capacity(asked.groups.len());
    for asked in &asked.groups {
        let mut group = Group {
            group_id: asked.group_id,
            ..Default::default()
        };
        let allowed = match image.share_version() {
            0 => Err(ErrorCode::UnsupportedVersion),
            _ => request.access.group(Operation::Describe, asked.group_id),
        };
        if let Err(error) = allowed {
            group.error_code = error.code();
        } else {
            match topics(&shard, &image, &request.access, asked, &mut tally).await {
                Ok(topics) => group.topics = topics,
                Err(error) => {
                    (group.error_code, group.error_message) =
                        (error.code(), Some(general_message(error)));
                }
            }
            fill(&shard, &mut group).await;
        }
        groups.push(group);
    }
    let response = DescribeShareGroupOffsetsResponse {
        groups,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

/// The topics of one group's answer, without offsets. Those that are unknown or hidden have no id.
async fn topics<'a>(
    shard: &Rc<Shard>,
    image: &'a ClusterImage,
    access: &Access,
    asked: &AskedGroup<'a>,
    tally: &mut Tally<'_>,
) -> Result<Vec<Topic<'a>>, ErrorCode> {
    if !tally.add(1) {
        return Err(ErrorCode::PolicyViolation);
    }
    let mut topics = Vec::new();
    for topic in asked.topics.iter().flatten() {
        let refusal = access.topic(Operation::Describe, topic.topic_name).err();
        let known = image.topic(topic.topic_name).filter(|_| refusal.is_none());
        topics.push(Topic {
            topic_name: topic.topic_name,
            topic_id: known.map_or(TopicId::ZERO, |it| it.id),
            partitions: topic
                .partitions
                .iter()
                .map(|it| unknown(*it, refusal))
                .collect(),
        });
    }
    if asked.topics.is_none() {
        for (id, indexes) in ask(shard, asked.group_id, ListShares(asked.group_id.into())).await? {
            let shows = |name: &str| access.shows(Operation::Describe, ResourceType::Topic, name);
            let known = image.topic_by_id(id).filter(|it| shows(&it.name));
            topics.extend(known.map(|known| Topic {
                topic_name: &known.name,
                topic_id: id,
                partitions: indexes.iter().map(|it| unknown(it.get(), None)).collect(),
            }));
        }
    }
    let fits = tally.add(topics.iter().map(|it| it.partitions.len()).sum());
    fits.then_some(topics).ok_or(ErrorCode::PolicyViolation)
}

fn unknown(partition_index: i32, error: Option<ErrorCode>) -> Partition<'static> {
    Partition {
        partition_index,
        start_offset: NO_START_OFFSET.get(),
        error_code: error.map_or(0, ErrorCode::code),
        error_message: error.map(general_message),
        ..Default::default()
    }
}

/// Asks the share coordinators for the offsets, and the leaders for the ends of the partitions.
async fn fill(shard: &Rc<Shard>, group: &mut Group<'_>) {
    let id_of = |topic: TopicId, it: &Partition<'_>| TopicPartition {
        topic,
        partition: PartitionIndex(it.partition_index),
    };
    let known = group.topics.iter().filter(|it| !it.topic_id.is_zero());
    let ids = known.flat_map(|topic| topic.partitions.iter().map(|it| id_of(topic.topic_id, it)));
    let ids: BTreeSet<TopicPartition> = ids.collect();
    let operations: Vec<_> = ids
        .iter()
        .map(|id| (*id, share_state::Operation::Summary))
        .collect();
    let outcomes = operate(shard, None, &Arc::from(group.group_id), &operations).await;
    let states = ids
        .iter()
        .zip(outcomes)
        .filter_map(|(id, it)| Some((*id, it.ok()?)));
    let states: HashMap<TopicPartition, ShareState> = states.collect();
    let has_lag =
        |it: &ShareState| it.start_offset != NO_START_OFFSET && it.delivery_complete_count != -1;
    let with_lag = ids
        .into_iter()
        .filter(|id| states.get(id).is_some_and(has_lag));
    let ends = high_watermarks::look_up(shard, &with_lag.collect::<Vec<_>>()).await;
    for topic in &mut group.topics {
        for it in &mut topic.partitions {
            let id = id_of(topic.topic_id, it);
            let Some(state) = states.get(&id) else {
                continue;
            };
            it.start_offset = state.start_offset.get();
            it.leader_epoch = state.leader_epoch.get();
            match ends.get(&id) {
                Some(Ok(end)) => {
                    let behind = end.get().saturating_sub(it.start_offset);
                    it.lag = behind.saturating_sub(state.delivery_complete_count.into());
                }
                Some(Err(error)) => *it = unknown(it.partition_index, Some(*error)),
                None => {}
            }
        }
    }
}
