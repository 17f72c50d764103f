//! Page-aligned memory that mirrors a range of a file. It has one writer, and any thread may read it.
//!
//! A chunk has one `ChunkWriter`, which appends. Bytes never change once a slice covers them. So a [`ChunkSlice`]
//! is plain shared memory on any thread and for a write, for as long as it is held. Freed chunks return to a bounded
//! pool, which saves the kernel from zeroing new pages.

mod memory;
mod pool;

use std::fmt;
use std::mem::MaybeUninit;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::checked_copy;
use crate::base::free_lists;
use crate::limits::PAGE_BYTES;
use memory::Memory;
pub(crate) use pool::ChunkClass;
pub use pool::ChunkPool;

pub(crate) const PAGE: usize = PAGE_BYTES as usize;

free_lists! {
    pub(crate) static WRITE_PIECES: Vec<WritePiece>;
    /// Chunks without memory.
    static EMPTY_CHUNKS: Arc<Chunk>;
}

/// Rounds up to a whole number of pages.
pub(crate) const fn page_up(bytes: usize) -> usize {
    bytes.next_multiple_of(PAGE)
}

/// Memory shared by its writer and its readers; returns to its pool when the last one drops it.
#[derive(Default)]
struct Chunk {
    /// `None` only for a chunk that waits to be recycled.
    memory: Option<(Memory, Arc<ChunkPool>)>,
    is_pinned: AtomicBool,
}

// SAFETY: shared references only read. The one writer (`ChunkWriter` is neither Clone nor made
// twice for a chunk) writes only at and behind its `end`, where no `ChunkSlice` reaches.
unsafe impl Sync for Chunk {}

impl Chunk {
    fn parts(&self) -> &(Memory, Arc<ChunkPool>) {
        self.memory.as_ref().expect("a chunk in use has memory")
    }

    fn start(&self) -> *mut u8 {
        self.parts().0.start()
    }

    fn home(&self) -> &Arc<ChunkPool> {
        &self.parts().1
    }

    /// Recycles a chunk if this reference, which is about to be dropped, is the last one. Readers do not call this, because they may
    /// be on other threads.
    fn recycle_if_last(self: &mut Arc<Self>) {
        if let Some(chunk) = Arc::get_mut(self) {
            *chunk = Chunk::default();
            EMPTY_CHUNKS.keep(self.clone());
        }
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        if let Some((memory, home)) = self.memory.take() {
            if *self.is_pinned.get_mut() {
                let pinned = &home.pinned_bytes;
                pinned.fetch_sub(memory.class().bytes(), Ordering::Relaxed);
            }
            home.give_back(memory);
        }
    }
}

/// The only writer of a chunk. It appends bytes, and returns slices of them.
pub(crate) struct ChunkWriter {
    chunk: Arc<Chunk>,
    /// The end of the appended bytes. Bytes below it change only while no slice covers them.
    end: usize,
}

impl ChunkWriter {
    pub(crate) fn capacity(&self) -> usize {
        self.chunk.parts().0.class().bytes()
    }

    pub(crate) fn class(&self) -> ChunkClass {
        ChunkClass::holding(self.capacity())
    }

    pub(crate) fn end(&self) -> usize {
        self.end
    }

    /// Counts the chunk as pinned if readers still hold it. Its tail calls this once, when it releases the chunk.
    pub(crate) fn leave_to_readers(&self) {
        if Arc::strong_count(&self.chunk) > 1 {
            self.chunk.is_pinned.store(true, Ordering::Relaxed);
            let pinned = &self.chunk.home().pinned_bytes;
            pinned.fetch_add(self.capacity(), Ordering::Relaxed);
        }
    }

    /// Appends as many of `bytes` as fit, and returns their number.
    pub(crate) fn append(&mut self, bytes: &[u8]) -> usize {
        let room = self.room(bytes.len());
        let len = room.write_copy_of_slice(&bytes[..room.len()]).len();
        self.end += len;
        len
    }

    /// The same, and extends a CRC-32C by these bytes.
    pub(crate) fn append_checked(&mut self, bytes: &[u8], checksum: &mut u32) -> usize {
        let room = self.room(bytes.len());
        let len = room.len();
        *checksum = checked_copy::copy(*checksum, &bytes[..len], room);
        self.end += len;
        len
    }

    /// The memory after the appended bytes, at most `len_max` of it.
    fn room(&mut self, len_max: usize) -> &mut [MaybeUninit<u8>] {
        let len = len_max.min(self.capacity() - self.end);
        // SAFETY: the range is inside the allocation, and no slice reaches beyond `end`.
        unsafe { std::slice::from_raw_parts_mut(self.chunk.start().add(self.end).cast(), len) }
    }

