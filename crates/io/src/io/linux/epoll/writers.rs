//! The threads that write and sync for a shard.
//!
//! Each data directory has its own, so a disk that hangs stops no other. Syncs have other threads than writes: a write that a
//! producer waits for must not wait behind the syncs of a thousand partitions.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, RawFd};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use crate::base::lock;
use crate::io::linux::event_fd::EventFd;
use crate::io::linux::operation::{FileCall, FileCallKind};
use crate::io::linux::threads::{Employer, Threads};
use crate::limits::DISK_THREADS_MAX;

/// The key of a call, with its count or negative errno.
pub(super) type Ended = (u64, i32);

pub(super) struct Writers {
    employer: Employer,
    directories: Vec<Directory>,
    /// Calls start together at the next turn. A thread that starts earlier would only take the core from the shard.
    queued: Vec<(usize, u64, Call)>,
    results: Arc<Results>,
}

struct Directory {
    path: PathBuf,
    writes: Threads,
    syncs: Threads,
}

/// The way from the threads back to the shard.
struct Results {
    inbox: Mutex<Inbox>,
    doorbell: EventFd,
}

#[derive(Default)]
struct Inbox {
    ended: Vec<Ended>,
    /// Only then does a result need the doorbell.
    is_shard_asleep: bool,
}

/// A [`FileCall`] on its way to a thread.
enum Call {
    Write {
        fd: RawFd,
        vectors: *const [libc::iovec],
        position: u64,
        flags: i32,
    },
    Sync(RawFd),
}

// SAFETY: only the kernel follows the pointers, and the caller of `submit` keeps their memory.
unsafe impl Send for Call {}

impl Writers {
    pub(super) fn new(employer: Employer) -> io::Result<Writers> {
        Ok(Writers {
            employer,
            directories: Vec::new(),
            queued: Vec::new(),
            results: Arc::new(Results {
                inbox: Mutex::default(),
                doorbell: EventFd::new()?,
            }),
        })
    }

    /// Rings when a result arrives after [`may_sleep`](Self::may_sleep).
    pub(super) fn doorbell(&self) -> BorrowedFd<'_> {
        self.results.doorbell.as_fd()
    }

    /// # Safety
    ///
    /// The descriptor stays open, and the vectors and their bytes stay in memory, until the result was collected.
    pub(super) unsafe fn queue(&mut self, key: u64, call: FileCall<'_>) {
        let (directory, fd) = (self.directory_of(call.path), call.fd);
        let call = match call.kind {
            FileCallKind::Write {
                vectors,
                position,
                flags,
            } => Call::Write {
                fd,
                vectors,
                position,
                flags,
            },
            FileCallKind::Sync => Call::Sync(fd),
        };
        self.queued.push((directory, key, call));
    }

    /// Segments and journals lie in a folder of their data directory.
    fn directory_of(&mut self, file: &Path) -> usize {
        let path = file.ancestors().nth(2).unwrap_or(Path::new(""));
        let is_it = |it: &Directory| it.path.as_os_str() == path.as_os_str();
        self.directories.iter().position(is_it).unwrap_or_else(|| {
            self.directories.push(Directory {
                path: path.to_owned(),
                writes: self.employer.threads("write", DISK_THREADS_MAX, 0),
                syncs: self.employer.threads("sync", DISK_THREADS_MAX, 0),
            });
            self.directories.len() - 1
        })
    }

    pub(super) fn start_queued(&mut self) {
        for (directory, key, call) in self.queued.drain(..) {
            let threads = match call {
                Call::Write { .. } => &self.directories[directory].writes,
                Call::Sync(_) => &self.directories[directory].syncs,
            };
            let results = self.results.clone();
            threads.run(Box::new(move || results.deliver((key, call.make()))));
        }
    }

    /// True unless a result waits. The next one then rings the doorbell.
    pub(super) fn may_sleep(&self) -> bool {
        let mut inbox = self.results.inbox();
        inbox.is_shard_asleep = inbox.ended.is_empty();
        inbox.is_shard_asleep
    }

    pub(super) fn collect(&self, into: &mut Vec<Ended>) {
        let mut inbox = self.results.inbox();
        inbox.is_shard_asleep = false;
        into.append(&mut inbox.ended);
    }
}

impl Results {
    fn inbox(&self) -> MutexGuard<'_, Inbox> {
        lock(&self.inbox)
    }

    fn deliver(&self, ended: Ended) {
        let mut inbox = self.inbox();
        inbox.ended.push(ended);
        if std::mem::take(&mut inbox.is_shard_asleep) {
            drop(inbox);
            self.doorbell.ring();
        }
    }
}

impl Call {
    /// Makes the system call, and returns its result as a ring would.
    fn make(self) -> i32 {
        match self {
            Call::Sync(fd) => sync(fd),
            Call::Write {
                fd,
                vectors,
                position,
                flags,
            } => {
                let (first, count) = (vectors.cast(), vectors.len() as libc::c_int);
                let position = position.cast_signed();
                if flags != 0 {
                    // SAFETY: the kernel reads memory that the caller of `queue` keeps.
                    let written =
                        result(unsafe { libc::pwritev2(fd, first, count, position, flags) });
                    // A sandbox may lack or forbid the call, or its flags. It has written nothing then.
                    if ![-libc::ENOSYS, -libc::EOPNOTSUPP, -libc::EPERM].contains(&written) {
                        return written;
                    }
                }
                // SAFETY: as above.
                let written = result(unsafe { libc::pwritev(fd, first, count, position) });
                match (written, flags & libc::RWF_DSYNC) {
                    (..0, _) | (_, 0) => written,
                    _ => match sync(fd) {
                        0 => written,
                        failed => failed,
                    },
                }
            }
        }
    }
}

fn sync(fd: RawFd) -> i32 {
    // SAFETY: fdatasync takes no pointers, and the caller of `queue` keeps the descriptor open.
    result(unsafe { libc::fdatasync(fd) } as isize)
}

/// One call writes less than 2 GiB, so the count fits.
fn result(returned: isize) -> i32 {
    match returned {
        0.. => returned as i32,
        _ => -io::Error::last_os_error()
            .raw_os_error()
            .unwrap_or(libc::EIO),
    }
}
