//! What happens to the files of a single node between a crash and the next start: one is moved away or damaged, or an old journal
//! returns.
//!
//! The operator tries a start, stops the broker before it serves anybody, and undoes the mishap. A broker that has refused, or has
//! kept the records, then loses nothing. So the clients' usual rules apply, without an excuse.

use std::fs::read;
use std::path::{Path, PathBuf};

use crate::io::fs::WriteFile;
use crate::io::{files, random};
use crate::log::files::{
    FileKind, JOURNAL_FOLDER, JOURNAL_SUFFIX, MOVED, RECOVERY_POINT, parse_partition_directory,
};
use crate::log::journal::{self, Entry, Target};
use crate::protocol::records::{BatchView, Batches};
use crate::shard::storage::files::owner;
use crate::shard::storage::open_files::segment_path;

const WORKS: &str = "the simulated disk works";

/// A change of the files, with what it takes to undo it.
pub(super) enum Mishap {
    Hidden(PathBuf),
    /// An incomplete copy has the place of a file.
    Cut {
        path: PathBuf,
        whole: Vec<u8>,
    },
    Overwritten {
        path: PathBuf,
        position: usize,
        before: Vec<u8>,
    },
}

/// An entry of a journal, with the directory of its partition.
#[derive(Clone)]
pub(super) struct Pending {
    pub journal: PathBuf,
    pub directory: PathBuf,
    target: Target,
    bytes: Vec<u8>,
}

impl Pending {
    fn segment(&self) -> PathBuf {
        segment_path(&self.directory, self.target.segment, FileKind::Log)
    }
}

impl Mishap {
    /// Lets one happen to an entry that waits for its replay.
    pub(super) fn cause(all: &[Pending]) -> Option<Mishap> {
        let one = all.get(random::below(all.len().max(1) as u64) as usize)?;
        let neighbours = all.iter().filter(|it| it.segment() == one.segment());
        let first = neighbours.min_by_key(|it| it.target)?;
        let (segment, position) = (one.segment(), first.target.position.into());
        let mishap = match random::below(7) {
            0 => hide(one.journal.clone()),
            1 => hide(one.journal.parent()?.to_owned()),
            2 => hide(one.directory.clone()),
            3 => damage_journal(&one.journal)?,
            _ if !is_newest(&segment) => return None,
            4 => hide(segment),
            _ if position == 0 => return None,
            5 => cut(segment, random::below(position)),
            _ => punch_hole(&segment, position as usize)?,
        };
        let (Mishap::Hidden(path) | Mishap::Cut { path, .. } | Mishap::Overwritten { path, .. }) =
            &mishap;
        tracing::debug!(?path, "a mishap");
        Some(mishap)
    }

    /// True if a broker that starts nevertheless would serve partitions without their newest records, and change no file to show it.
    pub(super) fn must_stop_start(&self) -> bool {
        matches!(self, Mishap::Hidden(path) if path.ends_with(JOURNAL_FOLDER))
    }

    /// Puts back what is missing. A start that has gone on without it may have taken its place away.
    pub(super) fn undo(self) {
        match self {
            Mishap::Hidden(path) if !path.exists() && hidden(&path).exists() => {
                files::rename(&hidden(&path), &path).expect(WORKS);
            }
            Mishap::Cut { path, whole } => files::replace(&path, &whole).expect(WORKS),
            Mishap::Overwritten {
                path,
                position,
                before,
            } if read(&path).is_ok_and(|it| it.len() >= position + before.len()) => {
                overwrite(&path, position, &before);
            }
            _ => {}
        }
    }
}

/// The entries for the partitions that have their files, and are never deleted or compacted.
pub(super) fn pending(data_dirs: &[PathBuf]) -> Vec<Pending> {
    let lasts = |path: &PathBuf| {
        let name = path.file_name().and_then(|it| it.to_str());
        let (topic, index) = name.and_then(parse_partition_directory)?;
        let counts = ["topic", "unread"].contains(&topic) && !path.join(MOVED).exists();
        Some((owner(path).ok().flatten().filter(|_| counts)?, index))
    };
    let directories = data_dirs.iter().flat_map(|it| paths_in(it));
    let directories: Vec<_> = directories
        .filter_map(|it| Some((lasts(&it)?, it)))
        .collect();
    let (mut all, mut noted) = (Vec::new(), Vec::new());
    let journals = data_dirs.iter().map(|it| it.join(JOURNAL_FOLDER));
    for path in journals.flat_map(|it| paths_in(&it)) {
        if !path.to_string_lossy().ends_with(JOURNAL_SUFFIX) {
            continue;
        }
        let file = read(&path).expect(WORKS);
        for Entry { target, bytes } in journal::read(&file).unwrap_or_default().entries {
            let id = (target.partition.topic, target.partition.partition);
            if target.segment == Target::NOTE {
                noted.push(target.partition);
            } else if let Some((_, directory)) = directories.iter().find(|it| it.0 == id) {
                all.push(Pending {
                    journal: path.clone(),
                    directory: directory.clone(),
                    target,
                    bytes: bytes.to_vec(),
                });
            }
        }
    }
    all.retain(|it| !noted.contains(&it.target.partition));
    all
}

