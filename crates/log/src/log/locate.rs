//! Finds batches and records in a segment file. All functions here block.
//!
//! A search starts at a position from an index and reads batch headers through a small window. It reads a whole batch
//! only if it needs the records, or if a gap follows. If an index does not match its log, the search fails with
//! [`LocateError::Batch`] or [`LocateError::Order`]. The caller can then repeat it from the start of the segment.

use std::io;

use thiserror::Error;

use super::{BatchInfo, ColdRead, LeaderEpochs, TimeSearch};
#[doc(inline)]
pub use crate::base::ReadAt;
use crate::base::{LeaderEpoch, Offset, TimestampMs};
use crate::limits::LOG_BATCH_BYTES_MAX;
use crate::protocol::crc::crc32c_append;
use crate::protocol::records::{
    BatchFault, BatchHeader, BatchView, HEADER_BYTES, Record, RecordFault,
};

/// The size of the first read, and of the read after a jump: a little more than a header.
const WINDOW_MIN_BYTES: usize = 256;
/// The size of sequential reads.
const WINDOW_MAX_BYTES: usize = 64 << 10;

/// The errors of a search.
#[derive(Debug, Error)]
pub enum LocateError {
    /// The disk's error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The bytes at the position are not a batch.
    #[error("no batch at position {position}: {fault}")]
    Batch { position: u64, fault: BatchFault },
    /// The records of the batch at the position cannot be read.
    #[error("the records of the batch at position {position} cannot be read: {fault}")]
    Records { position: u64, fault: RecordFault },
    /// The offsets or the leader epoch of the batch at the position contradict the rest of the log.
    #[error("the batch at position {position} is out of order")]
    Order { position: u64 },
}

/// The part of a segment's file that holds batches and may be searched.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Extent {
    /// The start of the first batch.
    pub from: u64,
    /// The end of the last batch. The bytes after it are preallocated, or not readable yet.
    pub end: u64,
}

/// A batch in a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchAt {
    pub position: u64,
    pub header: BatchHeader,
}

impl BatchAt {
    /// The position of the next batch.
    pub fn end(&self) -> u64 {
        self.position
            .saturating_add(self.header.size_bytes() as u64)
    }

    /// True if it has no records. Its size shows that, because its record count is not verified.
    fn is_empty(&self) -> bool {
        self.header.size_bytes() == HEADER_BYTES
    }
}

/// The result of a cold read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ColdFound {
    /// A range of the file. It begins with a complete batch. The last batch may be incomplete, which consumers accept.
    Range {
        /// The position of the first batch.
        position: u64,
        len: u64,
    },
    /// The batch with the target is not readable yet, or is larger than the read allows.
    Nothing,
    /// The segment has no batch at or after the target. Continue in the next segment.
    NextSegment,
}

/// A record found by its timestamp.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordAt {
    pub offset: Offset,
    pub timestamp: TimestampMs,
    /// The epoch of the leader that appended its batch, if one is known.
    pub leader_epoch: Option<LeaderEpoch>,
}

/// Finds the range of a cold read, beginning at the batch at `from`, which comes from the index. If the index does not
/// match its log, the search starts again at the front of the segment. For consumers, which need no batches without records.
pub fn find_range(
    file: &impl ReadAt,
    from: u32,
    read: &ColdRead,
) -> Result<ColdFound, LocateError> {
    find_range_with(file, from, read, Reader::Consumer)
}

/// The same for followers. A batch without records still has a producer's sequence number, or the epoch that fences it. Fails if
/// `epochs` contradict the first batch.
#[doc(hidden)]
pub fn find_range_to_copy(
    file: &impl ReadAt,
    from: u32,
    read: &ColdRead,
    epochs: &LeaderEpochs,
) -> Result<ColdFound, LocateError> {
    find_range_with(file, from, read, Reader::Follower(epochs))
}

#[derive(Clone, Copy)]
enum Reader<'a> {
    Consumer,
    Follower(&'a LeaderEpochs),
}

