use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::*;
use crate::base::{LeaderEpoch, MonoMs, Now, Offset, ProducerEpoch, ProducerId, TimestampMs};
use crate::log::transactions::AbortedTxn;
use crate::log::{BatchInfo, Log, LogConfig, ReadStep, Segment, SparseIndex};
use crate::protocol::records::{BatchBuilder, BatchView, Batches, Codec, EndTxnMarker};

const RETENTION_MS: i64 = 1000;
const PLENTY: usize = 1 << 16;

/// A log in memory.
#[derive(Clone, Debug, Default)]
struct Memory {
    segments: Vec<(i64, Vec<u8>)>,
    aborted: Vec<AbortedTxn>,
    end: i64,
}

/// A record as a consumer sees it: offset, key, value.
type Seen = (i64, u8, Option<u8>);

impl Memory {
    fn push(&mut self, mut batch: Vec<u8>) {
        batch[..8].copy_from_slice(&self.end.to_be_bytes());
        let view = BatchView::first(&batch).expect("a batch");
        self.end = view.header().next_offset().0;
        let segment = self.segments.last_mut().expect("a segment");
        segment.1.extend(batch);
    }

    fn roll(&mut self) {
        if self.segments.last().is_none_or(|last| !last.1.is_empty()) {
            self.segments.push((self.end, Vec::new()));
        }
    }

    fn data(&mut self, producer: Option<i64>, codec: Codec, records: &[(u8, Option<u8>)]) {
        let mut batch = BatchBuilder::new().codec(codec, None);
        if let Some(id) = producer {
            batch = batch
                .producer(ProducerId(id), ProducerEpoch(0), 0)
                .transactional();
        }
        for (key, value) in records {
            let value = value.as_ref().map(std::slice::from_ref);
            batch.push(TimestampMs(5), Some(&[*key]), value, &[]);
        }
        self.push(batch.build().expect("small"));
    }

    /// Ends a transaction that began at `first`.
    fn marker(&mut self, producer: i64, committed: bool, first: i64) {
        let marker = EndTxnMarker {
            committed,
            coordinator_epoch: 0,
        };
        let producer_id = ProducerId(producer);
        let batch = marker.batch(TimestampMs(5), producer_id, ProducerEpoch(0));
        if !committed {
            self.aborted.push(AbortedTxn {
                producer_id,
                first_offset: Offset(first),
                last_offset: Offset(self.end),
                last_stable_offset: Offset(self.end + 1),
            });
        }
        self.push(batch.expect("small"));
    }

