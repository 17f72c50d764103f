//! A copy of a partition's log start offset in its own directory, with a checksum. Kafka's checkpoint has no checksum, and stays behind
//! when the directory is moved by hand.
//!
//! A partition gets the file only once its segments do not show the start: it lies inside a segment, or in remote storage.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::base::Offset;
use crate::io::files::{Draft, remove_file, sync_directory};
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
pub(crate) fn store(starts: impl Iterator<Item = (PathBuf, Offset)>) -> io::Result<()> {
    let mut drafts = Vec::new();
    for (directory, start) in starts {
        if start == read(&directory).unwrap_or(Offset::ZERO) {
            continue;
        }
        let path = directory.join(FILE);
        let write = || Draft::write(&path, format(start).as_bytes());
        match with_spare(&path, SpareShare::FirstQuarter, write) {
            // The records of a new follower may be only in the journal.
            Err(why) if why.kind() == io::ErrorKind::NotFound => {}
            draft => drafts.push((draft?, directory)),
        }
    }
    drafts.iter().for_each(|it| it.0.begin_write_back());
    drafts.iter().try_for_each(|it| it.0.sync())?;
    let placed = drafts.into_iter();
    let placed = placed.map(|(draft, directory)| draft.put_in_place().map(|()| directory));
    let placed: Vec<PathBuf> = placed.collect::<io::Result<_>>()?;
    placed.iter().try_for_each(|it| sync_directory(it))
}
