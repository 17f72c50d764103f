//! The requirements on the host. They are checked before the broker creates anything.

use std::io;

use rlimit::Resource;
use thiserror::Error;

use crate::limits::{PROCESS_DESCRIPTORS, SHARD_DESCRIPTORS_MIN};

/// The size of the largest segment (`log.segment.bytes`).
const FILE_BYTES_MIN: u64 = i32::MAX as u64;

/// A missing requirement of the host, with the remedy.
#[derive(Debug, Error)]
pub enum HostError {
    /// The settings ask for io_uring, which is not available.
    #[error("cannot use io_uring: {why}. With ringlog.io=auto, the broker uses epoll instead")]
    IoUring {
        /// The reason and the remedy.
        why: String,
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
        "the limit of a file's size is {have} bytes, a segment may need {FILE_BYTES_MIN}: raise it (ulimit -f unlimited, \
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
}
