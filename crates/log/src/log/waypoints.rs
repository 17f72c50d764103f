//! Waypoints let a start after a crash skip the synced part of the newest segment.
//!
//! A waypoint has all that a scan of the segment knows at one position. It is stored only after the segment is synced up to there.
//! Nobody waits for its file to be durable: a missing or torn waypoint only makes the scan begin earlier.
//!
//! The file is a chain of waypoints. Each has only the index entries and aborts since the one before. All numbers are big-endian.
//!
//! | part | fields |
//! | --- | --- |
//! | frame | CRC-32C of this and all earlier bodies (4), length of the body (4) |
//! | body | base offset, size, end offset, first timestamp, largest timestamp and its offset (8 each), then the lists |
//! | a list | length (4), bytes. They are the `.index`, `.timeindex`, `.txnindex`, `leader-epoch-checkpoint` and `.snapshot` |
//!
//! A chain may continue index files that were synced before it began. Its first frame then has only the numbers of the offset
//! entries and time entries that it leaves out (4 each). Releases without that frame find no waypoint in such a file.

use std::ops::Range;
use std::sync::Arc;

use super::files::{format_leader_epochs, parse_leader_epochs};
use super::index::{self, encode_offsets, encode_times};
use super::journal::take;
use super::locate::{Extent, ReadAt, Scan};
use super::sparse_index::{EntryCounts, SparseIndex};
use super::transactions::{AbortedTxn, Transactions, decode_aborted, encode_aborted};
use super::{ActiveSegment, BatchInfo, LeaderEpochs, Log, Producers, Segment};
use crate::base::defects::{Defect, has};
use crate::base::{Offset, TimestampMs};
use crate::protocol::crc::{crc32c, crc32c_append};
use crate::protocol::records::NO_TIMESTAMP;

/// The checksums begin with these bytes, so a file of another version has no intact waypoint.
pub(super) const VERSION: &[u8] = b"waypoints 1";
const FRAME_BYTES: usize = 8;

/// The end of a chain, from which the next waypoint continues.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Chain {
    base_offset: Offset,
    size_bytes: u32,
    end: Offset,
    /// The timestamp of the last entry of the time index.
    indexed_time: TimestampMs,
    file_bytes: u64,
    checksum: u32,
}

impl Chain {
    fn empty(base_offset: Offset) -> Chain {
        Chain {
            base_offset,
            size_bytes: 0,
            end: base_offset,
            indexed_time: NO_TIMESTAMP,
            file_bytes: 0,
            checksum: crc32c(VERSION),
        }
    }

    /// The body of the intact frame after this chain, and the chain that ends with it.
    fn next_frame(self, file: &[u8]) -> Option<(&[u8], Chain)> {
        let mut rest = file.get(self.file_bytes as usize..)?;
        let checksum = take(&mut rest).map(u32::from_be_bytes)?;
        let body = take_list(&mut rest)?;
        let next = Chain {
            file_bytes: self.file_bytes + (FRAME_BYTES + body.len()) as u64,
            checksum,
            ..self
        };
        (crc32c_append(self.checksum, body) == checksum).then_some((body, next))
    }

    /// A chain whose last waypoint is at the end of `active`.
    fn at(active: &ActiveSegment, end: Offset, file_bytes: u64, checksum: u32) -> Chain {
        let times = active.index.time_entries();
        Chain {
            base_offset: active.segment.base_offset,
            size_bytes: active.segment.size_bytes,
            end,
            indexed_time: times.last().map_or(NO_TIMESTAMP, |it| it.timestamp),
            file_bytes,
            checksum,
        }
    }
}

/// A waypoint for the file. Whatever the file has after it is void.
#[derive(Clone, Debug)]
pub struct WaypointWrite {
    pub position: u64,
    pub bytes: Arc<[u8]>,
    /// The part of the segment since the waypoint before.
    pub covers: Range<u32>,
}

/// What a log knows of its file.
#[derive(Clone, Debug, Default)]
pub(super) struct Waypoints {
    stored: Option<Chain>,
    /// The next one, until its records are synced and it is stored.
    next: Option<(Chain, WaypointWrite)>,
}

#[doc(hidden)]
impl Log {
    /// Continues the file that recovery has found.
    pub fn continue_waypoints(&mut self, chain: Chain) {
        self.waypoints.stored = Some(chain);
    }

    /// The bytes of the newest segment after its last stored waypoint.
    pub fn bytes_since_waypoint(&self) -> u32 {
        self.active.segment.size_bytes - self.chain().size_bytes
    }

