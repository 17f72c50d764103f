//! StreamsGroupDescribe (key 89), versions 0 and 1.
//!
//! - Describes groups with the streams protocol (KIP-1071). An unknown group, or one of another type, is GROUP_ID_NOT_FOUND.
//! - From version 1, the client may ask for the description of the topology that a member has sent (KIP-1331).
//! - A group with topics that the client may not see is TOPIC_AUTHORIZATION_FAILED.
//! - A duplicate group is answered once. The size of the response is bounded, and further groups get POLICY_VIOLATION.

use std::rc::Rc;
use std::sync::Arc;

use crate::access::{Access, OPERATIONS_NOT_ASKED, Operation, ResourceType};
use crate::group::{
    DescribeStreamsGroups, DescribedStreamsGroup, DescribedStreamsMember, InternalTopic, Topology,
};
use crate::protocol::ErrorCode;
use crate::protocol::messages::streams_group_describe as wire;
use crate::protocol::messages::streams_group_topology_description_update as sent;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::room::{NO_ROOM, Room};
use crate::shard::api::streams_group_topology_description_update::stored;
use crate::shard::coordinators::spread::{HIDDEN_TOPICS, describe, once_each};

const NOT_REQUESTED: i8 = 0;
const NOT_STORED: i8 = 1;
const AVAILABLE: i8 = 3;

/// A decoded description needs at most this many times its bytes.
const DECODED_FACTOR: usize = 16;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: wire::StreamsGroupDescribeRequest<'_> = request.decode()?;
    let group_ids = once_each(&asked.group_ids);
    let groups = match shard.image().has_streams_groups() {
        true => describe(&shard, &request.access, group_ids, DescribeStreamsGroups).await,
        false => {
            let failed = |id| (id, Err((ErrorCode::UnsupportedVersion, None)));
            group_ids.into_iter().map(failed).collect()
        }
    };
    let with_description = asked.include_topology_description;
    let mut room = Room::of(&shard, &request);
    let groups = groups.iter().map(|(id, described)| match described {
        Ok(group) if !shows(&request.access, group) => {
            let error = ErrorCode::TopicAuthorizationFailed;
            failed(id, error, Some(HIDDEN_TOPICS))
        }
        Ok(group) if !room.take(bytes(group, with_description)) => {
            failed(id, ErrorCode::PolicyViolation, Some(NO_ROOM))
        }
        Ok(group) => {
            let description = group.description.as_deref().filter(|_| with_description);
            let description = description.and_then(stored).map(encode_description);
            wire::DescribedGroup {
                authorized_operations: match asked.include_authorized_operations {
                    true => request.access.operations(ResourceType::Group, id),
                    false => OPERATIONS_NOT_ASKED,
                },
                topology_description_status: match description {
                    Some(_) => AVAILABLE,
                    None if with_description => NOT_STORED,
                    None => NOT_REQUESTED,
                },
                topology_description: description,
                ..encode(id, group)
            }
        }
        Err((error, message)) => failed(id, *error, message.as_deref()),
    });
    let response = wire::StreamsGroupDescribeResponse {
        groups: groups.collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

/// True if the client may see all topics of the application.
fn shows(access: &Access, group: &DescribedStreamsGroup) -> bool {
    let topics = group.topology.iter().flat_map(|it| it.topics());
    let mut topics = topics.filter(|_| access.is_controlled());
    topics.all(|topic| access.shows(Operation::Describe, ResourceType::Topic, topic))
}

/// The approximate size of a described group.
fn bytes(group: &DescribedStreamsGroup, with_description: bool) -> usize {
    let member = |member: &DescribedStreamsMember| {
        let (assigned, target) = (&member.current.assigned, &member.target);
        let tasks = assigned.len() + target.active.len() + target.standby.len();
        let offsets = member.offsets.iter().flatten();
        let offsets: usize = offsets.map(|((id, _), _)| 40 + id.len()).sum();
        member.details.bytes() + 40 * tasks + offsets
    };
    let subtopologies = group
        .topology
        .iter()
        .flat_map(|it| it.subtopologies.values());
    let topics = subtopologies.map(|it| {
        let internal = it.changelogs.iter().chain(&it.repartition_sources);
        let configs = internal.flat_map(|topic| &topic.configs);
        let configs: usize = configs.map(|(key, value)| key.len() + value.len()).sum();
        configs + 300 * (it.sources.len() + it.changelogs.len() + it.repartition_sources.len())
    });
    let description = group.description.as_ref().filter(|_| with_description);
    let description = description.map_or(0, |it| DECODED_FACTOR * it.len());
    group.members.iter().map(member).sum::<usize>() + topics.sum::<usize>() + description
}

fn failed<'a>(
    group_id: &'a str,
    error: ErrorCode,
    message: Option<&'a str>,
) -> wire::DescribedGroup<'a> {
    wire::DescribedGroup {
        error_code: error.code(),
        error_message: message,
        group_id,
        ..Default::default()
    }
}

