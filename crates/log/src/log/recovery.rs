//! Finds the end of the valid batches in a segment after a crash.
//!
//! The driver passes in the part of the segment that is known to be valid, which is mostly empty. Recovery checks each
//! batch after it, until one is invalid. Zeros at that point are preallocated space. Other bytes are an incomplete
//! write or damage. The [`Cut`] says how many bytes to remove, and whether intact batches seem to follow.

use std::io;
use std::ops::Range;

use thiserror::Error;

use super::locate::{BatchAt, Extent, ReadAt, Scan, Window};
use super::{ActiveSegment, BatchInfo, LogConfig};
use crate::base::{Offset, TimestampMs};
use crate::limits::{PAGE_BYTES, RECOVERY_LOOKAHEAD_BYTES, RECOVERY_LOOKAHEAD_BYTES_MIN};
use crate::protocol::records::{BatchFault, BatchHeader, BatchView, HEADER_BYTES};

/// The result of recovering a segment.
#[derive(Debug)]
pub struct Recovered {
    /// The segment with all its valid batches and their indexes: its size is the end of the last one.
    pub segment: ActiveSegment,
    /// The next offset of the log.
    pub next_offset: Offset,
    /// The batches that were checked.
    pub batches: u64,
    /// The part to cut off, or `None` if only zeros follow.
    pub cut: Option<Cut>,
}

/// Bytes that are neither a valid batch nor zeros.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cut {
    /// The position of the first byte.
    pub position: u64,
    /// Their number, up to the last byte that is not zero.
    pub bytes: u64,
    /// The reason why no valid batch begins here.
    pub reason: CutReason,
    /// True if valid batches with later offsets follow. A crash only removes the end of a log. So the disk is probably
    /// damaged, and acknowledged data may be lost.
    pub valid_after: bool,
}

/// The reasons why bytes are not the next batch of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum CutReason {
    /// The bytes are not a batch, or an incomplete one.
    #[error(transparent)]
    Fault(#[from] BatchFault),
    /// A batch with offsets that do not follow the last ones.
    #[error("the batch begins at offset {found}, but {expected} or more was expected")]
    Offset {
        /// The smallest valid offset.
        expected: Offset,
        /// The batch's base offset.
        found: Offset,
    },
    /// A batch whose last offset is before its first, or too far from the segment's base offset.
    #[error("the batch's last offset {0} is out of the segment's range")]
    LastOffset(Offset),
    /// A batch that ends after the largest position of a segment.
    #[error("the segment exceeds the largest possible size")]
    SegmentEnd,
    /// Zeros instead of a batch, followed by other bytes.
    #[error("zeros, followed by other bytes")]
    Hole,
}

/// The smallest piece of a write that a disk keeps or loses as a whole.
const SECTOR_BYTES: usize = 512;

/// The maximum number of bytes of an incomplete batch that are searched for a lost sector.
const TORN_BATCH_BYTES_MAX: usize = 32 << 20;

impl Cut {
    /// True if a crash explains the cut. That is so if no intact batch follows. It is also so if a sector of the
    /// incomplete batch still has the zeros of the reserved space, because the disk stored only parts of the write.
    pub fn is_torn(&self, file: &impl ReadAt) -> io::Result<bool> {
        let is_sound = match self.reason {
            CutReason::Hole => return Ok(true),
            CutReason::Fault(_) | CutReason::SegmentEnd => self.valid_after,
            CutReason::Offset { .. } | CutReason::LastOffset(_) => true,
        };
        Ok(!is_sound || lacks_sector(file, self.position)?)
    }
}

/// True if any sector of the batch at this position has only zeros. The batch header gives the size.
fn lacks_sector(file: &impl ReadAt, position: u64) -> io::Result<bool> {
    let mut head = [0; HEADER_BYTES];
    let read = file.read_at(&mut head, position)?;
    let header = BatchHeader::parse(&head[..read]);
    let size = header.map_or(HEADER_BYTES, |header| header.size_bytes());
    // The first sector also contains the end of the previous batch, which an earlier write has stored.
    let in_first = SECTOR_BYTES - (position % SECTOR_BYTES as u64) as usize;
    let in_others = size.min(TORN_BATCH_BYTES_MAX).saturating_sub(in_first);
    let mut bytes = vec![0; in_first + in_others.next_multiple_of(SECTOR_BYTES)];
    let read = file.read_at(&mut bytes, position)?;
    let (first, others) = bytes[..read].split_at(in_first.min(read));
    let is_lost = |sector: &[u8]| sector.iter().all(|byte| *byte == 0);
    Ok(is_lost(first) || others.chunks(SECTOR_BYTES).any(is_lost))
}

/// Positions within a segment are 32 bits wide.
const SEGMENT_BYTES_MAX: u64 = u32::MAX as u64;

