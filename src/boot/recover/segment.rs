//! Recovers one segment: from its indexes if they can be trusted, else from its batches.

use std::fs;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::UNIX_EPOCH;

use super::directory::Directory;
use super::old_format;
use crate::base::{Offset, TimestampMs};
use crate::io::files::replace;
use crate::io::segment_file::SegmentFile;
use crate::limits::{CHECKED_INDEX_ENTRIES, INDEX_ENTRIES_IN_MEMORY_MAX};
use crate::log::files::FileKind;
use crate::log::index::{self, OffsetIndexFile, TimeIndexFile, index_files};
use crate::log::locate::{BatchAt, Extent, ReadAt, Scan};
use crate::log::recovery::{Recovered, recover};
use crate::log::waypoints::Waypoint;
use crate::log::{ActiveSegment, LogConfig, OffsetEntry, Segment, SparseIndex};
use crate::protocol::records::{BatchHeader, BatchView, HEADER_BYTES, NO_TIMESTAMP};
use crate::shard::storage::active_index;

/// An open segment file with its length and modification time.
pub(super) struct Opened {
    pub file: SegmentFile,
    /// Its length, including preallocated space.
    pub len: u64,
    /// True if the file has fewer blocks than its length needs, for example after a sparse copy.
    pub is_sparse: bool,
    modified: TimestampMs,
}

impl Opened {
    /// Opens a segment of the directory.
    pub(super) fn open(directory: &Directory<'_>, base: Offset) -> io::Result<Opened> {
        let path = directory.file(base, FileKind::Log);
        let metadata = fs::metadata(&path)?;
        Ok(Opened {
            file: SegmentFile::open(&path)?,
            len: metadata.len(),
            // The simulated disk allocates no real blocks.
            is_sparse: !cfg!(feature = "sim") && metadata.blocks() * 512 < metadata.len(),
            modified: modified(&metadata)?,
        })
    }

    /// The last waypoint at or below `synced`, if it fits the segment.
    pub(super) fn waypoint(
        &self,
        directory: &Directory<'_>,
        base: Offset,
        synced: Offset,
    ) -> Option<Waypoint> {
        let found = Waypoint::last(&directory.waypoints()?, base, synced, self.modified)?;
        let is_inside = u64::from(found.active.segment.size_bytes) <= self.len;
        let has_index = active_index::continues_files(directory.path, base, &found.active.index);
        (is_inside && has_index && found.fits(&self.file)).then_some(found)
    }

    /// The beginning of the segment, for a scan of all batches.
    pub(super) fn beginning(&self, base: Offset) -> (ActiveSegment, Offset) {
        (ActiveSegment::empty(base, self.modified), base)
    }

