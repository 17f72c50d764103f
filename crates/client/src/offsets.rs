//! The starts and the ends of partitions, and the offsets of times.

use std::collections::{BTreeMap, BTreeSet};

use crate::leaders::{self, EARLIEST, Isolation, LATEST, Place, Topic};
use crate::protocol::ErrorCode;
use crate::routes::{Reach, Refusals, accepts, partitions_of};
use crate::total::Total;
use crate::values::{Position, check_offset, now_ms, some};
use crate::{ClientError, Cluster};

pub type Offsets = BTreeMap<Place, i64>;

impl Cluster {
    /// The first offsets with this timestamp or a later one. Partitions without a leader are missing, and the offset is
    /// -1 if all records are older.
    pub fn offsets<'t>(
        &mut self,
        topics: impl IntoIterator<Item = &'t Topic>,
        timestamp: i64,
    ) -> Result<Offsets, ClientError> {
        self.readable_offsets(topics, timestamp, Isolation::Uncommitted)
    }

    /// The same for a reader with this isolation.
    pub fn readable_offsets<'t>(
        &mut self,
        topics: impl IntoIterator<Item = &'t Topic>,
        timestamp: i64,
        isolation: Isolation,
    ) -> Result<Offsets, ClientError> {
        self.list_offsets(&Vec::from_iter(topics), (timestamp, isolation), None)
    }

    /// The ends of a topic's partitions for a reader with this isolation.
    pub fn readable_ends(
        &mut self,
        topic: &Topic,
        isolation: Isolation,
    ) -> Result<Offsets, ClientError> {
        self.list_offsets(&[topic], (LATEST, isolation), None)
    }

    /// The ends of the partitions whose leaders answer, for an overview. Those that are offline lose their leader: a single node
    /// names itself even then.
    pub fn ends(&mut self, topics: &mut [Topic]) -> Result<Offsets, ClientError> {
        let mut offline = BTreeSet::new();
        let ends = self.survey_offsets(topics, LATEST, &mut offline)?;
        for topic in topics {
            if let Some(newer) = self.moved.get(&topic.name) {
                for partition in &mut topic.partitions {
                    newer
                        .partition(partition.index)
                        .inspect(|it| partition.clone_from(it));
                }
            }
            for partition in topic.partitions.iter_mut().filter(|_| !offline.is_empty()) {
                if offline.contains(&(topic.name.clone(), partition.index)) {
                    partition.leader = -1;
                }
            }
        }
        Ok(ends)
    }

    /// The same with their starts. Those are read first, so that none is after its end.
    pub fn extents(&mut self, topics: &mut [Topic]) -> Result<[Offsets; 2], ClientError> {
        let starts = self.survey_offsets(topics, EARLIEST, &mut BTreeSet::new())?;
        Ok([starts, self.ends(topics)?])
    }

    pub fn survey_offsets(
        &mut self,
        topics: &[Topic],
        timestamp: i64,
        offline: &mut BTreeSet<Place>,
    ) -> Result<Offsets, ClientError> {
        self.list_offsets(
            &Vec::from_iter(topics),
            (timestamp, Isolation::Uncommitted),
            Some(offline),
        )
    }

    /// With `offline`, partitions that are offline go there, and deleted ones are left out. Otherwise both are an error.
    fn list_offsets(
        &mut self,
        topics: &[&Topic],
        wanted: (i64, Isolation),
        mut offline: Option<&mut BTreeSet<Place>>,
    ) -> Result<Offsets, ClientError> {
        let reach = offline.as_ref().map_or(Reach::Led, |_| Reach::Answering);
        let mut found = Offsets::new();
        self.at_leaders(topics, partitions_of(topics), reach, &mut |leader, led| {
            let mut refused = Refusals::new();
            let mut is_left_out = |place: &Place, error| match (&mut offline, error) {
                (Some(offline), ErrorCode::KafkaStorageError) => {
                    offline.insert(place.clone());
                    true
                }
                // Kafka knows none of Ringlog's own timestamps.
                (Some(_), ErrorCode::UnknownTopicOrPartition | ErrorCode::UnsupportedVersion) => {
                    true
                }
                _ => {
                    let doing = "asking for the offsets of";
                    !accepts(
                        &mut refused,
                        (&place.0, place.1),
                        (error.code(), None),
                        doing,
                    )
                }
            };
            found.extend(leaders::offsets(leader, led, wanted, &mut is_left_out)?);
            Ok(refused)
        })?;
        Ok(found)
    }

    /// The offset of a position in each partition of a topic that has a leader. It is never before the start or after the end.
    pub fn positions(&mut self, topic: &Topic, position: Position) -> Result<Offsets, ClientError> {
        let ends = self.offsets([topic], LATEST)?;
        self.positions_up_to(topic, position, ends)
    }

    /// The same with ends that the caller has.
    pub fn positions_up_to(
        &mut self,
        topic: &Topic,
        position: Position,
        mut ends: Offsets,
    ) -> Result<Offsets, ClientError> {
        let found = match position {
            Position::Latest => return Ok(ends),
            Position::Earliest => self.offsets([topic], EARLIEST)?,
            // Negative timestamps have meanings of their own.
            Position::Time(ms) => self.offsets([topic], ms.max(0))?,
            Position::Offset(offset) => {
                if let Some(end) = ends.values().max() {
                    let invalid = |why| ClientError::Invalid(format!("{}: {why}", topic.name));
                    check_offset(offset, *end, now_ms()).map_err(invalid)?;
                }
                let starts = self.offsets([topic], EARLIEST)?.into_iter();
                starts
                    .map(|(place, start)| (place, offset.max(start)))
                    .collect()
            }
        };
        // A partition that has lost its leader meanwhile must not get its end instead.
        ends.retain(|place, end| match found.get(place) {
            Some(offset @ 0..) => {
                *end = (*end).min(*offset);
                true
            }
            other => other.is_some(),
        });
        Ok(ends)
    }
}

/// The number of offsets between the starts and the ends, in the partitions of a topic that have both.
pub fn records(topic: &Topic, starts: &Offsets, ends: &Offsets) -> Option<i64> {
    let known = places(topic).filter_map(|it| ends.get(&it)?.checked_sub(*starts.get(&it)?));
    known.reduce(i64::saturating_add)
}

/// The same as a total, which tells whether partitions are missing.
pub fn total_records(topic: &Topic, starts: &Offsets, ends: &Offsets) -> Total {
    Total::of(places(topic).map(|it| growth(starts, ends, &it)))
}

/// The number of offsets by which a partition is further in `later` than in `earlier`, if both have it.
pub fn growth(earlier: &Offsets, later: &Offsets, place: &Place) -> Option<u64> {
    let growth = later.get(place)?.saturating_sub(*earlier.get(place)?);
    Some(growth.max(0).unsigned_abs())
}

pub fn places(topic: &Topic) -> impl Iterator<Item = Place> {
    let partitions = topic.partitions.iter();
    partitions.map(|partition| (topic.name.clone(), partition.index))
}

/// The sentence for figures from these ends, if some are missing.
pub fn unknown_ends(topics: &[Topic], ends: &Offsets) -> Option<String> {
    let all: usize = topics.iter().map(|it| it.partitions.len()).sum();
    let unknown = some(
        all.checked_sub(ends.len()).filter(|it| *it > 0)?,
        "partition",
    );
    Some(format!(
        "The figures leave out {unknown} whose end offset no leader reports."
    ))
}
