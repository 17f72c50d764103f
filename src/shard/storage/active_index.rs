//! The index files of an active segment. They have its older entries, and memory has only the newest ones.
//!
//! The files are not synced while they grow. After a crash, the waypoints restore what was appended since the start. All functions
//! here block.

use std::io;
use std::path::{Path, PathBuf};

use crate::base::Offset;
use crate::io::fs::WriteFile;
use crate::io::segment_file::SegmentFile;
use crate::log::files::FileKind;
use crate::log::index::{self, IndexPart, parts_in_memory};
use crate::log::locate::ReadAt;
use crate::log::{LogConfig, Segment, SparseIndex, remaining_part};
use crate::shard::storage::open_files::segment_path;

/// Makes the files end with the entries in memory. Returns their paths. Fails if they lack evicted entries.
pub(crate) fn append(
    directory: &Path,
    base: Offset,
    index: &SparseIndex,
) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for part in parts_in_memory(index) {
        let path = segment_path(directory, base, part.kind);
        let file = WriteFile::open(&path)?;
        let len = file.len_bytes()?;
        if len < part.position {
            let why = format!("{} is shorter than it was", path.display());
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, why));
        }
        // After a crash, the files already have almost all entries.
        let stored = stored_bytes(&path, &part)?;
        if stored < part.bytes.len() {
            file.write_all_at(&part.bytes[stored..], part.position + stored as u64)?;
        }
        let end = part.position + part.bytes.len() as u64;
        if len > end {
            file.set_len(end)?;
        }
        paths.push(path);
    }
    Ok(paths)
}

/// True if the files have the oldest entries in memory at their places, and so belong to this index.
pub(crate) fn continues_files(directory: &Path, base: Offset, index: &SparseIndex) -> bool {
    parts_in_memory(index).iter().all(|part| {
        let path = segment_path(directory, base, part.kind);
        part.position == 0 || stored_bytes(&path, part).is_ok_and(|it| it >= part.entry_bytes)
    })
}

/// The length of the beginning of a part that its file has.
fn stored_bytes(path: &Path, part: &IndexPart) -> io::Result<usize> {
    let mut stored = vec![0; part.bytes.len()];
    let read = SegmentFile::open(path)?.read_at(&mut stored, part.position)?;
    let pairs = stored[..read].iter().zip(&part.bytes);
    Ok(pairs.take_while(|(old, new)| old == new).count())
}

/// The index with its evicted entries. `None` if their files are missing or damaged.
pub(crate) fn reload(
    directory: &Path,
    segment: &Segment,
    index: &SparseIndex,
) -> Option<SparseIndex> {
    if index.is_complete() {
        return Some(index.clone());
    }
    let base = segment.base_offset;
    let [offsets, times] = parts_in_memory(index).map(|part| {
        let file = std::fs::read(segment_path(directory, base, part.kind)).ok()?;
        Some([file.get(..part.position as usize)?, &part.bytes].concat())
    });
    index::load(
        &offsets?,
        &times?,
        base,
        segment.size_bytes,
        Offset(i64::MAX),
    )
    .ok()
}

/// The whole index of a finished segment. If the files are damaged, it is rebuilt from the batch headers.
pub(crate) fn reload_or_rebuild(
    directory: &Path,
    segment: &Segment,
    index: &SparseIndex,
) -> SparseIndex {
    reload(directory, segment, index).unwrap_or_else(|| {
        let path = segment_path(directory, segment.base_offset, FileKind::Log);
        tracing::warn!(
            file = %path.display(),
            "the index files of a segment are missing or damaged: rebuilding them"
        );
        // An empty index is correct, too. Damaged batches are left to the scrubber.
        let mut index = scan(&path, segment).unwrap_or_default();
        index.finish(segment.max_time_entry());
        index
    })
}

fn scan(path: &Path, segment: &Segment) -> Option<SparseIndex> {
    let file = SegmentFile::open(path).ok()?;
    let (empty, config) = (SparseIndex::new(), LogConfig::default());
    let scanned = remaining_part(&file, segment, &empty, Offset(i64::MAX), &config);
    Some(scanned.ok()?.0.index)
}