    fn batches(&self) -> impl Iterator<Item = BatchView<'_>> {
        let all = self.segments.iter();
        all.flat_map(|(_, bytes)| Batches::new(bytes).map(|batch| batch.expect("whole")))
    }

    /// All data records, including those of aborted transactions.
    fn records(&self) -> Vec<Seen> {
        let mut all = Vec::new();
        for batch in self
            .batches()
            .filter(|it| !it.header().attributes.is_control())
        {
            assert_eq!(batch.verify_checksum(), Ok(()));
            let inflated = batch.inflate(1 << 20).expect("compressed here");
            for record in batch.records(&inflated) {
                let record = record.expect("built here");
                assert_eq!(batch.timestamp_of(&record), TimestampMs(5));
                let key = record.key.expect("a key")[0];
                all.push((
                    batch.offset_of(&record).0,
                    key,
                    record.value.map(|it| it[0]),
                ));
            }
        }
        all
    }

    /// The records for a consumer with `read_committed`, by Kafka's rules.
    fn committed(&self) -> Vec<Seen> {
        let mut ahead = self.aborted.clone();
        ahead.sort_by_key(|txn| txn.first_offset);
        let (mut skipped, mut offsets) = (BTreeSet::new(), BTreeSet::new());
        for batch in self.batches() {
            let header = batch.header();
            while let Some(txn) = ahead
                .first()
                .filter(|it| it.first_offset <= header.last_offset())
            {
                skipped.insert(txn.producer_id);
                ahead.remove(0);
            }
            if header.attributes.is_control() {
                skipped.remove(&header.producer_id);
            } else if !(header.attributes.is_transactional()
                && skipped.contains(&header.producer_id))
            {
                offsets.extend(header.base_offset.0..header.next_offset().0);
            }
        }
        let mut records = self.records();
        records.retain(|(offset, ..)| offsets.contains(offset));
        records
    }

    /// Compacts all segments but the last `kept`; returns the end of the compacted part.
    fn compact(&mut self, from: i64, kept: usize, now: i64, memory: usize) -> i64 {
        let count = self.segments.len() - kept;
        let bound = self.segments.get(count).map_or(self.end, |next| next.0);
        let touching = |from: i64| {
            let all = self.aborted.iter().copied();
            all.filter(move |it| it.last_offset.0 >= from && it.first_offset.0 < bound)
        };
        let transactions = CleanedTransactions::new(touching(from));
        let mut survey = Survey::new(KeyMap::new(memory), transactions, Offset(from));
        let mut is_complete = true;
        for (_, bytes) in &self.segments[..count] {
            let mut batches = Batches::new(bytes).map(|batch| batch.expect("whole"));
            let mut dirty = batches
                .by_ref()
                .filter(|it| it.header().last_offset().0 >= from);
            is_complete = is_complete && dirty.all(|it| survey.note(&it).expect("sound"));
        }
        if is_complete {
            survey.reach(Offset(bound));
        }
        let (keys, end) = survey.finish();
        let mut sieve = Sieve {
            keys,
            end,
            transactions: CleanedTransactions::new(touching(0)),
            producers: BTreeMap::new(),
            now: TimestampMs(now),
            delete_retention_ms: RETENTION_MS,
            uncopied: None,
        };
        for (_, bytes) in &mut self.segments[..count] {
            let mut left = Vec::new();
            let mut batches = Batches::new(bytes).peekable();
            while let Some(batch) = batches.next() {
                let is_last = batches.peek().is_none();
                let stays = sieve.sift(&batch.expect("whole"), is_last);
                left.extend_from_slice(&stays.expect("sound").unwrap_or_default());
            }
            *bytes = left;
        }
        self.aborted.retain(|txn| txn.last_offset.0 >= bound);
        self.aborted.extend(sieve.take_aborted());
        end.0
    }
}

/// The last value of each key, without tombstones.
fn latest(records: &[Seen]) -> BTreeMap<u8, u8> {
    let mut latest = BTreeMap::new();
    for (_, key, value) in records {
        match value {
            Some(value) => latest.insert(*key, *value),
            None => latest.remove(key),
        };
    }
    latest
}

#[derive(Clone, Debug)]
enum Event {
    Data(u8, Vec<(u8, Option<u8>)>),
    Transaction {
        producer: i64,
        commits: bool,
        batches: Vec<Vec<(u8, Option<u8>)>>,
    },
    Roll,
}

fn event() -> impl Strategy<Value = Event> {
    let records =
        || prop::collection::vec((0..6u8, prop::option::weighted(0.7, any::<u8>())), 1..5);
    let batches = prop::collection::vec(records(), 0..3);
    prop_oneof![
        4 => (0..5u8, records()).prop_map(|(codec, records)| Event::Data(codec, records)),
        2 => (0..3i64, any::<bool>(), batches).prop_map(|(producer, commits, batches)| {
            Event::Transaction { producer, commits, batches }
        }),
        2 => Just(Event::Roll),
    ]
}

fn log_of(events: &[Event]) -> Memory {
    let mut log = Memory::default();
    log.roll();
    for event in events {
        match event {
            Event::Data(codec, records) => {
                log.data(None, Codec::ALL[usize::from(*codec)], records);
            }
            Event::Transaction {
                producer,
                commits,
                batches,
            } => {
                let first = log.end;
                for (index, records) in batches.iter().enumerate() {
                    log.data(Some(*producer), Codec::None, records);
                    if index == 0 {
                        log.data(None, Codec::None, records); // Another producer in between.
                        log.roll();
                    }
                }
                match batches.is_empty() {
                    true => {}
                    false => log.marker(*producer, *commits, first),
                }
            }
            Event::Roll => log.roll(),
        }
    }
    log.roll();
    log
}