/// Checks the batches in a file of `file_bytes` after the known part in `segment`. The first must have an offset of
/// `expected` or more. Calls `on_batch` for each valid batch with its position. `modified` is the time of the file's
/// last change.
///
/// # Errors
///
/// Read errors only. Invalid contents are not an error.
pub fn recover(
    file: &impl ReadAt,
    file_bytes: u64,
    mut segment: ActiveSegment,
    expected: Offset,
    config: &LogConfig,
    modified: TimestampMs,
    mut on_batch: impl FnMut(u32, &BatchView<'_>),
) -> io::Result<Recovered> {
    let mut window = Window::new(file, file_bytes);
    let base_offset = segment.segment.base_offset;
    let (mut next_offset, mut batches) = (expected.max(base_offset), 0);
    let stopped_by = loop {
        let position = segment.segment.size_bytes;
        let batch = match next_batch(&mut window, position, next_offset, base_offset)? {
            Ok(batch) => batch,
            Err(stop) => break stop,
        };
        let header = batch.header();
        segment.push(
            config,
            modified,
            &BatchInfo::from(&batch),
            header.last_offset(),
        );
        on_batch(position, &batch);
        next_offset = header.next_offset();
        batches += 1;
    };
    let end = u64::from(segment.segment.size_bytes);
    let cut = find_cut(&mut window, end, next_offset, stopped_by)?;
    Ok(Recovered {
        segment,
        next_offset,
        batches,
        cut,
    })
}

/// Returns the batch at `position`, or the reason why no valid batch begins there.
fn next_batch<'w, R: ReadAt + ?Sized>(
    window: &'w mut Window<'_, R>,
    position: u32,
    expected: Offset,
    segment_base: Offset,
) -> io::Result<Result<BatchView<'w>, CutReason>> {
    let position = u64::from(position);
    let head = window.read(position, HEADER_BYTES)?;
    if head.iter().all(|byte| *byte == 0) {
        return Ok(Err(CutReason::Hole));
    }
    let header = match BatchHeader::parse(head) {
        Ok(header) => header,
        Err(fault) => return Ok(Err(fault.into())),
    };
    let size = header.size_bytes();
    if !window.trusts_length(&BatchAt { position, header })? {
        return Ok(Err(BatchFault::Length(header.batch_length).into()));
    }
    if position + size as u64 > SEGMENT_BYTES_MAX {
        return Ok(Err(CutReason::SegmentEnd));
    }
    let there = window.end.saturating_sub(position);
    if size as u64 > there {
        let need = size as u64;
        return Ok(Err(BatchFault::Truncated { need, have: there }.into()));
    }
    let batch = BatchView::first(window.read(position, size)?);
    // Wrong offsets count as damage only in an intact batch: a power cut can leave garbage in a part of the header.
    Ok(batch
        .and_then(|batch| batch.verify_checksum().map(|()| batch))
        .map_err(CutReason::from)
        .and_then(|batch| check_offsets(&header, expected, segment_base).map(|()| batch)))
}

fn check_offsets(
    header: &BatchHeader,
    expected: Offset,
    segment_base: Offset,
) -> Result<(), CutReason> {
    if header.base_offset < expected {
        return Err(CutReason::Offset {
            expected,
            found: header.base_offset,
        });
    }
    let last = header.last_offset();
    let reach = segment_base.0.saturating_add(i64::from(i32::MAX));
    if header.last_offset_delta < 0 || last.0 > reach {
        return Err(CutReason::LastOffset(last));
    }
    Ok(())
}

/// Distinguishes preallocated space from an incomplete write and from damage, by the bytes up to the end of the file.
/// It must check all bytes: leftovers after zeros would reappear once the log has grown that far.
fn find_cut<R: ReadAt + ?Sized>(
    window: &mut Window<'_, R>,
    position: u64,
    next_offset: Offset,
    reason: CutReason,
) -> io::Result<Option<Cut>> {
    // Mostly only reserved space follows, which the file system knows without a read.
    let in_page = window.read(position, (PAGE_BYTES - position % PAGE_BYTES) as usize)?;
    let (is_blank, next_page) = (
        in_page.iter().all(|it| *it == 0),
        position + in_page.len() as u64,
    );
    if is_blank && window.next_data(next_page)?.is_none() {
        return Ok(None);
    }
    let mut found: Option<Cut> = None;
    let mut at = position;
    loop {
        let len = lookahead(window, at)?;
        let ahead = window.read(at, len)?;
        let looked_at = at + ahead.len() as u64;
        if let Some(last) = last_filled(ahead) {
            let cut = found.get_or_insert(Cut {
                position,
                bytes: 0,
                reason,
                valid_after: false,
            });
            cut.bytes = at - position + last as u64 + 1;
            // No valid batch begins at the position itself, or in the zeros at the end.
            let from = usize::from(at == position);
            cut.valid_after = cut.valid_after || holds_batch(window, at, from..last, next_offset)?;
        }
        match window.next_data(looked_at)? {
            Some(next) if next > at => at = next,
            _ => return Ok(found),
        }
    }
}

