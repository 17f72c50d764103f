//! Reads a file from the disk itself. The page cache could hide damage, and its memory is needed for clients.

use std::cell::RefCell;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use crate::base::ReadAt;
use crate::limits::PAGE_BYTES;

const PAGE: usize = PAGE_BYTES as usize;
/// The size of a read.
const BLOCK: usize = 256 << 10;

/// A file that is read in aligned blocks. All functions block.
pub struct DirectFile {
    file: File,
    block: RefCell<Block>,
}

/// The last block that was read.
struct Block {
    memory: Vec<u8>,
    /// The part of the memory with the block, which is aligned.
    from: usize,
    len: usize,
    /// The position of the block in the file.
    position: u64,
}

impl DirectFile {
    /// Opens a file for reads past the page cache, if its file system supports them.
    pub fn open(path: &Path) -> io::Result<DirectFile> {
        let open = |flags| {
            let mut options = OpenOptions::new();
            options.read(true).custom_flags(flags).open(path)
        };
        let file = match open(libc::O_DIRECT) {
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => open(0),
            opened => opened,
        };
        let memory = vec![0; BLOCK + PAGE];
        let block = Block {
            from: memory.as_ptr().align_offset(PAGE),
            memory,
            len: 0,
            position: 0,
        };
        Ok(DirectFile {
            file: file?,
            block: RefCell::new(block),
        })
    }
}

impl Block {
    fn load(&mut self, file: &File, position: u64) -> io::Result<()> {
        self.position = position - position % PAGE_BYTES;
        let mut read = |len| {
            let memory = &mut self.memory[self.from..self.from + len];
            file.read_at(memory, self.position)
        };
        // A single bad sector must not hide the good ones around it.
        let loaded = read(BLOCK).or_else(|_| read(PAGE));
        self.len = *loaded.as_ref().unwrap_or(&0);
        loaded.map(drop)
    }

    fn bytes_at(&self, position: u64) -> &[u8] {
        let skipped = position.checked_sub(self.position);
        let skipped = skipped.and_then(|it| usize::try_from(it).ok());
        let block = &self.memory[self.from..self.from + self.len];
        skipped.and_then(|it| block.get(it..)).unwrap_or_default()
    }
}

impl ReadAt for DirectFile {
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        let mut block = self.block.borrow_mut();
        if block.bytes_at(position).is_empty() {
            block.load(&self.file, position)?;
        }
        let there = block.bytes_at(position);
        let len = there.len().min(buf.len());
        buf[..len].copy_from_slice(&there[..len]);
        Ok(len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_part_of_a_file_can_be_read() {
        let bytes: Vec<u8> = (0..BLOCK + 1000).map(|at| (at % 251) as u8).collect();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        std::fs::write(&path, &bytes).unwrap();
        let file = DirectFile::open(&path).unwrap();
        for (position, len) in [(0, 10), (5000, 100), (BLOCK - 10, 20), (4096, 1), (17, 900)] {
            let mut read = vec![0; len];
            let mut done = 0;
            while done < len {
                let step = file.read_at(&mut read[done..], (position + done) as u64);
                done += step.unwrap();
            }
            assert_eq!(read, bytes[position..position + len]);
        }
        assert_eq!(file.read_at(&mut [0], bytes.len() as u64).unwrap(), 0);
    }
}
