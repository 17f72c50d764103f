//! The system calls that change files and directories. Every write of Ringlog goes through this module or through
//! [`disk`](super::disk), so a simulated disk can take their place.
//!
//! None of these calls makes anything durable, unless its name says so. [`files`](crate::io::files) combines them with the
//! necessary syncs. Reading needs no such module: use `std::fs`.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use crate::base::TimestampMs;

pub use std::fs::{create_dir, hard_link, remove_dir, remove_dir_all, remove_file, rename, write};

/// Creates an empty file. Fails if it exists.
pub fn create_new(path: &Path) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true).open(path).map(drop)
}

/// Makes a file, or the entries of a directory, durable.
pub fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Passes the changed pages of an existing file to the disk, without waiting.
pub(crate) fn begin_write_back(path: &Path) -> io::Result<()> {
    let (file, is_direct) = (File::open(path)?, false);
    WriteFile { file, is_direct }.begin_write_back()
}

/// Makes everything that was written to the file system of `path` durable.
pub fn sync_file_system(path: &Path) -> io::Result<()> {
    let directory = File::open(path)?;
    // SAFETY: syncfs takes no pointers, and the descriptor is open.
    match unsafe { libc::syncfs(directory.as_raw_fd()) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// A file that is open for writing.
#[derive(Debug)]
pub struct WriteFile {
    file: File,
    is_direct: bool,
}

impl WriteFile {
    /// Opens a file and creates it if it is missing.
    pub fn open(path: &Path) -> io::Result<WriteFile> {
        let mut options = OpenOptions::new();
        let file = options.write(true).create(true).truncate(false).open(path);
        let is_direct = false;
        file.map(|file| WriteFile { file, is_direct })
    }

    /// Opens an existing file for writes that bypass the page cache, if its file system supports them.
    pub fn open_direct(path: &Path) -> io::Result<WriteFile> {
        let open = |flags, is_direct| {
            let mut options = OpenOptions::new();
            let file = options.write(true).custom_flags(flags).open(path);
            file.map(|file| WriteFile { file, is_direct })
        };
        match open(libc::O_DIRECT, true) {
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => open(0, false),
            opened => opened,
        }
    }

    /// Opens a file so that every write fails, as on a broken disk.
    #[cfg(any(test, feature = "testing"))]
    #[doc(hidden)]
    pub fn broken(path: &Path) -> io::Result<WriteFile> {
        let is_direct = false;
        File::open(path).map(|file| WriteFile { file, is_direct })
    }

    /// True if writes bypass the page cache. They must then be aligned.
    pub fn is_direct(&self) -> bool {
        self.is_direct
    }

    /// The length in the file system, including preallocated space.
    pub fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// Writes all bytes at a position.
    pub fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, position)
    }

    /// Truncates or extends the file.
    pub fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    /// Allocates `bytes` from `position` on, which read as zeros. So a full disk fails here
    /// ([`io::ErrorKind::StorageFull`]), and not in a write. If the file system cannot reserve space, this only extends
    /// the file.
    pub fn allocate(&self, position: u64, bytes: u64) -> io::Result<()> {
        match self.fallocate(0, position, bytes) {
            Err(error) if error.raw_os_error() == Some(libc::EOPNOTSUPP) => {
                let len = position + bytes;
                if self.len_bytes()? >= len {
                    return Ok(());
                }
                self.set_len(len)
            }
            allocated => allocated,
        }
    }

    /// Reserves the blocks of the first `len` bytes, and leaves the file's length unchanged. If the file system cannot
    /// do that, a full disk fails when the bytes are written.
    pub fn reserve(&self, len: u64) -> io::Result<()> {
        match self.fallocate(libc::FALLOC_FL_KEEP_SIZE, 0, len) {
            Err(error) if error.raw_os_error() == Some(libc::EOPNOTSUPP) => Ok(()),
            Err(error) if error.raw_os_error() == Some(libc::ENOSYS) => Ok(()),
            reserved => reserved,
        }
    }

    fn fallocate(&self, mode: libc::c_int, position: u64, bytes: u64) -> io::Result<()> {
        let offset = |value| i64::try_from(value).map_err(|_| io::ErrorKind::InvalidInput);
        let (from, len) = (offset(position)?, offset(bytes)?);
        loop {
            // SAFETY: fallocate takes no pointers, and the descriptor is open.
            if unsafe { libc::fallocate(self.file.as_raw_fd(), mode, from, len) } == 0 {
                return Ok(());
            }
            let error = io::Error::last_os_error();
            if error.kind() != io::ErrorKind::Interrupted {
                return Err(error);
            }
        }
    }

    /// Sets the time of the last change.
    pub fn set_modified(&self, at: TimestampMs) -> io::Result<()> {
        let since = Duration::from_millis(u64::try_from(at.0).unwrap_or(0));
        self.file.set_modified(UNIX_EPOCH + since)
    }

    /// Passes the changed pages from `position` on to the disk, and waits for that. They are not durable yet: unlike a sync,
    /// this neither commits the journal nor flushes the disk's cache.
    pub fn write_back(&self, position: u64) -> io::Result<()> {
        let flags = libc::SYNC_FILE_RANGE_WRITE | libc::SYNC_FILE_RANGE_WAIT_AFTER;
        self.sync_file_range(position, flags)
    }

    /// Passes all changed pages to the disk without waiting. They become durable with the file system's next commit and flush.
    #[doc(hidden)]
    pub fn begin_write_back(&self) -> io::Result<()> {
        self.sync_file_range(0, libc::SYNC_FILE_RANGE_WRITE)
    }

    fn sync_file_range(&self, position: u64, flags: libc::c_uint) -> io::Result<()> {
        let from = i64::try_from(position).map_err(|_| io::ErrorKind::InvalidInput)?;
        // SAFETY: sync_file_range takes no pointers, and the descriptor is open. The length 0 means "to the end".
        match unsafe { libc::sync_file_range(self.file.as_raw_fd(), from, 0, flags) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }

    /// Makes the contents durable, with what is needed to read them.
    pub fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    /// Makes contents and metadata durable.
    pub fn sync_all(&self) -> io::Result<()> {
        self.file.sync_all()
    }

    pub(super) fn fd(&self) -> RawFd {
        self.file.as_raw_fd()
    }
}
