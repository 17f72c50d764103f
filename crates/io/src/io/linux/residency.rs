//! Checks whether a range of a file is in the page cache, and reads it in off the shard's core.
//!
//! A shard must never block on the disk, so sendfile is used only for resident ranges.

use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::io::segment_file::SegmentFile;

/// cachestat(2) of Linux 6.5. Not every libc has it.
const SYS_CACHESTAT: libc::c_long = 451;

/// True once the kernel has refused cachestat.
static CACHESTAT_REFUSED: AtomicBool = AtomicBool::new(false);

#[repr(C)]
struct CachestatRange {
    offset: u64,
    len: u64,
}

#[repr(C)]
#[derive(Default)]
struct Cachestat {
    cached: u64,
    dirty: u64,
    writeback: u64,
    evicted: u64,
    recently_evicted: u64,
}

/// True if every page of `position..position + len` is in the page cache. Does not block.
///
/// cachestat also counts pages that a read-ahead is still loading. So the first, the middle and the last page are
/// checked, too. On kernels before 6.5, only these three are checked.
pub fn is_resident(file: &SegmentFile, position: u64, len: u64) -> bool {
    if len == 0 {
        return true;
    }
    let fd = file.cached_fd();
    let cached = cached_pages(fd, position, len);
    cached.is_none_or(|cached| cached >= pages_of(position, len))
        && [position, position + len / 2, position + len - 1]
            .iter()
            .all(|at| is_readable_now(fd, *at))
}

fn pages_of(position: u64, len: u64) -> u64 {
    // SAFETY: sysconf takes no pointers. Pages have up to 64 KiB on arm64.
    let page = unsafe { libc::sysconf(libc::_SC_PAGESIZE) }.unsigned_abs();
    (position + len).div_ceil(page) - position / page
}

/// The number of cached pages in the range, or `None` if the kernel cannot say.
fn cached_pages(fd: RawFd, position: u64, len: u64) -> Option<u64> {
    if CACHESTAT_REFUSED.load(Ordering::Relaxed) {
        return None;
    }
    let range = CachestatRange {
        offset: position,
        len,
    };
    let mut found = Cachestat::default();
    // SAFETY: both structures have the kernel's layout and live across the call.
    let failed =
        unsafe { libc::syscall(SYS_CACHESTAT, fd, &raw const range, &raw mut found, 0u32) };
    if failed != 0 {
        CACHESTAT_REFUSED.store(true, Ordering::Relaxed);
        return None;
    }
    Some(found.cached)
}

/// True if the byte at `position` can be read without waiting for the disk.
fn is_readable_now(fd: RawFd, position: u64) -> bool {
    let mut byte = 0u8;
    matches!(
        read_now(fd, position, std::slice::from_mut(&mut byte)),
        Ok(1)
    )
}

/// Reads cached bytes at `position`. Fails with EAGAIN if it would have to wait for the disk.
pub(super) fn read_now(fd: RawFd, position: u64, into: &mut [u8]) -> io::Result<usize> {
    let offset = i64::try_from(position).map_err(|_| io::ErrorKind::InvalidInput)?;
    let part = libc::iovec {
        iov_base: into.as_mut_ptr().cast(),
        iov_len: into.len(),
    };
    // SAFETY: the kernel writes at most `into.len()` bytes to `into`, which outlives the call.
    let read = unsafe { libc::preadv2(fd, &raw const part, 1, offset, libc::RWF_NOWAIT) };
    usize::try_from(read).map_err(|_| io::Error::last_os_error())
}

/// Reads a range into the page cache. Blocks until it is there. Fails if the file ends before the range, because a
/// response that has announced these bytes could only be broken off.
///
/// It splices the pages into the null device, which waits for them without copying them.
pub fn warm(file: &SegmentFile, position: u64, len: u64) -> io::Result<()> {
    let offset = |value| i64::try_from(value).map_err(|_| io::ErrorKind::InvalidInput);
    let (mut at, end) = (offset(position)?, offset(position.saturating_add(len))?);
    // SAFETY: fadvise takes no pointers. It starts the reads. If it fails, the code below is only slower.
    unsafe { libc::posix_fadvise(file.cached_fd(), at, end - at, libc::POSIX_FADV_WILLNEED) };
    let sink = null_device()?;
    while at < end {
        let count = usize::try_from(end - at).unwrap_or(usize::MAX);
        // SAFETY: both descriptors are open, and the offset is a live local.
        let moved =
            unsafe { libc::sendfile(sink.as_raw_fd(), file.cached_fd(), &raw mut at, count) };
        match moved {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            1.. => {}
            _ => {
                let error = io::Error::last_os_error();
                if error.kind() != io::ErrorKind::Interrupted {
                    return Err(error);
                }
            }
        }
    }
    Ok(())
}

fn null_device() -> io::Result<&'static File> {
    static SINK: OnceLock<File> = OnceLock::new();
    if let Some(sink) = SINK.get() {
        return Ok(sink);
    }
    let sink = File::options().write(true).open("/dev/null")?;
    Ok(SINK.get_or_init(|| sink))
}

#[cfg(test)]
mod tests;
