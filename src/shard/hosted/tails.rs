//! The newest records of a partition in memory. Appends copy to them, and writes and reads take from them.

use std::cell::{Ref, RefMut};
use std::collections::VecDeque;
use std::sync::Arc;

use crate::base::{MonoMs, Offset};
use crate::io::chunk::{ChunkPool, ChunkSlice, WritePiece};
use crate::io::tail_buffer::{Staged, TailBuffer};
use crate::limits::{PAGE_BYTES, QUIET_MS, READER_UPKEEP_PASSES};
use crate::log::write_plan::WriteOp;
use crate::log::{AppendPlan, Segment};
use crate::node::calls::handover::Unwritten;
use crate::protocol::records::{CRC_COVERS_FROM, HEADER_BYTES};
use crate::shard::hosted::Hosted;

pub(super) struct Tail {
    segment: Offset,
    buffer: TailBuffer,
}

impl Tail {
    /// Continues a segment. `tail_page` is its last, partial page.
    pub(super) fn resume(pool: &Arc<ChunkPool>, active: &Segment, tail_page: &[u8]) -> Tail {
        Tail {
            segment: active.base_offset,
            buffer: TailBuffer::resume(pool, u64::from(active.size_bytes), tail_page),
        }
    }

    /// A copy of another shard's tail.
    pub(super) fn copy(pool: &Arc<ChunkPool>, unwritten: &Unwritten) -> Tail {
        let mut buffer = TailBuffer::resume(pool, unwritten.position, &[]);
        buffer.append(&Vec::from_iter(unwritten.bytes.iter().map(|it| &**it)));
        Tail {
            segment: unwritten.segment,
            buffer,
        }
    }
}

/// A batch at the end of the newest tail, before it has a place in the log. Dropping it removes the batch. Until then, nothing else may
/// use the partition's tails.
pub(crate) struct StagedBatch<'a> {
    segment: Offset,
    bytes: Staged<'a>,
}

impl StagedBatch<'_> {
    pub(crate) fn checksum(&self) -> u32 {
        self.bytes.checksum()
    }
}

impl Hosted {
    /// All that the next writes need, from the segment that is being written to the active one.
    pub(super) fn unwritten(&self) -> Vec<Unwritten> {
        let (writing, written) = self.state.borrow().writes().position();
        let tails = self.tails.borrow();
        let needed = tails.iter().filter(|tail| tail.segment >= writing);
        let unwritten = needed.map(|Tail { segment, buffer }| {
            let position = match *segment == writing {
                true => u64::from(written) / PAGE_BYTES * PAGE_BYTES,
                false => 0,
            };
            let bytes = buffer.slices(position, buffer.end());
            Unwritten {
                segment: *segment,
                position,
                bytes: bytes.expect("what is not written yet is in memory"),
            }
        });
        unwritten.collect()
    }

