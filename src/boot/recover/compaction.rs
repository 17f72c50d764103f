//! Completes a compaction of Kafka's or Ringlog's that a crash interrupted, by the rules of Kafka's `LogLoader`.
//!
//! Both write the compacted records to `.cleaned` files. Once these are complete and synced, they are renamed to
//! `.swap`. Then the segments that they replace are deleted, and `.swap` is removed from the names
//! ([`swap_steps`](crate::log::compaction::swap_steps)).

use std::fs;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::base::Offset;
use crate::io::files::sync_directory;
use crate::io::fs::{remove_file, rename};
use crate::io::segment_file::SegmentFile;
use crate::log::files::{CLEANED_SUFFIX, FileKind, FileName, SWAP_SUFFIX};
use crate::log::locate::{Extent, Scan};

/// True if the file belongs to a compaction that did not complete.
pub(super) fn is_interrupted(name: &str) -> bool {
    name.ends_with(CLEANED_SUFFIX) || name.ends_with(SWAP_SUFFIX)
}

/// Puts the compacted segments of a directory in place if all of them are complete. Otherwise it removes them, and the
/// segments stay as they were.
pub(super) fn complete(directory: &Path) -> io::Result<()> {
    let Files {
        drafts,
        swaps,
        segments,
    } = Files::read(directory)?;
    let first_draft = drafts.iter().map(|draft| draft.offset).min();
    let is_useless = |swap: &FileName| first_draft.is_some_and(|first| swap.offset >= first);
    let (useless, mut swaps): (Vec<_>, Vec<_>) = swaps.into_iter().partition(is_useless);
    // Remove the `.cleaned` files last, because they show which other files are useless.
    remove(directory, &useless, SWAP_SUFFIX)?;
    remove(directory, &drafts, CLEANED_SUFFIX)?;
    let replaced = replaced_offsets(directory, &swaps)?;
    let is_replaced = |file: &FileName| replaced.contains(&file.offset);
    let old: Vec<_> = segments.into_iter().filter(is_replaced).collect();
    remove(directory, &old, "")?;
    // Rename the logs first. After a crash, an index without its log would seem to belong to the old segment.
    swaps.sort_by_key(|swap| swap.kind != FileKind::Log);
    for swap in &swaps {
        let path = directory.join(swap.to_string());
        rename(with_suffix(directory, swap, SWAP_SUFFIX).as_path(), &path)?;
    }
    tracing::info!(
        directory = %directory.display(), segments = swaps.len(),
        "completed a compaction that a crash had interrupted"
    );
    sync_directory(directory)
}

/// The files of segments, by their step in a compaction.
#[derive(Default)]
struct Files {
    drafts: Vec<FileName>,
    swaps: Vec<FileName>,
    segments: Vec<FileName>,
}

impl Files {
    fn read(directory: &Path) -> io::Result<Files> {
        let mut files = Files::default();
        for entry in fs::read_dir(directory)? {
            let name = entry?.file_name();
            let name = name.to_string_lossy();
            let (name, group) = if let Some(name) = name.strip_suffix(CLEANED_SUFFIX) {
                (name, &mut files.drafts)
            } else if let Some(name) = name.strip_suffix(SWAP_SUFFIX) {
                (name, &mut files.swaps)
            } else {
                (&*name, &mut files.segments)
            };
            // The producers' state at an offset is still correct.
            group.extend(FileName::parse(name).filter(|file| file.kind != FileKind::Snapshot));
        }
        Ok(files)
    }
}

fn with_suffix(directory: &Path, file: &FileName, suffix: &str) -> PathBuf {
    directory.join(format!("{file}{suffix}"))
}

fn remove(directory: &Path, files: &[FileName], suffix: &str) -> io::Result<()> {
    if files.is_empty() {
        return Ok(());
    }
    for file in files {
        remove_file(with_suffix(directory, file, suffix).as_path())?;
    }
    sync_directory(directory)
}

/// The offsets from the first compacted segment's base to the end of the last one.
fn replaced_offsets(directory: &Path, swaps: &[FileName]) -> io::Result<Range<Offset>> {
    let (mut from, mut end) = (Offset(i64::MAX), Offset::ZERO);
    for swap in swaps.iter().filter(|swap| swap.kind == FileKind::Log) {
        let file = SegmentFile::open(&with_suffix(directory, swap, SWAP_SUFFIX))?;
        let extent = Extent {
            from: 0,
            end: file.len_bytes()?,
        };
        from = from.min(swap.offset);
        let mut scan = Scan::new(&file, extent);
        while let Some(batch) = scan.next().map_err(io::Error::other)? {
            end = end.max(batch.header.next_offset());
        }
    }
    Ok(from..end)
}
