//! The batches that producers must send again, because the partition could not take them for a while.
//!
//! That may end between two requests in flight. The second batch is then out of order, and librdkafka answers that error
//! with a new epoch. It sends all batches without an answer again in that epoch, so those that a log has already are doubled.
//! A new producer may begin with any sequence number. Its second batch would be stored, and librdkafka would report both as delivered.

use std::collections::BTreeMap;

use super::AppendError;
use crate::base::ProducerId;
use crate::limits::POSTPONED_PRODUCERS_MAX;
use crate::log::{BatchInfo, Log};

/// For each producer, the refused batch that would have continued its sequence.
#[derive(Clone, Default, Debug)]
pub(super) struct Postponed(BTreeMap<ProducerId, (BatchInfo, AppendError)>);

impl Postponed {
    #[cold]
    pub(super) fn note(&mut self, batch: &BatchInfo, error: AppendError, log: &Log) {
        if batch.has_producer() && log.is_next(batch) && self.overtaken(batch, log).is_none() {
            if self.0.len() >= POSTPONED_PRODUCERS_MAX {
                self.0.clear();
            }
            self.0.insert(batch.producer_id, (*batch, error));
        }
    }

    /// The error of a refused batch of the same producer and epoch, if the log still waits for that one.
    pub(super) fn awaited(&self, batch: &BatchInfo, log: &Log) -> Option<AppendError> {
        let (refused, error) = self.0.get(&batch.producer_id)?;
        (refused.producer_epoch == batch.producer_epoch && log.is_next(refused)).then_some(*error)
    }

    /// The same for a later batch that the log would take, because it does not know the producer.
    fn overtaken(&self, batch: &BatchInfo, log: &Log) -> Option<AppendError> {
        let (refused, _) = self.0.get(&batch.producer_id)?;
        let overtakes = refused.base_sequence < batch.base_sequence && log.is_next(batch);
        self.awaited(batch, log).filter(|_| overtakes)
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Judges a batch that the partition has room for. The log may forget its producer later, and must not wait again then.
    #[cold]
    pub(super) fn admit(&mut self, batch: &BatchInfo, log: &Log) -> Result<(), AppendError> {
        if let Some(error) = self.overtaken(batch, log) {
            return Err(error);
        }
        if self.0.contains_key(&batch.producer_id) && log.is_next(batch) {
            self.0.remove(&batch.producer_id);
        }
        Ok(())
    }
}