fn encode<'a>(group_id: &'a str, group: &'a DescribedStreamsGroup) -> wire::DescribedGroup<'a> {
    wire::DescribedGroup {
        group_id,
        group_state: group.state,
        group_epoch: group.epoch,
        assignment_epoch: group.assignment_epoch,
        topology: group.topology.as_ref().map(encode_topology),
        members: group.members.iter().map(encode_member).collect(),
        assignor_name: Some("sticky"),
        ..Default::default()
    }
}

fn encode_topology(topology: &Topology) -> wire::Topology<'_> {
    fn names(texts: &[Arc<str>]) -> Vec<&str> {
        let mut names: Vec<&str> = texts.iter().map(|text| &**text).collect();
        names.sort_unstable();
        names
    }
    fn internal(topics: &[InternalTopic]) -> Vec<wire::TopicInfo<'_>> {
        let topics = topics.iter().map(|it| wire::TopicInfo {
            name: &it.name,
            partitions: it.partitions,
            replication_factor: it.replication_factor,
            topic_configs: it
                .configs
                .iter()
                .map(|(key, value)| wire::KeyValue { key, value })
                .collect(),
        });
        let mut topics: Vec<_> = topics.collect();
        topics.sort_unstable_by_key(|topic| topic.name);
        topics
    }
    let subtopologies = topology.subtopologies.iter();
    let subtopologies = subtopologies.map(|(id, it)| wire::Subtopology {
        subtopology_id: id,
        source_topics: names(&it.sources),
        repartition_sink_topics: names(&it.sinks),
        state_changelog_topics: internal(&it.changelogs),
        repartition_source_topics: internal(&it.repartition_sources),
    });
    wire::Topology {
        epoch: topology.epoch,
        subtopologies: Some(subtopologies.collect()),
    }
}

fn encode_description<'a>(
    description: sent::TopologyDescription<'a>,
) -> wire::TopologyDescription<'a> {
    let node = |it: sent::TopologyDescriptionNode<'a>| wire::TopologyDescriptionNode {
        name: it.name,
        node_type: it.node_type,
        source_topics: it.source_topics,
        sink_topic: it.sink_topic,
        stores: it.stores,
        successors: it.successors,
    };
    let subtopologies = description.subtopologies.into_iter();
    let subtopologies = subtopologies.map(|it| wire::TopologyDescriptionSubtopology {
        subtopology_id: it.subtopology_id,
        nodes: it.nodes.into_iter().map(node).collect(),
    });
    let stores = description.global_stores.into_iter();
    let stores = stores.map(|it| wire::TopologyDescriptionGlobalStore {
        source: node(it.source),
        processor: node(it.processor),
    });
    wire::TopologyDescription {
        subtopologies: subtopologies.collect(),
        global_stores: stores.collect(),
    }
}

/// The tasks by subtopology. They are in order.
fn tasks<'a>(tasks: impl Iterator<Item = &'a (Arc<str>, i32)>) -> Vec<wire::TaskIds<'a>> {
    let mut all: Vec<wire::TaskIds<'a>> = Vec::new();
    for (subtopology, index) in tasks {
        match all.last_mut() {
            Some(last) if last.subtopology_id == &**subtopology => last.partitions.push(*index),
            _ => all.push(wire::TaskIds {
                subtopology_id: subtopology,
                partitions: vec![*index],
            }),
        }
    }
    all
}

fn encode_member(member: &DescribedStreamsMember) -> wire::Member<'_> {
    let (details, assigned) = (&member.details, &member.current.assigned);
    let endpoint = details.endpoint.as_ref();
    let tags = details.tags.iter();
    let [task_offsets, task_end_offsets] = member.offsets.each_ref().map(|offsets| {
        let offsets = offsets
            .iter()
            .map(|((id, partition), offset)| wire::TaskOffset {
                subtopology_id: id,
                partition: *partition,
                offset: *offset,
            });
        offsets.collect()
    });
    wire::Member {
        task_offsets,
        task_end_offsets,
        member_id: &member.id,
        member_epoch: member.current.epoch,
        instance_id: details.instance_id.as_deref(),
        rack_id: details.rack_id.as_deref(),
        client_id: &details.client_id,
        client_host: &details.client_host,
        topology_epoch: details.topology_epoch,
        process_id: &details.process_id,
        user_endpoint: endpoint.map(|(host, port)| wire::Endpoint { host, port: *port }),
        client_tags: tags
            .map(|(key, value)| wire::KeyValue { key, value })
            .collect(),
        assignment: wire::Assignment {
            active_tasks: tasks(assigned.active.keys()),
            standby_tasks: tasks(assigned.standby.iter()),
            warmup_tasks: Vec::new(),
        },
        target_assignment: wire::Assignment {
            active_tasks: tasks(member.target.active.iter()),
            standby_tasks: tasks(member.target.standby.iter()),
            warmup_tasks: Vec::new(),
        },
        ..Default::default()
    }
}
