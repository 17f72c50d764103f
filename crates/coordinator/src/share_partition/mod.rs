//! A share-partition (KIP-932): the delivery of one partition's records to one share group, at the partition's leader.
//!
//! All records before the **start offset** are finished. After it come the records in flight, as runs of neighbouring
//! offsets in the same state. An offset without a run was never delivered.
//!
//! ```text
//!  Available --acquire--> Acquired --accept------------------------------> Acknowledged
//!      ^                   |    |
//!      +--release, expiry--+    +--reject, delivery limit--> Archiving --> Archived
//! ```
//!
//! Locks exist only in memory. Every other step is first a [`Change`], which takes effect when the share coordinator has
//! stored it. One write is in flight at a time, with all changes since the last one. A record is `Archiving` only if its
//! group has a dead-letter topic, until that topic has it. A record with a [`delay`] is `Waiting` before it is available.

mod acknowledge;
mod acquire;
#[doc(hidden)]
pub mod agenda;
pub mod dead_letter;
pub mod delay;
pub mod digest;
pub mod overdue;
mod pack;
pub mod sender;
pub mod session;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use acknowledge::{Acknowledgement, check_acknowledgements};
pub use acquire::{AcquireMode, Acquired, LogBatch, Wish};

use crate::base::{LeaderEpoch, MonoMs, Offset, TimestampMs};
use crate::limits::SHARE_UNFINISHED_MAX;
use crate::share_state::{ShareState, StateBatch};
use pack::Pack;

/// Neighbouring offsets, including both ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Span {
    pub first: Offset,
    pub last: Offset,
}

impl Span {
    pub fn new(first: Offset, last: Offset) -> Span {
        Span { first, last }
    }

    /// The number of offsets.
    pub fn count(self) -> i64 {
        self.last.get() - self.first.get() + 1
    }

    fn is_empty(self) -> bool {
        self.last < self.first
    }

    fn within(self, other: Span) -> Span {
        Span::new(self.first.max(other.first), self.last.min(other.last))
    }
}

/// The settings of a group that a share-partition needs.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    pub lock_ms: i64,
    pub deliveries_max: i16,
    /// True if records are also given up because of their age.
    pub has_age_limit: bool,
    /// The distance from the start offset at which no further records are acquired.
    pub in_flight_max: i64,
    pub may_renew: bool,
    pub has_dead_letters: bool,
    /// The longest time for which a record waits after its timestamp. With 0, no header is read.
    pub delay_ms_max: i64,
}

impl Rules {
    pub fn has_delays(&self) -> bool {
        self.delay_ms_max > 0
    }
}

/// The reasons why a record goes to the dead-letter topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cause {
    Rejected,
    DeliveryLimit,
    /// Nobody has acknowledged it in time.
    Expired,
    /// An earlier leader has given it up, and the stored state does not say why.
    RejectedOrExpired,
}

/// Records that wait for the dead-letter topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Undeliverable {
    pub span: Span,
    pub delivery_count: i16,
    pub cause: Cause,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum State {
    /// It becomes available at this time.
    Waiting(TimestampMs),
    Available,
    Acquired {
        member: Arc<str>,
        until: MonoMs,
    },
    Acknowledged,
    Archiving(Cause),
    Archived,
}

impl State {
    /// Kafka's number for the state.
    fn code(&self) -> i8 {
        match self {
            State::Waiting(_) | State::Available => 0,
            State::Acquired { .. } => 1,
            State::Acknowledged => 2,
            State::Archiving(_) => 3,
            State::Archived => 4,
        }
    }

    /// The state of stored records. The cause is not stored, so it follows from the delivery count, as in Kafka.
    fn stored(batch: &StateBatch, rules: &Rules) -> State {
        match batch.delivery_state {
            2 => State::Acknowledged,
            3 if batch.delivery_count == 0 => State::Archiving(Cause::Expired),
            3 if batch.delivery_count >= rules.deliveries_max => {
                State::Archiving(Cause::DeliveryLimit)
            }
            3 if rules.has_age_limit => State::Archiving(Cause::RejectedOrExpired),
            3 => State::Archiving(Cause::Rejected),
            4 => State::Archived,
            _ => State::Available,
        }
    }

    fn is_finished(&self) -> bool {
        matches!(self, State::Acknowledged | State::Archived)
    }
}

/// Neighbouring offsets in the same state.
#[derive(Clone, Debug)]
struct Run {
    span: Span,
    /// The offsets that were first acquired together with these. They are delivered together again (Kafka's in-flight
    /// batch).
    batch: Span,
    state: State,
    delivery_count: i16,
    change: Option<Change>,
    /// The runs for which this one stands while they wait.
    pack: Option<Box<Pack>>,
}

/// A new state that is not durable yet. Nothing else happens to its records meanwhile.
#[derive(Clone, Debug)]
struct Change {
    to: State,
    /// True if it is part of the write in flight.
    is_sent: bool,
}

impl Change {
    fn to(to: State) -> Option<Change> {
        Some(Change { to, is_sent: false })
    }
}

