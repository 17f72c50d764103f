//! Writes the entries of a partition to its newest segment. The others were synced before their successors were created, and may be
//! compacted by now.

use std::cmp::Reverse;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::founding::hand_over;
use super::{fit, paths_in};
use crate::base::defects::{Defect, has};
use crate::base::{Offset, ReadAt, TimestampMs};
use crate::boot::parallel;
use crate::io::direct_read::DirectFile;
use crate::io::files::{SINGLE_SYNCS_MAX, is_full, overwrite, replace, sync_file_system};
use crate::io::fs::{WriteFile, sync};
use crate::io::segment_file::SegmentFile;
use crate::io::spare_space::{SpareShare, with_spare};
use crate::limits::{PAGE_BYTES, RECOVERY_THREADS_PER_SHARD};
use crate::log::files::{
    FileKind, FileName, RECOVERY_POINT, cut_file, format_recovery_point, parse_recovery_point,
};
use crate::log::journal::Entry;
use crate::protocol::records::BatchHeader;
use crate::shard::storage::open_files::segment_path;

/// A partition that has its entries, but not durably yet.
pub(super) struct Written {
    directory: PathBuf,
    segments: Vec<PathBuf>,
    /// The offset up to which its log has to be intact.
    end: Offset,
    pub bytes: u64,
}

/// Entries that follow each other.
struct Run {
    path: PathBuf,
    position: u64,
    bytes: Vec<u8>,
}

