//! Finds the state of a log's producers at an offset in its files. All functions here block.

use std::fs;
use std::io;
use std::ops::Range;
use std::path::Path;

use crate::base::Offset;
use crate::io::files::remove_file;
use crate::io::segment_file::SegmentFile;
use crate::limits::REPLAYED_PRODUCERS_MAX;
use crate::log::files::{FileKind, FileName};
use crate::log::locate::{Extent, LocateError, Scan};
use crate::log::transactions::{AbortedTxn, marker_bytes};
use crate::log::{Producers, Segment};
use crate::shard::storage::open_files::segment_path;

/// The producers at an offset, from remote storage. They replace the snapshot at the start of the local log.
#[derive(Clone)]
pub(crate) struct RemoteSnapshot {
    pub offset: Offset,
    pub producers: Producers,
}

/// The snapshot file at an offset, if it is intact.
pub(crate) fn stored_snapshot(directory: &Path, offset: Offset) -> Option<Vec<u8>> {
    let stored = fs::read(segment_path(directory, offset, FileKind::Snapshot)).ok();
    stored.filter(|it| Producers::decode_snapshot(it).is_ok())
}

/// The producers at the beginning of a segment, if its snapshot shows them.
pub(crate) fn stored_producers(directory: &Path, base: Offset) -> Option<Producers> {
    if base == Offset::ZERO {
        return Some(Producers::default());
    }
    let stored = fs::read(segment_path(directory, base, FileKind::Snapshot)).ok()?;
    Producers::decode_snapshot(&stored).ok()
}

/// The snapshot at the end of a closed segment. It is rebuilt if its file is missing or damaged. If the log `starts_remotely`, that
/// needs an earlier snapshot, because transactions may have begun before the first local segment.
pub(crate) fn snapshot_after(
    directory: &Path,
    segment: &Segment,
    end: Offset,
    remote: Option<RemoteSnapshot>,
    starts_remotely: bool,
) -> io::Result<Vec<u8>> {
    if let Some(stored) = stored_snapshot(directory, end) {
        return Ok(stored);
    }
    let names = names(directory)?;
    let earlier = match remote {
        Some(it) => (it.offset <= end).then_some((it.offset, it.producers)),
        // The caller has seen the first snapshot, but it may be gone by now.
        None if starts_remotely => last_snapshot(directory, &names, end),
        None => Some(last_snapshot(directory, &names, end).unwrap_or_else(no_producers)),
    };
    let Some((from, producers)) = earlier else {
        let why = format!("no snapshot has the producer state at offset {end}");
        return Err(io::Error::other(why));
    };
    let producers = replay(directory, &names, segment, from, producers, 0);
    Ok(producers.map_err(io::Error::other)?.encode_snapshot())
}

/// The aborts from the snapshot's offset on, until all transactions that are open in it have ended, and the offset after the last of
/// their markers. `None` if one is still open. `segments` have their base offsets and the sizes of their files.
pub(crate) fn aborts_after(
    directory: &Path,
    segments: &[(Offset, u32)],
    mut snapshot: RemoteSnapshot,
) -> Result<Option<(Vec<AbortedTxn>, Offset)>, LocateError> {
    let (from, producers) = (snapshot.offset, &mut snapshot.producers);
    let is_open = |it: &Producers| it.first_open_transaction().is_some_and(|it| it < from);
    let mut aborted = Vec::new();
    let mut reached = from;
    for (base, size_bytes) in segments.iter().filter(|it| it.1 > 0) {
        if !is_open(producers) {
            break;
        }
        let file = SegmentFile::open(&segment_path(directory, *base, FileKind::Log))?;
        let end = u64::from(*size_bytes);
        let mut scan = Scan::new(&file, Extent { from: 0, end });
        while is_open(producers)
            && let Some(batch) = scan.next()?
        {
            if batch.header.base_offset >= from {
                let marker = marker_bytes(&file, &batch)?;
                aborted.extend(producers.replay_batch(&batch.header, &marker));
                producers.keep_at_most(REPLAYED_PRODUCERS_MAX);
                reached = batch.header.next_offset();
            }
        }
    }
    Ok((!is_open(producers)).then_some((aborted, reached)))
}

