//! The simulated page cache. The seed decides which parts of files are in it.

use std::io;

use super::random;
use crate::io::segment_file::SegmentFile;

/// True for most ranges.
pub fn is_resident(_file: &SegmentFile, _position: u64, _len: u64) -> bool {
    !random::one_in(4)
}

/// Reads nothing: the files are in memory.
pub fn warm(_file: &SegmentFile, _position: u64, _len: u64) -> io::Result<()> {
    Ok(())
}
