//! Remembers the ranges of segment files whose batches were verified, so that readers which follow each other share that cost.

use super::scrub::Place;
use crate::base::Offset;
use crate::limits::VERIFIED_RANGES_MAX;

/// The verified ranges of one log. They are in order, and do not touch each other.
#[derive(Default, Debug)]
pub struct Verified(Vec<Run>);

/// Whole batches that follow each other.
#[derive(Clone, Copy, Debug)]
struct Run {
    segment: Offset,
    from: u32,
    to: Place,
}

impl Verified {
    /// The first batch at or after a position that is not verified.
    pub fn skip(&self, segment: Offset, position: u32) -> Place {
        let is_before = |it: &Run| (it.segment, it.to.position) < (segment, position);
        let run = self.0.get(self.0.partition_point(is_before));
        let run = run.filter(|it| it.segment == segment && it.from <= position);
        let offset = segment;
        run.map_or(Place { position, offset }, |it| it.to)
    }

    /// Adds a range, and forgets the segments before `first_segment`.
    pub fn add(&mut self, segment: Offset, from: u32, to: Place, first_segment: Offset) {
        let runs = &mut self.0;
        let first = runs.partition_point(|it| (it.segment, it.to.position) < (segment, from));
        let after = runs.partition_point(|it| (it.segment, it.from) <= (segment, to.position));
        let mut joined = Run { segment, from, to };
        for run in runs.drain(first..after) {
            joined.from = joined.from.min(run.from);
            joined.to = std::cmp::max_by_key(joined.to, run.to, |it| it.position);
        }
        runs.insert(first, joined);
        let deleted = runs.partition_point(|it| it.segment < first_segment);
        let excess = runs.len().saturating_sub(VERIFIED_RANGES_MAX);
        runs.drain(..deleted.max(excess));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_join_within_their_segment_and_go_with_it() {
        let mut verified = Verified::default();
        let place = |position| Place {
            position,
            offset: Offset(99),
        };
        for (segment, from, to) in [
            (5, 30, 40),
            (5, 10, 20),
            (7, 0, 10),
            (5, 60, 70),
            (5, 20, 35),
        ] {
            verified.add(Offset(segment), from, place(to), Offset(5));
        }
        let ends = |verified: &Verified| {
            [(5, 0), (5, 10), (5, 39), (5, 50), (5, 60), (6, 10), (7, 0)]
                .map(|(segment, position)| verified.skip(Offset(segment), position).position)
        };
        assert_eq!(ends(&verified), [0, 40, 40, 50, 70, 10, 10]);
        verified.add(Offset(7), 10, place(15), Offset(6));
        assert_eq!(ends(&verified), [0, 10, 39, 50, 60, 10, 15]);
    }
}
