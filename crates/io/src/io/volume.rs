//! The size of the file system that holds a file or directory.

use std::fs::File;
use std::io;
use std::path::Path;

/// The size of a file system.
#[derive(Clone, Copy, Debug)]
pub struct Volume {
    pub total_bytes: u64,
    /// The free bytes, without those that are reserved for the administrator.
    pub usable_bytes: u64,
}

/// Measures the simulated disk. The real one below it must not influence a simulation.
#[cfg(feature = "sim")]
pub fn volume_of(path: &Path) -> io::Result<Volume> {
    File::open(path).map(|_| super::fs::volume())
}

/// Measures the file system that holds `path`. This may block.
#[cfg(not(feature = "sim"))]
pub fn volume_of(path: &Path) -> io::Result<Volume> {
    use std::os::fd::AsRawFd;

    let file = File::open(path)?;
    // SAFETY: a statvfs consists of integers, for which zero is valid.
    let mut stats: libc::statvfs = unsafe { std::mem::zeroed() };
    // SAFETY: the descriptor is open, and `stats` may be written.
    if unsafe { libc::fstatvfs(file.as_raw_fd(), &raw mut stats) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(Volume {
        total_bytes: stats.f_blocks.saturating_mul(stats.f_frsize),
        usable_bytes: stats.f_bavail.saturating_mul(stats.f_frsize),
    })
}
