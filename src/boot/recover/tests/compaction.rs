//! Compactions of Ringlog's that a crash interrupts.

use std::collections::BTreeMap;

use super::*;
use crate::limits::COMPACTION_SMALL_STEP_BYTES;
use crate::log::compaction::Dirt;
use crate::log::compaction::{Compacted, CompactionRules, swap_steps};
use crate::log::transactions::{AbortedTxn, encode_aborted};
use crate::protocol::records::Batches;
use crate::shard::maintenance::compaction::pass::{Pass, Step, Task, swap};

const RULES: CompactionRules = CompactionRules {
    min_lag_ms: 0,
    max_lag_ms: i64::MAX,
    min_dirty_ratio: 0.0,
};

/// One record at each offset. Every tenth has the same key.
fn keyed(from: i64, to: i64) -> Vec<u8> {
    let batch = |offset: i64| {
        let mut batch = BatchBuilder::new().base_offset(Offset(offset));
        let (key, value) = ([(offset % 10) as u8], offset.to_be_bytes());
        batch.push(NOW.wall, Some(&key), Some(&value), &[]);
        batch.build().unwrap()
    };
    (from..to).flat_map(batch).collect()
}

impl Bench {
    /// The segments 0, 100, 200 and 300 of a log.
    fn keyed() -> Bench {
        let mut bench = Bench::new();
        bench.config.cleanup_compact = true;
        for base in [0, 100, 200, 300] {
            bench.write(base, FileKind::Log, &keyed(base, base + 100));
        }
        for base in [0, 100, 200] {
            bench.seal(base, base + 100);
        }
        bench.sync_up_to(400);
        bench
    }

    /// Compacts a log up to the moment at which the files of the first new segment are complete.
    fn compact(&self, log: &Log) -> (Pass, Compacted) {
        self.compact_dirt(log.dirt(None, log.log_end_offset(), NOW.wall, &RULES))
    }

    fn pass(&self, dirt: Dirt) -> Pass {
        Pass::new(Task {
            directory: self.root.path().to_owned(),
            config: self.config.clone(),
            from: dirt.from,
            sources: dirt.sources,
            aborted: Vec::new(),
            producers: BTreeMap::new(),
            keys_bytes: 1 << 20,
            now: NOW.wall,
            delete_retention_ms: 0,
            uncopied: None,
        })
    }

    fn compact_dirt(&self, dirt: Dirt) -> (Pass, Compacted) {
        let mut pass = self.pass(dirt);
        loop {
            match pass.step(COMPACTION_SMALL_STEP_BYTES).unwrap() {
                Step::Part { .. } => {}
                Step::Segment(new, _) => return (pass, *new),
                Step::End(_) => panic!("no new segment"),
            }
        }
    }

    /// The value of each key, and the number of records.
    fn values(&self, log: &Log) -> (BTreeMap<u8, Vec<u8>>, usize) {
        let (mut values, mut count) = (BTreeMap::new(), 0);
        for segment in log.segments() {
            let bytes = fs::read(self.path(segment.base_offset.get(), FileKind::Log)).unwrap();
            assert_eq!(bytes.len(), segment.size_bytes as usize);
            for batch in Batches::new(&bytes) {
                let batch = batch.unwrap();
                for record in batch.records(batch.payload()) {
                    let record = record.unwrap();
                    values.insert(record.key.unwrap()[0], record.value.unwrap().to_vec());
                    count += 1;
                }
            }
        }
        (values, count)
    }
}

#[test]
fn a_crash_at_any_step_leaves_the_old_segments_or_the_new_one() {
    let all_steps = {
        let bench = Bench::keyed();
        let log = bench.check_end(None, 400);
        swap_steps(&bench.compact(&log).1.replaces, false).len()
    };
    let mut completed = Vec::new();
    for done in 0..=all_steps {
        let bench = Bench::keyed();
        let log = bench.check_end(None, 400);
        let (values, count) = bench.values(&log);
        assert_eq!((values.len(), count), (10, 400));
        let (_pass, new) = bench.compact(&log);
        let steps = swap_steps(&new.replaces, false);
        assert!(swap(bench.root.path(), &steps[..done]).1.is_ok());
        for _ in 0..2 {
            let log = bench.check_end(None, 400);
            let (left, count) = bench.values(&log);
            assert_eq!(left, values, "after {done} steps");
            assert!([(2, 110), (4, 400)].contains(&(log.segments().count(), count)));
            completed.push(count < 400);
        }
        let names = fs::read_dir(bench.root.path()).unwrap();
        let mut names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let leftovers = [".cleaned", ".swap", ".deleted"];
        assert!(names.all(|name| !leftovers.iter().any(|end| name.ends_with(end))));
    }
    assert!(completed.is_sorted() && !completed[0] && completed[2 * all_steps]);
}