fn find_range_with(
    file: &impl ReadAt,
    from: u32,
    read: &ColdRead,
    reader: Reader<'_>,
) -> Result<ColdFound, LocateError> {
    match find_range_from(file, from, read, reader) {
        Err(LocateError::Batch { .. } | LocateError::Order { .. }) if from > 0 => {
            find_range_from(file, 0, read, reader)
        }
        found => found,
    }
}

/// The first batch whose last offset is at least the target: the batch with the target, or the next one if compaction has
/// removed the target. Also returns the batch before it, if the scan has passed one.
///
/// A damaged header or index entry looks like a gap. So the batches on both sides of a gap must confirm it.
fn find_offset<R: ReadAt>(
    scan: &mut Scan<'_, R>,
    read: &ColdRead,
) -> Result<(Option<BatchAt>, Option<BatchHeader>), LocateError> {
    let disordered = |position| Err(LocateError::Order { position });
    let from = scan.position;
    // The last batch that was skipped, and the offset after the one before it.
    let (mut skipped, mut earlier_end) = (None::<BatchAt>, read.segment);
    let end_of = |batch: Option<BatchAt>| batch.map_or(read.segment, |it| it.header.next_offset());
    let found = loop {
        match scan.next()? {
            Some(batch) if batch.header.last_offset() < read.target => {
                earlier_end = end_of(skipped.replace(batch));
            }
            Some(batch) => break Some(batch),
            None => break scan.check_end().map(|()| None)?,
        }
    };
    if found.is_none_or(|it| it.header.base_offset > read.target) {
        match skipped {
            Some(it) if it.header.base_offset < earlier_end => return disordered(it.position),
            Some(it) => scan.verified(&it).map(|_| ())?,
            None if from > 0 => return disordered(from),
            None => {}
        }
    }
    if let Some(BatchAt { position, header }) = found
        && header.base_offset > end_of(skipped)
    {
        let end = (read.next_segment).or(read.is_end_exact.then_some(read.end_offset));
        let mut ends = scan.peek().map(|it| it.base_offset).into_iter().chain(end);
        if ends.any(|end| end < header.next_offset()) {
            return disordered(position);
        }
    }
    Ok((found, skipped.map(|it| it.header)))
}

fn find_range_from(
    file: &impl ReadAt,
    from: u32,
    read: &ColdRead,
    reader: Reader<'_>,
) -> Result<ColdFound, LocateError> {
    let extent = extent(from, read.end_position);
    let mut scan = Scan::new(file, extent);
    let (Some(mut first), before) = find_offset(&mut scan, read)? else {
        return Ok(ColdFound::NextSegment);
    };
    match reader {
        Reader::Follower(epochs) if epochs.contradict(&first.header, [before, scan.peek()]) => {
            let position = first.position;
            return Err(LocateError::Order { position });
        }
        Reader::Consumer if first.is_empty() => match next_with_records(&mut scan, read)? {
            Some(next) => first = next,
            None if read.next_segment.is_some() => return Ok(ColdFound::NextSegment),
            None => {}
        },
        _ => {}
    }
    let (whole, max_bytes) = (first.end() - first.position, u64::from(read.max_bytes));
    let is_readable = first.header.next_offset() <= read.end_offset;
    // A damaged last offset would keep the reader waiting for ever.
    if !is_readable && first.header.base_offset < read.end_offset {
        scan.verified(&first)?;
    }
    // A consumer cannot continue with only a part of one batch (KIP-74).
    if !is_readable || (max_bytes < whole && !read.min_one_batch) {
        return Ok(ColdFound::Nothing);
    }
    let end = first.position + max_bytes.max(whole).min(extent.end - first.position);
    let end = match read.is_end_exact {
        true => end,
        false => end_below(
            file,
            Extent {
                from: first.end(),
                end,
            },
            read.end_offset,
        )?,
    };
    Ok(ColdFound::Range {
        position: first.position,
        len: end - first.position,
    })
}

/// The next readable batch with records. Compaction leaves batches without any. librdkafka takes some answers with nothing
/// else for an error, so such a batch is only sent if nothing follows.
fn next_with_records<R: ReadAt>(
    scan: &mut Scan<'_, R>,
    read: &ColdRead,
) -> Result<Option<BatchAt>, LocateError> {
    while let Some(batch) = scan.next()? {
        if batch.header.next_offset() > read.end_offset {
            return match read.next_segment {
                Some(_) => Err(LocateError::Order {
                    position: batch.position,
                }),
                None => Ok(None),
            };
        }
        if !batch.is_empty() {
            return Ok(Some(batch));
        }
    }
    scan.check_end().map(|()| None)
}

