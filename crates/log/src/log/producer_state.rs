//! The state of idempotent producers, to detect duplicate batches (Kafka's `ProducerStateManager`).

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;

use super::batch::{BatchInfo, is_later_sequence};
use super::crowding::{Writer, WriterCounts};
use super::joining::Joining;
use super::transactions::AbortedTxn;
use crate::base::defects::{Defect, has};
use crate::base::{Offset, ProducerEpoch, ProducerId, TimestampMs};
use crate::limits::PARTITION_PRODUCERS_MAX;
use crate::protocol::ErrorCode;
use crate::protocol::records::{
    EndTxnMarker, NO_SEQUENCE, NO_TIMESTAMP, decrement_sequence, increment_sequence,
};

/// The batches that are remembered for each producer to detect duplicates. A producer may have this number of batches
/// in flight.
pub(super) const BATCHES_REMEMBERED: usize = 5;

pub(super) const NO_EPOCH: ProducerEpoch = ProducerEpoch(-1);

/// A stored batch that the producer's state remembers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StoredBatch {
    pub last_sequence: i32,
    pub last_offset: Offset,
    /// The last offset minus the first.
    pub offset_delta: i32,
    pub timestamp: TimestampMs,
}

impl StoredBatch {
    /// The first record's sequence number.
    pub fn first_sequence(&self) -> i32 {
        decrement_sequence(self.last_sequence, self.offset_delta)
    }

    /// The first record's offset.
    pub fn first_offset(&self) -> Offset {
        self.last_offset.plus(-i64::from(self.offset_delta))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerEntry {
    /// The epoch of its latest batch.
    pub epoch: ProducerEpoch,
    /// The epoch of the coordinator that last ended a transaction of this producer, or -1.
    pub coordinator_epoch: i32,
    /// The time of its latest batch.
    pub last_timestamp: TimestampMs,
    /// The start of its open transaction.
    pub txn_first_offset: Option<Offset>,
    batches: [Option<StoredBatch>; BATCHES_REMEMBERED],
    writer: Writer,
}

impl ProducerEntry {
    /// A producer without known batches.
    pub fn empty(epoch: ProducerEpoch, last_timestamp: TimestampMs) -> Self {
        ProducerEntry {
            epoch,
            coordinator_epoch: -1,
            last_timestamp,
            txn_first_offset: None,
            batches: [None; BATCHES_REMEMBERED],
            writer: Writer::UNKNOWN,
        }
    }

    /// The remembered batches, oldest first; all are of the current epoch.
    pub fn batches(&self) -> impl Iterator<Item = &StoredBatch> {
        self.batches.iter().flatten()
    }

    pub fn last_batch(&self) -> Option<&StoredBatch> {
        self.batches().last()
    }

    /// Adds a batch. The first batch of another epoch removes the earlier ones.
    pub fn add(&mut self, epoch: ProducerEpoch, batch: StoredBatch) {
        self.begin_epoch(epoch);
        let free = self.batches.iter().position(Option::is_none);
        let at = free.unwrap_or_else(|| {
            self.batches.rotate_left(1);
            BATCHES_REMEMBERED - 1
        });
        self.batches[at] = Some(batch);
        self.last_timestamp = batch.timestamp;
    }

    /// Ends its transaction, and returns the start of it.
    fn end_transaction(&mut self, marker: &BatchInfo, coordinator_epoch: i32) -> Option<Offset> {
        self.begin_epoch(marker.producer_epoch);
        self.coordinator_epoch = coordinator_epoch;
        self.last_timestamp = marker.max_timestamp;
        self.txn_first_offset.take()
    }

    fn has_batch_from(&self, offset: Offset) -> bool {
        self.last_batch().is_some_and(|it| it.last_offset >= offset)
    }

    fn begin_epoch(&mut self, epoch: ProducerEpoch) {
        if epoch != self.epoch {
            self.batches = [None; BATCHES_REMEMBERED];
            self.epoch = epoch;
        }
    }

    /// The remembered batch that `batch` repeats.
    pub(super) fn find_duplicate(&self, batch: &BatchInfo) -> Option<StoredBatch> {
        // Batches of coordinators have no sequence numbers.
        if batch.base_sequence == NO_SEQUENCE || batch.producer_epoch != self.epoch {
            return None;
        }
        let (first, last) = (batch.base_sequence, batch.last_sequence());
        self.batches()
            .find(|b| b.first_sequence() == first && b.last_sequence == last)
            .copied()
    }
}

/// The reasons why a producer may not append a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ProducerError {
    /// A producer with the same id has a newer epoch.
    #[error("producer {producer_id} has epoch {epoch}, below the last seen epoch {current}")]
    Fenced {
        producer_id: ProducerId,
        epoch: ProducerEpoch,
        current: ProducerEpoch,
    },
    /// An earlier batch is missing, or the batch repeats one that is no longer remembered.
    #[error(
        "out of order sequence number for producer {producer_id}: {sequence} (incoming seq. number), {last_sequence} (current end sequence number)"
    )]
    OutOfOrder {
        producer_id: ProducerId,
        sequence: i32,
        last_sequence: i32,
    },
    /// The first batch of a new epoch does not begin at 0.
    #[error(
        "producer {producer_id} begins epoch {epoch} with sequence {sequence}, not 0; its current epoch is {current}"
    )]
    NewEpochNotAtZero {
        producer_id: ProducerId,
        epoch: ProducerEpoch,
        sequence: i32,
        current: ProducerEpoch,
    },
    /// A newer coordinator has ended a transaction of the producer.
    #[error(
        "a coordinator with epoch {epoch}, below {current}, ends a transaction of producer {producer_id}"
    )]
    OldCoordinator {
        producer_id: ProducerId,
        epoch: i32,
        current: i32,
    },
}

