//! StreamsGroupHeartbeat (key 88), versions 0 and 1.
//!
//! - A member of a Kafka Streams application joins with its topology, leaves, or reports that it is alive. The response has its
//!   tasks, if they have changed (KIP-1071).
//! - The broker creates the internal topics of the application, with the rights and the quota of the client. Until they
//!   exist, the response has a status instead of tasks. If a topic cannot be created, the status has the reason.
//! - From version 1, the response asks one member for the description of the topology, if that is missing (KIP-1331).
//! - If the cluster has not finalized `streams.version` 1, every response is UNSUPPORTED_VERSION.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use crate::access::{Access, Operation};
use crate::coordinator::Paid;
use crate::group::{
    InternalTopic, Refusal, StreamsEndpoint, StreamsHeard, StreamsHeartbeat, Subtopology, Topology,
};
use crate::limits::{STREAMS_TASKS_MAX, STREAMS_TOPICS_MAX};
use crate::metadata::controller::CreateTopic;
use crate::metadata::topic_name;
use crate::protocol::ErrorCode;
use crate::protocol::messages::streams_group_heartbeat as wire;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::route::{ask, owned};

/// The epoch of a static member that leaves for a moment.
const LEAVES_FOR_A_MOMENT: i32 = -2;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: wire::StreamsGroupHeartbeatRequest<'_> = request.decode()?;
    if !shard.image().has_streams_groups() {
        return Ok(refuse(&request, ErrorCode::UnsupportedVersion, None));
    }
    if let Err(error) = allows(&request.access, &asked) {
        return Ok(refuse(&request, error, None));
    }
    if let Err(Refusal { error, message }) = check(&asked) {
        return Ok(refuse(&request, error, Some(&message)));
    }
    let heartbeat = owned_request(&request, &asked);
    if let Some(topology) = &heartbeat.topology
        && let Err(why) = topology.check_within(|it| request.may_have(it, STREAMS_TOPICS_MAX))
    {
        let error = ErrorCode::StreamsInvalidTopology;
        return Ok(refuse(&request, error, Some(&why.to_string())));
    }
    let heartbeat = Paid(request.peer.principal().into(), heartbeat);
    Ok(match ask(&shard, asked.group_id, heartbeat).await {
        Ok(Ok(mut heard)) => {
            if !heard.missing.is_empty()
                && let Some(failure) = create(&shard, &request, &heard.missing).await
            {
                heard.explain_missing(&failure);
            }
            Response::encode(&request.header, &encode(&heard))
        }
        Ok(Err(Refusal { error, message })) => refuse(&request, error, Some(&message)),
        Err(error) => refuse(&request, error, None),
    })
}

/// The client may read as a member of the group, and may see the topics of the application.
fn allows(
    access: &Access,
    asked: &wire::StreamsGroupHeartbeatRequest<'_>,
) -> Result<(), ErrorCode> {
    access.group(Operation::Read, asked.group_id)?;
    let subtopologies = asked.topology.iter().flat_map(|it| &it.subtopologies);
    let mut topics = subtopologies.flat_map(|it| {
        let internal = it.repartition_source_topics.iter();
        let internal = internal.chain(&it.state_changelog_topics).map(|it| it.name);
        let named = it.source_topics.iter().chain(&it.repartition_sink_topics);
        named.copied().chain(internal)
    });
    // As in Kafka, a name that no application may use comes before a refusal.
    let is_wrong = |name| topic_name::is_internal(name) || topic_name::validate(name).is_err();
    let has_wrong = topics.clone().any(is_wrong);
    match topics.try_for_each(|topic| access.topic(Operation::Describe, topic)) {
        Err(_) if has_wrong => Err(ErrorCode::StreamsInvalidTopology),
        checked => checked,
    }
}

fn refuse(request: &Request, error: ErrorCode, message: Option<&str>) -> Response {
    let response = wire::StreamsGroupHeartbeatResponse {
        error_code: error.code(),
        error_message: message,
        ..Default::default()
    };
    Response::encode(&request.header, &response)
}

/// Creates the internal topics that are missing. Returns the first one that was refused, with the reason. The next heartbeat
/// tries again.
async fn create(shard: &Rc<Shard>, request: &Request, missing: &[InternalTopic]) -> Option<String> {
    let topics = missing.iter().map(|topic| CreateTopic {
        name: topic.name.to_string(),
        num_partitions: topic.partitions,
        replication_factor: match topic.replication_factor {
            0 => -1,
            factor => factor,
        },
        assignments: Vec::new(),
        configs: topic
            .configs
            .iter()
            .map(|(name, value)| (name.to_string(), Some(value.to_string())))
            .collect(),
    });
    let refusals = request.creator().create(shard, topics.collect()).await?;
    let (topic, error) = refusals.into_iter().next()?;
    let why = error.message.unwrap_or_else(|| error.code.to_string());
    Some(format!("{topic} ({why:.1000})"))
}

