//! The memory in which partitions without readers keep their written records. The shards that write such records divide one budget.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use crate::limits::UNREAD_TAILS_BYTES_MAX;
use crate::shard::memory::Memory;

/// A shard keeps its share for this many passes of upkeep after a write. The first pass may follow at once.
const SHARE_PASSES: u8 = 2;

pub(crate) struct UnreadTails {
    shared: Arc<Memory>,
    /// The limit of this shard, however few others need a share.
    shard_bytes_max: usize,
    passes_left: Cell<u8>,
}

impl UnreadTails {
    pub(super) fn new(shared: Arc<Memory>, shard_bytes_max: usize) -> UnreadTails {
        UnreadTails {
            shared,
            shard_bytes_max,
            passes_left: Cell::new(0),
        }
    }

    /// Claims or renews this shard's share, and returns its current size.
    pub(super) fn claim(&self) -> usize {
        let writers = &self.shared.unread_tail_writers;
        if self.passes_left.replace(SHARE_PASSES) == 0 {
            writers.fetch_add(1, Relaxed);
        }
        (UNREAD_TAILS_BYTES_MAX / writers.load(Relaxed)).min(self.shard_bytes_max)
    }

    /// Gives up a share that was not renewed. Each pass of upkeep calls this.
    pub(crate) fn expire(&self) {
        let before = self.passes_left.get();
        self.passes_left.set(before.saturating_sub(1));
        if before == 1 {
            self.shared.unread_tail_writers.fetch_sub(1, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD_BYTES_MAX: usize = UNREAD_TAILS_BYTES_MAX / 2;

    #[test]
    fn only_the_shards_that_write_divide_the_budget() {
        let shared = Arc::new(Memory::default());
        let shards = [(); 32].map(|()| UnreadTails::new(shared.clone(), SHARD_BYTES_MAX));
        let claim_all = || shards.iter().map(UnreadTails::claim).sum::<usize>();
        let pass = || shards.iter().for_each(UnreadTails::expire);
        assert_eq!(shards[0].claim(), SHARD_BYTES_MAX);
        claim_all();
        assert_eq!(claim_all(), UNREAD_TAILS_BYTES_MAX);
        pass();
        assert_eq!(shards[0].claim(), UNREAD_TAILS_BYTES_MAX / 32);
        pass();
        assert_eq!(shards[0].claim(), SHARD_BYTES_MAX);
        (0..5).for_each(|_| pass());
        assert_eq!(shared.unread_tail_writers.load(Relaxed), 0);
    }
}
