//! Keeps the bytes that recovery cuts off a log in a file beside it. A crash explains the cut, but damage can look the
//! same.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::base::{Now, Offset};
use crate::io::files::{copy_part, sync_parent};
use crate::io::fs::remove_file;
use crate::limits::{CUT_FILE_BYTES_MAX, CUT_FILES_MAX};
use crate::log::files::{cut_file, is_cut_file};
use crate::log::recovery::Cut;

/// Copies the bytes that will be cut off a segment. Removes the oldest copies if too many exist.
///
/// The copy is synced only if it has intact records. A power cut leaves an incomplete batch in most partitions with unsynced ones, and
/// two syncs for each would take seconds.
pub(super) fn keep(segment: &Path, cut: &Cut, offset: Offset, now: Now) -> io::Result<PathBuf> {
    let directory = segment.parent().unwrap_or(Path::new("."));
    make_room(directory)?;
    let path = directory.join(cut_file(now.wall, offset));
    let kept = copy(segment, cut, &path);
    if kept.is_err() {
        let _ = remove_file(&path); // Do not leave an incomplete copy on a full disk.
    }
    kept.map(|()| path)
}

fn copy(segment: &Path, cut: &Cut, to: &Path) -> io::Result<()> {
    let len = cut.bytes.min(CUT_FILE_BYTES_MAX);
    let copy = copy_part(segment, cut.position..cut.position + len, to, 0)?;
    match cut.valid_after {
        true => copy.sync_all().and_then(|()| sync_parent(to)),
        false => Ok(()),
    }
}

/// Removes the oldest files, by name, to make room for one more.
fn make_room(directory: &Path) -> io::Result<()> {
    let mut kept = Vec::new();
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name();
        if name.to_str().is_some_and(is_cut_file) {
            kept.push(name);
        }
    }
    kept.sort_unstable();
    let surplus = (kept.len() + 1).saturating_sub(CUT_FILES_MAX);
    let mut oldest = kept.iter().take(surplus);
    oldest.try_for_each(|name| remove_file(directory.join(name)))
}
