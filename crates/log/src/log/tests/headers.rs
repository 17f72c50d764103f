//! Damage that no checksum shows: in base offsets, lengths, leader epochs and indexes.

use crate::base::{LeaderEpoch, Offset, TimestampMs};
use crate::log::fetched::{Refused, Wanted};
use crate::log::locate::{ColdFound, LocateError, find_range, find_range_to_copy};
use crate::log::scrub::{Closed, Damage};
use crate::log::{ColdRead, EpochEntry, LeaderEpochs, OffsetEntry, ScanFrom, Segment};
use crate::protocol::records::{BatchBuilder, BatchHeader, Batches, HEADER_BYTES, emptied};

/// The base offset and the epoch of each batch. All have two records and the same size.
type Shape<'a> = &'a [(i64, i32)];

const DENSE: Shape<'_> = &[(16, 1), (18, 1), (20, 1), (22, 2), (24, 2), (26, 2)];
const COMPACTED: Shape<'_> = &[(17, 1), (20, 1), (22, 1), (30, 2), (40, 2), (45, 3)];

fn file(shape: Shape<'_>) -> Vec<u8> {
    let batch = |&(base, epoch): &(i64, i32)| {
        let batch = BatchBuilder::new().base_offset(Offset(base));
        let mut batch = batch.leader_epoch(LeaderEpoch(epoch));
        for _ in 0..2 {
            batch.push(TimestampMs(0), None, Some(b"value"), &[]);
        }
        batch.build().unwrap()
    };
    shape.iter().flat_map(batch).collect()
}

fn size() -> usize {
    file(&[(0, 0)]).len()
}

/// The dense segment with each bit of each header flipped in turn, and the number of that batch.
fn flips() -> impl Iterator<Item = (usize, Vec<u8>)> {
    let bits = (0..DENSE.len()).flat_map(|at| (0..8 * HEADER_BYTES).map(move |bit| (at, bit)));
    bits.map(|(at, bit)| {
        let mut file = file(DENSE);
        file[at * size() + bit / 8] ^= 1 << (bit % 8);
        (at, file)
    })
}

fn history(shape: Shape<'_>) -> LeaderEpochs {
    LeaderEpochs::from_entries(shape.iter().map(|&(start, epoch)| EpochEntry {
        epoch: LeaderEpoch(epoch),
        start_offset: Offset(start),
    }))
}

fn wanted(from: i64) -> Wanted {
    Wanted {
        from: Offset(from),
        to: Offset(i64::MAX),
        may_be_within: from == 5,
        leader_epoch: LeaderEpoch(3),
    }
}

/// A read of a segment that begins at offset 16, and ends before `end`.
fn read(file: &[u8], target: i64, end: i64, max_bytes: usize) -> ColdRead {
    ColdRead {
        segment: Offset(16),
        scan_from: ScanFrom::IndexFile,
        target: Offset(target),
        max_bytes: max_bytes as u32,
        min_one_batch: true,
        end_position: file.len() as u32,
        is_end_exact: true,
        end_offset: Offset(100),
        next_segment: Some(Offset(end)),
    }
}

fn index(shape: Shape<'_>) -> Vec<OffsetEntry> {
    let entry = |(at, (base, _)): (usize, &(i64, i32))| OffsetEntry {
        relative_offset: (base + 1 - 16) as u32,
        position: (at * size()) as u32,
    };
    shape.iter().enumerate().skip(1).map(entry).collect()
}

/// The bytes that a follower has of a leader's file, until it reaches the end or gets no further.
fn copy(file: &Vec<u8>, shape: Shape<'_>, index: &[OffsetEntry], max_bytes: usize) -> Vec<u8> {
    let (mut at, mut copied, end) = (16, Vec::new(), shape[shape.len() - 1].0 + 2);
    while at < end {
        let is_before = |it: &&OffsetEntry| 16 + i64::from(it.relative_offset) < at;
        let from = index.iter().rfind(is_before).map_or(0, |it| it.position);
        let read = read(file, at, end, max_bytes);
        let (position, len) = match find_range_to_copy(file, from, &read, &history(shape)) {
            Ok(ColdFound::Range { position, len }) => (position as usize, len as usize),
            Ok(nothing) => panic!("{nothing:?} at offset {at}"),
            Err(_) => break,
        };
        let Ok(usable) = wanted(at).check(&file[position..position + len]) else {
            break;
        };
        let last = Batches::new(usable).last().expect("progress").unwrap();
        at = last.header().next_offset().0;
        copied.extend_from_slice(usable);
    }
    copied
}

