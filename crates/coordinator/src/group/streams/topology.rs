//! The topology of an application: its subtopologies with their topics. The existing topics determine the number of tasks
//! and the internal topics that must be created.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use crate::group::maps::map_of;
use crate::group::sizes::record_bytes_max;
use crate::limits::STREAMS_TASK_RECORD_BYTES;
use crate::metadata::{ClusterImage, topic_name};

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Topology {
    pub epoch: i32,
    /// By id.
    pub subtopologies: BTreeMap<Arc<str>, Subtopology>,
}

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Subtopology {
    pub sources: Vec<Arc<str>>,
    pub source_patterns: Vec<Arc<str>>,
    /// The logs of its state stores.
    pub changelogs: Vec<InternalTopic>,
    /// The repartition topics that it writes.
    pub sinks: Vec<Arc<str>>,
    /// The repartition topics that it reads.
    pub repartition_sources: Vec<InternalTopic>,
    /// Topics that must have the same number of partitions, by their places in `sources`, `source_patterns` and
    /// `repartition_sources`.
    pub copartition_groups: Vec<[Vec<i16>; 3]>,
}

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct InternalTopic {
    pub name: Arc<str>,
    /// 0 if the broker decides.
    pub partitions: i32,
    /// 0 for the broker's default.
    pub replication_factor: i16,
    pub configs: Vec<(Arc<str>, Arc<str>)>,
}

/// The reason why the tasks cannot be assigned, with Kafka's status code.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Status {
    pub code: i8,
    pub detail: String,
}

/// A member has an older topology than the group.
pub(crate) const STALE_TOPOLOGY: i8 = 0;
const MISSING_SOURCE_TOPICS: i8 = 1;
const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;
pub(super) const MISSING_INTERNAL_TOPICS: i8 = 3;
/// A member asks the whole application to stop.
pub(crate) const SHUTDOWN_APPLICATION: i8 = 4;
/// The assignment comes later.
pub(crate) const ASSIGNMENT_DELAYED: i8 = 5;

/// The topology with the topics that exist.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Configured {
    /// The number of tasks of each subtopology. Empty if it is not known.
    pub(crate) tasks: BTreeMap<Arc<str>, i32>,
    /// The internal topics to create.
    pub(crate) missing: Vec<InternalTopic>,
    /// `None` if the tasks can be assigned.
    pub(crate) problem: Option<Status>,
    /// The record of a member that has all tasks. 0 if they are not known.
    pub(crate) record_bytes: usize,
}

type Counts = BTreeMap<Arc<str>, i32>;

/// The bytes of a subtopology in the record of a member, without its id and its tasks.
const SUBTOPOLOGY_RECORD_BYTES: usize = 8;
/// The memory of a name or a list, without its content.
const PART_BYTES: usize = 96;

/// Why a topology is invalid, whichever topics exist.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TopologyError {
    #[error(
        "The topology has {0} topics and subtopologies: raise ringlog.request.decoded.max.bytes."
    )]
    TooLarge(usize),
    #[error("An application cannot use a topic with the name {0}.")]
    TopicName(Arc<str>),
    #[error("No subtopology writes the repartition topic {0}.")]
    UnwrittenTopic(Arc<str>),
}

impl Topology {
    /// Checks what does not depend on the topics that exist. `allows` limits the number of subtopologies and of the topics
    /// that they name.
    #[doc(hidden)]
    pub fn check_within(&self, allows: impl FnOnce(usize) -> bool) -> Result<(), TopologyError> {
        let all = || self.subtopologies.values();
        let named = all().map(|it| 1 + it.inputs().count() + it.sinks.len() + it.changelogs.len());
        let named = named.sum();
        if !allows(named) {
            return Err(TopologyError::TooLarge(named));
        }
        let sinks: BTreeSet<&Arc<str>> = all().flat_map(|it| &it.sinks).collect();
        let is_wrong =
            |name: &str| topic_name::is_internal(name) || topic_name::validate(name).is_err();
        if let Some(name) = self.topics().union(&sinks).find(|name| is_wrong(name)) {
            return Err(TopologyError::TopicName(Arc::clone(name)));
        }
        let mut read = all().flat_map(|it| &it.repartition_sources);
        match read.find(|it| it.partitions == 0 && !sinks.contains(&it.name)) {
            Some(topic) => Err(TopologyError::UnwrittenTopic(topic.name.clone())),
            None => Ok(()),
        }
    }

