use std::cell::Cell;

use super::*;
use crate::protocol::records::{BatchBuilder, Codec, emptied};

/// The offsets and timestamps of records, with one list for each batch.
type Batches<'a> = &'a [&'a [(i64, i64)]];

fn segment(batches: Batches<'_>, codec: Codec) -> Vec<u8> {
    let mut file = Vec::new();
    for records in batches {
        let base = records[0].0;
        let mut builder = BatchBuilder::new()
            .codec(codec, None)
            .leader_epoch(LeaderEpoch(4))
            .base_offset(Offset(base));
        for (offset, timestamp) in *records {
            let delta = (offset - base) as i32;
            builder.push_at(delta, TimestampMs(*timestamp), None, Some(b"value"), &[]);
        }
        file.extend_from_slice(&builder.build().unwrap());
    }
    file
}

fn all(file: &[u8]) -> Extent {
    Extent {
        from: 0,
        end: file.len() as u64,
    }
}

fn find_offset(
    file: &impl ReadAt,
    extent: Extent,
    target: Offset,
) -> Result<Option<BatchAt>, LocateError> {
    let read = cold_read(target.0, (i64::MAX, extent.end as u32), 0, true);
    super::find_offset(&mut Scan::new(file, extent), &read).map(|(found, _)| found)
}

/// Offsets 13 to 19 are missing, as after compaction. Timestamps are out of order.
const BATCHES: Batches<'static> = &[
    &[(10, 100), (11, 300), (12, 200)],
    &[(20, 250)],
    &[(21, 400), (22, 150), (23, 400)],
];

#[test]
fn offsets_are_found_in_their_batch_or_after_a_gap() {
    let file = segment(BATCHES, Codec::None);
    let found = |target| {
        let found = find_offset(&file, all(&file), Offset(target)).unwrap();
        found.map(|batch| batch.header.base_offset.0)
    };
    assert_eq!(found(0), Some(10));
    assert_eq!(found(10), Some(10));
    assert_eq!(found(12), Some(10));
    assert_eq!(found(13), Some(20));
    assert_eq!(found(20), Some(20));
    assert_eq!(found(23), Some(21));
    assert_eq!(found(24), None);
}

#[test]
fn a_search_ends_at_the_extent_and_at_zeros_it_fails() {
    let mut file = segment(BATCHES, Codec::None);
    let end = file.len() as u64;
    file.resize(file.len() + 200, 0);
    let found = |end| find_offset(&file, Extent { from: 0, end }, Offset(99));
    assert!(found(end).unwrap().is_none());
    assert!(found(end - 1).is_err(), "the last batch is cut");
    let error = found(end + 200).unwrap_err();
    assert!(matches!(error, LocateError::Batch { position, .. } if position == end));
}

fn cold_read(target: i64, end: (i64, u32), max_bytes: u32, min_one_batch: bool) -> ColdRead {
    ColdRead {
        segment: Offset(10),
        scan_from: crate::log::ScanFrom::Position(0),
        target: Offset(target),
        max_bytes,
        min_one_batch,
        end_position: end.1,
        is_end_exact: true,
        end_offset: Offset(end.0),
        next_segment: None,
    }
}

#[test]
fn a_range_ends_below_an_offset_whose_position_is_unknown() {
    let file = segment(BATCHES, Codec::None);
    let all = file.len() as u32;
    let batches: Vec<BatchAt> = {
        let mut scan = Scan::new(&file, extent(0, all));
        std::iter::from_fn(|| scan.next().unwrap()).collect()
    };
    for batch in &batches {
        let end_offset = batch.header.next_offset();
        let read = ColdRead {
            is_end_exact: false,
            ..cold_read(10, (end_offset.0, all), 100_000, true)
        };
        let len = batch.end();
        let expected = ColdFound::Range { position: 0, len };
        assert_eq!(find_range(&file, 0, &read).unwrap(), expected);
    }
}

#[test]
fn a_range_ends_after_its_last_complete_batch() {
    let file = segment(BATCHES, Codec::None);
    let (mut scan, mut before) = (Scan::new(&file, extent(0, file.len() as u32)), Offset::ZERO);
    while let Some(batch) = scan.next().unwrap() {
        let end = |end| end_offset(&file, Extent { from: 0, end }).unwrap();
        assert_eq!(end(batch.end() - 1), before);
        assert_eq!(end(batch.end()), batch.header.next_offset());
        before = batch.header.next_offset();
    }
}

