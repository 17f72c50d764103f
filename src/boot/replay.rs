//! Writes the records in the journals of a data directory to their segments, and removes the journals. A start does that before it
//! looks at any partition. It needs no metadata, and works with any number of cores.
//!
//! All entries for a place have the same bytes, so their order does not matter, and a replay may be repeated. Only the newest
//! segment of a partition gets entries: the others were synced before their successors were created, and may be compacted by now.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use thiserror::Error;

use super::recover::METADATA_DIRECTORY;
use super::recover::places::has_records;
use crate::base::defects::{Defect, has};
use crate::base::{Offset, PartitionIndex, TopicPartition};
use crate::io::blocking::side_by_side;
use crate::io::files::{SINGLE_SYNCS_MAX, overwrite, sync_file_system};
use crate::io::fs::{WriteFile, remove_file, sync};
use crate::log::files::{
    FileKind, FileName, JOURNAL_FOLDER, JOURNAL_SUFFIX, PARTITION_METADATA, RECOVERY_POINT,
    format_recovery_point, parse_partition_directory, parse_recovery_point,
};
use crate::log::journal::{self, Entry, HeadError};
use crate::node::journal_folder;
use crate::shard::storage::files::owner;
use crate::shard::storage::open_files::segment_path;

/// The reasons why a journal cannot be replayed. It then stays as it is.
#[derive(Debug, Error)]
pub enum ReplayError {
    #[error("cannot replay the journal: {}: {why}: repair that, and try again", path.display())]
    Io { path: PathBuf, why: io::Error },
    #[error(
        "the journal {} is damaged at position {position}, so acknowledged records may be lost: restore the data directory, or go \
         on without them with `ringlog log replay --skip-damage`",
        path.display()
    )]
    Damaged { path: PathBuf, position: usize },
    #[error("cannot replay the journal {}: {why}: use that release", path.display())]
    Unknown { path: PathBuf, why: HeadError },
    #[error(
        "the journal may have records of {}, but its topic is unknown: {why}: restore its partition.metadata or its disk, or move \
         it away to go on without these records",
        path.display()
    )]
    Nameless { path: PathBuf, why: String },
}

/// What to do about a damaged block.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OnDamage {
    Refuse,
    Skip,
}

/// The result of a replay.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Replayed {
    pub partitions: usize,
    pub bytes: u64,
    /// The files in which damage was skipped.
    pub damaged_files: usize,
}

/// The changes of a replay, until they are durable.
#[derive(Default)]
struct Changes {
    segments: Vec<PathBuf>,
    /// The offset up to which the log in each directory has to be intact.
    ends: BTreeMap<PathBuf, Offset>,
    replayed: Replayed,
}

fn at(path: &Path) -> impl Fn(io::Error) -> ReplayError {
    move |why| {
        let path = path.to_owned();
        ReplayError::Io { path, why }
    }
}

/// Replays the journals of a data directory, which the caller has locked. `None` if it has none.
pub(crate) fn replay(
    data_dir: &Path,
    threads: usize,
    on_damage: OnDamage,
) -> Result<Option<Replayed>, ReplayError> {
    let folder = data_dir.join(JOURNAL_FOLDER);
    let files = match paths_in(&folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        files => Some(files.map_err(at(&folder))?),
    };
    let replayed = match &files {
        Some(files) => Some(apply(data_dir, files, threads, on_damage)?),
        None if journal_folder::is_marked(data_dir) => {
            tracing::warn!(
                directory = %data_dir.display(),
                "the folder of the journal is missing: if it was removed, the newest acknowledged records may be lost"
            );
            None
        }
        None => return Ok(None),
    };
    for file in files.iter().flatten() {
        remove_file(file).map_err(at(file))?;
    }
    journal_folder::remove_if_empty(data_dir).map_err(at(&folder))?;
    Ok(replayed)
}

