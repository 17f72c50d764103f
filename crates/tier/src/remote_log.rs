//! The remote segments of one partition. Replicas roll at different offsets, so segments overlap, and an unclean election leaves
//! some that are no part of the log.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use crate::base::{Offset, TimestampMs, TopicId};
use crate::event::State;
use crate::log::EpochEntry;
use crate::segment::{Lineage, RemoteSegment, SegmentId};

const LAST_ID: SegmentId = SegmentId(TopicId([u8::MAX; 16]));

/// The logarithm of its number of offsets.
fn class_of(segment: &RemoteSegment) -> u32 {
    (segment.end.get() - segment.start.get()).max(1).ilog2()
}

#[derive(Default, Debug)]
pub struct RemoteLog {
    /// The finished copies, by their ends.
    copied: BTreeMap<(Offset, SegmentId), Arc<RemoteSegment>>,
    ends: BTreeMap<SegmentId, Offset>,
    /// The segments that are being copied or deleted, or were when their broker failed.
    unfinished: BTreeMap<SegmentId, (Arc<RemoteSegment>, State)>,
    /// The same by their [classes](class_of), and a bit for each class that has had one. Within a class, the copies that have an
    /// offset end close to it.
    by_class: BTreeSet<(u32, Offset, SegmentId)>,
    classes: u64,
    bytes: u64,
}

/// The records of a log in one remote segment.
#[derive(Clone, Debug)]
pub struct Place {
    pub segment: Arc<RemoteSegment>,
    /// The records from here on are not the log's.
    pub end: Offset,
}

impl RemoteLog {
    pub const EMPTY: RemoteLog = RemoteLog {
        copied: BTreeMap::new(),
        ends: BTreeMap::new(),
        unfinished: BTreeMap::new(),
        by_class: BTreeSet::new(),
        classes: 0,
        bytes: 0,
    };

    pub(crate) fn begin(&mut self, mut segment: RemoteSegment) {
        if self.state(segment.id).is_some() {
            return;
        }
        if let Some((other, _)) = self.all().next().filter(|it| it.0.topic == segment.topic) {
            segment.topic = other.topic.clone();
        }
        let begun = (Arc::new(segment), State::Copying);
        self.unfinished.insert(begun.0.id, begun);
    }

    /// As in Kafka, a record counts only if it leads to the next state. A deletion may also follow an unfinished copy.
    pub(crate) fn change(&mut self, id: SegmentId, state: State, custom: Option<Box<[u8]>>) {
        let is_next = matches!(
            (self.state(id), state),
            (Some(State::Copying), State::Copied | State::Deleting)
                | (Some(State::Copied), State::Deleting)
                | (Some(State::Deleting), State::Deleted)
        );
        let Some(mut segment) = is_next.then(|| self.take(id)).flatten() else {
            return;
        };
        if custom.is_some() && segment.custom != custom {
            Arc::make_mut(&mut segment).custom = custom;
        }
        match state {
            State::Copied => {
                self.classes |= 1 << class_of(&segment);
                self.by_class.insert((class_of(&segment), segment.end, id));
                self.bytes += u64::from(segment.size_bytes);
                self.ends.insert(id, segment.end);
                self.copied.insert((segment.end, id), segment);
            }
            State::Copying | State::Deleting => drop(self.unfinished.insert(id, (segment, state))),
            State::Deleted => {}
        }
    }

    fn take(&mut self, id: SegmentId) -> Option<Arc<RemoteSegment>> {
        let Some(end) = self.ends.remove(&id) else {
            return Some(self.unfinished.remove(&id)?.0);
        };
        let segment = self.copied.remove(&(end, id))?;
        self.by_class.remove(&(class_of(&segment), end, id));
        self.bytes -= u64::from(segment.size_bytes);
        Some(segment)
    }

    pub fn get(&self, id: SegmentId) -> Option<(&Arc<RemoteSegment>, State)> {
        match self.ends.get(&id) {
            Some(end) => Some((&self.copied[&(*end, id)], State::Copied)),
            None => self.unfinished.get(&id).map(|it| (&it.0, it.1)),
        }
    }

    pub fn state(&self, id: SegmentId) -> Option<State> {
        self.get(id).map(|it| it.1)
    }

    pub fn len(&self) -> usize {
        self.copied.len() + self.unfinished.len()
    }

    pub fn is_empty(&self) -> bool {
        self.copied.is_empty() && self.unfinished.is_empty()
    }

    /// The size of all finished copies.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The unfinished segments, and then the others by their ends.
    pub fn all(&self) -> impl Iterator<Item = (&Arc<RemoteSegment>, State)> {
        let copied = self.copied.values().map(|it| (it, State::Copied));
        self.unfinished().chain(copied)
    }

    pub fn unfinished(&self) -> impl Iterator<Item = (&Arc<RemoteSegment>, State)> {
        self.unfinished.values().map(|it| (&it.0, it.1))
    }

    /// The finished copy with the highest offsets. Retention deletes it last.
    #[doc(hidden)]
    pub fn last_copy(&self) -> Option<&Arc<RemoteSegment>> {
        self.copied.values().next_back()
    }

    /// The finished copies with records at or after an offset, by their ends.
    pub fn reaching(&self, offset: Offset) -> impl Iterator<Item = &Arc<RemoteSegment>> {
        let after = Bound::Excluded((offset, LAST_ID));
        self.copied.range((after, Bound::Unbounded)).map(|it| it.1)
    }

