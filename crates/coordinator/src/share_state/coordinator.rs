//! The coordinator of one partition of `__share_group_state`.
//!
//! A change counts in memory at once. Every reply waits for all earlier appends, so nobody sees a state that is not durable.
//! If an append fails, all waiting replies fail. Its share-partitions then get a snapshot before their next reply, so the log
//! catches up with the memory.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{self, Excluded, Unbounded};
use std::sync::Arc;

use super::batches::merge;
use super::operation::{Operation, Outcome, Stored};
use super::records::{self, Record};
use super::sizes::batches_max;
use super::state::{ShareKey, ShareState};
use crate::access::Principal;
use crate::base::{MonoMs, Now, Offset};
use crate::coordinator::{AppendId, Effect, Machine, ReplyToken, TopicIds};
use crate::limits::{
    GROUP_CLEANUP_INTERVAL_MS, SHARE_PARTITIONS_BUDGET_BYTES, SHARE_STATE_STEP_BYTES,
};
use crate::metadata::ClusterImage;
use crate::protocol::{DecodeError, ErrorCode};
use crate::quota::budget::{Budget, Payer};

/// The memory of a share-partition, without its group's id and its batches.
const STORED_BYTES: usize = 240;

type Effects = crate::coordinator::Effects<Response>;

pub enum Request {
    Operate(ShareKey, Operation),
    /// The same for a client of this broker. Other brokers do not name their clients, so there the group itself pays.
    #[doc(hidden)]
    OperateFor(Payer, ShareKey, Operation),
    /// Writes snapshots of some share-partitions, from this bound on. Once all have one, the log needs no older records.
    Renew(Bound<ShareKey>),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Response {
    Operated(Outcome),
    /// The last share-partition of this step. `None` if none was left.
    Renewed(Option<ShareKey>),
}

#[derive(Debug)]
struct InFlight {
    key: ShareKey,
    replies: Vec<(ReplyToken, Response)>,
    /// The result of the append, kept while an earlier one is in flight.
    result: Option<Result<(), ErrorCode>>,
}

#[derive(Debug)]
pub struct Coordinator {
    image: Arc<ClusterImage>,
    updates_per_snapshot: i32,
    stored: BTreeMap<ShareKey, Stored>,
    budget: Budget,
    /// The share-partitions whose records differ from the memory, because an append has failed.
    unwritten: BTreeSet<ShareKey>,
    in_flight: BTreeMap<AppendId, InFlight>,
    next_append: AppendId,
    /// The replies behind appends before this one get the error, because they may depend on an append that has failed.
    failed: (AppendId, ErrorCode),
    /// The time and the start of the next step that removes the state of deleted topics.
    cleanup: Option<(MonoMs, Bound<ShareKey>)>,
}

impl Coordinator {
    /// The share-partitions after this one that have begun. Each has the offset that its group would have if it finished records in order.
    #[doc(hidden)]
    pub fn progress_after(
        &self,
        after: Option<&ShareKey>,
    ) -> impl Iterator<Item = (&ShareKey, Offset)> {
        let later = self
            .stored
            .range((after.map_or(Unbounded, Excluded), Unbounded));
        let begun = later.filter(|it| it.1.state.start_offset.get() >= 0);
        begun.map(|(key, it)| {
            let done = i64::from(it.state.delivery_complete_count.max(0));
            (
                key,
                Offset(it.state.start_offset.get().saturating_add(done)),
            )
        })
    }
}

impl Machine for Coordinator {
    type Request = Request;
    type Response = Response;
    type ReplayError = DecodeError;

    const SERVES: &'static str = "share-partitions";
    const IS_COMPACTED: bool = false;

    fn on_image(&mut self, image: &Arc<ClusterImage>) {
        if !Arc::ptr_eq(&self.image, image) {
            self.image = Arc::clone(image);
        }
    }

    fn replay(
        &mut self,
        key: &[u8],
        value: Option<&[u8]>,
        _topic_ids: TopicIds<'_>,
    ) -> Result<(), DecodeError> {
        match records::decode(key, value)? {
            Some((key, Record::Snapshot(epoch, mut state))) => {
                // Later changes rely on the order, whoever has written the snapshot.
                state.batches = merge(&state.batches, state.start_offset);
                self.insert(&Payer::UNKNOWN, key, state).snapshot_epoch = epoch;
            }
            Some((key, Record::Update(_, update))) => {
                // If its snapshot was pruned, a later snapshot or a tombstone follows.
                if let Some(stored) = self.stored.get_mut(&key) {
                    stored.replay(&update);
                }
            }
            Some((key, Record::Tombstone)) => drop(self.stored.remove(&key)),
            None => {}
        }
        Ok(())
    }

