//! Keeps the entries that a partition cannot take yet, in a file of its own for the next replay.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::{ReplayError, at, founding};
use crate::io::files::{self, replace};
use crate::log::files::META_PROPERTIES;
use crate::log::journal::{self, Entry, Target};
use crate::node::journal_folder::{self, JournalFolder};

/// Stores the entries that stay. Returns their files, and the `spare` ones that had to make room for them.
pub(super) fn store(
    data_dir: &Path,
    left: &[(Target, Vec<u8>)],
    spare: &[PathBuf],
) -> Result<BTreeSet<PathBuf>, ReplayError> {
    let mut by_file: BTreeMap<PathBuf, Vec<Entry<'_>>> = BTreeMap::new();
    for &(target, ref bytes) in left {
        let path = journal_folder::left_file(data_dir, target.partition);
        by_file
            .entry(path)
            .or_default()
            .push(Entry { target, bytes });
    }
    let mut handled: BTreeSet<PathBuf> = by_file.keys().cloned().collect();
    let mut spare = spare.iter().filter(|it| !by_file.contains_key(*it));
    for (path, entries) in &by_file {
        let contents = journal::file_of(entries);
        if fs::read(path).is_ok_and(|it| it == contents) {
            continue;
        }
        // A full disk must not stop the start, because only a running broker can delete topics.
        while let Err(why) = replace(path, &contents) {
            let Some(file) = spare.next().filter(|_| files::is_full(&why)) else {
                return Err(at(path)(why));
            };
            (JournalFolder::of(data_dir).remove(file)).map_err(at(file))?;
            handled.insert(file.clone());
        }
    }
    if let Some(path) = by_file.keys().next() {
        // An interrupted replay may not have synced the name of its file.
        files::sync_parent(path).map_err(at(path))?;
    }
    Ok(handled)
}

/// Lists the files of these entries as the only needed ones, so that a start notices if somebody has removed one.
pub(super) fn note_needed(data_dir: &Path, left: &[(Target, Vec<u8>)]) -> io::Result<()> {
    let file = |it: &(Target, _)| journal_folder::left_file(data_dir, it.0.partition);
    let files: BTreeSet<PathBuf> = left.iter().map(file).collect();
    let (folder, mut needed) = (
        JournalFolder::of(data_dir),
        journal_folder::needed(data_dir)?,
    );
    let new = files.iter().filter(|it| !needed.contains(it));
    for file in new.filter(|_| journal_folder::is_marked(data_dir)) {
        // A full disk must not stop the start. The next replay tries again.
        let _ = folder.add(file);
        founding::hand_over(data_dir, [data_dir.join(META_PROPERTIES)].iter());
    }
    needed.retain(|it| !files.contains(it));
    folder.release(&needed)
}