/// Removes the snapshots at these offsets durably.
pub(crate) fn remove_snapshots(directory: &Path, offsets: Range<Offset>) -> io::Result<()> {
    for name in names(directory)? {
        if name.kind == FileKind::Snapshot && offsets.contains(&name.offset) {
            remove_file(&directory.join(name.to_string()))?;
        }
    }
    Ok(())
}

/// The partition's files that belong to segments.
pub(super) fn names(directory: &Path) -> io::Result<Vec<FileName>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name();
        let name = name.to_str().and_then(FileName::parse);
        names.extend(name.filter(|name| !name.deleted));
    }
    names.sort_unstable_by_key(|name| name.offset);
    Ok(names)
}

/// The state of the producers at the end of a segment, from the last snapshot and the batches after it. The log had `known` producers.
pub(super) fn producers_at(
    directory: &Path,
    names: &[FileName],
    newest: &Segment,
    end: Offset,
    known: usize,
) -> Result<Producers, LocateError> {
    let (from, producers) = last_snapshot(directory, names, end).unwrap_or_else(no_producers);
    replay(directory, names, newest, from, producers, known)
}

fn no_producers() -> (Offset, Producers) {
    (Offset::ZERO, Producers::default())
}

/// The last intact snapshot at or before an offset, with its own offset.
fn last_snapshot(directory: &Path, names: &[FileName], end: Offset) -> Option<(Offset, Producers)> {
    let of_kind = |kind| names.iter().filter(move |name| name.kind == kind);
    // A snapshot before the first segment lacks the markers in between.
    let start = of_kind(FileKind::Log).map(|name| name.offset).next();
    let known = start.unwrap_or(end)..=end;
    let snapshots = of_kind(FileKind::Snapshot).filter(|name| known.contains(&name.offset));
    snapshots.rev().find_map(|name| {
        let bytes = fs::read(directory.join(name.to_string())).ok()?;
        Some((name.offset, Producers::decode_snapshot(&bytes).ok()?))
    })
}

/// Adds the batches from an offset up to the end of `newest`. It has room for at least `known` producers.
fn replay(
    directory: &Path,
    names: &[FileName],
    newest: &Segment,
    from: Offset,
    mut producers: Producers,
    known: usize,
) -> Result<Producers, LocateError> {
    let logs = names.iter().filter(|name| name.kind == FileKind::Log);
    let bases = logs.map(|name| name.offset);
    let bases: Vec<Offset> = bases.filter(|base| *base <= newest.base_offset).collect();
    let first = bases
        .partition_point(|base| *base <= from)
        .saturating_sub(1);
    let max = producers.len().max(known) + REPLAYED_PRODUCERS_MAX;
    for base in bases.iter().skip(first) {
        let file = SegmentFile::open(&segment_path(directory, *base, FileKind::Log))?;
        let end = match *base == newest.base_offset {
            true => u64::from(newest.size_bytes),
            false => file.len_bytes()?,
        };
        let mut scan = Scan::new(&file, Extent { from: 0, end });
        while let Some(batch) = scan.next()? {
            if batch.header.base_offset >= from {
                producers.replay_batch(&batch.header, &marker_bytes(&file, &batch)?);
                producers.keep_at_most(max);
            }
        }
    }
    Ok(producers)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TimestampMs;
    use crate::log::ActiveSegment;

    #[test]
    fn a_missing_snapshot_does_not_mean_that_no_remote_transaction_is_open() {
        let directory = tempfile::tempdir().unwrap();
        let base = Offset(10);
        let path = |kind| segment_path(directory.path(), base, kind);
        let segment = ActiveSegment::empty(base, TimestampMs(0)).segment;
        let rebuild = |starts_remotely| {
            snapshot_after(
                directory.path(),
                &segment,
                Offset(20),
                None,
                starts_remotely,
            )
        };
        fs::write(path(FileKind::Log), "").unwrap();
        assert!(rebuild(true).is_err());
        assert!(rebuild(false).is_ok());
        fs::write(
            path(FileKind::Snapshot),
            Producers::default().encode_snapshot(),
        )
        .unwrap();
        assert!(rebuild(true).is_ok());
    }
}
