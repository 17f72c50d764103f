//! The index files of a segment, in the formats of Kafka's `OffsetIndex` and `TimeIndex`.
//!
//! The active segment keeps its newest entries in memory ([`SparseIndex`]). All others stay in the files, where blocking
//! reads search them.

use std::io;

use thiserror::Error;

use super::files::FileKind;
use super::locate::ReadAt;
use super::sparse_index::EntryCounts;
use super::transactions::{AbortedTxn, encode_aborted};
use super::{OFFSET_ENTRY_BYTES, OffsetEntry, SparseIndex, TIME_ENTRY_BYTES, TimeEntry};
use crate::base::{Offset, TimestampMs};

const OFFSET_ENTRY: usize = OFFSET_ENTRY_BYTES as usize;
const TIME_ENTRY: usize = TIME_ENTRY_BYTES as usize;

/// The errors of an index file. It can be rebuilt from the log.
#[derive(Debug, Error)]
pub enum IndexError {
    /// The disk's error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file's length is not a multiple of the entry size.
    #[error("the index has {0} bytes, which is not a multiple of its entry size")]
    Length(u64),
    /// Entries that are out of order or point outside the segment.
    #[error("entry {0} of the index is out of order or out of bounds")]
    Entry(u64),
}

/// The index files of a closed segment, with their contents. Only a segment with aborted transactions has a `.txnindex`.
pub fn index_files(index: &SparseIndex, aborted: &[AbortedTxn]) -> Vec<(FileKind, Vec<u8>)> {
    debug_assert!(index.is_complete());
    let mut files = vec![
        (FileKind::Index, encode_offsets(index.offset_entries())),
        (FileKind::TimeIndex, encode_times(index.time_entries())),
    ];
    if !aborted.is_empty() {
        files.push((FileKind::TxnIndex, encode_aborted(aborted)));
    }
    files
}

/// Encoded entries, with their place in an index file.
#[doc(hidden)]
#[derive(Debug)]
pub struct IndexPart {
    pub kind: FileKind,
    pub position: u64,
    pub bytes: Vec<u8>,
    pub entry_bytes: usize,
}

/// The entries in memory, as the ends of the `.index` and the `.timeindex`.
#[doc(hidden)]
pub fn parts_in_memory(index: &SparseIndex) -> [IndexPart; 2] {
    let part = |kind, evicted: u32, entry_bytes: usize, bytes| IndexPart {
        kind,
        position: u64::from(evicted) * entry_bytes as u64,
        bytes,
        entry_bytes,
    };
    let offsets = encode_offsets(index.offset_entries());
    let times = encode_times(index.time_entries());
    [
        part(
            FileKind::Index,
            index.evicted.offsets,
            OFFSET_ENTRY,
            offsets,
        ),
        part(FileKind::TimeIndex, index.evicted.times, TIME_ENTRY, times),
    ]
}

/// The contents of an `.index` file.
pub fn encode_offsets(entries: &[OffsetEntry]) -> Vec<u8> {
    let fields = |entry: &OffsetEntry| [entry.relative_offset, entry.position];
    let bytes = entries.iter().flat_map(fields).map(u32::to_be_bytes);
    bytes.flatten().collect()
}

/// The contents of a `.timeindex` file.
pub(super) fn encode_times(entries: &[TimeEntry]) -> Vec<u8> {
    let mut out = Vec::with_capacity(entries.len() * TIME_ENTRY);
    for entry in entries {
        out.extend_from_slice(&entry.timestamp.0.to_be_bytes());
        out.extend_from_slice(&entry.relative_offset.to_be_bytes());
    }
    out
}

/// Loads the indexes of the active segment from their files. The log has `log_bytes` bytes and ends before
/// `next_offset`.
pub fn load(
    index: &[u8],
    timeindex: &[u8],
    base_offset: Offset,
    log_bytes: u32,
    next_offset: Offset,
) -> Result<SparseIndex, IndexError> {
    OffsetIndexFile::new(index, index.len() as u64, base_offset)?.check(log_bytes, next_offset)?;
    TimeIndexFile::new(timeindex, timeindex.len() as u64, base_offset)?.check(next_offset)?;
    let (entries, _) = index.as_chunks();
    let offsets: Vec<_> = entries.iter().map(decode_offset).collect();
    let (entries, _) = timeindex.as_chunks();
    let times = entries.iter().map(decode_time).collect();
    let indexed = offsets.last().map_or(0, |entry| entry.position);
    let bytes_since_entry = log_bytes.saturating_sub(indexed);
    Ok(SparseIndex::from_entries(offsets, times, bytes_since_entry))
}