    /// The finished copies that have an offset, in any history.
    pub fn containing(&self, offset: Offset) -> impl Iterator<Item = &Arc<RemoteSegment>> {
        let classes = (0..u64::BITS).filter(|it| self.classes & 1 << it != 0);
        let near = classes.flat_map(move |class| {
            let end_max = Offset(offset.get().saturating_add_unsigned(2 << class));
            let [from, to] = [offset, end_max].map(|end| (class, end, LAST_ID));
            self.by_class
                .range((Bound::Excluded(from), Bound::Included(to)))
        });
        near.map(|it| &self.copied[&(it.1, it.2)])
            .filter(move |it| it.start <= offset)
    }

    /// True if the log has copies before an offset, and nothing says that a trim has removed it.
    pub fn has_hole_at(&self, log: Lineage<'_>, offset: Offset) -> bool {
        let is_trimmed = self
            .reaching(offset)
            .next()
            .is_some_and(|it| it.first_kept() > it.start.max(offset));
        !is_trimmed && self.first_offset(log).is_some_and(|it| it < offset)
    }

    /// The copy with the log's record at an offset. The newest one counts, because it may replace one whose objects are lost.
    pub fn find(&self, log: Lineage<'_>, offset: Offset) -> Option<Place> {
        let places = self
            .containing(offset)
            .map(|it| (it, it.shared_end(log, offset)));
        let shared = places.filter(|(_, end)| *end > offset);
        let (segment, end) = shared.max_by_key(|(it, end)| (it.end == *end, it.begun))?;
        let segment = segment.clone();
        Some(Place { segment, end })
    }

    /// The same, if all records of the copy are the log's. Only such a copy replaces a local segment.
    pub fn find_whole(&self, log: Lineage<'_>, offset: Offset) -> Option<Arc<RemoteSegment>> {
        let place = self.find(log, offset)?;
        (place.end == place.segment.end).then_some(place.segment)
    }

    /// The end of the copies that follow each other from an offset on.
    pub fn covered_end(&self, log: Lineage<'_>, mut from: Offset, enough: Offset) -> Offset {
        while from < enough
            && let Some(segment) = self.find_whole(log, from)
        {
            from = segment.end;
        }
        from
    }

    /// The first offset of the log that a copy has.
    pub fn first_offset(&self, log: Lineage<'_>) -> Option<Offset> {
        let first = self.first_with(log, log.start, |_| true)?;
        Some(first.segment.first_kept().max(log.start))
    }

    /// The same, but also of copies that are older than the log's history. Nothing says that those are another log's.
    pub fn first_possible(&self, log: Lineage<'_>) -> Option<Offset> {
        let first = self.reaching(log.start).next();
        let first = first.map(|it| it.first_kept().max(log.start));
        let unjudged = first.filter(|it| log.epochs.epoch_for(*it).is_none());
        unjudged.or_else(|| self.first_offset(log))
    }

    /// The first copy from an offset on that has a record of this time or a later one.
    pub fn find_time(&self, log: Lineage<'_>, from: Offset, time: TimestampMs) -> Option<Place> {
        self.first_with(log, from, |it| it.max_timestamp >= time)
    }

    fn first_with(
        &self,
        log: Lineage<'_>,
        from: Offset,
        is_wanted: impl Fn(&RemoteSegment) -> bool,
    ) -> Option<Place> {
        let place = |segment: &Arc<RemoteSegment>| {
            let start = segment.first_kept().max(from);
            let end = is_wanted(segment).then(|| segment.shared_end(log, start))?;
            let segment = segment.clone();
            (end > start).then_some(Place { segment, end })
        };
        let first = self.reaching(from).find_map(place)?;
        // One that ends later may begin earlier.
        let around = self.containing(first.segment.first_kept().max(from));
        let rank = |it: &Place| {
            (
                it.segment.first_kept().max(from),
                -it.segment.begun.0.max(0),
            )
        };
        around.filter_map(place).min_by_key(rank)
    }

    /// The epochs between the log start and the first one that the replica knows. It lacks them if their file was lost, or was
    /// written before the log start.
    pub fn earlier_epochs(&self, start: Offset, mut first: EpochEntry) -> Vec<EpochEntry> {
        let mut earlier = Vec::new();
        while first.start_offset > start {
            let last = first.start_offset.plus(-1);
            let epoch = |it: &&Arc<RemoteSegment>| it.epochs.epoch_for(last.min(it.end.plus(-1)));
            let fits = |it: &&Arc<RemoteSegment>| epoch(it).is_some_and(|it| it <= first.epoch);
            let before_gap = || {
                let ended = self
                    .copied
                    .range(..(first.start_offset, SegmentId(TopicId::ZERO)));
                ended.rev().map(|it| it.1).find(fits)
            };
            let found = self.containing(last).filter(fits).max_by_key(epoch);
            let Some(segment) = found.or_else(before_gap) else {
                break;
            };
            let entries = segment.epochs.entries().iter().rev();
            let end = last.min(segment.end.plus(-1));
            earlier.extend(entries.filter(|it| it.start_offset <= end));
            first = earlier.last().copied().unwrap_or(first);
        }
        earlier.reverse();
        earlier
    }
}

#[cfg(test)]
mod tests;
