//! A segment file. It is opened for direct writes where the file system supports them, and a second time for sendfile and
//! for writes through the page cache.
//!
//! Most functions here block, except for simple getters like [`SegmentFile::is_direct`]. Call them from
//! [`blocking::run`](super::blocking::run). Writes go through [`disk`](super::disk).

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::fs::{self, WriteFile};
use crate::base::ReadAt;

/// The page cache keeps a file in folios, which are aligned to their size. With pages of 4 KiB, this is the largest one.
const FOLIO_BYTES_MAX: u64 = 2 << 20;

/// An open segment, shared by its writer and its readers. It stays readable after its deletion.
#[derive(Debug)]
pub struct SegmentFile {
    path: PathBuf,
    cached: File,
    writer: Option<WriteFile>,
}

impl SegmentFile {
    /// Creates an empty file for writing and reading. Fails if it exists. The caller syncs the directory to make the
    /// new entry durable.
    pub fn create(path: &Path) -> io::Result<SegmentFile> {
        fs::create_new(path)?;
        SegmentFile::open_for_append(path)
    }

    /// Opens an existing file for writing and reading.
    pub fn open_for_append(path: &Path) -> io::Result<SegmentFile> {
        Ok(SegmentFile {
            path: path.to_owned(),
            cached: File::options().read(true).write(true).open(path)?,
            writer: Some(WriteFile::open_direct(path)?),
        })
    }

    /// Opens an existing file for reading.
    pub fn open(path: &Path) -> io::Result<SegmentFile> {
        Ok(SegmentFile {
            path: path.to_owned(),
            cached: File::open(path)?,
            writer: None,
        })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// True if writes bypass the page cache. False if the file system does not support that.
    pub fn is_direct(&self) -> bool {
        self.writer.as_ref().is_some_and(WriteFile::is_direct)
    }

    /// The length in the file system, including preallocated space.
    pub fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.cached.metadata()?.len())
    }

    /// Allocates `bytes` from `position` on; see [`WriteFile::allocate`].
    pub fn allocate(&self, position: u64, bytes: u64) -> io::Result<()> {
        self.writer()?.allocate(position, bytes)
    }

    /// Truncates or extends the file. Never remove bytes that a reader may still need.
    pub fn set_len(&self, len: u64) -> io::Result<()> {
        self.writer()?.set_len(len)
    }

    /// Makes contents and length durable.
    pub fn sync(&self) -> io::Result<()> {
        self.writer()?.sync_all()
    }

    pub(super) fn writer(&self) -> io::Result<&WriteFile> {
        self.writer.as_ref().ok_or_else(|| {
            let what = format!("{} is read-only", self.path.display());
            io::Error::new(io::ErrorKind::PermissionDenied, what)
        })
    }

    /// Takes the unchanged pages from `position` on out of the page cache. If that fails, reading is only slower.
    fn evict_from(&self, position: u64) {
        let (fd, from) = (self.cached.as_raw_fd(), position.cast_signed());
        // SAFETY: fadvise takes no pointers.
        unsafe { libc::posix_fadvise(fd, from, 0, libc::POSIX_FADV_DONTNEED) };
    }

    /// Makes reads from `position` on see what the disk has or will get. After a failed write-back, the kernel keeps the lost pages
    /// in its cache as clean ones.
    #[doc(hidden)]
    pub fn drop_clean_pages(&self, position: u64) {
        self.evict_from(position - position % FOLIO_BYTES_MAX);
    }

    fn seek_data(&self, position: u64) -> io::Result<Option<u64>> {
        let from = i64::try_from(position).map_err(|_| io::ErrorKind::InvalidInput)?;
        // SAFETY: lseek takes no pointers, and the descriptor is open.
        let found = unsafe { libc::lseek(self.cached.as_raw_fd(), from, libc::SEEK_DATA) };
        match u64::try_from(found) {
            Ok(found) => Ok(Some(found)),
            Err(_) => match io::Error::last_os_error() {
                error if error.raw_os_error() == Some(libc::ENXIO) => Ok(None),
                error if error.raw_os_error() == Some(libc::EINVAL) => Ok(Some(position)),
                error => Err(error),
            },
        }
    }

    #[cfg(not(feature = "sim"))]
    pub(super) fn cached_fd(&self) -> std::os::fd::RawFd {
        self.cached.as_raw_fd()
    }
}

