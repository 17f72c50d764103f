//! The requests of a shard to its [reactor](super::reactor), and the way of their results.

use std::os::fd::RawFd;
use std::path::Path;
use std::rc::Rc;
use std::time::Instant;

/// A receiver for the results of operations.
pub(super) trait Sink {
    /// Receives a result of the operation that was submitted with `token`: a count, the events of poll(2), or an errno with
    /// a minus sign. `more` is true if other results follow. If not, the kernel no longer uses the memory of the operation.
    fn complete(self: Rc<Self>, token: usize, result: i32, more: bool);
}

/// Identifies a watch until its last result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct WatchKey(pub u64);

/// The time that a turn waits if no result is available.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Wait {
    No,
    /// Until a result arrives.
    ForOne,
    /// Until a result arrives, at most until this time.
    Until(Instant),
}

/// A system call that waits for a disk.
pub(super) struct FileCall<'a> {
    pub fd: RawFd,
    pub path: &'a Path,
    pub kind: FileCallKind<'a>,
}

pub(super) enum FileCallKind<'a> {
    /// pwritev2(2).
    Write {
        vectors: &'a [libc::iovec],
        position: u64,
        flags: i32,
    },
    /// fdatasync(2).
    Sync,
}
