//! The aborted transactions that only the `.txnindex` files of sealed segments have.
//!
//! Memory holds a summary of each block of such a file. It tells which blocks a read needs, and has the checksum that Kafka's
//! format lacks. So a file that is damaged or removed later causes an error, and never reveals aborted records.

use std::io;
use std::ops::Range;

use super::locate::ReadAt;
use super::transactions::{AbortedTxn, ENTRY_BYTES, decode_aborted, encode_aborted};
use crate::base::Offset;
use crate::limits::ABORTS_PER_BLOCK;
use crate::protocol::crc::crc32c;

/// The summary of consecutive entries of a `.txnindex` file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AbortBlock {
    /// The base offset of the segment.
    pub segment: Offset,
    position: u64,
    size_bytes: u32,
    checksum: u32,
    /// The lowest first offset of its transactions.
    first_offset: Offset,
    last_marker: Offset,
    /// No transaction of this block or a later one begins before this offset. The stored last stable offsets would tell that too, but
    /// they are too high in a file that was rebuilt without its producer snapshot.
    floor: Offset,
}

impl AbortBlock {
    fn read(&self, file: &impl ReadAt) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; self.size_bytes as usize];
        if file.read_at(&mut bytes, self.position)? < bytes.len() || crc32c(&bytes) != self.checksum
        {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("the entries from position {} on are damaged", self.position),
            ));
        }
        Ok(bytes)
    }
}

/// The blocks of a log, in the order of their markers.
#[derive(Clone, Debug, Default)]
pub struct EvictedAborts(Vec<AbortBlock>);

impl EvictedAborts {
    /// Adds a segment. `stored` is the content of its file.
    pub fn insert(&mut self, segment: Offset, stored: &[AbortedTxn]) {
        let summary = |(index, entries): (usize, &[AbortedTxn])| {
            let (bytes, last) = (encode_aborted(entries), entries.last()?);
            Some(AbortBlock {
                segment,
                position: (index * ABORTS_PER_BLOCK * ENTRY_BYTES) as u64,
                size_bytes: bytes.len() as u32,
                checksum: crc32c(&bytes),
                first_offset: entries.iter().map(|it| it.first_offset).min()?,
                last_marker: last.last_offset,
                floor: Offset(i64::MAX),
            })
        };
        let blocks = stored.chunks(ABORTS_PER_BLOCK).enumerate();
        let place = self.place_of(segment..segment.next());
        self.0.splice(place, blocks.filter_map(summary));
        let end = self.place_of(segment..segment.next()).end;
        let mut floor = self.0.get(end).map_or(Offset(i64::MAX), |it| it.floor);
        for block in self.0[..end].iter_mut().rev() {
            floor = floor.min(block.first_offset);
            if block.floor <= floor {
                break;
            }
            block.floor = floor;
        }
    }

    /// Removes the segments with these base offsets.
    pub(crate) fn remove(&mut self, segments: Range<Offset>) {
        self.0.drain(self.place_of(segments));
        self.0.shrink_to(2 * self.0.len());
    }

    fn place_of(&self, segments: Range<Offset>) -> Range<usize> {
        let index = |base| self.0.partition_point(|it| it.segment < base);
        index(segments.start)..index(segments.end)
    }

    pub(crate) fn of_segment(&self, segment: Offset) -> &[AbortBlock] {
        &self.0[self.place_of(segment..segment.next())]
    }

    /// The blocks that may have transactions with records at these offsets.
    pub fn overlapping(&self, offsets: Range<Offset>) -> impl Iterator<Item = &AbortBlock> {
        let first = self.0.partition_point(|it| it.last_marker < offsets.start);
        let candidates = self.0[first..]
            .iter()
            .take_while(move |it| it.floor < offsets.end);
        candidates.filter(move |it| it.first_offset < offsets.end)
    }
}

/// A search for the aborted transactions with records in a range of offsets. The driver completes it by reading the blocks.
#[derive(Clone, Debug)]
pub struct AbortLookup {
    pub(crate) offsets: Range<Offset>,
    /// The results so far.
    pub found: Vec<AbortedTxn>,
    pub blocks: Vec<AbortBlock>,
}

impl AbortLookup {
    /// A search without results.
    pub const EMPTY: AbortLookup = AbortLookup {
        offsets: Offset::ZERO..Offset::ZERO,
        found: Vec::new(),
        blocks: Vec::new(),
    };

    /// Adds results with earlier markers, from remote storage.
    pub fn after(mut self, mut earlier: Vec<AbortedTxn>) -> AbortLookup {
        earlier.append(&mut self.found);
        self.found = earlier;
        self
    }

    /// Returns all results in the order of their markers. `open` opens the `.txnindex` of a segment.
    ///
    /// # Errors
    /// The segment whose file cannot be read, and the cause.
    pub fn complete<F: ReadAt>(
        mut self,
        open: impl Fn(Offset) -> io::Result<F>,
    ) -> Result<Vec<AbortedTxn>, (Offset, io::Error)> {
        let Range { start, end } = self.offsets;
        let overlaps = |it: &AbortedTxn| it.last_offset >= start && it.first_offset < end;
        for blocks in self.blocks.chunk_by(|a, b| a.segment == b.segment) {
            let segment = blocks[0].segment;
            let file = open(segment).map_err(|error| (segment, error))?;
            for block in blocks {
                let bytes = block.read(&file).map_err(|error| (segment, error))?;
                self.found.extend(decode_aborted(&bytes).filter(overlaps));
            }
        }
        // An entry in memory corrects the stored one with the same marker. The sort is stable, so it comes first and stays.
        self.found.sort_by_key(|it| it.last_offset);
        self.found.dedup_by_key(|it| it.last_offset);
        Ok(self.found)
    }
}

#[cfg(test)]
mod tests;
