//! The memory limit of the process, and the budgets that all shards share.
//!
//! Memory that can grow within milliseconds has budgets, which slow clients down. Everything else is measured once a second, and the
//! budgets shrink to what it leaves of the limit. So partitions, connections and the registry count without any bookkeeping.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::base::ShardId;
use crate::io::memory;
use crate::limits::{
    BUDGET_PERCENT_MIN, COPY_SHARE_DIVISOR, ELASTIC_MEMORY_DIVISOR, FULL_SOCKETS_DIVISOR,
    MEMORY_REFUSAL_EIGHTHS, MEMORY_TARGET_EIGHTHS, RESPONSE_MEMORY_DIVISOR, STATE_MEMORY_DIVISOR,
    TABLE_MEMORY_DIVISOR, TABLE_MEMORY_MIN_DIVISOR,
};
use crate::log::WriterCounts;

/// Stands for an unknown limit. It is never near, and still fits into a gauge.
const UNLIMITED: usize = isize::MAX as usize;

pub(crate) struct Memory {
    /// The limit at the start, from which the full sizes of the budgets follow.
    pub initial_limit: usize,
    limit: AtomicUsize,
    /// The current size of the budgets, relative to their full size.
    percent: AtomicUsize,
    /// The default limit for the state of clients.
    state_max: AtomicUsize,
    /// The latest [`Measurement::fixed`].
    fixed: AtomicUsize,
    /// The memory of the responses that wait for their sockets, including their copied records.
    queued: AtomicUsize,
    /// The number of these sockets.
    full_sockets: AtomicUsize,
    /// Records that were copied for a response, whether that is queued or not.
    copied: AtomicUsize,
    /// True if readers keep too many chunks that some shard's tails have released.
    pub has_pinned_chunks: AtomicBool,
    /// The number of shards that claim a part of the budget for the tails of partitions without readers.
    pub unread_tail_claims: AtomicUsize,
    /// The producers of all partitions, as far as their principals are known.
    pub producers: Mutex<WriterCounts>,
    /// The shards with a request about many groups, for each [`Bulk`]. The first one has the turn.
    bulk_queues: [Mutex<Vec<ShardId>>; 2],
}

/// The kinds of requests about many groups. Offsets can wait for a disk or a follower, and must not hold up the others.
#[derive(Clone, Copy)]
pub(crate) enum Bulk {
    Offsets,
    Descriptions,
}

/// The memory of the process at one time.
#[derive(Clone, Copy)]
pub(crate) struct Measurement {
    pub limit: usize,
    /// Anonymous memory, excluding requests, fetches, responses and the remote cache.
    pub fixed: usize,
    /// The part of it that is the state of clients.
    pub state: usize,
}

impl Default for Memory {
    fn default() -> Memory {
        // A simulation must not depend on its host.
        let allowed = memory::allowed_bytes().filter(|_| !cfg!(feature = "sim"));
        Memory::within(allowed.map_or(UNLIMITED, |it| it as usize))
    }
}

impl Memory {
    pub(crate) fn within(limit: usize) -> Memory {
        Memory {
            initial_limit: limit,
            limit: limit.into(),
            percent: 100.into(),
            state_max: (limit / STATE_MEMORY_DIVISOR).into(),
            fixed: 0.into(),
            queued: 0.into(),
            full_sockets: 0.into(),
            copied: 0.into(),
            has_pinned_chunks: false.into(),
            unread_tail_claims: 0.into(),
            producers: Default::default(),
            bulk_queues: Default::default(),
        }
    }