    fn on_loaded(&mut self, now: Now, _out: &mut Effects) {
        self.on_topics_deleted(now);
    }

    fn on_request(&mut self, now: Now, request: Request, token: ReplyToken, out: &mut Effects) {
        let response = match request {
            Request::Operate(key, operation) => self.serve(now, None, &key, operation, out),
            Request::OperateFor(payer, key, operation) => {
                self.serve(now, Some(payer), &key, operation, out)
            }
            Request::Renew(from) => {
                let mut keys = self.step(from);
                for key in &keys {
                    self.write_whole(now, key, out);
                }
                Response::Renewed(keys.pop())
            }
        };
        match self.in_flight.last_entry() {
            Some(mut last) => last.get_mut().replies.push((token, response)),
            None => out.push(Effect::reply(token, response)),
        }
    }

    fn on_appended(
        &mut self,
        _now: Now,
        append_id: AppendId,
        result: Result<(), ErrorCode>,
        out: &mut Effects,
    ) {
        if let Some(in_flight) = self.in_flight.get_mut(&append_id) {
            in_flight.result = Some(result);
        }
        while let Some(oldest) = self.in_flight.first_entry()
            && let Some(result) = oldest.get().result
        {
            let (append_id, in_flight) = oldest.remove_entry();
            if let Err(error) = result {
                self.unwritten.insert(in_flight.key);
                self.failed = (self.next_append, client_error(error));
            }
            let (before, error) = self.failed;
            for (token, response) in in_flight.replies {
                let response = (append_id >= before).then_some(response).ok_or(error);
                out.push(Effect::Reply { token, response });
            }
        }
    }

    fn next_deadline(&self) -> Option<MonoMs> {
        self.cleanup.as_ref().map(|(at, _)| *at)
    }

    fn on_timer(&mut self, now: Now, _topic_ids: TopicIds<'_>, out: &mut Effects) {
        let Some((_, from)) = self.cleanup.take() else {
            return;
        };
        let mut keys = self.step(from);
        for key in &keys {
            if self.image.was_deleted(key.partition.topic) {
                self.stored.remove(key);
                self.write_whole(now, key, out);
            }
        }
        self.cleanup = keys.pop().map(|last| (now.mono, Excluded(last)));
    }

    fn on_topics_deleted(&mut self, now: Now) {
        let soon = now.mono.plus_ms(GROUP_CLEANUP_INTERVAL_MS);
        self.cleanup = Some((self.next_deadline().unwrap_or(soon), Unbounded));
    }

    fn on_unloaded(&mut self, out: &mut Effects) {
        let in_flight = std::mem::take(&mut self.in_flight).into_values();
        for (token, _) in in_flight.flat_map(|it| it.replies) {
            out.push(Effect::refuse(token, ErrorCode::NotCoordinator));
        }
        *self = Coordinator::new(Arc::clone(&self.image)).within(self.budget.clone());
    }
}

impl Coordinator {
    /// An empty coordinator.
    pub fn new(image: Arc<ClusterImage>) -> Coordinator {
        Coordinator {
            updates_per_snapshot: image.settings().share_state().updates_per_snapshot,
            image,
            stored: BTreeMap::new(),
            budget: Budget::new(SHARE_PARTITIONS_BUDGET_BYTES),
            unwritten: BTreeSet::new(),
            in_flight: BTreeMap::new(),
            next_append: AppendId(0),
            failed: (AppendId(0), ErrorCode::None),
            cleanup: None,
        }
    }

    /// The same empty coordinator, with a budget that it shares with others.
    #[doc(hidden)]
    pub fn within(self, budget: Budget) -> Coordinator {
        Coordinator { budget, ..self }
    }

    fn serve(
        &mut self,
        now: Now,
        payer: Option<Payer>,
        key: &ShareKey,
        operation: Operation,
        out: &mut Effects,
    ) -> Response {
        let outcome = self.operate(now, payer, key, operation, out);
        if self.unwritten.contains(key) {
            self.write_whole(now, key, out);
        }
        Response::Operated(outcome)
    }