    /// The waypoint to store now. One is taken `distance` bytes after the last one, and is returned once its records are below `synced`.
    pub(crate) fn next_waypoint(
        &mut self,
        transactions: &Transactions,
        distance: u32,
        synced: Offset,
    ) -> Option<WaypointWrite> {
        let base = self.active.segment.base_offset;
        let next = &mut self.waypoints.next;
        next.take_if(|(chain, _)| chain.base_offset != base);
        if next.is_none() && self.bytes_since_waypoint() >= distance.max(1) {
            self.waypoints.next = Some(self.take_waypoint(transactions));
        }
        let (chain, write) = self.waypoints.next.as_ref()?;
        (chain.end <= synced).then(|| write.clone())
    }

    /// Moves the next waypoint to the end of the log, unless it is synced, and so may be on its way to the file.
    pub(crate) fn renew_waypoint(&mut self, transactions: &Transactions, synced: Offset) {
        let next = self.waypoints.next.as_ref();
        if next.is_none_or(|(chain, _)| synced < chain.end) && self.bytes_since_waypoint() > 0 {
            self.waypoints.next = Some(self.take_waypoint(transactions));
        }
    }

    pub(crate) fn on_waypoint_stored(&mut self) {
        if let Some((chain, _)) = self.waypoints.next.take() {
            self.waypoints.stored = Some(chain);
        }
    }

    /// The index entries to append to the files, if there are more than `entries_max`. They are those that stored waypoints
    /// have, because the next waypoint takes its entries from memory.
    pub(crate) fn index_to_evict(&self, entries_max: usize) -> Option<SparseIndex> {
        let (index, chain) = (&self.active.index, self.chain());
        let is_due = index.offset_entries().get(entries_max)?.position < chain.size_bytes;
        is_due.then(|| index.up_to(chain.size_bytes, chain.indexed_time))
    }

    pub(crate) fn evict_index(&mut self, segment: Offset, stored: &SparseIndex) {
        if segment == self.active.segment.base_offset {
            self.active.index.evict(stored);
        }
    }

    fn chain(&self) -> Chain {
        let base = self.active.segment.base_offset;
        let stored = self.waypoints.stored.filter(|it| it.base_offset == base);
        stored.unwrap_or_else(|| Chain::empty(base))
    }

    fn take_waypoint(&self, transactions: &Transactions) -> (Chain, WaypointWrite) {
        let (chain, end) = (self.chain(), self.log_end_offset);
        let ActiveSegment { segment, index, .. } = &self.active;
        let (offsets, times) = (index.offset_entries(), index.time_entries());
        let offsets = &offsets[offsets.partition_point(|it| it.position < chain.size_bytes)..];
        let times = &times[times.partition_point(|it| it.timestamp <= chain.indexed_time)..];
        let aborted = match has(Defect::WaypointsLackAborts) {
            true => &[],
            false => transactions.aborted_from(chain.end),
        };
        let epochs = self.epochs.entries();
        let epochs = &epochs[..epochs.partition_point(|it| it.start_offset < end)];
        let numbers = [
            segment.base_offset.0,
            segment.size_bytes.into(),
            end.0,
            segment.first_timestamp.unwrap_or(NO_TIMESTAMP).0,
            segment.max_timestamp.0,
            segment.max_timestamp_offset.0,
        ];
        let mut body = numbers.map(i64::to_be_bytes).concat();
        for list in [
            encode_offsets(offsets),
            encode_times(times),
            encode_aborted(aborted),
            format_leader_epochs(epochs).into_bytes(),
            self.producers.encode_snapshot(),
        ] {
            body.extend((list.len() as u32).to_be_bytes());
            body.extend(list);
        }
        let (mut bytes, mut checksum) = (Vec::new(), chain.checksum);
        let mut put_frame = |body: &[u8]| {
            checksum = crc32c_append(checksum, body);
            bytes.extend(
                [checksum, body.len() as u32]
                    .map(u32::to_be_bytes)
                    .as_flattened(),
            );
            bytes.extend(body);
        };
        if chain.file_bytes == 0 && !index.is_complete() {
            let EntryCounts { offsets, times } = index.evicted;
            put_frame([offsets, times].map(u32::to_be_bytes).as_flattened());
        }
        put_frame(&body);
        let write = WaypointWrite {
            position: chain.file_bytes,
            bytes: bytes.into(),
            covers: chain.size_bytes..segment.size_bytes,
        };
        let file_bytes = write.position + write.bytes.len() as u64;
        (Chain::at(&self.active, end, file_bytes, checksum), write)
    }
}

/// A log up to a waypoint.
#[derive(Debug)]
pub struct Waypoint {
    pub active: ActiveSegment,
    pub end: Offset,
    /// The aborted transactions with markers in the segment.
    pub aborted: Vec<AbortedTxn>,
    pub epochs: LeaderEpochs,
    pub producers: Producers,
    pub chain: Chain,
}