    /// Copies a batch to where it will go unless it begins a new segment, and computes its checksum in the same pass.
    pub(crate) fn stage(&self, batch: &[u8]) -> Option<StagedBatch<'_>> {
        let tail = RefMut::filter_map(self.tails.borrow_mut(), VecDeque::back_mut).ok()?;
        Some(StagedBatch {
            segment: tail.segment,
            bytes: Staged::new(
                RefMut::map(tail, |it| &mut it.buffer),
                batch,
                CRC_COVERS_FROM,
            ),
        })
    }

    /// Puts an appended batch into its place in the tail. A staged one usually needs only its final header.
    pub(crate) fn place_batch(
        &self,
        plan: &AppendPlan,
        header: &[u8; HEADER_BYTES],
        payload: &[u8],
        staged: Option<StagedBatch<'_>>,
    ) {
        let Some(StagedBatch { bytes, .. }) = staged.filter(|it| it.segment == plan.segment) else {
            return self.copy_in(plan.segment, plan.position, &[header, payload]);
        };
        assert_eq!(
            bytes.position(),
            u64::from(plan.position),
            "the tail mirrors the segment"
        );
        bytes.commit(header);
        self.count_batch(header.len() + payload.len());
    }

    /// Copies an appended batch to its place in the tail.
    pub fn copy_in(&self, segment: Offset, position: u32, pieces: &[&[u8]]) {
        let mut tails = self.tails.borrow_mut();
        if tails.back().is_none_or(|tail| tail.segment != segment) {
            tails.push_back(Tail {
                segment,
                buffer: TailBuffer::empty(&self.pool),
            });
        }
        let Some(tail) = tails.back_mut() else {
            unreachable!("a tail was just added")
        };
        let at = tail.buffer.append(pieces);
        assert_eq!(at, u64::from(position), "the tail mirrors the segment");
        self.count_batch(pieces.iter().map(|piece| piece.len()).sum());
    }

    fn count_batch(&self, bytes: usize) {
        self.new_bytes.update(|before| before + bytes);
        self.load.count_batch();
    }

    /// The pages to write.
    pub fn pages(&self, op: &WriteOp) -> Option<Vec<WritePiece>> {
        self.tail_of(op.segment)?.pages(op.file_from, op.file_to)
    }

    /// Bytes of a segment from memory, or `None` if some of them are no longer there.
    pub fn slices(&self, segment: Offset, from: u64, to: u64) -> Option<Vec<ChunkSlice>> {
        self.tail_of(segment)?.slices(from, to)
    }

    /// The end of a segment in memory.
    pub(crate) fn tail_of(&self, segment: Offset) -> Option<Ref<'_, TailBuffer>> {
        let found = Ref::filter_map(self.tails.borrow(), |tails| {
            let tail = tails.iter().find(|tail| tail.segment == segment)?;
            Some(&tail.buffer)
        });
        found.ok()
    }

    /// Keeps new records in memory for a reader that may return.
    pub(crate) fn note_read(&self) {
        self.reader_passes.set(READER_UPKEEP_PASSES);
    }

    /// Ends a pass of upkeep. A fetch session does not read a quiet partition, but it reads the next records.
    pub(crate) fn expire_readers(&self) {
        match self.has_subscribers() {
            true => self.note_read(),
            false => self.reader_passes.update(|it| it.saturating_sub(1)),
        }
    }

    /// Frees written chunks, oldest first, while the shard uses too much memory. A partition without readers has the lower target.
    pub fn release(&self, unread_target_bytes: impl FnOnce() -> usize) {
        let target_bytes = match self.reader_passes.get() {
            0 => unread_target_bytes(),
            _ => self.pool.target_bytes(),
        };
        if self.pool.held_bytes() <= target_bytes {
            return;
        }
        let mut state = self.state.borrow_mut();
        let (segment, written) = state.writes().position();
        let mut tails = self.tails.borrow_mut();
        let Some(tail) = tails.iter_mut().find(|tail| tail.segment == segment) else {
            return;
        };
        tail.buffer.release_to_target(written.into(), target_bytes);
        let start = u32::try_from(tail.buffer.start()).unwrap_or(u32::MAX);
        state.evict_recent(segment, start);
    }

    /// True if no batch was appended for a while.
    pub fn is_quiet(&self, now: MonoMs) -> bool {
        now >= self.last_append.get().plus_ms(QUIET_MS)
    }

    /// Frees everything but the last page of an idle partition.
    pub fn shrink(&self) {
        let mut state = self.state.borrow_mut();
        if state.writes().unwritten_bytes() > 0 || !state.writes().is_idle() {
            return;
        }
        let mut tails = self.tails.borrow_mut();
        let Some(tail) = tails.back_mut() else { return };
        tail.buffer.shrink_to_tail_page();
        let start = u32::try_from(tail.buffer.start()).unwrap_or(u32::MAX);
        state.evict_recent(tail.segment, start);
    }

    /// Frees the memory of a partition that has ended.
    pub fn free_if_ended(&self) {
        if self.has_ended() {
            self.tails.borrow_mut().clear();
        }
    }

    /// True if it is closed, and has no I/O in flight or to repeat.
    pub fn has_ended(&self) -> bool {
        self.is_closed() && self.state.borrow().writes().is_idle() && !self.is_stalled_stray()
    }

    /// True if the partition is to be set aside, but its journaled records wait for disk space or for the first files.
    pub(crate) fn is_stalled_stray(&self) -> bool {
        let state = self.state.borrow();
        let writes = state.writes();
        self.is_stray.get()
            && writes.is_out_of_space()
            && !writes.is_poisoned()
            && self.needs_journal()
    }

    /// True if the journal has records that the segments have not synced.
    pub(crate) fn needs_journal(&self) -> bool {
        let state = self.state.borrow();
        state.writes().synced_offset() < state.writes().journaled_offset()
    }

    /// The memory of all tails.
    pub fn tail_bytes(&self) -> usize {
        self.tails
            .borrow()
            .iter()
            .map(|tail| tail.buffer.held_bytes())
            .sum()
    }

    /// Frees the tail of a sealed segment. Readers can still use their slices.
    pub fn drop_tail(&self, segment: Offset) {
        let active = self.state.borrow().log().active().segment.base_offset;
        let mut tails = self.tails.borrow_mut();
        tails.retain(|tail| tail.segment != segment);
        if tails.is_empty() {
            // Retention has closed the segment, and no batch was appended since.
            tails.push_back(Tail {
                segment: active,
                buffer: TailBuffer::empty(&self.pool),
            });
        }
        drop(tails);
        let mut state = self.state.borrow_mut();
        let oldest = self
            .tails
            .borrow()
            .front()
            .map(|tail| (tail.segment, tail.buffer.start()));
        if let Some((segment, start)) = oldest {
            state.evict_recent(segment, u32::try_from(start).unwrap_or(u32::MAX));
        }
    }

    /// The log was truncated and continues in this segment. `tail_page` is its last, partial page. Readers can still
    /// use slices of the old tails.
    pub fn restart_tail(&self, active: &Segment, tail_page: &[u8]) {
        let tail = Tail::resume(&self.pool, active, tail_page);
        *self.tails.borrow_mut() = VecDeque::from([tail]);
        self.changes.set(self.changes.get() + 1);
    }
}
