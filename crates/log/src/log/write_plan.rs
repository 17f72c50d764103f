//! Decides the next write, reservation, sync and seal for direct I/O, and tracks the synced offset. It does no I/O
//! itself.
//!
//! Segments are written one at a time, oldest first. Writes cover whole pages. The last, partial page is padded with
//! zeros, and the next write repeats it. A rolled segment is sealed after its last write: the file is cut to its size,
//! its indexes are written, and it is synced. Only then does the next segment begin. So the disk always holds a prefix
//! of the log, and a sync of the current segment covers everything before it.
//!
//! Small appends may go to a journal first, and to the segment later; see [`journaling`]. Some writes need no sync; see
//! [`durable_writes`]. Others go through the page cache; see [`buffered_writes`].

mod buffered_writes;
mod durable_writes;
mod journaling;
mod space;
mod stalled_writes;

use std::collections::VecDeque;

use thiserror::Error;

use crate::base::Offset;
use crate::base::defects::{Defect, has};
use crate::limits::{PAGE_BYTES, RESERVE_STEP_MAX_BYTES};
use buffered_writes::Buffering;
use journaling::Journaling;
#[doc(hidden)]
pub use journaling::{FilesNote, JournalOp, Journaled};
use stalled_writes::StalledWrite;

/// A write of whole pages. The bytes from `data_end` to `file_to` are padding. Zeros are best, since recovery treats
/// them as the end of the log. Appends may change the padding while the write is in flight, but never the bytes below
/// `data_end`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WriteOp {
    /// The segment, by base offset.
    pub segment: Offset,
    /// The first byte. A page begins here.
    pub file_from: u64,
    /// The end of the range. A page ends here.
    pub file_to: u64,
    /// The end of the log's bytes within the range.
    pub data_end: u32,
}

/// An fdatasync of one segment's file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SyncOp {
    /// The segment, by base offset.
    pub segment: Offset,
    /// Everything below this offset is durable when it completes.
    pub up_to: Offset,
    /// The position of that offset in the file.
    pub position: u32,
}

/// The steps for a complete segment: cut its file to its size, write its indexes, and fsync all files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SealOp {
    /// The segment, by base offset.
    pub segment: Offset,
    pub size_bytes: u32,
    /// Everything below this offset is durable when it completes.
    pub up_to: Offset,
}

/// Space to be allocated for a segment's file, which is created first if it does not exist.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReserveOp {
    /// The segment, by base offset.
    pub segment: Offset,
    /// The current end of the reserved space.
    pub from: u64,
    /// The new end. It is lower only if the driver has asked to release space.
    pub to: u64,
}

/// A write, sync or seal has failed, so the contents of the disk are unknown.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("a write or a sync failed")]
pub struct IoFailed;

/// The reasons why space cannot be reserved.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ReserveError {
    /// The disk has no space at the moment.
    #[error("no space is left on the device")]
    NoSpace,
    /// Any other error.
    #[error("a reservation failed")]
    Failed,
}

/// The progress of one segment.
#[derive(Clone, Debug)]
struct Lane {
    segment: Offset,
    appended: u32,
    written: u32,
    /// The end of the last batch that is completely written.
    written_batches: u32,
    reserved: u64,
    /// Reservations follow the growth since this position: the size at the start, or when space was last released.
    growth_from: u32,
    /// True if the segment gets no more appends.
    complete: bool,
    /// The ends of the batches that are not written yet: position and offset.
    ends: VecDeque<(u32, Offset)>,
    end_offset: Offset,
}

/// The state of the disk's free space, according to past reservations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Space {
    /// The last reservation succeeded.
    Enough,
    /// The disk is full.
    None,
    /// The disk was full, and a reservation is being repeated.
    Sought,
}

