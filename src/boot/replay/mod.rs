//! Writes the records in the journals of a data directory to their segments, and removes the journals. A start does that before it
//! looks at any partition. It needs no metadata, and works with any number of cores.
//!
//! All entries for a place have the same bytes, so their order does not matter, and a replay may be repeated. If a partition cannot
//! take its entries, they get a file of their own for the next replay, and all other partitions go on.
//!
//! A new partition may have entries and no files. [`founding`] creates them.

mod directories;
mod fit;
mod founding;
mod segments;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use crate::base::defects::{Defect, has};
use crate::base::{Offset, TopicPartition};
use crate::boot::parallel;
use crate::boot::recover::nameless;
use crate::io::files::{self, replace};
use crate::io::fs::remove_file;
use crate::limits::RECOVERY_THREADS_PER_SHARD;
use crate::log::files::{JOURNAL_FOLDER, JOURNAL_SUFFIX, META_PROPERTIES};
use crate::log::journal::{self, Entry, HeadError, Target};
use crate::node::journal_folder::{self, JournalFolder};
use crate::shard::storage::files::owner;
use directories::Directories;
use founding::Unfounded;
use segments::Written;

/// The reasons why a journal cannot be replayed. It then stays as it is.
#[derive(Debug, Error)]
pub enum ReplayError {
    #[error("cannot replay the journal: {}: {why}: repair that, and try again", path.display())]
    Io { path: PathBuf, why: io::Error },
    #[error(
        "the journal {} is damaged at position {position}, so acknowledged records may be lost: restore the data directory, or go \
         on without them with `ringlog log replay --skip-damage --data-dir <all of log.dirs>`",
        path.display()
    )]
    Damaged { path: PathBuf, position: usize },
    #[error(
        "the folder {JOURNAL_FOLDER} is missing in {0}, so acknowledged records may be lost: restore it, or go on without them with \
         `ringlog log replay --skip-damage --data-dir <all of log.dirs>`"
    )]
    Missing(String),
    #[doc(hidden)]
    #[error(
        "the journal {} is missing, so acknowledged records may be lost: restore it, or go on without them with `ringlog log \
         replay --skip-damage --data-dir <all of log.dirs>`",
        .0.display()
    )]
    MissingFile(PathBuf),
    #[error("cannot replay the journal {}: {why}: use that release", path.display())]
    Unknown { path: PathBuf, why: HeadError },
}

/// What to do about records that cannot be read or written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OnDamage {
    Refuse,
    Skip,
}

/// The result of a replay.
#[derive(PartialEq, Eq, Debug, Default)]
pub(crate) struct Replayed {
    pub partitions: usize,
    pub bytes: u64,
    /// The partitions that have got records.
    pub written: BTreeSet<TopicPartition>,
    /// The partitions with entries that were left out, because they are deleted.
    pub absent: usize,
    /// Those without a directory that nothing shows to be deleted. Their entries are left for the next replay, or skipped.
    pub missing: BTreeSet<TopicPartition>,
    /// The files and partitions of which records were left out for good.
    pub skipped: Vec<PathBuf>,
    /// The files that now have the records of partitions which have gone on without them.
    pub outdated: Vec<PathBuf>,
    /// The directories of the partitions whose entries are left for the next replay, with the reasons.
    pub left: BTreeMap<PathBuf, String>,
    /// The directories of new partitions whose names other topics have. Only a start knows which of the two is deleted.
    pub nameless: Vec<PathBuf>,
    /// Some entries wait for the replay of another data directory.
    is_unfinished: bool,
}

impl Replayed {
    fn add(&mut self, other: Replayed) {
        self.bytes += other.bytes;
        self.written.extend(other.written);
        self.absent += other.absent;
        self.missing.extend(other.missing);
        self.skipped.extend(other.skipped);
        self.outdated.extend(other.outdated);
        self.left.extend(other.left);
    }
}

/// The work on some files, until it is durable.
#[derive(Default)]
struct Progress {
    written: Vec<Written>,
    /// The entries that stay. A replay that was interrupted may have left those of one partition in several files.
    left: Vec<(Target, Vec<u8>)>,
    /// The partitions that need their files first.
    unfounded: Vec<Unfounded>,
    /// The files with notes, and the numbers of their laps.
    noted: Vec<(Offset, PathBuf)>,
    /// The files that may go, in this order, before the entries that stay have their own.
    spare: Vec<PathBuf>,
    replayed: Replayed,
}

