//! ElectLeaders (key 43), versions 0 to 2.
//!
//! - Null partitions ask for all. The response then has all topics, without the partitions that need no election.
//! - From version 1, the request has a type of election (KIP-460). An unknown one is INVALID_REQUEST.
//! - On a single node, the only replica of a partition leads it: ELECTION_NOT_NEEDED.

use super::{Context, Handled, all_partitions, error_fields};
use crate::access::Operation;
use crate::metadata::controller::cluster::Election;
use crate::metadata::controller::{ApiError, check_election_type};
use crate::protocol::ErrorCode;
use crate::protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};

pub(super) fn handle(cx: &mut Context<'_>, asked: ElectLeadersRequest<'_>) -> Handled {
    let authorized = cx.authorize(Operation::Alter);
    if let Err(error) = authorized.and_then(|()| check_election_type(asked.election_type)) {
        let response = rejection(
            &asked,
            cx.request.version,
            error.code,
            error.message.as_deref(),
        );
        return cx.conclude(&response, Vec::new());
    }
    let election = if asked.election_type == 0 {
        Election::Preferred
    } else {
        Election::Unclean
    };
    let image = cx.draft.image().clone();
    let is_for_all = asked.topic_partitions.is_none();
    let selected = match asked.topic_partitions {
        Some(named) => Vec::from_iter(named.into_iter().map(|it| (it.topic, it.partitions))),
        None => all_partitions(&image),
    };
    let mut records = Vec::new();
    let mut results = Vec::new();
    for (topic, indexes) in selected {
        let mut partitions = Vec::new();
        for index in indexes {
            match cx.topology.elect(topic, index, election) {
                Err(error) if is_for_all && error.code == ErrorCode::ElectionNotNeeded => {}
                elected => partitions.push((index, elected.map(|record| records.push(record)))),
            }
        }
        results.push((topic, partitions));
    }
    let topics = results
        .iter()
        .map(|(topic, partitions)| ReplicaElectionResult {
            topic,
            partition_result: partitions.iter().map(answer).collect(),
        });
    let response = ElectLeadersResponse {
        replica_election_results: topics.collect(),
        ..Default::default()
    };
    cx.conclude(&response, records)
}

fn answer((index, result): &(i32, Result<(), ApiError>)) -> PartitionResult<'_> {
    let (error_code, error_message) = error_fields(result);
    PartitionResult {
        partition_id: *index,
        error_code,
        error_message,
    }
}

/// Rejects the whole request. As in Kafka, each partition repeats the error, because version 0 has no other place for it.
pub(in crate::control) fn rejection<'a>(
    asked: &ElectLeadersRequest<'a>,
    version: i16,
    error: ErrorCode,
    error_message: Option<&'a str>,
) -> ElectLeadersResponse<'a> {
    let partition = |index: &i32| PartitionResult {
        partition_id: *index,
        error_code: error.code(),
        error_message,
    };
    let named = asked.topic_partitions.iter().flatten();
    let topics = named.map(|it| ReplicaElectionResult {
        topic: it.topic,
        partition_result: it.partitions.iter().map(partition).collect(),
    });
    ElectLeadersResponse {
        error_code: if version > 0 { error.code() } else { 0 },
        replica_election_results: topics.collect(),
        ..Default::default()
    }
}

#[test]
fn a_rejection_fits_every_version() {
    use crate::protocol::Message;
    use crate::protocol::messages::elect_leaders::TopicPartitions;

    let asked = ElectLeadersRequest {
        topic_partitions: Some(vec![TopicPartitions {
            topic: "t",
            partitions: vec![0],
        }]),
        ..Default::default()
    };
    let denied = ErrorCode::ClusterAuthorizationFailed;
    for (version, of_request) in [(0, 0), (1, denied.code()), (2, denied.code())] {
        let bytes = rejection(&asked, version, denied, None)
            .to_bytes(version)
            .unwrap();
        let response =
            ElectLeadersResponse::decode(&mut crate::protocol::Reader::new(&bytes), version)
                .unwrap();
        let of_partition = response.replica_election_results[0].partition_result[0].error_code;
        assert_eq!(
            (response.error_code, of_partition),
            (of_request, denied.code())
        );
    }
}