/// The first damage, in a check of `step` bytes at a time from the place before `offset` on.
fn scrub(file: &Vec<u8>, shape: Shape<'_>, offset: i64, step: u32) -> Option<Damage> {
    let size_bytes = file.len() as u32;
    let closed = Closed {
        file,
        segment: Segment {
            size_bytes,
            ..Segment::empty(Offset(16), TimestampMs(0))
        },
        next_base: Offset(shape[shape.len() - 1].0 + 2),
    };
    let index = index(shape);
    let mut from = closed.place_before(Offset(offset), &index, &history(shape));
    while from.position < size_bytes {
        let end = closed.intact_in_epochs(from, step, &history(shape), |_| {});
        if end.position < from.position.saturating_add(step).min(size_bytes) {
            return Some(closed.damage_at(end, index.iter().map(|it| it.position)));
        }
        from = end;
    }
    None
}

fn response_sizes() -> [usize; 5] {
    [1, 2 * size(), 2 * size() + 20, 3 * size() - 1, 1 << 20]
}

#[test]
fn a_response_is_used_as_far_as_it_is_confirmed() {
    let (offset, epoch) = (Err("offset"), Err("epoch"));
    // The batches, the bytes that are cut off, and the number of usable batches.
    let cases: [(Shape<'_>, usize, _); 15] = [
        (&[], 0, Ok(0)),
        (&[(16, 1), (18, 1)], 0, Ok(2)),
        (&[(16, 1), (18, 1)], 1, Ok(1)),
        (&[(16, 1)], 1, Err("batch")),
        (&[(30, 2)], 0, Ok(1)),
        (&[(16, 1), (30, 1)], 0, Ok(1)),
        (&[(16, 1), (18, 2)], 0, Ok(1)),
        (&[(16, 1), (30, 2), (40, 2)], 1, Ok(2)),
        (&[(16, 1), (30, 2), (40, 2)], size() - 20, Ok(1)),
        (&[(16, -1), (18, 0), (20, 0)], 0, Ok(3)),
        (&[(15, 1)], 0, offset),
        (&[(16, 1), (26, 1), (20, 1)], 1, offset),
        (&[(16, 1), (18, 4)], 0, epoch),
        (&[(16, 1), (18, 3), (20, 1)], 0, epoch),
        (&[(16, i32::MIN)], 0, epoch),
    ];
    for (shape, cut, expected) in cases {
        let file = file(shape);
        let found = match wanted(16).check(&file[..file.len() - cut]) {
            Ok(usable) => Ok(usable.len() / size()),
            Err(Refused::Batch(_)) => Err("batch"),
            Err(Refused::Offset { .. } | Refused::LastOffset(_)) => offset,
            Err(Refused::Epoch { .. }) => epoch,
        };
        assert_eq!(found, expected, "{shape:?} {cut}");
    }
    assert!(wanted(5).check(&file(&[(4, 1)])).is_ok(), "the log start");
    assert!(wanted(5).check(&file(&[(3, 1)])).is_err());
}

#[test]
fn a_batch_with_an_impossible_last_offset_is_refused() {
    for (base, delta) in [(16, -1_i32), (16, i32::MIN), (i64::MAX - 1, 1)] {
        let mut batch = file(&[(16, 1)]);
        batch[..8].copy_from_slice(&base.to_be_bytes());
        batch[23..27].copy_from_slice(&delta.to_be_bytes());
        let batch = crate::protocol::records::with_checksums(&batch);
        let refused = Err(Refused::LastOffset(Offset(base)));
        assert_eq!(wanted(16).check(&batch), refused);
    }
}

#[test]
fn a_repair_minds_only_the_damage_that_may_be_in_its_records() {
    let to = Offset(20);
    let check = |shape| {
        Wanted { to, ..wanted(16) }
            .check(&file(shape))
            .map(<[u8]>::len)
    };
    assert_eq!(check(&[(16, 1), (18, 1), (4, 1)]), Ok(2 * size()));
    assert!(check(&[(16, 1), (26, 1), (20, 1)]).is_err());
    assert!(check(&[(24, 1), (18, 1)]).is_err());
}

#[test]
fn no_flipped_bit_of_a_header_is_copied_and_the_check_finds_its_batch() {
    let intact = file(DENSE);
    for (at, file) in flips() {
        let header = &file[at * size()..][..HEADER_BYTES];
        for max_bytes in response_sizes() {
            for index in [index(DENSE), Vec::new()] {
                let copied = copy(&file, DENSE, &index, max_bytes);
                assert!(intact.starts_with(&copied), "{at} {header:?} {max_bytes}");
            }
        }
        // The follower's offset, or the start of the segment.
        for (offset, step) in [(DENSE[at].0, 1), (16, 1), (16, u32::MAX)] {
            let Damage { from, to, .. } = scrub(&file, DENSE, offset, step).expect("damage");
            let found = [from, to].map(|it| (it.position as usize, it.offset.0));
            let expected = [at, at + 1].map(|at| (at * size(), 16 + 2 * at as i64));
            assert_eq!(found, expected, "{header:?} {offset} {step}");
        }
    }
}

#[test]
fn gaps_are_copied_and_are_no_damage() {
    let file = file(COMPACTED);
    for max_bytes in response_sizes() {
        assert_eq!(copy(&file, COMPACTED, &index(COMPACTED), max_bytes), file);
    }
    for offset in 16..47 {
        assert_eq!(scrub(&file, COMPACTED, offset, 1), None);
    }
}

#[test]
fn of_two_batches_that_overlap_after_a_gap_either_may_have_moved() {
    for (at, base) in [(3, 39), (4, 31)] {
        let mut shape = COMPACTED.to_vec();
        shape[at].0 = base;
        let damage = scrub(&file(&shape), COMPACTED, 16, u32::MAX).unwrap();
        assert_eq!((damage.from.offset.0, damage.to.offset.0), (24, 45));
    }
}

#[test]
fn only_a_single_batch_with_another_epoch_is_damage() {
    // The epochs of the batches, those of the history, and the damaged offset.
    for (epochs, known, expected) in [
        ([1, 3, 3, 5, 5], [1, 1, 1, 5, 5], None),
        ([-1, -1, 1, 1, 1], [1; 5], None),
        // The log was restored into a new topic.
        ([0, 6, 7, 7, 0], [0; 5], None),
        // A recovery has taken the damaged epoch into the history.
        ([3, 3, 1, 3, 3], [3, 3, 1, 3, 3], Some(20)),
    ] {
        let shape = |epochs: [i32; 5]| (16..).step_by(2).zip(epochs).collect::<Vec<_>>();
        let step = if expected.is_some() { u32::MAX } else { 1 };
        let damage = scrub(&file(&shape(epochs)), &shape(known), 16, step);
        assert_eq!(damage.map(|it| it.from.offset.0), expected, "{epochs:?}");
    }
}

#[test]
fn a_check_of_a_restored_log_finds_no_damage_wherever_it_begins() {
    let shape = |epochs: &[i32]| (16..).step_by(2).zip(epochs.to_vec()).collect::<Vec<_>>();
    for restored in 2..7 {
        let mut epochs = [0; 8];
        epochs[..restored].fill(7);
        for offset in 16..32 {
            let damage = scrub(&file(&shape(&epochs)), &shape(&[0; 8]), offset, 1);
            assert_eq!(damage, None, "{epochs:?} from {offset}");
        }
    }
}

#[test]
fn a_read_skips_no_record_for_a_damaged_header() {
    for (at, file) in flips() {
        let (target, position) = (DENSE[at].0, at * size());
        for from in [0, position.saturating_sub(size())] {
            match find_range(&file, from as u32, &read(&file, target, 28, 1)) {
                Ok(ColdFound::Range { position: it, .. }) => assert_eq!(it, position as u64),
                Ok(nothing) => panic!("{nothing:?} for {:?}", &file[position..][..HEADER_BYTES]),
                Err(_) => {}
            }
        }
    }
}

#[test]
fn a_read_skips_no_record_for_a_damaged_index() {
    let file = file(DENSE);
    let (position, len) = (size() as u64, size() as u64);
    for from in (0..=DENSE.len() + 1).map(|at| (at * size()) as u32) {
        let found = find_range(&file, from, &read(&file, 18, 28, 1));
        assert_eq!(found.unwrap(), ColdFound::Range { position, len }, "{from}");
    }
}

#[test]
fn a_batch_beyond_the_end_of_the_log_is_an_error() {
    let file = file(&[(16, 1), (1042, 1)]);
    let newest = ColdRead {
        next_segment: None,
        ..read(&file, 18, 0, 1)
    };
    let found = find_range(&file, 0, &newest);
    assert!(matches!(found, Err(LocateError::Order { .. })));
    // A consumer passes batches without records.
    let empty = emptied(&BatchHeader::parse(&file).unwrap()).unwrap();
    let file = [&empty, &file[size()..]].concat();
    assert!(find_range(&file, 0, &read(&file, 16, 20, 1)).is_err());
}
