//! Fuzz entries of segments, journals and waypoints. They repair checksums, which a fuzzer would not guess.

use super::fetched::Wanted;
use super::files::format_leader_epochs;
use super::index::{encode_offsets, encode_times};
use super::journal::{self, Block, Lap, NameHash, Target};
use super::locate::{ColdFound, Extent, Scan, find_range, find_range_to_copy, find_record_at};
use super::recovery::fuzz_recovery;
use super::scrub::Closed;
use super::transactions::{AbortedTxn, decode_aborted, encode_aborted};
use super::waypoints::{self, Waypoint};
use super::{ActiveSegment, BatchInfo, ColdRead, Log, LogConfig, ScanFrom, TimeSearch};
use crate::base::fuzz::{Parser, joined, parts};
use crate::base::{
    LeaderEpoch, MonoMs, Now, Offset, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs,
    TopicId, TopicPartition,
};
use crate::limits::PAGE_BYTES;
use crate::protocol::crc::{crc32c, crc32c_append};
use crate::protocol::records::{BatchBuilder, Batches, with_checksums};

const PAGE: u32 = PAGE_BYTES as u32;
const LAP: Lap = Lap(1);
const EPOCH: LeaderEpoch = LeaderEpoch(2);
const TIME: TimestampMs = TimestampMs(50);

pub const SEGMENTS: &[Parser] = &[
    Parser {
        entry: fuzz_segment,
        seeds: || vec![segment()],
    },
    Parser {
        entry: fuzz_searches,
        seeds: || vec![segment()],
    },
    Parser {
        entry: fuzz_fetched,
        seeds: || vec![segment()],
    },
];

pub const JOURNALS: &[Parser] = &[
    Parser {
        entry: fuzz_journal,
        seeds: journals,
    },
    Parser {
        entry: fuzz_waypoints,
        seeds: waypoints,
    },
    Parser {
        entry: fuzz_aborted,
        seeds: || vec![aborted()],
    },
];

/// Recovery keeps its properties, and a scan of a damaged segment finds batches that follow each other.
fn fuzz_segment(bytes: &[u8]) -> bool {
    fuzz_recovery(bytes);
    let bytes = with_checksums(bytes);
    fuzz_recovery(&bytes);
    let end = bytes.len() as u64;
    let (mut scan, mut position) = (Scan::new(&bytes, Extent { from: 0, end }), 0);
    while let Ok(Some(batch)) = scan.next() {
        assert!(batch.position == position && batch.end() <= end);
        position = batch.end();
        scan.open_implausible(&batch);
    }
    position > 0
}

/// Reads and scrubs of a damaged segment stay within it.
fn fuzz_searches(bytes: &[u8]) -> bool {
    let (file, end_offset) = (with_checksums(bytes), Offset(3));
    let end_position = file.len() as u32;
    let read = ColdRead {
        segment: Offset::ZERO,
        scan_from: ScanFrom::Position(0),
        target: Offset(1),
        max_bytes: 200,
        min_one_batch: true,
        end_position,
        is_end_exact: true,
        end_offset,
        next_segment: None,
    };
    let found = [
        find_range(&file, 0, &read),
        find_range_to_copy(&file, 0, &read, &Default::default()),
    ];
    for found in found.iter().flatten() {
        if let ColdFound::Range { position, len } = found {
            assert!(position + len <= end_position.into());
        }
    }
    let search = TimeSearch {
        segment: read.segment,
        scan_from: read.scan_from,
        timestamp: TIME,
        from_offset: read.target,
        end_position,
    };
    if let Ok(Some(record)) = find_record_at(&file, 0, &search, 1 << 16) {
        assert!(record.offset >= search.from_offset);
    }
    let mut segment = ActiveSegment::empty(Offset::ZERO, TIME).segment;
    segment.size_bytes = end_position;
    let closed = Closed {
        file: &file,
        segment,
        next_base: end_offset,
    };
    let intact = closed.intact_from(closed.start(), u32::MAX);
    assert!(intact.position <= end_position);
    if intact.position < end_position {
        assert_eq!(closed.damage_at(intact, [0].into_iter()).from, intact);
    }
    found.iter().all(Result::is_ok)
}

/// A follower takes only whole and intact batches, and none before its fetch offset.
fn fuzz_fetched(bytes: &[u8]) -> bool {
    let wanted = Wanted {
        from: Offset::ZERO,
        to: Offset(1 << 40),
        may_be_within: bytes.len().is_multiple_of(2),
        leader_epoch: EPOCH,
    };
    let bytes = with_checksums(bytes);
    let Ok(taken) = wanted.check(&bytes) else {
        return false;
    };
    assert!(bytes.starts_with(taken));
    let mut next = wanted.from;
    for batch in Batches::new(taken) {
        let batch = batch.expect("only whole batches are taken");
        assert_eq!(batch.verify_checksum(), Ok(()));
        let header = batch.header();
        assert!(header.base_offset >= next && header.last_offset() >= header.base_offset);
        next = header.next_offset();
    }
    !taken.is_empty()
}

