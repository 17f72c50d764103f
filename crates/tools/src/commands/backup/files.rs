//! Writes the files of partitions: record batches with their old offsets, without markers and aborted transactions.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::manifest::{Part, failed};
use crate::commands::CommandError;
use crate::protocol::crc::{crc32c, crc32c_combine};

/// The folder with one folder for each topic. A topic may have the name of the manifest.
pub(super) const TOPICS: &str = "topics";

const IS_LINK: &str = "it is a symbolic link, and links inside a backup directory are not followed: use a new directory";

pub(super) fn path_of(directory: &Path, folder: &str, index: i32, part: &Part) -> PathBuf {
    directory
        .join(TOPICS)
        .join(folder)
        .join(match part.generation {
            0 => format!("{index}.log"),
            later => format!("{index}.{later}.log"),
        })
}

/// Fails if a topic's folder, or the one above it, is a symbolic link. It could lead to the files of another topic, or to any others.
pub(super) fn check_no_links(directory: &Path, folder: &str) -> Result<(), CommandError> {
    let topics = directory.join(TOPICS);
    match [topics.join(folder), topics]
        .iter()
        .find(|it| it.is_symlink())
    {
        Some(link) => Err(failed("write to", link, IS_LINK)),
        None => Ok(()),
    }
}

/// Opens or creates a file for writing, but never one that a symbolic link leads to.
fn open_own(path: &Path) -> io::Result<File> {
    let entry = match path.symlink_metadata() {
        Err(why) if why.kind() == io::ErrorKind::NotFound => return File::create_new(path),
        entry => entry?,
    };
    if entry.is_symlink() {
        return Err(io::Error::other(IS_LINK));
    }
    if !entry.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let file = File::options().write(true).open(path)?;
    let opened = file.metadata()?;
    if (opened.dev(), opened.ino()) != (entry.dev(), entry.ino()) {
        return Err(io::Error::other("it was replaced while it was opened"));
    }
    Ok(file)
}

/// True for the names that [`path_of`] gives.
fn is_partition_file(path: &Path) -> bool {
    let stem = path
        .file_name()
        .and_then(|it| it.to_str()?.strip_suffix(".log"));
    stem.is_some_and(|stem| stem.splitn(2, '.').all(|it| it.parse::<u32>().is_ok()))
}

/// Deletes the files of a topic that belong to none of these copies.
pub(super) fn remove_outdated(
    directory: &Path,
    folder: &str,
    copies: &[&[Part]],
) -> Result<(), CommandError> {
    check_no_links(directory, folder)?;
    let place = directory.join(TOPICS).join(folder);
    let mut parts = copies.iter().copied().flatten();
    if parts.all(|it| it.generation == 0) || !place.exists() {
        return Ok(());
    }
    let used = copies.iter().flat_map(|parts| (0..).zip(*parts));
    let used = BTreeSet::from_iter(used.map(|(index, it)| path_of(directory, folder, index, it)));
    let remove = || {
        for entry in fs::read_dir(&place)? {
            let path = entry?.path();
            if is_partition_file(&path) && !used.contains(&path) {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    };
    remove().map_err(|why: io::Error| failed("tidy", &place, why))
}

pub(super) fn extended(checksum: u32, bytes: &[u8]) -> u32 {
    crc32c_combine(checksum, crc32c(bytes), bytes.len())
}

/// Appends to files, and keeps none open: there may be more than a process may open.
pub(super) struct Appender<'a> {
    pub directory: &'a Path,
    unsynced: BTreeSet<PathBuf>,
}

impl Appender<'_> {
    pub(super) fn new(directory: &Path) -> Appender<'_> {
        Appender {
            directory,
            unsynced: BTreeSet::new(),
        }
    }

    /// Writes after the bytes that `part` counts, over whatever an interrupted run has left there.
    pub(super) fn append(
        &mut self,
        folder: &str,
        index: i32,
        part: &mut Part,
        batches: &[u8],
    ) -> Result<(), CommandError> {
        let path = path_of(self.directory, folder, index, part);
        let write = || {
            fs::create_dir_all(path.parent().unwrap_or(&path))?;
            let mut file = open_own(&path)?;
            file.set_len(part.bytes)?;
            file.seek(SeekFrom::End(0))?;
            file.write_all(batches)
        };
        check_no_links(self.directory, folder)?;
        check_length(&path, part)?;
        write().map_err(|why| failed("write", &path, why))?;
        // The folders of a new file must be durable, too.
        let new = if part.bytes == 0 { 4 } else { 1 };
        self.unsynced
            .extend(path.ancestors().take(new).map(Path::to_owned));
        (part.bytes, part.checksum) = (
            part.bytes + batches.len() as u64,
            extended(part.checksum, batches),
        );
        Ok(())
    }

    pub(super) fn sync(&mut self) -> Result<(), CommandError> {
        let sync = |path: PathBuf| {
            File::open(&path)
                .and_then(|it| it.sync_all())
                .map_err(|why| failed("sync", &path, why))
        };
        std::mem::take(&mut self.unsynced)
            .into_iter()
            .try_for_each(sync)
    }
}

/// Fails if a partition's file lacks bytes of an earlier run.
pub(super) fn check_present(
    directory: &Path,
    folder: &str,
    index: i32,
    part: &Part,
) -> Result<(), CommandError> {
    check_length(&path_of(directory, folder, index, part), part)
}

pub(super) fn check_length(path: &Path, part: &Part) -> Result<(), CommandError> {
    if part.bytes == 0 {
        return Ok(());
    }
    match fs::metadata(path)
        .map_err(|why| failed("read", path, why))?
        .len()
    {
        length if length < part.bytes => Err(failed(
            "use",
            path,
            format!(
                "it is truncated: it has only {length} of its {} bytes",
                part.bytes
            ),
        )),
        _ => Ok(()),
    }
}