    /// All topics of the application.
    #[doc(hidden)]
    pub fn topics(&self) -> BTreeSet<&Arc<str>> {
        let subtopologies = self.subtopologies.values();
        subtopologies
            .flat_map(|it| {
                let internal = it.repartition_sources.iter().chain(&it.changelogs);
                it.sources.iter().chain(internal.map(|topic| &topic.name))
            })
            .collect()
    }

    /// The topics that the application reads, each with the first subtopology that does.
    pub(crate) fn readers(&self) -> BTreeMap<Arc<str>, Arc<str>> {
        let mut readers = BTreeMap::new();
        for (id, it) in self.subtopologies.iter().rev() {
            readers.extend(it.inputs().map(|topic| (Arc::clone(topic), Arc::clone(id))));
        }
        readers
    }

    /// The memory that it needs in a group.
    pub(crate) fn bytes(&self) -> usize {
        let size = |(id, it): (&Arc<str>, &Subtopology)| -> usize {
            let internal = it.changelogs.iter().chain(&it.repartition_sources);
            let configs = internal.clone().flat_map(|topic| &topic.configs);
            let named = it.sources.iter().chain(&it.source_patterns);
            let texts = named
                .chain(&it.sinks)
                .chain([id])
                .chain(internal.map(|topic| &topic.name))
                .chain(configs.flat_map(|(key, value)| [key, value]));
            let lists = it.copartition_groups.iter().flatten();
            let lists = lists.map(|places| size_of_val(places.as_slice()));
            let parts = texts.map(|text| text.len()).chain(lists);
            parts.map(|bytes| PART_BYTES + bytes).sum()
        };
        self.subtopologies.iter().map(size).sum()
    }

    /// Compares the topology with the topics that exist.
    pub(crate) fn configure(&self, image: &ClusterImage) -> Configured {
        let failed = |problem| Configured {
            problem: Some(problem),
            ..Configured::default()
        };
        let counts = match self.check_sources(image).and_then(|()| self.count(image)) {
            Ok(counts) => counts,
            Err(problem) => return failed(problem),
        };
        let mut missing = Vec::new();
        for topic in self.internal_topics() {
            let partitions = match topic.partitions {
                0 => counts.get(&topic.name).copied().unwrap_or(0),
                fixed => fixed,
            };
            let existing = image.topic(&topic.name);
            match existing.map(|it| it.partitions.len() as i32) {
                None => missing.push(InternalTopic {
                    partitions,
                    ..topic.clone()
                }),
                Some(found) if found != partitions => {
                    return failed(incorrect(format!(
                        "Existing topic {} has different number of partitions: expected {partitions}, found {found}",
                        topic.name
                    )));
                }
                Some(_) => {}
            }
        }
        let tasks = self.subtopologies.iter().map(|(id, it)| {
            let tasks = it.inputs().filter_map(|topic| counts.get(topic)).max();
            (Arc::clone(id), tasks.copied().unwrap_or(0))
        });
        // A member that is alone gets all tasks, in one record.
        let all: usize = tasks.clone().map(|(_, it)| it.max(0) as usize).sum();
        let ids = self.subtopologies.keys();
        let ids: usize = ids.map(|id| SUBTOPOLOGY_RECORD_BYTES + id.len()).sum();
        let most = record_bytes_max(image).saturating_sub(ids) / STREAMS_TASK_RECORD_BYTES;
        let record_bytes = ids + all * STREAMS_TASK_RECORD_BYTES;
        if all > most {
            let problem = incorrect(format!(
                "The topology has {all} tasks, but max.message.bytes of __consumer_offsets allows {most}."
            ));
            return Configured {
                record_bytes,
                ..failed(problem)
            };
        }
        let names = missing.iter().map(|topic| &*topic.name);
        let problem = (!missing.is_empty()).then(|| Status {
            code: MISSING_INTERNAL_TOPICS,
            detail: format!("Internal topics are missing: {}", summary(names.collect())),
        });
        Configured {
            tasks: map_of(tasks),
            missing,
            problem,
            record_bytes,
        }
    }

