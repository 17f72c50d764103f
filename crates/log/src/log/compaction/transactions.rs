//! Decides which batches belong to aborted transactions, and which markers must stay (Kafka's
//! `CleanedTransactionMetadata`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::base::ProducerId;
use crate::base::defects::{Defect, has};
use crate::log::transactions::AbortedTxn;
use crate::protocol::records::{BatchHeader, BatchView, EndTxnMarker};

/// Follows the transactions of a log, batch by batch.
#[derive(Debug, Default)]
pub struct CleanedTransactions {
    /// The aborted transactions that begin after the current batch, in the order of their start.
    ahead: VecDeque<AbortedTxn>,
    /// The aborted transactions that have begun, but whose marker comes later. The flag is true if one of their batches
    /// was read.
    aborted: BTreeMap<ProducerId, (AbortedTxn, bool)>,
    /// The producers with a batch in any other transaction whose marker comes later.
    others: BTreeSet<ProducerId>,
    /// The aborted transactions with batches. Their markers stay.
    kept: Vec<AbortedTxn>,
}

impl CleanedTransactions {
    /// Takes the aborted transactions that end in the part to read.
    pub fn new(aborted: impl IntoIterator<Item = AbortedTxn>) -> CleanedTransactions {
        let mut ahead: Vec<AbortedTxn> = aborted.into_iter().collect();
        ahead.sort_unstable_by_key(|txn| txn.first_offset);
        CleanedTransactions {
            ahead: ahead.into(),
            ..CleanedTransactions::default()
        }
    }

    /// Handles the next batch. Returns true if it belongs to an aborted transaction, or is the marker of a transaction
    /// without batches.
    pub fn is_void(&mut self, batch: &BatchView<'_>) -> bool {
        let header = batch.header();
        self.reach(header);
        let producer = header.producer_id;
        if header.attributes.is_control() {
            return self.is_void_marker(batch);
        }
        if !header.attributes.is_transactional() {
            return false;
        }
        match self.aborted.get_mut(&producer) {
            Some((_, has_batches)) => {
                *has_batches = true;
                true
            }
            None => {
                self.others.insert(producer);
                false
            }
        }
    }

    /// Finds the aborted transaction that the batch is inside of. A transaction ends at its last offset even if its marker
    /// was not read: otherwise the producer's later, committed batches would be removed.
    fn reach(&mut self, batch: &BatchHeader) {
        let waits_for_markers = has(Defect::StaleAbortsCount) || has(Defect::OrphansCount);
        let has_ended =
            |txn: &AbortedTxn| txn.last_offset < batch.base_offset && !waits_for_markers;
        let last = batch.last_offset();
        while let Some(txn) = self.ahead.pop_front_if(|txn| txn.first_offset <= last) {
            let ongoing = self.aborted.entry(txn.producer_id).or_insert((txn, false));
            if has_ended(&ongoing.0) {
                *ongoing = (txn, false);
            }
        }
        let own = self.aborted.get(&batch.producer_id);
        if own.is_some_and(|(txn, _)| has_ended(txn)) {
            self.aborted.remove(&batch.producer_id);
        }
    }

    fn is_void_marker(&mut self, batch: &BatchView<'_>) -> bool {
        let producer = batch.header().producer_id;
        // An earlier compaction has removed the marker, and kept the batch because it is the last one of its producer.
        let Some(Ok(record)) = batch.records(batch.payload()).next() else {
            return true;
        };
        match EndTxnMarker::parse(&record) {
            Some(marker) if marker.committed => !self.others.remove(&producer),
            Some(_) => match self.aborted.remove(&producer) {
                Some((txn, true)) => {
                    self.kept.push(txn);
                    false
                }
                _ => true,
            },
            None => false,
        }
    }

    /// The aborted transactions whose markers were read since the last call, and which still have batches.
    pub fn take_kept(&mut self) -> Vec<AbortedTxn> {
        std::mem::take(&mut self.kept)
    }
}
