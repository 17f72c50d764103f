//! The two ways in which a shard waits for the kernel, and the choice between them.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fmt, io};

use rlimit::Resource;

use crate::io::checks::{self, HostError};
use crate::io::ring;

/// glommio does not start with a lower limit of locked memory.
const MEMLOCK_BYTES_MIN: u64 = 512 * 1024;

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
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Choice {
    pub backend: Backend,
    /// The reason and the remedy, if the host has refused io_uring.
    pub refusal: Option<&'static str>,
    /// True if the kernel counts an idle shard as a thread that waits for a disk.
    pub idles_as_iowait: bool,
}

/// Tries the ring, unless epoll is wanted: a seccomp profile may kill a process for the attempt. The kernel's release
/// number is no guide, because distributions backport io_uring, and sandboxes forbid it.
pub fn choose(wanted: Option<Backend>) -> Result<Choice, HostError> {
    static TRIED: OnceLock<Result<bool, String>> = OnceLock::new();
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
        Err(why) => Err(HostError::IoUring { why: why.clone() }),
    }
}

/// Returns true if a thread can sleep in a ring without counting as iowait.
fn try_ring() -> Result<bool, String> {
    // Some kernels count rings as locked memory.
    let memlock = checks::raise(Resource::MEMLOCK).map_err(|why| why.to_string())?;
    let can_idle = ring::probe().map_err(|error| explain(&error))?;
    if memlock < MEMLOCK_BYTES_MIN {
        return Err(format!(
            "the limit of locked memory is {memlock} bytes, and io_uring needs {MEMLOCK_BYTES_MIN}: raise it (ulimit -l, \
             LimitMEMLOCK= in systemd, --ulimit memlock in docker)"
        ));
    }
    Ok(can_idle)
}

/// The probable reason for an error of io_uring.
pub(super) fn explain(error: &io::Error) -> String {
    let hint = match error.raw_os_error() {
        // Podman's default profile answers as if the kernel lacked the call.
        Some(libc::ENOSYS) => {
            "a seccomp profile hides it, or this kernel lacks it: in a container, use --security-opt \
             seccomp=FILE with the profile that `ringlog generate seccomp` prints, otherwise a newer kernel"
        }
        Some(libc::EINVAL) => {
            "this kernel's io_uring is older than in Linux 6.1: use a newer kernel"
        }
        Some(libc::EPERM) => {
            "a seccomp profile or the sysctl kernel.io_uring_disabled forbids it: allow \
             io_uring_setup, io_uring_enter and io_uring_register (docker: --security-opt \
             seccomp=FILE, with the profile that `ringlog generate seccomp` prints), or set kernel.io_uring_disabled=0"
        }
        Some(libc::EACCES) => {
            "SELinux or AppArmor forbids it: allow io_uring in the broker's policy"
        }
        Some(libc::ENOMEM) => {
            "the limit of locked memory is too low: raise it (ulimit -l, LimitMEMLOCK=)"
        }
        Some(libc::EMFILE | libc::ENFILE) => {
            "too many files are open: raise the limit (ulimit -n, LimitNOFILE=)"
        }
        _ => return error.to_string(),
    };
    format!("{hint} ({error})")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_say_what_to_do() {
        for (code, part) in [
            (libc::ENOSYS, "newer"),
            (libc::ENOSYS, "seccomp"),
            (libc::EINVAL, "newer"),
            (libc::EPERM, "seccomp"),
            (libc::EACCES, "SELinux"),
            (libc::ENOMEM, "ulimit -l"),
            (libc::EMFILE, "ulimit -n"),
            (libc::EIO, "os error 5"),
        ] {
            let why = explain(&io::Error::from_raw_os_error(code));
            assert!(why.contains(part) && !why.contains('\n'), "{why}");
        }
    }
}
