//! The remote segments of all partitions, as far as a node has read `__remote_log_metadata`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::base::{Offset, PartitionIndex, TopicId, TopicPartition};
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
    /// Only for the released methods below.
    deleted: BTreeSet<TopicId>,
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

    /// The topic has lost the records in between, at its start or at its end.
    pub fn continue_at(&mut self, ledger: Ledger, offset: Offset) {
        self.positions.insert(ledger, offset);
    }

    /// Several shards read the topic, so a page may have known events. Returns the first new record that cannot be read.
    pub fn apply(&mut self, ledger: Ledger, page: Page) -> Option<(Offset, String)> {
        let (position, mut unreadable) = (self.position(ledger), None);
        if !(page.from..page.end).contains(&position) {
            return None;
        }
        for (offset, event) in page.events.into_iter().filter(|it| it.0 >= position) {
            match event {
                Ok(event) => self.note(event),
                Err(why) => unreadable = unreadable.or(Some((offset, why))),
            }
        }
        self.has_unreadable |= unreadable.is_some();
        self.positions.insert(ledger, page.end);
        unreadable
    }

    fn note(&mut self, event: Event) {
        match event {
            Event::Begun(segment) => {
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
                if let Some(log) = self.partitions.get_mut(&partition) {
                    if state == State::Deleting && log.state(id) == Some(State::Copying) {
                        self.abandoned.truncate(ABANDONED_COPIES_MAX - 1);
                        self.abandoned.push_front(id);
                    }
                    let before = log.len();
                    log.change(id, state, custom);
                    self.segment_count -= before - log.len();
                    if log.is_empty() {
                        self.partitions.remove(&partition);
                    }
                }
            }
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

/// Released methods that the broker no longer calls. It takes the deleted topics from the cluster's image.
#[doc(hidden)]
impl Catalog {
    pub fn has_topic(&self, topic: TopicId) -> bool {
        let partition = PartitionIndex(i32::MIN);
        let mut from = self.partitions.range(TopicPartition { topic, partition }..);
        from.next().is_some_and(|it| it.0.topic == topic)
    }

    pub fn note_deleted(&mut self, topic: TopicId) {
        self.deleted.insert(topic);
    }

    pub fn deleted(&self) -> &BTreeSet<TopicId> {
        &self.deleted
    }

    /// Removes each given topic from the set of deleted topics, unless it still has segments.
    pub fn forget_emptied(&mut self, topics: &BTreeSet<TopicId>) {
        for topic in topics {
            if !self.has_topic(*topic) {
                self.deleted.remove(topic);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{PARTITION, records, segment};

    #[test]
    fn a_deleted_topic_is_remembered_while_it_has_segments() {
        let mut catalog = Catalog::default();
        let bytes = records(0, &segment(1, 0..9, &[(0, 0)]), &[State::Copying]);
        catalog.apply(PARTITION, Page::decode(Offset::ZERO, &bytes).unwrap());
        let topics = BTreeSet::from([PARTITION.topic, TopicId([99; 16])]);
        topics.iter().for_each(|it| catalog.note_deleted(*it));
        catalog.forget_emptied(&topics);
        assert_eq!(catalog.deleted(), &BTreeSet::from([PARTITION.topic]));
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
