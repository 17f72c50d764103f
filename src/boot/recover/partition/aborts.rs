//! Reads, rebuilds and writes the `.txnindex` files of a partition during its recovery.

use std::io;
use std::ops::Range;

use super::{Work, had_room, walk};
use crate::base::Offset;
use crate::boot::recover::history::replay_for_aborts;
use crate::boot::recover::refusal::Refusal;
use crate::boot::recover::segment::Opened;
use crate::log::{Producers, Segment};
use crate::protocol::records::BatchView;

impl Work<'_> {
    /// Adds the `.txnindex` of an older segment to the history. It `is_final` if no scan of the segment follows.
    pub(super) fn read_aborts(
        &mut self,
        segment: Range<Offset>,
        is_final: bool,
    ) -> Result<(), Refusal> {
        if self.directory.txn_indexes.contains(&segment.start) {
            let index = self.directory.txn_index(segment.start);
            let index = index.map_err(|why| Refusal::io(&self.job.directory, why))?;
            if !(is_final && self.history.evict_aborts(&index, segment.clone())) {
                self.history.load_aborts(&index, segment.end);
            }
        }
        Ok(())
    }

    /// Frees the aborts of an older segment after its scan. They stay in memory if its file differs, as on a full disk.
    pub(super) fn evict_aborts(&mut self, segment: Range<Offset>) {
        let mut known = self
            .history
            .aborted
            .range(segment.clone())
            .map(|(_, txn)| txn)
            .peekable();
        if known.peek().is_some()
            && let Ok(index) = self.directory.txn_index(segment.start)
            && known.eq(&index.entries)
        {
            self.history.evict_aborts(&index, segment);
        }
    }

    /// Replaces a damaged `.txnindex`. This reads only batch headers and markers, so damaged records do not prevent the start.
    pub(super) fn rebuild_aborts(
        &mut self,
        opened: &Opened,
        segment: &Segment,
        end: Offset,
    ) -> Result<(), Refusal> {
        tracing::info!(segment = %opened.file.path().display(), "rebuilding a damaged .txnindex");
        let mut producers = self.producers_at(segment.base_offset)?;
        let mut damaged = None;
        walk(opened, segment, |header, bytes| {
            let is_intact = || BatchView::first(bytes).is_ok_and(|it| it.verify_checksum().is_ok());
            if header.attributes.is_control() && !is_intact() {
                damaged.get_or_insert(header.base_offset);
            }
            let aborted = replay_for_aborts(&mut producers, header, bytes);
            self.history
                .aborted
                .extend(aborted.map(|txn| (txn.last_offset, txn)));
        })?;
        if let Some(offset) = damaged {
            let why = format!(
                "cannot rebuild the .txnindex, because the transaction marker at offset {offset} is damaged: restore the segment from \
                 another replica or a backup. To start anyway, remove its .txnindex.rebuild file; aborted records may then become visible"
            );
            return Err(Refusal::io(opened.file.path(), io::Error::other(why)));
        }
        self.rebuilt = (self.closed.len() + 1, producers);
        self.store_aborts(segment.base_offset..end).map(drop)
    }

    /// Writes the `.txnindex` of the segment with these offsets. Returns false if the disk has no room for it.
    pub(super) fn store_aborts(&self, offsets: Range<Offset>) -> Result<bool, Refusal> {
        let base = offsets.start;
        let aborted = self.history.aborted.range(offsets).map(|(_, txn)| txn);
        let written = self.directory.write_aborted(base, aborted);
        let is_stored = had_room(written, &self.log_file(base))?;
        if !is_stored {
            self.directory.discard_aborted(base); // They are in memory.
        }
        Ok(is_stored)
    }

    /// The producers at the beginning of the next segment. Without its snapshot, they come from the nearest earlier state and the
    /// batch headers since: an abort in this segment may end a transaction that began there.
    pub(super) fn producers_at(&mut self, base: Offset) -> Result<Producers, Refusal> {
        let rebuilt = std::mem::take(&mut self.rebuilt);
        let stored = (rebuilt.0..=self.closed.len()).rev().find_map(|at| {
            let base = self.closed.get(at).map_or(base, |it| it.base_offset);
            Some((at, self.directory.producers_at(base)?))
        });
        let (at, mut producers) = stored.unwrap_or(rebuilt);
        for segment in &self.closed[at..] {
            if self
                .damages
                .iter()
                .any(|it| it.segment == segment.base_offset)
            {
                producers = Producers::default(); // Its markers are lost, so open transactions may have ended.
                continue;
            }
            walk(
                &self.open(segment.base_offset)?,
                segment,
                |header, bytes| {
                    replay_for_aborts(&mut producers, header, bytes);
                },
            )?;
        }
        Ok(producers)
    }
}