/// Loads only the last entries of the active segment's indexes. The caller has checked them.
#[doc(hidden)]
pub fn load_ends<R: ReadAt>(
    offsets: &OffsetIndexFile<R>,
    times: &TimeIndexFile<R>,
    log_bytes: u32,
) -> Result<SparseIndex, IndexError> {
    let last = |entries: u64| {
        u32::try_from(entries.wrapping_sub(1)).map_err(|_| IndexError::Entry(entries))
    };
    let evicted = EntryCounts {
        offsets: last(offsets.entries)?,
        times: last(times.entries)?,
    };
    let offset = offsets.entry(evicted.offsets.into())?;
    let time = times.entry(evicted.times.into())?;
    let bytes_since_entry = log_bytes.saturating_sub(offset.position);
    let mut index = SparseIndex::from_entries(vec![offset], vec![time], bytes_since_entry);
    index.evicted = evicted;
    Ok(index)
}

#[derive(Clone, Copy, Debug)]
pub struct OffsetIndexFile<R> {
    file: R,
    entries: u64,
    base_offset: Offset,
}

impl<R: ReadAt> OffsetIndexFile<R> {
    /// The index of `len` bytes of the segment that begins at `base_offset`.
    pub fn new(file: R, len: u64, base_offset: Offset) -> Result<Self, IndexError> {
        let entries = entries(len, OFFSET_ENTRY)?;
        Ok(OffsetIndexFile {
            file,
            entries,
            base_offset,
        })
    }

    pub fn entries(&self) -> u64 {
        self.entries
    }

    /// The position from which to search for an offset. It is never after the batch with that offset, or after the next
    /// batch if the offset is missing. It is only as reliable as the file.
    pub fn position_before(&self, target: Offset) -> Result<u32, IndexError> {
        let relative = target.0.saturating_sub(self.base_offset.0);
        let not_above = |entry: OffsetEntry| i64::from(entry.relative_offset) <= relative;
        let floor = floor(self.entries, |at| self.entry(at).map(not_above))?;
        floor.map_or(Ok(0), |at| Ok(self.entry(at)?.position))
    }

    pub fn entry(&self, at: u64) -> Result<OffsetEntry, IndexError> {
        Ok(decode_offset(&read_entry(&self.file, at)?))
    }

    /// Reads and checks all entries. Offsets and positions must increase, and must be inside the log.
    pub fn check(&self, log_bytes: u32, next_offset: Offset) -> Result<(), IndexError> {
        let mut last: Option<OffsetEntry> = None;
        for at in 0..self.entries {
            let entry = self.entry(at)?;
            let grows = last.is_none_or(|last| {
                entry.relative_offset > last.relative_offset && entry.position > last.position
            });
            let offset = absolute(self.base_offset, entry.relative_offset);
            if !grows || entry.position >= log_bytes || offset >= next_offset {
                return Err(IndexError::Entry(at));
            }
            last = Some(entry);
        }
        Ok(())
    }
}

/// A `.timeindex` file.
#[derive(Clone, Copy, Debug)]
pub struct TimeIndexFile<R> {
    file: R,
    entries: u64,
    base_offset: Offset,
}

impl<R: ReadAt> TimeIndexFile<R> {
    /// The index of `len` bytes of the segment that begins at `base_offset`.
    pub fn new(file: R, len: u64, base_offset: Offset) -> Result<Self, IndexError> {
        let entries = entries(len, TIME_ENTRY)?;
        Ok(TimeIndexFile {
            file,
            entries,
            base_offset,
        })
    }

    pub fn entries(&self) -> u64 {
        self.entries
    }

    /// The offset below which no record has a timestamp of `target` or later, as far as the index knows.
    pub fn offset_before(&self, target: TimestampMs) -> Result<Offset, IndexError> {
        let not_above = |entry: TimeEntry| entry.timestamp <= target;
        let floor = floor(self.entries, |at| self.entry(at).map(not_above))?;
        let Some(at) = floor else {
            return Ok(self.base_offset);
        };
        // A damaged entry would skip records, and no batch would contradict it. So its neighbors must agree with it.
        let found = self.entry(at)?;
        let follows_previous = at == 0 || self.entry(at - 1)?.timestamp < found.timestamp;
        let precedes_next =
            at + 1 == self.entries || found.relative_offset <= self.entry(at + 1)?.relative_offset;
        let relative = if follows_previous && precedes_next {
            found.relative_offset
        } else {
            0
        };
        Ok(absolute(self.base_offset, relative))
    }

