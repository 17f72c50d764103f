use proptest::collection::vec;
use proptest::prelude::*;

use super::*;
use crate::base::{LeaderEpoch, MonoMs, Now, ProducerEpoch, ProducerId};
use crate::log::{Append, LogConfig};
use crate::protocol::records::{BatchBuilder, BatchView};

const BASE: Offset = Offset(1000);
const NOW: Now = Now {
    wall: TimestampMs(5000),
    mono: MonoMs(0),
};

/// A log with its two files, and its states at the stored waypoints.
struct Bench {
    log: Log,
    transactions: Transactions,
    segment: Vec<u8>,
    file: Vec<u8>,
    states: Vec<(Log, Transactions)>,
}

impl Bench {
    fn new() -> Bench {
        Bench {
            log: Log::new(NOW, LogConfig::default(), BASE),
            transactions: Transactions::default(),
            segment: Vec::new(),
            file: Vec::new(),
            states: Vec::new(),
        }
    }

    fn append(&mut self, epoch: i32, time: i64, bytes: usize) {
        let (offset, epoch) = (self.log.log_end_offset(), LeaderEpoch(epoch));
        let mut builder = BatchBuilder::new()
            .base_offset(offset)
            .leader_epoch(epoch)
            .producer(ProducerId(9), ProducerEpoch(0), (offset.0 - BASE.0) as i32);
        builder.push(TimestampMs(time), None, Some(&vec![7; bytes]), &[]);
        let batch = builder.build().unwrap();
        let info = BatchInfo::from(&BatchView::first(&batch).unwrap());
        self.log.begin_epoch(epoch);
        let appended = self.log.append(NOW, &info, epoch);
        assert!(matches!(appended, Ok(Append::Planned(_))));
        self.segment.extend(batch);
        self.transactions.aborted.push(AbortedTxn {
            producer_id: ProducerId(time),
            first_offset: BASE,
            last_offset: offset,
            last_stable_offset: offset,
        });
    }

    fn next(&mut self, synced: Offset) -> Option<WaypointWrite> {
        self.log.next_waypoint(&self.transactions, 4096, synced)
    }

    fn store(&mut self) {
        if let Some(write) = self.next(self.log.log_end_offset()) {
            self.file.truncate(write.position as usize);
            self.file.extend(&*write.bytes);
            self.log.on_waypoint_stored();
            let state = (self.log.clone(), self.transactions.clone());
            self.states.push(state);
        }
    }

    fn with(batches: &[(i64, usize)]) -> Bench {
        let mut bench = Bench::new();
        for (number, (time, bytes)) in batches.iter().enumerate() {
            bench.append(number as i32 / 4, *time, *bytes);
            bench.store();
        }
        bench
    }

    fn last(&self, synced: Offset) -> Option<Waypoint> {
        Waypoint::last(&self.file, BASE, synced, NOW.wall)
    }

    /// Checks that a waypoint has the state in which it was taken.
    fn check(&self, found: Option<Waypoint>, expected: Option<&(Log, Transactions)>) {
        assert_eq!(found.is_some(), expected.is_some());
        let (Some(found), Some((log, transactions))) = (found, expected) else {
            return;
        };
        assert!(found.fits(&self.segment.as_slice()));
        assert_eq!(&found.active, log.active());
        assert_eq!(found.end, log.log_end_offset());
        assert_eq!(found.aborted, transactions.aborted);
        assert_eq!(&found.epochs, log.epochs());
        assert_eq!(&found.producers, log.producers());
        assert_eq!(found.chain, log.chain());
    }
}

