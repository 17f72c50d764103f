//! Ends the transactions whose markers were in a lost segment.
//!
//! Without its abort marker, the earlier records of a transaction would be read as committed. So `read_committed` consumers get an
//! error for them until the segment is back, or its loss is accepted. The acceptance writes markers into the gap. An entry in the list
//! of aborts would not be enough, because a consumer skips the producer's records until it sees the marker.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::ops::Range;

use super::directory::Directory;
use super::history::replay_for_aborts;
use super::segment::Opened;
use crate::base::{LeaderEpoch, Offset, ProducerId};
use crate::io::files::replace;
use crate::log::Producers;
use crate::log::files::FileKind;
use crate::log::locate::{Extent, Scan};
use crate::log::transactions::marker_bytes;
use crate::protocol::records::{BatchHeader, BatchView, EndTxnMarker};
use crate::shard::storage::producers::stored_producers;

/// The contents of a `.gap` file that a start has handled. Later starts may lack the snapshots that show which transactions went on.
const HANDLED: &[u8] = b"The transactions that ended in this gap are aborted.\n";

/// The transactions that began before a gap, and may have ended in it.
pub(super) struct Unfinished {
    pub ids: Vec<ProducerId>,
    producers: Producers,
    /// The first snapshot after the gap.
    known_at: Option<Offset>,
}

impl Unfinished {
    pub(super) fn at(directory: &Directory<'_>, gap: &Range<Offset>) -> Unfinished {
        let stored = |at: &Offset| Some((*at, stored_producers(directory.path, *at)?));
        let bases = directory.segments.range(..gap.start).rev();
        let known = [&gap.start].into_iter().chain(bases).find_map(stored);
        let (from, mut producers) = known.unwrap_or((Offset::ZERO, Producers::default()));
        for_each_batch(directory, from..gap.start, |header, marker| {
            replay_for_aborts(&mut producers, header, marker);
        });
        let later = directory.snapshots.range(gap.end..).find_map(stored);
        let open_later = |id| later.as_ref()?.1.get(id)?.txn_first_offset;
        // A compaction may have removed the first batches of a transaction, so the two first offsets can differ.
        let ended = producers.iter().filter(|(id, it)| {
            it.txn_first_offset.is_some() && open_later(*id).is_none_or(|first| first >= gap.start)
        });
        let ids = ended.map(|(id, _)| id).collect();
        let known_at = later.map(|it| it.0);
        Unfinished {
            ids,
            producers,
            known_at,
        }
    }

    /// Their abort markers, at the last offsets of the gap. Each replica arrives at the same bytes.
    fn markers(&self, gap: &Range<Offset>, leader_epoch: LeaderEpoch) -> io::Result<Vec<u8>> {
        let first = gap.end.plus(-(self.ids.len() as i64)).max(gap.start);
        let entries = self.ids.iter();
        let entries = entries.filter_map(|id| Some((*id, self.producers.get(*id)?)));
        let mut all = Vec::new();
        for (offset, (id, entry)) in (first.get()..gap.end.get()).zip(entries) {
            let marker = EndTxnMarker {
                committed: false,
                coordinator_epoch: entry.coordinator_epoch.max(0),
            };
            let bytes = marker.batch(entry.last_timestamp, id, entry.epoch);
            let bytes = bytes.map_err(io::Error::other)?;
            let batch = BatchView::first(&bytes).map_err(io::Error::other)?;
            let header = BatchHeader {
                base_offset: Offset(offset),
                leader_epoch,
                ..*batch.header()
            };
            all.extend(header.encode());
            all.extend(batch.payload());
        }
        Ok(all)
    }
}

/// True if a compacted log still has records of a transaction that has ended in the gap.
pub(super) fn lacks_markers(directory: &Directory<'_>, gap: &Range<Offset>) -> bool {
    let unfinished = Unfinished::at(directory, gap);
    let starts = unfinished.ids.iter();
    let starts = starts.filter_map(|id| unfinished.producers.get(*id)?.txn_first_offset);
    // Without a later snapshot, the transactions may still be open.
    let (Some(first), Some(known)) = (starts.min(), unfinished.known_at) else {
        return false;
    };
    let base = directory.segments.range(..=first).next_back();
    let mut open = BTreeSet::new();
    let offsets = base.copied().unwrap_or(first)..known;
    for_each_batch(directory, offsets, |header, _| {
        if header.attributes.is_control() {
            open.remove(&header.producer_id);
        } else if header.attributes.is_transactional()
            && header.record_count > 0
            && header.base_offset < gap.start
        {
            open.insert(header.producer_id);
        }
    });
    unfinished.ids.iter().any(|id| open.contains(id))
}

/// Visits the batches of the segments that begin in this range, each with the bytes of its marker.
fn for_each_batch(
    directory: &Directory<'_>,
    bases: Range<Offset>,
    mut visit: impl FnMut(&BatchHeader, &[u8]),
) {
    for base in directory.segments.range(bases) {
        let Ok(opened) = Opened::open(directory, *base) else {
            continue;
        };
        let (from, end) = (0, opened.len);
        let mut scan = Scan::new(&opened.file, Extent { from, end });
        // Damage is left to recovery and to the scrub.
        while let Ok(Some(batch)) = scan.next()
            && let Ok(marker) = marker_bytes(&opened.file, &batch)
        {
            visit(&batch.header, &marker);
        }
    }
}

/// Gives each newly accepted gap a segment with the markers that it needs.
pub(super) fn close_accepted(directory: &mut Directory<'_>) -> io::Result<()> {
    for start in directory.gaps.clone() {
        let acceptance = directory.acceptance(start);
        let later = directory.segments.iter().chain(directory.lost.keys());
        let end = later.filter(|it| **it >= start).min().copied();
        let before = directory.segments.range(..start).next_back();
        let (Some(before), Some(end)) = (before, end.filter(|it| *it > start)) else {
            continue;
        };
        if fs::read(&acceptance)? == HANDLED
            || Opened::open(directory, *before)?.reached() > Some(start)
        {
            continue;
        }
        let gap = start..end;
        let epochs = directory.leader_epochs().unwrap_or_default();
        let epoch = epochs.epoch_for(end.plus(-1)).unwrap_or(LeaderEpoch(0));
        let markers = Unfinished::at(directory, &gap).markers(&gap, epoch)?;
        if markers.is_empty() {
            let _ = replace(&acceptance, HANDLED); // The next start tries again.
            continue;
        }
        directory.remove_indexes(start);
        replace(&directory.file(start, FileKind::Log), &markers)?;
        directory.indexes.remove(&start);
        directory.txn_indexes.remove(&start);
        directory.segments.insert(start);
        directory.has_transactions = true;
        tracing::warn!(
            directory = %directory.path.display(), from_offset = %start, to_offset = %end,
            "aborted the transactions whose markers were in a lost segment"
        );
    }
    Ok(())
}
