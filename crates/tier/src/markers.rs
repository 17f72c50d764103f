//! Finds aborts in the batches themselves, to check a transaction index that has no checksum.

use std::collections::BTreeMap;

use crate::base::{Offset, ProducerId};
use crate::log::BatchInfo;
use crate::log::transactions::{AbortedTxn, end_of_transaction};
use crate::protocol::records::BatchView;

/// An abort marker, and the first batch of its transaction that was seen. The transaction may have begun earlier.
#[derive(Clone, Copy, Debug)]
pub struct SeenAbort {
    producer: ProducerId,
    pub first: Offset,
    pub marker: Offset,
}

impl SeenAbort {
    /// True if an entry of `aborted`, which is in the order of the markers, covers these records.
    pub fn is_in(&self, aborted: &[AbortedTxn]) -> bool {
        let at = aborted.binary_search_by_key(&self.marker, |it| it.last_offset);
        let entry = at.map(|at| &aborted[at]);
        entry.is_ok_and(|it| it.producer_id == self.producer && it.first_offset <= self.first)
    }
}

/// The first batch of each transaction, until its marker.
#[derive(Default)]
pub struct OpenTransactions(BTreeMap<ProducerId, Offset>);

impl OpenTransactions {
    /// Takes the next batch, which may abort earlier ones.
    pub fn note(&mut self, batch: &BatchView<'_>) -> Option<SeenAbort> {
        let header = batch.header();
        let producer = header.producer_id;
        if !header.attributes.is_control() {
            if header.attributes.is_transactional() && header.record_count > 0 {
                self.0.entry(producer).or_insert(header.base_offset);
            }
            return None;
        }
        let first = self.0.remove(&producer)?;
        let marker = end_of_transaction(&BatchInfo::from(header), batch.bytes())?;
        (!marker.committed).then_some(SeenAbort {
            producer,
            first,
            marker: header.base_offset,
        })
    }
}
