//! Measures how close a journal is to its highest throughput, which is one full block for each write.
//!
//! Its busy time does not show that, because a few small entries keep a journal on a slow disk busy, too. So the time of each write
//! counts in proportion to how full its block is.

use super::rounds::ENTRY_ROOM;
use crate::limits::JOURNAL_BLOCK_BYTES_MAX;

/// A larger block takes no further entry.
const FULL_BLOCK_BYTES: u64 = JOURNAL_BLOCK_BYTES_MAX as u64 - ENTRY_ROOM as u64;

#[derive(Clone, Copy, Default, Debug)]
pub(super) struct WriteClock {
    completed_us: u64,
    began_us: u64,
    /// The size of the block in flight, or 0.
    block_bytes: u64,
}

impl WriteClock {
    /// Records that a block of this size is in flight from now on. 0 means that none is.
    pub(super) fn with_block(self, bytes: usize, now_us: u64) -> WriteClock {
        WriteClock {
            completed_us: self.weighted_us(now_us),
            began_us: now_us,
            block_bytes: FULL_BLOCK_BYTES.min(bytes as u64),
        }
    }

    /// The weighted time of all writes. It includes the write in flight, which can outlast several measurements.
    pub(super) fn weighted_us(self, now_us: u64) -> u64 {
        let elapsed_us = now_us.saturating_sub(self.began_us);
        self.completed_us + elapsed_us * self.block_bytes / FULL_BLOCK_BYTES
    }
}

#[test]
fn a_write_counts_by_the_size_of_its_block_while_it_is_in_flight() {
    let full = WriteClock::default().with_block(1 << 20, 1_000);
    assert_eq!(full.weighted_us(26_000), 25_000);
    let idle = full.with_block(0, 41_000);
    assert_eq!(idle.weighted_us(100_000), 40_000);
    let small = idle.with_block(4096, 100_000);
    assert_eq!(small.weighted_us(140_000) / 1000, 40);
}