    fn operate(
        &mut self,
        now: Now,
        payer: Option<Payer>,
        key: &ShareKey,
        operation: Operation,
        out: &mut Effects,
    ) -> Outcome {
        let stored = self.stored.get_mut(key);
        operation.check(key, stored.as_deref(), &self.image)?;
        match (operation, stored) {
            (
                Operation::Initialize {
                    state_epoch,
                    start_offset,
                },
                stored,
            ) => {
                let payer = payer.unwrap_or_else(|| group_as_payer(key));
                if stored.is_none() && !self.budget.admits(&payer, stored_bytes(&key.group)) {
                    return Err(ErrorCode::PolicyViolation.into());
                }
                let state = ShareState::initial(state_epoch, start_offset);
                self.insert(&payer, key.clone(), state);
                self.write_whole(now, key, out);
            }
            (Operation::Read(leader_epoch), Some(stored)) => {
                let is_new_leader = leader_epoch > stored.fence;
                if is_new_leader {
                    stored.fence = leader_epoch;
                    stored.state.leader_epoch = leader_epoch;
                }
                let state = stored.state.clone();
                if is_new_leader {
                    self.write_whole(now, key, out);
                }
                return Ok(state);
            }
            (Operation::Write(change), Some(stored)) => {
                let update = stored.write(&change, batches_max(&self.image))?;
                let update = Record::Update(stored.snapshot_epoch, update);
                stored.updates = stored.updates.saturating_add(1);
                match stored.updates > self.updates_per_snapshot || self.unwritten.contains(key) {
                    true => self.write_whole(now, key, out),
                    false => self.append(now, key, &update, out),
                }
            }
            (Operation::Delete, Some(_)) => {
                self.stored.remove(key);
                self.write_whole(now, key, out);
            }
            (Operation::Summary, Some(stored)) => return Ok(stored.state.summary()),
            (_, None) => {}
        }
        Ok(ShareState::NONE)
    }

    /// Replaces the state of a share-partition, or adds it.
    fn insert(&mut self, payer: &Payer, key: ShareKey, state: ShareState) -> &mut Stored {
        let stored = self.stored.entry(key).or_insert_with_key(|key| Stored {
            state: ShareState::NONE,
            fence: state.leader_epoch,
            snapshot_epoch: -1,
            updates: 0,
            _charge: self.budget.charge(payer, stored_bytes(&key.group)),
        });
        stored.fence = stored.fence.max(state.leader_epoch);
        stored.state = state;
        stored.updates = 0;
        stored
    }

    /// The share-partitions of one step through all of them.
    fn step(&self, from: Bound<ShareKey>) -> Vec<ShareKey> {
        let mut bytes = 0;
        let next = self.stored.range((from, Unbounded));
        let next = next.take_while(|(key, stored)| {
            let has_room = bytes < SHARE_STATE_STEP_BYTES;
            bytes += stored_bytes(&key.group) + size_of_val(&*stored.state.batches);
            has_room
        });
        next.map(|(key, _)| key.clone()).collect()
    }

    /// Writes a snapshot of a share-partition, or a tombstone if it is gone.
    fn write_whole(&mut self, now: Now, key: &ShareKey, out: &mut Effects) {
        self.unwritten.remove(key);
        let record = self.stored.get_mut(key).map_or(Record::Tombstone, |it| {
            it.snapshot_epoch = it.snapshot_epoch.wrapping_add(1);
            it.updates = 0;
            Record::Snapshot(it.snapshot_epoch, it.state.clone())
        });
        self.append(now, key, &record, out);
    }

    fn append(&mut self, now: Now, key: &ShareKey, record: &Record, out: &mut Effects) {
        let record = records::encode(key, record, now.wall);
        let records = vec![record.expect("a group's id has come as a string of the protocol")];
        let append_id = self.next_append;
        self.next_append.0 += 1;
        let in_flight = InFlight {
            key: key.clone(),
            replies: Vec::new(),
            result: None,
        };
        self.in_flight.insert(append_id, in_flight);
        out.push(Effect::Append { append_id, records });
    }
}

/// The memory of a share-partition of this group, without its batches.
pub(crate) fn stored_bytes(group: &str) -> usize {
    STORED_BYTES + group.len()
}

fn group_as_payer(key: &ShareKey) -> Payer {
    Payer::from(Arc::new(Principal {
        kind: "ShareGroup".to_owned(),
        ..Principal::user(&key.group)
    }))
}

/// The error for callers if the log refuses a record.
fn client_error(error: ErrorCode) -> ErrorCode {
    use ErrorCode as E;
    match error {
        E::NotCoordinator | E::NotLeaderOrFollower | E::KafkaStorageError => E::NotCoordinator,
        E::MessageTooLarge | E::RecordListTooLarge => E::UnknownServerError,
        _ => E::CoordinatorNotAvailable,
    }
}
