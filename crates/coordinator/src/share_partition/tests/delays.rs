//! Delayed delivery, with a share coordinator that merges the writes.

use proptest::collection::vec;
use proptest::prelude::*;

use super::{ALL, ack, span, stored};
use crate::base::{MonoMs, Offset, TimestampMs};
use crate::limits::SHARE_UNFINISHED_MAX;
use crate::protocol::records::{BatchBuilder, Codec, Header};
use crate::share_partition::delay::{Delays, NOT_BEFORE};
use crate::share_partition::{Acquired, LogBatch, Rules, SharePartition};
use crate::share_state::{ShareState, merge};

const RULES: Rules = Rules {
    delay_ms_max: 1000,
    has_dead_letters: true,
    ..super::RULES
};

/// A log with batches of seven records, its leader and its share coordinator.
struct Queue {
    /// The time from which each record is available.
    due: Vec<i64>,
    partition: SharePartition,
    stored: ShareState,
}

impl Queue {
    fn new(due: impl IntoIterator<Item = i64>) -> Queue {
        Queue {
            due: due.into_iter().collect(),
            partition: super::fresh(),
            stored: stored(0, Vec::new()),
        }
    }

    /// Reads a hundred batches, and has the records wait that are not available at this time.
    fn read(&mut self, from: Offset, time: i64) -> Vec<LogBatch> {
        let first = from.get() / 7 * 7;
        let end = (first + 700).min(self.due.len() as i64);
        let log = (first..end).step_by(7).map(|first| LogBatch {
            span: span(first, (first + 6).min(end - 1)),
            is_skipped: false,
        });
        let mut log: Vec<_> = log.filter(|it| it.span.last >= from).collect();
        let all = (from.get()..end).map(|at| (Offset(at), TimestampMs(self.due[at as usize])));
        let delays = Delays {
            records: all.filter(|(_, until)| until.0 > time).collect(),
            end: Offset(end),
        };
        self.partition.postpone((from, &mut log), &delays, &RULES);
        log
    }

    /// Fetches until nothing more is delivered, and ends each delivery with the type for its offset and count.
    fn drain(&mut self, now: i64, kind: impl Fn(i64, i16) -> i8) -> Vec<(i64, i16)> {
        let mut delivered = Vec::new();
        self.partition.wake(&RULES, TimestampMs(now));
        while let Some(from) = self.partition.next_offset(&RULES)
            && from.get() < self.due.len() as i64
        {
            let log = self.read(from, now);
            let acquired =
                (self.partition).acquire(&"a".into(), ALL, (from, &log), &RULES, MonoMs(0));
            assert_ne!(
                self.partition.next_offset(&RULES),
                Some(from),
                "no progress"
            );
            for Acquired {
                span,
                delivery_count,
            } in acquired
            {
                let (first, last) = (span.first.get(), span.last.get());
                let types: Vec<i8> = (first..=last).map(|it| kind(it, delivery_count)).collect();
                let acks = [ack(first, last, &types)];
                assert_eq!(
                    self.partition.acknowledge("a", &acks, &RULES, MonoMs(0)),
                    Ok(true)
                );
                delivered.extend((first..=last).map(|it| (it, delivery_count)));
            }
            self.write();
        }
        delivered
    }

    fn write(&mut self) {
        self.partition.merge_finished();
        if let Some(write) = self.partition.next_write() {
            let all = self.stored.batches.iter().chain(&write.batches);
            self.stored = stored(write.start_offset.get(), merge(all, write.start_offset));
            self.partition.written(true);
        }
    }

    fn restart(&mut self) {
        self.partition = SharePartition::new(&self.stored, true, &RULES);
    }
}

const ACCEPT: fn(i64, i16) -> i8 = |_, _| 1;

#[test]
fn the_header_counts_up_to_the_longest_delay() {
    let mut batch = BatchBuilder::new()
        .base_offset(Offset(10))
        .codec(Codec::Lz4, None);
    for texts in [
        &["300"][..],
        &["300"],
        &["200"],
        &["soon"],
        &["5000"],
        &[],
        &["900", "400"],
    ] {
        let header = |text: &&'static str| Header {
            key: NOT_BEFORE.as_bytes(),
            value: Some(text.as_bytes()),
        };
        let headers: Vec<_> = texts.iter().map(header).collect();
        batch.push(TimestampMs(100), None, None, &headers);
    }
    let found = Delays::find(&batch.build().unwrap(), Offset(11), TimestampMs(200), 1000);
    let expected = [(11, 300), (14, 1100), (16, 400)].map(|it| (Offset(it.0), TimestampMs(it.1)));
    assert_eq!((found.records, found.end), (expected.to_vec(), Offset(17)));
}