impl ProducerError {
    pub fn code(&self) -> ErrorCode {
        match self {
            ProducerError::Fenced { .. } => ErrorCode::InvalidProducerEpoch,
            ProducerError::OldCoordinator { .. } => ErrorCode::TransactionCoordinatorFenced,
            ProducerError::OutOfOrder { .. } | ProducerError::NewEpochNotAtZero { .. } => {
                ErrorCode::OutOfOrderSequenceNumber
            }
        }
    }
}

/// The bounds of the producers that were evicted although they may still retry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Evicted {
    pub lowest_id: ProducerId,
    pub highest_id: ProducerId,
    pub last_timestamp: TimestampMs,
    pub last_offset: Offset,
}

impl Evicted {
    fn merge(self, other: Evicted) -> Evicted {
        Evicted {
            lowest_id: self.lowest_id.min(other.lowest_id),
            highest_id: self.highest_id.max(other.highest_id),
            last_timestamp: self.last_timestamp.max(other.last_timestamp),
            last_offset: self.last_offset.max(other.last_offset),
        }
    }
}

/// The producers of one partition.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Producers {
    /// The entries are boxed, because ascending ids leave half of each node of the tree empty.
    entries: BTreeMap<ProducerId, Box<ProducerEntry>>,
    /// Producers that may begin a transaction with their next batch (Kafka's `VerificationStateEntry`).
    pub(super) joining: Joining,
    /// The open transactions by their first offsets, because each marker asks for the oldest one.
    open: BTreeSet<(Offset, ProducerId)>,
    writers: WriterCounts,
    pub(super) evicted: Option<Evicted>,
}

impl Producers {
    /// All producers with their states, by id.
    pub fn iter(&self) -> impl Iterator<Item = (ProducerId, &ProducerEntry)> {
        self.entries.iter().map(|(&id, entry)| (id, &**entry))
    }

    pub fn get(&self, id: ProducerId) -> Option<&ProducerEntry> {
        self.entries.get(&id).map(Box::as_ref)
    }

    /// The number of known producers.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// True if no producer is known.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The principals of the producers that this replica has admitted as the leader.
    pub fn writers(&self) -> &WriterCounts {
        &self.writers
    }

    /// The stored batch that `batch` repeats, if it is one of the last batches of its producer.
    pub fn find_duplicate(&self, batch: &BatchInfo) -> Option<StoredBatch> {
        if !batch.has_producer() {
            return None;
        }
        self.get(batch.producer_id)?.find_duplicate(batch)
    }

    /// Checks the producer's epoch (`ProducerAppendInfo.checkProducerEpoch`).
    pub fn check_epoch(&self, batch: &BatchInfo) -> Result<(), ProducerError> {
        not_fenced(batch, self.get(batch.producer_id))
    }

    /// The epoch of the producer's open transaction.
    pub(super) fn open_epoch(&self, id: ProducerId) -> Option<ProducerEpoch> {
        if self.open.is_empty() {
            return None; // Most logs have no transactions.
        }
        let entry = self.get(id)?;
        entry.txn_first_offset.map(|_| entry.epoch)
    }

    /// True if a transactional batch belongs to a transaction, and any other batch to none.
    pub(super) fn fits_transaction(&self, batch: &BatchInfo) -> bool {
        let open = self.open_epoch(batch.producer_id);
        match batch.transactional {
            true => open == Some(batch.producer_epoch) || self.joining.is_confirmed(batch),
            false => open.is_none(),
        }
    }

