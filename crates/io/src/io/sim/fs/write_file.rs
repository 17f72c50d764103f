//! The changes of one open file on a simulated disk.

use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use super::super::medium::{Change, SECTOR};
use super::{changes, create_new, failure, with};
use crate::base::TimestampMs;

/// A file that is open for writing.
#[derive(Debug)]
pub struct WriteFile {
    file: File,
    id: u64,
    path: PathBuf,
}

impl WriteFile {
    /// Opens a file and creates it if it is missing.
    pub fn open(path: &Path) -> io::Result<WriteFile> {
        if !path.exists() {
            create_new(path)?;
        }
        WriteFile::open_direct(path)
    }

    /// Opens an existing file.
    pub fn open_direct(path: &Path) -> io::Result<WriteFile> {
        Ok(WriteFile {
            file: OpenOptions::new().read(true).write(true).open(path)?,
            id: with(|disk| disk.open(path))?,
            path: path.to_owned(),
        })
    }

    /// Simulated writes always bypass the page cache.
    pub fn is_direct(&self) -> bool {
        true
    }

    /// The length, including preallocated space.
    pub fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// Writes all bytes at a position.
    pub fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        with(|disk| {
            let end = position + bytes.len() as u64;
            match end > self.len_bytes()? {
                true => disk.step_with_space()?,
                false => disk.step()?,
            }
            disk.claim(self.id, end)?;
            if disk.is_failing(&self.path) {
                return Err(failure(libc::EIO));
            }
            self.file.write_all_at(bytes, position)?;
            let from = position / SECTOR * SECTOR;
            let to = end.next_multiple_of(SECTOR).min(self.len_bytes()?);
            let mut sectors = vec![0; (to - from) as usize];
            self.file.read_exact_at(&mut sectors, from)?;
            disk.note(self.id, Change::Write(from, sectors));
            Ok(())
        })
    }

    /// Truncates or extends the file.
    pub fn set_len(&self, len: u64) -> io::Result<()> {
        with(|disk| {
            disk.step()?;
            self.file.set_len(len)?;
            disk.release(self.id, len);
            disk.note(self.id, Change::Length(len));
            Ok(())
        })
    }

    /// Allocates `bytes` from `position` on, which read as zeros.
    pub fn allocate(&self, position: u64, bytes: u64) -> io::Result<()> {
        self.reserve(position + bytes)?;
        match self.len_bytes()? < position + bytes {
            true => self.set_len(position + bytes),
            false => Ok(()),
        }
    }

    /// Reserves the blocks of the first `len` bytes, and leaves the file's length unchanged.
    pub fn reserve(&self, len: u64) -> io::Result<()> {
        with(|disk| {
            disk.step_with_space()
                .and_then(|()| disk.claim(self.id, len))
        })
    }

    /// Sets the time of the last change.
    pub fn set_modified(&self, at: TimestampMs) -> io::Result<()> {
        let modified_ms = u64::try_from(at.0).unwrap_or(0);
        with(|disk| {
            if let Some(contents) = disk.file(self.id) {
                contents.modified_ms = modified_ms;
            }
        });
        self.file
            .set_modified(UNIX_EPOCH + Duration::from_millis(modified_ms))
    }

    /// Does nothing, because it makes nothing durable.
    pub fn write_back(&self, _position: u64) -> io::Result<()> {
        Ok(())
    }

    /// Makes nothing durable either.
    #[doc(hidden)]
    pub fn begin_write_back(&self) -> io::Result<()> {
        Ok(())
    }

    /// Makes the contents durable.
    pub fn sync_data(&self) -> io::Result<()> {
        self.sync_until(changes())
    }

    /// Makes contents and metadata durable.
    pub fn sync_all(&self) -> io::Result<()> {
        self.sync_until(changes())
    }

    /// Makes the writes within a range durable.
    pub(in super::super) fn sync_range(&self, range: Range<u64>) -> io::Result<()> {
        with(|disk| {
            disk.step()?;
            disk.file(self.id)
                .into_iter()
                .for_each(|it| it.sync_range(&range));
            Ok(())
        })
    }

    /// Makes the first `until` changes durable.
    pub(in super::super) fn sync_until(&self, until: u64) -> io::Result<()> {
        with(|disk| disk.sync(self.id, &self.path, until))
    }
}
