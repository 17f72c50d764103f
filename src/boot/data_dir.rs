//! One data directory: its owner, its lock, and the reasons why it cannot be used.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use thiserror::Error;

use super::directory_lock::{DirectoryLock, LockError, WaitPolicy};
use super::recover::METADATA_DIRECTORY;
use crate::base::{NodeId, TopicId};
use crate::io::files::{create_directory, has_writer, is_full, remove_file, replace};
use crate::io::segment_file::SegmentFile;
use crate::io::spare_space;
use crate::limits::PENDING_WRITES_PROBE_MS_MAX;
use crate::log::files::{
    CLEAN_SHUTDOWN, LOCK, META_PROPERTIES, MetaProperties, TextError, parse_partition_directory,
};

/// A temporary file that tests whether direct writes work.
const PROBE: &str = ".direct-io-probe";

/// How long the start waits until Kafka has closed the metadata log.
const CLOSING_PATIENCE: Duration = Duration::from_secs(10);

const CLOSING_PAUSE: Duration = Duration::from_millis(5);

/// The reasons why the data directory cannot be used.
#[derive(Debug, Error)]
pub enum DataDirError {
    /// The directory cannot be created or written.
    #[error("cannot use the data directory {}: {why}: give --data-dir a directory that this user may write to", path.display())]
    Unusable { path: PathBuf, why: io::Error },
    /// Another process uses it.
    #[error("the data directory {} is in use by another broker: stop that one or give --data-dir another directory", path.display())]
    Locked { path: PathBuf },
    /// A write of an earlier process may still be in flight.
    #[doc(hidden)]
    #[error(
        "the data directory {} cannot be used yet: after {seconds} s, {} is still open for writing. Either the disk has not \
         completed a write of a killed broker, or another program has the file open: check the disk (dmesg) and the file (fuser), \
         then try again. Do not remove {LOCK}, because a late write would overwrite new records",
        path.display(),
        file.display()
    )]
    PendingWrites {
        path: PathBuf,
        file: PathBuf,
        seconds: u64,
    },
    /// It belongs to another node or another cluster.
    #[error("the data directory {} belongs to {theirs}, but this broker is {ours}: give --data-dir another directory or correct node.id", path.display())]
    Foreign {
        path: PathBuf,
        /// The present owner.
        theirs: String,
        /// This broker.
        ours: String,
    },
    /// Its meta.properties is invalid.
    #[error("cannot parse {}: {why}: restore the file, or give --data-dir another directory", path.display())]
    Meta { path: PathBuf, why: TextError },
    /// It has partitions, but no metadata log. So their topics are unknown.
    #[error(
        "the data directory {} holds {found}, but no metadata log: restore {METADATA_DIRECTORY} from a copy, or move the \
         partitions' directories away to start without them",
        path.display()
    )]
    Stateless {
        path: PathBuf,
        /// A file or directory in it.
        found: String,
    },
    /// It has other files.
    #[error(
        "the data directory {} holds {found}, which does not belong to a broker: give --data-dir an empty or new directory",
        path.display()
    )]
    NotEmpty {
        path: PathBuf,
        /// A file or directory in it.
        found: String,
    },
    /// It has partitions, but not the file that names their cluster.
    #[error("the data directory {} holds {found} but no {META_PROPERTIES}: restore that file, or give --data-dir an empty directory", path.display())]
    Ownerless {
        path: PathBuf,
        /// A file or directory in it.
        found: String,
    },
    /// It is empty, but the broker has served with other directories. Its disk may not be mounted.
    #[error(
        "the data directory {} has no {META_PROPERTIES}, but {} has one: mount the disk of {}. If that directory is new, copy the \
         file into it, without the line directory.id",
        path.display(),
        other.display(),
        path.display()
    )]
    Missing { path: PathBuf, other: PathBuf },
    /// It is empty, because its disk is missing.
    #[error(
        "the data directory {} is empty, and {} from /etc/fstab is not mounted: mount it, or remove its line if that disk is gone for good",
        path.display(),
        point.display()
    )]
    Unmounted { path: PathBuf, point: PathBuf },
    /// The metadata log is not in the directory of the settings.
    #[error(
        "the data directory {} holds the metadata log, but the broker would look for it in {}: list it first in log.dirs, or set \
         metadata.log.dir={}",
        path.display(),
        expected.display(),
        path.display()
    )]
    Misplaced { path: PathBuf, expected: PathBuf },
    /// A directory is a copy of another one, with the same id.
    #[error(
        "the data directories {} and {} have the same directory.id: remove that line from {META_PROPERTIES} in the copy",
        first.display(),
        second.display()
    )]
    Copied { first: PathBuf, second: PathBuf },
    /// Two paths lead to the same directory.
    #[error("{} and {} are the same data directory: list it only once in log.dirs", first.display(), second.display())]
    Same { first: PathBuf, second: PathBuf },
}