    /// Checks a batch that repeats no stored one. Returns true if its producer is known.
    pub(super) fn check(&self, batch: &BatchInfo) -> Result<bool, ProducerError> {
        let entry = self.get(batch.producer_id);
        self.check_sequence(batch, entry)?;
        Ok(entry.is_some())
    }

    /// True if sequence numbers are missing before the batch, and its producer has no batch from `since` on.
    pub(crate) fn leaves_first_gap(&self, batch: &BatchInfo, since: Offset) -> bool {
        let entry = self.get(batch.producer_id);
        let current = entry.filter(|it| it.epoch == batch.producer_epoch);
        let is_gap = match current.and_then(ProducerEntry::last_batch) {
            Some(last) => is_later_sequence(
                batch.base_sequence,
                increment_sequence(last.last_sequence, 1),
            ),
            None => batch.base_sequence > 0,
        };
        is_gap && entry.is_none_or(|it| !it.has_batch_from(since))
    }

    /// True if the batch of an unknown producer may be a retry of a stored one. A retry has the timestamps of the original.
    pub(crate) fn may_repeat_evicted(&self, batch: &BatchInfo) -> bool {
        self.evicted.is_some_and(|it| {
            (it.lowest_id..=it.highest_id).contains(&batch.producer_id)
                && batch.base_timestamp <= it.last_timestamp
                && batch.base_sequence != NO_SEQUENCE
                && !has(Defect::EvictedProducersRepeat)
        })
    }

    /// Checks that the batch is the next one of its producer (`ProducerAppendInfo.maybeValidateDataBatch`). An unknown
    /// producer may begin with any sequence number, since its earlier batches may have been deleted.
    fn check_sequence(
        &self,
        batch: &BatchInfo,
        entry: Option<&ProducerEntry>,
    ) -> Result<(), ProducerError> {
        not_fenced(batch, entry)?;
        let (producer_id, sequence) = (batch.producer_id, batch.base_sequence);
        let out_of_order = |last_sequence| ProducerError::OutOfOrder {
            producer_id,
            sequence,
            last_sequence,
        };
        let Some(entry) = entry else {
            return match self.joining.overtakes(batch) {
                true => Err(out_of_order(NO_SEQUENCE)),
                false => Ok(()),
            };
        };
        if sequence == NO_SEQUENCE {
            return Ok(()); // A coordinator has written it.
        }
        if batch.producer_epoch != entry.epoch {
            if sequence == 0 || entry.epoch == NO_EPOCH {
                return Ok(());
            }
            return Err(ProducerError::NewEpochNotAtZero {
                producer_id,
                epoch: batch.producer_epoch,
                sequence,
                current: entry.epoch,
            });
        }
        let last_sequence = entry.last_batch().map_or(NO_SEQUENCE, |b| b.last_sequence);
        if entry.epoch == NO_EPOCH || follows(last_sequence, sequence) {
            return Ok(());
        }
        Err(out_of_order(last_sequence))
    }

    /// Checks that a marker may end the producer's transaction. With `needs_new_epoch`, its epoch must be newer than that of
    /// the transaction, so that a late marker cannot end the next one (KIP-1228).
    pub(super) fn check_marker(
        &self,
        batch: &BatchInfo,
        marker: EndTxnMarker,
        needs_new_epoch: bool,
    ) -> Result<(), ProducerError> {
        let entry = self.get(batch.producer_id);
        not_fenced(batch, entry)?;
        let Some(entry) = entry else {
            return Ok(());
        };
        // No epoch is newer than the largest one.
        if needs_new_epoch && entry.epoch.get() < i16::MAX && batch.producer_epoch == entry.epoch {
            return Err(ProducerError::Fenced {
                producer_id: batch.producer_id,
                epoch: batch.producer_epoch,
                current: entry.epoch,
            });
        }
        match marker.coordinator_epoch < entry.coordinator_epoch {
            true => Err(ProducerError::OldCoordinator {
                producer_id: batch.producer_id,
                epoch: marker.coordinator_epoch,
                current: entry.coordinator_epoch,
            }),
            false => Ok(()),
        }
    }

    /// True if the log has this marker already. With an epoch for each transaction, the producer's epoch says so.
    pub fn has_marker(&self, marker: &BatchInfo) -> bool {
        let entry = self.get(marker.producer_id);
        entry.is_some_and(|it| it.epoch == marker.producer_epoch && it.txn_first_offset.is_none())
    }

