//! Thousands of records may wait for hours, while each job visits all runs several times. So neighbouring runs that only time
//! can change are packed into one, which waits until the first of them is due.
//!
//! A pack begins and ends with a waiting record. So the start offset never enters it, and the finished runs in it have no
//! neighbour to merge with.

use super::{Run, SharePartition, Span, State};
use crate::base::{Offset, TimestampMs};
use crate::limits::DELAYS_PACKED_RUNS_MAX;

#[derive(Clone, Debug)]
pub(super) struct Pack {
    runs: Vec<Run>,
    /// The finished offsets among them.
    finished: i64,
}

impl Run {
    /// The number of its finished offsets.
    pub(super) fn finished(&self) -> i64 {
        match &self.pack {
            Some(pack) => pack.finished,
            None if self.state.is_finished() => self.span.count(),
            None => 0,
        }
    }

    pub(super) fn due(&self) -> Option<TimestampMs> {
        match self.state {
            State::Waiting(until) => Some(until),
            _ => None,
        }
    }

    fn unpacked(mut self) -> Vec<Run> {
        self.pack
            .take()
            .map_or_else(|| vec![self], |pack| pack.runs)
    }
}

impl SharePartition {
    pub(super) fn pack(&mut self) {
        for span in self.packable() {
            let taken = self.runs.extract_if(span.first..=span.last, |_, _| true);
            let runs: Vec<Run> = taken.flat_map(|(_, run)| run.unpacked()).collect();
            let due = runs.iter().filter_map(Run::due).min();
            let mut run = Run::new(span, State::Waiting(due.expect("a waiting run")), 0);
            let finished = runs.iter().map(Run::finished).sum();
            run.pack = Some(Box::new(Pack { runs, finished }));
            self.runs.insert(span.first, run);
        }
    }

    /// The spans whose runs fit into one pack, and are not one yet.
    fn packable(&self) -> Vec<Span> {
        let mut spans: Vec<Span> = Vec::new();
        // The neighbours since a waiting run, and their number.
        let mut open: Option<(Span, usize)> = None;
        for run in self.runs.values() {
            let count = run.pack.as_ref().map_or(1, |pack| pack.runs.len());
            let waits = run.due().is_some();
            let is_at_rest = run.change.is_none() && (waits || run.state.is_finished());
            open = match open {
                Some((before, counted))
                    if is_at_rest
                        && before.last.next() == run.span.first
                        && counted + count <= DELAYS_PACKED_RUNS_MAX =>
                {
                    let span = Span::new(before.first, run.span.last);
                    if waits {
                        spans.pop_if(|last| last.first == span.first);
                        spans.push(span);
                    }
                    Some((span, counted + count))
                }
                _ => (is_at_rest && waits).then_some((run.span, count)),
            };
        }
        spans
    }

    /// Restores the runs of the packs that begin before an offset, and are due at a wanted time.
    pub(super) fn unpack_if(&mut self, before: Offset, is_wanted: impl Fn(TimestampMs) -> bool) {
        let packs = self
            .runs
            .range(..before)
            .filter(|(_, it)| it.pack.is_some());
        let packs = packs.filter(|(_, run)| run.due().is_some_and(&is_wanted));
        for first in packs.map(|(first, _)| *first).collect::<Vec<_>>() {
            self.unpack(first);
        }
    }

    /// Restores the runs of the pack that begins at this offset.
    pub(super) fn unpack(&mut self, first: Offset) {
        let runs = self.runs.remove(&first).into_iter().flat_map(Run::unpacked);
        self.runs.extend(runs.map(|run| (run.span.first, run)));
    }
}
