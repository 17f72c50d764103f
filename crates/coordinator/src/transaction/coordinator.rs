//! The coordinator of one partition of `__transaction_state`: its transactional ids, and the steps after a completed
//! append. Each request has a file of its own.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use super::records::{self, ReplayError};
use super::state::{NO_EPOCH, Transaction};
use super::waiting::Waiting;
use super::{Effects, Request, Response};
use crate::base::{MonoMs, Now};
use crate::coordinator::{AppendId, CoordinatorRecord, Effect, Machine, ReplyToken, TopicIds};
use crate::limits::TRANSACTIONAL_IDS_BUDGET_BYTES;
use crate::protocol::ErrorCode;
use crate::quota::budget::{Budget, Charge, Payer};

/// The memory of a transactional id without its text. The nodes of the tree may be only half full.
const ID_BYTES: usize = 320;

/// The settings of a coordinator, with Kafka's defaults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionConfig {
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`.
    pub abort_check_interval_ms: i64,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`.
    pub expiry_check_interval_ms: i64,
    /// `transactional.id.expiration.ms`.
    pub id_expiration_ms: i64,
}

impl Default for TransactionConfig {
    fn default() -> TransactionConfig {
        TransactionConfig {
            abort_check_interval_ms: 10_000,
            expiry_check_interval_ms: 3_600_000,
            id_expiration_ms: 7 * 24 * 60 * 60 * 1_000,
        }
    }
}

/// The search for unused ids.
#[derive(Debug, Default)]
pub(super) struct Expiry {
    pub(super) due: MonoMs,
    /// The last visited id. `None` between two passes.
    pub(super) after: Option<Arc<str>>,
    /// The time by which ids expire, if the driver has told it.
    pub(super) clock: Option<Now>,
}

/// A transactional id in memory.
#[derive(Debug)]
pub(super) struct Entry {
    /// The state in the log.
    pub(super) now: Transaction,
    /// True while a new state is being written, and until the markers of an ended transaction are written.
    pub(super) is_changing: bool,
    /// When the ongoing transaction is aborted. A jump of the wall clock does not move it.
    deadline: Option<MonoMs>,
    charge: Charge,
}

/// The step that follows an append.
#[derive(Debug)]
pub(super) enum Then {
    /// Send this reply, or the error if the append failed.
    Reply(ReplyToken, Response),
    /// Have the markers written, and answer with this.
    End(Option<(ReplyToken, Result<Response, ErrorCode>)>),
}

#[derive(Debug)]
pub(super) enum Change {
    /// A transactional id has a new state.
    Set(Arc<str>, Box<Transaction>, Then),
    /// The markers of a transaction are written. Nobody waits for this record.
    Completed,
    /// These ids were not used for a long time.
    Remove(Vec<Arc<str>>),
}

/// The transactional ids of one partition of `__transaction_state`.
#[derive(Debug)]
pub struct Coordinator {
    pub(super) config: TransactionConfig,
    /// The cluster's `transaction.version`.
    pub(super) version: i16,
    pub(super) ids: BTreeMap<Arc<str>, Entry>,
    budget: Budget,
    /// The payer of the current request.
    payer: Payer,
    /// The ongoing transactions, by the time at which they are aborted.
    pub(super) ongoing: BTreeSet<(MonoMs, Arc<str>)>,
    /// When the latest append completed. The timeout of a transaction starts when its first record is durable.
    appended_at: MonoMs,
    /// The ended transactions whose markers nobody writes yet.
    pub(super) to_end: VecDeque<Arc<str>>,
    /// The driver waits for the next ended transaction.
    pub(super) taker: Option<ReplyToken>,
    pub(super) waiting: Waiting,
    pub(super) next_abort_check: MonoMs,
    pub(super) expiry: Expiry,
    next_append: u64,
    in_flight: BTreeMap<AppendId, Change>,
}

impl Machine for Coordinator {
    type Request = Request;
    type Response = Response;
    type ReplayError = ReplayError;

    const SERVES: &'static str = "transactions";

    fn on_clock(&mut self, clock: fn(i64) -> Now) {
        self.expiry.clock = Some(clock(self.config.id_expiration_ms));
    }

    fn on_payer(&mut self, payer: Payer) {
        self.payer = payer;
    }

    fn replay(
        &mut self,
        key: &[u8],
        value: Option<&[u8]>,
        _topic_ids: TopicIds<'_>,
    ) -> Result<(), ReplayError> {
        let Some(transactional_id) = records::decode_key(key)? else {
            return Ok(());
        };
        match value.map(records::decode_value).transpose()? {
            Some(transaction) => self.set(&Arc::from(transactional_id), transaction),
            None => self.remove(transactional_id),
        }
        Ok(())
    }

