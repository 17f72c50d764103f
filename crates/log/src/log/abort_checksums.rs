//! The checksums that Kafka's `.txnindex` format lacks. A partition with transactions has them in one file beside its segments.
//!
//! An entry says that a segment with certain contents has a certain `.txnindex`, or none. That stays true whatever happens to the
//! directory, so nobody has to update or sync the file: a lost, damaged or outdated entry matches no segment.
//!
//! An entry has the segment's base offset (8), its size (4), the CRC-32C of its last bytes (4), and the CRC-32C of its index (4).

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::Segment;
use super::locate::ReadAt;
use crate::base::Offset;
use crate::protocol::crc::crc32c;

pub const ENTRY_BYTES: usize = 20;
const ID_BYTES: usize = 16;

/// These bytes distinguish a segment from one that was truncated and has grown to the same size again.
const LAST_BYTES: u32 = 512;

/// Identifies the contents of a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentId([u8; ID_BYTES]);

impl SegmentId {
    pub fn read(file: &impl ReadAt, segment: &Segment) -> io::Result<SegmentId> {
        let from = segment.size_bytes.saturating_sub(LAST_BYTES);
        let mut last = vec![0; (segment.size_bytes - from) as usize];
        file.read_at(&mut last, from.into())?;
        let mut id = [0; ID_BYTES];
        id[..8].copy_from_slice(&segment.base_offset.0.to_be_bytes());
        id[8..12].copy_from_slice(&segment.size_bytes.to_be_bytes());
        id[12..].copy_from_slice(&crc32c(&last).to_be_bytes());
        Ok(SegmentId(id))
    }

    /// The entry for a `.txnindex` with these contents. A missing file counts as empty.
    pub fn entry(self, txn_index: &[u8]) -> [u8; ENTRY_BYTES] {
        self.with(crc32c(txn_index))
    }

    fn with(self, checksum: u32) -> [u8; ENTRY_BYTES] {
        let mut entry = [0; ENTRY_BYTES];
        entry[..ID_BYTES].copy_from_slice(&self.0);
        entry[ID_BYTES..].copy_from_slice(&checksum.to_be_bytes());
        entry
    }
}

/// What the checksums say about a `.txnindex`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IndexVerdict {
    Intact,
    Damaged,
    /// The segment has no entry, for example because Kafka wrote it.
    Unknown,
}

/// The entries of a partition's file.
#[derive(Debug, Default)]
pub struct AbortChecksums(BTreeSet<[u8; ENTRY_BYTES]>);

impl AbortChecksums {
    pub fn new(file: &[u8]) -> AbortChecksums {
        AbortChecksums(file.as_chunks().0.iter().copied().collect())
    }

    pub fn verdict(&self, segment: SegmentId, txn_index: &[u8]) -> IndexVerdict {
        let mut known = self.0.range(segment.with(0)..=segment.with(u32::MAX));
        if self.0.contains(&segment.entry(txn_index)) {
            IndexVerdict::Intact
        } else if known.next().is_some() {
            IndexVerdict::Damaged
        } else {
            IndexVerdict::Unknown
        }
    }
}

/// The file with only the last entry of each of these segments.
pub fn pruned(file: &[u8], segments: &BTreeSet<Offset>) -> Vec<u8> {
    let entries = file.as_chunks::<ENTRY_BYTES>().0.iter();
    let by_base = entries.filter_map(|it| Some((i64::from_be_bytes(*it.first_chunk()?), *it)));
    let mut last = BTreeMap::new();
    last.extend(by_base.filter(|it| segments.contains(&Offset(it.0))));
    last.into_values().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::IndexVerdict::{Damaged, Intact, Unknown};
    use super::*;
    use crate::base::TimestampMs;

    fn id(base: i64, log: &[u8]) -> SegmentId {
        let segment = Segment {
            size_bytes: log.len() as u32,
            ..Segment::empty(Offset(base), TimestampMs(0))
        };
        SegmentId::read(&log.to_vec(), &segment).unwrap()
    }

    #[test]
    fn an_entry_counts_only_for_the_segment_that_it_describes() {
        let file = [id(0, b"log").entry(b"index"), id(7, b"log").entry(b"")].concat();
        let checksums = AbortChecksums::new(&[&file[..], b"torn"].concat());
        for (base, log, index, expected) in [
            (0, "log", "index", Intact),
            (0, "log", "indey", Damaged),
            (0, "log", "", Damaged),
            (7, "log", "", Intact),
            (7, "log", "index", Damaged),
            (0, "log2", "index", Unknown),
            (0, "LOG", "index", Unknown),
            (1, "log", "index", Unknown),
        ] {
            let verdict = checksums.verdict(id(base, log.as_bytes()), index.as_bytes());
            assert_eq!(verdict, expected, "{base} {log} {index}");
        }
    }

    #[test]
    fn pruning_keeps_the_last_entry_of_each_remaining_segment() {
        let entries = [(0, "a"), (5, "b"), (9, "c"), (5, "d")];
        let entries = entries.map(|(base, log)| id(base, log.as_bytes()).entry(b""));
        let left = pruned(&entries.concat(), &[Offset(5), Offset(9)].into());
        assert_eq!(left, [entries[3], entries[2]].concat());
    }
}
