//! An append that can still be taken back. It lets a caller verify a checksum during the copy.

use std::cell::RefMut;

use super::TailBuffer;
use crate::io::chunk::ChunkWriter;

/// Bytes at the end of a tail that are removed again unless they are [committed](Self::commit). It borrows the tail exclusively, so
/// no reader and no write can see them before.
pub struct Staged<'a> {
    tail: RefMut<'a, TailBuffer>,
    /// The position of the first byte that is not committed.
    start: u64,
    checksum: u32,
}

impl<'a> Staged<'a> {
    /// Copies `bytes` to the tail, and computes the CRC-32C of those from `checked_from` on.
    pub fn new(mut tail: RefMut<'a, TailBuffer>, bytes: &[u8], checked_from: usize) -> Staged<'a> {
        let (start, mut checksum) = (tail.end, 0);
        let (unchecked, checked) = bytes.split_at(checked_from);
        tail.pool.count_append(bytes.len());
        tail.append_sized(unchecked, bytes.len(), ChunkWriter::append);
        tail.append_sized(checked, checked.len(), |chunk, bytes| {
            chunk.append_checked(bytes, &mut checksum)
        });
        Staged {
            tail,
            start,
            checksum,
        }
    }

    pub fn position(&self) -> u64 {
        self.start
    }

    pub fn checksum(&self) -> u32 {
        self.checksum
    }

    /// Replaces the first bytes by `header`, and keeps the append.
    pub fn commit(mut self, mut header: &[u8]) {
        let (start, tail) = (self.start, &mut *self.tail);
        assert!(header.len() as u64 <= tail.end - start);
        let staged = tail.chunks.iter().rev().take_while(|it| it.end() > start);
        let first = tail.chunks.len() - staged.count();
        for chunk in tail.chunks.range_mut(first..) {
            let at = chunk.place(start);
            // SAFETY: all slices were made before this value borrowed the tail, so none reaches beyond `start`.
            header = &header[unsafe { chunk.writer.overwrite(at, header) }..];
        }
        self.start = tail.end;
    }
}

impl Drop for Staged<'_> {
    fn drop(&mut self) {
        let (start, tail) = (self.start, &mut *self.tail);
        if start == tail.end {
            return;
        }
        let before = tail.open_bytes();
        while tail.chunks.pop_back_if(|it| it.base >= start).is_some() {}
        if let Some(last) = tail.chunks.back_mut() {
            let end = last.place(start);
            // SAFETY: as in `commit`.
            unsafe { last.writer.truncate(end) };
        }
        tail.end = start;
        tail.pool.reopen(before, tail.open_bytes());
    }
}