impl Progress {
    fn add(&mut self, other: Progress) {
        self.written.extend(other.written);
        self.left.extend(other.left);
        self.unfounded.extend(other.unfounded);
        self.noted.extend(other.noted);
        self.spare.extend(other.spare);
        self.replayed.is_unfinished |= other.replayed.is_unfinished;
        self.replayed.add(other.replayed);
    }
}

fn at(path: &Path) -> impl Fn(io::Error) -> ReplayError {
    move |why| {
        let path = path.to_owned();
        ReplayError::Io { path, why }
    }
}

/// Replays the journals of all data directories, which the caller has locked. `report` gets the result for each one that has journals.
///
/// An operator may have moved a partition, and started the broker without its old data directory. So the journal beside a partition
/// is the newer one, and comes first.
pub(crate) fn replay(
    data_dirs: &[&Path],
    threads: usize,
    on_damage: OnDamage,
    mut report: impl FnMut(&Path, Option<Replayed>),
) -> Result<(), ReplayError> {
    let mut unfinished = Vec::new();
    for (at, &data_dir) in data_dirs.iter().enumerate() {
        let later = &data_dirs[at + 1..];
        match replay_one(data_dir, data_dirs, later, threads, on_damage)? {
            Some(first) if first.is_unfinished => unfinished.push((data_dir, first)),
            replayed => report(data_dir, replayed),
        }
    }
    for (data_dir, first) in unfinished {
        let rest = replay_one(data_dir, data_dirs, &[], threads, on_damage)?;
        let mut all = rest.unwrap_or_default();
        all.partitions += first.partitions;
        all.add(first);
        report(data_dir, Some(all));
    }
    Ok(())
}

/// `None` if the data directory has no journals. It keeps the entries of partitions in the `later` ones.
fn replay_one(
    data_dir: &Path,
    others: &[&Path],
    later: &[&Path],
    threads: usize,
    on_damage: OnDamage,
) -> Result<Option<Replayed>, ReplayError> {
    let Some(files) = files_of(data_dir, on_damage)? else {
        return Ok(None);
    };
    let missing = missing(data_dir, &files, on_damage)?;
    let mut directories = Directories::list(data_dir, others).map_err(at(data_dir))?;
    directories.later = later.iter().map(|it| it.to_path_buf()).collect();
    let mut made = Replayed::default();
    let mut progress = loop {
        let progress = apply(
            &files,
            !missing.is_empty(),
            &directories,
            threads,
            on_damage,
        )?;
        if !progress.unfounded.is_empty() {
            let unfounded = &progress.unfounded;
            founding::create(data_dir, unfounded, on_damage, &mut directories, &mut made)?;
            continue;
        }
        let failed = segments::complete(data_dir, &progress.written);
        if failed.is_empty() {
            break progress;
        }
        // That is rare, so reading the entries again is better than keeping them all.
        directories.failed.extend(failed);
    };
    let folder = data_dir.join(JOURNAL_FOLDER);
    let skipped = if folder.exists() {
        missing
    } else {
        vec![folder]
    };
    progress.replayed.skipped.extend(skipped);
    progress.replayed.partitions = progress.written.len();
    progress.replayed.skipped.extend(made.skipped);
    progress.replayed.nameless = nameless::note(data_dir, made.nameless).map_err(at(data_dir))?;
    let mut handled = leave(data_dir, &progress.left, &progress.spare)?;
    if !progress.replayed.nameless.is_empty() {
        handled.insert(nameless::list_in(data_dir));
    }
    founding::hand_over(data_dir, handled.iter());
    let needed = journal_folder::needed(data_dir);
    let released = needed.and_then(|files| JournalFolder::of(data_dir).release(&files));
    released.map_err(at(data_dir))?;
    // The oldest go first, so that no note of missing files outlives the one that says that they were made.
    progress.noted.sort();
    for (_, file) in progress.noted {
        if !handled.contains(&file) {
            files::remove_file(&file).map_err(at(&file))?;
            handled.insert(file);
        }
    }
    for file in files.iter().filter(|file| !handled.contains(*file)) {
        remove_file(file).map_err(at(file))?;
    }
    journal_folder::remove_if_empty(data_dir).map_err(at(data_dir))?;
    Ok(Some(progress.replayed))
}