fn segment() -> Vec<u8> {
    let batch = |offset: i32| {
        let mut builder = BatchBuilder::new()
            .base_offset(Offset(offset.into()))
            .leader_epoch(EPOCH)
            .producer(ProducerId(9), ProducerEpoch(0), offset);
        builder.push(TIME, None, Some(b"value"), &[]);
        builder.build().expect("it is small")
    };
    [0, 1, 2].map(batch).concat()
}

/// Each part is a block, which is torn if its checksum begins with 0xff. The entries that are found can be written and read again.
fn fuzz_journal(bytes: &[u8]) -> bool {
    let _ = journal::read(bytes);
    let mut file = journal::head(LAP, 3 * PAGE);
    for part in parts(bytes).into_iter().take(8) {
        let mut block = part.to_vec();
        if block.len() >= 20 && block[8] != 0xff {
            let len = u32::from_be_bytes(std::array::from_fn(|at| block[16 + at]));
            let checksum = crc32c(block.get(12..20 + len as usize).unwrap_or_default());
            block[8..12].copy_from_slice(&checksum.to_be_bytes());
        }
        file.extend(block);
        file.resize(file.len().next_multiple_of(PAGE as usize), 0);
    }
    let found = journal::read(&file).expect("the head is intact");
    let written = journal::file_of(&found.entries);
    let again = journal::read(&written).expect("what was written can be read");
    assert_eq!((&again.entries, again.damaged_at), (&found.entries, None));
    !found.entries.is_empty()
}

fn journals() -> Vec<Vec<u8>> {
    let block = |pages: u32| {
        let target = Target {
            partition: TopicPartition {
                topic: TopicId([7; 16]),
                partition: PartitionIndex(1),
            },
            name: NameHash::of("orders"),
            segment: Offset::ZERO,
            position: pages,
            up_to: Offset(3),
        };
        let mut block = Block::default();
        block.push(&target, vec![&b"records"[..]]);
        block.push(&target, Vec::new());
        block.to_bytes(LAP, pages * PAGE)
    };
    vec![
        joined(&[block(1), block(2)]),
        joined(&[block(1), vec![0xff], block(3)]),
    ]
}

/// The parts are a segment, and then the numbers and the five lists of each waypoint. A torn end of the file changes nothing.
fn fuzz_waypoints(bytes: &[u8]) -> bool {
    let parts = parts(bytes);
    let (mut file, mut checksum) = (Vec::new(), crc32c(waypoints::VERSION));
    for link in parts[1..].chunks(6) {
        let mut body = link[0].to_vec();
        for (index, list) in link[1..].iter().enumerate() {
            let mut list = list.to_vec();
            // The snapshot of the producers has a checksum of its own.
            if let (4, Some((head, entries))) = (index, list.split_at_mut_checked(6)) {
                head[2..].copy_from_slice(&crc32c(entries).to_be_bytes());
            }
            body.extend((list.len() as u32).to_be_bytes());
            body.extend(list);
        }
        checksum = crc32c_append(checksum, &body);
        let frame = [checksum, body.len() as u32].map(u32::to_be_bytes);
        file.extend([frame.as_flattened(), &body].concat());
    }
    let synced = Offset(1 << 40);
    let last = |file: &[u8]| Waypoint::last(file, Offset::ZERO, synced, TIME);
    let Some(found) = last(&file) else {
        return false;
    };
    assert!(found.end <= synced);
    found.producers.invariants();
    found.fits(&with_checksums(parts[0]));
    let torn = last(&[&file, &file[..file.len() / 2]].concat());
    assert_eq!(torn.map(|it| it.chain), Some(found.chain));
    true
}

fn waypoints() -> Vec<Vec<u8>> {
    let now = Now {
        wall: TIME,
        mono: MonoMs(0),
    };
    let config = LogConfig {
        index_interval_bytes: 1,
        ..LogConfig::default()
    };
    let (mut log, segment) = (Log::new(now, config, Offset::ZERO), segment());
    log.begin_epoch(EPOCH);
    for batch in Batches::new(&segment).flatten() {
        let appended = log.append(now, &BatchInfo::from(&batch), EPOCH);
        appended.expect("the batches are in order");
    }
    let (size, end) = (segment.len() as i64, log.log_end_offset().0);
    let numbers = [0, size, end, TIME.0, TIME.0, 0].map(i64::to_be_bytes);
    vec![joined(&[
        segment,
        numbers.concat(),
        encode_offsets(log.active().index.offset_entries()),
        encode_times(log.active().index.time_entries()),
        aborted(),
        format_leader_epochs(log.epochs().entries()).into_bytes(),
        log.producers().encode_snapshot(),
    ])]
}

/// The entries that are read from a `.txnindex` are its beginning.
fn fuzz_aborted(bytes: &[u8]) -> bool {
    let aborted: Vec<AbortedTxn> = decode_aborted(bytes).collect();
    assert!(bytes.starts_with(&encode_aborted(&aborted)));
    !aborted.is_empty()
}

fn aborted() -> Vec<u8> {
    encode_aborted(&[1, 2].map(|last| AbortedTxn {
        producer_id: ProducerId(9),
        first_offset: Offset::ZERO,
        last_offset: Offset(last),
        last_stable_offset: Offset(last),
    }))
}

#[test]
fn changed_segments_and_journals_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(&[SEGMENTS, JOURNALS].concat(), 1500);
}
