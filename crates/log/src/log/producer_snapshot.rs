//! The `.snapshot` file: the state of idempotent producers at an offset, in Kafka's format (`ProducerSnapshot`, version
//! 1).
//!
//! The file has a version, the CRC-32C of the bytes after it, and the entries. Kafka stores only the latest batch of
//! each producer. After a restart, it therefore rejects a retry of an earlier batch as out of order. Ringlog writes one
//! entry for each remembered batch, oldest first. Kafka can read such a file: it uses the last entry of each producer.
//!
//! If evicted producers may still retry, two entries with their lowest and highest id come first. These have no epoch, so Kafka treats
//! the two producers as unknown.

use thiserror::Error;

use super::producer_state::{NO_EPOCH, ProducerEntry, Producers, StoredBatch};
use crate::base::defects::{Defect, has};
use crate::base::{Offset, ProducerEpoch, ProducerId, TimestampMs};
use crate::protocol::crc;
use crate::protocol::records::NO_SEQUENCE;

const VERSION: i16 = 1;
const CRC_AT: usize = 2;
const ENTRIES_AT: usize = 6;
const ENTRY_BYTES: usize = 46;

/// The coordinator epoch that marks an entry as a bound of the evicted producers.
const EVICTED: i32 = i32::MIN;

/// The errors of a snapshot file. The state must then be rebuilt from an older one, or from the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum SnapshotError {
    /// The file ends too early, or has bytes after its entries.
    #[error("the snapshot has {bytes} bytes, which does not match its {entries} entries")]
    Length {
        bytes: usize,
        /// The number of entries according to the file.
        entries: i32,
    },
    /// An unknown version.
    #[error("unknown snapshot version {0}")]
    Version(i16),
    /// The checksum is wrong.
    #[error("stored checksum {stored:#010x}, computed {computed:#010x}")]
    Checksum { stored: u32, computed: u32 },
    /// An invalid producer id or epoch.
    #[error("the snapshot has an invalid entry for producer {0}")]
    Entry(ProducerId),
}

impl Producers {
    /// The contents of the snapshot file.
    pub fn encode_snapshot(&self) -> Vec<u8> {
        let bounds = self.evicted_bounds();
        let entries = || (bounds.iter().flatten().map(|it| (it.0, &it.1))).chain(self.iter());
        let count: usize = entries().map(|(_, entry)| entry_count(entry)).sum();
        let mut bytes = Vec::with_capacity(ENTRIES_AT + 4 + count * ENTRY_BYTES);
        bytes.extend(VERSION.to_be_bytes());
        bytes.extend([0; ENTRIES_AT - CRC_AT]);
        bytes.extend((count as i32).to_be_bytes());
        for (id, entry) in entries() {
            if entry.last_batch().is_none() {
                encode_entry(&mut bytes, id, entry, None);
            }
            for batch in entry.batches() {
                encode_entry(&mut bytes, id, entry, Some(batch));
            }
        }
        let crc = crc::crc32c(&bytes[ENTRIES_AT..]);
        bytes[CRC_AT..ENTRIES_AT].copy_from_slice(&crc.to_be_bytes());
        bytes
    }

    fn evicted_bounds(&self) -> Option<[(ProducerId, ProducerEntry); 2]> {
        let evicted = self
            .evicted
            .filter(|_| !has(Defect::SnapshotsLackEvictions))?;
        let mut entry = ProducerEntry::empty(NO_EPOCH, evicted.last_timestamp);
        entry.coordinator_epoch = EVICTED;
        let batch = StoredBatch {
            last_sequence: NO_SEQUENCE,
            last_offset: evicted.last_offset,
            offset_delta: 0,
            timestamp: evicted.last_timestamp,
        };
        entry.add(NO_EPOCH, batch);
        Some([(evicted.lowest_id, entry), (evicted.highest_id, entry)])
    }

