//! EndTxn: commits or aborts a transaction.
//!
//! - The answer comes once the decision is durable. The markers follow, and until then the producer must wait with its next
//!   transaction.
//! - With `transaction.version` 2, each end gives the producer its next epoch (KIP-890). A retry names the epoch before.
//! - A transaction that lasts too long is aborted, and its producer is fenced.

use std::sync::Arc;

use super::coordinator::{Change, Coordinator, Then};
use super::records;
use super::state::{
    Assigned, EPOCH_PER_TRANSACTION, LAST_EPOCH, NO_EPOCH, Named, State, Transaction, epoch_after,
};
use super::{Effects, Response};
use crate::base::{Now, ProducerEpoch, ProducerId};
use crate::coordinator::{Effect, ReplyToken};
use crate::limits;
use crate::protocol::ErrorCode;

#[derive(Clone, Debug)]
pub struct EndTransaction {
    pub transactional_id: String,
    pub producer: (ProducerId, ProducerEpoch),
    pub committed: bool,
    /// The `transaction.version` that the client uses.
    pub client_version: i16,
    /// A new producer id. Pass it after [`Assigned::NeedsProducerId`].
    pub fresh: Option<ProducerId>,
}

/// Waits for the next ended transaction. Only one request may wait.
#[derive(Clone, Copy, Debug)]
pub struct TakeEnding;

/// A transaction whose markers must be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ending {
    pub transactional_id: Arc<str>,
    pub producer_id: ProducerId,
    /// The epoch for the markers.
    pub epoch: ProducerEpoch,
    pub committed: bool,
    /// The `transaction.version` for the markers.
    pub version: i16,
    pub partitions: Vec<Named>,
}

/// All markers of a transaction are written.
#[derive(Clone, Debug)]
pub struct Complete {
    pub transactional_id: Arc<str>,
}

/// The decision about a request.
enum Decision {
    /// The transaction ends now.
    End,
    /// It has ended before.
    HasEnded,
    Refuse(ErrorCode),
}

impl Coordinator {
    pub(super) fn end_transaction(
        &mut self,
        now: Now,
        request: EndTransaction,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let Some((id, entry)) = self.ids.get_key_value(&*request.transactional_id) else {
            return out.push(Effect::refuse(token, ErrorCode::InvalidProducerIdMapping));
        };
        let (id, current) = (Arc::clone(id), &entry.now);
        let has_next_epoch = request.client_version >= EPOCH_PER_TRANSACTION;
        let decision = match has_next_epoch {
            true => decide(current, &request, entry.is_changing),
            false => decide_with_one_epoch(current, &request, entry.is_changing),
        };
        match decision {
            Decision::Refuse(error) => return out.push(Effect::refuse(token, error)),
            Decision::HasEnded if has_next_epoch && current.epoch > LAST_EPOCH => {
                return self.replace_producer_id(&id, request.fresh, token, out);
            }
            Decision::HasEnded => {
                let response = Response::EndTransaction(current.assigned());
                return out.push(Effect::reply(token, response));
            }
            Decision::End => {}
        }
        let is_last = has_next_epoch && current.is_exhausted();
        let next_id = match request.fresh.filter(|_| is_last) {
            None if is_last => {
                let response = Response::EndTransaction(Assigned::NeedsProducerId);
                return out.push(Effect::reply(token, response));
            }
            fresh => fresh.unwrap_or(ProducerId::NONE),
        };
        let next = current.ending(request.committed, request.client_version, next_id, now.wall);
        let assigned = match next_id {
            ProducerId::NONE => next.assigned(),
            next_id => Assigned::Producer(next_id, ProducerEpoch(0)),
        };
        let reply = (token, Ok(Response::EndTransaction(assigned)));
        self.change(&id, next, Then::End(Some(reply)), out);
    }

    /// A timeout has used the epoch that no producer may have, so this one goes on with another id.
    fn replace_producer_id(
        &mut self,
        id: &Arc<str>,
        fresh: Option<ProducerId>,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let Some(producer_id) = fresh else {
            let response = Response::EndTransaction(Assigned::NeedsProducerId);
            return out.push(Effect::reply(token, response));
        };
        let next = Transaction {
            producer_id,
            epoch: ProducerEpoch(0),
            ..self.ids[id].now.clone()
        };
        let response = Response::EndTransaction(next.assigned());
        self.change(id, next, Then::Reply(token, response), out);
    }

    /// Aborts an ongoing transaction, and fences its producer by the next epoch. Without an epoch for each transaction, the end
    /// itself does not change the epoch.
    pub(super) fn fence(
        &mut self,
        now: Now,
        id: &Arc<str>,
        reply: Option<(ReplyToken, Result<Response, ErrorCode>)>,
        out: &mut Effects,
    ) {
        let mut fenced = self.ids[id].now.clone();
        if self.version < EPOCH_PER_TRANSACTION {
            fenced.epoch = epoch_after(fenced.epoch);
            fenced.last_epoch = NO_EPOCH;
        }
        let next = fenced.ending(false, self.version, ProducerId::NONE, now.wall);
        self.change(id, next, Then::End(reply), out);
    }