#[test]
fn only_consumers_skip_batches_without_records() {
    let without_records = |base| {
        let batch = segment(&[&[(base, 100)]], Codec::None);
        emptied(&BatchHeader::parse(&batch).unwrap()).unwrap()
    };
    let empty = [without_records(10), without_records(11)].concat();
    let file = [empty.clone(), segment(&[&[(12, 100)]], Codec::None)].concat();
    let (start, all) = (empty.len() as u32, file.len() as u32);
    let range = |from: u32, to: u32| ColdFound::Range {
        position: from.into(),
        len: (to - from).into(),
    };
    let next = Some(Offset(13));
    for (end, next_segment, expected) in [
        ((13, all), None, range(start, all)),
        ((13, all), next, range(start, all)),
        ((12, start), None, range(0, start)),
        ((12, start), next, ColdFound::NextSegment),
        ((12, all), None, range(0, all)),
    ] {
        let read = ColdRead {
            next_segment,
            ..cold_read(10, end, 1 << 20, true)
        };
        assert_eq!(find_range(&file, 0, &read).unwrap(), expected, "{read:?}");
        let copied = find_range_to_copy(&file, 0, &read, &LeaderEpochs::default()).unwrap();
        assert_eq!(copied, range(0, end.1), "{read:?}");
    }
}

#[test]
fn ranges_begin_with_a_whole_batch_and_end_at_a_bound() {
    let file = segment(BATCHES, Codec::None);
    let sizes = BATCHES
        .iter()
        .map(|batch| segment(&[batch], Codec::None).len() as u32);
    let [first, second, _] = sizes.collect::<Vec<_>>()[..] else {
        unreachable!("three batches")
    };
    let all = file.len() as u32;
    let check = |target, end, max_bytes, min_one_batch, expected: Option<(u32, u32)>| {
        let read = cold_read(target, end, max_bytes, min_one_batch);
        let expected = expected.map_or(ColdFound::Nothing, |(position, len)| ColdFound::Range {
            position: position.into(),
            len: len.into(),
        });
        let found = find_range(&file, 0, &read).unwrap();
        assert_eq!(found, expected, "{read:?}");
    };
    check(10, (24, all), 1 << 20, false, Some((0, all)));
    check(11, (24, all), 1 << 20, false, Some((0, all)));
    check(13, (24, all), 1 << 20, false, Some((first, all - first)));
    check(10, (24, all), first, false, Some((0, first)));
    // The second batch may be cut, but never the first.
    check(10, (24, all), first + 1, false, Some((0, first + 1)));
    check(10, (24, all), first - 1, true, Some((0, first)));
    check(10, (24, all), first - 1, false, None);
    // Bytes after the end position are not readable, or not written yet.
    check(
        10,
        (21, first + second),
        1 << 20,
        true,
        Some((0, first + second)),
    );
    check(
        10,
        (21, first + second + 5),
        1 << 20,
        true,
        Some((0, first + second + 5)),
    );
    check(10, (12, all), 1 << 20, true, None);
    check(21, (21, all), 1 << 20, true, None);
    let beyond = find_range(&file, 0, &cold_read(24, (30, all), 1 << 20, true));
    assert_eq!(beyond.unwrap(), ColdFound::NextSegment);
}

#[test]
fn an_index_out_of_step_costs_a_search_from_the_front() {
    let file = segment(BATCHES, Codec::None);
    let all = file.len() as u32;
    let read = cold_read(20, (24, all), 1 << 20, true);
    let expected = find_range(&file, 0, &read).unwrap();
    assert_eq!(find_range(&file, 7, &read).unwrap(), expected);
    let damaged = [&[9; 100], &file[100..]].concat();
    assert!(find_range(&damaged, 0, &read).is_err());
}

/// Otherwise consumers would continue in the next segment, and miss the batches in between.
#[test]
fn a_batch_that_claims_more_than_there_is_ends_no_segment() {
    let mut file = segment(BATCHES, Codec::None);
    let second = segment(&BATCHES[..1], Codec::None).len();
    file[second + 9] |= 0x40;
    let all = file.len() as u32;
    for from in [0, second as u32] {
        let found = find_range(&file, from, &cold_read(21, (24, all), 1 << 20, true));
        let error = found.unwrap_err();
        assert!(matches!(error, LocateError::Batch { position, .. } if position == second as u64));
    }
    assert!(find_range(&file, 0, &cold_read(11, (24, all), 1 << 20, true)).is_ok());
}

#[test]
fn timestamps_are_found_as_kafka_finds_them() {
    for codec in Codec::ALL {
        let file = segment(BATCHES, codec);
        let check = |target, start, expected: Option<(i64, i64)>| {
            let found = find_timestamp(
                &file,
                all(&file),
                TimestampMs(target),
                Offset(start),
                1 << 20,
            );
            let expected = expected.map(|(offset, timestamp)| RecordAt {
                offset: Offset(offset),
                timestamp: TimestampMs(timestamp),
                leader_epoch: Some(LeaderEpoch(4)),
            });
            assert_eq!(found.unwrap(), expected, "{target} {start} {codec:?}");
        };
        check(0, 0, Some((10, 100)));
        check(101, 0, Some((11, 300)));
        check(300, 0, Some((11, 300)));
        check(301, 0, Some((21, 400)));
        check(401, 0, None);
        check(250, 12, Some((20, 250)));
        check(400, 22, Some((23, 400)));
        check(0, 24, None);
    }
}