    /// Remembers a batch that was appended at `base_offset`.
    pub(super) fn record(&mut self, batch: &BatchInfo, base_offset: Offset) {
        if !batch.has_producer() || batch.control {
            return;
        }
        let stored = StoredBatch {
            last_sequence: batch.last_sequence(),
            last_offset: base_offset.plus(i64::from(batch.last_offset_delta)),
            offset_delta: batch.last_offset_delta,
            timestamp: batch.max_timestamp,
        };
        let entry = self.entry(batch.producer_id);
        entry.add(batch.producer_epoch, stored);
        if batch.transactional && entry.txn_first_offset.is_none() {
            entry.txn_first_offset = Some(base_offset);
            self.open.insert((base_offset, batch.producer_id));
            self.joining.finish(batch);
        }
    }

    /// Handles the marker at `offset`, which ends a transaction. Returns the transaction if it was aborted.
    pub fn end_transaction(
        &mut self,
        batch: &BatchInfo,
        offset: Offset,
        marker: EndTxnMarker,
    ) -> Option<AbortedTxn> {
        if !batch.has_producer() {
            return None;
        }
        self.joining.cancel(batch);
        let entry = self.entry(batch.producer_id);
        let first_offset = entry.end_transaction(batch, marker.coordinator_epoch)?;
        self.open.remove(&(first_offset, batch.producer_id));
        let next_open = self.first_open_transaction();
        (!marker.committed).then_some(AbortedTxn {
            producer_id: batch.producer_id,
            first_offset,
            last_offset: offset,
            last_stable_offset: next_open.unwrap_or(offset.next()),
        })
    }

    /// The start of the oldest open transaction.
    pub fn first_open_transaction(&self) -> Option<Offset> {
        self.open.first().map(|(first_offset, _)| *first_offset)
    }

    /// The open transactions, oldest first, each with its start and its producer.
    pub(crate) fn open_transactions(&self) -> impl Iterator<Item = (Offset, ProducerId)> {
        self.open.iter().copied()
    }

    /// Remembers a batch from the log without checking it. Recovery does this for every batch after the last snapshot.
    pub fn replay(&mut self, batch: &BatchInfo, base_offset: Offset) {
        let older = |entry: &ProducerEntry| batch.producer_epoch < entry.epoch;
        if batch.last_offset_delta < 0 || self.get(batch.producer_id).is_some_and(older) {
            return;
        }
        if batch.control && batch.record_count == 0 && batch.has_producer() {
            // Compaction has kept this marker without its record, because its epoch fences the producer.
            let entry = self.entry(batch.producer_id);
            entry.begin_epoch(batch.producer_epoch);
            entry.last_timestamp = batch.max_timestamp;
        }
        self.record(batch, base_offset);
    }

    /// Adds an entry from a snapshot. If it continues the producer's last entry, its batch is added to that one.
    /// Otherwise it replaces that entry.
    pub(super) fn insert(&mut self, id: ProducerId, mut entry: ProducerEntry) {
        let known = self.entry(id);
        if let (Some(last), Some(&next)) = (known.last_batch(), entry.last_batch())
            && known.epoch == entry.epoch
            && last.last_offset < next.first_offset()
        {
            entry.batches = known.batches;
            entry.add(entry.epoch, next);
        }
        let before = std::mem::replace(known, entry).txn_first_offset;
        if let Some(first_offset) = before {
            self.open.remove(&(first_offset, id));
        }
        let open = entry
            .txn_first_offset
            .map(|first_offset| (first_offset, id));
        self.open.extend(open);
    }

