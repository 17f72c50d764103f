//! Counts the records that are only in memory. If the disks are too slow for the load, partitions refuse batches.

use std::cell::Cell;

/// The bytes that are not written yet, of all partitions of a shard.
pub(super) struct Unwritten {
    bytes: Cell<u64>,
    bytes_max: u64,
}

impl Unwritten {
    pub(super) fn new(bytes_max: u64) -> Unwritten {
        let bytes = Cell::default();
        Unwritten { bytes, bytes_max }
    }

    /// Updates the number of bytes that a partition has only in memory.
    pub(super) fn count(&self, before: u64, now: u64) {
        let others = self.bytes.get() - before;
        self.bytes.set(others + now);
    }

    /// True if the disks are so far behind that a partition with `own_bytes` in memory must refuse batches.
    pub(super) fn is_behind(&self, own_bytes: u64) -> bool {
        let all = self.bytes.get();
        all > 2 * self.bytes_max || (all > self.bytes_max && own_bytes > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::SHARD_UNWRITTEN_BYTES_MAX;

    #[test]
    fn disks_that_are_far_behind_get_nothing_more() {
        let unwritten = Unwritten::new(SHARD_UNWRITTEN_BYTES_MAX);
        unwritten.count(0, SHARD_UNWRITTEN_BYTES_MAX + 1);
        assert!(unwritten.is_behind(1) && !unwritten.is_behind(0));
        unwritten.count(0, SHARD_UNWRITTEN_BYTES_MAX);
        assert!(unwritten.is_behind(0));
        unwritten.count(SHARD_UNWRITTEN_BYTES_MAX, 0);
        unwritten.count(1, 0);
        assert!(!unwritten.is_behind(1));
    }
}