    /// The segment's largest timestamp and the last offset of the batch that has it: the last entry of a sealed index.
    /// `None` if no record has a timestamp.
    pub fn largest(&self) -> Result<Option<(TimestampMs, Offset)>, IndexError> {
        let Some(at) = self.entries.checked_sub(1) else {
            return Ok(None);
        };
        let last = self.entry(at)?;
        let offset = absolute(self.base_offset, last.relative_offset);
        Ok(Some((last.timestamp, offset)))
    }

    pub fn entry(&self, at: u64) -> Result<TimeEntry, IndexError> {
        Ok(decode_time(&read_entry(&self.file, at)?))
    }

    /// Reads and checks all entries. Timestamps must increase, offsets must not decrease, and both must be inside the
    /// log.
    pub fn check(&self, next_offset: Offset) -> Result<(), IndexError> {
        let mut last: Option<TimeEntry> = None;
        for at in 0..self.entries {
            let entry = self.entry(at)?;
            let grows = last.is_none_or(|last| {
                entry.timestamp > last.timestamp && entry.relative_offset >= last.relative_offset
            });
            let offset = absolute(self.base_offset, entry.relative_offset);
            if !grows || entry.timestamp.0 < 0 || offset >= next_offset {
                return Err(IndexError::Entry(at));
            }
            last = Some(entry);
        }
        Ok(())
    }
}

fn entries(len: u64, entry_bytes: usize) -> Result<u64, IndexError> {
    let entry_bytes = entry_bytes as u64;
    if !len.is_multiple_of(entry_bytes) {
        return Err(IndexError::Length(len));
    }
    Ok(len / entry_bytes)
}

/// The last entry that is not above the target, by binary search.
fn floor(
    entries: u64,
    not_above: impl Fn(u64) -> Result<bool, IndexError>,
) -> Result<Option<u64>, IndexError> {
    let (mut low, mut high) = (0, entries);
    while low < high {
        let middle = low + (high - low) / 2;
        if not_above(middle)? {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low.checked_sub(1))
}

fn read_entry<const N: usize>(file: &impl ReadAt, at: u64) -> Result<[u8; N], IndexError> {
    let mut bytes = [0; N];
    let mut done = 0;
    while let Some(room) = bytes.get_mut(done..).filter(|room| !room.is_empty()) {
        let position = at.saturating_mul(N as u64).saturating_add(done as u64);
        match file.read_at(room, position) {
            Ok(0) => return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
            Ok(read) => done += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(bytes)
}

fn decode_offset(bytes: &[u8; OFFSET_ENTRY]) -> OffsetEntry {
    let fields = u64::from_be_bytes(*bytes);
    OffsetEntry {
        relative_offset: (fields >> 32) as u32,
        position: fields as u32,
    }
}

fn decode_time(bytes: &[u8; TIME_ENTRY]) -> TimeEntry {
    let fields = bytes
        .iter()
        .fold(0u128, |fields, byte| (fields << 8) | u128::from(*byte));
    TimeEntry {
        timestamp: TimestampMs((fields >> 32) as i64),
        relative_offset: fields as u32,
    }
}

fn absolute(base_offset: Offset, relative: u32) -> Offset {
    Offset(base_offset.0.saturating_add(i64::from(relative)))
}

/// Fuzz entry: a search in arbitrary bytes never fails. In valid files, a search returns the same as the loaded index.
pub fn fuzz_index(bytes: &[u8]) {
    let base = Offset(100);
    let len = bytes.len() as u64;
    let targets = [-1, 0, 99, 100, 101, 1 << 20, i64::from(u32::MAX), i64::MAX];
    if let Ok(file) = OffsetIndexFile::new(bytes, len, base) {
        let found = targets.map(|target| file.position_before(Offset(target)).expect("memory"));
        if let Ok(index) = load(bytes, &[], base, u32::MAX, Offset(i64::MAX)) {
            let loaded = targets.map(|target| index.position_for(base, Offset(target)));
            assert_eq!(found, loaded);
            assert_eq!(encode_offsets(index.offset_entries()), bytes);
        }
    }
    if let Ok(file) = TimeIndexFile::new(bytes, len, base) {
        let found = targets.map(|target| file.offset_before(TimestampMs(target)).expect("memory"));
        file.largest().expect("memory");
        if let Ok(index) = load(&[], bytes, base, u32::MAX, Offset(i64::MAX)) {
            let loaded = targets.map(|target| index.offset_before_time(base, TimestampMs(target)));
            assert_eq!(found, loaded);
            assert_eq!(encode_times(index.time_entries()), bytes);
        }
    }
}

#[cfg(test)]
mod tests;
