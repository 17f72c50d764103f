//! Bounds the producers during recovery. Snapshots and batches bring back those that the broker had forgotten to save memory, so
//! without a bound, a start could need far more memory than the running broker.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::limits::{PRODUCER_BYTES, PRODUCERS_KEPT_MIN, PRODUCERS_OVERDRAFT_DIVISOR};
use crate::log::Producers;
use crate::metadata::config::BrokerConfig;
use crate::quota::limit::Limit;
use crate::shard::memory::Memory;

/// The overdraft as a part of the budget that includes it.
const OVERDRAFT_PART: usize = PRODUCERS_OVERDRAFT_DIVISOR + 1;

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
        let max = bytes / PRODUCER_BYTES;
        ProducerRoom::new(max + max / PRODUCERS_OVERDRAFT_DIVISOR, partitions)
    }

    /// `max` includes the overdraft. The guarantees can add as much again.
    pub(super) fn new(max: usize, partitions: usize) -> ProducerRoom {
        ProducerRoom {
            used: Arc::default(),
            max,
            guaranteed: (max / OVERDRAFT_PART / partitions.max(1)).max(PRODUCERS_KEPT_MIN),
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
        // All that the running broker has admitted fits, but a partition with many more leaves the overdraft for the others.
        let room = free - free.saturating_sub(self.stored) / OVERDRAFT_PART;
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
                "recovery dropped the state of the longest idle producers of a partition, so their retries are rejected: \
                 raise ringlog.producers.max.bytes, or give the broker more memory"
            );
        }
    }
}
