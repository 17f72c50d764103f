//! Verified batches of a remote segment, in memory.

use std::ops::Range;

use bytes::Bytes;

use crate::base::Offset;
use crate::error::{Result, SegmentError};
use crate::markers::{OpenTransactions, SeenAbort};
use crate::protocol::records::{BatchView, HEADER_BYTES};

/// The place of a window in the object `.log`, and the offsets that it may have.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Extent {
    pub stored: Range<u64>,
    /// Set if those bytes are zstd frames.
    pub(crate) inflated_bytes: Option<usize>,
    /// The window within those bytes, once they are decompressed.
    pub(crate) batches: Range<usize>,
    pub(crate) first_offset_min: Offset,
    /// A later first batch shows that the index is wrong, and readers would skip records.
    pub(crate) first_offset_max: Option<Offset>,
    pub(crate) end_max: Offset,
}

impl Extent {
    /// The memory that a load needs.
    pub fn memory_bytes(&self) -> usize {
        (self.stored.end - self.stored.start) as usize + self.inflated_bytes.unwrap_or(0)
    }

    pub fn is_compressed(&self) -> bool {
        self.inflated_bytes.is_some()
    }
}

#[derive(Debug)]
pub struct Window {
    bytes: Bytes,
    /// The size of the memory that `bytes` keeps.
    held_bytes: usize,
    start: Offset,
    /// The offset and the position after each batch.
    ends: Vec<(Offset, u32)>,
    has_transactions: bool,
    aborts: Vec<SeenAbort>,
}

impl Window {
    /// Fails unless every batch is intact and in its place.
    #[doc(hidden)]
    pub fn from_stored(extent: &Extent, stored: Bytes) -> Result<Window> {
        let whole = match extent.inflated_bytes {
            Some(len) => zstd::bulk::decompress(&stored, len)
                .map_err(SegmentError::Decompress)?
                .into(),
            None => stored,
        };
        if whole.len() < extent.batches.end {
            return Err(SegmentError::ShortObject);
        }
        let mut window = Window {
            bytes: whole.slice(extent.batches.clone()),
            held_bytes: whole.len(),
            start: extent.first_offset_min,
            ends: Vec::new(),
            has_transactions: false,
            aborts: Vec::new(),
        };
        let mut open = OpenTransactions::default();
        let (mut next, mut position) = (extent.first_offset_min, 0);
        while position < window.bytes.len() {
            let batch = next_batch(&window.bytes[position..], next..extent.end_max)?;
            let header = batch.header();
            if position == 0 {
                window.start = header.base_offset;
            }
            window.has_transactions |= header.attributes.is_transactional();
            window.aborts.extend(open.note(&batch));
            (next, position) = (header.next_offset(), position + header.size_bytes());
            window.ends.push((next, position as u32));
        }
        if extent.first_offset_max.is_some_and(|it| it < window.start) {
            return Err(SegmentError::OffsetIndex);
        }
        Ok(window)
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub fn memory_bytes(&self) -> usize {
        self.held_bytes
            + self.ends.capacity() * size_of::<(Offset, u32)>()
            + size_of_val(&*self.aborts)
    }

    pub fn offsets(&self) -> Range<Offset> {
        self.start..self.ends.last().map_or(self.start, |it| it.0)
    }

    pub fn has_transactions(&self) -> bool {
        self.has_transactions
    }

    /// The aborts that have both records and their marker in this window.
    #[doc(hidden)]
    pub fn aborts(&self) -> &[SeenAbort] {
        &self.aborts
    }

    /// Whole batches within these offsets, and their end. They begin with the first one that has records: librdkafka takes an answer
    /// without any for an error. `None` if the window has no such batch.
    pub fn read(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one_batch: bool,
    ) -> Option<(&[u8], Offset)> {
        let start_of = |at: usize| at.checked_sub(1).map_or(0, |it| self.ends[it].1 as usize);
        let first = self.ends.partition_point(|it| it.0 <= offsets.start);
        let has_records = |at: &usize| start_of(at + 1) - start_of(*at) > HEADER_BYTES;
        let first = (first..self.ends.len()).find(has_records)?;
        let from = start_of(first);
        let readable = &self.ends[first..];
        let readable = &readable[..readable.partition_point(|it| it.0 <= offsets.end)];
        let fitting = readable.partition_point(|it| it.1 as usize - from <= max_bytes);
        let taken = readable
            .iter()
            .take(fitting.max(min_one_batch.into()))
            .next_back();
        let (end, position) = taken.map_or((offsets.start, from), |it| (it.0, it.1 as usize));
        Some((&self.bytes[from..position], end))
    }
}

/// The first batch of the bytes, if it is intact and within these offsets. No checksum covers its base offset.
pub(crate) fn next_batch(bytes: &[u8], offsets: Range<Offset>) -> Result<BatchView<'_>> {
    let after = offsets.start;
    let damaged = |why| SegmentError::DamagedBatch { after, why };
    let batch = BatchView::first(bytes).map_err(damaged)?;
    batch.verify_checksum().map_err(damaged)?;
    let header = batch.header();
    let is_inside = offsets.contains(&header.base_offset)
        && (header.base_offset..offsets.end).contains(&header.last_offset());
    is_inside
        .then_some(batch)
        .ok_or(SegmentError::MisplacedBatch { after })
}
