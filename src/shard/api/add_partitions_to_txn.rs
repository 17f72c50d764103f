//! AddPartitionsToTxn (key 24), versions 0 to 5.
//!
//! - Versions 0 to 3 are for clients. If a partition does not exist, none is added, and the others get
//!   OPERATION_NOT_ATTEMPTED. An internal topic is TOPIC_AUTHORIZATION_FAILED.
//! - From version 4, brokers send them for several transactions at once, and may only ask whether partitions belong to them
//!   (KIP-890).
//! - Before version 2, PRODUCER_FENCED is INVALID_PRODUCER_EPOCH (KIP-588).

use std::rc::Rc;
use std::sync::Arc;

use crate::access::{Access, Operation};
use crate::base::{PartitionIndex, ProducerEpoch, ProducerId};
use crate::metadata::{ClusterImage, topic_name};
use crate::protocol::ErrorCode;
use crate::protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnClientPartitionResult, AddPartitionsToTxnClientTopicResult,
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use crate::shard::Shard;
use crate::shard::api::init_producer_id::for_version;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::calls::oneshot::join_all;
use crate::shard::coordinators::route::ask_transaction;
use crate::transaction::{AddPartitions, EPOCH_PER_TRANSACTION, Named, VerifyPartitions};

/// The first version that knows PRODUCER_FENCED.
const FENCED_SINCE: i16 = 2;
/// The first version for transactions with an epoch of their own.
const NEW_EPOCH_SINCE: i16 = 5;

