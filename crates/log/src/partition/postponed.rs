//! The batches that producers must send again, because too few replicas were in sync.
//!
//! The ISR may grow between two requests in flight. The second batch is then out of order, and librdkafka answers that error
//! with a new epoch. It sends all batches without an answer again in that epoch, so those that a log has already are doubled.

use std::collections::BTreeMap;

use crate::base::ProducerId;
use crate::limits::POSTPONED_PRODUCERS_MAX;
use crate::log::{BatchInfo, Log};

/// For each producer, the refused batch that would have continued its sequence.
#[derive(Clone, Default, Debug)]
pub(super) struct Postponed(BTreeMap<ProducerId, BatchInfo>);

impl Postponed {
    pub(super) fn note(&mut self, batch: &BatchInfo, log: &Log) {
        if batch.has_producer() && log.is_next(batch) {
            if self.0.len() >= POSTPONED_PRODUCERS_MAX {
                self.0.clear();
            }
            self.0.insert(batch.producer_id, *batch);
        }
    }

    /// True if the log still waits for a refused batch of the same producer and epoch.
    pub(super) fn precedes(&self, batch: &BatchInfo, log: &Log) -> bool {
        let refused = self.0.get(&batch.producer_id);
        refused.is_some_and(|it| it.producer_epoch == batch.producer_epoch && log.is_next(it))
    }
}
