//! Repeats a write that found the disk full. Reserved space does not prevent that if the file system copies on write.
//!
//! The written position does not advance. So the bytes stay in memory, the next write begins at the same page, and no later record
//! is written or acknowledged first.

use super::WriteQueue;

/// The state from a write that failed for lack of space until a write succeeds.
#[derive(Clone, Copy, Debug)]
pub(super) struct StalledWrite {
    pub may_retry: bool,
    /// The error of a durable write may come from its sync, and the kernel reports such an error only once. So no other sync can be
    /// trusted until the pages are written again. They include all unsynced bytes, because the write would not be durable otherwise.
    blocks_syncs: bool,
}

#[doc(hidden)]
impl WriteQueue {
    /// The write failed because the disk is full. It is repeated after [`retry_reserve`](Self::retry_reserve).
    pub fn on_write_without_space(&mut self) {
        if self.write.take().is_some() {
            let was_durable = std::mem::take(&mut self.is_write_durable);
            self.stalled = Some(StalledWrite {
                may_retry: false,
                blocks_syncs: was_durable || self.are_syncs_blocked(),
            });
        }
    }

    /// True if the last write found the disk full.
    #[inline]
    pub fn is_write_stalled(&self) -> bool {
        self.stalled.is_some()
    }

    /// The write in flight, if the driver may repeat it without reporting its failure: no sync depends on its pages.
    pub fn repeatable_write(&self) -> Option<super::WriteOp> {
        self.write
            .filter(|_| !self.is_write_durable || self.unsynced_bytes() == 0)
    }

    pub(super) fn are_syncs_blocked(&self) -> bool {
        self.stalled.is_some_and(|it| it.blocks_syncs)
    }

    /// A retry also waits for the sync in flight, whose result may have to be ignored.
    pub(super) fn awaits_retry(&self) -> bool {
        self.stalled
            .is_some_and(|it| !it.may_retry || self.sync.is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Offset;

    /// One batch is written and not synced, and the next batch is appended.
    fn queue() -> WriteQueue {
        let mut queue = WriteQueue::new(Offset(0), 0, Offset(0), 1 << 30);
        queue.appended(100, Offset(1));
        assert!(queue.next_write(u64::MAX).is_some());
        queue.on_written(Ok(()));
        queue.appended(9000, Offset(2));
        queue.want_sync(Offset(1));
        queue.want_sync(Offset(2));
        queue
    }

    #[test]
    fn the_disk_is_full_until_the_same_write_succeeds() {
        let mut queue = queue();
        let write = queue.next_write(u64::MAX);
        for _ in 0..2 {
            queue.on_write_without_space();
            assert_eq!(queue.next_write(u64::MAX), None);
            queue.retry_reserve();
            assert_eq!(queue.next_reserve(), None);
            assert_eq!(queue.next_write(u64::MAX), write);
            assert!(queue.is_out_of_space() && !queue.has_place(1));
            assert_eq!(queue.reserved_offset(), Offset(1));
        }
        assert_eq!(queue.next_sync().map(|it| it.up_to), Some(Offset(1)));
        queue.on_written(Ok(()));
        assert!(!queue.is_out_of_space());
        assert_eq!(queue.written_offset(), Offset(2));
    }

    #[test]
    fn no_sync_counts_until_a_failed_durable_write_is_repeated() {
        let mut queue = queue();
        assert!(queue.next_sync().is_some());
        let write = queue.next_write_or_durable(u64::MAX);
        assert!(queue.is_write_durable() && queue.repeatable_write().is_none());
        queue.on_write_without_space();
        queue.retry_reserve();
        assert_eq!(queue.next_write(u64::MAX), None);
        queue.on_synced(Ok(()));
        assert_eq!(queue.synced_offset(), Offset(0));
        assert_eq!(queue.reserved_offset(), Offset(0));

        assert_eq!(queue.next_write(u64::MAX), write);
        queue.on_write_without_space();
        assert_eq!(queue.next_sync(), None);
        assert!(queue.waits_for_space());

        queue.retry_reserve();
        assert_eq!(queue.next_write(u64::MAX), write);
        queue.on_written(Ok(()));
        assert_eq!(queue.next_sync().map(|it| it.up_to), Some(Offset(2)));
    }
}
