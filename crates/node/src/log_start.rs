//! A copy of a partition's log start offset in its own directory, with a checksum. Kafka's checkpoint has no checksum, and stays behind
//! when the directory is moved by hand.
//!
//! A partition gets the file only once its segments do not show the start: it lies inside a segment, or in remote storage.

use std::fs;
use std::io;
use std::mem::replace;
use std::path::{Path, PathBuf};

use crate::base::Offset;
use crate::io::files::{Draft, SINGLE_SYNCS_MAX, remove_file, sync_directory, sync_file_system};
use crate::io::spare_space::{SpareShare, with_spare};
use crate::protocol::crc::crc32c;

/// Kafka ignores the file.
const FILE: &str = "log-start";

fn format(start: Offset) -> String {
    format!("{start} {:08x}\n", crc32c(&start.get().to_be_bytes()))
}

/// The start in a partition's directory. `None` if the file is missing or damaged.
pub fn read(directory: &Path) -> Option<Offset> {
    let text = fs::read_to_string(directory.join(FILE)).ok()?;
    let start = Offset(text.split_once(' ')?.0.parse().ok()?);
    (text == format(start)).then_some(start)
}

/// Removes a start above this offset, durably.
pub fn forget_above(directory: &Path, offset: Offset) -> io::Result<()> {
    match read(directory) > Some(offset) {
        true => remove_file(&directory.join(FILE)),
        false => Ok(()),
    }
}

/// Stores the starts of these directories, durably. Each step is taken for all of them, so that their syncs share commits of the file system.
pub(crate) fn store(
    data_dir: &Path,
    starts: impl Iterator<Item = (PathBuf, Offset)>,
) -> io::Result<()> {
    let (mut drafts, mut directories) = (Vec::new(), Vec::new());
    for (directory, start) in starts {
        if start == read(&directory).unwrap_or(Offset::ZERO) {
            continue;
        }
        let path = directory.join(FILE);
        let write = || Draft::write(&path, format(start).as_bytes());
        match with_spare(&path, SpareShare::FirstQuarter, write) {
            // The records of a new follower may be only in the journal.
            Err(why) if why.kind() == io::ErrorKind::NotFound => {}
            draft => {
                drafts.push(draft?);
                directories.push(directory);
            }
        }
    }
    drafts.iter().for_each(Draft::begin_write_back);
    sync_all(data_dir, &directories, |at| drafts[at].sync())?;
    drafts.into_iter().try_for_each(Draft::put_in_place)?;
    sync_all(data_dir, &directories, |at| {
        sync_directory(&directories[at])
    })
}

/// Calls `sync` for each directory, unless one sync of the file system covers it. Kafka Streams trims hundreds of partitions at once.
fn sync_all(
    data_dir: &Path,
    directories: &[PathBuf],
    sync: impl Fn(usize) -> io::Result<()>,
) -> io::Result<()> {
    let is_synced = directories.len() > SINGLE_SYNCS_MAX && sync_file_system(data_dir).is_ok();
    // XFS may not have flushed the disk's cache, which the sync of any file does.
    let mut is_flushed = false;
    let mut is_covered =
        |it: &Path| is_synced && !it.is_symlink() && replace(&mut is_flushed, true);
    let mut left = (0..directories.len()).filter(|at| !is_covered(&directories[*at]));
    left.try_for_each(sync)
}