proptest! {
    /// Consumers see the same last values, at the same offsets and in the same order, after any number of compactions.
    #[test]
    fn the_last_value_of_each_key_stays(
        events in prop::collection::vec(event(), 1..30),
        memory in 1..500usize,
        kept in 0..3usize,
    ) {
        let mut log = log_of(&events);
        let (before, all) = (log.committed(), log.records());
        let kept = kept.min(log.segments.len() - 1);
        let mut from = 0;
        for round in 0..40 {
            let end = log.compact(from, kept, round * RETENTION_MS / 2, memory);
            prop_assert!(end > from || log.segments[..log.segments.len() - kept].last().is_none_or(|it| it.0 <= end));
            from = end;
            let (after, left) = (log.committed(), log.records());
            prop_assert_eq!(latest(&after), latest(&before));
            prop_assert!(left.is_sorted_by_key(|it| it.0));
            prop_assert!(left.iter().all(|it| all.contains(it)));
            let aborted = left.iter().filter(|it| !after.contains(it));
            prop_assert!(aborted.clone().all(|it| it.0 >= end), "aborted records are left");
            let untouched = |records: &[Seen]| records.iter().filter(|it| it.0 >= end).count();
            prop_assert_eq!(untouched(&after), untouched(&before));
        }
        // In the end, each key has one value and no tombstone. The time of one begins when a compaction has reached it.
        for round in [40, 42] {
            from = log.compact(from, kept, round * RETENTION_MS / 2, PLENTY);
        }
        let compacted: Vec<_> = log.committed().into_iter().filter(|it| it.0 < from).collect();
        let keys: BTreeSet<u8> = compacted.iter().map(|it| it.1).collect();
        prop_assert_eq!(compacted.len(), keys.len());
        prop_assert!(compacted.iter().all(|it| it.2.is_some()));
    }
}

/// Two keys in one segment, and an empty one after it.
fn two_keys() -> Memory {
    let mut log = Memory::default();
    log.roll();
    log.data(None, Codec::None, &[(1, Some(1)), (2, Some(1)), (1, None)]);
    log.data(None, Codec::None, &[(2, Some(2))]);
    log.roll();
    log
}

/// The marker of the producer's first abort is not in the log any more.
#[test]
fn a_batch_is_aborted_only_within_its_transaction() {
    let mut log = Memory::default();
    log.roll();
    log.data(Some(7), Codec::None, &[(9, Some(9))]);
    log.marker(7, false, 0);
    log.roll();
    log.segments.remove(0);
    for (key, committed) in [(1, true), (2, false), (3, true)] {
        let first = log.end;
        log.data(Some(7), Codec::None, &[(key, Some(1))]);
        log.marker(7, committed, first);
    }
    log.roll();
    log.compact(2, 1, 100, PLENTY);
    assert_eq!(log.records(), [(2, 1, Some(1)), (6, 3, Some(1))]);
    let kept = log.aborted.iter().map(|txn| txn.first_offset.0);
    assert_eq!(kept.collect::<Vec<_>>(), [4]);
}

#[test]
fn a_tombstone_stays_for_its_time() {
    let (mut log, mut from) = (two_keys(), 0);
    for (now, expected) in [
        (100, &[(2, 1, None), (3, 2, Some(2))][..]),
        (1099, &[(2, 1, None), (3, 2, Some(2))]),
        (1100, &[(3, 2, Some(2))]),
    ] {
        from = log.compact(from, 1, now, PLENTY);
        assert_eq!(log.records(), expected, "{now}");
        let header = *log.batches().next().expect("a batch").header();
        assert!(header.last_offset_delta == 2 || header.base_offset.0 == 3);
        let horizon = (header.base_offset.0 == 0).then_some(TimestampMs(1100));
        assert_eq!(header.delete_horizon(), horizon);
    }
}

#[test]
fn the_time_of_a_copied_tombstone_begins_with_the_first_compaction_of_its_replica() {
    let mut log = two_keys();
    log.compact(0, 1, 100, PLENTY);
    let from = log.compact(0, 1, 5000, PLENTY);
    log.compact(from, 1, 5999, PLENTY);
    assert_eq!(log.records(), [(2, 1, None), (3, 2, Some(2))]);
    log.compact(from, 1, 6000, PLENTY);
    assert_eq!(log.records(), [(3, 2, Some(2))]);
}

