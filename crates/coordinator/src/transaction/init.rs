//! InitProducerId: assigns a transactional id to a producer, and fences the one before.
//!
//! - Each producer gets the next epoch. After the last epoch, it gets another producer id.
//! - An ongoing transaction is aborted first. Until then, the answer is CONCURRENT_TRANSACTIONS.
//! - A producer that goes on after an error names its id and epoch (KIP-360). If another one has taken over, the answer is
//!   PRODUCER_FENCED.
//! - A new id is POLICY_VIOLATION if its principal has used up its part of the budget.

use std::sync::Arc;

use super::coordinator::{Coordinator, Then};
use super::state::{Assigned, LAST_EPOCH, NO_EPOCH, State, Transaction, epoch_after};
use super::{Effects, Response};
use crate::base::{Now, ProducerEpoch, ProducerId};
use crate::coordinator::{Effect, ReplyToken};
use crate::protocol::ErrorCode;

#[derive(Clone, Debug)]
pub struct InitProducerId {
    pub transactional_id: String,
    pub timeout_ms: i32,
    /// The producer's id and epoch, if it goes on after an error.
    pub known: Option<(ProducerId, ProducerEpoch)>,
    /// A new producer id. Pass it after [`Assigned::NeedsProducerId`].
    pub fresh: Option<ProducerId>,
}

impl Coordinator {
    pub(super) fn init_producer_id(
        &mut self,
        now: Now,
        request: InitProducerId,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let id: Arc<str> = Arc::from(&*request.transactional_id);
        if !self.ids.contains_key(&id) {
            if !self.admits(&id) {
                return out.push(Effect::refuse(token, ErrorCode::PolicyViolation));
            }
            let Some(fresh) = request.fresh else {
                let response = Response::InitProducerId(Assigned::NeedsProducerId);
                return out.push(Effect::reply(token, response));
            };
            self.set(&id, Transaction::new(fresh, request.timeout_ms, now.wall));
        }
        let entry = &self.ids[&id];
        if entry.is_changing {
            return out.push(Effect::refuse(token, ErrorCode::ConcurrentTransactions));
        }
        let (current, known) = (&entry.now, request.known);
        if !known.is_none_or(|known| may_continue(current, known)) {
            return out.push(Effect::refuse(token, ErrorCode::ProducerFenced));
        }
        if current.state == State::Ongoing {
            let retry = (token, Err(ErrorCode::ConcurrentTransactions));
            return self.fence(now, &id, Some(retry), out);
        }
        match next(current, &request, now) {
            Ok(Some(next)) => {
                let response = Response::InitProducerId(next.assigned());
                self.change(&id, next, Then::Reply(token, response), out);
            }
            Ok(None) => {
                let response = Response::InitProducerId(Assigned::NeedsProducerId);
                out.push(Effect::reply(token, response));
            }
            Err(error) => out.push(Effect::refuse(token, error)),
        }
    }
}

/// True if a producer with this id may go on. Its epoch is checked later.
fn may_continue(current: &Transaction, (id, epoch): (ProducerId, ProducerEpoch)) -> bool {
    let is_retry = id == current.previous_producer_id && epoch >= LAST_EPOCH;
    current.epoch == NO_EPOCH || id == current.producer_id || is_retry
}

/// The state with the next epoch, or `None` if that needs another producer id.
fn next(
    current: &Transaction,
    request: &InitProducerId,
    now: Now,
) -> Result<Option<Transaction>, ErrorCode> {
    let (id, epoch) = (current.producer_id, current.epoch);
    let known = request.known.map(|(_, epoch)| epoch);
    let begun = |producer, last| current.begun(producer, last, request.timeout_ms, now.wall);
    let is_its_own = |known| known == epoch || (epoch > LAST_EPOCH && known == current.last_epoch);
    if current.is_exhausted() && known.is_none_or(is_its_own) {
        let last = known.unwrap_or(NO_EPOCH);
        let fresh = request.fresh.filter(|fresh| *fresh != id);
        return Ok(fresh.map(|fresh| begun((fresh, ProducerEpoch(0)), last)));
    }
    match known {
        None => Ok(Some(begun((id, epoch_after(epoch)), NO_EPOCH))),
        Some(known) if epoch == NO_EPOCH || known == epoch => {
            Ok(Some(begun((id, epoch_after(epoch)), epoch)))
        }
        // The answer to an earlier attempt was lost, or the coordinator has aborted its transaction.
        Some(known) if known == current.last_epoch => {
            Ok(Some(begun((id, epoch), current.last_epoch)))
        }
        Some(_) => Err(ErrorCode::ProducerFenced),
    }
}
