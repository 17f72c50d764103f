//! Appends that the coordinator has requested, and the steps that follow when they complete.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::classic::requests::Protocol;
use super::consumer::group::ConsumerGroup;
use super::groups::Group;
use super::modern::Key;
use super::offset_fetch::OffsetFetch;
use super::records::CommittedOffset;
use super::{Effects, Response};
use crate::base::{GenerationId, PartitionIndex, ProducerEpoch, ProducerId};
use crate::coordinator::{AppendId, CoordinatorRecord, Effect, ReplyToken};
use crate::protocol::ErrorCode;
use crate::quota::budget::Payer;

/// A change to the committed offsets that becomes visible when its record is durable.
#[derive(Debug)]
pub(super) struct OffsetChange {
    pub(super) group: Arc<str>,
    pub(super) topic: Arc<str>,
    pub(super) partition: PartitionIndex,
    /// The new offset. `None` removes it.
    pub(super) value: Option<CommittedOffset>,
    pub(super) payer: Payer,
}

/// The step that follows an append, besides its offset changes.
#[derive(Debug, Default)]
pub(super) enum Then {
    #[default]
    Nothing,
    /// Send this reply, or the error if the append failed.
    Reply(ReplyToken, Response),
    /// If the append failed, remove the group that it should have created.
    CreateGroup { group: Arc<str> },
    /// Send the assignments to the members.
    StoreAssignment {
        group: Arc<str>,
        assignments: BTreeMap<String, Bytes>,
    },
    /// Answer a static member that replaced another one, or remove it if the append failed.
    ReplaceStaticMember(Box<Replacement>),
}

/// A static member that replaced another one without a rebalance.
#[derive(Debug)]
pub(crate) struct Replacement {
    pub(super) group: Arc<str>,
    pub(super) generation: GenerationId,
    pub(super) token: ReplyToken,
    pub(super) old_id: Arc<str>,
    pub(super) new_id: Arc<str>,
    pub(super) old_leader: Option<Arc<str>>,
    pub(super) old_protocols: Vec<Protocol>,
    pub(super) old_rebalance_timeout_ms: i32,
    pub(super) old_session_timeout_ms: i32,
    pub(super) may_skip_assignment: bool,
}

#[derive(Debug, Default)]
pub(super) struct InFlight {
    pub(super) offsets: Vec<OffsetChange>,
    /// Groups that were already removed. They return if the append fails.
    pub(super) removed: Vec<Group>,
    /// The consumer group that has become a classic one. It returns if the append fails.
    pub(super) downgraded: Option<Box<ConsumerGroup>>,
    pub(super) then: Then,
    /// The records of a consumer group. They must be written again if the append fails.
    pub(super) of_group: Option<(Arc<str>, BTreeSet<Key>)>,
    /// The producer, if the append is part of its transaction.
    pub(super) producer: Option<ProducerId>,
    /// The result of the append, kept while an earlier one is in flight.
    result: Option<Result<(), ErrorCode>>,
}

impl InFlight {
    /// An append with this next step.
    pub(super) fn then(then: Then) -> InFlight {
        InFlight {
            then,
            ..InFlight::default()
        }
    }

    /// Takes the request that waits for this append.
    fn take_reply(&mut self) -> Option<ReplyToken> {
        let Then::Reply(token, _) = self.then else {
            return None;
        };
        self.then = Then::Nothing;
        Some(token)
    }
}

#[derive(Debug)]
struct Parked {
    /// The last append that was requested before.
    after: AppendId,
    token: ReplyToken,
    released: Released,
}

/// The place of a reply that may show changes of its group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Place {
    InFlight(AppendId),
    Parked(u64),
}

/// Work that continues when appends complete.
#[derive(Debug)]
pub(super) enum Released {
    Fetch(OffsetFetch),
    /// A reply with the state of this group.
    Reply(Arc<str>, Response),
}

/// A partition of a topic, by its name.
pub(super) type Named = (Arc<str>, PartitionIndex);

/// The changes in flight for one group.
#[derive(Debug, Default)]
struct Changes {
    /// The partitions whose offset changes, each with the number of changes.
    offsets: BTreeMap<Named, usize>,
    /// The number of appends that remove the group.
    removals: usize,
}