    /// Aborts some of the transactions that have lasted too long.
    pub(super) fn abort_timed_out(&mut self, now: Now, out: &mut Effects) {
        let late = self.ongoing.iter().take_while(|it| it.0 < now.mono);
        let late = late.filter(|(_, id)| !self.ids[id].is_changing);
        let late = late.map(|(_, id)| Arc::clone(id));
        let late: Vec<_> = late.take(limits::TRANSACTION_TIMERS_PER_STEP + 1).collect();
        let (first, rest) = late.split_at(late.len().min(limits::TRANSACTION_TIMERS_PER_STEP));
        for id in first {
            self.fence(now, id, None, out);
        }
        if rest.is_empty() {
            self.next_abort_check = now.mono.plus_ms(self.config.abort_check_interval_ms);
        }
    }

    /// The decision is durable, so the markers can be written.
    pub(super) fn begin_ending(&mut self, id: &Arc<str>, out: &mut Effects) {
        if let Some(entry) = self.ids.get_mut(id) {
            entry.is_changing = true;
            self.to_end.push_back(Arc::clone(id));
        }
        self.hand_over(out);
    }

    pub(super) fn take_ending(
        &mut self,
        _now: Now,
        _request: TakeEnding,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let before = self.taker.replace(token);
        out.extend(before.map(|token| Effect::refuse(token, ErrorCode::InvalidRequest)));
        self.hand_over(out);
    }

    fn hand_over(&mut self, out: &mut Effects) {
        if let Some(token) = self.taker
            && let Some(id) = self.to_end.pop_front()
        {
            self.taker = None;
            let ending = Response::TakeEnding(ending(&id, &self.ids[&id].now));
            out.push(Effect::reply(token, ending));
        }
    }

    /// The new state counts at once. If its record is lost, the next coordinator only repeats the markers: no later transaction
    /// can have begun, because the record of that would replace the decision.
    pub(super) fn complete(
        &mut self,
        now: Now,
        request: Complete,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let id = request.transactional_id;
        let entry = self.ids.get(&id);
        let Some(entry) = entry.filter(|entry| entry.now.state.is_ending()) else {
            return out.push(Effect::refuse(token, ErrorCode::InvalidTxnState));
        };
        let next = entry.now.ended(now.wall);
        if let Ok(record) = records::record(&id, &next, self.version) {
            self.append(vec![record], Change::Completed, out);
        }
        self.set(&id, next);
        out.push(Effect::reply(token, Response::Complete(())));
        if let Some(waiter) = self.waiting.take(&id) {
            self.add_partitions(now, waiter.request, waiter.token, out);
        }
    }
}

fn ending(id: &Arc<str>, ended: &Transaction) -> Ending {
    Ending {
        transactional_id: Arc::clone(id),
        producer_id: ended.producer_id,
        epoch: ended.epoch,
        committed: ended.state == State::PrepareCommit,
        version: ended.client_version,
        partitions: ended.partitions.iter().cloned().collect(),
    }
}

/// The rules if all transactions of a producer have the same epoch (`endTransactionWithTV1`).
fn decide_with_one_epoch(
    current: &Transaction,
    request: &EndTransaction,
    is_changing: bool,
) -> Decision {
    let (producer_id, epoch) = request.producer;
    if current.producer_id != producer_id {
        return Decision::Refuse(ErrorCode::InvalidProducerIdMapping);
    }
    if current.epoch != epoch {
        return Decision::Refuse(ErrorCode::ProducerFenced);
    }
    if is_changing {
        return Decision::Refuse(ErrorCode::ConcurrentTransactions);
    }
    match (current.state, request.committed) {
        (State::Ongoing, _) => Decision::End,
        (State::CompleteCommit, true) | (State::CompleteAbort, false) => Decision::HasEnded,
        _ => Decision::Refuse(ErrorCode::InvalidTxnState),
    }
}

/// The rules if each end gives the producer its next epoch (`TransactionCoordinator.endTransaction`). A transaction without
/// records may be aborted, too, because the coordinator does not know of records that are on their way. If the transaction
/// before it still gets its markers, the producer must try again.
fn decide(current: &Transaction, request: &EndTransaction, is_changing: bool) -> Decision {
    if is_changing {
        return Decision::Refuse(ErrorCode::ConcurrentTransactions);
    }
    let (producer_id, epoch) = request.producer;
    let is_retry_with_old_id = current.previous_producer_id == producer_id
        && epoch == LAST_EPOCH
        && current.epoch == ProducerEpoch(0);
    let is_retry = is_retry_with_old_id || current.epoch.get() == epoch.get().wrapping_add(1);
    let is_current = current.epoch == epoch;
    if current.producer_id != producer_id && !is_retry_with_old_id {
        return Decision::Refuse(ErrorCode::InvalidProducerIdMapping);
    }
    let is_valid = match current.state {
        State::CompleteCommit | State::CompleteAbort => is_retry || is_current,
        _ => is_current,
    };
    if !is_valid {
        return Decision::Refuse(ErrorCode::ProducerFenced);
    }
    match (current.state, request.committed) {
        (State::Ongoing, _) => Decision::End,
        (State::CompleteCommit, true) | (State::CompleteAbort, false) if is_retry => {
            Decision::HasEnded
        }
        (State::CompleteCommit, false) if is_retry => Decision::Refuse(ErrorCode::InvalidTxnState),
        (State::Empty | State::CompleteCommit | State::CompleteAbort, false) => Decision::End,
        _ => Decision::Refuse(ErrorCode::InvalidTxnState),
    }
}
