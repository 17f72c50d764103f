//! Locks a data directory, and waits until no write of an earlier process can still reach its files.
//!
//! With io_uring, a killed process exits while its writes are in flight. Such a write may complete much later, and would then
//! overwrite the records that the next process has acknowledged. So the file `.lock` has two locks, on two open file descriptions:
//!
//! | lock | is released | also excludes |
//! | --- | --- | --- |
//! | flock(2) | when the process exits | early releases of Ringlog |
//! | OFD lock of fcntl(2) | when, in addition, all requests of its rings have completed | Kafka |
//!
//! If only the second lock is held, its process is dead, and the start waits. The rings of earlier releases hold no lock. So after
//! an unclean shutdown, the start also waits until nobody has a journal or an active segment open for writing.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use super::parallel;
use crate::io::files::{LockHolder, has_writer, lock_description, lock_holder, unlock_description};
use crate::io::supervisor;
use crate::limits::{
    PENDING_WRITES_POLL_MS, PENDING_WRITES_SILENT_MS, PENDING_WRITES_WAIT_MS_MAX,
    RECOVERY_THREADS_PER_SHARD,
};
use crate::log::files::{
    CLEAN_SHUTDOWN, FileKind, FileName, JOURNAL_FOLDER, LOCK, parse_partition_directory,
};
use crate::metadata::topic_name::CLUSTER_METADATA;

/// A locked data directory.
#[derive(Debug)]
pub struct DirectoryLock {
    path: PathBuf,
    /// Has the flock(2) lock.
    _process: File,
    /// Has the OFD lock.
    writes: Arc<File>,
}

/// The reasons why a data directory cannot be locked.
#[derive(Debug)]
pub(crate) enum LockError {
    /// A running process has it.
    InUse,
    /// This file was still open for writing at the end of the wait.
    PendingWrites {
        file: PathBuf,
        seconds: u64,
    },
    Io(io::Error),
}

impl From<io::Error> for LockError {
    fn from(why: io::Error) -> LockError {
        LockError::Io(why)
    }
}

/// How a caller waits for the writes of an earlier process.
#[derive(Clone, Copy)]
pub(crate) struct WaitPolicy {
    pub limit_ms: u64,
    /// Tells the user about a wait that is not over at once.
    pub report: fn(&str),
}

impl WaitPolicy {
    /// The policy of a broker's start.
    pub(crate) const START: WaitPolicy = WaitPolicy {
        limit_ms: PENDING_WRITES_WAIT_MS_MAX,
        report: |message| {
            tracing::warn!("{message}");
            supervisor::status("waiting for the writes of an earlier process");
        },
    };
}

impl DirectoryLock {
    /// Fails at once if a running process has the directory.
    pub(crate) fn take(path: &Path, policy: WaitPolicy) -> Result<DirectoryLock, LockError> {
        let process = open_lock_file(path)?;
        match process.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(LockError::InUse),
            Err(TryLockError::Error(why)) => return Err(why.into()),
        }
        let mut wait = PendingWait::begin(policy);
        // Kafka's lock belongs to its process, so Kafka is running if it has one.
        while lock_holder(&process)? == Some(LockHolder::Description) {
            wait.pause(&path.join(LOCK))?;
        }
        let mut writes = open_lock_file(path)?;
        if !lock_description(&writes)? {
            // NFS and SMB emulate flock(2) with a byte-range lock, which excludes our own second description.
            writes = process.try_clone()?;
            if !lock_description(&writes)? {
                return Err(LockError::InUse);
            }
        }
        // The files of a simulated process stay open after its simulated kill.
        if !path.join(CLEAN_SHUTDOWN).exists() && !cfg!(feature = "sim") {
            for file in files_with_writers(path)? {
                while has_writer(&file).unwrap_or(false) {
                    wait.pause(&file)?;
                }
            }
        }
        Ok(DirectoryLock {
            path: path.to_owned(),
            _process: process,
            writes: Arc::new(writes),
        })
    }

    /// The file that each ring has to keep open before it writes to the directory.
    pub(crate) fn for_rings(&self) -> Arc<File> {
        self.writes.clone()
    }
}