/// The state of one partition's writes.
#[derive(Clone, Debug)]
pub struct WriteQueue {
    /// The segments that are not sealed. The first one is being written, and the last one gets the appends.
    lanes: VecDeque<Lane>,
    segment_bytes: u64,
    reserve_whole: bool,
    write: Option<WriteOp>,
    is_write_durable: bool,
    stalled: Option<StalledWrite>,
    sync: Option<SyncOp>,
    seal: Option<SealOp>,
    reserve: Option<ReserveOp>,
    space: Space,
    /// The largest step of a reservation. It shrinks when the disk has no room for a larger one.
    step_max: u64,
    /// The largest step that the disk's budget allows.
    step_share: u64,
    poisoned: bool,
    /// Offsets up to which a request waits for a sync, ascending.
    wanted: VecDeque<Offset>,
    written_offset: Offset,
    synced_offset: Offset,
    /// The place of the synced offset: a segment, and a position in its file.
    synced_place: (Offset, u32),
    journal: Journaling,
    buffering: Buffering,
}

impl WriteQueue {
    /// The queue of a log that ends at `end_offset`, `position` bytes into `segment`, all of it durable. `reserved` bytes
    /// of the segment's file are allocated.
    pub fn new(segment: Offset, position: u32, end_offset: Offset, reserved: u64) -> Self {
        let mut queue = WriteQueue {
            lanes: VecDeque::new(),
            segment_bytes: u64::MAX,
            reserve_whole: false,
            write: None,
            is_write_durable: false,
            stalled: None,
            sync: None,
            seal: None,
            reserve: None,
            space: Space::Enough,
            step_max: RESERVE_STEP_MAX_BYTES,
            step_share: RESERVE_STEP_MAX_BYTES,
            poisoned: false,
            wanted: VecDeque::new(),
            written_offset: end_offset,
            synced_offset: end_offset,
            synced_place: (segment, position),
            journal: Journaling::new(end_offset, (segment, position)),
            buffering: Buffering::default(),
        };
        queue.lanes.push_back(Lane {
            written: position,
            written_batches: position,
            reserved,
            ..Lane::new(segment, position, end_offset)
        });
        queue
    }

    /// Sets the largest size of a segment, and whether to reserve all of it at once, for
    /// [`next_reserve`](Self::next_reserve).
    pub fn set_segment_size(&mut self, segment_bytes: u32, reserve_whole: bool) {
        self.segment_bytes = page_up(u64::from(segment_bytes));
        self.reserve_whole = reserve_whole;
    }

    /// Adds an appended batch that ends at this position of the last segment, and at this offset.
    pub fn appended(&mut self, end_position: u32, end_offset: Offset) {
        if let Some(lane) = self.lanes.back_mut() {
            debug_assert!(end_position > lane.appended && end_offset > lane.end_offset);
            self.buffering.last_batch_bytes = end_position - lane.appended;
            lane.appended = end_position;
            lane.end_offset = end_offset;
            lane.ends.push_back((end_position, end_offset));
        }
    }

    /// A new segment was opened, so the previous one gets no more appends.
    pub fn rolled(&mut self, new_segment: Offset) {
        if let Some(lane) = self.lanes.back_mut() {
            lane.complete = true;
        }
        self.lanes.push_back(Lane::new(new_segment, 0, new_segment));
    }

    /// Requests that all records below `offset` become durable.
    pub fn want_sync(&mut self, offset: Offset) {
        if offset <= self.durable_offset() {
            return;
        }
        if self.wanted.back().is_none_or(|&last| last < offset) {
            return self.wanted.push_back(offset);
        }
        let at = self.wanted.partition_point(|&w| w < offset);
        if self.wanted.get(at) != Some(&offset) {
            self.wanted.insert(at, offset);
        }
    }

    /// The next write, of at most about `bytes_max`. `None` while one is in flight, while space is not reserved, or if
    /// nothing is left to write.
    pub fn next_write(&mut self, bytes_max: u64) -> Option<WriteOp> {
        if self.poisoned || self.write.is_some() || self.seal.is_some() {
            return None;
        }
        let lane = self.lanes.front()?;
        if lane.written == lane.appended || self.defers_write(lane) || self.awaits_retry() {
            return None;
        }
        let file_from = page_down(u64::from(lane.written));
        let file_max = file_from.saturating_add(page_down(bytes_max).max(PAGE_BYTES));
        let data_end = u64::from(lane.appended).min(file_max).min(lane.reserved) as u32;
        let file_to = page_up(u64::from(data_end));
        if data_end <= lane.written {
            return None;
        }
        self.write = Some(WriteOp {
            segment: lane.segment,
            file_from,
            file_to,
            data_end,
        });
        let bytes = data_end - lane.written;
        self.note_write(bytes);
        self.note_bulk(bytes);
        self.plan_buffering(bytes);
        self.write
    }

