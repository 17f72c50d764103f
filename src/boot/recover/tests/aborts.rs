//! Aborted transactions whose `.txnindex` files are missing or incomplete.

use super::*;
use crate::log::transactions::encode_aborted;
use crate::protocol::records::EndTxnMarker;

/// One batch for each letter: a record of a transaction, its abort, or its commit.
pub(super) fn segment(base: i64, letters: &str) -> Vec<u8> {
    let (id, epoch) = (ProducerId(9), ProducerEpoch(0));
    let batch = |(offset, letter): (i64, char)| {
        let mut bytes = if letter == 'r' {
            let batch = BatchBuilder::new().producer(id, epoch, offset as i32);
            let mut batch = batch.transactional();
            batch.push(NOW.wall, None, None, &[]);
            batch.build().unwrap()
        } else {
            let marker = EndTxnMarker {
                committed: letter == 'c',
                coordinator_epoch: 0,
            };
            marker.batch(NOW.wall, id, epoch).unwrap()
        };
        bytes[..8].copy_from_slice(&offset.to_be_bytes());
        bytes[12..16].fill(0); // The leader epoch.
        bytes
    };
    (base..).zip(letters.chars()).flat_map(batch).collect()
}

/// The first and the last offset of each aborted transaction.
fn aborted(bench: &Bench) -> Vec<(i64, i64)> {
    let (_, tail) = bench.recover(None).unwrap();
    let all = tail.transactions.aborted.iter();
    all.map(|it| (it.first_offset.0, it.last_offset.0))
        .collect()
}

/// A start without the oldest segments removes their other files.
#[test]
fn a_restored_segment_has_its_aborts_again() {
    let segments = [(0, "rar"), (3, "rarc"), (7, "ra"), (9, "rc")];
    let all = [(0, 1), (2, 4), (7, 8)];
    for away in [1, 2] {
        let bench = Bench::new();
        let restore = |segments: &[(i64, &str)]| {
            for (base, letters) in segments {
                bench.write(*base, FileKind::Log, &segment(*base, letters));
            }
        };
        restore(&segments);
        assert_eq!(aborted(&bench), all);
        let nobody = Producers::default().encode_snapshot();
        bench.write(9, FileKind::Snapshot, &nobody);
        for (base, _) in &segments[..away] {
            let log = bench.path(*base, FileKind::Log);
            fs::write(log.with_extension("gap"), "").unwrap();
            fs::remove_file(log).unwrap();
        }
        assert_eq!(aborted(&bench), all[away..]);
        restore(&segments[..away]);
        for _ in 0..2 {
            assert_eq!(aborted(&bench), all, "{away}");
        }
    }
}

#[test]
fn a_snapshot_shows_where_an_aborted_transaction_began() {
    let bench = Bench::new();
    for (base, letters) in [(0, "rcr"), (3, "ra"), (5, "rc")] {
        bench.write(base, FileKind::Log, &segment(base, letters));
    }
    bench.seal(0, 3);
    let mut producers = Producers::default();
    for batch in crate::protocol::records::Batches::new(&segment(0, "rcr")).flatten() {
        producers.replay_batch(batch.header(), batch.bytes());
    }
    bench.write(3, FileKind::Snapshot, &producers.encode_snapshot());
    let nobody = Producers::default().encode_snapshot();
    bench.write(5, FileKind::Snapshot, &nobody);
    assert_eq!(aborted(&bench), [(2, 4)]);
}

#[test]
fn aborts_outlast_the_loss_of_their_file_and_of_snapshots() {
    // The segment with the abort is scanned for lack of indexes, or walked for lack of a later snapshot.
    for (sealed, snapshot) in [(2, Some(6)), (3, None)] {
        let bench = Bench::new();
        let segments = [(0, "rcr"), (3, "r"), (4, "ra"), (6, "rc")];
        for (base, letters) in segments {
            bench.write(base, FileKind::Log, &segment(base, letters));
        }
        for (base, letters) in &segments[..sealed] {
            let end = base + letters.len() as i64;
            bench.seal(*base, end);
            fs::remove_file(bench.path(end, FileKind::Snapshot)).unwrap();
        }
        bench.sync_up_to(8);
        for snapshot in [snapshot, Some(8)] {
            if let Some(offset) = snapshot {
                bench.write(
                    offset,
                    FileKind::Snapshot,
                    &Producers::default().encode_snapshot(),
                );
            }
            assert_eq!(aborted(&bench), [(2, 5)], "{sealed} {snapshot:?}");
        }
    }
}

