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
mod journals;
mod left;
mod pass;
mod segments;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use crate::base::TopicPartition;
use crate::boot::recover::nameless;
use crate::io::files;
use crate::io::fs::remove_file;
use crate::log::files::JOURNAL_FOLDER;
use crate::log::journal::HeadError;
use crate::node::journal_folder;
use crate::node::skipped_damage;
use directories::Directories;
use journals::{entries_of, files_of, missing};
use pass::Pass;

/// The reasons why a journal cannot be replayed. It then stays as it is.
#[derive(Debug, Error)]
pub enum ReplayError {
    #[error("cannot replay the journal: {}: {why}: fix the cause, and try again", path.display())]
    Io { path: PathBuf, why: io::Error },
    #[error(
        "the journal {} is damaged at position {position}, so acknowledged records may be lost: restore the data directory, or \
         continue without them with `ringlog log replay --skip-damage --data-dir <all of log.dirs>`",
        path.display()
    )]
    Damaged { path: PathBuf, position: usize },
    #[error(
        "the folder {JOURNAL_FOLDER} is missing in {0}, so acknowledged records may be lost: restore it, or continue without them \
         with `ringlog log replay --skip-damage --data-dir <all of log.dirs>`"
    )]
    Missing(String),
    #[doc(hidden)]
    #[error(
        "the journal {} is missing, so acknowledged records may be lost: restore it, or continue without them with `ringlog log \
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

impl OnDamage {
    /// True if this error costs the records. A lack of space or descriptors is no damage, and neither is a second directory of a partition.
    fn gives_up(self, why: &io::Error) -> bool {
        self == OnDamage::Skip && !files::is_shortage(why) && why.kind() != directories::HAS_RIVAL
    }
}

/// The result of a replay.
#[derive(PartialEq, Eq, Debug, Default)]
pub(crate) struct Replayed {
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
        match replay_one(
            data_dir,
            data_dirs,
            Round::First { later },
            threads,
            on_damage,
        )? {
            Some(first) if first.is_unfinished => unfinished.push((data_dir, first)),
            replayed => report(data_dir, replayed),
        }
    }
    for (data_dir, first) in unfinished {
        let has_skipped = !first.skipped.is_empty();
        let rest = replay_one(
            data_dir,
            data_dirs,
            Round::Second { has_skipped },
            threads,
            on_damage,
        )?;
        let mut all = rest.unwrap_or_default();
        all.add(first);
        report(data_dir, Some(all));
    }
    Ok(())
}

#[derive(Clone, Copy)]
enum Round<'a> {
    /// It keeps the entries of partitions in the `later` data directories.
    First { later: &'a [&'a Path] },
    /// For those entries. The damaged files that explain their gaps are gone by then.
    Second { has_skipped: bool },
}

/// `None` if the data directory has no journals.
fn replay_one(
    data_dir: &Path,
    others: &[&Path],
    round: Round<'_>,
    threads: usize,
    on_damage: OnDamage,
) -> Result<Option<Replayed>, ReplayError> {
    let Some(files) = files_of(data_dir, on_damage)? else {
        return Ok(None);
    };
    let missing = missing(data_dir, &files, on_damage)?;
    let mut directories = Directories::list(data_dir, others).map_err(at(data_dir))?;
    let (later, has_skipped) = match round {
        Round::First { later } => (later, false),
        Round::Second { has_skipped } => (&[][..], has_skipped),
    };
    directories.later = later.iter().map(|it| it.to_path_buf()).collect();
    let mut made = Replayed::default();
    let mut progress = loop {
        let pass = Pass {
            directories: &directories,
            on_damage,
            lacks_files: has_skipped || !missing.is_empty(),
        };
        let progress = pass.apply(&files, threads)?;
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
    progress.replayed.skipped.extend(made.skipped);
    let has_lost = !progress.replayed.skipped.is_empty() || !progress.replayed.missing.is_empty();
    if on_damage == OnDamage::Skip && has_lost {
        // The next steps remove the only other evidence of the loss.
        skipped_damage::mark(data_dir).map_err(at(data_dir))?;
    }
    progress.replayed.nameless = nameless::note(data_dir, made.nameless).map_err(at(data_dir))?;
    let mut handled = left::store(data_dir, &progress.left, &progress.spare)?;
    if !progress.replayed.nameless.is_empty() {
        handled.insert(nameless::list_in(data_dir));
    }
    founding::hand_over(data_dir, handled.iter());
    left::note_needed(data_dir, &progress.left).map_err(at(data_dir))?;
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
    for path in journals::by_core(&files).concat() {
        let bytes = fs::read(path).map_err(at(path))?;
        entries_of(path, &bytes, OnDamage::Refuse, &mut Vec::new())?;
    }
    Ok(())
}

fn paths_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(directory)?.map(|entry| Ok(entry?.path()));
    let mut paths: Vec<PathBuf> = paths.collect::<io::Result<_>>()?;
    paths.sort();
    Ok(paths)
}