    /// The write completed.
    pub fn on_written(&mut self, result: Result<(), IoFailed>) {
        let Some(op) = self.write.take() else { return };
        let is_durable = std::mem::take(&mut self.is_write_durable);
        if !self.succeeded(result) {
            return;
        }
        let Some(lane) = self.lanes.front_mut() else {
            return;
        };
        self.stalled = None;
        lane.written = op.data_end;
        while let Some(&(position, offset)) = lane.ends.front()
            && position <= op.data_end
        {
            lane.ends.pop_front();
            lane.written_batches = position;
            self.written_offset = offset;
        }
        if is_durable {
            self.durable(self.written_offset, self.written_place());
        }
    }

    /// The next sync, once the requested records are written. On a full disk, it does not wait for records without
    /// space. `None` while one is in flight, or if the segment is about to be sealed, because that includes a sync.
    pub fn next_sync(&mut self) -> Option<SyncOp> {
        if self.poisoned || self.sync.is_some() || self.seal.is_some() {
            return None;
        }
        let lane = self.lanes.front().filter(|lane| self.is_sync_due(lane))?;
        self.sync = Some(SyncOp {
            segment: lane.segment,
            up_to: self.written_offset,
            position: lane.written_batches,
        });
        self.sync
    }

    fn is_sync_due(&self, lane: &Lane) -> bool {
        let written = self.written_offset;
        let is_ready = |end| end <= written || (written > self.synced_offset && self.is_stuck());
        let is_wanted =
            self.wanted.front().copied().is_some_and(is_ready) && !self.is_for_journal(lane);
        let awaited = is_wanted || self.segment_sync_end().is_some_and(is_ready);
        awaited && !lane.is_to_seal() && !self.are_syncs_blocked()
    }

    /// Begins the requested sync. It also covers all bytes that were written since the request.
    pub fn sync_begins(&mut self) {
        let (_, position) = self.written_place();
        if let Some(sync) = &mut self.sync {
            sync.up_to = self.written_offset;
            sync.position = position;
        }
    }

    /// The sync completed. It covers the bytes that were written before it began.
    pub fn on_synced(&mut self, result: Result<(), IoFailed>) {
        if has(Defect::SyncCoversLaterWrites) {
            self.sync_begins();
        }
        if let Some(op) = self.sync.take()
            && !(result.is_err() && has(Defect::FailedSyncIsRetried))
            && self.succeeded(result)
            && !self.are_syncs_blocked()
        {
            self.durable(op.up_to, (op.segment, op.position));
        }
    }

    /// The seal of the first segment, once that is complete and written, and has no other I/O in flight.
    pub fn next_seal(&mut self) -> Option<SealOp> {
        if self.poisoned || self.space == Space::None || !self.is_idle() {
            return None;
        }
        let lane = self.lanes.front().filter(|lane| lane.is_to_seal())?;
        self.seal = Some(SealOp {
            segment: lane.segment,
            size_bytes: lane.appended,
            up_to: lane.end_offset,
        });
        self.seal
    }

    /// The seal completed. Returns the segment, which is now durable and does not change any more.
    pub fn on_sealed(&mut self, result: Result<(), IoFailed>) -> Option<Offset> {
        let op = self.seal.take()?;
        if !self.succeeded(result) {
            return None;
        }
        self.lanes.pop_front();
        self.durable(op.up_to, (op.segment, op.size_bytes));
        Some(op.segment)
    }

    /// The segment is cut and synced, but the disk has no space for its index files. The disk counts as full until
    /// [`retry_reserve`](Self::retry_reserve) and another seal.
    pub fn on_seal_without_space(&mut self) {
        if let Some(op) = self.seal.take()
            && !self.poisoned
        {
            self.durable(op.up_to, (op.segment, op.size_bytes));
            self.space = Space::None;
        }
    }

    /// Refuses all further work, because the contents of the disk are unknown.
    pub fn poison(&mut self) {
        self.poisoned = true;
    }

    /// True if a write, sync, seal or reservation has failed.
    pub fn is_poisoned(&self) -> bool {
        self.poisoned
    }