/// A shutdown writes the indexes and the snapshot of the newest segment, and syncs them only at its end.
#[test]
fn an_interrupted_shutdown_loses_no_aborts() {
    // The first sector of a torn entry has its producer and its first offset.
    let torn =
        |last_offset: i64| [[0; 18].as_slice(), &last_offset.to_be_bytes(), &[0; 8]].concat();
    let (same_marker, no_marker) = (torn(5), torn(3));
    for left in [
        None,
        Some(&[][..]),
        Some(&[0; 68]),
        Some(&same_marker),
        Some(&no_marker),
    ] {
        let bench = Bench::new();
        bench.write(0, FileKind::Log, &segment(0, "rarcra"));
        bench.seal(0, 6);
        let nobody = Producers::default().encode_snapshot();
        bench.write(6, FileKind::Snapshot, &nobody);
        if let Some(bytes) = left {
            bench.write(0, FileKind::TxnIndex, bytes);
        }
        assert_eq!(aborted(&bench), [(0, 1), (4, 5)], "{left:?}");
    }
}

#[test]
fn sealed_segments_with_many_aborts_leave_them_in_their_files() {
    let bench = Bench::new();
    for (base, count) in [(0, 1_500), (3_000, 1), (3_002, 10)] {
        bench.write(base, FileKind::Log, &segment(base, &"ra".repeat(count)));
    }
    // The first start scans the segments, the second one reads their headers, and the third one trusts their files.
    for start in 0..3 {
        let (_, tail) = bench.recover((start > 0).then_some(3_022)).unwrap();
        let blocks = tail.evicted_aborts.overlapping(Offset(0)..Offset(3_022));
        assert_eq!((tail.transactions.aborted.len(), blocks.count()), (11, 2));
        if start == 1 {
            complete_history(&bench, 3_022);
        }
    }
}

#[test]
fn a_stray_entry_does_not_replace_an_evicted_one() {
    let bench = Bench::new();
    for (base, count) in [(0, 1), (2, 10), (22, 0)] {
        bench.write(base, FileKind::Log, &segment(base, &"ra".repeat(count)));
    }
    let mut stray = bench.recover(None).unwrap().1.transactions.aborted[0];
    stray.last_offset = Offset(3);
    bench.write(0, FileKind::TxnIndex, &encode_aborted([&stray]));
    complete_history(&bench, 22);
    let aborted = bench.recover(Some(22)).unwrap().1.transactions.aborted;
    assert_eq!(
        Vec::from_iter(aborted.iter().map(|it| it.last_offset.0)),
        [1]
    );
}

/// Writes the files without which a start reads the batch headers of sealed segments.
fn complete_history(bench: &Bench, end: i64) {
    bench.write(
        end,
        FileKind::Snapshot,
        &Producers::default().encode_snapshot(),
    );
    let epochs = bench.path(0, FileKind::Log).with_file_name(LEADER_EPOCHS);
    fs::write(epochs, "0\n1\n0 0\n").unwrap();
}

#[test]
fn a_rebuild_tolerates_damaged_records_but_no_damaged_markers() {
    let bench = Bench::new();
    let mut first = segment(0, &format!("rara{}", "rc".repeat(8)));
    bench.write(0, FileKind::Log, &first);
    bench.write(20, FileKind::Log, &[]);
    bench.recover(None).unwrap();
    complete_history(&bench, 20);
    let count = || {
        bench
            .recover(Some(20))
            .map(|it| it.1.transactions.aborted.len())
    };
    let index = bench.path(0, FileKind::TxnIndex);
    let intact = fs::read(&index).unwrap();
    first[segment(0, "r").len() - 1] ^= 1;
    bench.write(0, FileKind::Log, &first);
    fs::remove_file(&index).unwrap();
    assert_eq!(count().unwrap(), 2);
    assert_eq!(fs::read(&index).unwrap(), intact);
    // The first abort becomes a commit, or loses its control flag.
    for (at, bit) in [(69, 1), (22, 0x20)] {
        let mut damaged = first.clone();
        damaged[segment(0, "r").len() + at] ^= bit;
        bench.write(0, FileKind::Log, &damaged);
        bench.write(0, FileKind::TxnIndex, &intact[..34]);
        assert!(count().is_err());
        bench.write(0, FileKind::TxnIndex, &intact);
        assert_eq!(count().unwrap(), 2);
    }
    fs::remove_file(index.with_file_name(crate::log::files::ABORT_CHECKSUMS)).unwrap();
    assert_eq!(count().unwrap(), 2);
}