fn some_batches() -> impl Strategy<Value = Vec<(i64, usize)>> {
    vec((0..3000i64, 1..6000usize), 6..24)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 200,
        failure_persistence: None,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn the_last_synced_waypoint_has_the_state_of_its_log(batches in some_batches(), synced in 0..26i64) {
        let (bench, synced) = (Bench::with(&batches), BASE.plus(synced));
        let expected = bench.states.iter().rfind(|it| it.0.log_end_offset() <= synced);
        bench.check(bench.last(synced), expected);
        prop_assert!(Waypoint::last(&bench.file, BASE.next(), synced, NOW.wall).is_none());
    }

    #[test]
    fn eviction_leaves_the_waypoints_complete(batches in some_batches()) {
        let mut bench = Bench::new();
        for (number, (time, bytes)) in batches.iter().enumerate() {
            bench.append(number as i32 / 4, *time, *bytes);
            if let Some(stored) = bench.log.index_to_evict(1) {
                bench.log.evict_index(BASE, &stored);
            }
            prop_assert!(bench.log.active().index.offset_entries().len() <= 3);
            bench.store();
        }
        prop_assert_eq!(bench.file, Bench::with(&batches).file);
    }

    #[test]
    fn a_new_chain_continues_the_index_files(before in some_batches(), after in some_batches()) {
        let mut bench = Bench::with(&before);
        let stored = bench.log.active().index.clone();
        bench.log.evict_index(BASE, &stored);
        bench.log.waypoints = Waypoints::default();
        for (time, bytes) in after {
            bench.append(9, time, bytes);
            bench.store();
        }
        bench.check(bench.last(Offset(i64::MAX)), bench.states.last());
    }

    #[test]
    fn damage_ends_the_chain(batches in some_batches(), at: prop::sample::Index, bit in 0..8u8, is_cut: bool) {
        let mut bench = Bench::with(&[&batches[..], &[(0, 5000)]].concat());
        let at = at.index(bench.file.len());
        match is_cut {
            true => bench.file.truncate(at),
            false => bench.file[at] ^= 1u8 << bit,
        }
        let expected = bench.states.iter().rfind(|it| it.0.chain().file_bytes <= at as u64);
        bench.check(bench.last(Offset(i64::MAX)), expected);
    }
}

#[test]
fn a_waypoint_waits_for_its_sync_and_is_offered_until_it_is_stored() {
    let mut bench = Bench::new();
    bench.append(0, 1, 5000);
    assert!(bench.next(BASE).is_none());
    bench.append(0, 2, 5000);
    for _ in 0..2 {
        bench.file = bench.next(BASE.next()).unwrap().bytes.to_vec();
        assert_eq!(bench.last(BASE.plus(2)).unwrap().end, BASE.next());
    }
    bench.log.on_waypoint_stored();
    assert!(bench.next(BASE.next()).is_none());
    let position = bench.next(BASE.plus(2)).unwrap().position;
    assert_eq!(position, bench.file.len() as u64);
}

#[test]
fn only_a_waypoint_that_waits_for_its_sync_is_renewed() {
    let mut bench = Bench::new();
    let renewed = |bench: &mut Bench, synced| {
        bench.append(0, 1, 5000);
        bench.log.renew_waypoint(&bench.transactions, synced);
        let end = bench.log.log_end_offset();
        bench.next(end).unwrap().covers.end as usize == bench.segment.len()
    };
    assert!(renewed(&mut bench, BASE) && renewed(&mut bench, BASE));
    let synced = bench.log.log_end_offset();
    assert!(!renewed(&mut bench, synced));
}

#[test]
fn a_waypoint_does_not_fit_another_log() {
    let log_of = |batches: &[(i32, i64, usize)]| {
        let mut bench = Bench::new();
        for (epoch, time, bytes) in batches {
            bench.append(*epoch, *time, *bytes);
        }
        bench
    };
    let mut bench = log_of(&[(0, 1, 5000), (0, 2, 5000)]);
    bench.store();
    let waypoint = bench.last(BASE.plus(2)).unwrap();
    let fits = |batches| waypoint.fits(&log_of(batches).segment.as_slice());
    assert!(fits(&[(0, 1, 5000), (0, 2, 5000), (1, 3, 10)]));
    assert!(!fits(&[(0, 1, 5000)]));
    assert!(!fits(&[(0, 1, 5000), (1, 2, 5000)]));
    assert!(!fits(&[(0, 1, 5000), (0, 2, 4000), (0, 3, 5000)]));
    assert!(!fits(&[(0, 9, 5000), (0, 2, 5000)]));
}
