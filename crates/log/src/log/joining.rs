//! Verifies that a partition belongs to a producer's transaction (KIP-890).
//!
//! A producer first gets a ticket, then its coordinator is asked, and then the ticket is confirmed. A marker in between
//! invalidates the ticket. Otherwise a late batch could begin a transaction that nobody ends.

use std::collections::BTreeMap;

use super::batch::{BatchInfo, is_later_sequence};
use crate::base::{Offset, ProducerEpoch, ProducerId};
use crate::limits::PRODUCERS_MAX;

/// A producer with the first batch of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct JoiningProducer {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
    /// The first sequence number of the batch.
    pub sequence: i32,
    /// True if each transaction has an epoch of its own. Then the marker of the transaction before has this epoch, and may
    /// still arrive.
    pub is_only_epoch: bool,
}

/// The end of the log at the producer's first attempt. So tickets from before and after a marker differ.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ticket(pub(super) Offset);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Entry {
    ticket: Ticket,
    is_confirmed: bool,
    is_only_epoch: bool,
    /// The earliest sequence number that the producer has tried.
    first_sequence: i32,
    /// The number of entries before this one.
    rank: usize,
}

impl Entry {
    fn is_after_first(&self, sequence: i32) -> bool {
        if self.is_only_epoch {
            return sequence > 0;
        }
        is_later_sequence(sequence, self.first_sequence)
    }
}

/// Each epoch has its own entry, so that a fenced producer cannot disturb its successor.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Joining(BTreeMap<(ProducerId, ProducerEpoch), Entry>);

impl Joining {
    pub(super) fn begin(&mut self, producer: JoiningProducer, fresh: Ticket) -> Ticket {
        // The newer half stays, so that a flood does not fail the transactions that wait for their coordinators now.
        while self.0.len() >= PRODUCERS_MAX {
            self.0.retain(|_, it| it.rank >= PRODUCERS_MAX / 2);
            (self.0.values_mut()).for_each(|it| it.rank -= PRODUCERS_MAX / 2);
        }
        let (sequence, rank) = (producer.sequence.max(0), self.0.len());
        let entry = self.0.entry((producer.id, producer.epoch));
        let entry = entry.or_insert(Entry {
            ticket: fresh,
            is_confirmed: false,
            is_only_epoch: producer.is_only_epoch,
            // A new epoch begins at 0.
            first_sequence: if producer.is_only_epoch { 0 } else { sequence },
            rank,
        });
        if !entry.is_after_first(sequence) {
            entry.first_sequence = sequence;
        }
        entry.ticket
    }

    pub(super) fn confirm(&mut self, producer: JoiningProducer, ticket: Ticket) {
        if let Some(entry) = self.0.get_mut(&(producer.id, producer.epoch)) {
            entry.is_confirmed |= entry.ticket == ticket;
        }
    }

    pub(super) fn is_confirmed(&self, batch: &BatchInfo) -> bool {
        self.of(batch).is_some_and(|entry| entry.is_confirmed)
    }

    /// True if the producer has an earlier batch, which was refused and will come again.
    pub(super) fn overtakes(&self, batch: &BatchInfo) -> bool {
        self.of(batch)
            .is_some_and(|it| it.is_after_first(batch.base_sequence))
    }

    /// The batch has begun its transaction.
    pub(super) fn finish(&mut self, batch: &BatchInfo) {
        self.0.remove(&(batch.producer_id, batch.producer_epoch));
    }

    /// Cancels the tickets for the transactions that a marker ends.
    pub(super) fn cancel(&mut self, marker: &BatchInfo) {
        let (id, epoch) = (marker.producer_id, marker.producer_epoch);
        let up_to_marker = (id, ProducerEpoch(i16::MIN))..=(id, epoch);
        let ended = self
            .0
            .extract_if(up_to_marker, |key, it| key.1 < epoch || !it.is_only_epoch);
        ended.for_each(drop);
    }

    fn of(&self, batch: &BatchInfo) -> Option<&Entry> {
        self.0.get(&(batch.producer_id, batch.producer_epoch))
    }
}
