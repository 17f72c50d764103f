//! The remote segments of all partitions, as far as a node has read `__remote_log_metadata`.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use crate::base::{Offset, TopicPartition};
use crate::event::{Event, Page, State};
use crate::limits::ABANDONED_COPIES_MAX;
use crate::remote_log::RemoteLog;
use crate::segment::SegmentId;

/// A partition of `__remote_log_metadata`. The topic may be deleted and created again.
pub type Ledger = TopicPartition;

#[derive(Default, Debug)]
pub struct Catalog {
    partitions: BTreeMap<TopicPartition, RemoteLog>,
    /// The next offset to read.
    positions: BTreeMap<Ledger, Offset>,
    /// The newest copies that were deleted before they had finished. Their objects may still arrive afterwards.
    abandoned: VecDeque<SegmentId>,
    has_unreadable: bool,
    segment_count: usize,
    /// Where each partition's segments are recorded: in one ledger, unless the topic was enlarged or created again.
    ledgers: BTreeMap<TopicPartition, Vec<Ledger>>,
    reloads: BTreeMap<Ledger, Reload>,
}

/// The reading of a ledger that was trimmed before this node had read it to the end.
#[derive(Debug)]
struct Reload {
    /// All existing segments have a record between the new start and this offset.
    end: Offset,
    /// The known segments that have had no such record yet. Their deletion may be among the removed records.
    unconfirmed: BTreeSet<(TopicPartition, SegmentId)>,
}

impl Catalog {
    pub fn of(&self, partition: TopicPartition) -> &RemoteLog {
        static EMPTY: RemoteLog = RemoteLog::EMPTY;
        self.partitions.get(&partition).unwrap_or(&EMPTY)
    }