    fn entry(&mut self, id: ProducerId) -> &mut ProducerEntry {
        if self.entries.len() > PARTITION_PRODUCERS_MAX {
            self.keep_at_most(PARTITION_PRODUCERS_MAX);
        }
        match self.entries.entry(id) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(free) => {
                free.insert(Box::new(ProducerEntry::empty(NO_EPOCH, NO_TIMESTAMP)))
            }
        }
    }

    /// Notes whose new producer this is.
    pub(crate) fn count_for(&mut self, id: ProducerId, writer: Writer) {
        if let Some(entry) = self.entries.get_mut(&id) {
            self.writers.remove(entry.writer, 1);
            self.writers.add(writer, 1);
            entry.writer = writer;
        }
    }

    /// Evicts the longest idle producers if there are too many, and a sixteenth more, so that the search is rare. This is the last
    /// resort for batches that cannot be rejected. Until the evicted producers are idle, a batch that may repeat one of theirs is
    /// rejected instead of stored twice.
    ///
    /// Offsets say who is idle, because clients choose their timestamps. Producers whose marker has begun a new epoch go first:
    /// they have no batch to repeat.
    pub fn keep_at_most(&mut self, max: usize) {
        if self.entries.len() <= max.max(self.open.len() + self.open.len() / 16) {
            return;
        }
        let (count, may_go) = (self.entries.len() - (max - max / 16), self.may_go());
        let candidates = self.iter().filter(|(id, entry)| may_go(*id, entry));
        let last_offset = |entry: &ProducerEntry| entry.last_batch().map(|it| it.last_offset);
        let mut oldest = Vec::from_iter(candidates.map(|(id, entry)| (last_offset(entry), id)));
        // A partition may have millions, so they are not sorted.
        if count < oldest.len() {
            oldest.select_nth_unstable(count);
            oldest.truncate(count);
        }
        for (_, id) in oldest {
            let Some(entry) = self.entries.remove(&id) else {
                continue;
            };
            self.writers.remove(entry.writer, 1);
            self.note_evicted(id, &entry);
        }
    }

    pub(super) fn note_evicted(&mut self, id: ProducerId, entry: &ProducerEntry) {
        let batches = entry.batches().map(|it| Evicted {
            lowest_id: id,
            highest_id: id,
            last_timestamp: it.timestamp,
            last_offset: it.last_offset,
        });
        self.evicted = batches.chain(self.evicted).reduce(Evicted::merge);
    }

    /// The producers without a batch from this offset on will not retry any more.
    pub(crate) fn expire_evicted(&mut self, idle_below: Offset) {
        self.evicted.take_if(|it| it.last_offset < idle_below);
    }

    /// Forgets the producers whose latest batch is `expiration_ms` old and below `idle_below`, unless they have an open transaction.
    pub(super) fn expire(&mut self, now: TimestampMs, expiration_ms: i64, idle_below: Offset) {
        self.retain(|_, it| {
            it.txn_first_offset.is_some()
                || now.0.saturating_sub(it.last_timestamp.0) < expiration_ms
                || it.has_batch_from(idle_below)
        });
    }

    /// Forgets the producers without a batch from `offset` on. The coordinator still fences the older instances of transactional ones.
    pub(super) fn forget_below(&mut self, offset: Offset) {
        let may_go = self.may_go();
        self.retain(|id, it| it.has_batch_from(offset) || !may_go(id, it));
    }

    /// Selects the producers that may be forgotten early. The marker of an open transaction needs its start. And one producer with a
    /// marker stays, or [`reach`](Self::reach) would not know that a truncation can reopen a transaction.
    fn may_go(&self) -> impl Fn(ProducerId, &ProducerEntry) -> bool + use<> {
        let marked = self.iter().filter(|(_, it)| it.coordinator_epoch >= 0);
        let witness = marked.max_by_key(|(_, it)| it.last_timestamp);
        let witness = witness.map(|(id, _)| id);
        move |id, entry| entry.txn_first_offset.is_none() && Some(id) != witness
    }

    fn retain(&mut self, stays: impl Fn(ProducerId, &ProducerEntry) -> bool) {
        for (_, gone) in self.entries.extract_if(.., |id, it| !stays(*id, it)) {
            self.writers.remove(gone.writer, 1);
        }
    }

    /// True if a remembered batch, or the marker of a transaction, may be at or after `offset`.
    pub(super) fn reach(&self, offset: Offset) -> bool {
        let mut all = self.entries.values();
        all.any(|it| it.coordinator_epoch >= 0 || it.has_batch_from(offset))
    }

    pub(super) fn invariants(&self) {
        let open = self
            .iter()
            .filter_map(|(id, it)| Some((it.txn_first_offset?, id)));
        assert_eq!(self.open, open.collect::<BTreeSet<_>>());
        let mut writers = WriterCounts::default();
        for entry in self.entries.values() {
            writers.add(entry.writer, 1);
            let ascending = |a: &&StoredBatch, b: &&StoredBatch| a.last_offset < b.last_offset;
            assert!(entry.batches().is_sorted_by(ascending), "{entry:?}");
        }
        assert_eq!(self.writers, writers);
    }
}

/// Checks that the batch's epoch is not below the producer's last known epoch.
fn not_fenced(batch: &BatchInfo, entry: Option<&ProducerEntry>) -> Result<(), ProducerError> {
    let current = entry.map_or(NO_EPOCH, |e| e.epoch);
    if batch.producer_epoch < current {
        return Err(ProducerError::Fenced {
            producer_id: batch.producer_id,
            epoch: batch.producer_epoch,
            current,
        });
    }
    Ok(())
}

/// True if `next` comes right after `last`. After `i32::MAX` comes 0.
fn follows(last: i32, next: i32) -> bool {
    i64::from(next) == i64::from(last) + 1 || (next == 0 && last == i32::MAX)
}