    /// Checks the batches after the known part, which ends at this offset. Messages of old formats are an error, so that nobody cuts
    /// them off.
    pub(super) fn scan(
        &self,
        (known, end): (ActiveSegment, Offset),
        config: &LogConfig,
        on_batch: impl FnMut(u32, &BatchView<'_>),
    ) -> io::Result<Recovered> {
        // This does not depend on the topic's durability: the earlier process may have had another one, or may have been Kafka.
        self.file.drop_clean_pages(known.segment.size_bytes.into());
        let modified = self.modified;
        let found = recover(&self.file, self.len, known, end, config, modified, on_batch)?;
        if let Some(cut) = &found.cut
            && old_format::is_at(&self.file, cut.position)?
        {
            let why = format!("the segment {}", old_format::ADVICE);
            return Err(io::Error::new(io::ErrorKind::InvalidData, why));
        }
        Ok(found)
    }

    /// Loads a sealed segment from the last entries of its indexes. `None` if they do not match the log, which must
    /// then be scanned. Zeros at the end do not match, because Kafka reserves space in the indexes of an open segment.
    pub(super) fn sealed(
        &self,
        directory: &Directory<'_>,
        base: Offset,
        next_base: Offset,
    ) -> Option<Segment> {
        let size_bytes = u32::try_from(self.len).ok()?;
        let (file, len) = open_index(directory.file(base, FileKind::Index))?;
        let offsets = OffsetIndexFile::new(&file, len, base).ok()?;
        if let Some(last) = offsets.entries().checked_sub(1) {
            let entry = offsets.entry(last).ok()?;
            let offset = base.plus(i64::from(entry.relative_offset));
            let is_reserved = last > 0 && entry.position == 0;
            if entry.position >= size_bytes || offset >= next_base || is_reserved {
                return None;
            }
        }
        let (file, len) = open_index(directory.file(base, FileKind::TimeIndex))?;
        let times = TimeIndexFile::new(&file, len, base).ok()?;
        if times.entries() == 0 && size_bytes > 0 {
            return None; // It has the largest timestamp at least, unless no record has any.
        }
        let largest = times.largest().ok()?;
        let (max_timestamp, max_timestamp_offset) = largest.unwrap_or((NO_TIMESTAMP, base));
        let is_reserved = times.entries() > 1 && max_timestamp <= TimestampMs(0);
        let fits = max_timestamp_offset < next_base
            && !is_reserved
            && !self.contradicts(base, &offsets, &times)?;
        fits.then_some(Segment {
            base_offset: base,
            size_bytes,
            first_timestamp: None,
            max_timestamp,
            max_timestamp_offset,
            last_modified: self.modified,
        })
    }

    /// True if one of the last batches has a later record than the time index allows. An index that was made from headers
    /// lacks the times that those leave out. Also true if the file ends before the index's last record. `None` if an index cannot
    /// be read.
    fn contradicts(
        &self,
        base: Offset,
        offsets: &OffsetIndexFile<&SegmentFile>,
        times: &TimeIndexFile<&SegmentFile>,
    ) -> Option<bool> {
        let from = match offsets.entries().checked_sub(CHECKED_INDEX_ENTRIES) {
            Some(first) => u64::from(offsets.entry(first).ok()?.position),
            None => 0,
        };
        let end = self.len;
        let mut scan = Scan::new(&self.file, Extent { from, end });
        let (mut last, mut is_ordered) = (None::<BatchAt>, true);
        // Damage is left to the scrubber, which keeps the other records readable.
        while let Ok(Some(batch)) = scan.next() {
            let before = last.replace(batch);
            is_ordered &=
                batch.header.base_offset >= before.map_or(base, |it| it.header.next_offset());
            let Some(latest) = scan.open_implausible(&batch).map(|it| it.max_timestamp) else {
                continue;
            };
            let largest = times.largest().ok()?.map_or(NO_TIMESTAMP, |(time, _)| time);
            if latest > largest || times.offset_before(latest).ok()? > batch.header.last_offset() {
                return Some(true);
            }
        }
        let indexed = times.largest().ok()?.map(|(_, offset)| offset);
        Some(last.is_some_and(|last| {
            let from = last.position;
            let is_short = last.end() == end && Some(last.header.last_offset()) < indexed;
            is_short
                && is_ordered
                && Scan::new(&self.file, Extent { from, end })
                    .next_whole()
                    .is_ok()
        }))
    }

    /// Fails if the file has lost batches at its end. Kafka's compaction leaves gaps there, too, but no index entry within them.
    /// `offsets` are those up to the next segment.
    pub(super) fn check_length(
        &self,
        directory: &Directory<'_>,
        offsets: Range<Offset>,
    ) -> io::Result<()> {
        let base = offsets.start;
        let end = match self.len {
            0 => Some(base),
            _ => self.end_behind_entry(None),
        };
        let Some(end) = end else {
            return Ok(()); // It ends within a batch, which a scan refuses.
        };
        let indexed = [last_indexed(directory, base), last_dated(directory, base)];
        match indexed
            .into_iter()
            .flatten()
            .find(|it| (end..offsets.end).contains(it))
        {
            None => Ok(()),
            Some(indexed) => Err(io::Error::other(format!(
                "the segment ends before offset {end}, but its indexes refer to offset {indexed}: restore the file, or remove the \
                 .index and .timeindex with that name to accept the loss"
            ))),
        }
    }

    /// The newest segment after a clean shutdown at `end`, if its indexes and its last batches match that offset.
    pub(super) fn closed_in_order(
        &self,
        directory: &Directory<'_>,
        base: Offset,
        end: Offset,
    ) -> Option<ActiveSegment> {
        let mut active = ActiveSegment::empty(base, self.modified);
        if self.len == 0 && end == base {
            return Some(active);
        }
        active.segment = self.sealed(directory, base, end)?;
        active.index = load_index(directory, &active.segment, end)?;
        active.segment.first_timestamp = Some(self.first_timestamp()?);
        let indexed = active.index.offset_entries().last();
        (self.end_behind_entry(indexed.copied())? == end).then_some(active)
    }

    /// The offset after the last batch, by the headers from the last entry of the offset index on. `None` if the file does not end
    /// with that batch.
    pub(super) fn indexed_end(&self, directory: &Directory<'_>, base: Offset) -> Option<Offset> {
        let (file, len) = open_index(directory.file(base, FileKind::Index))?;
        let offsets = OffsetIndexFile::new(&file, len, base).ok()?;
        let last = offsets.entries().checked_sub(1);
        self.end_behind_entry(last.map(|at| offsets.entry(at)).transpose().ok()?)
    }

    fn end_behind_entry(&self, entry: Option<OffsetEntry>) -> Option<Offset> {
        let (end, position) = self.ending_behind(entry.map_or(0, |it| it.position.into()))?;
        (position == self.len).then_some(end)
    }

    /// The offset after the last batch, by the headers of all. `None` if it has no batch, or a damaged one.
    pub(super) fn end(&self) -> Option<Offset> {
        self.ending_behind(0).map(|(end, _)| end)
    }

    /// The offset after the batches before the first bytes that are none, such as reserved space.
    pub(super) fn reached(&self) -> Option<Offset> {
        let (from, end) = (0, self.len);
        let mut scan = Scan::new(&self.file, Extent { from, end });
        let last = std::iter::from_fn(|| scan.next().ok()?).last()?;
        Some(last.header.next_offset())
    }

    /// The offset and the position after the last batch that begins at or after `from`.
    fn ending_behind(&self, from: u64) -> Option<(Offset, u64)> {
        let end = self.len;
        let mut scan = Scan::new(&self.file, Extent { from, end });
        let mut last = None;
        while let Some(batch) = scan.next().ok()? {
            last = Some((batch.header.next_offset(), batch.end()));
        }
        last
    }

    /// The largest timestamp of the first batch.
    pub(super) fn first_timestamp(&self) -> Option<TimestampMs> {
        let mut bytes = [0; HEADER_BYTES];
        let read = self.file.read_at(&mut bytes, 0).ok()?;
        let header = BatchHeader::parse(bytes.get(..read)?).ok()?;
        Some(header.latest_timestamp())
    }
}

/// Loads a small index of the newest segment completely, and only the last entries of a large one.
fn load_index(directory: &Directory<'_>, segment: &Segment, end: Offset) -> Option<SparseIndex> {
    let (base, size_bytes) = (segment.base_offset, segment.size_bytes);
    let (file, len) = open_index(directory.file(base, FileKind::Index))?;
    let offsets = OffsetIndexFile::new(&file, len, base).ok()?;
    if offsets.entries() <= INDEX_ENTRIES_IN_MEMORY_MAX as u64 {
        let read = |kind| fs::read(directory.file(base, kind)).ok();
        let (offsets, times) = (read(FileKind::Index)?, read(FileKind::TimeIndex)?);
        return index::load(&offsets, &times, base, size_bytes, end).ok();
    }
    let (file, len) = open_index(directory.file(base, FileKind::TimeIndex))?;
    let times = TimeIndexFile::new(&file, len, base).ok()?;
    index::load_ends(&offsets, &times, size_bytes).ok()
}

/// The time of a file's last change.
pub(super) fn modified(file: &fs::Metadata) -> io::Result<TimestampMs> {
    let since = file.modified()?.duration_since(UNIX_EPOCH);
    let since_ms = since.unwrap_or_default().as_millis();
    Ok(TimestampMs(i64::try_from(since_ms).unwrap_or(i64::MAX)))
}

/// The last offset in a segment's offset index. Zeros are reserved space.
fn last_indexed(directory: &Directory<'_>, base: Offset) -> Option<Offset> {
    let (file, len) = open_index(directory.file(base, FileKind::Index))?;
    let offsets = OffsetIndexFile::new(&file, len, base).ok()?;
    let entry = offsets.entry(offsets.entries().checked_sub(1)?).ok()?;
    (entry.position > 0).then(|| base.plus(entry.relative_offset.into()))
}

/// The same for its time index.
fn last_dated(directory: &Directory<'_>, base: Offset) -> Option<Offset> {
    let (file, len) = open_index(directory.file(base, FileKind::TimeIndex))?;
    let (time, offset) = TimeIndexFile::new(&file, len, base)
        .ok()?
        .largest()
        .ok()??;
    (time > TimestampMs(0)).then_some(offset)
}

fn open_index(path: PathBuf) -> Option<(SegmentFile, u64)> {
    let file = SegmentFile::open(&path).ok()?;
    let len = file.len_bytes().ok()?;
    Some((file, len))
}

/// Writes the indexes of a closed segment.
pub(super) fn write_indexes(directory: &Directory<'_>, scanned: &ActiveSegment) -> io::Result<()> {
    let mut index = scanned.index.clone();
    index.finish(scanned.segment.max_time_entry());
    for (kind, bytes) in index_files(&index, &[]) {
        replace(&directory.file(scanned.segment.base_offset, kind), &bytes)?;
    }
    Ok(())
}
