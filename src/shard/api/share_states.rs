//! The common part of the five APIs by which other brokers call share coordinators.

use std::rc::Rc;
use std::sync::Arc;

use crate::base::{PartitionIndex, TopicId, TopicPartition};
use crate::limits::GROUP_ANSWER_BYTES_MAX;
use crate::protocol::ErrorCode;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;
use crate::shard::coordinators::share_state::operate_here;
use crate::share_state::{Operation, Outcome, ShareState};

/// The topics of a request, each with the operations on its partitions.
pub(super) type Asked = Vec<(TopicId, Vec<(i32, Operation)>)>;

/// One partition of a response.
pub(super) struct Served {
    pub partition: i32,
    outcome: Outcome,
}

/// Carries out the operations, unless `access` is an error. As in Kafka, a request with an empty part gets an empty response.
///
/// # Errors
/// The connection must be closed, because the request or its response is too large.
pub(super) async fn serve(
    shard: &Rc<Shard>,
    request: &Request,
    access: Result<(), ErrorCode>,
    group_id: &str,
    topics: Asked,
) -> Result<Vec<(TopicId, Vec<Served>)>, Response> {
    request.check_named(topics.iter().map(|(_, it)| (group_id, it.len())))?;
    if access.is_ok() && (group_id.is_empty() || topics.iter().any(|(_, it)| it.is_empty())) {
        return Ok(Vec::new());
    }
    let counts: Vec<_> = topics.iter().map(|(id, it)| (*id, it.len())).collect();
    let operations = topics.into_iter().flat_map(|(topic, partitions)| {
        partitions.into_iter().map(move |(index, operation)| {
            let partition = PartitionIndex(index);
            (TopicPartition { topic, partition }, operation)
        })
    });
    let operations: Vec<_> = operations.collect();
    let outcomes = match access {
        Ok(()) => {
            operate_here(
                shard,
                &Arc::from(group_id),
                &operations,
                GROUP_ANSWER_BYTES_MAX,
            )
            .await
        }
        Err(error) => vec![Err(error.into()); operations.len()],
    };
    if outcomes.len() < operations.len() {
        let why = "the response would be too large: ask for fewer share-partitions at once";
        return Err(Response::close(why.to_owned()));
    }
    let mut served = operations.iter().zip(outcomes).map(|(it, outcome)| Served {
        partition: it.0.partition.get(),
        outcome,
    });
    let topic = |(id, count)| (id, served.by_ref().take(count).collect());
    Ok(counts.into_iter().map(topic).collect())
}

impl Served {
    pub(super) fn error_code(&self) -> i16 {
        let error = self.outcome.as_ref().err();
        error.map_or(0, |error| error.code.code())
    }

    pub(super) fn error_message(&self) -> Option<&str> {
        self.outcome.as_ref().err().map(|error| &*error.message)
    }

    pub(super) fn state(&self) -> Option<&ShareState> {
        self.outcome.as_ref().ok()
    }
}
