//! Moves the aborted transactions of a partition between memory and [their files](crate::log::evicted_aborts).

use std::ops::Range;

use super::{Effects, Partition};
use crate::base::defects::{Defect, has};
use crate::base::{Now, Offset};
use crate::limits::COMPACTION_ABORT_BLOCKS_MAX;
use crate::log::compaction::Dirt;
use crate::log::evicted_aborts::{AbortLookup, EvictedAborts};
use crate::log::transactions::AbortedTxn;

#[doc(hidden)]
impl Partition {
    /// Takes the blocks that recovery has left in their files.
    pub fn set_evicted_aborts(&mut self, evicted: EvictedAborts) {
        self.evicted_aborts = evicted;
    }

    pub fn evicted_aborts(&self) -> &EvictedAborts {
        &self.evicted_aborts
    }

    /// Frees the memory of the entries that the `.txnindex` of a sealed segment has. From then on, only
    /// [`look_up_aborts`](Self::look_up_aborts) finds them.
    pub fn evict_aborts(&mut self, segment: Offset, stored: &[AbortedTxn]) {
        // Retention may have deleted the segment while its file was written.
        if segment < self.log.first_base() {
            return;
        }
        self.evicted_aborts.insert(segment, stored);
        // Entries that were corrected meanwhile differ from the stored ones, and stay.
        let mut stored = stored.iter().peekable();
        self.transactions.aborted.retain(|txn| {
            while (stored.next_if(|it| it.last_offset < txn.last_offset)).is_some() {}
            stored.peek() != Some(&txn)
        });
        self.transactions.aborted.shrink_to_fit();
    }

    /// Takes the entries of a segment back into memory, before a truncation makes it the active one.
    pub fn restore_aborts(&mut self, segment: Offset, stored: Vec<AbortedTxn>) {
        self.evicted_aborts.remove(segment..segment.next());
        self.correct_aborts(stored);
    }

    /// Begins the search for the aborted transactions with records at these offsets.
    pub fn look_up_aborts(&self, offsets: Range<Offset>) -> AbortLookup {
        let found = (self.transactions).aborted_between(offsets.start, offsets.end);
        let blocks = self.evicted_aborts.overlapping(offsets.clone());
        let blocks = blocks.filter(|_| !has(Defect::EvictedAbortsAreSkipped));
        AbortLookup {
            found: found.copied().collect(),
            blocks: blocks.copied().collect(),
            offsets,
        }
    }

    /// Begins the search for the aborted transactions whose markers are in a segment.
    pub fn look_up_aborts_in(&self, segment: Offset) -> AbortLookup {
        let end = self.log.next_segment(segment).unwrap_or(Offset(i64::MAX));
        let later = self.transactions.aborted_from(segment).iter().copied();
        AbortLookup {
            offsets: segment..end,
            found: later.take_while(|it| it.last_offset < end).collect(),
            blocks: self.evicted_aborts.of_segment(segment).to_vec(),
        }
    }

    /// Begins the search for the aborted transactions of a compaction. It holds them in memory, so if there are very many, this leaves
    /// the later segments to the next compaction.
    pub fn look_up_aborts_to_compact(&self, dirt: &mut Dirt) -> AbortLookup {
        let mut dirty = self.evicted_aborts.overlapping(dirt.from..Offset(i64::MAX));
        if let Some(last) = dirty.nth(COMPACTION_ABORT_BLOCKS_MAX) {
            dirt.sources
                .retain(|it| it.segment.base_offset <= last.segment);
        }
        let end = dirt.sources.last().map_or(dirt.from, |it| it.next_base);
        AbortLookup {
            found: self.transactions.aborted.clone(),
            ..self.look_up_aborts(Offset::ZERO..end)
        }
    }

    /// True if an aborted transaction has records at or after this offset.
    pub fn has_aborts_from(&self, offset: Offset) -> bool {
        let mut blocks = self.evicted_aborts.overlapping(offset..Offset(i64::MAX));
        !self.transactions.aborted_from(offset).is_empty() || blocks.next().is_some()
    }

    /// The number of aborted transactions that end in the active segment.
    pub fn active_aborts(&self) -> usize {
        let base = self.log.active().segment.base_offset;
        self.transactions.aborted_from(base).len()
    }

    /// Rolls the active segment, so that its aborted transactions can be evicted. Returns false if that is not possible now.
    pub fn roll_for_aborts(&mut self, now: Now, out: &mut Effects) -> bool {
        let is_busy = self.is_held || self.truncating.is_some() || !self.to_seal.is_empty();
        let is_writable = self.unavailable().is_none() && !self.writes.is_out_of_space();
        if is_busy || !is_writable || self.active_aborts() == 0 {
            return false;
        }
        let roll = self.log.roll_to_new(now.wall);
        self.rolled(roll);
        self.progress(out);
        true
    }

    /// Removes the blocks of segments that are deleted or no longer sealed.
    pub(super) fn trim_evicted_aborts(&mut self) {
        let (first, active) = (self.log.first_base(), self.log.active().segment);
        self.evicted_aborts.remove(Offset::ZERO..first);
        (self.evicted_aborts).remove(active.base_offset..Offset(i64::MAX));
    }
}
