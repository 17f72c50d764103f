//! The requirements on the host. They are checked before the broker creates anything.

use std::io;

use rlimit::Resource;
use thiserror::Error;

use crate::limits::{PROCESS_DESCRIPTORS, SHARD_DESCRIPTORS_MIN};

/// The size of the largest segment (`log.segment.bytes`).
const FILE_BYTES_MIN: u64 = i32::MAX as u64;

/// glommio does not start with a lower limit of locked memory.
pub(super) const MEMLOCK_BYTES_MIN: u64 = 512 * 1024;

/// A missing requirement of the host, with the remedy.
#[derive(Debug, Error)]
pub enum HostError {
    /// The settings ask for io_uring, which is not available.
    #[error("cannot use io_uring: {why}. With ringlog.io=auto, the broker uses epoll instead")]
    IoUring {
        /// The reason and the remedy.
        why: &'static RingRefusal,
    },
    /// The limit of open files is too low.
    #[error(
        "the limit of open files is {have}, but the broker needs {least}: raise it (ulimit -n, LimitNOFILE= in systemd, \
         --ulimit nofile in docker) or use fewer cores (--cores)"
    )]
    Nofile {
        /// The hard limit.
        have: u64,
        /// The number that the shards need.
        least: u64,
    },
    /// The limit of the file size is too low. A write beyond this limit ends the process.
    #[error(
        "the file size limit is {have} bytes, but a segment may need {FILE_BYTES_MIN}: raise it (ulimit -f unlimited, \
         LimitFSIZE= in systemd)"
    )]
    FileSize {
        /// The hard limit.
        have: u64,
    },
    /// A limit cannot be read or changed.
    #[error("cannot read or raise a resource limit: {0}")]
    Limit(io::Error),
}

/// Why this host does not allow io_uring, with the remedy.
#[derive(Debug, Error)]
pub enum RingRefusal {
    #[error("{}", explain(.0))]
    Kernel(io::Error),
    #[error(
        "the limit of locked memory is {have} bytes, and io_uring needs {MEMLOCK_BYTES_MIN}: raise it (ulimit -l, \
         LimitMEMLOCK= in systemd, --ulimit memlock in docker)"
    )]
    Memlock { have: u64 },
    #[error(transparent)]
    Limit(HostError),
}

/// Checks that the host can run this number of shards, and raises the soft limits. Returns the limit of open files.
pub fn host(shards: usize) -> Result<u64, HostError> {
    file_size()?;
    nofile(shards)
}

/// All errors that [`host`] could return, and not only the first.
pub fn host_faults(shards: usize) -> Vec<HostError> {
    let checks = [file_size(), nofile(shards).map(drop)];
    checks.into_iter().filter_map(Result::err).collect()
}

/// Raises the soft limit of a file's size.
fn file_size() -> Result<(), HostError> {
    match raise(Resource::FSIZE)? {
        have if have < FILE_BYTES_MIN => Err(HostError::FileSize { have }),
        _ => Ok(()),
    }
}

/// Raises the soft limit of open files, and returns it.
pub fn nofile(shards: usize) -> Result<u64, HostError> {
    let least = (PROCESS_DESCRIPTORS + shards * SHARD_DESCRIPTORS_MIN) as u64;
    match raise(Resource::NOFILE)? {
        have if have < least => Err(HostError::Nofile { have, least }),
        have => Ok(have),
    }
}

/// Raises the soft limit to the hard one.
pub(super) fn raise(resource: Resource) -> Result<u64, HostError> {
    let (soft, hard) = resource.get().map_err(HostError::Limit)?;
    if soft < hard {
        resource.set(hard, hard).map_err(HostError::Limit)?;
    }
    Ok(hard)
}

/// The probable reason for an error of io_uring.
pub(super) fn explain(error: &io::Error) -> String {
    let hint = match error.raw_os_error() {
        // Podman's default profile answers as if the kernel lacked the call.
        Some(libc::ENOSYS) => {
            "a seccomp profile hides it, or this kernel does not support it: in a container, use --security-opt \
             seccomp=FILE with the profile that `ringlog generate seccomp` prints; otherwise, use a newer kernel"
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
    fn this_host_can_run_the_broker() {
        let nofile = host(1).unwrap();
        let Err(HostError::Nofile { have, least }) = host(usize::MAX / 1000) else {
            panic!("no host has so many descriptors");
        };
        assert!(have == nofile && least > nofile);
        let faults = host_faults(usize::MAX / 1000);
        assert!(matches!(faults[..], [HostError::Nofile { .. }]));
    }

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
