//! Bounds the producers during recovery. Snapshots and batches bring back those that the broker had forgotten to save memory, so
//! without a bound, a start could need far more memory than the running broker.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::limits::{PRODUCER_BYTES, PRODUCERS_KEPT_MIN};
use crate::log::Producers;
use crate::metadata::config::BrokerConfig;
use crate::quota::limit::Limit;
use crate::shard::memory::Memory;

/// One partition's part of a budget that all its clones share.
#[derive(Clone, Debug)]
pub(super) struct ProducerRoom {
    used: Arc<AtomicUsize>,
    max: usize,
    /// A partition keeps this many even if those before it have used up the budget.
    guaranteed: usize,
    own: usize,
    /// The number of producers in its snapshot or waypoint.
    stored: usize,
    forgotten: usize,
}

impl Default for ProducerRoom {
    fn default() -> ProducerRoom {
        ProducerRoom::new(usize::MAX, 1)
    }
}

impl ProducerRoom {
    pub(super) fn of_broker(config: &BrokerConfig, partitions: usize) -> ProducerRoom {
        let bytes = config.limit_or(Limit::ProducerMemory, Memory::default().table_max(0));
        ProducerRoom::new(bytes / PRODUCER_BYTES, partitions)
    }

    /// The guarantees can add half to the budget. The running broker then restores fair shares.
    pub(super) fn new(max: usize, partitions: usize) -> ProducerRoom {
        ProducerRoom {
            used: Arc::default(),
            max,
            guaranteed: (max / 2 / partitions.max(1)).max(PRODUCERS_KEPT_MIN),
            own: 0,
            stored: 0,
            forgotten: 0,
        }
    }

    /// Like [`admit`](Self::admit), for the producers of a snapshot or a waypoint.
    pub(super) fn admit_stored(&mut self, producers: &mut Producers) {
        self.stored = producers.len();
        self.admit(producers);
    }

    /// Counts the partition's producers, and forgets the longest idle ones that do not fit.
    pub(super) fn admit(&mut self, producers: &mut Producers) {
        if producers.len() == self.own {
            return;
        }
        let others = self.used.load(Relaxed) - self.own;
        let (before, free) = (producers.len(), self.max.saturating_sub(others));
        // A replay adds at most half of what is left, so that one flooded partition leaves room for the others.
        let room = free.min(free.midpoint(self.stored));
        producers.keep_at_most(room.max(self.guaranteed));
        self.forgotten += before - producers.len();
        // The addition wraps, so it also subtracts.
        self.used
            .fetch_add(producers.len().wrapping_sub(self.own), Relaxed);
        self.own = producers.len();
    }

    pub(super) fn warn_of_losses(&self, directory: &Path) {
        if self.forgotten > 0 {
            tracing::warn!(
                directory = %directory.display(), forgotten = self.forgotten, kept = self.own,
                "recovery dropped the state of the longest idle producers of a partition, so their retries can be stored twice or out \
                 of order: raise ringlog.producers.max.bytes, or give the broker more memory"
            );
        }
    }
}