/// A data directory that this process has locked.
#[derive(Debug)]
pub struct DataDir {
    pub path: PathBuf,
    /// The id of this directory (KIP-858).
    pub id: TopicId,
    /// The text of the mark of the last clean shutdown.
    pub mark: Option<String>,
    /// True if its file system supports direct writes.
    pub direct: bool,
    /// The owner to write into the directory. None if the directory has one.
    new_owner: Option<MetaProperties>,
    /// The lock. It is released when this is dropped.
    pub(super) lock: DirectoryLock,
}

impl DataDir {
    /// Opens an existing directory of `owner`. If it has no id, it gets one from `fresh`.
    pub fn take(
        path: &Path,
        lock: DirectoryLock,
        mut owner: MetaProperties,
        fresh: impl FnOnce() -> TopicId,
    ) -> Result<DataDir, DataDirError> {
        let direct = probe_direct(path).map_err(|why| DataDirError::Unusable {
            path: path.to_owned(),
            why,
        })?;
        let known = owner.directory_id;
        let id = known.unwrap_or_else(fresh);
        owner.directory_id = Some(id);
        Ok(DataDir {
            path: path.to_owned(),
            id,
            mark: fs::read_to_string(path.join(CLEAN_SHUTDOWN)).ok(),
            direct,
            new_owner: known.is_none().then_some(owner),
            lock,
        })
    }

    /// Checks a directory as the start does, without creating it. Returns true if its file system supports direct writes.
    pub fn probe(path: &Path, node: NodeId) -> Result<bool, DataDirError> {
        let unusable = |why| DataDirError::Unusable {
            path: path.to_owned(),
            why,
        };
        if !path.exists() {
            return probe_direct(existing_parent(path)).map_err(unusable);
        }
        owner(path, node)?;
        let policy = WaitPolicy {
            limit_ms: PENDING_WRITES_PROBE_MS_MAX,
            report: |_| {},
        };
        let _lock = match path.join(LOCK).exists() {
            true => Some(take_lock_with(path, policy)?),
            false => None,
        };
        probe_direct(path).map_err(unusable)
    }

    /// Writes the owner into the directory, and removes the mark of the last clean shutdown. Both are durable before
    /// any log changes.
    pub fn begin(&self) -> Result<(), DataDirError> {
        self.own()?;
        let _ = spare_space::refill(&self.path); // The next checkpoint tries again.
        remove_file(&self.path.join(CLEAN_SHUTDOWN)).map_err(|why| self.unusable(why))
    }

    pub(super) fn own(&self) -> Result<(), DataDirError> {
        let file = self.path.join(META_PROPERTIES);
        let new_owner = self.new_owner.as_ref().map(MetaProperties::format);
        let owned = new_owner.map_or(Ok(()), |text| replace(&file, text.as_bytes()));
        owned.map_err(|why| self.unusable(why))
    }

    fn unusable(&self, why: io::Error) -> DataDirError {
        let path = self.path.clone();
        DataDirError::Unusable { path, why }
    }
}

/// Creates a directory if it is missing.
pub(crate) fn create(path: &Path) -> Result<(), DataDirError> {
    create_with_parents(path).map_err(|why| DataDirError::Unusable {
        path: path.to_owned(),
        why,
    })
}

fn create_with_parents(path: &Path) -> io::Result<()> {
    if let Some(parent) = path.parent()
        && !parent.as_os_str().is_empty()
        && !parent.exists()
    {
        create_with_parents(parent)?;
    }
    create_directory(path)
}

/// The nearest parent directory that exists.
fn existing_parent(path: &Path) -> &Path {
    let there = path.ancestors().skip(1).find(|parent| parent.exists());
    // A relative name without a parent is in the working directory.
    there.unwrap_or(Path::new("."))
}

/// Locks a directory for a broker's start.
pub(crate) fn take_lock(path: &Path) -> Result<DirectoryLock, DataDirError> {
    take_lock_with(path, WaitPolicy::START)
}

/// The same for a command.
pub(crate) fn take_lock_with(
    path: &Path,
    policy: WaitPolicy,
) -> Result<DirectoryLock, DataDirError> {
    DirectoryLock::take(path, policy).map_err(|error| {
        let path = path.to_owned();
        match error {
            LockError::InUse => DataDirError::Locked { path },
            LockError::PendingWrites { file, seconds } => DataDirError::PendingWrites {
                path,
                file,
                seconds,
            },
            LockError::Io(why) => DataDirError::Unusable { path, why },
        }
    })
}

