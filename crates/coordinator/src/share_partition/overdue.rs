//! Dead letters for consumer groups: the records that the committed offset has not passed in time.
//!
//! They get their letters in the order of their offsets. So the progress is one range, and not a state for each record.

use super::{Cause, Span, Undeliverable};
use crate::base::Offset;
use crate::limits::OVERDUE_RUNS_MAX;
use crate::protocol::records::{BatchView, Batches};

/// All records from `first` up to `end` have their letters. No earlier record gets one any more.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Progress {
    pub end: Offset,
    pub first: Offset,
}

impl Progress {
    /// The progress that is stored as a committed offset, with [`metadata`](Self::metadata).
    pub fn stored(end: Offset, metadata: &str) -> Progress {
        let first = metadata.parse().map_or(end, Offset);
        Progress { end, first }
    }

    pub fn metadata(self) -> String {
        self.first.to_string()
    }

    /// The place at which letters go on. If the group has passed the last ones, a new range begins.
    pub fn resume(known: Option<Progress>, committed: Offset) -> Progress {
        let known = known.filter(|it| committed <= it.end);
        known.unwrap_or(Progress {
            end: committed,
            first: committed,
        })
    }

    /// The offset to which the group may be moved. `None` if that would skip nothing, or a record without a letter.
    pub fn skip_from(self, committed: Offset) -> Option<Offset> {
        (self.first..self.end)
            .contains(&committed)
            .then_some(self.end)
    }
}

/// The records of a span that `log` has, and the offset up to which they were looked for. `aborted` has the sorted base
/// offsets of batches that do not count.
pub fn overdue_records(log: &[u8], aborted: &[Offset], old: Span) -> (Vec<Undeliverable>, Offset) {
    let (mut spans, mut next) = (Vec::<Span>::new(), old.first);
    for batch in Batches::new(log).flatten() {
        let header = batch.header();
        if next > old.last || spans.len() >= OVERDUE_RUNS_MAX {
            break;
        }
        if !header.attributes.is_control() && aborted.binary_search(&header.base_offset).is_err() {
            for span in present(&batch) {
                let from = spans.last().map_or(old.first, |it| it.last.next());
                let span = span.within(Span::new(from, old.last));
                match spans.last_mut() {
                    _ if span.is_empty() => {}
                    Some(last) if span.first == from => last.last = span.last,
                    _ => spans.push(span),
                }
            }
        }
        next = header.next_offset().clamp(next, old.last.next());
    }
    let run = |span| Undeliverable {
        span,
        delivery_count: 0,
        cause: Cause::Expired,
    };
    (spans.into_iter().map(run).collect(), next)
}

/// The offsets of a span that have no record for a consumer, because compaction has removed it or it is the marker of a
/// transaction. Also returns the offset up to which `log` shows that. It has batches from the first offset on.
#[doc(hidden)]
pub fn gaps(log: &[u8], span: Span) -> (Vec<Span>, Offset) {
    let (records, end) = overdue_records(log, &[], span);
    let firsts = records.iter().map(|it| it.span.last.next());
    let ends = records.iter().map(|it| it.span.first).chain([end]);
    let gaps = [span.first].into_iter().chain(firsts).zip(ends);
    let gaps = gaps.map(|(first, end)| Span::new(first, end.plus(-1)));
    (gaps.filter(|gap| !gap.is_empty()).collect(), end)
}

/// The offsets of a batch that have a record. It is decompressed only if compaction has removed some.
fn present(batch: &BatchView<'_>) -> Vec<Span> {
    let whole = Span::new(batch.header().base_offset, batch.header().last_offset());
    if i64::from(batch.header().record_count) == whole.count() {
        return vec![whole];
    }
    if batch.header().record_count == 0 {
        return Vec::new();
    }
    let Ok(inflated) = batch.inflate_stored() else {
        return vec![whole];
    };
    let records = batch.records(&inflated).flatten();
    let offsets = records.map(|record| batch.offset_of(&record));
    offsets.map(|it| Span::new(it, it).within(whole)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TimestampMs;
    use crate::protocol::records::{BatchBuilder, Codec};

    fn batch(builder: BatchBuilder, base_offset: i64, deltas: &[i32]) -> Vec<u8> {
        let mut builder = builder.base_offset(Offset(base_offset));
        for delta in deltas {
            builder.push_at(*delta, TimestampMs(1), None, None, &[]);
        }
        builder.build().unwrap()
    }

    #[test]
    fn only_records_that_a_consumer_would_get_are_overdue() {
        let new = BatchBuilder::new;
        let log = [
            batch(new(), 0, &[0, 1, 2]),
            batch(new().codec(Codec::Lz4, None), 3, &[0, 2]),
            batch(new(), 6, &[0, 1]),
            batch(new().control(), 8, &[0]),
            batch(new(), 12, &[0, 1, 2]),
        ];
        let overdue = |first, last| {
            let old = Span::new(Offset(first), Offset(last));
            let (runs, next) = overdue_records(&log.concat(), &[Offset(6)], old);
            let runs = runs.iter().map(|it| (it.span.first.0, it.span.last.0));
            (runs.collect::<Vec<_>>(), next.0)
        };
        assert_eq!(overdue(1, 12), (vec![(1, 3), (5, 5), (12, 12)], 13));
        assert_eq!(overdue(6, 10), (vec![], 11));
        assert_eq!(overdue(13, 99), (vec![(13, 14)], 15));
    }

    #[test]
    fn gaps_are_the_offsets_without_a_record_for_consumers() {
        let new = BatchBuilder::new;
        let log = [
            batch(new().codec(Codec::Lz4, None), 2, &[0, 3]),
            batch(new().control(), 6, &[0]),
            batch(new(), 9, &[0, 1]),
        ];
        let found = |log: &[u8], first, last| {
            let (gaps, end) = gaps(log, Span::new(Offset(first), Offset(last)));
            let gaps = gaps.iter().map(|it| (it.first.0, it.last.0));
            (gaps.collect::<Vec<_>>(), end.0)
        };
        let all = vec![(0, 1), (3, 4), (6, 8)];
        assert_eq!(found(&log.concat(), 0, 99), (all, 11));
        assert_eq!(found(&log.concat(), 4, 7), (vec![(4, 4), (6, 7)], 8));
        assert_eq!(found(&[], 4, 7), (vec![], 4));
    }

    #[test]
    fn a_group_is_moved_only_over_records_with_letters() {
        let known = Progress::stored(Offset(20), "10");
        for (committed, resumed, skipped) in [
            (9, (10, 20), None),
            (10, (10, 20), Some(20)),
            (19, (10, 20), Some(20)),
            (20, (10, 20), None),
            (21, (21, 21), None),
        ] {
            let progress = Progress::resume(Some(known), Offset(committed));
            assert_eq!((progress.first.0, progress.end.0), resumed);
            assert_eq!(progress.skip_from(Offset(committed)), skipped.map(Offset));
        }
    }
}
