//! Decides which writes are durable when they complete. Such a write saves the sync after it, and the wake-ups between the two.
//!
//! It does nothing for earlier pages of the file, so those must be synced already. Under load they never are, because each write would
//! begin beside the sync of the last one. So a write waits for that sync once, and all further ones are durable.

use super::{Lane, WriteOp, WriteQueue, page_down};
use crate::base::defects::{Defect, has};

#[doc(hidden)]
impl WriteQueue {
    /// Like [`next_write`](Self::next_write), for a driver that asks for [`is_write_durable`](Self::is_write_durable).
    pub fn next_write_or_durable(&mut self, bytes_max: u64) -> Option<WriteOp> {
        // A backlog goes faster if its writes overlap with syncs.
        let takes_all = |lane: &&Lane| {
            let appended = u64::from(lane.appended);
            appended - page_down(lane.written.into()) <= page_down(bytes_max)
                && appended <= lane.reserved
        };
        let is_awaited = !self.wanted.is_empty() || self.is_segment_sync_wanted();
        let lane = self.lanes.front().filter(|_| is_awaited);
        let Some(lane) = lane.filter(takes_all) else {
            return self.next_write(bytes_max);
        };
        let synced = lane.position_of(self.synced_place);
        let follows_synced =
            page_down(lane.written.into()) <= synced.into() || has(Defect::DurableWriteCoversAll);
        if !follows_synced && (self.sync.is_some() || self.is_sync_due(lane)) {
            return None;
        }
        let op = self.next_write(bytes_max)?;
        self.is_write_durable = follows_synced;
        Some(op)
    }

    /// True if the write in flight has to be durable when it completes.
    pub fn is_write_durable(&self) -> bool {
        self.is_write_durable
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Offset;
    use crate::log::write_plan::IoFailed;

    const BYTES_MAX: u64 = 1 << 20;

    fn queue() -> WriteQueue {
        WriteQueue::new(Offset(0), 0, Offset(0), 1 << 30)
    }

    /// Appends a batch that somebody waits for, and says whether its write is durable.
    fn awaited(queue: &mut WriteQueue, end: u32, offset: i64) -> Option<bool> {
        queue.appended(end, Offset(offset));
        queue.want_sync(Offset(offset));
        let op = queue.next_write_or_durable(BYTES_MAX);
        op.map(|_| queue.is_write_durable())
    }

    #[test]
    fn awaited_records_need_no_sync_after_their_write() {
        let mut queue = queue();
        for offset in 1..4 {
            let end = 50_000 * offset as u32;
            assert_eq!(awaited(&mut queue, end, offset), Some(true));
            assert_eq!(queue.synced_offset(), Offset(offset - 1));
            queue.on_written(Ok(()));
            assert_eq!(queue.synced_offset(), Offset(offset));
            assert_eq!(queue.synced_place(), (Offset(0), end));
            assert_eq!(queue.next_sync(), None);
        }
        assert_eq!(awaited(&mut queue, 200_000, 4), Some(true));
        queue.on_written(Err(IoFailed));
        assert_eq!(queue.synced_offset(), Offset(3));
    }

    #[test]
    fn a_write_after_unsynced_pages_needs_a_sync_and_the_next_one_waits_for_it() {
        let mut queue = queue();
        queue.appended(50_000, Offset(1));
        assert!(queue.next_write_or_durable(BYTES_MAX).is_some() && !queue.is_write_durable());
        queue.on_written(Ok(()));
        assert_eq!(awaited(&mut queue, 100_000, 2), Some(false));
        queue.on_written(Ok(()));
        assert_eq!(queue.synced_offset(), Offset(0));

        assert_eq!(awaited(&mut queue, 150_000, 3), None);
        assert!(queue.next_sync().is_some());
        assert_eq!(queue.next_write_or_durable(BYTES_MAX), None);
        queue.on_synced(Ok(()));
        assert!(queue.next_write_or_durable(BYTES_MAX).is_some() && queue.is_write_durable());
    }

    #[test]
    fn the_writes_of_a_backlog_overlap_with_syncs() {
        let mut queue = queue();
        queue.appended(50_000, Offset(1));
        queue.want_sync(Offset(1));
        assert_eq!(awaited(&mut queue, 3 << 20, 2), Some(false));
        queue.on_written(Ok(()));
        assert!(queue.next_sync().is_some());
        assert!(queue.next_write_or_durable(BYTES_MAX).is_some());
    }
}
