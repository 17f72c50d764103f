//! What a reader keeps of a segment's manifest and indexes: its windows, and its aborted transactions.
//!
//! A **window** is a run of whole batches between two entries of the offset index. So each can be loaded and verified by itself.

use std::ops::Range;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;

use crate::base::{Offset, TimestampMs};
use crate::error::{Result, SegmentError};
use crate::indexes::Indexes;
use crate::limits::{LOAD_BYTES_MAX, WINDOW_BYTES};
use crate::log::transactions::{AbortedTxn, decode_aborted, encode_aborted};
use crate::log::{Producers, index};
use crate::manifest::Manifest;
use crate::segment::RemoteSegment;
use crate::window::Extent;

#[derive(Debug)]
pub struct Layout {
    manifest: Manifest,
    end: Offset,
    /// The first one begins the segment.
    windows: Vec<Start>,
    /// In the order of their markers.
    aborted: Vec<AbortedTxn>,
    /// The transactions that began before this offset have ended within the segment.
    stable_end: Offset,
}

#[derive(Debug)]
struct Start {
    position: u32,
    /// Not below the first offset of the window's first batch.
    offset: Offset,
    /// The same, or the end of the window before it once that is known.
    lowest: AtomicI64,
    /// All records before the window are older than this.
    time: TimestampMs,
}

impl Layout {
    #[doc(hidden)]
    pub fn new(segment: &RemoteSegment, manifest: Manifest, joined: &[u8]) -> Result<Layout> {
        Layout::in_windows_of(WINDOW_BYTES, segment, manifest, joined)
    }

    pub(crate) fn in_windows_of(
        window_bytes: u32,
        segment: &RemoteSegment,
        manifest: Manifest,
        joined: &[u8],
    ) -> Result<Layout> {
        if manifest.size_bytes != segment.size_bytes {
            return Err(SegmentError::SizeMismatch);
        }
        let indexes = Indexes::from_object(&manifest, joined)?;
        let (base, size) = (segment.start, segment.size_bytes);
        let index = index::load(indexes.offsets, indexes.times, base, size, segment.end);
        // Without indexes, the whole segment is one window.
        let index = index.unwrap_or_default();
        let mut windows = vec![Start {
            position: 0,
            offset: base,
            lowest: base.get().into(),
            time: TimestampMs(i64::MIN),
        }];
        let (times, mut last) = (index.time_entries(), 0);
        for entry in index.offset_entries() {
            if entry.position.saturating_sub(last) >= window_bytes {
                let later = times.partition_point(|it| it.relative_offset < entry.relative_offset);
                last = entry.position;
                let offset = base.plus(entry.relative_offset.into());
                windows.push(Start {
                    position: entry.position,
                    offset,
                    lowest: offset.get().into(),
                    time: (times.get(later)).map_or(TimestampMs(i64::MAX), |it| it.timestamp),
                });
            }
        }
        let aborted = Vec::from_iter(decode_aborted(indexes.aborted));
        let is_inside = |it: &AbortedTxn| (base..segment.end).contains(&it.last_offset);
        if encode_aborted(&aborted).len() != indexes.aborted.len()
            || !aborted.iter().all(is_inside)
            || !aborted.is_sorted_by_key(|it| it.last_offset)
        {
            return Err(SegmentError::AbortIndex);
        }
        let producers = Producers::decode_snapshot(indexes.producers);
        let open = producers.map_or(Some(Offset::ZERO), |it| it.first_open_transaction());
        Ok(Layout {
            manifest,
            end: segment.end,
            windows,
            aborted,
            stable_end: open.unwrap_or(segment.end),
        })
    }

    pub fn memory_bytes(&self) -> usize {
        let frames = self.manifest.frame_ends.as_deref().unwrap_or_default();
        size_of_val(frames) + size_of_val(&*self.windows) + size_of_val(&*self.aborted)
    }

    pub fn window_count(&self) -> usize {
        self.windows.len()
    }

    /// The window with an offset, or the one before: the index has the last offset of a batch.
    pub fn window_at(&self, offset: Offset) -> usize {
        let after = self
            .windows
            .partition_point(|it| it.lowest.load(Relaxed) <= offset.get());
        after.saturating_sub(1)
    }

    /// Learns from a loaded window where the next one begins. Its readers then no longer need this one.
    pub fn note_end(&self, window: usize, end: Offset) {
        if let Some(next) = self.windows.get(window + 1) {
            next.lowest.fetch_min(end.get(), Relaxed);
        }
    }

    /// No earlier window has a record of this time or a later one.
    pub fn window_at_time(&self, time: TimestampMs) -> usize {
        let after = self.windows.partition_point(|it| it.time <= time);
        after.saturating_sub(1)
    }

    /// Where a window is, and what it must contain.
    #[doc(hidden)]
    pub fn locate(&self, window: usize) -> Result<Extent> {
        let own = self.windows.get(window).ok_or(SegmentError::NoWindow)?;
        let next = self.windows.get(window + 1);
        let end = next.map_or(self.manifest.size_bytes, |it| it.position);
        let (stored, inflated) = self.stored(u64::from(own.position)..u64::from(end));
        let largest = (stored.end - stored.start).max(inflated.end - inflated.start);
        if largest > LOAD_BYTES_MAX {
            return Err(SegmentError::WindowTooLarge { bytes: largest });
        }
        let skipped = (u64::from(own.position) - inflated.start) as usize;
        let is_compressed = self.manifest.frame_ends.is_some();
        Ok(Extent {
            stored,
            inflated_bytes: is_compressed.then_some((inflated.end - inflated.start) as usize),
            batches: skipped..skipped + (end - own.position) as usize,
            first_offset_min: self.windows[0].offset,
            first_offset_max: (window > 0).then_some(own.offset),
            end_max: next.map_or(self.end, |it| it.offset),
        })
    }

    /// The part of the object that has these bytes of the segment, and all bytes of the segment that it has.
    fn stored(&self, wanted: Range<u64>) -> (Range<u64>, Range<u64>) {
        let Some(ends) = &self.manifest.frame_ends else {
            return (wanted.clone(), wanted);
        };
        let chunk = u64::from(self.manifest.chunk_bytes);
        let (first, after) = (wanted.start / chunk, wanted.end.div_ceil(chunk));
        let start_of = |chunk: u64| chunk.checked_sub(1).map_or(0, |it| ends[it as usize]);
        let end = (after * chunk).min(self.manifest.size_bytes.into());
        (start_of(first)..start_of(after), first * chunk..end)
    }

    /// Adds the aborted transactions with records before `end` whose markers are in a range. True if no later segment has more.
    pub fn collect_aborted(
        &self,
        markers: Range<Offset>,
        end: Offset,
        found: &mut Vec<AbortedTxn>,
    ) -> bool {
        let first = (self.aborted).partition_point(|it| it.last_offset < markers.start);
        let inside = self.aborted[first..].iter();
        for txn in inside.take_while(|it| it.last_offset < markers.end) {
            found.extend(Some(txn).filter(|it| it.first_offset < end));
            if txn.last_stable_offset >= end {
                return true;
            }
        }
        markers.end == self.end && end <= self.stable_end
    }
}