/// The bytes to read at this position. A power cut may leave a part of a batch in thousands of partitions, and reading the reserved
/// space behind each would take most of the start.
///
/// They end with a page. Otherwise the rest of that page would be in the page cache and count as data, and so on up to the end of the file.
fn lookahead<R: ReadAt + ?Sized>(window: &Window<'_, R>, at: u64) -> io::Result<usize> {
    let in_page = (at % PAGE_BYTES) as usize;
    let mut bytes = RECOVERY_LOOKAHEAD_BYTES_MIN;
    while bytes < RECOVERY_LOOKAHEAD_BYTES
        && window.next_data(at + (bytes - in_page) as u64)?.is_some()
    {
        bytes *= 2;
    }
    Ok(bytes - in_page)
}

/// The position of the last byte that is not zero.
fn last_filled(bytes: &[u8]) -> Option<usize> {
    // Without an early exit, the compiler checks many bytes at a time.
    let is_filled = |sector: &[u8]| sector.iter().fold(0, |all, it| all | it) != 0;
    let sectors = bytes.chunks(SECTOR_BYTES).rposition(is_filled)? + 1;
    let filled = &bytes[..bytes.len().min(sectors * SECTOR_BYTES)];
    filled.iter().rposition(|byte| *byte != 0)
}

/// True if a valid batch with later offsets begins at one of the `positions` after `start`. It compares the fixed parts of a header
/// first, so that few positions need a checksum. Records may contain bytes that look like headers, so the number of bytes to
/// checksum is bounded.
fn holds_batch<R: ReadAt + ?Sized>(
    window: &mut Window<'_, R>,
    start: u64,
    positions: Range<usize>,
    next_offset: Offset,
) -> io::Result<bool> {
    // A batch may end beyond these positions, also with zeros that a sparse copy has turned into a hole.
    let rest = usize::try_from(window.end - start).unwrap_or(usize::MAX);
    let mut budget = rest.min(RECOVERY_LOOKAHEAD_BYTES) * 8;
    let ahead = window.read(start, positions.end + HEADER_BYTES)?;
    let candidates = positions.filter_map(|at| {
        let header = BatchHeader::parse(ahead.get(at..)?).ok()?;
        let plausible = header.base_offset > next_offset
            && header.last_offset_delta >= 0
            && header.attributes.0 & !0x7f == 0
            && header.record_count >= 0
            && header.size_bytes() <= RECOVERY_LOOKAHEAD_BYTES.min(rest - at);
        plausible.then_some((at, header.size_bytes()))
    });
    let is_affordable = |(_, size): &(usize, usize)| {
        let within = budget >= *size;
        budget = budget.saturating_sub(*size);
        within
    };
    let candidates: Vec<_> = candidates.take_while(is_affordable).collect();
    for (at, size) in candidates {
        let batch = BatchView::first(window.read(start + at as u64, size)?);
        if batch.is_ok_and(|it| it.verify_checksum().is_ok()) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Fuzz entry: from arbitrary bytes, recovery keeps the complete and valid batches at the beginning. All readers find
/// the same batches there, and a second recovery changes nothing.
pub fn fuzz_recovery(bytes: &[u8]) {
    let mut told = Vec::new();
    let first = recover_memory(bytes, |position, batch| {
        told.push((u64::from(position), *batch.header()));
    });
    let end = first.segment.segment.size_bytes;
    let kept = bytes.get(..end as usize);
    let kept = kept.expect("no more is kept than there was");
    assert_eq!(told.len() as u64, first.batches);

    let extent = Extent {
        from: 0,
        end: u64::from(end),
    };
    let mut scan = Scan::new(kept, extent);
    let mut next_offset = Offset::ZERO;
    for (position, header) in told {
        let batch = scan.next().expect("what was kept is valid");
        assert_eq!(batch, Some(BatchAt { position, header }));
        assert!(header.base_offset >= next_offset && header.last_offset() >= header.base_offset);
        next_offset = header.next_offset();
    }
    assert_eq!(next_offset, first.next_offset);
    let again = recover_memory(kept, |_, _| {});
    assert_eq!((again.segment, again.cut), (first.segment, None));
}

fn recover_memory(bytes: &[u8], on_batch: impl FnMut(u32, &BatchView<'_>)) -> Recovered {
    let config = LogConfig {
        index_interval_bytes: 64,
        ..LogConfig::default()
    };
    let modified = TimestampMs(0);
    let segment = ActiveSegment::empty(Offset::ZERO, modified);
    let len = bytes.len() as u64;
    let recovered = recover(
        &bytes,
        len,
        segment,
        Offset::ZERO,
        &config,
        modified,
        on_batch,
    );
    recovered.expect("memory reads without errors")
}

#[cfg(test)]
mod tests;
