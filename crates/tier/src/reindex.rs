//! The rules for rebuilding `__remote_log_metadata` from the objects: which segments belong to a log, and what they cover.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::base::{LeaderEpoch, Offset};
use crate::segment::RemoteSegment;

/// The offset at which each leader epoch ends in a log. An epoch that the log never had is absent.
pub type EpochEnds = BTreeMap<LeaderEpoch, Offset>;

/// The offsets from `start` on at which the segment has the log's records. The range is empty if it has none of them.
pub fn shared_offsets(segment: &RemoteSegment, start: Offset, ends: &EpochEnds) -> Range<Offset> {
    let first = segment.first_kept().max(start);
    // Two logs with the same epoch at one offset are equal up to it, also if compaction has hidden earlier epochs from one of them.
    if segment.last_epoch().and_then(|it| ends.get(&it)) >= Some(&segment.end) {
        return first..segment.end.max(first);
    }
    let entries = segment.epochs.entries();
    let own_ends = entries.iter().skip(1).map(|it| it.start_offset);
    let mut end = first;
    for (entry, own_end) in entries.iter().zip(own_ends.chain([segment.end])) {
        if own_end <= first {
            continue;
        }
        let log_end = ends.get(&entry.epoch).copied().unwrap_or(end);
        end = end.max(log_end.min(own_end));
        if end < own_end {
            break;
        }
    }
    first..end
}

/// How some ranges of offsets cover a wanted range.
#[derive(PartialEq, Eq, Debug, Default)]
pub struct Coverage {
    /// The wanted offsets that no range has.
    pub gaps: Vec<Range<Offset>>,
    /// The offsets that several ranges have.
    pub overlaps: Vec<Range<Offset>>,
}

impl Coverage {
    pub fn of(mut ranges: Vec<Range<Offset>>, wanted: Range<Offset>) -> Coverage {
        ranges.sort_unstable_by_key(|it| it.start);
        let mut coverage = Coverage::default();
        let mut reached = wanted.start;
        for range in ranges {
            push_merged(&mut coverage.gaps, reached..range.start.min(wanted.end));
            push_merged(&mut coverage.overlaps, range.start..range.end.min(reached));
            reached = reached.max(range.end);
        }
        push_merged(&mut coverage.gaps, reached..wanted.end);
        coverage
    }
}

fn push_merged(ranges: &mut Vec<Range<Offset>>, next: Range<Offset>) {
    match ranges.last_mut() {
        _ if next.is_empty() => {}
        Some(last) if next.start <= last.end => last.end = last.end.max(next.end),
        _ => ranges.push(next),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::segment;

    fn ranges(pairs: &[(i64, i64)]) -> Vec<Range<Offset>> {
        pairs.iter().map(|it| Offset(it.0)..Offset(it.1)).collect()
    }

    #[test]
    fn a_segment_is_shared_until_its_epochs_differ() {
        let segment = segment(1, 10..30, &[(1, 10), (3, 20)]);
        for (start, ends, expected) in [
            (0, &[(1, 20), (3, 90)][..], 10..30),
            (25, &[(3, 90)], 25..30),
            (40, &[(3, 90)], 40..40),
            (0, &[(3, 90)], 10..30),
            (0, &[(1, 15)], 10..15),
            (0, &[(1, 25)], 10..20),
            // The log has started again at offset 0, in a later epoch.
            (0, &[(1, 0), (3, 0)], 10..10),
        ] {
            let ends = ends.iter().map(|it| (LeaderEpoch(it.0), Offset(it.1)));
            let shared = shared_offsets(&segment, Offset(start), &ends.collect());
            assert_eq!(shared.start.get()..shared.end.get(), expected);
        }
    }

    #[test]
    fn gaps_and_overlaps_are_found_once() {
        let all = ranges(&[(30, 40), (5, 20), (10, 25), (12, 22), (70, 80)]);
        let expected = Coverage {
            gaps: ranges(&[(0, 5), (25, 30), (40, 50)]),
            overlaps: ranges(&[(10, 22)]),
        };
        assert_eq!(Coverage::of(all, Offset(0)..Offset(50)), expected);
    }
}
