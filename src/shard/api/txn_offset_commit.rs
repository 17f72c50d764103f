//! TxnOffsetCommit (key 28), versions 0 to 6.
//!
//! - Commits offsets with a transaction (KIP-98). Until it is committed, the offsets before stay in effect.
//! - From version 3, the request names the member and its generation (KIP-447).
//! - From version 5, it also adds the group's partition of `__consumer_offsets` to the transaction (KIP-890).
//! - Version 6 names topics by id, and an unknown id is UNKNOWN_TOPIC_ID. In earlier versions, an unknown name or partition is
//!   UNKNOWN_TOPIC_OR_PARTITION.
//! - Before version 6, STALE_MEMBER_EPOCH and GROUP_ID_NOT_FOUND are ILLEGAL_GENERATION (KIP-1319).

use std::rc::Rc;
use std::sync::Arc;

use crate::access::Operation;
use crate::base::{ProducerEpoch, ProducerId};
use crate::coordinator::Paid;
use crate::group::{OffsetCommit, TxnOffsetCommit};
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::protocol::ErrorCode;
use crate::protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use crate::protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestTopic, TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use crate::protocol::records::NO_SEQUENCE;
use crate::quota::budget::Payer;
use crate::shard::Shard;
use crate::shard::api::offset_commit::{TopicAnswer, fail, merge, refuse, split};
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::joining::{Arrival, ClientTransaction, join};
use crate::shard::coordinators::route::{ask_at, coordinator_of};

/// The first version whose clients retry COORDINATOR_LOAD_IN_PROGRESS.
const LOADING_SINCE: i16 = 2;
/// The first version with topic ids.
const TOPIC_IDS_SINCE: i16 = 6;
/// The first version that knows TRANSACTION_ABORTABLE.
const ABORTABLE_SINCE: i16 = 4;
/// The first version that adds the partition to the transaction.
const ADDS_SINCE: i16 = 5;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: TxnOffsetCommitRequest<'_> = request.decode()?;
    let version = request.header.api_version;
    // OffsetCommit has the same fields, with topic ids from version 10.
    let of_commit = if version >= TOPIC_IDS_SINCE { 10 } else { 8 };
    let (mut answers, mut commit) = split(
        &shard.image(),
        &request.access,
        of_commit,
        &as_commit(&asked),
    );
    commit.api_version = version;
    let access = request
        .access
        .transactional_id(Operation::Write, asked.transactional_id)
        .and_then(|()| request.access.group(Operation::Read, asked.group_id));
    if let Err(error) = access {
        refuse(&mut answers, error);
    } else if !commit.topics.is_empty() {
        let joining = ClientTransaction {
            transactional_id: asked.transactional_id.to_owned(),
            producer: (
                ProducerId(asked.producer_id),
                ProducerEpoch(asked.producer_epoch),
            ),
            adds: version >= ADDS_SINCE,
        };
        let payer = request.peer.principal().into();
        match commit_to(&shard, version, joining, commit, payer).await {
            Ok(results) => merge(&mut answers, results),
            Err(ErrorCode::CoordinatorLoadInProgress) if version < LOADING_SINCE => {
                fail(&mut answers, ErrorCode::CoordinatorNotAvailable);
            }
            Err(error) => fail(&mut answers, error),
        }
    }
    let response = TxnOffsetCommitResponse {
        topics: answers.iter().map(encode).collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

async fn commit_to(
    shard: &Rc<Shard>,
    version: i16,
    joining: ClientTransaction,
    commit: OffsetCommit,
    payer: Payer,
) -> Result<Vec<ErrorCode>, ErrorCode> {
    if commit.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let coordinator = coordinator_of(shard, &commit.group_id)?;
    let partition = coordinator.partition;
    let batch = Arrival {
        partition,
        name: (Arc::from(CONSUMER_OFFSETS), partition.partition),
        sequence: NO_SEQUENCE,
    };
    let joined = join(shard, &joining, vec![batch]).await;
    match joined.first() {
        Some(ErrorCode::None) => {}
        error => return Err(not_in_transaction(version, error.copied())),
    }
    let request = TxnOffsetCommit {
        producer: joining.producer,
        commit,
    };
    ask_at(shard, coordinator, Paid(payer, request)).await
}

/// The error if the partition does not belong to the transaction. Clients retry only those that they expect here.
fn not_in_transaction(version: i16, error: Option<ErrorCode>) -> ErrorCode {
    match error.unwrap_or(ErrorCode::NotCoordinator) {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < ABORTABLE_SINCE => ErrorCode::InvalidTxnState,
        ErrorCode::NotLeaderOrFollower => ErrorCode::NotCoordinator,
        ErrorCode::NetworkException => ErrorCode::CoordinatorLoadInProgress,
        error => error,
    }
}

fn as_commit<'a>(asked: &TxnOffsetCommitRequest<'a>) -> OffsetCommitRequest<'a> {
    let topic = |topic: &TxnOffsetCommitRequestTopic<'a>| OffsetCommitRequestTopic {
        name: topic.name,
        topic_id: topic.topic_id,
        partitions: topic
            .partitions
            .iter()
            .map(|partition| OffsetCommitRequestPartition {
                partition_index: partition.partition_index,
                committed_offset: partition.committed_offset,
                committed_leader_epoch: partition.committed_leader_epoch,
                committed_metadata: partition.committed_metadata,
            })
            .collect(),
    };
    OffsetCommitRequest {
        group_id: asked.group_id,
        generation_id_or_member_epoch: asked.generation_id,
        member_id: asked.member_id,
        group_instance_id: asked.group_instance_id,
        topics: asked.topics.iter().map(topic).collect(),
        ..Default::default()
    }
}

fn encode(answer: &TopicAnswer) -> TxnOffsetCommitResponseTopic<'_> {
    let partitions = answer.partitions.iter();
    let partitions = partitions.map(|(index, error)| TxnOffsetCommitResponsePartition {
        partition_index: *index,
        error_code: error.unwrap_or(ErrorCode::UnknownServerError).code(),
    });
    TxnOffsetCommitResponseTopic {
        name: &answer.name,
        topic_id: answer.topic_id,
        partitions: partitions.collect(),
    }
}
