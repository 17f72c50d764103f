//! The partition's side of the journal: its entries, and the later writes to its segment.

use super::{Effects, Partition};
use crate::log::write_plan::{JournalOp, Journaled};

#[doc(hidden)]
impl Partition {
    /// Sends pieces up to this size to the driver's journal. By default there is none.
    pub fn use_journal(&mut self, entry_bytes_max: u32) {
        self.entry_bytes_max = entry_bytes_max;
        self.admit_to_journal();
    }

    /// Lets the pieces after a large one bypass the journal, too.
    pub fn allow_bulk(&mut self, is_allowed: bool) {
        self.writes.allow_bulk(is_allowed);
    }

    /// Lets the first records go to the journal while the driver creates the files.
    pub fn precede_files(&mut self, out: &mut Effects) {
        self.writes.precede_files();
        self.pump(out);
    }

    /// Files that are about to change their contents or their owner get no more entries.
    pub(super) fn admit_to_journal(&mut self) {
        let is_steady = self.truncating.is_none() && self.closed.is_none();
        let bytes = if is_steady { self.entry_bytes_max } else { 0 };
        self.writes.set_entry_bytes_max(bytes);
    }

    /// The journal's next block has room for the entry that [`Effect::Journal`](super::Effect::Journal) has requested. With `None`, the request has ended.
    pub fn begin_entry(&mut self, out: &mut Effects) -> Option<JournalOp> {
        let op = self.writes.begin_entry();
        if op.is_none() {
            self.pump(out);
        }
        op
    }

    /// The journal has dealt with the request.
    pub fn on_journaled(&mut self, result: Journaled, out: &mut Effects) {
        self.writes.on_journaled(result);
        if result != Journaled::Refused {
            return self.progress(out);
        }
        // The next piece asks again.
        self.writes.set_entry_bytes_max(0);
        self.pump(out);
        self.admit_to_journal();
    }

    /// Starts to write the records that only the journal has.
    pub fn write_journaled(&mut self, out: &mut Effects) {
        if self.unavailable().is_none() {
            self.writes.want_in_segment(self.writes.journaled_offset());
            self.pump(out);
        }
    }

    /// Starts to make the segment durable as far as the journal has records of it.
    pub fn sync_journaled(&mut self, out: &mut Effects) {
        if self.unavailable().is_none() {
            self.writes
                .want_segment_sync(self.writes.journaled_offset());
            self.pump(out);
        }
    }

    /// True if the journal has records that the segment lacks.
    pub fn has_deferred(&self) -> bool {
        self.writes.written_offset() < self.writes.journaled_offset()
    }
}