fn apply(
    data_dir: &Path,
    files: &[PathBuf],
    threads: usize,
    on_damage: OnDamage,
) -> Result<Replayed, ReplayError> {
    let directories = Directories::read(data_dir).map_err(at(data_dir))?;
    // With all files of a core at once, a partition needs a single write.
    let mut journals: BTreeMap<&str, Vec<&Path>> = BTreeMap::new();
    for path in files {
        let name = path.file_name().and_then(|name| name.to_str());
        if let Some(name) = name.and_then(|name| name.strip_suffix(JOURNAL_SUFFIX)) {
            let core = name.split_once('-').map_or(name, |(core, _)| core);
            journals.entry(core).or_default().push(path);
        }
    }
    let threads = threads.min(journals.len());
    let (left, results) = (Mutex::new(journals.into_values()), Mutex::new(Vec::new()));
    let next = || left.lock().expect("no worker panicked").next();
    side_by_side(threads, || {
        while let Some(paths) = next() {
            let result = apply_files(&paths, &directories, on_damage);
            results.lock().expect("no worker panicked").push(result);
        }
    });
    let mut all = Changes::default();
    for changes in results.into_inner().expect("no worker panicked") {
        let changes = changes?;
        all.segments.extend(changes.segments);
        all.ends.extend(changes.ends);
        all.replayed.bytes += changes.replayed.bytes;
        all.replayed.damaged_files += changes.replayed.damaged_files;
    }
    all.replayed.partitions = all.segments.len();
    if !has(Defect::ReplayIsNotSynced) {
        sync_segments(data_dir, &all.segments)?;
    }
    all.ends
        .iter()
        .for_each(|(it, end)| raise_recovery_point(it, *end));
    Ok(all.replayed)
}

fn apply_files(
    paths: &[&Path],
    directories: &Directories,
    on_damage: OnDamage,
) -> Result<Changes, ReplayError> {
    let files = paths.iter().map(|path| fs::read(path).map_err(at(path)));
    let files: Vec<Vec<u8>> = files.collect::<Result<_, _>>()?;
    let (mut entries, mut changes) = (Vec::new(), Changes::default());
    for (path, bytes) in paths.iter().map(|it| it.to_path_buf()).zip(&files) {
        let damaged_at = match journal::read(bytes) {
            Ok(contents) => {
                entries.extend(contents.entries);
                contents.damaged_at
            }
            Err(HeadError::Damaged) => Some(0),
            Err(why) => return Err(ReplayError::Unknown { path, why }),
        };
        match (damaged_at, on_damage) {
            (Some(position), OnDamage::Refuse) => {
                return Err(ReplayError::Damaged { path, position });
            }
            (Some(_), OnDamage::Skip) => changes.replayed.damaged_files += 1,
            (None, _) => {}
        }
    }
    entries.sort_unstable_by_key(|entry| entry.target);
    for entries in entries.chunk_by(|one, next| one.target.partition == next.target.partition) {
        for directory in directories.of(entries[0].target.partition)? {
            apply_entries(directory, entries, &mut changes).map_err(at(directory))?;
        }
    }
    Ok(changes)
}

