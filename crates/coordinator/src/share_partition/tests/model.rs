//! Random histories of members, writes and crashes. The model knows the state of each offset in memory and at the share
//! coordinator. It does not choose the records of a fetch, but checks that they may be delivered.

use proptest::collection::vec;
use proptest::prelude::*;

use super::{ack, span, stored, wish};
use crate::base::{MonoMs, Offset};
use crate::share_partition::{AcquireMode, LogBatch, Rules, SharePartition, Wish};
use crate::share_state::{ShareState, StateBatch};

const AVAILABLE: i8 = 0;
const ACQUIRED: i8 = 1;
const ACKNOWLEDGED: i8 = 2;
const ARCHIVING: i8 = 3;
const ARCHIVED: i8 = 4;
const MEMBERS: [&str; 2] = ["a", "b"];

#[derive(Clone, Debug)]
enum Step {
    /// A member, its wish, and the number of batches that it reads.
    Fetch(usize, Wish, usize),
    /// A member acknowledges from one of its offsets on, with these types.
    Acknowledge(usize, usize, Vec<i8>),
    Leave(usize),
    Wait(u64),
    /// The write in flight ends: if it has reached the coordinator, and if the leader knows that. The next one begins.
    Write(bool, bool),
    DeadLetters,
    /// The records before this offset are too old.
    GiveUp(i64),
    DeleteRecords(i64),
    Crash,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let modes = [AcquireMode::BatchOptimized, AcquireMode::RecordLimit];
    let fetch = (0..2usize, 0..2usize, 1..12i64, 0..8i64, 1..6usize);
    let fetch = fetch.prop_map(move |it| Step::Fetch(it.0, wish(modes[it.1], it.2, it.3), it.4));
    let acknowledge = (0..2usize, 0..20usize, vec(0..5i8, 1..4));
    let step = prop_oneof![
        8 => fetch,
        10 => acknowledge.prop_map(|it| Step::Acknowledge(it.0, it.1, it.2)),
        2 => (0..2usize).prop_map(Step::Leave),
        3 => (0..12u64).prop_map(Step::Wait),
        10 => Just(Step::Write(true, true)),
        2 => any::<bool>().prop_map(|has_arrived| Step::Write(has_arrived, false)),
        2 => Just(Step::DeadLetters),
        1 => (0..30i64).prop_map(Step::GiveUp),
        1 => (0..4i64).prop_map(Step::DeleteRecords),
        1 => Just(Step::Crash),
    ];
    vec(step, 0..150)
}

/// Batches, some after a gap and some aborted.
fn logs() -> impl Strategy<Value = Vec<LogBatch>> {
    vec((-12..4i64, 1..7i64, 0..7), 1..15).prop_map(|batches| {
        let mut next = 0;
        let batch = |(gap, len, kind): (i64, i64, i32)| {
            next += gap.max(0) + len;
            LogBatch {
                span: span(next - len, next - 1),
                is_skipped: kind == 0,
            }
        };
        batches.into_iter().map(batch).collect()
    })
}

#[derive(Clone, Default, Debug)]
struct Slot {
    state: i8,
    count: i16,
    /// The member and the end of its lock.
    lock: (usize, u64),
    /// The next state, and true if it is being written.
    change: Option<(i8, bool)>,
    /// The delivery count and the state at the coordinator.
    stored: (i16, i8),
    has_letter: bool,
}

impl Slot {
    fn holder(&self) -> Option<usize> {
        (self.state == ACQUIRED && self.change.is_none()).then_some(self.lock.0)
    }

    fn end_lock(&mut self, kind: i8, rules: &Rules) {
        let to = match kind {
            0 => ARCHIVED,
            1 => ACKNOWLEDGED,
            2 if self.count < rules.deliveries_max => AVAILABLE,
            _ if rules.has_dead_letters => ARCHIVING,
            _ => ARCHIVED,
        };
        self.change = Some((to, false));
    }
}

struct World {
    partition: SharePartition,
    rules: Rules,
    log: Vec<LogBatch>,
    log_start: i64,
    slots: Vec<Slot>,
    stored_start: i64,
    writing: Option<ShareState>,
    now: u64,
}

impl World {
    fn has_record(&self, offset: i64) -> bool {
        let has =
            |it: &LogBatch| !it.is_skipped && !it.span.within(span(offset, offset)).is_empty();
        offset >= self.log_start && self.log.iter().any(has)
    }