/// Checks that the journals of a data directory are intact, and changes nothing. No broker may run on it.
pub(crate) fn check(data_dir: &Path) -> Result<(), ReplayError> {
    let files = files_of(data_dir, OnDamage::Refuse)?.unwrap_or_default();
    missing(data_dir, &files, OnDamage::Refuse)?;
    for path in journals(&files).concat() {
        let bytes = fs::read(path).map_err(at(path))?;
        entries_of(path, &bytes, OnDamage::Refuse, &mut Vec::new())?;
    }
    Ok(())
}

fn files_of(data_dir: &Path, on_damage: OnDamage) -> Result<Option<Vec<PathBuf>>, ReplayError> {
    let folder = data_dir.join(JOURNAL_FOLDER);
    match paths_in(&folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            match (journal_folder::is_marked(data_dir), on_damage) {
                (false, _) => Ok(None),
                (true, _) if has(Defect::ReplayMissesFolder) => Ok(None),
                (true, OnDamage::Skip) => Ok(Some(Vec::new())),
                (true, OnDamage::Refuse) => {
                    Err(ReplayError::Missing(data_dir.display().to_string()))
                }
            }
        }
        files => files.map(Some).map_err(at(&folder)),
    }
}

/// The files that may have entries, and are not among these.
fn missing(
    data_dir: &Path,
    files: &[PathBuf],
    on_damage: OnDamage,
) -> Result<Vec<PathBuf>, ReplayError> {
    let mut missing =
        journal_folder::needed(data_dir).map_err(at(&data_dir.join(META_PROPERTIES)))?;
    missing.retain(|it| !files.contains(it) && !has(Defect::ReplayMissesFiles));
    match (missing.first(), on_damage) {
        (Some(path), OnDamage::Refuse) => Err(ReplayError::MissingFile(path.clone())),
        _ => Ok(missing),
    }
}

/// The files of each core. With all of them at once, a partition needs a single write.
fn journals(files: &[PathBuf]) -> Vec<Vec<&Path>> {
    let mut journals: BTreeMap<&str, Vec<&Path>> = BTreeMap::new();
    for path in files {
        let name = path.file_name().and_then(|name| name.to_str());
        if let Some(name) = name.and_then(|name| name.strip_suffix(JOURNAL_SUFFIX)) {
            let core = name.split_once('-').map_or(name, |(core, _)| core);
            journals.entry(core).or_default().push(path);
        }
    }
    journals.into_values().collect()
}

fn apply(
    files: &[PathBuf],
    lacks_files: bool,
    directories: &Directories,
    threads: usize,
    on_damage: OnDamage,
) -> Result<Progress, ReplayError> {
    let work = |paths: &Vec<&Path>| apply_files(paths, lacks_files, directories, on_damage);
    let mut all = Progress::default();
    for progress in parallel::map(&journals(files), threads, work) {
        all.add(progress?);
    }
    Ok(all)
}

