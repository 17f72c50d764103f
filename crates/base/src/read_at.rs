//! Reads at a position, so that pure code can search a file without knowing one.

use std::io;

/// A source of bytes by position: a segment file, or memory in tests.
pub trait ReadAt {
    /// Reads into `buf` from `position` on, and returns the number of bytes. It may be smaller than `buf`, and is 0 at
    /// the end.
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize>;

    /// The first position at or after `position` that may hold data, without reading. All bytes before it are zeros.
    /// `None` if no such position exists.
    fn next_data(&self, position: u64) -> io::Result<Option<u64>> {
        Ok(Some(position))
    }
}

impl ReadAt for [u8] {
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        let from = usize::try_from(position).unwrap_or(usize::MAX);
        let there = self.get(from..).unwrap_or_default();
        let len = there.len().min(buf.len());
        buf[..len].copy_from_slice(&there[..len]);
        Ok(len)
    }
}

impl ReadAt for Vec<u8> {
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        self.as_slice().read_at(buf, position)
    }
}

impl<R: ReadAt + ?Sized> ReadAt for &R {
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        (**self).read_at(buf, position)
    }

    fn next_data(&self, position: u64) -> io::Result<Option<u64>> {
        (**self).next_data(position)
    }
}
