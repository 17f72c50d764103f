//! The size classes of chunks, and the pool that counts their memory and keeps some of it for reuse.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crossbeam_queue::ArrayQueue;

use super::memory::{HUGE_PAGE, Memory};
use super::{ChunkWriter, EMPTY_CHUNKS, PAGE, WritePiece};
use crate::io::memory::{count_appends, has_huge_pages, use_huge_pages};

/// The sizes that chunks come in, smallest first, and how many idle ones of each a pool keeps at most.
const CLASSES: [(usize, usize); 4] = [
    (PAGE, 64),
    (16 * 1024, 32),
    (128 * 1024, 256),
    (1024 * 1024, 8),
];

/// A pool keeps idle chunks of each size for this many seconds of its throughput.
const IDLE_SECONDS: usize = 2;

/// Smaller chunks always come from the allocator. Thousands of partitions may keep one for long, and each would need its own mapping.
const MAPPED_CHUNK_BYTES_MIN: usize = 128 * 1024;

/// A shard that appends this much within a second gets huge pages.
const HIGH_THROUGHPUT_BYTES: usize = 4 << 20;

/// A shard adds its appended bytes to the total of the process in steps of this size, so that it rarely touches the shared counter.
const REPORTED_STEP_BYTES: usize = 64 << 10;

/// A size class of chunks; larger compares greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ChunkClass(u8);

impl ChunkClass {
    pub(crate) const SMALLEST: ChunkClass = ChunkClass(0);
    pub(super) const LARGEST: ChunkClass = ChunkClass(CLASSES.len() as u8 - 1);
    /// The class that a tail of small batches grows to.
    const FULLY_GROWN: ChunkClass = ChunkClass(ChunkClass::LARGEST.0 - 1);

    /// The smallest class that holds `bytes`, or else the largest class.
    pub(crate) fn holding(bytes: usize) -> ChunkClass {
        let fitting = CLASSES.iter().position(|(size, _)| *size >= bytes);
        fitting.map_or(ChunkClass::LARGEST, |class| ChunkClass(class as u8))
    }

    /// The largest class that `bytes` fill, or else the smallest class.
    pub(crate) fn filled_by(bytes: usize) -> ChunkClass {
        let larger = CLASSES.iter().filter(|(size, _)| *size <= bytes).count();
        ChunkClass(larger.saturating_sub(1) as u8)
    }

    /// The class of a tail's next chunk. Only a batch that needs it gets the largest class, because a chunk cannot be freed
    /// before it is full.
    pub(crate) fn grown(self) -> ChunkClass {
        ChunkClass(self.0 + 1).min(ChunkClass::FULLY_GROWN)
    }

    pub(crate) fn bytes(self) -> usize {
        CLASSES[self.0 as usize].0
    }
}

/// The memory of one shard's chunks: counts what is held and keeps a bounded number for reuse.
pub struct ChunkPool {
    idle: [ArrayQueue<Memory>; CLASSES.len()],
    held_bytes: AtomicUsize,
    held_bytes_max: usize,
    /// The highest value of `held_bytes` in the current second.
    peak_bytes: AtomicUsize,
    /// The size of all chunks that are not full yet, without the smallest ones.
    open_bytes: AtomicUsize,
    /// The size of the chunks that tails have released, but that readers still hold.
    pub(super) pinned_bytes: AtomicUsize,
    /// The bytes that tails have appended in the current second.
    appended_bytes: AtomicUsize,
    last_second_bytes: AtomicUsize,
}

impl ChunkPool {
    /// A pool whose chunks should not hold more than `held_bytes_max`; see [`Self::is_over`].
    pub fn new(held_bytes_max: usize) -> Arc<ChunkPool> {
        let idle = CLASSES.map(|(size, keep)| {
            let bytes_max = match size == ChunkClass::FULLY_GROWN.bytes() {
                true => held_bytes_max.max(HUGE_PAGE),
                false => usual_idle_bytes(held_bytes_max),
            };
            ArrayQueue::new(keep.min(bytes_max / size))
        });
        Arc::new(ChunkPool {
            idle,
            held_bytes: AtomicUsize::new(0),
            held_bytes_max,
            peak_bytes: AtomicUsize::new(0),
            open_bytes: AtomicUsize::new(0),
            pinned_bytes: AtomicUsize::new(0),
            appended_bytes: AtomicUsize::new(0),
            last_second_bytes: AtomicUsize::new(0),
        })
    }

    /// Bytes of chunks in use, by tail buffers and by readers that still send from them.
    pub fn held_bytes(&self) -> usize {
        self.held_bytes.load(Ordering::Relaxed)
    }

    /// True if the pool exceeds its target, so that written chunks may be freed.
    pub fn is_over(&self) -> bool {
        self.held_bytes() > self.held_bytes_max
    }

    /// The memory that written chunks may fill.
    #[doc(hidden)]
    #[inline]
    pub fn target_bytes(&self) -> usize {
        self.held_bytes_max
    }