/// The end of the last complete batch in the extent that is wholly below an offset.
fn end_below(file: &impl ReadAt, extent: Extent, offset: Offset) -> Result<u64, LocateError> {
    let mut scan = Scan::new(file, extent);
    let mut end = extent.from;
    while let Some(batch) = scan.next()?
        && batch.header.next_offset() <= offset
    {
        end = batch.end();
    }
    Ok(end)
}

/// The offset after the last complete batch in a range, which begins with a batch.
pub fn end_offset(file: &impl ReadAt, range: Extent) -> Result<Offset, LocateError> {
    let (mut scan, mut end) = (Scan::new(file, range), Offset::ZERO);
    while let Some(batch) = scan.next()? {
        end = batch.header.next_offset();
    }
    Ok(end)
}

/// Finds the record for a timestamp, beginning at the batch at `from`, which comes from the segment's indexes (Kafka's
/// `FileRecords.searchForTimestamp`; for the largest timestamp of the log, KIP-734).
///
/// Producers write the maximum timestamp of a compressed batch, and it may be wrong. So after the first batch that
/// should have such a record, the search reads and decompresses batches until they reach `bytes_max`. If that is not
/// enough, or if records cannot be read, the answer is that batch's first offset. The wanted record is never before it.
pub fn find_record_at(
    file: &impl ReadAt,
    from: u32,
    search: &TimeSearch,
    bytes_max: usize,
) -> Result<Option<RecordAt>, LocateError> {
    find_timestamp(
        file,
        extent(from, search.end_position),
        search.timestamp,
        search.from_offset,
        bytes_max,
    )
}

fn extent(from: u32, end: u32) -> Extent {
    Extent {
        from: u64::from(from),
        end: u64::from(end),
    }
}

/// The first record at or after `start` whose timestamp is at least `target`.
fn find_timestamp(
    file: &impl ReadAt,
    extent: Extent,
    target: TimestampMs,
    start: Offset,
    bytes_max: usize,
) -> Result<Option<RecordAt>, LocateError> {
    let mut scan = Scan::new(file, extent);
    let (mut promised, mut left) = (None, bytes_max);
    while let Some(batch) = scan.next()? {
        let latest = batch.header.latest_timestamp();
        let lacks_maximum = latest != batch.header.max_timestamp;
        if (latest >= target || lacks_maximum) && batch.header.last_offset() >= start {
            promised.get_or_insert_with(|| promised_by(&batch.header, start));
            let wanted = |found: &RecordAt| found.timestamp >= target && found.offset >= start;
            match scan.first_record(&batch, &mut left, wanted) {
                Ok(None) => {}
                Err(LocateError::Records { .. }) => return Ok(promised),
                found => return found,
            }
        }
        if promised.is_some() {
            left = left.saturating_sub(batch.header.size_bytes());
            if left == 0 {
                return Ok(promised);
            }
        }
    }
    Ok(None)
}

/// The record with a batch's maximum timestamp, according to the batch header.
fn promised_by(header: &BatchHeader, start: Offset) -> RecordAt {
    RecordAt {
        offset: header.base_offset.max(start),
        timestamp: header.latest_timestamp(),
        leader_epoch: known(header.leader_epoch),
    }
}

/// The batches of an extent, by their headers.
pub struct Scan<'f, R: ?Sized> {
    window: Window<'f, R>,
    position: u64,
}

