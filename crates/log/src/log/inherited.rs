//! The last batches that producers had sent to the former leader.
//!
//! A producer has at most five requests in flight for each connection, not for each partition. While the former leader hangs,
//! Java's producer sends new batches to the next one, and its retries come after any number of those.

use std::collections::BTreeMap;

use super::{BatchInfo, Log, ProducerEntry, Producers, StoredBatch};
use crate::base::{Offset, ProducerId};

/// Sequence numbers repeat after 2^31 records. A batch that far back could be mistaken for a new one.
const DISTANCE_MAX: i64 = 1 << 30;

/// The state of producers at the election, for those that have written since.
#[derive(Clone, Debug, Default)]
pub(super) struct Inherited {
    /// The log's end at the election, if one took place.
    below: Option<Offset>,
    entries: BTreeMap<ProducerId, Box<ProducerEntry>>,
}

impl Log {
    /// This replica is elected. The batches that it remembers now stay known for as long as it leads.
    pub fn inherit_producers(&mut self) {
        self.inherited = Inherited {
            below: Some(self.log_end_offset),
            entries: BTreeMap::new(),
        };
    }

    /// The entries that the producers take. Those that have written before and after the election have two.
    #[doc(hidden)]
    pub fn producer_entries(&self) -> usize {
        self.producers.len() + self.inherited.entries.len()
    }

    /// Applies a change that removes producers, and removes their inherited batches too.
    pub(super) fn forget_producers(&mut self, forget: impl FnOnce(&mut Producers)) {
        let before = self.producers.len();
        forget(&mut self.producers);
        if self.producers.len() < before {
            self.inherited
                .entries
                .retain(|id, _| self.producers.get(*id).is_some());
        }
    }

    /// Keeps the state of a producer before its first batch since the election.
    pub(super) fn keep_inherited(&mut self, id: ProducerId) {
        let Some(below) = self.inherited.below else {
            return;
        };
        match self.producers.get(id) {
            Some(entry) if entry.last_batch().is_some_and(|it| it.last_offset < below) => {
                self.inherited.entries.insert(id, Box::new(*entry));
            }
            Some(_) => {}
            // A producer that has expired may use its old sequence numbers for new batches.
            None => {
                self.inherited.entries.remove(&id);
            }
        }
    }

    /// The batch of a former leader that `batch` repeats, unless its producer has another epoch by now.
    pub(super) fn find_inherited(&self, batch: &BatchInfo) -> Option<StoredBatch> {
        let earlier = self.inherited.entries.get(&batch.producer_id)?;
        let stored = earlier.find_duplicate(batch)?;
        let is_near = self.log_end_offset.0 - stored.last_offset.0 < DISTANCE_MAX;
        let current = self.producers.get(batch.producer_id)?;
        (is_near && current.epoch == earlier.epoch).then_some(stored)
    }
}