    pub fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &RemoteLog)> {
        self.partitions.iter().map(|(id, log)| (*id, log))
    }

    /// The number of segments, including unfinished ones.
    #[doc(hidden)]
    pub fn segment_count(&self) -> usize {
        self.segment_count
    }

    pub fn position(&self, ledger: Ledger) -> Offset {
        self.positions.get(&ledger).copied().unwrap_or(Offset::ZERO)
    }

    /// The position, until it has reached `end` and the catalog has all that is recorded before it.
    pub fn next_to_read(&self, ledger: Ledger, end: Offset) -> Option<Offset> {
        Some(self.position(ledger)).filter(|it| *it < end || self.is_reloading(ledger))
    }

    /// Moves the position, and keeps all segments.
    pub fn continue_at(&mut self, ledger: Ledger, offset: Offset) {
        self.positions.insert(ledger, offset);
        self.reloads.remove(&ledger);
    }

    /// Skips the removed records of a ledger that now has only these offsets.
    pub fn reload(&mut self, ledger: Ledger, offsets: Range<Offset>) {
        if offsets.start <= self.position(ledger) {
            return;
        }
        let mut known = self.segments_in(ledger);
        known.retain(|it| self.ledgers[&it.0] == [ledger]);
        let reload = Reload {
            end: offsets.end,
            unconfirmed: known.into_iter().collect(),
        };
        self.reloads.insert(ledger, reload);
        self.advance(ledger, offsets.start);
    }

    pub fn is_reloading(&self, ledger: Ledger) -> bool {
        self.reloads.contains_key(&ledger)
    }

    /// The segments of all partitions that have records in a ledger, in the order of [`RemoteLog::all`].
    pub fn segments_in(&self, ledger: Ledger) -> Vec<(TopicPartition, SegmentId)> {
        let recorded = self.ledgers.iter().filter(|it| it.1.contains(&ledger));
        let segments = recorded.flat_map(|it| self.of(*it.0).all());
        segments.map(|it| (it.0.partition, it.0.id)).collect()
    }

    fn advance(&mut self, ledger: Ledger, position: Offset) {
        self.positions.insert(ledger, position);
        if let Entry::Occupied(reload) = self.reloads.entry(ledger)
            && reload.get().end <= position
        {
            for (partition, id) in reload.remove().unconfirmed {
                self.change(partition, id, State::Deleting, None);
                self.change(partition, id, State::Deleted, None);
            }
        }
    }

    /// Several shards read the topic, so a page may have known events. Returns the first new record that cannot be read.
    pub fn apply(&mut self, ledger: Ledger, page: Page) -> Option<(Offset, String)> {
        let (position, mut unreadable) = (self.position(ledger), None);
        if !(page.from..page.end).contains(&position) {
            return None;
        }
        for (offset, event) in page.events.into_iter().filter(|it| it.0 >= position) {
            match event {
                Ok(event) => self.note(ledger, event),
                Err(why) => unreadable = unreadable.or(Some((offset, why))),
            }
        }
        self.has_unreadable |= unreadable.is_some();
        self.advance(ledger, page.end);
        unreadable
    }

    fn note(&mut self, ledger: Ledger, event: Event) {
        match event {
            Event::Begun(segment) => {
                if let Some(reload) = self.reloads.get_mut(&ledger) {
                    reload.unconfirmed.remove(&(segment.partition, segment.id));
                }
                let ledgers = self.ledgers.entry(segment.partition).or_default();
                if !ledgers.contains(&ledger) {
                    ledgers.push(ledger);
                }
                let log = self.partitions.entry(segment.partition).or_default();
                let before = log.len();
                log.begin(segment);
                self.segment_count += log.len() - before;
            }
            Event::Changed {
                partition,
                id,
                state,
                custom,
            } => {
                if state == State::Deleting && self.of(partition).state(id) == Some(State::Copying)
                {
                    self.abandoned.truncate(ABANDONED_COPIES_MAX - 1);
                    self.abandoned.push_front(id);
                }
                self.change(partition, id, state, custom);
            }
        }
    }

    fn change(
        &mut self,
        partition: TopicPartition,
        id: SegmentId,
        state: State,
        custom: Option<Box<[u8]>>,
    ) {
        let Some(log) = self.partitions.get_mut(&partition) else {
            return;
        };
        let before = log.len();
        log.change(id, state, custom);
        self.segment_count -= before - log.len();
        if log.is_empty() {
            self.partitions.remove(&partition);
            self.ledgers.remove(&partition);
        }
    }

    /// True if a record has ordered the deletion of this copy before it was finished.
    pub fn is_abandoned(&self, id: SegmentId) -> bool {
        self.abandoned.contains(&id)
    }

    /// True if a record could not be read. A segment that is not here may then still exist.
    pub fn has_unreadable(&self) -> bool {
        self.has_unreadable
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{PARTITION, records, segment};

    #[test]
    fn a_reader_that_missed_trimmed_records_keeps_only_the_restated_segments() {
        use State::*;
        let [kept, deleted] = [1, 2].map(|id| segment(id, 0..9, &[(0, 0)]));
        let page = |offset, segment, states: &[State]| {
            Page::decode(Offset(offset), &records(offset, segment, states)).unwrap()
        };
        let mut catalog = Catalog::default();
        catalog.apply(PARTITION, page(0, &deleted, &[Copying, Copied]));
        catalog.apply(PARTITION, page(2, &kept, &[Copying]));
        assert_eq!(catalog.segments_in(PARTITION).len(), 2);
        catalog.reload(PARTITION, Offset(6)..Offset(8));
        // An earlier caller must not take the jump for the end of its reading.
        assert_eq!(catalog.next_to_read(PARTITION, Offset(5)), Some(Offset(6)));
        assert_eq!(catalog.segment_count(), 2);
        catalog.apply(PARTITION, page(6, &kept, &[Copying, Copied]));
        assert_eq!(catalog.next_to_read(PARTITION, Offset(8)), None);
        assert_eq!(catalog.segments_in(PARTITION), [(PARTITION, kept.id)]);
        assert_eq!(catalog.of(PARTITION).state(kept.id), Some(Copied));
        assert_eq!(catalog.segment_count(), 1);
    }

    #[test]
    fn only_a_recorded_deletion_abandons_a_copy() {
        use State::*;
        let segment = segment(1, 0..9, &[(0, 0)]);
        for (states, expected) in [
            (&[Copying][..], false),
            (&[Copying, Copied], false),
            (&[Copying, Deleting, Deleted], true),
        ] {
            let mut catalog = Catalog::default();
            let page = Page::decode(Offset::ZERO, &records(0, &segment, states));
            catalog.apply(PARTITION, page.unwrap());
            assert_eq!(catalog.is_abandoned(segment.id), expected);
        }
    }

    #[test]
    fn pages_count_once_and_only_without_a_gap() {
        let segment = segment(1, 0..9, &[(0, 0)]);
        let page = |from: usize, end| {
            let states = [
                State::Copying,
                State::Copied,
                State::Deleting,
                State::Deleted,
            ];
            let bytes = records(from as i64, &segment, &states[from..end]);
            Page::decode(Offset(from as i64), &bytes).unwrap()
        };
        let mut catalog = Catalog::default();
        for (from, end, state) in [
            (1, 2, None),
            (0, 2, Some(State::Copied)),
            (3, 4, Some(State::Copied)),
            (0, 3, Some(State::Deleting)),
            (2, 4, None),
            (0, 2, None),
        ] {
            assert_eq!(catalog.apply(PARTITION, page(from, end)), None);
            assert_eq!(catalog.of(PARTITION).state(segment.id), state);
            assert_eq!(catalog.partitions().next().is_some(), state.is_some());
            assert_eq!(catalog.segment_count(), usize::from(state.is_some()));
        }
    }
}