/// Checks what does not depend on the group, in Kafka's order.
fn check(asked: &wire::StreamsGroupHeartbeatRequest<'_>) -> Result<(), Refusal> {
    let refuse = |error, message: &str| {
        let message = message.to_owned();
        Err(Refusal { error, message })
    };
    let subtopologies = asked.topology.iter().flat_map(|it| &it.subtopologies);
    let mut changelogs = subtopologies
        .clone()
        .flat_map(|it| &it.state_changelog_topics);
    let is_empty = |text: Option<&str>| text.is_some_and(|text| text.trim().is_empty());
    let has_tasks = |tasks: &Option<Vec<wire::TaskIds<'_>>>| {
        tasks.as_ref().is_none_or(|tasks| !tasks.is_empty())
    };
    let tasks = [
        &asked.active_tasks,
        &asked.standby_tasks,
        &asked.warmup_tasks,
    ];
    let epoch = asked.member_epoch;
    let wrong = if subtopologies
        .clone()
        .any(|it| !it.source_topic_regex.is_empty())
    {
        "Regular expressions for source topics are not supported yet."
    } else if is_empty(Some(asked.member_id)) {
        "MemberId can't be empty."
    } else if is_empty(Some(asked.group_id)) {
        "GroupId can't be empty."
    } else if is_empty(asked.instance_id) {
        "InstanceId can't be empty."
    } else if is_empty(asked.rack_id) {
        "RackId can't be empty."
    } else if epoch == 0 && asked.rebalance_timeout_ms == -1 {
        "RebalanceTimeoutMs must be provided in first request."
    } else if epoch == 0 && has_tasks(tasks[0]) {
        "ActiveTasks must be empty when (re-)joining."
    } else if epoch == 0 && has_tasks(tasks[1]) {
        "StandbyTasks must be empty when (re-)joining."
    } else if epoch == 0 && has_tasks(tasks[2]) {
        "WarmupTasks must be empty when (re-)joining."
    } else if epoch == 0 && asked.topology.is_none() {
        "Topology must be non-null when (re-)joining."
    } else if let Some(topic) = changelogs.find(|topic| topic.partitions != 0) {
        let message = format!(
            "Changelog topic {} must have an undefined partition count, but it is set to {}.",
            topic.name, topic.partitions
        );
        return refuse(ErrorCode::StreamsInvalidTopology, &message);
    } else if epoch == LEAVES_FOR_A_MOMENT && asked.instance_id.is_none() {
        "InstanceId can't be null."
    } else if epoch < LEAVES_FOR_A_MOMENT {
        let message = format!("MemberEpoch is {epoch}, but must be greater than or equal to -2.");
        return refuse(ErrorCode::InvalidRequest, &message);
    } else if tasks.iter().any(|it| it.is_some()) && tasks.iter().any(|it| it.is_none()) {
        "If one task-type is non-null, all must be non-null."
    } else if epoch != 0 && asked.topology.is_some() {
        "Topology can only be provided when (re-)joining."
    } else {
        return Ok(());
    };
    refuse(ErrorCode::InvalidRequest, wrong)
}

fn owned_request(
    request: &Request,
    asked: &wire::StreamsGroupHeartbeatRequest<'_>,
) -> StreamsHeartbeat {
    let tasks = |tasks: &Vec<wire::TaskIds<'_>>| -> Vec<(Arc<str>, i32)> {
        let of = |it: &wire::TaskIds<'_>| -> Vec<(Arc<str>, i32)> {
            let id: Arc<str> = Arc::from(it.subtopology_id);
            it.partitions
                .iter()
                .map(|index| (Arc::clone(&id), *index))
                .collect()
        };
        tasks.iter().flat_map(of).collect()
    };
    let active = asked.active_tasks.as_ref().map(tasks);
    let standby = asked.standby_tasks.as_ref().map(tasks);
    let offsets = |offsets: &Vec<wire::TaskOffset<'_>>| {
        let offsets = offsets.iter().take(STREAMS_TASKS_MAX as usize);
        let offsets = offsets.map(|it| ((Arc::from(it.subtopology_id), it.partition), it.offset));
        offsets.collect()
    };
    let tags = asked.client_tags.as_ref();
    StreamsHeartbeat {
        group_id: asked.group_id.to_owned(),
        member_id: asked.member_id.to_owned(),
        member_epoch: asked.member_epoch,
        endpoint_epoch: asked.endpoint_information_epoch,
        instance_id: owned(asked.instance_id),
        rack_id: owned(asked.rack_id),
        rebalance_timeout_ms: Some(asked.rebalance_timeout_ms).filter(|ms| *ms != -1),
        topology: asked.topology.as_ref().map(topology),
        owned: active
            .zip(standby)
            .map(|(active, standby)| [active, standby]),
        offsets: [&asked.task_offsets, &asked.task_end_offsets].map(|it| it.as_ref().map(offsets)),
        process_id: owned(asked.process_id),
        endpoint: asked
            .user_endpoint
            .as_ref()
            .map(|it| (it.host.to_owned(), it.port)),
        tags: tags.map(|tags| {
            let tags = tags
                .iter()
                .map(|it| (it.key.to_owned(), it.value.to_owned()));
            tags.collect()
        }),
        shuts_down: asked.shutdown_application,
        can_describe: request.header.api_version >= 1,
        client_id: owned(request.header.client_id.as_deref()).unwrap_or_default(),
        client_host: format!("/{}", request.peer.host),
    }
}

