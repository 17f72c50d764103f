//! Decides which writes go through the page cache.
//!
//! With `ringlog.durability=write`, records only have to survive the process. For pieces of a few pages, the page cache achieves that
//! without the second copy on disk that the journal makes, and without the disk operation that a direct write costs.

use super::{Lane, WriteQueue};
use crate::base::Offset;
use crate::limits::{
    BUFFERED_BATCH_BYTES_MAX, BUFFERED_BATCH_BYTES_MIN, BUFFERED_BYTES_MAX,
    BUFFERED_WRITE_BYTES_MAX,
};

#[derive(Clone, Default, Debug)]
pub(super) struct Buffering {
    is_allowed: bool,
    is_write_buffered: bool,
    /// At most this many bytes are only in the page cache.
    bytes: u32,
    /// The end of the last buffered write: a segment, and a position in its file.
    end: Option<(Offset, u32)>,
    pub last_batch_bytes: u32,
}

impl Buffering {
    /// True if the newest batch is not worth a second copy in the journal.
    pub(super) fn bypasses_journal(&self) -> bool {
        self.is_allowed && self.last_batch_bytes >= BUFFERED_BATCH_BYTES_MIN
    }
}

#[doc(hidden)]
impl WriteQueue {
    pub(crate) fn allow_buffered_writes(&mut self, is_allowed: bool) {
        self.buffering.is_allowed = is_allowed;
    }

    /// True if the write in flight should go through the page cache.
    pub fn is_write_buffered(&self) -> bool {
        self.buffering.is_write_buffered
    }

    /// True if a sync or a seal waits for records that are not written yet.
    pub fn is_write_urgent(&self) -> bool {
        let sync_end = self.segment_sync_end().max(self.wanted.back().copied());
        sync_end > Some(self.written_offset) || self.lanes.len() > 1
    }

    /// The most bytes that a sync has to write back.
    pub fn buffered_bytes(&self) -> u32 {
        match self.buffering.end > Some(self.synced_place) {
            true => self.buffering.bytes.min(self.unsynced_bytes()),
            false => 0,
        }
    }

    /// Chooses the path of the write that begins, which has `bytes` of new records.
    pub(super) fn plan_buffering(&mut self, bytes: u32) {
        let before = self.buffered_bytes();
        let has_small_batches =
            |it: &Lane| bytes as usize <= it.ends.len() * BUFFERED_BATCH_BYTES_MAX as usize;
        // Nobody waits for the write of records that the journal takes.
        let is_buffered = self.buffering.is_allowed
            && bytes <= BUFFERED_WRITE_BYTES_MAX
            && before < BUFFERED_BYTES_MAX
            && self
                .lanes
                .front()
                .is_some_and(|it| has_small_batches(it) && !self.is_for_journal(it));
        self.buffering.is_write_buffered = is_buffered;
        if is_buffered {
            self.buffering.bytes = before + bytes;
            self.buffering.end = self.write.map(|op| (op.segment, op.data_end));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(is_allowed: bool) -> WriteQueue {
        let mut queue = WriteQueue::new(Offset(0), 0, Offset(0), 1 << 30);
        queue.allow_buffered_writes(is_allowed);
        queue
    }

    /// Appends and writes a batch. Returns true if it went through the page cache.
    fn write(queue: &mut WriteQueue, bytes: u32) -> bool {
        queue.appended(queue.position().1 + bytes, queue.written_offset().next());
        queue.next_write(1 << 20).unwrap();
        let is_buffered = queue.is_write_buffered();
        queue.on_written(Ok(()));
        is_buffered
    }

    #[test]
    fn only_small_writes_that_need_no_sync_are_buffered() {
        assert!(write(&mut queue(true), 4_000));
        assert!(!write(&mut queue(true), BUFFERED_BATCH_BYTES_MAX + 1));
        assert!(!write(&mut queue(false), 4_000));
    }

    #[test]
    fn direct_writes_do_not_count_once_the_buffered_ones_are_synced() {
        let mut queue = queue(true);
        write(&mut queue, 4_000);
        queue.want_sync(Offset(1));
        queue.next_sync().unwrap();
        write(&mut queue, 100_000);
        assert_eq!(queue.buffered_bytes(), 4_000);
        queue.on_synced(Ok(()));
        assert_eq!(queue.buffered_bytes(), 0);
    }

    #[test]
    fn a_run_of_tiny_batches_is_journaled_and_larger_ones_cause_no_syncs() {
        let [mut tiny, mut larger] = [queue(true), queue(true)];
        tiny.set_entry_bytes_max(32 << 10);
        larger.set_entry_bytes_max(32 << 10);
        for count in 1..50 {
            tiny.appended(count * 500, Offset(count.into()));
            assert!(write(&mut larger, 4_000));
        }
        assert!(tiny.next_entry() && tiny.next_write(1 << 20).is_none());
        assert!(!larger.next_entry() && larger.next_sync().is_none());
    }

    #[test]
    fn writes_are_urgent_before_a_sync_or_a_seal_but_not_during_a_sync() {
        let mut queue = queue(true);
        queue.want_segment_sync(Offset(1));
        assert!(queue.is_write_urgent());
        write(&mut queue, 4_000);
        assert!(queue.is_segment_sync_wanted() && !queue.is_write_urgent());
        queue.rolled(Offset(1));
        assert!(queue.is_write_urgent());
    }

    #[test]
    fn writes_wait_for_a_disk_that_has_fallen_behind() {
        const BATCH: u32 = 16 << 10;
        let mut queue = queue(true);
        while write(&mut queue, BATCH) {}
        assert_eq!(queue.buffered_bytes(), BUFFERED_BYTES_MAX);
        queue.want_sync(queue.written_offset());
        queue.next_sync().unwrap();
        queue.on_synced(Ok(()));
        assert!(write(&mut queue, BATCH));
    }
}