/// One waypoint as it is stored.
struct Link<'a> {
    segment: Segment,
    end: Offset,
    offsets: &'a [u8],
    times: &'a [u8],
    aborted: &'a [u8],
    epochs: &'a [u8],
    producers: &'a [u8],
}

impl<'a> Link<'a> {
    fn parse(mut body: &'a [u8], modified: TimestampMs) -> Option<Link<'a>> {
        let mut number = || take(&mut body).map(i64::from_be_bytes);
        let (base_offset, size_bytes, end) = (number()?, number()?, number()?);
        let segment = Segment {
            base_offset: Offset(base_offset),
            size_bytes: size_bytes.try_into().ok()?,
            first_timestamp: Some(TimestampMs(number()?)),
            max_timestamp: TimestampMs(number()?),
            max_timestamp_offset: Offset(number()?),
            last_modified: modified,
        };
        Some(Link {
            segment,
            end: Offset(end),
            offsets: take_list(&mut body)?,
            times: take_list(&mut body)?,
            aborted: take_list(&mut body)?,
            epochs: take_list(&mut body)?,
            producers: take_list(&mut body)?,
        })
    }
}

impl Waypoint {
    /// The last intact waypoint in a file that is of the segment at `base` and ends at or below `synced`. `modified` is the time of the
    /// segment's last change.
    pub fn last(
        file: &[u8],
        base: Offset,
        synced: Offset,
        modified: TimestampMs,
    ) -> Option<Waypoint> {
        let (mut offsets, mut times, mut aborted) = (Vec::new(), Vec::new(), Vec::new());
        let (mut chain, mut last) = (Chain::empty(base), None);
        let mut evicted = EntryCounts::default();
        if let Some((body, next)) = chain.next_frame(file)
            && let (&[offsets, times], []) = body.as_chunks()
        {
            let [offsets, times] = [offsets, times].map(u32::from_be_bytes);
            (evicted, chain) = (EntryCounts { offsets, times }, next);
        }
        while let Some((body, next)) = chain.next_frame(file)
            && let Some(link) = Link::parse(body, modified)
            && link.segment.base_offset == base
            && link.end <= synced
        {
            offsets.extend_from_slice(link.offsets);
            times.extend_from_slice(link.times);
            aborted.extend(decode_aborted(link.aborted));
            chain = next;
            last = Some(link);
        }
        let last = last?;
        let Link { segment, end, .. } = last;
        let mut active = ActiveSegment {
            segment,
            created: modified,
            index: index::load(&offsets, &times, base, segment.size_bytes, end).ok()?,
        };
        active.index.evicted = evicted;
        let epochs = parse_leader_epochs(str::from_utf8(last.epochs).ok()?).ok()?;
        Some(Waypoint {
            chain: Chain::at(&active, end, chain.file_bytes, chain.checksum),
            active,
            end,
            aborted,
            epochs: LeaderEpochs::from_entries(epochs),
            producers: Producers::decode_snapshot(last.producers).ok()?,
        })
    }

    /// True if the segment's first batch, and those before the waypoint, are the ones that it describes. Kafka, an earlier release or
    /// an operator may have changed the log without knowing the file. Logs with the same epoch at an offset are the same before it.
    pub fn fits(&self, file: &impl ReadAt) -> bool {
        self.compare(file) == Some(true)
    }

    fn compare(&self, file: &impl ReadAt) -> Option<bool> {
        let ActiveSegment { segment, index, .. } = &self.active;
        let end = u64::from(segment.size_bytes);
        let mut scan = Scan::new(file, Extent { from: 0, end });
        let first = scan.next().ok()??;
        let opened = scan.open_implausible(&first);
        let first = opened.unwrap_or_else(|| BatchInfo::from(&first.header));
        let from = index.offset_entries().last().map_or(0, |it| it.position);
        let from = u64::from(from);
        let (mut scan, mut last) = (Scan::new(file, Extent { from, end }), None);
        while let Some(batch) = scan.next().ok()? {
            last = Some(batch);
        }
        let last = last?;
        let from = last.position;
        Scan::new(file, Extent { from, end }).next_whole().ok()?;
        let epoch = self.epochs.epoch_for(last.header.base_offset);
        Some(
            segment.first_timestamp == Some(first.max_timestamp)
                && (last.end(), last.header.next_offset()) == (end, self.end)
                && epoch.is_none_or(|epoch| epoch == last.header.leader_epoch),
        )
    }
}

fn take_list<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = u32::from_be_bytes(take(rest)?) as usize;
    rest.split_off(..len)
}

#[cfg(test)]
mod tests;