/// Waits until no other process writes to the metadata log. At a shutdown, Kafka unlocks the directory before it closes
/// this log, and would cut off what Ringlog adds to it.
pub(crate) fn wait_for_metadata_log(path: &Path) -> Result<(), DataDirError> {
    let deadline = Instant::now() + CLOSING_PATIENCE;
    while metadata_files(path).any(|file| has_writer(&file).unwrap_or(false)) {
        if Instant::now() > deadline {
            let path = path.to_owned();
            return Err(DataDirError::Locked { path });
        }
        thread::sleep(CLOSING_PAUSE);
    }
    Ok(())
}

fn probe_direct(path: &Path) -> io::Result<bool> {
    let probe = path.join(PROBE);
    remove_file(&probe)?;
    let meta = path.join(META_PROPERTIES);
    let direct = match SegmentFile::create(&probe) {
        // A full XFS creates no file, but the broker has to start, so that clients can delete topics.
        Err(why) if is_full(&why) && meta.exists() => SegmentFile::open_for_append(&meta),
        created => created,
    };
    let direct = direct?.is_direct();
    remove_file(&probe)?;
    Ok(direct)
}

/// Checks that the contents of a directory can belong to this node. Returns the owner, unless the directory is new.
pub(crate) fn owner(path: &Path, node: NodeId) -> Result<Option<MetaProperties>, DataDirError> {
    if !path.exists() {
        return Ok(None);
    }
    let Some(meta) = read_meta(path)? else {
        check_empty(path)?;
        return Ok(None);
    };
    check_owner(path, node, &meta)?;
    Ok(Some(meta))
}

/// The owner of the directory. `None` if it is new.
pub(crate) fn read_meta(path: &Path) -> Result<Option<MetaProperties>, DataDirError> {
    let file = path.join(META_PROPERTIES);
    match fs::read_to_string(&file) {
        Ok(text) => match MetaProperties::parse(&text) {
            Ok(meta) => Ok(Some(meta)),
            Err(why) => Err(DataDirError::Meta { path: file, why }),
        },
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(why) => Err(DataDirError::Unusable {
            path: path.to_owned(),
            why,
        }),
    }
}

fn check_owner(path: &Path, node: NodeId, meta: &MetaProperties) -> Result<(), DataDirError> {
    if meta.node_id == node {
        return Ok(());
    }
    Err(DataDirError::Foreign {
        path: path.to_owned(),
        theirs: format!("node {} of cluster {}", meta.node_id, meta.cluster_id),
        ours: format!("node {node}"),
    })
}

/// True if the metadata log is not empty.
pub(crate) fn has_metadata_log(path: &Path) -> bool {
    metadata_files(path).any(|file| file.metadata().is_ok_and(|file| file.len() > 0))
}

fn metadata_files(path: &Path) -> impl Iterator<Item = PathBuf> {
    let files = fs::read_dir(path.join(METADATA_DIRECTORY));
    files.into_iter().flatten().flatten().map(|it| it.path())
}

/// Checks that a directory without an owner is empty. Hidden files are allowed, such as `.gitkeep` or the lock, and so
/// are the files of a new file system or an interrupted first start.
fn check_empty(path: &Path) -> Result<(), DataDirError> {
    if let Some(found) = partition_in(path, |_| true)? {
        let path = path.to_owned();
        return Err(DataDirError::Ownerless { path, found });
    }
    let is_foreign = |name: &String| {
        !name.starts_with('.') && name != "lost+found" && !name.starts_with(META_PROPERTIES)
    };
    let found = names_in(path)?.map(|(name, _)| name).find(is_foreign);
    match found {
        Some(found) => Err(DataDirError::NotEmpty {
            path: path.to_owned(),
            found,
        }),
        None => Ok(()),
    }
}

/// The name of any partition's directory.
pub(crate) fn partition_in(
    path: &Path,
    wanted: impl Fn(&str) -> bool,
) -> Result<Option<String>, DataDirError> {
    let is_partition = |name: &str| parse_partition_directory(name).is_some() && wanted(name);
    let mut names = names_in(path)?;
    Ok(names
        .find(|(name, is_directory)| is_partition(name) && *is_directory)
        .map(|(name, _)| name))
}

/// The names in the directory. The flag is true for directories.
fn names_in(path: &Path) -> Result<impl Iterator<Item = (String, bool)>, DataDirError> {
    let entries = fs::read_dir(path).map_err(|why| DataDirError::Unusable {
        path: path.to_owned(),
        why,
    })?;
    Ok(entries.flatten().map(|entry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        (name, entry.path().is_dir())
    }))
}