impl Run {
    fn new(span: Span, state: State, delivery_count: i16) -> Run {
        Run {
            span,
            batch: span,
            state,
            delivery_count,
            change: None,
            pack: None,
        }
    }

    fn is_available(&self) -> bool {
        self.state == State::Available && self.change.is_none()
    }

    /// The member that may acknowledge the records, and the end of its lock.
    fn lock(&self) -> Option<(&str, MonoMs)> {
        match &self.state {
            State::Acquired { member, until } if self.change.is_none() => Some((member, *until)),
            _ => None,
        }
    }
}

/// The delivery state of one partition for one share group.
#[derive(Debug)]
pub struct SharePartition {
    state_epoch: i32,
    leader_epoch: LeaderEpoch,
    start: Offset,
    /// The records in flight, by their first offsets. The runs do not overlap, and none is before the start offset.
    runs: BTreeMap<Offset, Run>,
    /// False while the next leader could choose a later start offset.
    is_start_safe: bool,
    is_write_due: bool,
    /// No run waits for an earlier time.
    next_due: Option<TimestampMs>,
    /// The limit on unfinished records with delayed delivery.
    unfinished_max: i64,
}

impl SharePartition {
    /// Continues from a stored state with a start offset. If the leader has chosen that offset by the time or by the end of
    /// the log, it is not safe yet: see [`secure_start`](Self::secure_start).
    pub fn new(stored: &ShareState, is_start_safe: bool, rules: &Rules) -> SharePartition {
        let mut partition = SharePartition {
            state_epoch: stored.state_epoch,
            leader_epoch: stored.leader_epoch,
            // Administrators may store any number. Distances from a negative one could overflow.
            start: stored.start_offset.max(Offset::ZERO),
            runs: BTreeMap::new(),
            is_start_safe,
            is_write_due: false,
            next_due: None,
            unfinished_max: SHARE_UNFINISHED_MAX,
        };
        for batch in &stored.batches {
            let first = batch.first_offset.max(partition.end());
            // The offset after a run must exist.
            let span = Span::new(first, batch.last_offset.min(Offset(i64::MAX - 1)));
            if !span.is_empty() {
                let run = Run::new(span, State::stored(batch, rules), batch.delivery_count);
                partition.runs.insert(first, run);
            }
        }
        partition.advance();
        partition
    }

    /// The offset after the records in flight.
    pub fn end(&self) -> Offset {
        let last = self.runs.values().next_back();
        last.map_or(self.start, |run| run.span.last.next())
    }

    /// The first offset that a member could acquire, if the log has it. `None` if too many records are in flight.
    pub fn next_offset(&self, rules: &Rules) -> Option<Offset> {
        self.next_offset_from(self.start, rules)
    }

    /// The same from an offset on, which must not be after the [`end`](Self::end).
    pub fn next_offset_from(&self, from: Offset, rules: &Rules) -> Option<Offset> {
        let mut next = from.max(self.start);
        for run in self.overlapping(Span::new(next, Offset(i64::MAX))) {
            if next < run.span.first || run.is_available() {
                return Some(next);
            }
            next = run.span.last.next();
        }
        (self.room(rules) > 0).then_some(next)
    }

    /// True if records may be delivered. Otherwise the next leader could begin after records that nobody has acknowledged.
    pub fn is_start_safe(&self) -> bool {
        self.is_start_safe
    }

    /// Asks for a write, unless the start offset is safe.
    pub fn secure_start(&mut self) {
        self.is_write_due |= !self.is_start_safe;
    }

    /// The log begins at this offset now. Records before it are not delivered again.
    pub fn skip_to(&mut self, log_start: Offset) {
        self.skip(Span::new(self.start, log_start.plus(-1)));
        self.advance();
    }

    /// The time at which the first lock ends.
    pub fn next_expiry(&self) -> Option<MonoMs> {
        let locks = self.runs.values().filter_map(Run::lock);
        locks.map(|(_, until)| until).min()
    }

    /// The records that wait for the dead-letter topic, in order.
    pub fn undeliverable(&self) -> impl Iterator<Item = Undeliverable> {
        self.runs.values().filter_map(|run| match run.state {
            State::Archiving(cause) if run.change.is_none() => Some(Undeliverable {
                span: run.span,
                delivery_count: run.delivery_count,
                cause,
            }),
            _ => None,
        })
    }

    /// The dead-letter topic has the [`undeliverable`](Self::undeliverable) records of this span. Returns their number.
    pub fn archive(&mut self, span: Span) -> i64 {
        let waits = |run: &Run| matches!(run.state, State::Archiving(_)) && run.change.is_none();
        let mut count = 0;
        if self.overlapping(span).any(waits) {
            for run in self.isolate(span).filter(|run| waits(run)) {
                run.change = Change::to(State::Archived);
                count += run.span.count();
            }
            self.is_write_due = true;
        }
        count
    }

    /// Asks for a write, even without changes. It succeeds only if no later leader has read the state.
    pub fn ask_for_write(&mut self) {
        self.is_write_due = true;
    }