/// Brings back one of the entries that a power cut has taken, if other records have its place by now. That is what a data directory
/// does when it returns after starts without it.
pub(super) fn return_outdated(lost: &[Pending]) {
    let is_replaced = |entry: &&Pending| {
        let segment = read(entry.segment()).unwrap_or_default();
        let present = segment.get(entry.target.position as usize..);
        let checksum = |bytes| {
            let batch = BatchView::first(bytes).ok()?;
            batch.verify_checksum().ok().map(|()| batch.header().crc)
        };
        present
            .and_then(checksum)
            .is_some_and(|it| Some(it) != checksum(&entry.bytes))
    };
    let Some(entry) = lost.iter().rev().find(is_replaced) else {
        return;
    };
    let path = (entry.journal).with_file_name(format!("99-0{JOURNAL_SUFFIX}"));
    if path.parent().is_some_and(Path::exists) {
        tracing::debug!(?entry.target, "an outdated entry returns");
        let (target, bytes) = (entry.target, &*entry.bytes);
        files::replace(&path, &journal::file_of(&[Entry { target, bytes }])).expect(WORKS);
    }
}

fn hide(path: PathBuf) -> Mishap {
    files::rename(&path, &hidden(&path)).expect(WORKS);
    Mishap::Hidden(path)
}

fn hidden(path: &Path) -> PathBuf {
    path.with_extension("hidden")
}

fn is_newest(segment: &Path) -> bool {
    let mut all = segment.parent().map(paths_in).unwrap_or_default();
    all.retain(|it| it.extension() == segment.extension());
    all.last().is_some_and(|it| it == segment)
}

/// Changes a byte that the journal knows to be durable. Nothing tells damage in the last durable block from a torn write.
fn damage_journal(path: &Path) -> Option<Mishap> {
    let mut file = read(path).expect(WORKS);
    let position = (0..1000).find_map(|_| {
        let position = random::below(file.len() as u64) as usize;
        file[position] ^= 1;
        let shows = !journal::read(&file).is_ok_and(|it| it.damaged_at.is_none());
        file[position] ^= 1;
        shows.then_some(position)
    })?;
    Some(overwrite(path, position, &[file[position] ^ 1]))
}

fn cut(path: PathBuf, len: u64) -> Mishap {
    let whole = read(&path).expect(WORKS);
    files::replace(&path, &whole[..whole.len().min(len as usize)]).expect(WORKS);
    Mishap::Cut { path, whole }
}

/// Zeroes one of the two batches before a position, as if a power cut had taken it with the recovery point.
fn punch_hole(path: &Path, end: usize) -> Option<Mishap> {
    let segment = read(path).expect(WORKS);
    let sizes = Batches::new(segment.get(..end)?).map(|it| Some(it.ok()?.bytes().len()));
    let mut sizes: Vec<usize> = sizes.collect::<Option<_>>()?;
    sizes.truncate(sizes.len().checked_sub(random::below(2) as usize)?);
    let zeros = vec![0; sizes.pop()?];
    files::remove_file(&path.with_file_name(RECOVERY_POINT)).expect(WORKS);
    Some(overwrite(path, sizes.iter().sum(), &zeros))
}

fn overwrite(path: &Path, position: usize, bytes: &[u8]) -> Mishap {
    let before = read(path).expect(WORKS)[position..][..bytes.len()].to_vec();
    let file = WriteFile::open(path).expect(WORKS);
    file.write_all_at(bytes, position as u64).expect(WORKS);
    file.sync_data().expect(WORKS);
    Mishap::Overwritten {
        path: path.to_owned(),
        position,
        before,
    }
}

fn paths_in(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|it| it.path()).collect();
    paths.sort();
    paths
}
