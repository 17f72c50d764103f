//! InitProducerId (key 22), versions 0 to 5.
//!
//! - Without a transactional id, the response has a new producer id with epoch 0. That is so even if the request has an
//!   id and an epoch, because KIP-360 is only about transactional producers. An id without an epoch, or the reverse, is
//!   INVALID_REQUEST.
//! - The metadata log reserves ids in blocks, so no restart assigns an id twice.
//! - With a transactional id, its coordinator decides. It gives each producer the next epoch, and fences the one before
//!   (KIP-98).
//! - Before version 4, PRODUCER_FENCED is INVALID_PRODUCER_EPOCH (KIP-588).
//! - Version 6 needs `unstable.api.versions.enable`. It can ask for transactions in two phases, which never time out (KIP-939).
//!   Keeping a prepared transaction is UNSUPPORTED_VERSION, as in Kafka 4.4.

use std::rc::Rc;

use crate::access::Operation;
use crate::base::{ProducerEpoch, ProducerId};
use crate::coordinator::Paid;
use crate::protocol::ErrorCode;
use crate::protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use crate::quota::budget::Payer;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::producer_ids::next_id;
use crate::shard::coordinators::route::ask_transaction;
use crate::transaction::{self, Assigned};

/// The first version that knows PRODUCER_FENCED.
const FENCED_SINCE: i16 = 4;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let init: InitProducerIdRequest<'_> = request.decode()?;
    let result = assign(&shard, &request, &init).await;
    let response = match result {
        Ok((id, epoch)) => InitProducerIdResponse {
            producer_id: id.get(),
            producer_epoch: epoch.get(),
            ..Default::default()
        },
        Err(error) => InitProducerIdResponse {
            error_code: for_version(error, request.header.api_version, FENCED_SINCE).code(),
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        },
    };
    Ok(Response::encode(&request.header, &response))
}

async fn assign(
    shard: &Rc<Shard>,
    request: &Request,
    init: &InitProducerIdRequest<'_>,
) -> Result<(ProducerId, ProducerEpoch), ErrorCode> {
    let (access, payer) = (&request.access, Payer::from(request.peer.principal()));
    match init.transactional_id {
        Some(id) => access.transactional_id(Operation::Write, id)?,
        None => access.idempotent_write()?,
    }
    if let Some(id) = init.transactional_id.filter(|_| init.enable_2_pc) {
        access.transactional_id(Operation::TwoPhaseCommit, id)?;
    }
    if (init.producer_id == -1) != (init.producer_epoch == -1) {
        return Err(ErrorCode::InvalidRequest);
    }
    let has_two_phases = shard.config().transaction_two_phase_commit_enable;
    let timeout_ms_max = shard.config().transaction_max_timeout_ms;
    match init.transactional_id {
        Some("") => Err(ErrorCode::InvalidRequest),
        Some(_) if init.enable_2_pc && !has_two_phases => {
            Err(ErrorCode::TransactionalIdAuthorizationFailed)
        }
        Some(_) if init.keep_prepared_txn => Err(ErrorCode::UnsupportedVersion),
        Some(_)
            if !init.enable_2_pc
                && !(1..=timeout_ms_max).contains(&init.transaction_timeout_ms) =>
        {
            Err(ErrorCode::InvalidTransactionTimeout)
        }
        Some(transactional_id) => begin(shard, &payer, transactional_id, init).await,
        None => Ok((
            next_id(shard, &shard.coordinators.producer_ids).await?,
            ProducerEpoch(0),
        )),
    }
}

/// Asks the coordinator of a transactional id, with a new producer id if it needs one.
async fn begin(
    shard: &Rc<Shard>,
    payer: &Payer,
    transactional_id: &str,
    init: &InitProducerIdRequest<'_>,
) -> Result<(ProducerId, ProducerEpoch), ErrorCode> {
    let known = (
        ProducerId(init.producer_id),
        ProducerEpoch(init.producer_epoch),
    );
    let ask = async |fresh| {
        let request = transaction::InitProducerId {
            transactional_id: transactional_id.to_owned(),
            timeout_ms: match init.enable_2_pc {
                true => transaction::NO_TIMEOUT,
                false => init.transaction_timeout_ms,
            },
            known: (known.0 != ProducerId::NONE).then_some(known),
            fresh,
        };
        ask_transaction(shard, transactional_id, Paid(payer.clone(), request)).await
    };
    with_new_id(shard, ask).await
}

/// Repeats a request with a new producer id, if the coordinator needs one.
pub(crate) async fn with_new_id(
    shard: &Rc<Shard>,
    ask: impl AsyncFn(Option<ProducerId>) -> Result<Assigned, ErrorCode>,
) -> Result<(ProducerId, ProducerEpoch), ErrorCode> {
    let mut assigned = ask(None).await?;
    if assigned == Assigned::NeedsProducerId {
        assigned = ask(Some(
            next_id(shard, &shard.coordinators.producer_ids).await?,
        ))
        .await?;
    }
    match assigned {
        Assigned::Producer(id, epoch) => Ok((id, epoch)),
        // Another request was faster.
        Assigned::NeedsProducerId => Err(ErrorCode::ConcurrentTransactions),
    }
}

/// The error as clients with this version of an API know it.
pub(crate) fn for_version(error: ErrorCode, version: i16, fenced_since: i16) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced if version < fenced_since => ErrorCode::InvalidProducerEpoch,
        error => error,
    }
}