#[derive(Debug, Default)]
pub(super) struct Appends {
    next: u64,
    in_flight: BTreeMap<AppendId, InFlight>,
    /// The same changes by group, so that a lookup for one group does not search all appends.
    changes: BTreeMap<Arc<str>, Changes>,
    /// In the order in which their appends end.
    parked: BTreeMap<u64, Parked>,
    next_parked: u64,
    /// The replies that fail with an append of their group.
    behind: BTreeSet<(Arc<str>, Place)>,
}

impl Appends {
    /// Requests an append.
    pub(super) fn push(
        &mut self,
        records: Vec<CoordinatorRecord>,
        in_flight: InFlight,
        out: &mut Effects,
    ) -> AppendId {
        let append_id = self.open(&records, in_flight);
        out.push(Effect::Append { append_id, records });
        append_id
    }

    /// Requests an append that is part of a producer's transaction.
    pub(super) fn push_for(
        &mut self,
        producer: (ProducerId, ProducerEpoch),
        records: Vec<CoordinatorRecord>,
        in_flight: InFlight,
        out: &mut Effects,
    ) -> AppendId {
        let append_id = self.open(&records, in_flight);
        out.push(Effect::AppendInTransaction {
            append_id,
            producer,
            records,
        });
        append_id
    }

    fn open(&mut self, records: &[CoordinatorRecord], in_flight: InFlight) -> AppendId {
        debug_assert!(!records.is_empty());
        let append_id = self.number();
        self.count(&in_flight);
        if let Some((group, _)) = &in_flight.of_group {
            let place = Place::InFlight(append_id);
            self.behind.insert((Arc::clone(group), place));
        }
        self.in_flight.insert(append_id, in_flight);
        append_id
    }

    /// The next number. The records of a load have numbers, too, so that their order is known.
    pub(super) fn number(&mut self) -> AppendId {
        let append_id = AppendId(self.next);
        self.next += 1;
        append_id
    }

    /// Delays a reply until an append completes that had no next step.
    pub(super) fn reply_after(
        &mut self,
        append_id: AppendId,
        token: ReplyToken,
        response: Response,
    ) {
        if let Some(in_flight) = self.in_flight.get_mut(&append_id) {
            debug_assert!(matches!(in_flight.then, Then::Nothing));
            in_flight.then = Then::Reply(token, response);
        }
    }

    pub(super) fn report(&mut self, append_id: AppendId, result: Result<(), ErrorCode>) {
        if let Some(in_flight) = self.in_flight.get_mut(&append_id) {
            in_flight.result = Some(result);
        }
    }

    /// The oldest append, once it has been reported.
    pub(super) fn pop_reported(&mut self) -> Option<(AppendId, InFlight, Result<(), ErrorCode>)> {
        let oldest = self.in_flight.first_entry()?;
        let result = oldest.get().result?;
        let (append_id, in_flight) = oldest.remove_entry();
        self.discount(&in_flight);
        if let Some((group, _)) = &in_flight.of_group {
            let place = Place::InFlight(append_id);
            self.behind.remove(&(Arc::clone(group), place));
        }
        Some((append_id, in_flight, result))
    }

    fn count(&mut self, in_flight: &InFlight) {
        for change in &in_flight.offsets {
            let changes = self.changes.entry(Arc::clone(&change.group)).or_default();
            let partition = (Arc::clone(&change.topic), change.partition);
            *changes.offsets.entry(partition).or_default() += 1;
        }
        for group in &in_flight.removed {
            let changes = self.changes.entry(Arc::clone(group.id())).or_default();
            changes.removals += 1;
        }
    }

    fn discount(&mut self, in_flight: &InFlight) {
        let of_offsets = in_flight.offsets.iter().map(|change| {
            let partition = (Arc::clone(&change.topic), change.partition);
            (&change.group, Some(partition))
        });
        let of_groups = in_flight.removed.iter().map(|group| (group.id(), None));
        for (group, partition) in of_offsets.chain(of_groups) {
            let Some(changes) = self.changes.get_mut(group) else {
                continue;
            };
            match partition {
                None => changes.removals -= 1,
                Some(partition) => match changes.offsets.get_mut(&partition) {
                    Some(count) if *count > 1 => *count -= 1,
                    _ => drop(changes.offsets.remove(&partition)),
                },
            }
            if changes.removals == 0 && changes.offsets.is_empty() {
                self.changes.remove(group);
            }
        }
    }

    /// Delays a fetch until the appends in flight have completed. Returns the fetch if none are in flight.
    pub(super) fn park_fetch(
        &mut self,
        token: ReplyToken,
        request: OffsetFetch,
    ) -> Option<OffsetFetch> {
        let Some((&after, _)) = self.in_flight.last_key_value() else {
            return Some(request);
        };
        self.park(after, token, Released::Fetch(request));
        None
    }

