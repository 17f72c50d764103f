//! Delayed delivery: a record with the header [`NOT_BEFORE`] waits until that time.
//!
//! Nothing about it is stored. To the share coordinator, a waiting record was never delivered, and the next leader reads the
//! header again. The start offset cannot pass such a record. So the limit on records in flight counts only the unfinished
//! ones here, and the finished ones between them are merged.

use super::{Change, LogBatch, Rules, Run, SharePartition, Span, State};
use crate::base::{Offset, TimestampMs};
use crate::limits::{DELAY_SCAN_BYTES_MAX, SHARE_UNFINISHED_MAX};
use crate::protocol::records::{Batches, Record};

/// Its value is a time in milliseconds since 1970, as decimal text.
pub const NOT_BEFORE: &str = "ringlog.not.before.ms";

/// The records that have to wait, among those before an offset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Delays {
    /// In the order of their offsets.
    pub records: Vec<(Offset, TimestampMs)>,
    /// Later records were not looked at.
    pub end: Offset,
}

impl Delays {
    /// Finds the records from an offset on that become available after `time`. It decompresses the batches.
    pub fn find(log: &[u8], from: Offset, time: TimestampMs, delay_ms_max: i64) -> Delays {
        let (mut records, mut end, mut bytes) = (Vec::new(), from, 0);
        for batch in Batches::new(log).flatten() {
            if bytes > DELAY_SCAN_BYTES_MAX {
                break;
            }
            // A damaged batch is delivered, and its consumer reports the damage.
            let inflated = batch.inflate_stored();
            bytes += (inflated.as_ref()).map_or(DELAY_SCAN_BYTES_MAX, |it| it.len());
            let batch_end = batch.header().next_offset();
            for record in batch.records(&inflated.unwrap_or_default()).flatten() {
                let offset = batch.offset_of(&record);
                let latest = batch.timestamp_of(&record).0.saturating_add(delay_ms_max);
                let until = not_before(&record).map(|it| TimestampMs(it.min(latest)));
                // The offsets in a compressed batch are the producer's word.
                if let Some(until) = until.filter(|it| *it > time)
                    && (end..batch_end).contains(&offset)
                {
                    records.push((offset, until));
                    end = offset.next();
                }
                if records.len() as i64 == SHARE_UNFINISHED_MAX {
                    return Delays { records, end };
                }
            }
            end = end.max(batch_end);
        }
        Delays { records, end }
    }
}

/// The value of the last such header. One that is no number has no effect.
fn not_before(record: &Record<'_>) -> Option<i64> {
    let headers = record.headers.iter();
    let header = headers
        .filter(|it| it.key == NOT_BEFORE.as_bytes())
        .last()?;
    str::from_utf8(header.value?).ok()?.parse().ok()
}

impl SharePartition {
    /// The first offset from this one on that is not in flight. Only from there on can headers be unknown.
    pub fn first_unseen(&self, from: Offset) -> Offset {
        let mut next = from.max(self.start);
        for run in self.overlapping(Span::new(next, Offset(i64::MAX))) {
            if next < run.span.first {
                break;
            }
            next = run.span.last.next();
        }
        next
    }

    /// Makes records wait, as far as the limits allow. `log` has the batches of a read at the offset `from`. It is cut before
    /// the first record that may have to wait, but does not.
    pub fn postpone(
        &mut self,
        (from, log): (Offset, &mut Vec<LogBatch>),
        delays: &Delays,
        rules: &Rules,
    ) {
        let Some(head) = log.first() else {
            return;
        };
        self.skip(Span::new(from, head.span.first.plus(-1)));
        self.advance();
        let (mut for_locks, mut for_all) = self.rooms(rules);
        let mut cut = delays.end;
        for &(offset, until) in &delays.records {
            let batch = log.get(log.partition_point(|it| it.span.last < offset));
            if batch.is_none_or(|it| it.is_skipped) {
                continue;
            }
            // The records before it count as in flight from now on.
            if let passed @ 0.. = offset.get() - self.end().get() {
                (for_locks, for_all) = (for_locks - passed, for_all - passed - 1);
                if for_locks < 0 || for_all < 0 {
                    cut = offset;
                    break;
                }
            }
            let mut is_new = false;
            for run in self.available(Span::new(offset, offset)) {
                (run.state, is_new) = (State::Waiting(until), true);
            }
            if is_new {
                self.next_due = Some(self.next_due.map_or(until, |it| it.min(until)));
            }
        }
        log.retain_mut(|batch| {
            batch.span.last = batch.span.last.min(cut.plus(-1));
            !batch.span.is_empty()
        });
    }