    fn on_loaded(&mut self, now: Now, _out: &mut Effects) {
        self.next_abort_check = now.mono.plus_ms(self.config.abort_check_interval_ms);
        self.begin_expiry(now);
        self.ongoing.clear();
        for (id, entry) in &mut self.ids {
            // The log has only wall-clock times. If the start is in the future, the whole timeout remains.
            let elapsed_ms = now.wall.0.saturating_sub(entry.now.started.0).max(0);
            let timeout_ms = entry.now.running_timeout_ms();
            entry.deadline = timeout_ms.map(|it| now.mono.plus_ms(it.saturating_sub(elapsed_ms)));
            self.ongoing
                .extend(entry.deadline.map(|it| (it, Arc::clone(id))));
            if entry.now.state.is_ending() {
                entry.is_changing = true;
                self.to_end.push_back(Arc::clone(id));
            }
        }
    }

    fn on_request(&mut self, now: Now, request: Request, token: ReplyToken, out: &mut Effects) {
        self.handle(now, request, token, out);
    }

    fn on_appended(
        &mut self,
        now: Now,
        append_id: AppendId,
        result: Result<(), ErrorCode>,
        out: &mut Effects,
    ) {
        self.appended_at = now.mono;
        let result = result.map_err(client_error);
        let change = self.in_flight.remove(&append_id);
        if result.is_err() && matches!(change, Some(Change::Set(_, _, Then::End(None)))) {
            // While the log refuses to abort late transactions, they must not keep the core busy.
            self.next_abort_check = now.mono.plus_ms(self.config.abort_check_interval_ms);
        }
        match change {
            Some(Change::Set(id, next, then)) => self.on_set(&id, *next, then, result, out),
            Some(Change::Remove(ids)) => self.on_expired(ids, result),
            Some(Change::Completed) | None => {}
        }
    }

    fn next_deadline(&self) -> Option<MonoMs> {
        let abort_check = (!self.ongoing.is_empty()).then_some(self.next_abort_check);
        let expiry = (!self.ids.is_empty()).then_some(self.expiry.due);
        let deadlines = [abort_check, expiry, self.waiting.next_deadline()];
        deadlines.into_iter().flatten().min()
    }

    fn on_timer(&mut self, now: Now, _topic_ids: TopicIds<'_>, out: &mut Effects) {
        self.end_waits(now, out);
        if self.next_abort_check <= now.mono {
            self.abort_timed_out(now, out);
        }
        if self.expiry.due <= now.mono {
            self.expire(now, out);
        }
    }

    fn on_topics_deleted(&mut self, _now: Now) {}

    fn on_unloaded(&mut self, out: &mut Effects) {
        let error = ErrorCode::NotCoordinator;
        let waiting = self.in_flight.values().filter_map(|change| match change {
            Change::Set(_, _, Then::Reply(token, _) | Then::End(Some((token, _)))) => Some(*token),
            _ => None,
        });
        let waiting = waiting.chain(self.taker).chain(self.waiting.tokens());
        out.extend(waiting.map(|token| Effect::refuse(token, error)));
        *self = Coordinator::new(self.config.clone(), self.version).within(self.budget.clone());
    }
}

impl Coordinator {
    /// An empty coordinator for a cluster with this `transaction.version`.
    pub fn new(config: TransactionConfig, version: i16) -> Coordinator {
        Coordinator {
            config,
            version,
            ids: BTreeMap::new(),
            budget: Budget::new(TRANSACTIONAL_IDS_BUDGET_BYTES),
            payer: Payer::UNKNOWN,
            ongoing: BTreeSet::new(),
            appended_at: MonoMs::default(),
            to_end: VecDeque::new(),
            taker: None,
            waiting: Waiting::default(),
            next_abort_check: MonoMs::default(),
            expiry: Expiry::default(),
            next_append: 0,
            in_flight: BTreeMap::new(),
        }
    }

    /// The same empty coordinator, with a budget that it shares with others.
    #[doc(hidden)]
    pub fn within(self, budget: Budget) -> Coordinator {
        Coordinator { budget, ..self }
    }

    /// True if the payer of the current request may have this further id.
    pub(super) fn admits(&self, id: &str) -> bool {
        self.budget.admits(&self.payer, ID_BYTES + id.len())
    }

    /// The next search for unused ids comes later.
    pub(super) fn begin_expiry(&mut self, now: Now) {
        self.expiry.due = now.mono.plus_ms(self.config.expiry_check_interval_ms);
    }