impl<'f, R: ReadAt + ?Sized> Scan<'f, R> {
    /// Begins at the start of the extent.
    pub fn new(file: &'f R, extent: Extent) -> Scan<'f, R> {
        Scan {
            window: Window::new(file, extent.end),
            position: extent.from,
        }
    }

    /// The next complete batch in the extent.
    #[allow(clippy::should_implement_trait)] // Not an iterator, because it reads the file and can fail.
    pub fn next(&mut self) -> Result<Option<BatchAt>, LocateError> {
        let position = self.position;
        let head = self.window.read(position, HEADER_BYTES)?;
        let header = match BatchHeader::parse(head) {
            Ok(header) => header,
            Err(BatchFault::Truncated { .. }) => return Ok(None),
            Err(fault) => return Err(LocateError::Batch { position, fault }),
        };
        let batch = BatchAt { position, header };
        if batch.end() > self.window.end {
            return Ok(None);
        }
        self.position = batch.end();
        Ok(Some(batch))
    }

    /// The next batch with its records, after a check of its checksum. None at the end of the extent.
    pub fn next_whole(&mut self) -> Result<Option<BatchView<'_>>, LocateError> {
        let Some(batch) = self.next()? else {
            return self.check_end().map(|()| None);
        };
        self.verified(&batch).map(Some)
    }

    /// The header of the next batch, if that is complete and has its checksum. It needs little memory for any batch.
    pub(super) fn next_checked(&mut self) -> Option<BatchHeader> {
        let batch = self.next().ok()??;
        let is_intact = self.window.has_checksum(&batch).ok()?;
        is_intact.then_some(batch.header)
    }

    /// The facts about a batch by its records. `None` if its header is plausible, if it has no records, or if it is damaged.
    #[doc(hidden)]
    pub fn open_implausible(&mut self, batch: &BatchAt) -> Option<BatchInfo> {
        if batch.header.is_plausible() || batch.header.record_count == 0 {
            return None;
        }
        Some(BatchInfo::from(&self.verified(batch).ok()?))
    }

    fn whole(&mut self, batch: &BatchAt) -> Result<BatchView<'_>, LocateError> {
        let fault = |fault| LocateError::Batch {
            position: batch.position,
            fault,
        };
        if !self.window.trusts_length(batch)? {
            return Err(fault(BatchFault::Length(batch.header.batch_length)));
        }
        let size = batch.header.size_bytes();
        BatchView::first(self.window.read(batch.position, size)?).map_err(fault)
    }

    /// The header of the next batch, if it can be read. The scan stays where it is.
    pub(super) fn peek(&mut self) -> Option<BatchHeader> {
        BatchHeader::parse(self.window.read(self.position, HEADER_BYTES).ok()?).ok()
    }

    /// The batch with its records, after a check of its checksum.
    fn verified(&mut self, batch: &BatchAt) -> Result<BatchView<'_>, LocateError> {
        let position = batch.position;
        let view = self.whole(batch)?;
        let fault = |fault| LocateError::Batch { position, fault };
        view.verify_checksum().map_err(fault)?;
        Ok(view)
    }

    /// Fails if the extent ends inside a batch. Then the batch's length is damaged, so the batches after it cannot be
    /// found. Continuing in the next segment would skip them.
    fn check_end(&mut self) -> Result<(), LocateError> {
        let position = self.position;
        let have = self.window.end.saturating_sub(position);
        if have == 0 {
            return Ok(());
        }
        let header = BatchHeader::parse(self.window.read(position, HEADER_BYTES)?);
        let need = header.map_or(HEADER_BYTES, |header| header.size_bytes()) as u64;
        let fault = BatchFault::Truncated { need, have };
        Err(LocateError::Batch { position, fault })
    }

    /// The first record of a batch for which `is_wanted` is true. Reads the whole batch, and subtracts the decompressed
    /// bytes from `left`.
    fn first_record(
        &mut self,
        batch: &BatchAt,
        left: &mut usize,
        wanted: impl Fn(&RecordAt) -> bool,
    ) -> Result<Option<RecordAt>, LocateError> {
        let position = batch.position;
        let unreadable = |fault| LocateError::Records { position, fault };
        let view = self.whole(batch)?;
        let inflated = view
            .inflate_stored()
            .map_err(|fault| unreadable(fault.into()))?;
        *left = left.saturating_sub(inflated.len());
        for record in view.records(&inflated) {
            let found = record_at(&view, &record.map_err(unreadable)?);
            if wanted(&found) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }
}

