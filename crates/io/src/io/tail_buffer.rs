//! The newest bytes of a segment in memory, for writing and for reading.
//!
//! A [`TailBuffer`] mirrors the end of the file. Each append copies its bytes once into the chunks. The disk ring
//! writes whole pages from them. Readers take slices and may keep them. Written chunks may be dropped, oldest first.

mod staged;

use std::collections::VecDeque;
use std::sync::Arc;

use super::chunk::{
    ChunkClass, ChunkPool, ChunkSlice, ChunkWriter, PAGE, WRITE_PIECES, WritePiece,
};
use crate::limits::PAGE_BYTES;
#[doc(hidden)]
pub use staged::Staged;

/// The end of one segment in memory. Positions are those of the segment's file.
#[derive(Debug)]
pub struct TailBuffer {
    pool: Arc<ChunkPool>,
    /// Contiguous, oldest first. Every chunk begins at a page.
    chunks: VecDeque<Held>,
    end: u64,
}

#[derive(Debug)]
struct Held {
    base: u64,
    writer: ChunkWriter,
}

impl Drop for Held {
    fn drop(&mut self) {
        self.writer.leave_to_readers();
    }
}

impl Held {
    fn end(&self) -> u64 {
        self.base + self.writer.end() as u64
    }

    /// `position` as a place in the chunk, or the nearest one.
    fn place(&self, position: u64) -> usize {
        let inside = position.saturating_sub(self.base);
        usize::try_from(inside).map_or(self.writer.capacity(), |at| at.min(self.writer.capacity()))
    }
}

impl TailBuffer {
    /// The tail of an empty segment.
    pub fn empty(pool: &Arc<ChunkPool>) -> TailBuffer {
        TailBuffer::resume(pool, 0, &[])
    }

    /// The tail of a segment that ends at `end`. `partial_page` has the bytes of its last, partial page.
    ///
    /// # Panics
    /// If `partial_page` does not have the length of the last page's used part.
    pub fn resume(pool: &Arc<ChunkPool>, end: u64, partial_page: &[u8]) -> TailBuffer {
        assert_eq!(end % PAGE_BYTES, partial_page.len() as u64);
        let mut tail = TailBuffer {
            pool: pool.clone(),
            chunks: VecDeque::new(),
            end: end - partial_page.len() as u64,
        };
        tail.append_one(partial_page);
        tail
    }

    /// The position of the next append.
    pub fn end(&self) -> u64 {
        self.end
    }

    /// The lowest position that is still in memory, or [`Self::end`] if nothing is.
    pub fn start(&self) -> u64 {
        self.chunks.front().map_or(self.end, |chunk| chunk.base)
    }

    /// Bytes of memory that this tail holds.
    pub fn held_bytes(&self) -> usize {
        self.chunks.iter().map(|c| c.writer.capacity()).sum()
    }

    /// Appends the pieces in order, and returns the position of the first byte.
    pub fn append(&mut self, pieces: &[&[u8]]) -> u64 {
        let position = self.end;
        let mut left: usize = pieces.iter().map(|piece| piece.len()).sum();
        self.pool.count_append(left);
        for piece in pieces {
            self.append_sized(piece, left, ChunkWriter::append);
            left -= piece.len();
        }
        position
    }

    fn append_one(&mut self, bytes: &[u8]) {
        self.append_sized(bytes, bytes.len(), ChunkWriter::append);
    }

    /// Appends `bytes`, the first of `coming` bytes. A new chunk gets the size for all of them.
    fn append_sized(
        &mut self,
        mut bytes: &[u8],
        mut coming: usize,
        mut append: impl FnMut(&mut ChunkWriter, &[u8]) -> usize,
    ) {
        while !bytes.is_empty() {
            let full = |held: &Held| held.writer.end() == held.writer.capacity();
            if self.chunks.back().is_none_or(full) {
                self.add_chunk(coming);
            }
            let Some(last) = self.chunks.back_mut() else {
                unreachable!("a chunk was just added");
            };
            let taken = append(&mut last.writer, bytes);
            bytes = &bytes[taken..];
            coming -= taken;
            self.end += taken as u64;
        }
    }