#[test]
fn a_copied_marker_outlives_the_records_that_this_replica_still_has() {
    let [mut leader, mut follower] = [(); 2].map(|()| {
        let mut log = Memory::default();
        log.roll();
        log.data(Some(7), Codec::None, &[(1, Some(1))]);
        log.data(None, Codec::None, &[(2, Some(1))]);
        log.roll();
        log.marker(7, true, 0);
        log.data(None, Codec::None, &[(1, Some(2))]);
        log.roll();
        log
    });
    let end = leader.compact(0, 1, 0, PLENTY);
    leader.compact(end, 1, 0, PLENTY);
    assert!(
        leader
            .batches()
            .any(|it| it.header().delete_horizon().is_some())
    );
    follower.segments[1] = leader.segments[1].clone();
    for (from, now, has_marker) in [(0, 5000, true), (end, 5000, true), (end, 6000, false)] {
        follower.compact(from, 1, now, PLENTY);
        let found = follower
            .batches()
            .any(|it| it.header().attributes.is_control());
        assert_eq!(found, has_marker, "{from} {now}");
        follower
            .batches()
            .for_each(|it| assert_eq!(it.verify_checksum(), Ok(())));
    }
}

#[test]
fn the_last_batch_of_a_segment_and_of_a_producer_stay_without_records() {
    let mut log = Memory::default();
    log.roll();
    let first = log.end;
    log.data(Some(7), Codec::Gzip, &[(1, Some(1)), (2, Some(1))]);
    log.marker(7, true, first);
    log.data(None, Codec::None, &[(2, Some(3))]);
    log.roll();
    log.data(None, Codec::None, &[(1, Some(2)), (2, Some(4))]);
    log.roll();
    let transactions = || CleanedTransactions::new([]);
    let mut survey = Survey::new(KeyMap::new(PLENTY), transactions(), Offset(0));
    log.batches()
        .for_each(|it| assert!(survey.note(&it).expect("sound")));
    let (keys, end) = survey.finish();
    let last = LastOfProducer {
        data: Some(Offset(1)),
        epoch: ProducerEpoch(0),
    };
    let mut sieve = Sieve {
        keys,
        end,
        transactions: transactions(),
        producers: BTreeMap::from([(ProducerId(7), last)]),
        now: TimestampMs(0),
        delete_retention_ms: RETENTION_MS,
        uncopied: None,
    };
    let mut left = Vec::new();
    for (index, batch) in log.batches().enumerate() {
        left.extend_from_slice(
            &sieve
                .sift(&batch, index == 2)
                .expect("sound")
                .unwrap_or_default(),
        );
    }
    let headers: Vec<_> = Batches::new(&left)
        .map(|it| *it.expect("whole").header())
        .collect();
    let expected = [(0, 1, 0, 7), (2, 2, 1, 7), (3, 3, 0, -1), (4, 5, 2, -1)];
    let seen = headers.iter().map(|it| {
        (
            it.base_offset.0,
            it.last_offset().0,
            it.record_count,
            it.producer_id.0,
        )
    });
    assert!(seen.eq(expected), "{headers:?}");
    assert_eq!(headers[0].last_sequence(), 1);
    assert!(headers[0].attributes.is_transactional());
}

fn now(ms: i64) -> Now {
    Now {
        wall: TimestampMs(ms),
        mono: MonoMs(0),
    }
}

/// Segments with two batches of 100 bytes each. Batch `n` has one record with the timestamp `10 * n`.
fn log_with(batches: i64) -> Log {
    let config = LogConfig {
        segment_bytes: 200,
        ..LogConfig::default()
    };
    let mut log = Log::new(now(0), config, Offset::ZERO);
    for n in 0..batches {
        let mut batch = BatchBuilder::new();
        batch.push(TimestampMs(10 * n), Some(b"key"), Some(b"value"), &[]);
        let batch = batch.build().expect("small");
        let info = BatchInfo {
            size_bytes: 100,
            ..BatchInfo::from(BatchView::first(&batch).expect("whole").header())
        };
        log.append(now(10 * n), &info, LeaderEpoch(0))
            .expect("it fits");
    }
    log
}