    /// No record becomes available before this time. `None` if none waits.
    pub fn next_due(&self) -> Option<TimestampMs> {
        self.next_due
    }

    /// Makes the records available whose time has come, or all if the group no longer has delays. True if there were any.
    pub fn wake(&mut self, rules: &Rules, now: TimestampMs) -> bool {
        let is_due = |until: TimestampMs| until <= now || !rules.has_delays();
        if self.next_due.take_if(|it| is_due(*it)).is_none() {
            return false;
        }
        self.unpack_if(self.end(), is_due);
        let mut has_news = false;
        for run in self.runs.values_mut() {
            match run.state {
                State::Waiting(until) if is_due(until) => {
                    (run.state, has_news) = (State::Available, true);
                }
                State::Waiting(until) => {
                    self.next_due = Some(self.next_due.map_or(until, |it| it.min(until)));
                }
                _ => {}
            }
        }
        has_news
    }

    /// Waiting records that the log no longer has need no place.
    pub fn drop_waiting_before(&mut self, log_start: Offset) {
        if self.next_due.is_some() {
            self.unpack_if(log_start, |_| true);
            let runs = self.runs.range_mut(..log_start).map(|(_, run)| run);
            for run in runs.filter(|run| matches!(run.state, State::Waiting(_))) {
                run.state = State::Archived;
            }
            self.advance();
        }
    }

    /// Joins neighbouring runs of finished records, here and with the next write at the share coordinator. The highest count
    /// with the last state replaces all their batches there. No write may be in flight.
    pub fn merge_finished(&mut self) {
        let (mut head, mut merged): (Option<&mut Run>, _) = (None, Vec::new());
        for run in self.runs.values_mut() {
            match &mut head {
                Some(head)
                    if run.state.is_finished() && head.span.last.next() == run.span.first =>
                {
                    head.span.last = run.span.last;
                    head.batch = head.span;
                    head.delivery_count = head.delivery_count.max(run.delivery_count);
                    head.change = Change::to(State::Archived);
                    merged.push(run.span.first);
                }
                _ => head = run.state.is_finished().then_some(run),
            }
        }
        for first in merged {
            self.runs.remove(&first);
        }
        self.pack();
    }

    /// Sets the limit on unfinished records. True if it has grown, so that later records may be available.
    #[doc(hidden)]
    pub fn limit_unfinished(&mut self, max: i64) -> bool {
        std::mem::replace(&mut self.unfinished_max, max) < max
    }

    /// The records that count for that limit.
    #[doc(hidden)]
    pub fn unfinished(&self) -> i64 {
        let finished: i64 = self.runs.values().map(Run::finished).sum();
        self.end().get() - self.start.get() - finished
    }

    /// The number of further records that may be delivered, and that may be unfinished at all.
    pub(super) fn rooms(&self, rules: &Rules) -> (i64, i64) {
        let (mut unfinished, mut waiting) = (self.end().get() - self.start.get(), 0);
        for run in self.runs.values() {
            unfinished -= run.finished();
            if run.due().is_some() {
                waiting += run.span.count() - run.finished();
            }
        }
        (
            rules.in_flight_max - (unfinished - waiting),
            self.unfinished_max - unfinished,
        )
    }
}
