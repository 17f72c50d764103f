//! Decides which appends go to the journal, and knows how far it has them.
//!
//! An entry begins where the synced part of the segment or the previous entry ends. So segment and journal together never
//! have a gap. A piece that is too large for an entry is written to the segment, with all earlier bytes, and synced there.
//!
//! The segment gets journaled bytes once they are many, or when the driver asks for that.
//!
//! An entry needs reserved space in the segment, except for the first ones of a new partition. Those have a [`FilesNote`].

use super::{Lane, WriteQueue};
use crate::base::Offset;
use crate::base::defects::{Defect, has};
use crate::limits::{BULK_ENTRY_DIVISOR, BULK_WRITES, DEFERRED_BYTES_MAX, SMALL_WRITES_MAX};

/// A range of a segment for the journal. It is empty if only earlier entries have to become durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct JournalOp {
    /// The segment, by base offset.
    pub segment: Offset,
    pub from: u32,
    pub to: u32,
    /// The offset after the last batch.
    pub up_to: Offset,
    /// True if somebody waits until these records are durable.
    pub wants_sync: bool,
    pub note: Option<FilesNote>,
}

/// What the journal has to know about the files of a new partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FilesNote {
    /// They may not exist yet, so a replay has to create them.
    Missing,
    /// They are durable. If a replay does not find them, somebody has removed them.
    Made,
}

/// What has become of an entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Journaled {
    /// The journal has no room, or has failed. The segment has to take the records.
    Refused,
    /// It survives the end of the process.
    Written,
    /// It survives a power cut, and so do all earlier entries.
    Durable,
}

/// An offset, with its segment and its position there.
pub(crate) type Mark = (Offset, (Offset, u32));

#[derive(Clone, Debug)]
pub(super) struct Journaling {
    /// The largest entry. 0 without a journal.
    bytes_max: u32,
    entry: Entry,
    written: Mark,
    durable: Mark,
    /// Earlier bytes have left the memory, from which an entry is copied.
    in_memory: (Offset, u32),
    /// The segment has to get the records below this offset.
    write_wanted: Offset,
    /// And it has to be synced up to this one.
    sync_wanted: Offset,
    /// The writes to the segment since the last one that was too large for an entry.
    small_writes: u32,
    /// The remaining writes of a bulk load, during which the journal takes only tiny pieces.
    bulk_writes: u8,
    allows_bulk: bool,
    /// Entries need not wait for the reservation in flight, which creates the partition's files.
    may_precede_files: bool,
    /// The state of the files, for as long as the journal's last durable note may say that they are missing.
    files: Option<FilesNote>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Entry {
    None,
    /// The partition waits for the journal's next block.
    Requested,
    Begun(JournalOp),
}

impl Journaling {
    pub(super) fn new(end: Offset, place: (Offset, u32)) -> Journaling {
        Journaling {
            bytes_max: 0,
            entry: Entry::None,
            written: (end, place),
            durable: (end, place),
            in_memory: place,
            write_wanted: end,
            sync_wanted: end,
            small_writes: 0,
            bulk_writes: 0,
            allows_bulk: false,
            may_precede_files: false,
            files: None,
        }
    }

    pub(super) fn on_reserved(&mut self, has_succeeded: bool) {
        self.may_precede_files = false;
        if has_succeeded && self.files.is_some() {
            self.files = Some(FilesNote::Made);
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.entry == Entry::None
    }

    fn piece_bytes_max(&self) -> u32 {
        match self.bulk_writes {
            0 => self.bytes_max,
            _ => self.bytes_max / BULK_ENTRY_DIVISOR,
        }
    }
}

impl Lane {
    /// The position of a place in this segment. It is 0 for an earlier segment.
    pub(super) fn position_of(&self, (segment, position): (Offset, u32)) -> u32 {
        if segment == self.segment { position } else { 0 }
    }
}

#[doc(hidden)]
impl WriteQueue {
    /// Sets the size of the largest entry. With 0, the segment gets all records at once.
    pub fn set_entry_bytes_max(&mut self, bytes: u32) {
        self.journal.bytes_max = bytes;
    }

    /// Lets the pieces after a large one bypass the journal, too. This takes effect at the next write.
    pub(crate) fn allow_bulk(&mut self, is_allowed: bool) {
        self.journal.allows_bulk = is_allowed;
    }

    /// Lets small entries begin while the first reservation is in flight.
    pub fn precede_files(&mut self) {
        self.journal.may_precede_files = self.reserve.is_some_and(|it| it.from == 0);
    }

    /// True if the journal has records for which the segment has no space yet, or no file.
    pub fn is_ahead_of_files(&self) -> bool {
        self.journal.files == Some(FilesNote::Missing)
    }