fn record_at(view: &BatchView<'_>, record: &Record<'_>) -> RecordAt {
    RecordAt {
        offset: view.offset_of(record),
        timestamp: view.timestamp_of(record),
        leader_epoch: known(view.header().leader_epoch),
    }
}

fn known(epoch: LeaderEpoch) -> Option<LeaderEpoch> {
    (epoch.0 >= 0).then_some(epoch)
}

/// A buffer that moves over a file, so that several small reads cost one read of the file.
pub(super) struct Window<'f, R: ?Sized> {
    file: &'f R,
    pub(super) end: u64,
    start: u64,
    buf: Vec<u8>,
    next_bytes: usize,
}

impl<'f, R: ReadAt + ?Sized> Window<'f, R> {
    /// A window over the file's first `end` bytes.
    pub(super) fn new(file: &'f R, end: u64) -> Window<'f, R> {
        Window {
            file,
            end,
            start: 0,
            buf: Vec::new(),
            next_bytes: WINDOW_MIN_BYTES / 2,
        }
    }

    /// The first position at or after `position` with data, or `None` if the rest of the window has no data.
    pub(super) fn next_data(&self, position: u64) -> io::Result<Option<u64>> {
        if position >= self.end {
            return Ok(None);
        }
        self.file.next_data(position)
    }

    /// True if the whole batch may be read into memory. A damaged length must not cause a large allocation. But Kafka stores
    /// larger batches than Ringlog accepts, so the checksum decides, which is computed in pieces.
    pub(super) fn trusts_length(&mut self, batch: &BatchAt) -> io::Result<bool> {
        Ok(batch.header.size_bytes() <= LOG_BATCH_BYTES_MAX || self.has_checksum(batch)?)
    }

    /// Reads a batch in pieces that fit the processor's cache. It begins with the bytes that the window has already.
    fn has_checksum(&mut self, batch: &BatchAt) -> io::Result<bool> {
        let mut checksum = batch.header.checksum(&[]);
        let mut at = batch.position + HEADER_BYTES as u64;
        while at < batch.end() {
            let len = match (self.start + self.buf.len() as u64).saturating_sub(at) {
                0 => WINDOW_MAX_BYTES as u64,
                held => held.min(WINDOW_MAX_BYTES as u64),
            };
            let piece = self.read(at, len.min(batch.end() - at) as usize)?;
            if piece.is_empty() {
                return Ok(false);
            }
            checksum = crc32c_append(checksum, piece);
            at += piece.len() as u64;
        }
        Ok(checksum == batch.header.crc)
    }

    /// Reads `len` bytes at `position`, or fewer at the end of the file or the window.
    pub(super) fn read(&mut self, position: u64, len: usize) -> io::Result<&[u8]> {
        let there = usize::try_from(self.end.saturating_sub(position)).unwrap_or(usize::MAX);
        let len = len.min(there);
        if self.held(position, len).is_none() {
            // Reading ahead helps with small batches, but not after a jump over a large one.
            let skipped = position.checked_sub(self.start);
            let follows = skipped.is_some_and(|skipped| skipped <= 2 * self.buf.len() as u64);
            self.next_bytes = if follows {
                (2 * self.next_bytes).min(WINDOW_MAX_BYTES)
            } else {
                WINDOW_MIN_BYTES
            };
            self.fill(position, len.max(self.next_bytes).min(there))?;
        }
        let from = usize::try_from(position - self.start).unwrap_or(usize::MAX);
        let held = self.buf.get(from..).unwrap_or_default();
        Ok(held.get(..len).unwrap_or(held))
    }

    fn held(&self, position: u64, len: usize) -> Option<&[u8]> {
        let from = usize::try_from(position.checked_sub(self.start)?).ok()?;
        self.buf.get(from..from.checked_add(len)?)
    }

    fn fill(&mut self, position: u64, len: usize) -> io::Result<()> {
        self.start = position;
        self.buf.resize(len, 0);
        let mut done = 0;
        while let Some(room) = self.buf.get_mut(done..).filter(|room| !room.is_empty()) {
            match self.file.read_at(room, position + done as u64) {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    self.buf.clear();
                    return Err(error);
                }
            }
        }
        self.buf.truncate(done);
        Ok(())
    }
}

#[cfg(test)]
mod tests;