    fn take(&mut self, step: Step) {
        let rules = self.rules;
        match step {
            Step::Fetch(member, wish, batches) => self.fetch(member, wish, batches),
            Step::Acknowledge(member, nth, types) => self.acknowledge(member, nth, &types),
            Step::Leave(member) => {
                self.partition.leave(MEMBERS[member], &rules);
                let own = self
                    .slots
                    .iter_mut()
                    .filter(|it| it.holder() == Some(member));
                own.for_each(|slot| slot.end_lock(2, &rules));
            }
            Step::Wait(ms) => {
                self.now += ms;
                self.partition.expire(&rules, MonoMs(self.now));
                let locked = self.slots.iter_mut().filter(|it| it.holder().is_some());
                let expired = locked.filter(|it| it.lock.1 <= self.now);
                expired.for_each(|slot| slot.end_lock(2, &rules));
            }
            Step::Write(has_arrived, is_known) => self.write(has_arrived, is_known),
            Step::DeadLetters => {
                let waiting = self.partition.undeliverable().next();
                for run in waiting.into_iter() {
                    self.partition.archive(run.span);
                    for offset in run.span.first.get()..=run.span.last.get() {
                        let slot = &mut self.slots[offset as usize];
                        assert!(slot.stored.1 >= ARCHIVING && !slot.has_letter, "{slot:?}");
                        (slot.change, slot.has_letter) = (Some((ARCHIVED, false)), true);
                    }
                }
            }
            Step::GiveUp(young) => self.give_up(young),
            Step::DeleteRecords(count) => {
                self.log_start = (self.log_start + count).min(self.slots.len() as i64);
            }
            Step::Crash => self.crash(),
        }
        self.compare();
    }

    fn fetch(&mut self, member: usize, wish: Wish, batches: usize) {
        self.partition.skip_to(Offset(self.log_start));
        let Some(from) = self.partition.next_offset(&self.rules) else {
            return assert!(self.partition.room(&self.rules) <= 0);
        };
        let is_available = |offset: &i64| {
            let slot = &self.slots[*offset as usize];
            self.has_record(*offset) && slot.state == AVAILABLE && slot.change.is_none()
        };
        let first = (0..self.slots.len() as i64).find(is_available);
        assert!(first.is_none_or(|first| from.get() <= first));
        let read = self.log.iter().filter(|it| it.span.last >= from);
        let read: Vec<_> = read.take(batches).copied().collect();
        let (id, now) = (MEMBERS[member].into(), MonoMs(self.now));
        let acquired = (self.partition).acquire(&id, wish, (from, &read), &self.rules, now);
        let has_moved = self.partition.next_offset(&self.rules) != Some(from);
        assert!(read.is_empty() || has_moved, "a fetch makes progress");
        let count: i64 = acquired.iter().map(|it| it.span.count()).sum();
        assert!(wish.mode == AcquireMode::BatchOptimized || count <= wish.records_max);
        assert!(acquired.is_sorted_by(|a, b| a.span.last < b.span.first));
        for it in acquired {
            assert!(read.last().is_some_and(|end| it.span.last <= end.span.last));
            let is_skipped =
                |batch: &LogBatch| batch.is_skipped && !batch.span.within(it.span).is_empty();
            assert!(!read.iter().any(is_skipped) && it.span.first.get() >= self.log_start);
            for slot in &mut self.slots[it.span.first.get() as usize..=it.span.last.get() as usize]
            {
                assert_eq!((slot.state, slot.count + 1), (AVAILABLE, it.delivery_count));
                assert!(slot.change.is_none() && it.delivery_count <= self.rules.deliveries_max);
                (slot.state, slot.count) = (ACQUIRED, it.delivery_count);
                slot.lock = (member, self.now + self.rules.lock_ms as u64);
            }
        }
    }

    fn give_up(&mut self, young: i64) {
        self.partition.skip_to(Offset(self.log_start));
        let Some(from) = self.partition.next_offset(&self.rules) else {
            return;
        };
        let read = self.log.iter().filter(|it| it.span.last >= from);
        let read: Vec<_> = read.copied().collect();
        (self.partition).give_up((from, &read), Offset(young), &self.rules);
        let has_moved = self.partition.next_offset(&self.rules) != Some(from);
        assert!(read.is_empty() || from.get() >= young || has_moved);
        for run in self
            .partition
            .runs
            .values()
            .filter(|it| it.change.is_some())
        {
            for offset in run.span.first.get()..=run.span.last.get() {
                if self.slots[offset as usize].change.is_none() {
                    assert!(offset < young && self.has_record(offset));
                    assert_eq!(self.slots[offset as usize].state, AVAILABLE);
                    self.slots[offset as usize].change = Some((ARCHIVING, false));
                }
            }
        }
    }

    fn acknowledge(&mut self, member: usize, nth: usize, types: &[i8]) {
        let own = (0..self.slots.len()).filter(|at| self.slots[*at].holder() == Some(member));
        let Some(first) = own.cycle().nth(nth) else {
            return;
        };
        let len = if types.len() == 1 {
            1 + nth % 4
        } else {
            types.len()
        };
        let is_own = |at: usize| self.slots.get(at).and_then(Slot::holder) == Some(member);
        let is_valid = (first..first + len).all(is_own);
        let acks = [ack(first as i64, (first + len - 1) as i64, types)];
        let now = MonoMs(self.now);
        let result = (self.partition).acknowledge(MEMBERS[member], &acks, &self.rules, now);
        assert_eq!(result.is_ok(), is_valid);
        for (at, kind) in (first..first + len)
            .zip(types.iter().cycle())
            .filter(|_| is_valid)
        {
            match kind {
                4 => self.slots[at].lock.1 = self.now + self.rules.lock_ms as u64,
                _ => self.slots[at].end_lock(*kind, &self.rules),
            }
        }
    }