    /// Reads a snapshot file.
    pub fn decode_snapshot(bytes: &[u8]) -> Result<Self, SnapshotError> {
        let short = SnapshotError::Length {
            bytes: bytes.len(),
            entries: 0,
        };
        let (version, rest) = bytes.split_first_chunk::<2>().ok_or(short)?;
        let version = i16::from_be_bytes(*version);
        if version != VERSION {
            return Err(SnapshotError::Version(version));
        }
        let (stored, body) = rest.split_first_chunk::<4>().ok_or(short)?;
        let (stored, computed) = (u32::from_be_bytes(*stored), crc::crc32c(body));
        if stored != computed {
            return Err(SnapshotError::Checksum { stored, computed });
        }
        let (count, entries) = body.split_first_chunk::<4>().ok_or(short)?;
        let count = i32::from_be_bytes(*count);
        let (entries, rest) = entries.as_chunks::<ENTRY_BYTES>();
        if !rest.is_empty() || usize::try_from(count) != Ok(entries.len()) {
            return Err(SnapshotError::Length {
                bytes: bytes.len(),
                entries: count,
            });
        }
        let mut producers = Producers::default();
        for bytes in entries {
            let (id, entry) = decode_entry(bytes)?;
            match (entry.epoch, entry.coordinator_epoch) {
                (NO_EPOCH, EVICTED) => producers.note_evicted(id, &entry),
                _ => producers.insert(id, entry),
            }
        }
        Ok(producers)
    }
}

/// A producer without a batch has an entry, too, because of its epoch.
fn entry_count(entry: &ProducerEntry) -> usize {
    entry.batches().count().max(1)
}

fn encode_entry(
    bytes: &mut Vec<u8>,
    id: ProducerId,
    entry: &ProducerEntry,
    batch: Option<&StoredBatch>,
) {
    let timestamp = batch.map_or(entry.last_timestamp, |b| b.timestamp);
    bytes.extend(id.0.to_be_bytes());
    bytes.extend(entry.epoch.0.to_be_bytes());
    bytes.extend(batch.map_or(NO_SEQUENCE, |b| b.last_sequence).to_be_bytes());
    bytes.extend(batch.map_or(-1, |b| b.last_offset.0).to_be_bytes());
    bytes.extend(batch.map_or(0, |b| b.offset_delta).to_be_bytes());
    bytes.extend(timestamp.0.to_be_bytes());
    bytes.extend(entry.coordinator_epoch.to_be_bytes());
    bytes.extend(entry.txn_first_offset.map_or(-1, |o| o.0).to_be_bytes());
}

fn decode_entry(bytes: &[u8; ENTRY_BYTES]) -> Result<(ProducerId, ProducerEntry), SnapshotError> {
    let id = ProducerId(i64::from_be_bytes(field::<0, 8>(bytes)));
    let epoch = ProducerEpoch(i16::from_be_bytes(field::<8, 2>(bytes)));
    let last_sequence = i32::from_be_bytes(field::<10, 4>(bytes));
    let last_offset = Offset(i64::from_be_bytes(field::<14, 8>(bytes)));
    let offset_delta = i32::from_be_bytes(field::<22, 4>(bytes));
    let timestamp = TimestampMs(i64::from_be_bytes(field::<26, 8>(bytes)));
    let txn_first_offset = Offset(i64::from_be_bytes(field::<38, 8>(bytes)));
    if id <= ProducerId::NONE || offset_delta < 0 || i64::from(offset_delta) > last_offset.0.max(0)
    {
        return Err(SnapshotError::Entry(id));
    }
    let mut entry = ProducerEntry::empty(epoch, timestamp);
    entry.coordinator_epoch = i32::from_be_bytes(field::<34, 4>(bytes));
    entry.txn_first_offset = (txn_first_offset >= Offset::ZERO).then_some(txn_first_offset);
    if last_offset >= Offset::ZERO {
        entry.add(
            epoch,
            StoredBatch {
                last_sequence,
                last_offset,
                offset_delta,
                timestamp,
            },
        );
    }
    Ok((id, entry))
}

/// The `N` bytes at `AT` of an entry. The compiler checks the bounds, because both are constants.
fn field<const AT: usize, const N: usize>(bytes: &[u8; ENTRY_BYTES]) -> [u8; N] {
    const { assert!(AT + N <= ENTRY_BYTES) };
    std::array::from_fn(|i| bytes[AT + i])
}

/// Fuzz entry: arbitrary bytes never cause a panic. A snapshot that can be read can also be written and read again.
pub fn fuzz_producer_snapshot(bytes: &[u8]) {
    check_round_trip(bytes);
    // Most inputs fail at the checksum, so try again with a correct one.
    let mut fixed = Vec::from(VERSION.to_be_bytes());
    fixed.extend(crc::crc32c(bytes).to_be_bytes());
    fixed.extend(bytes);
    check_round_trip(&fixed);
}

fn check_round_trip(bytes: &[u8]) {
    if let Ok(producers) = Producers::decode_snapshot(bytes) {
        producers.invariants();
        let again = Producers::decode_snapshot(&producers.encode_snapshot());
        assert_eq!(again.as_ref(), Ok(&producers));
    }
}