    /// The next write for the share coordinator, if one is due. Call [`written`](Self::written) before the next one.
    pub fn next_write(&mut self) -> Option<ShareState> {
        if !std::mem::take(&mut self.is_write_due) {
            return None;
        }
        let (mut start, mut finished) = (self.start, 0);
        let mut batches: Vec<StateBatch> = Vec::new();
        for run in self.runs.values_mut() {
            let state = run.change.as_ref().map_or(&run.state, |change| &change.to);
            match state.is_finished() {
                true if run.span.first == start => start = run.span.last.next(),
                true => finished += run.span.count(),
                false => finished += run.finished(),
            }
            let Some(change) = &mut run.change else {
                continue;
            };
            change.is_sent = true;
            let key = (change.to.code(), run.delivery_count);
            match batches.last_mut() {
                _ if run.span.last < start => {}
                Some(last)
                    if last.last_offset.next() == run.span.first
                        && (last.delivery_state, last.delivery_count) == key =>
                {
                    last.last_offset = run.span.last;
                }
                _ => batches.push(StateBatch {
                    first_offset: run.span.first,
                    last_offset: run.span.last,
                    delivery_state: key.0,
                    delivery_count: key.1,
                }),
            }
        }
        Some(ShareState {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset: start,
            delivery_complete_count: i32::try_from(finished).unwrap_or(i32::MAX),
            batches,
        })
    }

    /// The write has ended. If it has failed, members keep their locks: they may acknowledge again, or the locks expire.
    pub fn written(&mut self, is_durable: bool) {
        for run in self.runs.values_mut() {
            match run.change.take_if(|change| change.is_sent) {
                Some(change) if is_durable => run.state = change.to,
                // The dead-letter topic must not get these records again, and merged runs must not stay apart there.
                Some(change)
                    if matches!(run.state, State::Archiving(_)) || run.state.is_finished() =>
                {
                    run.change = Change::to(change.to);
                    self.is_write_due = true;
                }
                _ => {}
            }
        }
        self.is_start_safe |= is_durable;
        self.advance();
    }

    /// The number of further offsets that may be in flight.
    fn room(&self, rules: &Rules) -> i64 {
        if rules.has_delays() {
            let (for_locks, for_all) = self.rooms(rules);
            return for_locks.min(for_all);
        }
        rules.in_flight_max - (self.end().get() - self.start.get())
    }

    /// Moves the start offset past finished records.
    fn advance(&mut self) {
        while let Some(first) = self.runs.first_entry()
            && *first.key() == self.start
            && first.get().state.is_finished()
        {
            self.start = first.remove().span.last.next();
        }
    }

    /// Archives the offsets of a span that could still be acquired, because the log has no records to deliver there. This
    /// needs no write: the next leader finds the same in the log.
    fn skip(&mut self, span: Span) {
        for run in self.available(span) {
            run.state = State::Archived;
        }
    }

    /// Puts all offsets of a span in flight, from the start offset on. Returns the available ones.
    fn available(&mut self, span: Span) -> impl Iterator<Item = &mut Run> {
        let span = Span::new(span.first.max(self.start), span.last);
        let (mut next, mut holes) = (span.first, Vec::new());
        for run in self.isolate(span) {
            holes.push(Span::new(next, run.span.first.plus(-1)));
            next = run.span.last.next();
        }
        holes.push(Span::new(next, span.last));
        for hole in holes.into_iter().filter(|hole| !hole.is_empty()) {
            let run = Run::new(hole, State::Available, 0);
            self.runs.insert(hole.first, run);
        }
        self.isolate(span).filter(|run| run.is_available())
    }

    /// The last run that begins at or before an offset.
    fn floor(&self, offset: Offset) -> Option<&Run> {
        self.runs.range(..=offset).next_back().map(|(_, run)| run)
    }

    /// The runs with offsets of a span, which must not be empty.
    fn overlapping(&self, span: Span) -> impl Iterator<Item = &Run> {
        let reaching = self
            .floor(span.first)
            .filter(|it| it.span.last >= span.first);
        let from = reaching.map_or(span.first, |run| run.span.first);
        self.runs.range(from..=span.last).map(|(_, run)| run)
    }

    /// Splits runs at both ends of a span, and returns those within it.
    fn isolate(&mut self, span: Span) -> impl Iterator<Item = &mut Run> {
        let end = span.last.next().max(span.first);
        if !span.is_empty() {
            self.split(span.first);
            self.split(end);
        }
        self.runs.range_mut(span.first..end).map(|(_, run)| run)
    }

    fn split(&mut self, at: Offset) {
        if let Some(run) = self.floor(at).filter(|run| run.pack.is_some())
            && run.span.first < at
            && at <= run.span.last
        {
            self.unpack(run.span.first);
        }
        if let Some((_, run)) = self.runs.range_mut(..at).next_back()
            && run.span.last >= at
        {
            let mut rest = run.clone();
            run.span.last = at.plus(-1);
            rest.span.first = at;
            self.runs.insert(at, rest);
        }
    }
}