impl ReadAt for SegmentFile {
    /// Reads from `position` until `buf` is full or the file ends. Returns the number of bytes.
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        let mut filled = 0;
        while let Some(rest) = buf.get_mut(filled..).filter(|rest| !rest.is_empty()) {
            match self.cached.read_at(rest, position + filled as u64) {
                Ok(0) => break,
                Ok(read) => filled += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(filled)
    }

    /// The next position with data, so that readers can skip reserved space. This moves the descriptor's own position,
    /// which nothing uses.
    fn next_data(&self, position: u64) -> io::Result<Option<u64>> {
        // Reserved pages in the page cache count as data, even if only the kernel's read-ahead has loaded them.
        self.evict_from(position);
        match self.seek_data(position)? {
            // A folio that begins before the position has stayed whole. Its records are worth keeping in any other case.
            Some(found) if found == position && !position.is_multiple_of(FOLIO_BYTES_MAX) => {
                self.drop_clean_pages(position);
                self.seek_data(position)
            }
            found => Ok(found),
        }
    }
}

/// Writes and syncs a file, which leaves its pages in the cache, and checks that `read` still gets them from the disk.
#[cfg(any(test, feature = "testing"))]
#[doc(hidden)]
pub fn assert_bypasses_cache(path: &Path, bytes: &[u8], read: impl FnOnce()) {
    let disk_bytes = || -> Option<usize> {
        let text = std::fs::read_to_string("/proc/thread-self/io").ok()?;
        let value = text.lines().find_map(|it| it.strip_prefix("read_bytes: "));
        value?.parse().ok()
    };
    let has_read_all_since =
        |before: Option<usize>| before.is_some_and(|it| disk_bytes() >= Some(it + bytes.len()));
    std::fs::write(path, bytes).expect("a temporary file");
    let file = File::open(path).expect("a temporary file");
    file.sync_all().expect("a temporary file");

    // A control read, which also fills the cache. File systems that compress or stay in memory read less from a disk.
    // SAFETY: posix_fadvise takes no pointers, and the descriptor is open.
    unsafe { libc::posix_fadvise(file.as_raw_fd(), 0, 0, libc::POSIX_FADV_DONTNEED) };
    let before = disk_bytes();
    std::fs::read(path).expect("a temporary file");
    let is_measurable = has_read_all_since(before);

    let before = disk_bytes();
    read();
    assert!(!is_measurable || has_read_all_since(before));
}

#[cfg(test)]
mod tests {
    use std::fs::OpenOptions;

    use super::*;

    #[test]
    fn reserved_space_is_no_data_after_reads() {
        const RESERVED: u64 = 64 << 20;
        const STEP: usize = 4 << 20;
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("segment");
        let file = SegmentFile::create(&path).unwrap();
        file.allocate(0, RESERVED).unwrap();
        let writer = OpenOptions::new().write(true).open(&path).unwrap();
        writer.write_all_at(&[1; 100], 0).unwrap();
        writer.sync_all().unwrap();
        if file.next_data(STEP as u64).unwrap().is_some() {
            return; // This file system does not know.
        }
        file.read_at(&mut [0; 256], 0).unwrap();
        let (mut at, mut steps) = (0, 0);
        while let Some(next) = file.next_data(at).unwrap().filter(|at| *at < RESERVED) {
            file.read_at(&mut vec![0; STEP], next).unwrap();
            at = next + STEP as u64;
            steps += 1;
        }
        assert!(steps <= 2, "{steps} steps");
    }

    #[test]
    fn reserved_space_is_no_data_beside_the_end_of_a_long_read() {
        const END: u64 = (7 << 20) + 4096;
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("segment");
        let file = SegmentFile::create(&path).unwrap();
        file.allocate(0, 64 << 20).unwrap();
        let writer = OpenOptions::new().write(true).open(&path).unwrap();
        writer.write_all_at(&vec![1; END as usize], 0).unwrap();
        writer.sync_all().unwrap();
        assert_eq!(file.next_data(0).unwrap(), Some(0));
        if file.next_data(END).unwrap().is_some() {
            return; // This file system does not know.
        }
        for position in (0..END).step_by(64 << 10) {
            file.read_at(&mut vec![0; 64 << 10], position).unwrap();
        }
        assert_eq!(file.next_data(END).unwrap(), None);
    }
}