    /// True if a replay may create the partition's files.
    pub fn may_be_created(&self) -> bool {
        self.journal.files.is_some()
    }

    /// The bytes before this place are no longer in memory.
    pub fn evicted(&mut self, place: (Offset, u32)) {
        self.journal.in_memory = self.journal.in_memory.max(place);
    }

    /// True if the partition now needs a place in the journal's next block.
    pub fn next_entry(&mut self) -> bool {
        let is_needed = self.journal.is_idle() && self.plan_entry().is_some();
        if is_needed {
            self.journal.entry = Entry::Requested;
        }
        is_needed
    }

    /// Begins the requested entry, with everything that was appended until now. `None` if it is no longer needed or possible.
    pub fn begin_entry(&mut self) -> Option<JournalOp> {
        let op = self.plan_entry();
        self.journal.entry = op.map_or(Entry::None, Entry::Begun);
        self.journal.files = op.and_then(|it| it.note).or(self.journal.files);
        op
    }

    /// The journal has dealt with the entry.
    pub fn on_journaled(&mut self, result: Journaled) {
        let entry = std::mem::replace(&mut self.journal.entry, Entry::None);
        let Entry::Begun(op) = entry else { return };
        if result == Journaled::Refused || self.poisoned {
            return;
        }
        self.journal.written = (op.up_to, (op.segment, op.to));
        if result == Journaled::Durable {
            self.journal.durable = self.journal.written;
            self.forget_wanted();
            if op.note == Some(FilesNote::Made) {
                self.journal.files = None;
            }
        }
    }

    /// Requests that the segment gets the records below `offset`.
    pub fn want_in_segment(&mut self, offset: Offset) {
        self.journal.write_wanted = self.journal.write_wanted.max(offset);
    }

    /// Requests that the segment gets them, and is synced.
    pub fn want_segment_sync(&mut self, offset: Offset) {
        self.want_in_segment(offset);
        self.journal.sync_wanted = self.journal.sync_wanted.max(offset);
    }

    /// The end of the last entry. If the synced offset is below it, the partition depends on the journal.
    pub fn journaled_offset(&self) -> Offset {
        self.journal.written.0
    }

    /// The place of that offset.
    pub fn journaled_place(&self) -> (Offset, u32) {
        self.journal.written.1
    }

    /// The end of the records that survive the end of the process, and its place.
    pub fn kept(&self) -> Mark {
        (self.written_offset, self.written_place()).max(self.journal.written)
    }

    /// The end of the records that survive a power cut, and its place.
    pub fn durable_end(&self) -> Mark {
        (self.synced_offset, self.synced_place).max(self.journal.durable)
    }

    /// Everything below this offset survives a power cut.
    pub fn durable_offset(&self) -> Offset {
        self.synced_offset.max(self.journal.durable.0)
    }

    fn plan_entry(&self) -> Option<JournalOp> {
        let records = self.plan_records();
        if self.journal.files != Some(FilesNote::Made) {
            return records;
        }
        let (up_to, (segment, end)) = self.journal.written;
        let mut op = records.unwrap_or(JournalOp {
            segment,
            from: end,
            to: end,
            up_to,
            wants_sync: true,
            note: None,
        });
        (op.wants_sync, op.note) = (true, Some(FilesNote::Made));
        (self.journal.bytes_max > 0 && !self.poisoned).then_some(op)
    }

    #[inline]
    fn plan_records(&self) -> Option<JournalOp> {
        let lane = self.lanes.front()?;
        let is_syncing = |wanted: &Offset| self.sync.is_some_and(|sync| *wanted <= sync.up_to);
        let wants_sync = self.wanted.back().is_some_and(|it| !is_syncing(it));
        let is_needed = wants_sync || self.kept().0 < lane.end_offset;
        if !is_needed || !self.is_for_journal(lane) {
            return None;
        }
        // Neither the later write to the segment nor a replay may fail for lack of space.
        let has_place =
            u64::from(lane.appended) <= lane.reserved || has(Defect::JournalNeedsNoSpace);
        let may_precede = self.journal.may_precede_files && lane.appended <= self.journal.bytes_max;
        ((has_place || may_precede) && !self.poisoned).then(|| JournalOp {
            segment: lane.segment,
            from: self.next_entry_from(lane),
            to: lane.appended,
            up_to: lane.end_offset,
            wants_sync,
            note: (!has_place).then_some(FilesNote::Missing),
        })
    }

    fn next_entry_from(&self, lane: &Lane) -> u32 {
        let in_segment = match has(Defect::JournalLeavesGap) {
            true => self.written_place(),
            false => self.synced_place,
        };
        let in_journal = match self.journal.entry {
            Entry::Begun(op) => (op.segment, op.to),
            Entry::None | Entry::Requested => self.journal.written.1,
        };
        lane.position_of(in_segment.max(in_journal))
    }