fn apply_files(
    paths: &[&Path],
    lacks_files: bool,
    directories: &Directories,
    on_damage: OnDamage,
) -> Result<Progress, ReplayError> {
    let files = paths.iter().map(|path| fs::read(path).map_err(at(path)));
    let files: Vec<Vec<u8>> = files.collect::<Result<_, _>>()?;
    let (mut entries, mut progress) = (Vec::new(), Progress::default());
    let (replayed, mut contents) = (&mut progress.replayed, Vec::new());
    for (path, bytes) in paths.iter().zip(&files) {
        let of_file = entries_of(path, bytes, on_damage, &mut replayed.skipped)?;
        let note = of_file.iter().find(|it| it.target.segment == Target::NOTE);
        let lap = note.map(|it| it.target.up_to);
        progress
            .noted
            .extend(lap.map(|it| (it, path.to_path_buf())));
        let owners: Vec<_> = of_file.iter().map(|it| it.target.partition).collect();
        contents.push((lap, path, owners));
        entries.extend(of_file);
    }
    entries.sort_unstable_by_key(|entry| entry.target);
    let same = |one: &Entry<'_>, next: &Entry<'_>| one.target.partition == next.target.partition;
    let partitions: Vec<_> = entries.chunk_by(same).collect();
    let has_holes = lacks_files || !progress.replayed.skipped.is_empty();
    let work = |all: &&[Entry<'_>]| apply_partition(all, has_holes, directories, on_damage);
    for part in parallel::map(&partitions, RECOVERY_THREADS_PER_SHARD, work) {
        progress.add(part);
    }
    let staying: BTreeSet<_> = progress.left.iter().map(|it| it.0.partition).collect();
    let mut has_older_notes = false;
    contents.sort_by_key(|(lap, ..)| *lap);
    for (lap, path, owners) in contents {
        if has_older_notes || owners.iter().any(|it| staying.contains(it)) {
            has_older_notes = lap.is_some();
        } else {
            progress.spare.push(path.to_path_buf());
        }
    }
    Ok(progress)
}

/// Takes all notes and entries of one partition, in their order.
fn apply_partition(
    all: &[Entry<'_>],
    has_holes: bool,
    directories: &Directories,
    on_damage: OnDamage,
) -> Progress {
    let mut progress = Progress::default();
    let (notes, entries) =
        all.split_at(all.partition_point(|it| it.target.segment == Target::NOTE));
    let Some(first) = entries.first() else {
        return progress;
    };
    if let Some(unfounded) = Unfounded::of(notes, &first.target, directories) {
        progress.unfounded.push(unfounded);
        return progress;
    }
    let (id, replayed) = (first.target.partition, &mut progress.replayed);
    let copy = |it: &Entry<'_>| (it.target, it.bytes.to_vec());
    let Some((directory, checked)) = directories.find(&first.target) else {
        if directories.deleted.contains(&id) || has(Defect::MissingIsDeleted) {
            replayed.absent += 1;
        } else {
            replayed.missing.insert(id);
            if on_damage == OnDamage::Refuse {
                progress.left.extend(entries.iter().map(copy));
            }
        }
        return progress;
    };
    if checked.is_ok() && directories.is_for_later(directory) {
        replayed.is_unfinished = true;
        progress.left.extend(entries.iter().map(copy));
        return progress;
    }
    let outcome = checked.and_then(|()| {
        let written = segments::write(directory, entries, has_holes)?;
        if written.is_none() {
            let kept = segments::keep_aside(directory, entries)?;
            replayed.outdated.push(kept);
        }
        Ok(written)
    });
    match outcome {
        Ok(Some(written)) => {
            replayed.bytes = written.bytes;
            replayed.written.extend((written.bytes > 0).then_some(id));
            progress.written.push(written);
        }
        Err(why) if on_damage == OnDamage::Refuse => {
            replayed.left.insert(directory.to_owned(), why.to_string());
            // Only its notes lead the next replay to a directory that lacks its name, or let it create one.
            let is_known = !directories.made.contains_key(&id)
                && matches!(owner(directory), Ok(Some(topic)) if topic == id.topic);
            let kept = if is_known { entries } else { all };
            progress.left.extend(kept.iter().map(copy));
        }
        Ok(None) | Err(_) => replayed.skipped.push(directory.to_owned()),
    }
    progress
}

fn entries_of<'a>(
    path: &Path,
    bytes: &'a [u8],
    on_damage: OnDamage,
    skipped: &mut Vec<PathBuf>,
) -> Result<Vec<Entry<'a>>, ReplayError> {
    let path = path.to_owned();
    let (entries, damaged_at) = match journal::read(bytes) {
        Ok(contents) => (contents.entries, contents.damaged_at),
        Err(HeadError::Damaged) => (Vec::new(), Some(0)),
        Err(why) => return Err(ReplayError::Unknown { path, why }),
    };
    let damaged_at = damaged_at.filter(|_| !has(Defect::ReplayPassesDamage));
    match (damaged_at, on_damage) {
        (Some(position), OnDamage::Refuse) => return Err(ReplayError::Damaged { path, position }),
        (Some(_), OnDamage::Skip) => skipped.push(path),
        (None, _) => {}
    }
    Ok(entries)
}

/// Stores the entries that stay. Returns their files, and the `spare` ones that had to make room for them.
fn leave(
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

fn paths_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(directory)?.map(|entry| Ok(entry?.path()));
    let mut paths: Vec<PathBuf> = paths.collect::<io::Result<_>>()?;
    paths.sort();
    Ok(paths)
}
