//! Writes the entries of a partition to its newest segment. The others were synced before their successors were created, and may be
//! compacted by now.

use std::cmp::Reverse;
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

use super::paths_in;
use crate::base::defects::{Defect, has};
use crate::base::{Offset, ReadAt};
use crate::boot::parallel;
use crate::io::files::{SINGLE_SYNCS_MAX, overwrite, sync_file_system};
use crate::io::fs::{WriteFile, sync};
use crate::io::segment_file::SegmentFile;
use crate::limits::RECOVERY_THREADS_PER_SHARD;
use crate::log::files::{
    FileKind, FileName, RECOVERY_POINT, format_recovery_point, parse_recovery_point,
};
use crate::log::journal::Entry;
use crate::log::locate::{Extent, Scan};
use crate::protocol::records::{BatchHeader, Batches};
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
/// at an earlier start.
pub(super) fn write(directory: &Path, entries: &[Entry<'_>]) -> io::Result<Option<Written>> {
    let mut runs = Vec::new();
    for run in runs_of(directory, entries)? {
        let mut present = vec![0; run.bytes.len()];
        let file = SegmentFile::open(&run.path)?;
        file.read_at(&mut present, run.position)?;
        // In most compacted segments, this check would hide that defect.
        let differs = present != run.bytes && !has(Defect::ReplayIntoSealed);
        if differs && has_other_batch(&file, &run, &present)? {
            return Ok(None);
        }
        runs.push(run);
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
        WriteFile::open(&run.path)?.write_all_at(&run.bytes, run.position)?;
        written.bytes += run.bytes.len() as u64;
        written.segments.push(run.path);
    }
    written.segments.dedup();
    Ok(Some(written))
}

fn runs_of(directory: &Path, entries: &[Entry<'_>]) -> io::Result<Vec<Run>> {
    let paths = paths_in(directory)?;
    let names = paths
        .iter()
        .filter_map(|it| FileName::parse(it.file_name()?.to_str()?));
    let logs = names.filter(|name| name.kind == FileKind::Log && !name.deleted);
    let bases: Vec<Offset> = logs.map(|name| name.offset).collect();
    // Only a truncation removes the newest segment, and it leaves no entries.
    let newest = entries.last().map(|it| it.target.segment);
    if let Some(lost) = newest.filter(|it| Some(it) > bases.last()) {
        let name = FileName::new(lost, FileKind::Log);
        return Err(io::Error::other(format!("the segment {name} is missing")));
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
    Ok(entries
        .chunk_by(follows)
        .filter(is_open)
        .map(joined)
        .collect())
}

/// True if another intact batch begins where one of the journal's does. A crash leaves only zeros, garbage or the same batch there.
fn has_other_batch(file: &SegmentFile, run: &Run, present: &[u8]) -> io::Result<bool> {
    let (mut at, end) = (0, file.len_bytes()?);
    for batch in Batches::new(&run.bytes).map_while(Result::ok) {
        let from = run.position + at as u64;
        let differs =
            BatchHeader::parse(&present[at..]).is_ok_and(|it| it.crc != batch.header().crc);
        let is_intact = || {
            Scan::new(file, Extent { from, end })
                .next_whole()
                .is_ok_and(|it| it.is_some())
        };
        if differs && is_intact() {
            return Ok(true);
        }
        at += batch.bytes().len();
    }
    Ok(false)
}

/// Makes the segments durable, and notes how far they are. Returns the directories in which that fails, with the reasons.
pub(super) fn complete(data_dir: &Path, all: &[Written]) -> Vec<(PathBuf, String)> {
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
            Err(why) => failed.push((directory.clone(), why.to_string())),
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
    if stored.as_deref().and_then(parse_recovery_point) >= Some(written.end) {
        return;
    }
    // An older point is also correct.
    let _ = overwrite(&path, format_recovery_point(written.end).as_bytes());
    if let (None, Ok(directory)) = (stored, written.directory.metadata()) {
        // The command may run as root, and the broker has to write the file later.
        let _ = chown(&path, Some(directory.uid()), Some(directory.gid()));
    }
}
