//! Admits new producers within the limits of their partition and of the broker.
//!
//! All shards count in one table, which only new producers lock. Forgotten producers and those of followers count from the next check on.

use std::cell::{Cell, RefCell};

use crate::base::defects::{Defect, has};
use crate::base::lock;
use crate::limits::PRODUCER_BYTES;
use crate::log::{Producers, Writer, WriterCounts};
use crate::partition::AppendError;
use crate::quota::limit::Limit;
use crate::shard::partitions::Partitions;

#[derive(Default)]
pub(crate) struct ProducerRoom {
    /// This shard's part of the table.
    counted: RefCell<WriterCounts>,
    /// The broker's producers without a principal, at the last check.
    pub unknown: Cell<usize>,
    /// The default of `ringlog.producers.max.bytes`, which depends on the free memory. `None` before the first check.
    pub default_bytes: Cell<Option<usize>>,
}

impl Partitions {
    /// Counts a new producer of a partition that has these producers, unless its principal has too many.
    pub(super) fn admit_producer(
        &self,
        writer: Writer,
        producers: &Producers,
    ) -> Result<(), AppendError> {
        if writer == Writer::UNKNOWN || has(Defect::FloodsAreAdmitted) {
            return Ok(());
        }
        let (config, room) = (self.config(), &self.producer_room);
        let max = config.limit(Limit::Producers);
        if !producers.writers().has_room(writer, producers.len(), max) {
            return Err(AppendError::TooManyProducers);
        }
        let default_bytes = room.default_bytes.get().unwrap_or(usize::MAX);
        let max = config.limit_or(Limit::ProducerMemory, default_bytes) / PRODUCER_BYTES;
        let mut all = lock(&self.memory.producers);
        if !all.has_room(writer, all.total() + room.unknown.get(), max) {
            return Err(AppendError::NoProducerMemory);
        }
        all.add(writer, 1);
        room.counted.borrow_mut().add(writer, 1);
        Ok(())
    }

    /// This shard's part of the table. Take it before the partitions are counted again.
    pub(crate) fn counted_producers(&self) -> WriterCounts {
        self.producer_room.counted.borrow().clone()
    }

    /// Replaces an earlier count with a new one. The producers that were admitted in between stay.
    pub(crate) fn recount_producers(&self, earlier: &WriterCounts, new: &WriterCounts) {
        let mut own = self.producer_room.counted.borrow_mut();
        for table in [&mut *own, &mut *lock(&self.memory.producers)] {
            earlier.iter().for_each(|it| table.remove(it.0, it.1));
            new.iter().for_each(|it| table.add(it.0, it.1));
        }
    }
}