/// The partitions of one transaction.
struct Asked<'a> {
    transactional_id: &'a str,
    producer: (ProducerId, ProducerEpoch),
    verify_only: bool,
    topics: Vec<(&'a str, &'a [i32])>,
    /// The client's permissions. Brokers have checked their clients.
    access: Option<&'a Access>,
}

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: AddPartitionsToTxnRequest<'_> = request.decode()?;
    let version = request.header.api_version;
    let access = match version {
        ..4 => Ok(()),
        _ => request.access.cluster(Operation::ClusterAction),
    };
    if let Err(error) = access {
        let response = AddPartitionsToTxnResponse {
            error_code: error.code(),
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let of_client = asked.v3_and_below_topics.iter();
    let of_client = of_client.map(|it| (it.name, &it.partitions[..]));
    let topics = asked.transactions.iter().flat_map(|it| &it.topics);
    let topics = topics.map(|it| (it.name, &it.partitions[..]));
    let named = of_client.clone().chain(topics);
    request.check_named(named.map(|(name, partitions)| (name, partitions.len())))?;
    if version < 4 {
        let producer = (
            ProducerId(asked.v3_and_below_producer_id),
            ProducerEpoch(asked.v3_and_below_producer_epoch),
        );
        let transaction = Asked {
            transactional_id: asked.v3_and_below_transactional_id,
            producer,
            verify_only: false,
            topics: of_client.collect(),
            access: Some(&request.access),
        };
        let errors = answer(&shard, version, &transaction).await;
        let response = AddPartitionsToTxnResponse {
            results_by_topic_v3_and_below: encode_for_client(&transaction, errors),
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let shard = &shard;
    let results = asked.transactions.iter().map(|it| async move {
        let topics = it.topics.iter();
        let transaction = Asked {
            transactional_id: it.transactional_id,
            producer: (ProducerId(it.producer_id), ProducerEpoch(it.producer_epoch)),
            verify_only: it.verify_only,
            topics: topics.map(|it| (it.name, &it.partitions[..])).collect(),
            access: None,
        };
        let errors = answer(shard, version, &transaction).await;
        AddPartitionsToTxnResult {
            transactional_id: it.transactional_id,
            topic_results: encode(&transaction, errors),
        }
    });
    let response = AddPartitionsToTxnResponse {
        results_by_transaction: join_all(results).await,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

/// The error of each partition, in the order of the request.
async fn answer(shard: &Rc<Shard>, version: i16, asked: &Asked<'_>) -> Vec<ErrorCode> {
    let partitions = named(asked);
    let count = partitions.len();
    let access = asked.access.map_or(Ok(()), |access| {
        access.transactional_id(Operation::Write, asked.transactional_id)
    });
    if let Err(error) = access {
        return vec![error; count];
    }
    if let Some(errors) = refused(&shard.image(), asked) {
        return errors;
    }
    let transactional_id = asked.transactional_id.to_owned();
    let answer = match asked.verify_only {
        _ if transactional_id.is_empty() => Err(ErrorCode::InvalidRequest),
        true => {
            let request = VerifyPartitions {
                transactional_id,
                producer: asked.producer,
                partitions,
            };
            ask_transaction(shard, asked.transactional_id, request).await
        }
        false => {
            let request = AddPartitions {
                transactional_id,
                producer: asked.producer,
                partitions,
                client_version: match version >= NEW_EPOCH_SINCE {
                    true => EPOCH_PER_TRANSACTION,
                    false => 0,
                },
                // The other transactions of a broker would wait, too.
                may_wait: version < 4,
            };
            let added = ask_transaction(shard, asked.transactional_id, request).await;
            added.map(|()| vec![ErrorCode::None; count])
        }
    };
    answer.unwrap_or_else(|error| vec![for_version(error, version, FENCED_SINCE); count])
}

fn named(asked: &Asked<'_>) -> Vec<Named> {
    let topics = asked.topics.iter();
    let partitions = topics.flat_map(|(name, indexes)| {
        let name: Arc<str> = Arc::from(*name);
        let indexes = indexes.iter();
        indexes.map(move |index| (Arc::clone(&name), PartitionIndex(*index)))
    });
    partitions.collect()
}

/// The errors if some of the partitions do not exist, or if the client may not write to them.
fn refused(image: &ClusterImage, asked: &Asked<'_>) -> Option<Vec<ErrorCode>> {
    let topics = asked.topics.iter();
    let errors = topics.flat_map(|(name, indexes)| {
        let writes = |access: &Access| match topic_name::is_internal(name) {
            true => Err(ErrorCode::TopicAuthorizationFailed),
            false => access.topic(Operation::Write, name),
        };
        let access = asked.access.map_or(Ok(()), writes);
        let topic = image.topic(name);
        indexes.iter().map(move |index| {
            access?;
            let partition = topic.and_then(|topic| topic.partition(PartitionIndex(*index)));
            partition.ok_or(ErrorCode::UnknownTopicOrPartition)
        })
    });
    let errors: Vec<_> = errors.map(|checked| checked.err()).collect();
    let is_refused = errors.iter().any(Option::is_some);
    let error = |it: Option<ErrorCode>| it.unwrap_or(ErrorCode::OperationNotAttempted);
    is_refused.then(|| errors.into_iter().map(error).collect())
}

fn encode_for_client<'a>(
    asked: &Asked<'a>,
    errors: Vec<ErrorCode>,
) -> Vec<AddPartitionsToTxnClientTopicResult<'a>> {
    let mut errors = errors.into_iter();
    let topics = asked.topics.iter();
    let topics = topics.map(|&(name, indexes)| AddPartitionsToTxnClientTopicResult {
        name,
        results_by_partition: indexes
            .iter()
            .zip(errors.by_ref())
            .map(|(index, error)| AddPartitionsToTxnClientPartitionResult {
                partition_index: *index,
                partition_error_code: error.code(),
            })
            .collect(),
    });
    topics.collect()
}

fn encode<'a>(asked: &Asked<'a>, errors: Vec<ErrorCode>) -> Vec<AddPartitionsToTxnTopicResult<'a>> {
    let mut errors = errors.into_iter();
    let topics = asked.topics.iter();
    let topics = topics.map(|&(name, indexes)| AddPartitionsToTxnTopicResult {
        name,
        results_by_partition: indexes
            .iter()
            .zip(errors.by_ref())
            .map(|(index, error)| AddPartitionsToTxnPartitionResult {
                partition_index: *index,
                partition_error_code: error.code(),
            })
            .collect(),
    });
    topics.collect()
}
