//! ElectLeaders (key 43), versions 0 to 2.
//!
//! - A partition has one replica, which leads it: ELECTION_NOT_NEEDED.
//! - Null partitions ask for all. The response then has all topics, without the partitions that need no election.
//! - From version 1, the request has a type of election (KIP-460). An unknown one is INVALID_REQUEST.

use std::rc::Rc;

use crate::access::{Operation, ResourceType};
use crate::base::PartitionIndex;
use crate::metadata::controller::{ApiError, check_election_type, elect_leader};
use crate::protocol::ErrorCode;
use crate::protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: ElectLeadersRequest<'_> = request.decode()?;
    let named = asked.topic_partitions.as_deref().unwrap_or_default();
    request.check_named(named.iter().map(|it| (it.topic, it.partitions.len())))?;
    let image = shard.image();
    let access = request.access.cluster(Operation::Alter);
    let refusal = access.map_err(|code| ApiError::new(code, ResourceType::Cluster.refusal_text()));
    let refusal = refusal.and_then(|()| check_election_type(asked.election_type));
    let refusal = refusal.err();
    let mut errors: Vec<ApiError> = Vec::new();
    for topic in named {
        errors.extend(topic.partitions.iter().map(|index| match &refusal {
            Some(error) => error.clone(),
            None => elect_leader(&image, topic.topic, PartitionIndex(*index)),
        }));
    }
    let mut answers = errors.iter();
    let of_named = named.iter().map(|topic| ReplicaElectionResult {
        topic: topic.topic,
        partition_result: topic
            .partitions
            .iter()
            .zip(answers.by_ref())
            .map(|(index, error)| PartitionResult {
                partition_id: *index,
                error_code: error.code.code(),
                error_message: error.message.as_deref(),
            })
            .collect(),
    });
    let mut results: Vec<_> = of_named.collect();
    if asked.topic_partitions.is_none() && refusal.is_none() {
        results.extend(image.topics().map(|topic| ReplicaElectionResult {
            topic: &topic.name,
            partition_result: Vec::new(),
        }));
    }
    let error = refusal.as_ref().map_or(ErrorCode::None, |error| error.code);
    let response = ElectLeadersResponse {
        error_code: error.code(),
        replica_election_results: results,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
