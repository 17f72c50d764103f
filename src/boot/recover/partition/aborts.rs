//! Reads, rebuilds and writes the `.txnindex` files of a partition during its recovery. A file counts only if its checksum confirms
//! it. Otherwise the aborts come from the segment.

use std::io;
use std::ops::Range;

use super::{Work, had_room, walk};
use crate::base::Offset;
use crate::base::defects::{Defect, has};
use crate::boot::recover::directory::TxnIndex;
use crate::boot::recover::history::replay_for_aborts;
use crate::boot::recover::refusal::Refusal;
use crate::boot::recover::segment::Opened;
use crate::log::abort_checksums::{IndexVerdict, SegmentId};
use crate::log::files::{ABORT_CHECKSUMS, FileKind};
use crate::log::transactions::encode_aborted;
use crate::log::{Producers, Segment};
use crate::shard::storage::producers::stored_producers;
use crate::shard::storage::txn_indexes;

impl Work<'_> {
    /// Adds the aborts of a segment that is not scanned to the history. It `is_final` if they may stay in their file right away.
    pub(super) fn read_aborts(
        &mut self,
        opened: &Opened,
        segment: &Segment,
        end: Offset,
        is_final: bool,
    ) -> Result<(), Refusal> {
        let Some(checksums) = &self.history.checksums else {
            return Ok(());
        };
        let base = segment.base_offset;
        let stored = self.stored_aborts(base)?;
        if segment.size_bytes == 0 && stored.is_empty() {
            return Ok(());
        }
        // A sector that cannot be read is left to the scrub.
        let id = SegmentId::read(&opened.file, segment);
        let verdict = id.map_or(IndexVerdict::Unknown, |id| checksums.verdict(id, &stored));
        if verdict != IndexVerdict::Intact && !has(Defect::TxnIndexesAreTrusted) {
            return self.rebuild_aborts(opened, segment, end, (&stored, verdict));
        }
        let index = TxnIndex::decode(base, &stored);
        if !(is_final && self.history.evict_aborts(&index, base..end)) {
            self.history.add_aborts(index.entries);
        }
        Ok(())
    }

    fn stored_aborts(&self, base: Offset) -> Result<Vec<u8>, Refusal> {
        txn_indexes::stored(self.directory.path, base)
            .map_err(|why| Refusal::io(&self.directory.file(base, FileKind::TxnIndex), why))
    }

    /// Takes from a segment's `.txnindex` what its batches cannot tell: the transactions that began in remote storage or in a lost
    /// segment, if no snapshot has them.
    pub(super) fn inherit_aborts(&mut self, segment: Range<Offset>) -> Result<(), Refusal> {
        let base = segment.start;
        let first = self.directory.segments.first().copied();
        let known_from = self.damages.last().map(|it| it.to.offset).max(first);
        let mut stored = TxnIndex::decode(base, &self.stored_aborts(base)?).entries;
        stored.retain(|it| Some(it.first_offset) < known_from && it.last_offset < segment.end);
        if !stored.is_empty() && stored_producers(self.directory.path, base).is_none() {
            self.history.add_aborts(stored);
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

    /// Derives the aborts from the segment, and stores them with their checksum.
    fn rebuild_aborts(
        &mut self,
        opened: &Opened,
        segment: &Segment,
        end: Offset,
        (stored, verdict): (&[u8], IndexVerdict),
    ) -> Result<(), Refusal> {
        let (base, path) = (segment.base_offset, opened.file.path());
        let mut producers = self.producers_at(base)?;
        let derived = txn_indexes::derive(&opened.file, segment, &mut producers);
        self.history.add_aborts(derived.aborted);
        if verdict == IndexVerdict::Unknown {
            self.inherit_aborts(base..end)?;
        }
        if let Some(offset) = derived.damaged_from {
            if verdict == IndexVerdict::Damaged {
                let why = format!(
                    "its .txnindex is damaged and cannot be rebuilt, because the batch at offset {offset} is damaged too: restore the \
                     segment from another replica or a backup. To start anyway, remove the file {ABORT_CHECKSUMS}; aborted records may \
                     then become visible"
                );
                return Err(Refusal::io(path, io::Error::other(why)));
            }
            // Nothing speaks against the file, and only it knows the rest.
            let rest = TxnIndex::decode(base, stored).entries.into_iter();
            (self.history).add_aborts(rest.filter(|it| (offset..end).contains(&it.last_offset)));
            self.rebuilt = (self.closed.len() + 1, Producers::default());
            return Ok(());
        }
        self.rebuilt = (self.closed.len() + 1, producers);
        let differs =
            encode_aborted(self.history.aborted.range(base..end).map(|it| it.1)) != stored;
        // A compaction keeps the entries of transactions whose records it has removed.
        if differs && (verdict == IndexVerdict::Damaged || !self.may_be_compacted(end)) {
            tracing::warn!(segment = %path.display(), "rebuilding a .txnindex that does not match its segment: check the disk");
        }
        if !self.store_aborts(base..end)? && self.directory.segments.last() == Some(&base) {
            self.scanned.push(path.to_owned()); // The next shutdown must write the file.
        }
        self.store_checksum(segment, end);
        Ok(())
    }

    /// Spares the next start the search for the aborts of this segment.
    pub(super) fn store_checksum(&self, segment: &Segment, end: Offset) {
        let base = segment.base_offset;
        let aborted = Vec::from_iter(self.history.aborted.range(base..end).map(|it| *it.1));
        if self.history.checksums.is_some() || !aborted.is_empty() {
            txn_indexes::store_checksum(&self.log_file(base), segment, &aborted);
        }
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
            Some((at, stored_producers(self.directory.path, base)?))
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
