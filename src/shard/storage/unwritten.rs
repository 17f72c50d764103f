//! Counts the records that are only in memory. If the disks are too slow for the load, partitions refuse batches.

use std::cell::Cell;

use crate::limits::SHARD_UNWRITTEN_BYTES_MAX;

/// The bytes that are not in their segments yet, of all partitions of a shard.
pub(super) struct Unwritten {
    bytes: Cell<u64>,
    by_directory: Box<[Cell<u64>]>,
    /// If memory is short: the limit for the records that no other budget counts, because their clients have left.
    abandoned_bytes_max: u64,
    /// Records in the journals stay in memory for a minute, however quick the disk is.
    journal_bytes: u64,
}

impl Unwritten {
    pub(super) fn new(
        abandoned_bytes_max: u64,
        journal_bytes: u64,
        directories: usize,
    ) -> Unwritten {
        Unwritten {
            bytes: Cell::default(),
            by_directory: vec![Cell::default(); directories].into(),
            abandoned_bytes_max,
            journal_bytes,
        }
    }

    /// Updates the number of bytes that a partition has only in memory.
    pub(super) fn count(&self, directory: usize, before: u64, now: u64) {
        self.bytes.update(|it| it - before + now);
        self.by_directory[directory].update(|it| it - before + now);
    }

    /// True if the disks are so far behind that a partition with `own_bytes` in memory must refuse batches. `in_flight` counts
    /// the requests of all shards, since any of them may have records here.
    ///
    /// Each data directory may always use a part of the limit, so that a full or hanging disk does not stop the others.
    pub(super) fn is_behind(
        &self,
        own_bytes: u64,
        directory: impl FnOnce() -> usize,
        in_flight: impl FnOnce() -> u64,
    ) -> bool {
        let exceeds = |bytes: u64, max: u64| bytes > 2 * max || (bytes > max && own_bytes > 0);
        let all = self.bytes.get();
        if all <= self.abandoned_bytes_max {
            return false;
        }
        let guaranteed =
            (self.abandoned_bytes_max + self.journal_bytes) / self.by_directory.len() as u64;
        let of_directory = self.by_directory[directory()].get();
        if of_directory < all && of_directory <= guaranteed {
            return false;
        }
        let abandoned = all.saturating_sub(self.journal_bytes + in_flight());
        exceeds(all, SHARD_UNWRITTEN_BYTES_MAX) || exceeds(abandoned, self.abandoned_bytes_max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disks_that_are_far_behind_get_nothing_more() {
        let unwritten = Unwritten::new(SHARD_UNWRITTEN_BYTES_MAX, 64 << 20, 1);
        let is_behind = |own_bytes| unwritten.is_behind(own_bytes, || 0, || 1 << 30);
        unwritten.count(0, 0, SHARD_UNWRITTEN_BYTES_MAX + 1);
        assert!(is_behind(1) && !is_behind(0));
        unwritten.count(0, 0, SHARD_UNWRITTEN_BYTES_MAX);
        assert!(is_behind(0));
        unwritten.count(0, SHARD_UNWRITTEN_BYTES_MAX, 0);
        unwritten.count(0, 1, 0);
        assert!(!is_behind(1));
    }

    #[test]
    fn a_small_budget_counts_neither_the_journal_nor_the_records_of_clients_that_wait() {
        // The bytes in memory and in flight; then if a busy partition refuses, and if all do.
        for (all, in_flight, expected) in [
            (110, 0, [false, false]),
            (111, 0, [true, false]),
            (121, 0, [true, true]),
            (1110, 1000, [false, false]),
            (1111, 1000, [true, false]),
        ] {
            let unwritten = Unwritten::new(10, 100, 1);
            unwritten.count(0, 0, all);
            let found = [1, 0].map(|own_bytes| unwritten.is_behind(own_bytes, || 0, || in_flight));
            assert_eq!(found, expected, "{all} {in_flight}");
        }
    }

    #[test]
    fn a_stuck_directory_leaves_another_one_its_part() {
        let unwritten = Unwritten::new(10, 100, 2);
        let are_behind = || [0, 1].map(|it| unwritten.is_behind(1, || it, || 0));
        unwritten.count(0, 0, 200);
        unwritten.count(1, 0, 55);
        assert_eq!(are_behind(), [true, false]);
        unwritten.count(1, 55, 56);
        assert_eq!(are_behind(), [true, true]);
    }
}
