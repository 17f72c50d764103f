//! Lets searches read the records that the journal has, and that their segment could not take because the disk is full.

use std::io;
use std::ops::Range;

use crate::base::Offset;
use crate::io::chunk::ChunkSlice;
use crate::io::segment_file::SegmentFile;
use crate::log::locate::ReadAt;
use crate::shard::hosted::Hosted;

/// The journaled bytes after the written part of a segment, from memory.
#[derive(Clone)]
pub(crate) struct JournaledTail {
    pub segment: Offset,
    /// Their positions in the segment.
    pub range: Range<u32>,
    slices: Vec<ChunkSlice>,
}

/// A segment's file, continued by its journaled tail.
pub(crate) struct SegmentView<'a>(pub &'a SegmentFile, pub Option<&'a JournaledTail>);

impl JournaledTail {
    /// Requires that the partition has such bytes.
    pub(super) fn of(hosted: &Hosted) -> Option<JournaledTail> {
        let (segment, end) = hosted.state.borrow().writes().journaled_place();
        let from = hosted.written_end(segment, end);
        Some(JournaledTail {
            segment,
            range: from..end,
            slices: hosted.slices(segment, from.into(), end.into())?,
        })
    }

    /// The part of the tail that is within `wanted`.
    pub(crate) fn cut(&self, wanted: Range<u64>) -> impl Iterator<Item = ChunkSlice> {
        let mut at = u64::from(self.range.start);
        self.slices.iter().filter_map(move |slice| {
            let len = slice.len() as u64;
            let inside = |position: u64| position.saturating_sub(at).min(len) as usize;
            let (from, to) = (inside(wanted.start), inside(wanted.end));
            at += len;
            (from < to).then(|| slice.cut(from, to))
        })
    }

    /// The number of bytes of a range that precede the tail, and so are in the file.
    pub(crate) fn bytes_before(&self, position: u64, len: u64) -> u64 {
        len.min(u64::from(self.range.start).saturating_sub(position))
    }
}

impl ReadAt for SegmentView<'_> {
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        let Some(tail) = self.1 else {
            return self.0.read_at(buf, position);
        };
        let len = buf.len() as u64;
        let front = &mut buf[..tail.bytes_before(position, len) as usize];
        let mut read = self.0.read_at(front, position)?;
        if read < front.len() {
            return Ok(read);
        }
        for slice in tail.cut(position..position + len) {
            buf[read..][..slice.len()].copy_from_slice(&slice);
            read += slice.len();
        }
        Ok(read)
    }
}