    /// True if readers alone keep more than the target in use.
    #[doc(hidden)]
    #[inline]
    pub fn is_pinned(&self) -> bool {
        self.pinned_bytes.load(Ordering::Relaxed) > self.held_bytes_max
    }

    /// The class of the next chunk of a tail that will grow by `coming` bytes. Normally this is the size class that the
    /// tail has reached. If partly filled chunks use half of the memory limit, it is only as large as the new bytes
    /// need.
    pub(crate) fn class_for(&self, grown: ChunkClass, coming: usize) -> ChunkClass {
        let wanted = grown.max(ChunkClass::holding(coming));
        let open = self.open_bytes.load(Ordering::Relaxed);
        match wanted.bytes() <= (self.held_bytes_max / 2).saturating_sub(open) {
            true => wanted,
            false => ChunkClass::filled_by(coming),
        }
    }

    #[cfg(test)]
    pub(crate) fn open(&self) -> usize {
        self.open_bytes.load(Ordering::Relaxed)
    }

    /// Updates the count of open bytes: the size of a tail's last chunk has changed.
    pub(crate) fn reopen(&self, before: usize, after: usize) {
        let counted = |bytes| if bytes > PAGE { bytes } else { 0 };
        self.open_bytes.fetch_add(counted(after), Ordering::Relaxed);
        self.open_bytes
            .fetch_sub(counted(before), Ordering::Relaxed);
    }

    /// Allows huge pages as soon as the throughput is high. By the end of the second, the pool would be full of small pages.
    pub(crate) fn count_append(&self, bytes: usize) {
        // Only the shard's thread appends, so this needs no atomic addition.
        let before = self.appended_bytes.load(Ordering::Relaxed);
        self.appended_bytes.store(before + bytes, Ordering::Relaxed);
        if before < HIGH_THROUGHPUT_BYTES && before + bytes >= HIGH_THROUGHPUT_BYTES {
            use_huge_pages();
        }
        let steps = (before + bytes) / REPORTED_STEP_BYTES - before / REPORTED_STEP_BYTES;
        if steps > 0 {
            count_appends(steps * REPORTED_STEP_BYTES);
        }
    }

    /// Restarts the measurement of the throughput, and frees the idle chunks that it would not fill soon.
    #[doc(hidden)]
    pub fn begin_second(&self) {
        let appended = self.appended_bytes.swap(0, Ordering::Relaxed);
        self.last_second_bytes.store(appended, Ordering::Relaxed);
        // Partitions that share a journal write their segments, and so free their chunks, at about the same time. They need that
        // memory again before the next such write.
        let held = self.held_bytes();
        let peak = self.peak_bytes.swap(held, Ordering::Relaxed);
        let needed = usual_idle_bytes(self.held_bytes_max).max(peak.saturating_sub(held));
        let kept = needed.min(IDLE_SECONDS * appended);
        for (idle, (size, _)) in self.idle.iter().zip(CLASSES) {
            while idle.len() * size > kept && idle.pop().is_some() {}
        }
    }

    pub(crate) fn take(self: &Arc<Self>, class: ChunkClass) -> ChunkWriter {
        let memory = self.idle[class.0 as usize]
            .pop()
            .unwrap_or_else(|| self.new_memory(class));
        let held = self.held_bytes.fetch_add(class.bytes(), Ordering::Relaxed) + class.bytes();
        if held > self.peak_bytes.load(Ordering::Relaxed) {
            self.peak_bytes.store(held, Ordering::Relaxed);
        }
        let mut chunk = EMPTY_CHUNKS.take(1);
        Arc::get_mut(&mut chunk).expect("a new chunk").memory = Some((memory, self.clone()));
        ChunkWriter { chunk, end: 0 }
    }

    fn wants_huge_pages(&self, class: ChunkClass) -> bool {
        class.bytes() >= MAPPED_CHUNK_BYTES_MIN && self.can_fill_huge_page() && has_huge_pages()
    }

    /// A quieter pool would free the spare parts before it needs them, and so zero a whole huge page for each chunk.
    fn can_fill_huge_page(&self) -> bool {
        let seconds = [&self.appended_bytes, &self.last_second_bytes];
        (seconds.iter()).any(|it| IDLE_SECONDS * it.load(Ordering::Relaxed) >= HUGE_PAGE)
    }

    fn new_memory(&self, class: ChunkClass) -> Memory {
        if self.wants_huge_pages(class) {
            let mut parts = Memory::map_huge_page(class).into_iter();
            if let Some(first) = parts.next() {
                parts.for_each(|part| self.keep_idle(part));
                return first;
            }
        }
        Memory::allocate(class)
    }

