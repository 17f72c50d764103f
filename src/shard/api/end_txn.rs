//! EndTxn (key 26), versions 0 to 5.
//!
//! - Commits or aborts a transaction (KIP-98). The answer comes once the decision is durable. The markers follow.
//! - From version 5, the response has the producer's next epoch (KIP-890).
//! - Before version 2, PRODUCER_FENCED is INVALID_PRODUCER_EPOCH (KIP-588).

use std::rc::Rc;

use crate::access::Operation;
use crate::base::{ProducerEpoch, ProducerId};
use crate::protocol::ErrorCode;
use crate::protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use crate::shard::Shard;
use crate::shard::api::init_producer_id::{for_version, with_new_id};
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::route::ask_transaction;
use crate::transaction::{EPOCH_PER_TRANSACTION, EndTransaction};

/// The first version that knows PRODUCER_FENCED.
const FENCED_SINCE: i16 = 2;
/// The first version with an epoch for each transaction.
const NEW_EPOCH_SINCE: i16 = 5;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: EndTxnRequest<'_> = request.decode()?;
    let version = request.header.api_version;
    let client_version = match version >= NEW_EPOCH_SINCE {
        true => EPOCH_PER_TRANSACTION,
        false => 0,
    };
    let end = async |fresh| {
        let request = EndTransaction {
            transactional_id: asked.transactional_id.to_owned(),
            producer: (
                ProducerId(asked.producer_id),
                ProducerEpoch(asked.producer_epoch),
            ),
            committed: asked.committed,
            client_version,
            fresh,
        };
        ask_transaction(&shard, asked.transactional_id, request).await
    };
    let id = asked.transactional_id;
    let ended = match request.access.transactional_id(Operation::Write, id) {
        Err(error) => Err(error),
        Ok(()) if id.is_empty() => Err(ErrorCode::InvalidRequest),
        Ok(()) => with_new_id(&shard, end).await,
    };
    let response = match ended {
        Ok((id, epoch)) => EndTxnResponse {
            producer_id: id.get(),
            producer_epoch: epoch.get(),
            ..Default::default()
        },
        Err(error) => EndTxnResponse {
            error_code: for_version(error, version, FENCED_SINCE).code(),
            ..Default::default()
        },
    };
    Ok(Response::encode(&request.header, &response))
}