    pub(crate) fn bulk_queue(&self, kind: Bulk) -> MutexGuard<'_, Vec<ShardId>> {
        self.bulk_queues[kind as usize]
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit.load(Relaxed)
    }

    pub(crate) fn percent(&self) -> usize {
        self.percent.load(Relaxed)
    }

    pub(crate) fn state_max(&self) -> usize {
        self.state_max.load(Relaxed)
    }

    /// The default limit for the producers or for the list of remote segments, which has this size now. Reaching it does more harm than a
    /// refusal of client state, so it shrinks only when the memory is almost gone.
    pub(crate) fn table_max(&self, used: usize) -> usize {
        let (limit, min) = (self.limit(), self.limit() / TABLE_MEMORY_MIN_DIVISOR);
        let room = (limit - min + used).saturating_sub(self.fixed.load(Relaxed));
        room.clamp(min, limit / TABLE_MEMORY_DIVISOR)
    }

    /// The current size of a budget.
    pub(crate) fn scaled(&self, full_bytes: usize) -> usize {
        full_bytes - full_bytes / 100 * (100 - self.percent())
    }

    /// Fits the budgets into the memory that is left.
    pub(crate) fn adjust(&self, now: Measurement) {
        let eighth = now.limit / 8;
        let free = (eighth * MEMORY_TARGET_EIGHTHS).saturating_sub(now.fixed);
        let percent = free / (self.initial_limit / ELASTIC_MEMORY_DIVISOR / 100).max(1);
        let percent = percent.clamp(BUDGET_PERCENT_MIN, 100);
        let state_room = (eighth * MEMORY_REFUSAL_EIGHTHS + now.state).saturating_sub(now.fixed);
        let state_max = state_room.clamp(1, (now.limit / STATE_MEMORY_DIVISOR).max(1));
        self.limit.store(now.limit, Relaxed);
        self.fixed.store(now.fixed, Relaxed);
        self.percent.store(percent, Relaxed);
        self.state_max.store(state_max, Relaxed);
    }

    /// The memory of responses. Copies that are not queued yet may be missing.
    pub(crate) fn response_bytes(&self) -> usize {
        self.queued.load(Relaxed).max(self.copied.load(Relaxed))
    }

    fn responses_max(&self) -> usize {
        self.scaled(self.initial_limit / RESPONSE_MEMORY_DIVISOR)
    }

    fn copies_max(&self) -> usize {
        self.responses_max() / 2
    }

    pub(crate) fn has_room_for_responses(&self) -> bool {
        self.queued.load(Relaxed) < self.responses_max()
    }

    /// True from three quarters of a budget on, so that stalled clients go before others have to wait.
    pub(crate) fn are_responses_crowded(&self) -> bool {
        self.queued.load(Relaxed) > self.responses_max() / 4 * 3
            || self.copied.load(Relaxed) > self.copies_max() / 4 * 3
    }

    /// True if other responses exceed the budget by half. Requests that have started together can do that.
    pub(crate) fn is_overdrawn_without(&self, own_bytes: usize) -> bool {
        self.queued.load(Relaxed).saturating_sub(own_bytes) > self.responses_max() / 2 * 3
    }

    pub(crate) fn are_sockets_crowded(&self) -> bool {
        let each = memory::socket_unsent_bytes(self.initial_limit as u64) as usize;
        self.full_sockets.load(Relaxed) * each > self.limit() / FULL_SOCKETS_DIVISOR
    }

    /// The bytes of records that one read may copy now.
    pub(crate) fn copy_room(&self) -> usize {
        self.copies_max().saturating_sub(self.copied.load(Relaxed)) / COPY_SHARE_DIVISOR
    }

    pub(crate) fn charge_copy(self: &Arc<Self>, bytes: usize) -> CopyCharge {
        self.copied.fetch_add(bytes, Relaxed);
        let memory = self.clone();
        CopyCharge { memory, bytes }
    }

    pub(crate) fn charge_queue(self: &Arc<Self>, bytes: usize) -> QueueCharge {
        self.queued.fetch_add(bytes, Relaxed);
        self.full_sockets.fetch_add(1, Relaxed);
        let memory = self.clone();
        QueueCharge { memory, bytes }
    }
}

/// Counts the send queue of a full socket until it is dropped.
pub(crate) struct QueueCharge {
    memory: Arc<Memory>,
    pub bytes: usize,
}

impl Drop for QueueCharge {
    fn drop(&mut self) {
        self.memory.queued.fetch_sub(self.bytes, Relaxed);
        self.memory.full_sockets.fetch_sub(1, Relaxed);
    }
}

/// Counts copied records until it is dropped, on any thread.
pub(crate) struct CopyCharge {
    memory: Arc<Memory>,
    bytes: usize,
}

impl CopyCharge {
    /// Ties the charge to the records. It ends with their last slice.
    pub(crate) fn attach(self, records: Vec<u8>) -> Bytes {
        struct Charged {
            records: Vec<u8>,
            _charge: CopyCharge,
        }
        impl AsRef<[u8]> for Charged {
            fn as_ref(&self) -> &[u8] {
                &self.records
            }
        }
        Bytes::from_owner(Charged {
            records,
            _charge: self,
        })
    }
}

impl Drop for CopyCharge {
    fn drop(&mut self) {
        self.memory.copied.fetch_sub(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn budgets_get_what_other_memory_leaves() {
        let memory = Memory::within(1024 * MIB);
        for (measured, percent, state_max) in [
            ([1024, 200, 0], 100, 512),
            ([1024, 512, 0], 50, 384),
            ([1024, 512, 300], 50, 512),
            ([1024, 900, 100], BUDGET_PERCENT_MIN, 96),
            ([512, 128, 0], 50, 256),
            ([4096, 900, 0], 100, 2048),
        ] {
            let [limit, fixed, state] = measured.map(|it| it * MIB);
            memory.adjust(Measurement {
                limit,
                fixed,
                state,
            });
            let sizes = (memory.scaled(100), memory.state_max() / MIB);
            assert_eq!(sizes, (percent, state_max), "{measured:?}");
        }
    }

    #[test]
    fn tables_stop_growing_when_the_memory_is_almost_gone() {
        let memory = Memory::within(960);
        for (fixed, used, max) in [
            (100, 0, 320),
            (500, 400, 320),
            (850, 100, 150),
            (920, 100, 80),
            (950, 0, 60),
        ] {
            memory.adjust(Measurement {
                limit: 960,
                fixed,
                state: 0,
            });
            assert_eq!(memory.table_max(used), max);
        }
    }

    #[test]
    fn a_copy_counts_until_its_last_slice_is_dropped() {
        let memory = Arc::new(Memory::within(16 * MIB));
        let slice = memory.charge_copy(MIB).attach(vec![0; MIB]).slice(..1);
        assert_eq!(memory.copy_room(), 0);
        assert!(memory.are_responses_crowded());
        drop(slice);
        assert_eq!(memory.copy_room(), MIB / COPY_SHARE_DIVISOR);
    }
}
