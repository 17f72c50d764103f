//! The two ways in which a shard waits for the kernel, and the choice between them.

use std::fmt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use rlimit::Resource;

use crate::io::checks::{self, HostError, MEMLOCK_BYTES_MIN, RingRefusal};
use crate::io::ring;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Backend {
    /// One ring for readiness, writes and syncs.
    IoUring,
    /// epoll for readiness, and threads for writes and syncs.
    Epoll,
}

/// The back ends on which shards of this process have started, in the order of [`Backend::ALL`].
static IN_USE: [AtomicBool; 2] = [const { AtomicBool::new(false) }; 2];

impl Backend {
    const ALL: [Backend; 2] = [Backend::IoUring, Backend::Epoll];

    /// Its name in `ringlog.io`.
    pub fn name(self) -> &'static str {
        match self {
            Backend::IoUring => "io_uring",
            Backend::Epoll => "epoll",
        }
    }

    pub fn named(name: &str) -> Option<Backend> {
        Backend::ALL.into_iter().find(|it| it.name() == name)
    }

    /// The back ends of this process's shards. It has both if the kernel had rings for only some of them.
    pub fn in_use() -> impl Iterator<Item = Backend> {
        let is_used = |it: &Backend| IN_USE[*it as usize].load(Ordering::Relaxed);
        Backend::ALL.into_iter().filter(is_used)
    }

    /// Returns true for the first shard on this back end.
    #[cfg(not(feature = "sim"))]
    pub(super) fn note_use(self) -> bool {
        !IN_USE[self as usize].swap(true, Ordering::Relaxed)
    }
}

impl fmt::Display for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Where and how a shard runs.
#[derive(Clone, Copy, Debug)]
pub struct Seat {
    /// The core to which it is pinned.
    pub core: Option<usize>,
    /// `None` is io_uring where the host allows that.
    pub backend: Option<Backend>,
}

/// The back end that shards get on this host.
#[derive(Clone, Copy, Debug)]
pub struct Choice {
    pub backend: Backend,
    /// The reason and the remedy, if the host has refused io_uring.
    pub refusal: Option<&'static RingRefusal>,
    /// True if the kernel counts an idle shard as a thread that waits for a disk.
    pub idles_as_iowait: bool,
}

/// Tries the ring, unless epoll is wanted: a seccomp profile may kill a process for the attempt. The kernel's release
/// number is no guide, because distributions backport io_uring, and sandboxes forbid it.
pub fn choose(wanted: Option<Backend>) -> Result<Choice, HostError> {
    static TRIED: OnceLock<Result<bool, RingRefusal>> = OnceLock::new();
    let epoll = |refusal| Choice {
        backend: Backend::Epoll,
        refusal,
        idles_as_iowait: false,
    };
    if wanted == Some(Backend::Epoll) {
        return Ok(epoll(None));
    }
    match TRIED.get_or_init(try_ring) {
        Ok(can_idle) => Ok(Choice {
            backend: Backend::IoUring,
            refusal: None,
            idles_as_iowait: !can_idle,
        }),
        Err(why) if wanted.is_none() => Ok(epoll(Some(why))),
        Err(why) => Err(HostError::IoUring { why }),
    }
}

/// Returns true if a thread can sleep in a ring without counting as iowait.
fn try_ring() -> Result<bool, RingRefusal> {
    // Some kernels count rings as locked memory.
    let memlock = checks::raise(Resource::MEMLOCK).map_err(RingRefusal::Limit)?;
    let can_idle = ring::probe().map_err(RingRefusal::Kernel)?;
    if memlock < MEMLOCK_BYTES_MIN {
        return Err(RingRefusal::Memlock { have: memlock });
    }
    Ok(can_idle)
}