/// A compressed batch of this size. All its records are older than its maximum timestamp.
fn false_promise(base: i64, value_bytes: usize, max_timestamp: i64) -> Vec<u8> {
    let mut builder = BatchBuilder::new()
        .codec(Codec::Zstd, None)
        .base_offset(Offset(base));
    builder.push_at(0, TimestampMs(10), None, Some(&vec![0; value_bytes]), &[]);
    let mut batch = builder.build().unwrap();
    let mut header = BatchHeader::parse(&batch).unwrap();
    header.max_timestamp = TimestampMs(max_timestamp);
    header.crc = header.checksum(&batch[HEADER_BYTES..]);
    batch[..HEADER_BYTES].copy_from_slice(&header.encode());
    batch
}

#[test]
fn a_false_maximum_timestamp_costs_a_bounded_search() {
    const BATCH: usize = 1 << 20;
    let lies = (0..100).flat_map(|base| false_promise(base, BATCH, 500));
    let honest = segment(&[&[(100, 450)]], Codec::Zstd);
    let file: Vec<u8> = lies.chain(honest).collect();
    let find = |start, bytes_max| {
        let found = find_timestamp(&file, all(&file), TimestampMs(400), start, bytes_max);
        found
            .unwrap()
            .map(|found| (found.offset.0, found.timestamp.0))
    };
    assert_eq!(find(Offset(0), 200 * BATCH), Some((100, 450)));
    assert_eq!(find(Offset(0), 5 * BATCH), Some((0, 500)), "what it says");
    assert_eq!(find(Offset(97), 5 * BATCH), Some((100, 450)));
    // After a wrong maximum timestamp, only a limited number of batches is read.
    let file = [
        false_promise(0, 10, 500),
        segment(&BATCHES[..1], Codec::None).repeat(100),
    ]
    .concat();
    let found = find_timestamp(&file, all(&file), TimestampMs(400), Offset(0), 1000);
    assert_eq!(found.unwrap().map(|found| found.offset.0), Some(0));
}

#[test]
fn a_batch_that_cannot_be_read_is_taken_at_its_word() {
    let mut file = segment(BATCHES, Codec::Zstd);
    let second = segment(&BATCHES[..1], Codec::Zstd).len();
    file[second + HEADER_BYTES] ^= 0xff;
    let find = |target, start| {
        let (target, start) = (TimestampMs(target), Offset(start));
        let found = find_timestamp(&file, all(&file), target, start, 1 << 20);
        found
            .unwrap()
            .map(|found| (found.offset.0, found.timestamp.0))
    };
    assert_eq!(find(210, 13), Some((20, 250)));
    assert_eq!(find(250, 0), Some((11, 300)), "those before it do not mind");
}

/// A file that returns few bytes at a time, is sometimes interrupted, and counts the calls.
struct Slow {
    bytes: Vec<u8>,
    step: usize,
    calls: Cell<usize>,
}

impl ReadAt for Slow {
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        self.calls.set(self.calls.get() + 1);
        if self.step < 100 && self.calls.get().is_multiple_of(3) {
            return Err(io::ErrorKind::Interrupted.into());
        }
        let len = buf.len().min(self.step);
        self.bytes.read_at(&mut buf[..len], position)
    }
}

#[test]
fn short_reads_are_gone_on_with_and_small_batches_share_a_read() {
    let batch = |at: i64| segment(&[&[(10 + at, 100)]], Codec::None);
    let (one, bytes) = (batch(0), (0..1000).flat_map(batch).collect::<Vec<u8>>());
    let (extent, bytes_len) = (all(&bytes), bytes.len());
    let slow = Slow {
        bytes: bytes.clone(),
        step: 50,
        calls: Cell::new(0),
    };
    assert!(find_offset(&slow, extent, Offset(9999)).unwrap().is_none());
    let quick = Slow {
        bytes,
        step: usize::MAX,
        calls: Cell::new(0),
    };
    assert!(find_offset(&quick, extent, Offset(9999)).unwrap().is_none());
    // Windows double from the smallest to the largest size.
    let doublings = (WINDOW_MAX_BYTES / WINDOW_MIN_BYTES).ilog2() as usize;
    let largest = bytes_len.div_ceil(WINDOW_MAX_BYTES - one.len());
    let calls = quick.calls.get();
    assert!(calls <= doublings + largest, "{calls} reads");
}

#[test]
fn a_window_gives_what_is_there() {
    let bytes: Vec<u8> = (0..200_000u32).map(|i| i as u8).collect();
    let mut window = Window::new(&bytes, 150_000);
    for (position, len) in [
        (0, 10),
        (65_530, 20),
        (3, 140_000),
        (149_990, 50),
        (150_000, 1),
        (900_000, 9),
    ] {
        let expected = bytes[..150_000].get(position..).unwrap_or_default();
        let expected = &expected[..len.min(expected.len())];
        assert_eq!(
            window.read(position as u64, len).unwrap(),
            expected,
            "{position} {len}"
        );
    }
}