/// Takes entries in the order of their places. `None` if the log has gone on without them, because their data directory was missing
/// at an earlier start. A journal `has_holes` if an operator has given up a part of it, and its other entries are still wanted.
pub(super) fn write(
    directory: &Path,
    entries: &[Entry<'_>],
    has_holes: bool,
) -> io::Result<Option<Written>> {
    let Some(runs) = runs_of(directory, entries)? else {
        return Ok(None);
    };
    // In most compacted segments, these checks would hide that defect.
    if !has(Defect::ReplayIntoSealed) && !are_wanted(&runs, has_holes)? {
        return Ok(None);
    }
    let end = entries.iter().map(|entry| entry.target.up_to).max();
    let mut written = Written {
        directory: directory.to_owned(),
        segments: Vec::new(),
        end: end.unwrap_or(Offset::ZERO),
        bytes: 0,
    };
    for run in runs {
        // Also if the file seems to have them. After a failed sync, only the page cache does.
        match WriteFile::open(&run.path)?.write_all_at(&run.bytes, run.position) {
            Err(why) if is_full(&why) && !cfg!(feature = "sim") => write_missing(&run)?,
            result => result?,
        }
        written.bytes += run.bytes.len() as u64;
        written.segments.push(run.path);
    }
    written.segments.dedup();
    Ok(Some(written))
}

/// Writes a run on a full disk. A file system that copies on write needs new blocks even for bytes that it already has, so this skips
/// the pages that a direct read finds on the disk.
fn write_missing(run: &Run) -> io::Result<()> {
    let file = WriteFile::open(&run.path)?;
    let is_direct = WriteFile::open_direct(&run.path)?.is_direct();
    let (disk, mut page) = (DirectFile::open(&run.path)?, [0; PAGE_BYTES as usize]);
    let (mut rest, mut position) = (&run.bytes[..], run.position);
    while !rest.is_empty() {
        let len = rest
            .len()
            .min((PAGE_BYTES - position % PAGE_BYTES) as usize);
        let read = disk.read_at(&mut page[..len], position)?;
        if !is_direct || page[..read] != rest[..len] {
            let write = || file.write_all_at(&rest[..len], position);
            with_spare(&run.path, SpareShare::All, write)?;
        }
        (rest, position) = (&rest[len..], position + len as u64);
    }
    Ok(())
}

/// Keeps the batches that a log has gone on without in a file beside it. Nothing else has them.
pub(super) fn keep_aside(directory: &Path, entries: &[Entry<'_>]) -> io::Result<PathBuf> {
    let batches = entries
        .iter()
        .map(|it| it.bytes)
        .collect::<Vec<_>>()
        .concat();
    let first = BatchHeader::parse(&batches).map_err(io::Error::other)?;
    // A replay that is repeated uses the same name.
    let path = directory.join(cut_file(
        first.max_timestamp.max(TimestampMs(0)),
        first.base_offset,
    ));
    replace(&path, &batches)?;
    hand_over(directory, [&path].into_iter());
    Ok(path)
}

/// False if the segment has other records in the place of these.
///
/// # Errors
/// If it lacks those before them. Whoever restores the file would overwrite the entries.
fn are_wanted(runs: &[Run], has_holes: bool) -> io::Result<bool> {
    let Some(path) = runs.first().map(|it| &it.path) else {
        return Ok(true);
    };
    let (file, mut reached) = (SegmentFile::open(path)?, 0);
    for run in runs {
        if fit::has_other_batch(&file, run.position, &run.bytes)? {
            return Ok(has(Defect::ReplayOverwritesOthers));
        }
        let is_joined = run.position <= reached || has(Defect::ReplayLeavesGap);
        if !is_joined && !fit::leads_up_to(&file, run.position, &run.bytes)? {
            if !has_holes {
                let name = path.file_name().unwrap_or_default().display();
                return Err(io::Error::other(format!(
                    "they belong at position {}, but no batch of {name} ends there: the file is damaged or incomplete, or was replaced",
                    run.position
                )));
            }
            // Nothing tells which partitions the lost entries were for. But they explain only a gap, not another batch.
            if fit::overlaps_other_batch(&file, run.position, &run.bytes)? {
                return Ok(false);
            }
        }
        reached = reached.max(run.position + run.bytes.len() as u64);
    }
    Ok(true)
}

/// `None` if the log has begun another segment within the entries.
fn runs_of(directory: &Path, entries: &[Entry<'_>]) -> io::Result<Option<Vec<Run>>> {
    let paths = paths_in(directory)?;
    let names = paths
        .iter()
        .filter_map(|it| FileName::parse(it.file_name()?.to_str()?));
    let logs = names.filter(|name| name.kind == FileKind::Log && !name.deleted);
    let bases: Vec<Offset> = logs.map(|name| name.offset).collect();
    // Only a truncation removes the newest segment, and it leaves no entries.
    let newest = entries.last().map(|it| it.target.segment);
    if let Some(lost) = newest.filter(|it| Some(it) > bases.last() && !has(Defect::MissingIsSealed))
    {
        let name = FileName::new(lost, FileKind::Log);
        return Err(io::Error::other(format!("the segment {name} is missing")));
    }
    let crosses =
        |it: &Entry<'_>, base: &Offset| it.target.segment < *base && *base < it.target.up_to;
    if bases
        .last()
        .is_some_and(|base| entries.iter().any(|it| crosses(it, base)))
    {
        return Ok(None);
    }
    let is_open = |run: &&[Entry<'_>]| match has(Defect::ReplayIntoSealed) {
        true => bases.contains(&run[0].target.segment),
        false => bases.last() == Some(&run[0].target.segment),
    };
    let follows = |one: &Entry<'_>, next: &Entry<'_>| {
        let end = one.target.position as usize + one.bytes.len();
        one.target.segment == next.target.segment && end == next.target.position as usize
    };
    let joined = |run: &[Entry<'_>]| Run {
        path: segment_path(directory, run[0].target.segment, FileKind::Log),
        position: run[0].target.position.into(),
        bytes: run.iter().map(|it| it.bytes).collect::<Vec<_>>().concat(),
    };
    let runs = entries.chunk_by(follows).filter(is_open);
    Ok(Some(runs.map(joined).collect()))
}

/// Makes the segments durable, and notes how far they are. Returns the directories in which that fails, with the reasons.
pub(super) fn complete(data_dir: &Path, all: &[Written]) -> Vec<(PathBuf, io::Error)> {
    let is_synced = all.len() > SINGLE_SYNCS_MAX
        && !has(Defect::ReplayIsNotSynced)
        && sync_file_system(data_dir).is_ok();
    // XFS may not have flushed the disk's cache, which the sync of any file does.
    let (mut is_flushed, mut durable, mut failed) = (false, Vec::new(), Vec::new());
    for written in all {
        let directory = &written.directory;
        let is_here = directory.parent() == Some(data_dir) && !directory.is_symlink();
        let is_durable = is_synced && is_here && is_flushed || has(Defect::ReplayIsNotSynced);
        let mut unsynced = written.segments.iter().filter(|_| !is_durable);
        match unsynced.try_for_each(|path| sync(path)) {
            Ok(()) => {
                is_flushed |= is_here && !written.segments.is_empty();
                durable.push(written);
            }
            Err(why) => failed.push((directory.clone(), why)),
        }
    }
    // A partition may have got entries from several journals.
    durable.sort_by_key(|it| (&it.directory, Reverse(it.end)));
    durable.dedup_by_key(|it| &it.directory);
    parallel::map(&durable, RECOVERY_THREADS_PER_SHARD, |it| {
        raise_recovery_point(it)
    });
    failed
}

/// An entry proves that its log was complete up to its end. Recovery must not take a hole before it for the work of a crash.
fn raise_recovery_point(written: &Written) {
    let path = written.directory.join(RECOVERY_POINT);
    let stored = fs::read_to_string(&path).ok();
    if stored.as_deref().and_then(parse_recovery_point) >= Some(written.end)
        || has(Defect::EntriesProveNothing)
    {
        return;
    }
    // An older point is also correct.
    let _ = overwrite(&path, format_recovery_point(written.end).as_bytes());
    if stored.is_none() {
        hand_over(&written.directory, [&path].into_iter());
    }
}