    /// Copies bytes to whole pages for a write, and pads the last one with zeros.
    ///
    /// # Panics
    /// If they are more than the largest chunk holds, which is a megabyte.
    #[doc(hidden)]
    pub fn pages_of(self: &Arc<Self>, bytes: &[u8]) -> Vec<WritePiece> {
        let mut chunk = self.take(ChunkClass::holding(bytes.len()));
        assert_eq!(chunk.append(bytes), bytes.len());
        chunk.into_pages()
    }

    /// The same for `len` bytes in several parts. `seal` gets the CRC-32C of all bytes but the first `N`, and replaces those.
    #[doc(hidden)]
    pub fn sealed_pages_of<'a, const N: usize>(
        self: &Arc<Self>,
        len: usize,
        parts: impl IntoIterator<Item = &'a [u8]>,
        seal: impl FnOnce(u32) -> [u8; N],
    ) -> Vec<WritePiece> {
        let (mut chunk, mut checksum) = (self.take(ChunkClass::holding(len)), 0);
        for part in parts {
            let unchecked = N.saturating_sub(chunk.end).min(part.len());
            if unchecked > 0 {
                chunk.append(&part[..unchecked]);
            }
            chunk.append_checked(&part[unchecked..], &mut checksum);
        }
        assert_eq!(chunk.end, len);
        // SAFETY: the chunk has no slices yet.
        assert_eq!(unsafe { chunk.overwrite(0, &seal(checksum)) }, N);
        chunk.into_pages()
    }

    pub(super) fn give_back(&self, memory: Memory) {
        let class = memory.class();
        self.held_bytes.fetch_sub(class.bytes(), Ordering::Relaxed);
        if memory.is_mapped() || !self.wants_huge_pages(class) {
            self.keep_idle(memory);
        }
    }

    fn keep_idle(&self, memory: Memory) {
        // If the queue is full, it returns the memory, which is then freed.
        drop(self.idle[memory.class().0 as usize].push(memory));
    }
}

/// The idle memory of one class that a busy pool keeps even if its use is constant.
fn usual_idle_bytes(target_bytes: usize) -> usize {
    (target_bytes / 4).max(HUGE_PAGE)
}

impl fmt::Debug for ChunkPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChunkPool")
            .field("held_bytes", &self.held_bytes())
            .field("held_bytes_max", &self.held_bytes_max)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_busy_pool_maps_huge_pages() {
        let pool = ChunkPool::new(1 << 30);
        pool.count_append(HUGE_PAGE / 4);
        assert!(!pool.can_fill_huge_page());
        pool.count_append(HUGE_PAGE / 4);
        for is_expected in [true, true, false] {
            assert_eq!(pool.can_fill_huge_page(), is_expected);
            pool.begin_second();
        }
    }

    /// Holds this much memory of a class at once, and frees it again.
    fn use_briefly(pool: &Arc<ChunkPool>, class: ChunkClass, bytes: usize) {
        let chunks = (0..bytes / class.bytes()).map(|_| pool.take(class));
        drop(Vec::from_iter(chunks));
    }

    /// Ends a second with a throughput that justifies all idle chunks. Returns their size.
    fn idle_bytes_after_busy_second(pool: &ChunkPool) -> usize {
        pool.appended_bytes.store(1 << 30, Ordering::Relaxed);
        pool.begin_second();
        let classes = pool.idle.iter().zip(CLASSES);
        classes.map(|(idle, (size, _))| idle.len() * size).sum()
    }

    #[test]
    fn idle_chunks_use_at_most_half_of_the_target_while_the_use_is_constant() {
        for target in [16 << 20, 32 << 20] {
            let pool = ChunkPool::new(target);
            use_briefly(&pool, ChunkClass::FULLY_GROWN, 2 * target);
            use_briefly(&pool, ChunkClass::LARGEST, 2 * target);
            assert!(idle_bytes_after_busy_second(&pool) <= target + target / 4);
            assert!(idle_bytes_after_busy_second(&pool) <= target / 2);
        }
    }

    #[test]
    fn chunks_that_are_freed_together_stay_while_each_second_needs_them() {
        const SWING: usize = 24 << 20;
        let pool = ChunkPool::new(32 << 20);
        for _ in 0..3 {
            use_briefly(&pool, ChunkClass::FULLY_GROWN, SWING);
            let idle = idle_bytes_after_busy_second(&pool);
            assert!((SWING..SWING + HUGE_PAGE).contains(&idle), "{idle}");
        }
        assert_eq!(idle_bytes_after_busy_second(&pool), 8 << 20);
    }

    #[test]
    fn idle_chunks_follow_the_throughput() {
        let pool = ChunkPool::new(1 << 30);
        drop([0, 1, 2, 3, 3].map(|class| pool.take(ChunkClass(class))));
        for (appended, kept) in [(1 << 20, [1, 1, 1, 2]), (20_000, [1, 1, 0, 0]), (0, [0; 4])] {
            pool.count_append(appended);
            pool.begin_second();
            assert_eq!(pool.idle.each_ref().map(ArrayQueue::len), kept);
        }
    }
}
