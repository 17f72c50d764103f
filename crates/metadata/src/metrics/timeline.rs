//! When the records of a partition became readable. It turns a lag in records into a lag in time without reading the log.
//!
//! The timestamps in records would not do: producers set them, and a copy of old records would look like a lag. Only for the
//! records from before the start, the first timestamp of a segment helps with the estimate.

use crate::base::{Offset, TimestampMs};
use crate::limits::{TIMELINE_SPANS_MAX, UPKEEP_INTERVAL_MS};
use crate::log::Log;

/// The high watermarks of a partition over time. Recent ones are exact to a second, and older ones are coarser.
#[derive(Debug, Default)]
pub struct Timeline {
    /// The time of the last append before the first reading, and the high watermark at that reading.
    began: Option<(TimestampMs, i64)>,
    /// The high watermark at the last reading.
    end: i64,
    /// Oldest first. A partition without new records has none.
    spans: Vec<Span>,
}

/// The records from `first` to the next span arrived between two times.
#[derive(Clone, Copy, Debug)]
struct Span {
    first: i64,
    from_ms: i64,
    to_ms: i64,
}

impl Span {
    /// Assumes that the records before `end` arrived at a constant rate.
    fn at(self, offset: i64, end: i64) -> i64 {
        let share = (offset - self.first) as f64 / (end - self.first).max(1) as f64;
        self.from_ms + ((self.to_ms - self.from_ms) as f64 * share.clamp(0.0, 1.0)) as i64
    }
}

impl Timeline {
    /// Takes a reading of the high watermark.
    pub fn note(&mut self, now: TimestampMs, log: &Log, high_watermark: Offset) {
        if self.began.is_none() {
            self.began = Some((log.active().segment.last_modified, high_watermark.get()));
            self.end = high_watermark.get();
        }
        self.advance(now, high_watermark.get());
    }

    fn advance(&mut self, now: TimestampMs, end: i64) {
        if end < self.end {
            self.spans.retain(|span| span.first < end);
        } else if end > self.end {
            if self.spans.len() == TIMELINE_SPANS_MAX {
                self.coarsen(now);
            }
            self.spans.push(Span {
                first: self.end,
                from_ms: now.0,
                to_ms: now.0,
            });
        }
        self.end = end;
    }

    /// Joins the two neighbours that are shortest together, compared with their age.
    fn coarsen(&mut self, now: TimestampMs) {
        let blur = |pair: &[Span]| {
            let age_ms = (now.0 - pair[1].to_ms).max(UPKEEP_INTERVAL_MS as i64);
            (pair[1].to_ms - pair[0].from_ms) as f64 / age_ms as f64
        };
        let blurs = self.spans.windows(2).map(blur).enumerate();
        if let Some((at, _)) = blurs.min_by(|a, b| a.1.total_cmp(&b.1)) {
            self.spans[at].to_ms = self.spans.remove(at + 1).to_ms;
        }
    }

    /// The estimated time for which the record at this offset has been readable.
    pub fn age_ms(&self, now: TimestampMs, log: &Log, offset: Offset) -> u64 {
        self.age_by(now, log, offset, |span, end| span.at(offset.get(), end))
    }

    /// The same, but a record from before the broker's start is as young as the last write to its segment.
    pub fn least_age_ms(&self, now: TimestampMs, log: &Log, offset: Offset) -> u64 {
        self.age_by(now, log, offset, |span, _| span.to_ms)
    }

    /// `estimate` gets the span of the record's segment and its end, if the record is older than all readings.
    fn age_by(
        &self,
        now: TimestampMs,
        log: &Log,
        offset: Offset,
        estimate: impl Fn(Span, i64) -> i64,
    ) -> u64 {
        if offset.get() >= self.end && self.began.is_some() {
            return 0;
        }
        let arrived_ms = self.arrived_ms(offset.get()).or_else(|| {
            let (span, end) = self.span_of_segment(now, log, offset)?;
            Some(estimate(span, end))
        });
        arrived_ms.map_or(0, |it| u64::try_from(now.0.saturating_sub(it)).unwrap_or(0))
    }

    /// The part of a record's segment that was written before the first reading, and the offset after it.
    fn span_of_segment(&self, now: TimestampMs, log: &Log, offset: Offset) -> Option<(Span, i64)> {
        let (began, mut end) = self.began.unwrap_or((now, log.log_end_offset().get()));
        // A record in remote storage is older than all local ones.
        let mut all = log.segments();
        let mut segment = all
            .next()
            .filter(|it| it.base_offset <= offset || log.is_remote(offset))?;
        let mut previous = None;
        for next in all {
            if next.base_offset > offset {
                end = end.min(next.base_offset.get());
                break;
            }
            (previous, segment) = (Some(segment.last_modified), next);
        }
        let to = segment.last_modified.min(began);
        // Whatever a producer claims, no record is older than the last write to the previous segment.
        let claimed = segment
            .first_timestamp
            .filter(|it| (0..=to.0).contains(&it.0));
        let span = Span {
            first: segment.base_offset.get(),
            from_ms: claimed.max(previous).map_or(to, |it| it.min(to)).0,
            to_ms: to.0,
        };
        Some((span, end))
    }

    fn arrived_ms(&self, offset: i64) -> Option<i64> {
        let next = self.spans.partition_point(|span| span.first <= offset);
        let span = self.spans[next.checked_sub(1)?];
        let end = self.spans.get(next).map_or(self.end, |next| next.first);
        Some(span.at(offset, end))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A timeline with these numbers of new records in consecutive seconds, and the second in which each record arrived.
    fn timeline(rates: impl Iterator<Item = usize>) -> (Timeline, Vec<i64>) {
        let (mut timeline, mut seconds) = (Timeline::default(), Vec::new());
        for (second, records) in (0..).zip(rates) {
            seconds.extend(std::iter::repeat_n(second, records));
            timeline.advance(TimestampMs(second * 1000), seconds.len() as i64);
            assert!(timeline.spans.len() <= TIMELINE_SPANS_MAX);
        }
        (timeline, seconds)
    }

    /// The largest error of an age, as a share of that age.
    fn worst_error(rates: impl Iterator<Item = usize>) -> f64 {
        let (timeline, seconds) = timeline(rates);
        let now = seconds[seconds.len() - 1] + 10;
        let error = |(offset, second): (i64, &i64)| {
            let guess = timeline.arrived_ms(offset).unwrap() as f64 / 1000.0;
            (guess - *second as f64).abs() / (now - second) as f64
        };
        (0..).zip(&seconds).map(error).fold(0.0, f64::max)
    }

    #[test]
    fn ages_are_close_after_a_day() {
        let steady = worst_error((0..86_400).map(|_| 2));
        assert!(steady < 0.1, "{steady}");
        let bursts = worst_error((0..86_400).map(|at| if at % 3600 == 0 { 5000 } else { 1 }));
        assert!(bursts < 0.75, "{bursts}");
    }

    #[test]
    fn a_pause_does_not_age_the_records_after_it() {
        let (timeline, _) = timeline((0..=5000).map(|at| usize::from(at < 100 || at == 5000)));
        assert_eq!(timeline.arrived_ms(100), Some(5_000_000));
    }

    #[test]
    fn a_truncation_forgets_the_removed_records() {
        let (mut timeline, _) = timeline([10, 10, 10].into_iter());
        timeline.advance(TimestampMs(8_000), 15);
        timeline.advance(TimestampMs(9_000), 40);
        let times = [14, 15, 25].map(|offset| timeline.arrived_ms(offset));
        assert_eq!(times, [Some(1_000), Some(9_000), Some(9_000)]);
    }
}