    /// The cluster has another `transaction.version`.
    pub fn set_version(&mut self, version: i16) {
        self.version = version;
    }

    /// Writes the next state of a transactional id. It counts once it is durable.
    pub(super) fn change(
        &mut self,
        id: &Arc<str>,
        next: Transaction,
        then: Then,
        out: &mut Effects,
    ) {
        let record = match records::record(id, &next, self.version) {
            Ok(record) => record,
            Err(_) => return self.on_set(id, next, then, Err(ErrorCode::UnknownServerError), out),
        };
        if let Some(entry) = self.ids.get_mut(id) {
            entry.is_changing = true;
        }
        let change = Change::Set(Arc::clone(id), Box::new(next), then);
        self.append(vec![record], change, out);
    }

    pub(super) fn append(
        &mut self,
        records: Vec<CoordinatorRecord>,
        change: Change,
        out: &mut Effects,
    ) {
        let append_id = AppendId(self.next_append);
        self.next_append += 1;
        self.in_flight.insert(append_id, change);
        out.push(Effect::Append { append_id, records });
    }

    fn on_set(
        &mut self,
        id: &Arc<str>,
        next: Transaction,
        then: Then,
        result: Result<(), ErrorCode>,
        out: &mut Effects,
    ) {
        match result {
            Ok(()) => self.set(id, next),
            Err(_) => self.keep(id),
        }
        match (then, result) {
            (Then::Reply(token, response), result) => {
                let response = result.map(|()| response);
                out.push(Effect::Reply { token, response });
            }
            (Then::End(reply), Ok(())) => {
                if let Some((token, response)) = reply {
                    out.push(Effect::Reply { token, response });
                }
                self.begin_ending(id, out);
            }
            (Then::End(reply), Err(error)) => {
                out.extend(reply.map(|(token, _)| Effect::refuse(token, error)));
            }
        }
    }

    /// A new state could not be written.
    fn keep(&mut self, id: &Arc<str>) {
        let Some(entry) = self.ids.get_mut(id) else {
            return;
        };
        entry.is_changing = false;
        if entry.now.epoch == NO_EPOCH {
            self.remove(id);
        }
    }

    pub(super) fn set(&mut self, id: &Arc<str>, next: Transaction) {
        let earlier = self.take_deadline(id);
        let timeout_ms = next.running_timeout_ms();
        let deadline = timeout_ms.map(|it| earlier.unwrap_or(self.appended_at.plus_ms(it)));
        if let Some(deadline) = deadline {
            self.ongoing.insert((deadline, Arc::clone(id)));
        }
        if let Some(entry) = self.ids.get_mut(id) {
            (entry.now, entry.is_changing, entry.deadline) = (next, false, deadline);
            return;
        }
        let entry = Entry {
            now: next,
            is_changing: false,
            deadline,
            charge: self.budget.charge(&self.payer, ID_BYTES + id.len()),
        };
        self.ids.insert(Arc::clone(id), entry);
    }

    pub(super) fn remove(&mut self, id: &str) {
        self.take_deadline(id);
        self.ids.remove(id);
    }

    fn take_deadline(&mut self, id: &str) -> Option<MonoMs> {
        let (id, entry) = self.ids.get_key_value(id)?;
        self.ongoing.remove(&(entry.deadline?, Arc::clone(id)));
        entry.deadline
    }

    /// Panics unless the state is consistent.
    pub fn invariants(&self) {
        let ongoing = self.ids.iter();
        let ongoing = ongoing.filter_map(|(id, it)| Some((it.deadline?, Arc::clone(id))));
        assert_eq!(self.ongoing, ongoing.collect::<BTreeSet<_>>());
        for (id, entry) in &self.ids {
            assert_eq!(entry.charge.bytes(), ID_BYTES + id.len());
            assert_eq!(
                entry.deadline.is_some(),
                entry.now.running_timeout_ms().is_some()
            );
        }
        for id in &self.to_end {
            let entry = &self.ids[id];
            assert!(entry.is_changing && entry.now.state.is_ending());
        }
    }
}

/// The error for clients if the log refuses a record (`TransactionStateManager.appendTransactionToLog`).
fn client_error(error: ErrorCode) -> ErrorCode {
    use ErrorCode as E;
    match error {
        E::UnknownTopicOrPartition
        | E::NotEnoughReplicas
        | E::NotEnoughReplicasAfterAppend
        | E::RequestTimedOut => E::CoordinatorNotAvailable,
        E::NotLeaderOrFollower | E::KafkaStorageError => E::NotCoordinator,
        E::MessageTooLarge | E::RecordListTooLarge => E::UnknownServerError,
        other => other,
    }
}