    /// True if the journal can make all records of the segment durable.
    pub(super) fn is_for_journal(&self, lane: &Lane) -> bool {
        if self.journal.bytes_max == 0 || lane.complete || self.is_out_of_space() {
            return false;
        }
        if self.buffering.bypasses_journal() && !self.journal.may_precede_files {
            return false;
        }
        let from = self.next_entry_from(lane);
        lane.appended - from <= self.journal.piece_bytes_max()
            && lane.position_of(self.journal.in_memory) <= from
    }

    /// True if the segment does not need its unwritten bytes yet.
    pub(super) fn defers_write(&self, lane: &Lane) -> bool {
        self.is_for_journal(lane)
            && self.journal.write_wanted <= self.written_offset
            && lane.appended - lane.written < DEFERRED_BYTES_MAX
    }

    /// The bytes that are written to the oldest unsealed segment, but not synced there.
    #[inline]
    pub(crate) fn unsynced_bytes(&self) -> u32 {
        let unsynced = |it: &Lane| {
            it.written_batches
                .saturating_sub(it.position_of(self.synced_place))
        };
        self.lanes.front().map_or(0, unsynced)
    }

    pub fn is_segment_sync_wanted(&self) -> bool {
        self.synced_offset < self.journal.sync_wanted
    }

    /// The end of the records that are wanted on the disk in their segment, if some of them are not synced there.
    pub(super) fn segment_sync_end(&self) -> Option<Offset> {
        Some(self.journal.sync_wanted).filter(|_| self.is_segment_sync_wanted())
    }

    /// A write of records that the journal already has is no sign of a bulk load, whatever its size is.
    pub(super) fn note_bulk(&mut self, bytes: u32) {
        let is_large = |lane: &Lane| {
            let piece = bytes.min(lane.appended - self.next_entry_from(lane));
            self.journal.bytes_max > 0 && piece > self.journal.bytes_max
        };
        self.journal.bulk_writes = if !self.journal.allows_bulk {
            0
        } else if self.lanes.front().is_some_and(is_large) {
            BULK_WRITES
        } else {
            self.journal.bulk_writes.saturating_sub(1)
        };
    }

    /// Only a sync leads back to the journal after a large write. With `acks=1`, nobody else may ever ask for one.
    pub(super) fn note_write(&mut self, bytes: u32) {
        let is_excluded = self
            .lanes
            .front()
            .is_some_and(|it| !self.is_for_journal(it));
        let journal = &mut self.journal;
        let is_small = bytes <= journal.bytes_max && !self.buffering.bypasses_journal();
        journal.small_writes = match is_excluded && is_small {
            true => journal.small_writes + 1,
            false => 0,
        };
        if journal.small_writes > SMALL_WRITES_MAX {
            journal.small_writes = 0;
            journal.sync_wanted = journal.sync_wanted.max(self.written_offset);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LARGE: u32 = 40_000;
    const MEDIUM: u32 = 10_000;
    const TINY: u32 = 500;

    fn queue(allows_bulk: bool) -> WriteQueue {
        let mut queue = WriteQueue::new(Offset(0), 0, Offset(0), 1 << 30);
        queue.set_entry_bytes_max(32 << 10);
        queue.allow_bulk(allows_bulk);
        queue
    }

    /// Makes one more batch durable, and returns true if the journal took it.
    fn is_journaled(queue: &mut WriteQueue, bytes: u32) -> bool {
        let (offset, (_, position)) = queue.durable_end();
        let end = Offset(offset.0 + 1);
        queue.appended(position + bytes, end);
        queue.want_sync(end);
        let has_entry = queue.next_entry() && queue.begin_entry().is_some();
        queue.on_journaled(Journaled::Durable);
        queue.next_write_or_durable(1 << 20);
        queue.on_written(Ok(()));
        assert_eq!(queue.durable_offset(), end);
        has_entry
    }

    #[test]
    fn after_a_large_piece_only_tiny_ones_are_journaled_for_a_while() {
        let queue = &mut queue(true);
        assert!(!is_journaled(queue, LARGE));
        assert!(is_journaled(queue, TINY));
        assert!((0..BULK_WRITES).all(|_| !is_journaled(queue, MEDIUM)));
        // These fill several deferred writes.
        assert!((0..100).all(|_| is_journaled(queue, MEDIUM)));
    }

    #[test]
    fn a_bulk_load_lasts_only_while_the_driver_allows_it() {
        let queue = &mut queue(false);
        assert!(!is_journaled(queue, LARGE) && is_journaled(queue, MEDIUM));
        queue.allow_bulk(true);
        assert!(!is_journaled(queue, LARGE));
        queue.allow_bulk(false);
        assert!(!is_journaled(queue, MEDIUM) && is_journaled(queue, MEDIUM));
    }
}