fn topology(asked: &wire::Topology<'_>) -> Topology {
    let names = |names: &[&str]| names.iter().map(|name| Arc::from(*name)).collect();
    let internal = |topics: &[wire::TopicInfo<'_>]| -> Vec<InternalTopic> {
        let topics = topics.iter().map(|it| InternalTopic {
            name: Arc::from(it.name),
            partitions: it.partitions,
            replication_factor: it.replication_factor,
            configs: it
                .topic_configs
                .iter()
                .map(|it| (Arc::from(it.key), Arc::from(it.value)))
                .collect(),
        });
        topics.collect()
    };
    let subtopologies = asked.subtopologies.iter().map(|it| {
        let groups = it.copartition_groups.iter().map(|it| {
            [
                it.source_topics.clone(),
                it.source_topic_regex.clone(),
                it.repartition_source_topics.clone(),
            ]
        });
        let subtopology = Subtopology {
            sources: names(&it.source_topics),
            source_patterns: names(&it.source_topic_regex),
            changelogs: internal(&it.state_changelog_topics),
            sinks: names(&it.repartition_sink_topics),
            repartition_sources: internal(&it.repartition_source_topics),
            copartition_groups: groups.collect(),
        };
        (Arc::from(it.subtopology_id), subtopology)
    });
    Topology {
        epoch: asked.epoch,
        subtopologies: subtopologies.collect(),
    }
}

/// The tasks by subtopology. They are in order.
fn encode_tasks(tasks: &[(Arc<str>, i32)]) -> Vec<wire::TaskIds<'_>> {
    let mut all: Vec<wire::TaskIds<'_>> = Vec::new();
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

fn encode_endpoint(endpoint: &StreamsEndpoint) -> wire::EndpointToPartitions<'_> {
    let (host, port) = &endpoint.address;
    fn encode(topics: &BTreeMap<Arc<str>, Vec<i32>>) -> Vec<wire::TopicPartition<'_>> {
        let topics = topics
            .iter()
            .map(|(topic, partitions)| wire::TopicPartition {
                topic,
                partitions: partitions.clone(),
            });
        topics.collect()
    }
    wire::EndpointToPartitions {
        user_endpoint: wire::Endpoint { host, port: *port },
        active_partitions: encode(&endpoint.active),
        standby_partitions: encode(&endpoint.standby),
    }
}

fn encode(heard: &StreamsHeard) -> wire::StreamsGroupHeartbeatResponse<'_> {
    let status = heard.status.iter().map(|it| wire::Status {
        status_code: it.code,
        status_detail: &it.detail,
    });
    let tasks = heard.tasks.as_ref();
    let endpoints = heard.endpoints.as_ref();
    wire::StreamsGroupHeartbeatResponse {
        member_id: &heard.member_id,
        member_epoch: heard.member_epoch,
        heartbeat_interval_ms: heard.heartbeat_interval_ms,
        acceptable_recovery_lag: heard.acceptable_recovery_lag,
        task_offset_interval_ms: heard.task_offset_interval_ms,
        status: Some(status.collect()),
        active_tasks: tasks.map(|[active, _]| encode_tasks(active)),
        standby_tasks: tasks.map(|[_, standby]| encode_tasks(standby)),
        warmup_tasks: tasks.map(|_| Vec::new()),
        endpoint_information_epoch: heard.endpoint_epoch,
        topology_description_required: heard.wants_description,
        partitions_by_user_endpoint: endpoints
            .map(|endpoints| endpoints.iter().map(encode_endpoint).collect()),
        ..Default::default()
    }
}
