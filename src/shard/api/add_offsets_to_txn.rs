//! AddOffsetsToTxn (key 25), versions 0 to 4.
//!
//! - Adds the group's partition of `__consumer_offsets` to a transaction. TxnOffsetCommit may follow (KIP-98). Clients with
//!   `transaction.version` 2 do not need it.
//! - Before version 2, PRODUCER_FENCED is INVALID_PRODUCER_EPOCH (KIP-588).

use std::rc::Rc;
use std::sync::Arc;

use crate::access::Operation;
use crate::base::{ProducerEpoch, ProducerId};
use crate::group::partition_for;
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::protocol::ErrorCode;
use crate::protocol::messages::add_offsets_to_txn::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse,
};
use crate::shard::Shard;
use crate::shard::api::find_coordinator::ensure_topic;
use crate::shard::api::init_producer_id::for_version;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::route::ask_transaction;
use crate::transaction::AddPartitions;

/// The first version that knows PRODUCER_FENCED.
const FENCED_SINCE: i16 = 2;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: AddOffsetsToTxnRequest<'_> = request.decode()?;
    let error = add(&shard, &request, &asked)
        .await
        .err()
        .unwrap_or(ErrorCode::None);
    let response = AddOffsetsToTxnResponse {
        error_code: for_version(error, request.header.api_version, FENCED_SINCE).code(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

async fn add(
    shard: &Rc<Shard>,
    request: &Request,
    asked: &AddOffsetsToTxnRequest<'_>,
) -> Result<(), ErrorCode> {
    let access = &request.access;
    access.transactional_id(Operation::Write, asked.transactional_id)?;
    access.group(Operation::Read, asked.group_id)?;
    if asked.transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let name = ensure_topic(shard, request, CONSUMER_OFFSETS).await?;
    let image = shard.image();
    let partitions = image.topic(name).map_or(0, |topic| topic.partitions.len());
    let partition = partition_for(asked.group_id, partitions as i32);
    let request = AddPartitions {
        transactional_id: asked.transactional_id.to_owned(),
        producer: (
            ProducerId(asked.producer_id),
            ProducerEpoch(asked.producer_epoch),
        ),
        partitions: vec![(Arc::from(name), partition)],
        client_version: 0,
        may_wait: true,
    };
    ask_transaction(shard, asked.transactional_id, request).await
}
