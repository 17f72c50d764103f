//! Finds the log of a partition in its objects alone, without `__remote_log_metadata` and without a replica.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use crate::base::{Offset, ProducerId};
use crate::event::State;
use crate::log::transactions::AbortedTxn;
use crate::log::{LeaderEpochs, Producers};
use crate::protocol::records::BatchHeader;
use crate::remote_log::RemoteLog;
use crate::segment::{Lineage, RemoteSegment};

/// The records that the log has from one segment.
#[derive(Clone, Debug)]
pub struct Stretch {
    pub segment: Arc<RemoteSegment>,
    pub offsets: Range<Offset>,
}

/// The segment whose history counts. Any with a lower epoch at its end is a part of that, or was abandoned.
pub fn newest(segments: &[RemoteSegment]) -> Option<&RemoteSegment> {
    newest_of(segments)
}

/// [`newest`], for segments that are not in a slice.
#[doc(hidden)]
pub fn newest_of<'a>(
    segments: impl IntoIterator<Item = &'a RemoteSegment>,
) -> Option<&'a RemoteSegment> {
    (segments.into_iter()).max_by_key(|it| (it.last_epoch(), it.end, it.begun))
}

/// The records of a history up to `end`, each once. Where segments are lost, the next stretch begins after a gap.
pub fn stretches(segments: Vec<RemoteSegment>, epochs: &LeaderEpochs, end: Offset) -> Vec<Stretch> {
    let mut all = RemoteLog::default();
    for segment in segments {
        let id = segment.id;
        all.begin(segment);
        all.change(id, State::Copied, None);
    }
    let start = epochs.entries().first().map_or(end, |it| it.start_offset);
    let (mut log, mut found) = (Lineage { epochs, start, end }, Vec::new());
    while let Some(first) = all.first_offset(log)
        && let Some(place) = all.find(log, first)
    {
        log.start = place.end;
        found.push(Stretch {
            segment: place.segment,
            offsets: first..place.end,
        });
    }
    found
}

/// The transactions that are not known to be committed: the offsets of each producer, by their starts.
#[derive(Clone, Default, Debug)]
pub struct Uncommitted(BTreeMap<(ProducerId, Offset), Offset>);

impl Uncommitted {
    /// Those that are open after the last segment. Their markers were never copied.
    pub fn open_in(producers: &Producers) -> Uncommitted {
        let open = producers
            .iter()
            .filter_map(|(id, it)| Some((id, it.txn_first_offset?)));
        Uncommitted(open.map(|first| (first, Offset(i64::MAX))).collect())
    }

    pub fn add(&mut self, aborted: &[AbortedTxn]) {
        let offsets = |it: &AbortedTxn| ((it.producer_id, it.first_offset), it.last_offset);
        self.0.extend(aborted.iter().map(offsets));
    }

    pub fn has(&self, batch: &BatchHeader) -> bool {
        let (producer, offset) = (batch.producer_id, batch.base_offset);
        let last = self.0.range(..=(producer, offset)).next_back();
        batch.attributes.is_transactional()
            && last.is_some_and(|(it, end)| it.0 == producer && offset < *end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{history, segment};

    #[test]
    fn the_newest_history_counts_once_and_across_gaps() {
        let segments = vec![
            segment(1, 0..10, &[(0, 0)]),
            segment(2, 10..20, &[(0, 10)]),
            // An unclean election has abandoned the offsets from 25 on.
            segment(3, 20..30, &[(0, 20)]),
            segment(4, 30..90, &[(0, 30)]),
            segment(5, 15..28, &[(0, 15), (1, 25)]),
            segment(6, 40..50, &[(1, 40)]),
        ];
        let end = newest(&segments).unwrap().end;
        let found = stretches(segments, &history(&[(0, 12), (1, 25)]), end);
        let found = found.iter().map(|it| {
            (
                it.segment.start.get(),
                it.offsets.start.get()..it.offsets.end.get(),
            )
        });
        assert_eq!(
            Vec::from_iter(found),
            [(10, 12..20), (15, 20..28), (40, 40..50)]
        );
    }
}