    /// Chunks grow with use, so that an idle partition is small and a busy one writes large pieces.
    fn add_chunk(&mut self, coming: usize) {
        let grown = match self.chunks.back() {
            Some(last) => last.writer.class().grown(),
            None => ChunkClass::SMALLEST,
        };
        let class = self.pool.class_for(grown, coming);
        debug_assert!(self.end.is_multiple_of(PAGE_BYTES));
        let before = self.open_bytes();
        self.chunks.push_back(Held {
            base: self.end,
            writer: self.pool.take(class),
        });
        self.pool.reopen(before, self.open_bytes());
    }

    /// The size of the last chunk. All others are full.
    fn open_bytes(&self) -> usize {
        self.chunks.back().map_or(0, |last| last.writer.capacity())
    }

    /// The whole pages of `from..to` for a write at position `from`; the last page is padded with zeros. Nothing that
    /// happens to the tail later changes them. `None` if `from` is no longer in memory.
    ///
    /// # Panics
    /// If a bound is not a whole number of pages, or `to` is after the page of [`Self::end`].
    pub fn pages(&self, from: u64, to: u64) -> Option<Vec<WritePiece>> {
        assert!(from.is_multiple_of(PAGE_BYTES) && to.is_multiple_of(PAGE_BYTES));
        assert!(from <= to && to <= self.end.next_multiple_of(PAGE_BYTES));
        if from < self.start() {
            return None;
        }
        // The last, partial page is a piece of its own.
        let mut pieces = WRITE_PIECES.take(self.overlapping(from, to).len() + 1);
        for chunk in self.overlapping(from, to) {
            pieces.extend(chunk.writer.pages(chunk.place(from), chunk.place(to)));
        }
        Some(pieces)
    }

    /// The appended bytes `from..to`, or `None` if some of them are no longer in memory.
    pub fn slices(&self, from: u64, to: u64) -> Option<Vec<ChunkSlice>> {
        self.iter_slices(from, to).map(Iterator::collect)
    }

    /// The same without a list.
    #[doc(hidden)]
    pub fn iter_slices(
        &self,
        from: u64,
        to: u64,
    ) -> Option<impl ExactSizeIterator<Item = ChunkSlice>> {
        if from < self.start() || to > self.end || from > to {
            return None;
        }
        Some(self.overlapping(from, to).map(move |chunk| {
            let (begin, finish) = (chunk.place(from), chunk.place(to));
            chunk.writer.slice(begin, finish)
        }))
    }

    fn overlapping(&self, from: u64, to: u64) -> impl ExactSizeIterator<Item = &Held> {
        let first = match self.chunks.back() {
            // The usual case needs no search.
            Some(last) if (last.base..last.end()).contains(&from) => self.chunks.len() - 1,
            _ => self.chunks.partition_point(|chunk| chunk.end() <= from),
        };
        let count = self
            .chunks
            .range(first..)
            .take_while(|chunk| chunk.base < to)
            .count();
        self.chunks.range(first..first + count)
    }

    /// Frees chunks that lie wholly below `written`, oldest first, while the pool exceeds its target. Slices that
    /// readers hold stay valid.
    pub fn release_below(&mut self, written: u64) {
        self.release_to_target(written, self.pool.target_bytes());
    }

    /// The same with another target for the memory of the pool.
    #[doc(hidden)]
    pub fn release_to_target(&mut self, written: u64, target_bytes: usize) {
        let before = self.open_bytes();
        let is_done = |chunk: &mut Held| {
            chunk.writer.end() == chunk.writer.capacity() && chunk.end() <= written
        };
        while self.pool.held_bytes() > target_bytes && self.chunks.pop_front_if(is_done).is_some() {
        }
        self.pool.reopen(before, self.open_bytes());
    }

    /// Frees everything except for the partial last page. For an idle partition whose bytes are all written.
    pub fn shrink_to_tail_page(&mut self) {
        let page = self.end - self.end % PAGE_BYTES;
        if self.held_bytes() <= PAGE && self.start() == page {
            return;
        }
        let partial: Vec<u8> = match self.slices(page, self.end) {
            Some(slices) => slices
                .iter()
                .flat_map(|slice| slice.iter())
                .copied()
                .collect(),
            None => return,
        };
        *self = TailBuffer::resume(&self.pool, self.end, &partial);
    }
}

impl Drop for TailBuffer {
    fn drop(&mut self) {
        self.pool.reopen(self.open_bytes(), 0);
    }
}

#[cfg(test)]
mod tests;