#[test]
fn the_state_behind_a_waiting_record_stays_small() {
    let mut queue = Queue::new((0..3000).map(|at| i64::from(at == 0)));
    let mixed = |offset: i64, count: i16| [1, 0, 2][(offset % 3) as usize % (4 - count as usize)];
    assert_eq!(queue.drain(0, mixed).len(), 2999 + 1000);
    assert!(queue.stored.batches.len() < 100, "{:?}", queue.stored);
    queue.restart();
    assert_eq!(queue.drain(0, ACCEPT), []);
    assert_eq!(queue.partition.next_due(), Some(TimestampMs(1)));
    assert_eq!(queue.drain(1, ACCEPT), [(0, 1)]);
    assert_eq!(queue.stored, stored(3000, Vec::new()));
}

#[test]
fn a_job_visits_few_runs_however_many_records_wait() {
    let mut queue = Queue::new((0..18_000).map(|at| if at % 2 == 0 { 1 + at / 2 } else { 0 }));
    assert_eq!(queue.drain(0, ACCEPT).len(), 9_000);
    for (now, delivered) in [(0, 0), (1_000, 1_000)] {
        assert_eq!(queue.drain(now, ACCEPT).len(), delivered);
        (0..3).for_each(|_| queue.write());
        assert!(queue.partition.runs.len() < 600);
        assert_eq!(queue.partition.next_due(), Some(TimestampMs(now + 1)));
        let waiting = 9_000 - now;
        let rooms = (RULES.in_flight_max, SHARE_UNFINISHED_MAX - waiting);
        assert_eq!(queue.partition.rooms(&RULES), rooms);
        queue.partition.ask_for_write();
        let write = queue.partition.next_write().unwrap();
        assert_eq!(i64::from(write.delivery_complete_count), waiting);
        queue.partition.written(true);
    }
    queue.partition.skip_to(Offset(2_051));
    queue.partition.drop_waiting_before(Offset(2_051));
    assert_eq!(queue.drain(1_027, ACCEPT), [(2_052, 1)]);
}

#[test]
fn too_many_waiting_records_hold_back_later_ones() {
    let due = (0..=SHARE_UNFINISHED_MAX).map(|at| i64::from(at < SHARE_UNFINISHED_MAX));
    let mut queue = Queue::new(due);
    assert_eq!(queue.drain(0, ACCEPT), []);
    queue.partition.drop_waiting_before(Offset(1));
    assert_eq!(queue.drain(0, ACCEPT), [(SHARE_UNFINISHED_MAX, 1)]);
    assert!(
        queue.partition.wake(&super::RULES, TimestampMs(0)),
        "without the setting"
    );
    assert_eq!(queue.partition.next_due(), None);
}

#[test]
fn only_records_that_were_available_long_enough_are_given_up() {
    let mut queue = Queue::new([0, 50, 5, 20, 0]);
    let log = queue.read(Offset(0), 10);
    let reached = queue
        .partition
        .give_up((Offset(0), &log), Offset(5), &RULES);
    queue.write();
    let given_up = queue.partition.undeliverable().map(|it| it.span);
    assert!(reached == Offset(5) && given_up.eq([0, 2, 4].map(|it| span(it, it))));
    assert_eq!(queue.drain(30, ACCEPT), [(3, 1)]);
}

proptest! {
    #[test]
    fn each_record_is_delivered_once_and_as_soon_as_it_is_due(
        due in vec(-4..5i64, 1..400),
        restarts in vec(any::<bool>(), 5),
    ) {
        let mut queue = Queue::new(due.iter().map(|it| 0.max(*it)));
        for (now, restarts) in (0..).zip(restarts) {
            if restarts {
                queue.restart();
            }
            let is_due = |at: &i64| queue.due[*at as usize] == now;
            let expected: Vec<_> = (0..due.len() as i64).filter(is_due).map(|at| (at, 1)).collect();
            prop_assert_eq!(queue.drain(now, ACCEPT), expected);
        }
        prop_assert_eq!(queue.stored, stored(due.len() as i64, Vec::new()));
    }
}