#[test]
fn a_batch_with_a_changed_offset_stops_a_compaction() {
    let bench = Bench::keyed();
    let log = bench.check_end(None, 400);
    bench.patch(100, 0, &150i64.to_be_bytes());
    let dirt = log.dirt(None, log.log_end_offset(), NOW.wall, &RULES);
    let mut pass = bench.pass(dirt);
    let mut steps = std::iter::repeat_with(|| pass.step(COMPACTION_SMALL_STEP_BYTES));
    let last = steps.find(|step| !matches!(step, Ok(Step::Part { .. })));
    assert!(matches!(last, Some(Err(_))));
}

#[test]
fn a_shortened_segment_is_not_taken_for_a_compacted_one() {
    // Only the time index names the last batch.
    for end in [100, 150, 190] {
        let bench = Bench::keyed();
        bench.write(100, FileKind::Log, &batches(100, 200));
        bench.seal(100, 200);
        bench.write(100, FileKind::Log, &batches(100, end));
        for _ in 0..2 {
            let refusal = bench.recover(None).unwrap_err().to_string();
            assert!(refusal.contains("its indexes refer to offset"), "{refusal}");
        }
        for kind in [FileKind::Index, FileKind::TimeIndex] {
            fs::remove_file(bench.path(100, kind)).unwrap();
        }
        for _ in 0..2 {
            bench.check_end(None, 400);
        }
    }
}

/// Otherwise retention would keep it, and all segments after it.
#[test]
fn a_segment_without_records_is_as_old_as_they_were() {
    let bench = Bench::keyed();
    let log = bench.check_end(None, 400);
    let mut dirt = log.dirt(None, log.log_end_offset(), NOW.wall, &RULES);
    dirt.sources[1].next_base = Offset(1 << 31); // Too far to be joined with the first.
    let (_pass, new) = bench.compact_dirt(dirt);
    assert_eq!((new.segment.size_bytes, new.end), (61, Offset(100)));
    assert_eq!(new.segment.largest_timestamp(), NOW.wall);
}

#[test]
fn a_compaction_that_is_given_up_leaves_nothing_behind() {
    let bench = Bench::keyed();
    let log = bench.check_end(None, 400);
    let count = || fs::read_dir(bench.root.path()).unwrap().count();
    let before = count();
    let mut dirt = log.dirt(None, log.log_end_offset(), NOW.wall, &RULES);
    assert_eq!(dirt.sources.len(), 3);
    bench.patch(100, 100, b"damage");
    dirt.from = Offset(200);
    let mut pass = bench.pass(dirt);
    let failure = loop {
        if let Err(failure) = pass.step(COMPACTION_SMALL_STEP_BYTES) {
            break failure.to_string();
        }
    };
    assert!(failure.contains("00000000000000000100.log"), "{failure}");
    drop(pass);
    assert_eq!(count(), before);
}

/// Retention has renamed the `.log` of a segment, and none of its other files.
#[test]
fn nothing_is_left_of_a_segment_whose_deletion_was_interrupted() {
    let bench = Bench::keyed();
    let aborted = AbortedTxn {
        producer_id: ProducerId(9),
        first_offset: Offset(5),
        last_offset: Offset(6),
        last_stable_offset: Offset(7),
    };
    bench.write(0, FileKind::TxnIndex, &encode_aborted([&aborted]));
    let log = bench.path(0, FileKind::Log);
    fs::rename(&log, log.with_extension("log.deleted")).unwrap();
    let (log, tail) = bench.recover(None).unwrap();
    assert_eq!(log.log_start_offset(), Offset(100));
    assert_eq!(tail.transactions.aborted, []);
    for kind in [FileKind::Index, FileKind::TimeIndex, FileKind::TxnIndex] {
        assert!(!bench.path(0, kind).exists(), "{kind:?}");
    }
}

/// On a full disk, retention deletes a segment without the snapshot at its end. It had the marker of an open transaction.
#[test]
fn a_snapshot_before_the_first_segment_does_not_count() {
    let bench = Bench::new();
    let open = BatchBuilder::new().producer(ProducerId(9), ProducerEpoch(0), 0);
    let mut open = open.transactional();
    open.push(NOW.wall, None, None, &[]);
    bench.write(0, FileKind::Log, &open.build().unwrap());
    bench.seal(0, 1);
    for kind in [FileKind::Log, FileKind::Index, FileKind::TimeIndex] {
        fs::remove_file(bench.path(0, kind)).unwrap();
    }
    bench.write(100, FileKind::Log, &keyed(100, 110));
    let (_, tail) = bench.recover(None).unwrap();
    assert_eq!(tail.transactions.first_unstable, None);
    assert!(!bench.path(1, FileKind::Snapshot).exists());
}
