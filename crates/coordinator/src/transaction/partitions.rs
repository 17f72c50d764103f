//! AddPartitionsToTxn: adds partitions to a transaction, or checks that it has them.
//!
//! The first partition begins a transaction. Brokers ask before they append the first records of a transaction to a
//! partition. Otherwise, a late request could begin a transaction that nobody ends (KIP-890).

use std::sync::Arc;

use super::coordinator::{Coordinator, Then};
use super::state::{Named, State, Transaction};
use super::waiting::Waiter;
use super::{Effects, Response};
use crate::base::{Now, ProducerEpoch, ProducerId};
use crate::coordinator::{Effect, ReplyToken};
use crate::limits;
use crate::protocol::ErrorCode;

#[derive(Clone, Debug)]
pub struct AddPartitions {
    pub transactional_id: String,
    pub producer: (ProducerId, ProducerEpoch),
    pub partitions: Vec<Named>,
    /// The `transaction.version` that the client uses.
    pub client_version: i16,
    /// True if the answer may wait a moment for the markers of the transaction before.
    pub may_wait: bool,
}

#[derive(Clone, Debug)]
pub struct VerifyPartitions {
    pub transactional_id: String,
    pub producer: (ProducerId, ProducerEpoch),
    pub partitions: Vec<Named>,
}

impl Coordinator {
    pub(super) fn add_partitions(
        &mut self,
        now: Now,
        request: AddPartitions,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        // This comes first. While the markers of its last transaction are written, a producer may have its next id already.
        let found = self.ids.get_key_value(&*request.transactional_id);
        if let Some((id, entry)) = found.filter(|(_, entry)| entry.is_changing) {
            let refused = match request.may_wait && entry.now.state.is_ending() {
                true => {
                    let until = now.mono.plus_ms(limits::TRANSACTION_WAIT_MS_MAX);
                    let waiter = Waiter {
                        request,
                        token,
                        until,
                    };
                    self.waiting.replace(id, waiter).map(|before| before.token)
                }
                false => Some(token),
            };
            return out
                .extend(refused.map(|it| Effect::refuse(it, ErrorCode::ConcurrentTransactions)));
        }
        let (id, current) = match self.check_producer(&request.transactional_id, request.producer) {
            Ok(found) => found,
            Err(error) => return out.push(Effect::refuse(token, error)),
        };
        let is_known = |partition: &Named| current.partitions.contains(partition);
        if current.state == State::Ongoing && request.partitions.iter().all(is_known) {
            return out.push(Effect::reply(token, Response::AddPartitions(())));
        }
        let next = current.with(request.partitions, request.client_version, now.wall);
        let then = Then::Reply(token, Response::AddPartitions(()));
        self.change(&id, next, then, out);
    }

    /// Refuses some of the requests that have waited too long for markers.
    pub(super) fn end_waits(&mut self, now: Now, out: &mut Effects) {
        let due = std::iter::from_fn(|| self.waiting.take_due(now.mono));
        let due = due.take(limits::TRANSACTION_TIMERS_PER_STEP);
        out.extend(due.map(|it| Effect::refuse(it.token, ErrorCode::ConcurrentTransactions)));
    }

    /// Answers for each partition.
    pub(super) fn verify_partitions(
        &mut self,
        _now: Now,
        request: VerifyPartitions,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let found = self.check_producer(&request.transactional_id, request.producer);
        let response = found.and_then(|(_, current)| {
            if current.state.is_ending() {
                return Err(ErrorCode::ConcurrentTransactions);
            }
            let partitions = request.partitions.iter();
            let errors = partitions.map(|partition| match current.partitions.contains(partition) {
                true => ErrorCode::None,
                false => ErrorCode::TransactionAbortable,
            });
            Ok(Response::VerifyPartitions(errors.collect()))
        });
        out.push(Effect::Reply { token, response });
    }

    /// The state of a transactional id, if this producer owns it.
    fn check_producer(
        &self,
        transactional_id: &str,
        (producer_id, epoch): (ProducerId, ProducerEpoch),
    ) -> Result<(Arc<str>, &Transaction), ErrorCode> {
        let found = self.ids.get_key_value(transactional_id);
        let (id, entry) = found.ok_or(ErrorCode::InvalidProducerIdMapping)?;
        if entry.now.producer_id != producer_id {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        if entry.now.epoch != epoch {
            return Err(ErrorCode::ProducerFenced);
        }
        Ok((Arc::clone(id), &entry.now))
    }
}