    /// Replaces the appended bytes from `at` on by as many of `bytes` as fit, and returns their number.
    ///
    /// # Safety
    /// No slice may reach beyond `at`.
    pub(crate) unsafe fn overwrite(&mut self, at: usize, bytes: &[u8]) -> usize {
        let end = self.end;
        // SAFETY: the caller guarantees the same.
        unsafe { self.truncate(at) };
        let len = self.append(&bytes[..bytes.len().min(end - at)]);
        self.end = end;
        len
    }

    /// Takes back the appended bytes from `end` on.
    ///
    /// # Safety
    /// No slice may reach beyond `end`.
    pub(crate) unsafe fn truncate(&mut self, end: usize) {
        assert!(end <= self.end);
        self.end = end;
    }

    /// Pads the last page with zeros, and returns all pages.
    fn into_pages(mut self) -> Vec<WritePiece> {
        self.append(&[0; PAGE][..page_up(self.end) - self.end]);
        let mut pieces = WRITE_PIECES.take(1);
        pieces.push(WritePiece(self.slice(0, self.end)));
        pieces
    }

    /// The appended bytes `from..to`.
    pub(crate) fn slice(&self, from: usize, to: usize) -> ChunkSlice {
        assert!(from <= to && to <= self.end, "{from}..{to} of {}", self.end);
        ChunkSlice {
            chunk: self.chunk.clone(),
            from,
            to,
        }
    }

    /// The pages `from..to`, the last one padded with zeros. If that one is not full, it is a copy, because appends go
    /// on during the write. btrfs computes a page's checksum before the disk reads it, and a change makes it unreadable.
    pub(crate) fn pages(&self, from: usize, to: usize) -> impl Iterator<Item = WritePiece> + use<> {
        assert!(from.is_multiple_of(PAGE) && to.is_multiple_of(PAGE));
        assert!(to <= page_up(self.end), "{from}..{to} of {}", self.end);
        let full = to.min(self.end - self.end % PAGE).max(from);
        let shared = (from < full).then(|| self.slice(from, full));
        let copied = (full < to).then(|| {
            let mut page = self.chunk.home().take(ChunkClass::SMALLEST);
            page.append(&self.slice(full, self.end));
            page.append(&[0; PAGE]);
            page.slice(0, PAGE)
        });
        shared.into_iter().chain(copied).map(WritePiece)
    }
}

impl Drop for ChunkWriter {
    fn drop(&mut self) {
        self.chunk.recycle_if_last();
    }
}

impl fmt::Debug for ChunkWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ChunkWriter({} of {})", self.end, self.capacity())
    }
}

/// Bytes of a chunk that never change. They are cheap to clone, to cut and to send to another thread.
#[derive(Clone)]
pub struct ChunkSlice {
    chunk: Arc<Chunk>,
    from: usize,
    to: usize,
}

impl ChunkSlice {
    /// The bytes `from..to` of this slice.
    ///
    /// # Panics
    /// When the range is not inside the slice.
    pub fn cut(&self, from: usize, to: usize) -> ChunkSlice {
        assert!(
            from <= to && to <= self.len(),
            "{from}..{to} of {}",
            self.len()
        );
        ChunkSlice {
            chunk: self.chunk.clone(),
            from: self.from + from,
            to: self.from + to,
        }
    }
}

impl Deref for ChunkSlice {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        // SAFETY: `from..to` is below the writer's end at the time the slice was made: inside the
        // allocation, initialised, and never written again while the chunk lives.
        unsafe {
            std::slice::from_raw_parts(self.chunk.start().add(self.from), self.to - self.from)
        }
    }
}

impl fmt::Debug for ChunkSlice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ChunkSlice({} bytes)", self.len())
    }
}

/// Whole pages that are being written to a file. They never change.
#[derive(Clone)]
pub struct WritePiece(ChunkSlice);

impl WritePiece {
    pub(super) fn start(&self) -> *const u8 {
        self.0.as_ptr()
    }

    /// Bytes in the piece, a whole number of pages.
    pub fn len_bytes(&self) -> usize {
        self.0.len()
    }
}

impl Drop for WritePiece {
    fn drop(&mut self) {
        self.0.chunk.recycle_if_last();
    }
}

impl fmt::Debug for WritePiece {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WritePiece({} bytes)", self.len_bytes())
    }
}