impl Drop for DirectoryLock {
    /// The kernel frees a ring some milliseconds after its process has exited. After a clean shutdown no write is in flight, so
    /// the next broker need not find the directory locked for that time.
    fn drop(&mut self) {
        if self.path.join(CLEAN_SHUTDOWN).exists() {
            let _ = unlock_description(&self.writes);
        }
    }
}

struct PendingWait {
    policy: WaitPolicy,
    began: Instant,
    is_reported: bool,
}

impl PendingWait {
    fn begin(policy: WaitPolicy) -> PendingWait {
        PendingWait {
            policy,
            began: Instant::now(),
            is_reported: false,
        }
    }

    /// Sleeps before the next check of a file that is still open. Fails at the limit.
    fn pause(&mut self, file: &Path) -> Result<(), LockError> {
        let waited = self.began.elapsed();
        let seconds = self.policy.limit_ms / 1000;
        if waited > Duration::from_millis(self.policy.limit_ms) {
            return Err(LockError::PendingWrites {
                file: file.to_owned(),
                seconds,
            });
        }
        if !self.is_reported && waited > Duration::from_millis(PENDING_WRITES_SILENT_MS) {
            self.is_reported = true;
            (self.policy.report)(&format!(
                "waiting for the disk to complete the writes of an earlier process, for up to {seconds} s: {} is still open for \
                 writing, and a late write would overwrite new records",
                file.display()
            ));
        }
        thread::sleep(Duration::from_millis(PENDING_WRITES_POLL_MS));
        Ok(())
    }
}

fn open_lock_file(data_dir: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.write(true).create(true).truncate(false);
    options.open(data_dir.join(LOCK))
}

/// The journal files and active segments that are open for writing. No other file is written through a ring.
fn files_with_writers(data_dir: &Path) -> io::Result<Vec<PathBuf>> {
    let is_partition = |path: &PathBuf| {
        let name = path.file_name().and_then(|name| name.to_str());
        let partition = name.and_then(parse_partition_directory);
        partition.is_some_and(|(topic, _)| topic != CLUSTER_METADATA)
    };
    let is_open = |file: &PathBuf| has_writer(file).unwrap_or(false);
    let partitions: Vec<_> = paths_in(data_dir)?.filter(is_partition).collect();
    let segments = parallel::map(&partitions, RECOVERY_THREADS_PER_SHARD, |partition| {
        active_segment(partition).filter(is_open)
    });
    // The replay reports a folder that cannot be read.
    let journals = paths_in(&data_dir.join(JOURNAL_FOLDER));
    let journals = journals.into_iter().flatten().filter(is_open);
    Ok(segments.into_iter().flatten().chain(journals).collect())
}

/// A segment is created only after all writes to the previous one have completed.
fn active_segment(partition: &Path) -> Option<PathBuf> {
    let names = paths_in(partition).ok()?;
    let names = names.filter_map(|path| FileName::parse(path.file_name()?.to_str()?));
    let segments = names.filter(|name| name.kind == FileKind::Log && !name.deleted);
    let newest = segments.max_by_key(|name| name.offset)?;
    Some(partition.join(newest.to_string()))
}

fn paths_in(directory: &Path) -> io::Result<impl Iterator<Item = PathBuf> + use<>> {
    Ok(fs::read_dir(directory)?.flatten().map(|entry| entry.path()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take(path: &Path) -> Result<DirectoryLock, LockError> {
        let policy = WaitPolicy {
            limit_ms: 0,
            report: |_| {},
        };
        DirectoryLock::take(path, policy)
    }

    #[test]
    fn a_lock_outlives_its_process_only_without_a_clean_shutdown() {
        for is_clean in [false, true] {
            let data = tempfile::tempdir().unwrap();
            let lock = take(data.path()).unwrap();
            let second = take(data.path());
            assert!(matches!(second, Err(LockError::InUse)));
            let _ring = lock.for_rings();
            if is_clean {
                fs::write(data.path().join(CLEAN_SHUTDOWN), "").unwrap();
            }
            drop(lock);
            let next = take(data.path());
            let is_pending = matches!(next, Err(LockError::PendingWrites { .. }));
            assert_eq!((next.is_ok(), is_pending), (is_clean, !is_clean));
        }
    }
}