    /// True if no I/O is in flight.
    pub fn is_idle(&self) -> bool {
        let has_none = self.write.is_none() && self.sync.is_none() && self.seal.is_none();
        has_none && self.reserve.is_none() && self.journal.is_idle()
    }

    /// True if all records are in the files, all full segments are sealed, and no I/O is in flight.
    pub fn is_at_rest(&self) -> bool {
        self.is_idle() && self.lanes.len() == 1 && self.unwritten_bytes() == 0
    }

    /// Everything below this offset is written to its segment.
    pub fn written_offset(&self) -> Offset {
        self.written_offset
    }

    /// Everything below this offset is durable in its segment.
    pub fn synced_offset(&self) -> Offset {
        self.synced_offset
    }

    /// The place of the written offset: a segment, and a position in its file.
    pub fn written_place(&self) -> (Offset, u32) {
        let lane = self.lanes.front();
        lane.map_or(self.synced_place, |l| (l.segment, l.written_batches))
    }

    /// The place of the synced offset: a segment, and a position in its file.
    pub fn synced_place(&self) -> (Offset, u32) {
        self.synced_place
    }

    /// Everything below this offset is durable, or will be after the syncs that were already requested.
    pub fn sync_target(&self) -> Offset {
        let wanted = self.wanted.back().copied();
        wanted.unwrap_or_else(|| self.durable_offset())
    }

    /// The size of all batches that are appended but not written.
    pub fn unwritten_bytes(&self) -> u64 {
        self.lanes
            .iter()
            .map(|l| u64::from(l.appended - l.written))
            .sum()
    }

    /// True if the segment is not sealed, so more work may follow.
    pub fn is_unsealed(&self, segment: Offset) -> bool {
        self.lanes.iter().any(|l| l.segment == segment)
    }

    /// The oldest segment that is not sealed, and the end of its written part.
    pub fn position(&self) -> (Offset, u32) {
        self.lanes
            .front()
            .map_or((self.written_offset, 0), |l| (l.segment, l.written))
    }

    /// True if the result can be trusted. After one failure, no later success can.
    fn succeeded(&mut self, result: Result<(), IoFailed>) -> bool {
        self.poisoned |= result.is_err();
        !self.poisoned
    }

    fn durable(&mut self, up_to: Offset, place: (Offset, u32)) {
        if up_to > self.synced_offset {
            self.synced_offset = up_to;
            self.synced_place = place;
        }
        self.forget_wanted();
    }

    fn forget_wanted(&mut self) {
        let durable = self.durable_offset();
        while self.wanted.pop_front_if(|w| *w <= durable).is_some() {}
    }

    /// Asserts what must hold between events.
    pub fn invariants(&self) {
        assert!(!self.lanes.is_empty());
        assert!(self.synced_offset <= self.written_offset);
        assert!(self.wanted.iter().is_sorted());
        let last = self.lanes.len() - 1;
        for (i, lane) in self.lanes.iter().enumerate() {
            assert!(lane.written <= lane.appended);
            assert!(lane.complete == (i < last));
            assert!(i == 0 || lane.written == 0, "segments are written in order");
            assert!(lane.ends.iter().is_sorted());
        }
        if let Some(op) = self.write {
            assert!(
                op.file_from.is_multiple_of(PAGE_BYTES) && op.file_to.is_multiple_of(PAGE_BYTES)
            );
            assert!(op.file_from < u64::from(op.data_end) && u64::from(op.data_end) <= op.file_to);
        }
    }
}

impl Lane {
    fn new(segment: Offset, position: u32, end_offset: Offset) -> Self {
        Lane {
            segment,
            appended: position,
            written: 0,
            written_batches: 0,
            reserved: 0,
            growth_from: position,
            complete: false,
            ends: VecDeque::new(),
            end_offset,
        }
    }

    /// True if no more writes follow.
    fn is_to_seal(&self) -> bool {
        self.complete && self.written == self.appended
    }
}

/// The start of the page with byte `n`.
fn page_down(n: u64) -> u64 {
    n - n % PAGE_BYTES
}

/// The first page boundary at or after `n`.
fn page_up(n: u64) -> u64 {
    page_down(n.saturating_add(PAGE_BYTES - 1))
}

#[cfg(test)]
mod tests;
