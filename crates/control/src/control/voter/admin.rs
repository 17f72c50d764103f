//! The requests about partitions that only a cluster has: elections and reassignments.

use std::collections::BTreeSet;

use super::office::Office;
use super::shared::{Asked, Frame};
use crate::base::PartitionIndex;
use crate::control::handlers::error_fields;
use crate::metadata::ClusterImage;
use crate::metadata::controller::cluster::{Election, Reassignment, ongoing_reassignment};
use crate::metadata::controller::{ApiError, check_election_type};
use crate::protocol::ErrorCode;
use crate::protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use crate::protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};
use crate::protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, OngoingTopicReassignment,
};

/// The partitions of a request by topic, or all.
fn selected<'a>(
    image: &'a ClusterImage,
    named: Option<impl Iterator<Item = (&'a str, Vec<i32>)>>,
) -> Vec<(&'a str, Vec<i32>)> {
    let all = || {
        image
            .topics()
            .map(|it| (&*it.name, (0..).take(it.partitions.len()).collect()))
    };
    named.map_or_else(|| all().collect(), Iterator::collect)
}

/// All changes of a request are decided on the same state, so each partition may have only one.
fn once<'a>(
    seen: &mut BTreeSet<(&'a str, i32)>,
    topic: &'a str,
    index: i32,
) -> Result<(), ApiError> {
    match seen.insert((topic, index)) {
        true => Ok(()),
        false => Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "The request names the partition twice.",
        )),
    }
}

pub(super) fn elect_leaders(office: &mut Office, asked: &Asked) -> Frame {
    let request: ElectLeadersRequest<'_> = asked.decode()?;
    if let Err(error) = check_election_type(request.election_type) {
        return asked.frame(&ElectLeadersResponse {
            error_code: error.code.code(),
            ..Default::default()
        });
    }
    let election = if request.election_type == 0 {
        Election::Preferred
    } else {
        Election::Unclean
    };
    let named = request
        .topic_partitions
        .as_ref()
        .map(|it| it.iter().map(|it| (it.topic, it.partitions.clone())));
    let (image, is_for_all) = (office.head.clone(), named.is_none());
    let (mut records, mut seen, mut results) = (Vec::new(), BTreeSet::new(), Vec::new());
    for (topic, partitions) in selected(&image, named) {
        let mut elect = |index| {
            once(&mut seen, topic, index)?;
            let decided = match election {
                Election::Preferred => office.decider().elect(topic, index, election),
                Election::Unclean => office.force_election(topic, index),
            };
            decided.map(|it| records.push(it))
        };
        let is_told = |it: &(i32, Result<(), ApiError>)| {
            !is_for_all
                || !it
                    .1
                    .as_ref()
                    .is_err_and(|it| it.code == ErrorCode::ElectionNotNeeded)
        };
        results.push((
            topic,
            Vec::from_iter(
                partitions
                    .into_iter()
                    .map(|it| (it, elect(it)))
                    .filter(is_told),
            ),
        ));
    }
    let topics = results.iter().map(|(topic, partitions)| {
        let partitions = partitions.iter().map(|(partition_id, result)| {
            let (error_code, error_message) = error_fields(result);
            PartitionResult {
                partition_id: *partition_id,
                error_code,
                error_message,
            }
        });
        ReplicaElectionResult {
            topic,
            partition_result: partitions.collect(),
        }
    });
    let frame = asked.frame(&ElectLeadersResponse {
        replica_election_results: topics.collect(),
        ..Default::default()
    })?;
    office.change(records).map(|()| frame)
}

pub(super) fn alter_reassignments(office: &mut Office, asked: &Asked) -> Frame {
    let request: AlterPartitionReassignmentsRequest<'_> = asked.decode()?;
    let (mut records, mut seen, mut results) = (Vec::new(), BTreeSet::new(), Vec::new());
    for topic in &request.topics {
        for partition in &topic.partitions {
            let wanted = Reassignment {
                topic: topic.name,
                partition: partition.partition_index,
                replicas: partition.replicas.as_deref(),
                may_change_factor: request.allow_replication_factor_change,
            };
            let decided = once(&mut seen, wanted.topic, wanted.partition)
                .and_then(|()| office.decider().reassign(wanted));
            results.push(decided.map(|it| records.extend(it)));
        }
    }
    let mut answers = results.iter().map(error_fields);
    let responses = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().zip(answers.by_ref());
        let partitions =
            partitions.map(
                |(it, (error_code, error_message))| ReassignablePartitionResponse {
                    partition_index: it.partition_index,
                    error_code,
                    error_message,
                },
            );
        ReassignableTopicResponse {
            name: topic.name,
            partitions: partitions.collect(),
        }
    });
    let frame = asked.frame(&AlterPartitionReassignmentsResponse {
        allow_replication_factor_change: request.allow_replication_factor_change,
        error_message: None,
        responses: responses.collect(),
        ..Default::default()
    })?;
    office.change(records).map(|()| frame)
}

pub(super) fn list_reassignments(image: &ClusterImage, asked: &Asked) -> Frame {
    let request: ListPartitionReassignmentsRequest<'_> = asked.decode()?;
    let named = request
        .topics
        .as_ref()
        .map(|it| it.iter().map(|it| (it.name, it.partition_indexes.clone())));
    let topics = selected(image, named)
        .into_iter()
        .filter_map(|(name, indexes)| {
            let topic = image.topic(name)?;
            let ongoing =
                |index| ongoing_reassignment(index, topic.partition(PartitionIndex(index))?);
            let partitions = Vec::from_iter(indexes.into_iter().filter_map(ongoing));
            (!partitions.is_empty()).then_some(OngoingTopicReassignment { name, partitions })
        });
    asked.frame(&ListPartitionReassignmentsResponse {
        error_message: None,
        topics: topics.collect(),
        ..Default::default()
    })
}