    /// The same with the present number of partitions of the internal topics.
    pub(crate) fn with_partitions(&self, image: &ClusterImage) -> Topology {
        let mut topology = self.clone();
        for it in topology.subtopologies.values_mut() {
            for topic in it.repartition_sources.iter_mut().chain(&mut it.changelogs) {
                if let Some(existing) = image.topic(&topic.name) {
                    topic.partitions = existing.partitions.len() as i32;
                }
            }
        }
        topology
    }

    fn internal_topics(&self) -> impl Iterator<Item = &InternalTopic> {
        let subtopologies = self.subtopologies.values();
        subtopologies.flat_map(|it| it.repartition_sources.iter().chain(&it.changelogs))
    }

    fn check_sources(&self, image: &ClusterImage) -> Result<(), Status> {
        let sources = self.subtopologies.values().flat_map(|it| &it.sources);
        let missing = sources.filter(|topic| image.topic(topic).is_none());
        let missing: BTreeSet<&str> = missing.map(|topic| &**topic).collect();
        match missing.is_empty() {
            true => Ok(()),
            false => Err(Status {
                code: MISSING_SOURCE_TOPICS,
                detail: format!(
                    "Source topics {} are missing.",
                    summary(missing.into_iter().collect())
                ),
            }),
        }
    }

    /// The number of partitions of each topic, also of those that do not exist yet.
    fn count(&self, image: &ClusterImage) -> Result<Counts, Status> {
        let mut counts = Counts::new();
        for topic in self.subtopologies.values().flat_map(|it| &it.sources) {
            if let Some(found) = image.topic(topic) {
                counts.insert(Arc::clone(topic), found.partitions.len() as i32);
            }
        }
        let repartition = self.subtopologies.values();
        let repartition = repartition.flat_map(|it| &it.repartition_sources);
        for topic in repartition.clone().filter(|topic| topic.partitions != 0) {
            counts.insert(Arc::clone(&topic.name), topic.partitions);
        }
        self.pass_on(&mut counts);
        if let Some(topic) = repartition
            .clone()
            .find(|it| !counts.contains_key(&it.name))
        {
            return Err(incorrect(format!(
                "The number of partitions of repartition topic {} cannot be computed.",
                topic.name
            )));
        }
        for it in self.subtopologies.values() {
            it.enforce_copartitioning(&mut counts)?;
        }
        for it in self.subtopologies.values() {
            let most = it
                .inputs()
                .filter_map(|topic| counts.get(topic))
                .max()
                .copied();
            for topic in &it.changelogs {
                counts.insert(Arc::clone(&topic.name), most.unwrap_or(0));
            }
        }
        Ok(counts)
    }

    /// A repartition topic has as many partitions as the largest input of the subtopology that writes it, which may be
    /// another repartition topic.
    fn pass_on(&self, counts: &mut Counts) {
        let all: Vec<&Subtopology> = self.subtopologies.values().collect();
        // The subtopologies that read only topics without a number yet, by those topics.
        let mut waiting: BTreeMap<&Arc<str>, Vec<usize>> = BTreeMap::new();
        let (mut next, mut is_done) = (VecDeque::from_iter(0..all.len()), vec![false; all.len()]);
        while let Some(place) = next.pop_front() {
            if is_done[place] {
                continue;
            }
            let known = all[place].inputs().filter_map(|topic| counts.get(topic));
            let Some(&most) = known.max() else {
                for topic in all[place].inputs() {
                    waiting.entry(topic).or_default().push(place);
                }
                continue;
            };
            is_done[place] = true;
            for sink in &all[place].sinks {
                counts.entry(Arc::clone(sink)).or_insert(most);
                next.extend(waiting.remove(sink).unwrap_or_default());
            }
        }
    }
}