/// Writes the entries of one partition, which are in the order of their places.
fn apply_entries(directory: &Path, entries: &[Entry<'_>], changes: &mut Changes) -> io::Result<()> {
    let segments = segments_in(directory)?;
    let is_open = |base| match has(Defect::ReplayIntoSealed) {
        true => segments.contains(&base),
        false => segments.iter().max() == Some(&base),
    };
    let follows = |one: &Entry<'_>, next: &Entry<'_>| {
        let end = one.target.position as usize + one.bytes.len();
        one.target.segment == next.target.segment && end == next.target.position as usize
    };
    for run in entries
        .chunk_by(follows)
        .filter(|run| is_open(run[0].target.segment))
    {
        let path = segment_path(directory, run[0].target.segment, FileKind::Log);
        let bytes = run
            .iter()
            .map(|entry| entry.bytes)
            .collect::<Vec<_>>()
            .concat();
        WriteFile::open(&path)?.write_all_at(&bytes, run[0].target.position.into())?;
        changes.replayed.bytes += bytes.len() as u64;
        if changes.segments.last() != Some(&path) {
            changes.segments.push(path);
        }
    }
    let end = entries.iter().map(|entry| entry.target.up_to).max();
    changes
        .ends
        .extend(end.map(|end| (directory.to_owned(), end)));
    Ok(())
}

fn sync_segments(data_dir: &Path, segments: &[PathBuf]) -> Result<(), ReplayError> {
    let is_all = segments.len() > SINGLE_SYNCS_MAX;
    if is_all {
        sync_file_system(data_dir).map_err(at(data_dir))?;
    }
    for (index, path) in segments.iter().enumerate() {
        // XFS may not have flushed the disk's cache, which the sync of any file does. A link may lead to another file system.
        if !is_all || index == 0 || path.parent().is_some_and(Path::is_symlink) {
            sync(path).map_err(at(path))?;
        }
    }
    Ok(())
}

/// An entry proves that its log was complete up to its end. Recovery must not take a hole before it for the work of a crash.
fn raise_recovery_point(directory: &Path, end: Offset) {
    let path = directory.join(RECOVERY_POINT);
    let stored = fs::read_to_string(&path).ok();
    if stored.and_then(|text| parse_recovery_point(&text)) < Some(end) {
        // An older point is also correct.
        let _ = overwrite(&path, format_recovery_point(end).as_bytes());
    }
}

/// The directories of the partitions in a data directory. Entries name a topic by its id, because its name may be another one's now.
#[derive(Default)]
struct Directories {
    /// A partition has several if somebody has left a copy beside it. Only the metadata knows which one counts.
    known: BTreeMap<TopicPartition, Vec<PathBuf>>,
    /// Those that may have records, but do not tell their topic, with the reason.
    nameless: BTreeMap<PartitionIndex, (PathBuf, String)>,
}

impl Directories {
    fn read(data_dir: &Path) -> io::Result<Directories> {
        let mut all = Directories::default();
        for path in paths_in(data_dir)? {
            let name = path.file_name().and_then(|name| name.to_str());
            let Some((_, partition)) = name.and_then(parse_partition_directory) else {
                continue;
            };
            if path.is_file() || path.ends_with(METADATA_DIRECTORY) {
                continue;
            }
            let why = match owner(&path) {
                Ok(Some(topic)) => {
                    let id = TopicPartition { topic, partition };
                    all.known.entry(id).or_default().push(path);
                    continue;
                }
                Ok(None) if !has_records(&path) => continue,
                Ok(None) => format!("{PARTITION_METADATA} is missing"),
                Err(why) => why.to_string(),
            };
            all.nameless.insert(partition, (path, why));
        }
        Ok(all)
    }

    /// It has none if it was deleted, or has moved.
    fn of(&self, id: TopicPartition) -> Result<&[PathBuf], ReplayError> {
        match (self.known.get(&id), self.nameless.get(&id.partition)) {
            (None, Some((path, why))) => Err(ReplayError::Nameless {
                path: path.clone(),
                why: why.clone(),
            }),
            (known, _) => Ok(known.map_or(&[], Vec::as_slice)),
        }
    }
}

fn segments_in(directory: &Path) -> io::Result<Vec<Offset>> {
    let paths = paths_in(directory)?;
    let names = paths
        .iter()
        .filter_map(|it| FileName::parse(it.file_name()?.to_str()?));
    let logs = names.filter(|name| name.kind == FileKind::Log && !name.deleted);
    Ok(logs.map(|name| name.offset).collect())
}

fn paths_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(directory)?.map(|entry| Ok(entry?.path()));
    let mut paths: Vec<PathBuf> = paths.collect::<io::Result<_>>()?;
    paths.sort();
    Ok(paths)
}