    fn park(&mut self, after: AppendId, token: ReplyToken, released: Released) {
        let number = self.next_parked;
        self.next_parked += 1;
        if let Released::Reply(group, _) = &released {
            self.behind
                .insert((Arc::clone(group), Place::Parked(number)));
        }
        self.parked.insert(
            number,
            Parked {
                after,
                token,
                released,
            },
        );
    }

    /// Sends a reply when this append of the group has completed, or at once.
    pub(super) fn reply_behind(
        &mut self,
        group: Arc<str>,
        append: Option<AppendId>,
        token: ReplyToken,
        response: Response,
        out: &mut Effects,
    ) {
        let is_in_flight = append.is_some_and(|append| self.in_flight.contains_key(&append));
        match self.in_flight.last_key_value() {
            // All that wait are in the order of their appends, so this waits for the last one.
            Some((&after, _)) if is_in_flight => {
                self.park(after, token, Released::Reply(group, response));
            }
            _ => out.push(Effect::reply(token, response)),
        }
    }

    /// An append of this group has failed. Refuses the replies that wait behind it, because they may show its changes.
    pub(super) fn fail_behind(&mut self, group: &Arc<str>, error: ErrorCode, out: &mut Effects) {
        let at = |place| (Arc::clone(group), place);
        let all = at(Place::InFlight(AppendId(0)))..=at(Place::Parked(u64::MAX));
        for (_, place) in self.behind.extract_if(all, |_| true) {
            let token = match place {
                Place::InFlight(id) => self.in_flight.get_mut(&id).and_then(InFlight::take_reply),
                Place::Parked(number) => self.parked.remove(&number).map(|parked| parked.token),
            };
            out.extend(token.map(|token| Effect::refuse(token, error)));
        }
    }

    /// The next one that no longer has to wait.
    pub(super) fn next_released(&mut self) -> Option<(ReplyToken, Released)> {
        let oldest = self.in_flight.keys().next().copied();
        let first = self.parked.first_entry()?;
        if oldest.is_some_and(|oldest| oldest <= first.get().after) {
            return None;
        }
        let (number, parked) = first.remove_entry();
        if let Released::Reply(group, _) = &parked.released {
            self.behind
                .remove(&(Arc::clone(group), Place::Parked(number)));
        }
        Some((parked.token, parked.released))
    }

    /// The partitions of a group for which a change of the offset is in flight.
    pub(super) fn offsets_in_flight(&self, group: &str) -> impl Iterator<Item = &Named> {
        let changes = self.changes.get(group).into_iter();
        changes.flat_map(|changes| changes.offsets.keys())
    }

    /// True if a change of this offset is in flight.
    pub(super) fn is_changing(&self, group: &str, partition: &Named) -> bool {
        let changes = self.changes.get(group);
        changes.is_some_and(|changes| changes.offsets.contains_key(partition))
    }

    /// True if the removal of this group is in flight.
    pub(super) fn is_removing(&self, group: &str) -> bool {
        let changes = self.changes.get(group);
        changes.is_some_and(|changes| changes.removals > 0)
    }

    /// Drops everything, and answers all waiting requests with the error.
    pub(super) fn fail_all(&mut self, error: ErrorCode, out: &mut Effects) {
        self.changes.clear();
        self.behind.clear();
        for in_flight in std::mem::take(&mut self.in_flight).into_values() {
            if let Then::Reply(token, _) = in_flight.then {
                out.push(Effect::refuse(token, error));
            }
        }
        for parked in std::mem::take(&mut self.parked).into_values() {
            out.push(Effect::refuse(parked.token, error));
        }
    }
}

/// The error for clients if the log refuses a coordinator's records (Kafka's `CoordinatorOperationExceptionHelper`).
pub(super) fn client_error(error: ErrorCode) -> ErrorCode {
    use ErrorCode as E;
    match error {
        E::UnknownTopicOrPartition
        | E::NotEnoughReplicas
        | E::NotEnoughReplicasAfterAppend
        | E::RequestTimedOut => E::CoordinatorNotAvailable,
        E::NotLeaderOrFollower | E::KafkaStorageError => E::NotCoordinator,
        E::MessageTooLarge | E::RecordListTooLarge | E::InvalidFetchSize => E::UnknownServerError,
        other => other,
    }
}