    fn write(&mut self, has_arrived: bool, is_known: bool) {
        if let Some(write) = self.writing.take() {
            if has_arrived {
                self.store(&write);
            }
            self.partition.written(is_known);
            for (offset, slot) in self.slots.iter_mut().enumerate() {
                match slot.change.take_if(|(_, is_sent)| *is_sent) {
                    Some((to, _)) if is_known => {
                        let is_stored = (offset as i64) < self.stored_start;
                        assert!(is_stored || slot.stored >= (slot.count, to), "{slot:?}");
                        slot.state = to;
                    }
                    Some((to, _)) if slot.state == ARCHIVING => slot.change = Some((to, false)),
                    _ => {}
                }
            }
        }
        self.writing = self.partition.next_write();
        for (_, is_sent) in self.slots.iter_mut().filter_map(|it| it.change.as_mut()) {
            assert!(self.writing.is_some());
            *is_sent = true;
        }
    }

    /// Merges a write as the share coordinator does.
    fn store(&mut self, write: &ShareState) {
        for offset in self.stored_start..write.start_offset.get() {
            let slot = &self.slots[offset as usize];
            let state = slot.change.map_or(slot.state, |(to, _)| to);
            let is_gone = state == AVAILABLE && !self.has_record(offset);
            assert!(
                state == ACKNOWLEDGED || state == ARCHIVED || is_gone,
                "{offset} is lost"
            );
        }
        self.stored_start = self.stored_start.max(write.start_offset.get());
        for batch in &write.batches {
            assert!(batch.first_offset >= write.start_offset);
            for offset in batch.first_offset.get()..=batch.last_offset.get() {
                let stored = &mut self.slots[offset as usize].stored;
                *stored = (batch.delivery_count, batch.delivery_state).max(*stored);
            }
        }
    }

    fn crash(&mut self) {
        let mut batches = Vec::new();
        for (offset, slot) in (0..).zip(&mut self.slots) {
            (slot.count, slot.state) = slot.stored;
            (slot.change, slot.has_letter) = (None, false);
            if offset < self.stored_start {
                slot.state = ARCHIVED;
            } else if slot.stored != (0, AVAILABLE) {
                batches.push(StateBatch {
                    first_offset: Offset(offset),
                    last_offset: Offset(offset),
                    delivery_state: slot.state,
                    delivery_count: slot.count,
                });
            }
        }
        self.partition =
            SharePartition::new(&stored(self.stored_start, batches), true, &self.rules);
        self.writing = None;
    }

    fn compare(&self) {
        for (offset, slot) in (0..).zip(&self.slots) {
            let run = self.partition.overlapping(span(offset, offset)).next();
            let found = run.map(|it| (it.state.code(), it.delivery_count));
            let is_passed = offset < self.partition.start.get();
            let is_skipped = is_passed || found.is_some_and(|it| it.0 == ARCHIVED);
            match slot.state {
                AVAILABLE if is_skipped => assert!(!self.has_record(offset), "{offset} is lost"),
                ACKNOWLEDGED | ARCHIVED if is_passed => {}
                _ => assert_eq!(
                    found.unwrap_or_default(),
                    (slot.state, slot.count),
                    "{offset}"
                ),
            }
        }
        let locked = self.slots.iter().filter(|slot| slot.holder().is_some());
        let expiry = locked.map(|slot| MonoMs(slot.lock.1)).min();
        assert_eq!(self.partition.next_expiry(), expiry);
    }
}

proptest! {
    #[test]
    fn a_share_partition_agrees_with_the_model(
        log in logs(),
        steps in steps(),
        (deliveries_max, in_flight_max, has_dead_letters) in (2..6i16, 4..30i64, any::<bool>()),
    ) {
        let rules = Rules { deliveries_max, in_flight_max, has_dead_letters, ..super::RULES };
        let end = log[log.len() - 1].span.last.next();
        let mut world = World {
            partition: super::fresh(),
            rules,
            log,
            log_start: 0,
            slots: vec![Slot::default(); end.get() as usize],
            stored_start: 0,
            writing: None,
            now: 0,
        };
        steps.into_iter().for_each(|step| world.take(step));
        // Nothing is stuck: if nobody acknowledges any more, every record reaches the delivery limit.
        for _ in 0..6 * end.get() {
            if world.partition.start >= end {
                break;
            }
            let all = Step::Fetch(0, wish(AcquireMode::BatchOptimized, 100, 100), 100);
            let write = Step::Write(true, true);
            for step in [all, Step::Wait(10), write.clone(), write, Step::DeadLetters] {
                world.take(step);
            }
        }
        prop_assert_eq!(world.partition.start, end);
    }
}