#[test]
fn a_log_is_compacted_once_it_is_dirty_enough() {
    let rules = CompactionRules {
        min_lag_ms: 0,
        max_lag_ms: i64::MAX,
        min_dirty_ratio: 0.5,
    };
    let check =
        |compacted: Option<i64>, end: i64, rules: CompactionRules, expected: (usize, f64, bool)| {
            // The segments 0, 2, 4 and 6, and the active one.
            let dirt =
                log_with(9).dirt(compacted.map(Offset), Offset(end), TimestampMs(100), &rules);
            let found = (dirt.sources.len(), dirt.ratio(), dirt.is_due(&rules));
            assert_eq!(found, expected, "{compacted:?} {end} {rules:?}");
        };
    check(None, 9, rules, (4, 1.0, true));
    check(Some(20), 9, rules, (4, 1.0, true));
    check(Some(4), 9, rules, (4, 0.5, false));
    check(Some(4), 8, rules, (4, 0.5, false));
    check(Some(4), 7, rules, (3, 1.0 / 3.0, false));
    check(Some(4), 3, rules, (1, 0.0, false));
    check(Some(8), 9, rules, (4, 0.0, false));
    // The last timestamps of the segments 4 and 6 are 50 and 70.
    let young = |min_lag_ms| CompactionRules {
        min_lag_ms,
        ..rules
    };
    check(None, 9, young(30), (4, 1.0, true));
    check(None, 9, young(31), (3, 1.0, true));
    check(None, 9, young(51), (2, 1.0, true));
    check(Some(4), 9, young(1000), (2, 0.0, false));
    // The first timestamp of the segment 4 is 40.
    let old = |max_lag_ms| CompactionRules {
        max_lag_ms,
        ..rules
    };
    check(Some(4), 9, old(60), (4, 0.5, false));
    check(Some(4), 9, old(59), (4, 0.5, true));
    // Deleted records stay dirty for as long as they are in a segment.
    let mut log = log_with(9);
    log.advance_start(Offset(3));
    for (compacted, from) in [(None, 0), (Some(2), 2), (Some(4), 4)] {
        let dirt = log.dirt(compacted.map(Offset), Offset(9), TimestampMs(100), &rules);
        assert_eq!(dirt.from, Offset(from));
    }
}

#[test]
fn a_new_segment_takes_the_place_of_those_it_was_made_of() {
    let mut log = log_with(9);
    let new = Compacted {
        segment: Segment {
            size_bytes: 70,
            ..Segment::empty(Offset(2), TimestampMs(0))
        },
        index: SparseIndex::new(),
        aborted: Vec::new(),
        replaces: vec![Offset(2), Offset(4)],
        end: Offset(6),
    };
    assert!(log.replace(&new));
    log.invariants();
    let bases = |log: &Log| -> Vec<i64> { log.segments().map(|it| it.base_offset.0).collect() };
    assert_eq!(bases(&log), [0, 2, 6, 8]);
    assert_eq!(log.size_bytes(), 200 + 70 + 200 + 100);
    let read = log.read(Offset(5), 1000, Offset(9), true);
    let Ok(ReadStep::Cold(cold)) = read else {
        panic!("{read:?}")
    };
    assert_eq!((cold.segment, cold.end_position), (Offset(2), 70));
    assert_eq!(cold.next_segment, Some(Offset(6)));
    // The segment 4 is gone by now, and the active one can never be replaced.
    assert!(!log.replace(&new));
    for replaces in [vec![Offset(6), Offset(8)], vec![Offset(5)], vec![Offset(9)]] {
        let mut other = new.clone();
        other.segment.base_offset = replaces[0];
        other.replaces = replaces;
        assert!(!log.replace(&other));
    }
    assert_eq!(bases(&log), [0, 2, 6, 8]);
}

#[test]
fn old_files_go_only_once_the_new_ones_are_complete() {
    let steps = swap_steps(&[Offset(5), Offset(9)], true);
    let position = |wanted: &SwapStep| steps.iter().position(|step| step == wanted);
    let retired =
        |offset, kind| SwapStep::Retire(crate::log::files::FileName::new(Offset(offset), kind));
    use crate::log::files::FileKind::{Log, Snapshot};
    let syncs: Vec<usize> = (0..steps.len())
        .filter(|at| steps[*at] == SwapStep::Sync)
        .collect();
    assert_eq!(syncs, [4, 14, 19]);
    assert!(position(&retired(5, Log)) > Some(4) && position(&retired(9, Snapshot)) < Some(14));
    assert_eq!(position(&retired(5, Snapshot)), None);
    let named = SwapStep::Rename {
        from: "00000000000000000005.log.swap".to_owned(),
        to: "00000000000000000005.log".to_owned(),
    };
    assert_eq!(position(&named), Some(15));
    assert_eq!(swap_steps(&[Offset(5)], false).len(), 3 + 1 + 4 + 1 + 3 + 1);
}