impl Subtopology {
    /// The topics that it reads.
    pub(crate) fn inputs(&self) -> impl Iterator<Item = &Arc<str>> {
        let repartition = self.repartition_sources.iter().map(|topic| &topic.name);
        self.sources.iter().chain(repartition)
    }

    /// Gives repartition topics the number of partitions of the topics that they are joined with.
    fn enforce_copartitioning(&self, counts: &mut Counts) -> Result<(), Status> {
        for [sources, _, repartition] in &self.copartition_groups {
            let place = |place: &i16| usize::try_from(*place).unwrap_or(usize::MAX);
            let sources = sources.iter().filter_map(|it| self.sources.get(place(it)));
            let repartition = repartition.iter();
            let repartition = repartition.filter_map(|it| self.repartition_sources.get(place(it)));
            let fixed = repartition.clone().filter(|topic| topic.partitions != 0);
            let given: BTreeSet<i32> = sources
                .chain(fixed.map(|topic| &topic.name))
                .filter_map(|topic| counts.get(topic).copied())
                .collect();
            if given.len() > 1 {
                return Err(incorrect(format!(
                    "Following topics do not have the same number of partitions: {given:?}"
                )));
            }
            let computed = repartition.clone();
            let most = computed
                .filter_map(|topic| counts.get(&topic.name))
                .max()
                .copied();
            if let Some(partitions) = given.first().copied().or(most) {
                for topic in repartition {
                    counts.insert(Arc::clone(&topic.name), partitions);
                }
            }
        }
        Ok(())
    }
}

fn incorrect(detail: String) -> Status {
    Status {
        code: INCORRECTLY_PARTITIONED_TOPICS,
        detail,
    }
}

/// The first three names, and the number of the others.
fn summary(names: Vec<&str>) -> String {
    let shown = names.iter().take(3).copied().collect::<Vec<_>>().join(", ");
    match names.len() {
        0..=3 => shown,
        all => format!("{shown} and {} additional topics", all - 3),
    }
}

mod compat {
    use crate::limits::STREAMS_TOPICS_MAX;

    impl super::Topology {
        /// Checks what does not depend on the topics that exist.
        pub fn check(&self) -> Result<(), String> {
            let checked = self.check_within(|named| named <= STREAMS_TOPICS_MAX);
            checked.map_err(|why| why.to_string())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TopicId;
    use crate::metadata::testing::{empty_image, partition, topic};

    /// Each subtopology writes the input of the one before it, and the last one reads the source.
    fn chain(len: usize, source: &str) -> Topology {
        let name = |place: usize| Arc::from(format!("{place:05}"));
        let link = |place: usize| {
            let mut it = Subtopology::default();
            it.sinks.extend(place.checked_sub(1).map(name));
            match place + 1 == len {
                true => it.sources.push(source.into()),
                false => it.repartition_sources.push(InternalTopic {
                    name: name(place),
                    ..InternalTopic::default()
                }),
            }
            (name(place), it)
        };
        Topology {
            epoch: 0,
            subtopologies: (0..len).map(link).collect(),
        }
    }

    #[test]
    fn topologies_are_checked_and_bounded() {
        assert_eq!(chain(3_000, "t").check(), Ok(()));
        let mut unwritten = chain(3, "t");
        unwritten.subtopologies.pop_last();
        for wrong in [
            chain(34_000, "t"),
            chain(1, "a b"),
            chain(1, "__consumer_offsets"),
            unwritten,
        ] {
            assert!(wrong.check().is_err());
        }
        let id = TopicId([1; 16]);
        let mut records = vec![topic(id, "t")];
        records.extend((0..100).map(|index| partition(id, index, 0)));
        let image = empty_image(1).apply(&records).unwrap();
        let tasks = |len| {
            chain(len, "t")
                .configure(&image)
                .tasks
                .values()
                .sum::<i32>()
        };
        assert_eq!((tasks(1_200), tasks(1_210)), (120_000, 0));
    }
}
