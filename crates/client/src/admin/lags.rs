//! The lag of groups, with one definition for all commands and for the console.
//!
//! A group reads the partitions for which it has an offset. If its consumers subscribe, it also reads all other partitions of those
//! topics, and of the topics that are assigned to them. Without an offset, a consumer may be anywhere in a partition, so the lag there
//! is unknown unless the partition is empty.

use std::collections::{BTreeMap, BTreeSet};

use crate::admin::group_kinds::SharePartitions;
use crate::admin::groups::Group;
use crate::admin::members::subscriptions;
use crate::leaders::{EARLIEST, Place, Topic};
use crate::offsets::{Offsets, places};
use crate::protocol::ErrorCode;
use crate::total::Total;
use crate::values::some;
use crate::{ClientError, Cluster};

/// The progress of a group in one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Progress {
    /// The committed offset, or the start offset of a share group.
    pub offset: Option<i64>,
    /// The number of records that the group has not finished.
    pub lag: Option<u64>,
}

/// The progress of a group in each partition that it reads.
pub type Partitions = BTreeMap<Place, Progress>;

/// The partitions of groups, by name. A group is missing if the user may not describe it, or if its coordinator does not answer.
pub type GroupProgress = BTreeMap<String, Partitions>;

/// The lag in some partitions. A group without partitions has read nothing so far, which is no evidence that it keeps up.
pub fn total<'a>(partitions: impl IntoIterator<Item = &'a Progress>) -> Total {
    let mut lags = partitions.into_iter().map(|it| it.lag).peekable();
    match lags.peek() {
        Some(_) => Total::of(lags),
        None => Total::Unknown,
    }
}

/// The note for the number of groups that [`Cluster::survey_progress`] could not read.
pub fn unreadable_groups(count: usize) -> Option<String> {
    (count > 0).then(|| {
        let groups = some(count, "group");
        format!("The offsets of {groups} could not be read, so a topic may have more groups than are shown.")
    })
}

/// The partitions of a group, by topic.
pub fn by_topic(partitions: &Partitions) -> BTreeMap<&str, Vec<(&Place, &Progress)>> {
    let mut topics = BTreeMap::<_, Vec<_>>::new();
    for partition in partitions {
        topics.entry(&*partition.0.0).or_default().push(partition);
    }
    topics
}

/// The groups that read each topic, with their lags.
#[derive(Debug, Default)]
pub struct Readers(BTreeMap<String, Vec<(Total, String)>>);

impl Readers {
    pub fn add(&mut self, groups: &GroupProgress) {
        for (group, partitions) in groups {
            for (topic, partitions) in by_topic(partitions) {
                let lag = total(partitions.into_iter().map(|it| it.1));
                let readers = self.0.entry(topic.to_owned()).or_default();
                readers.push((lag, group.clone()));
            }
        }
    }

    /// The groups of a topic. Those that are furthest behind come first.
    pub fn of(&self, topic: &str) -> Vec<(Total, &str)> {
        let readers = self.0.get(topic).into_iter().flatten();
        let mut readers = Vec::from_iter(readers.map(|(lag, group)| (*lag, &**group)));
        readers.sort_unstable_by_key(|(lag, group)| std::cmp::Reverse((lag.rank(), *group)));
        readers
    }
}

/// The progress of some groups, with the ends of the partitions that they read.
#[derive(Debug)]
pub struct Lags {
    pub groups: GroupProgress,
    /// The topics that they read, sorted by name.
    pub topics: Vec<Topic>,
    pub ends: Offsets,
}

impl Lags {
    pub fn read(cluster: &mut Cluster, groups: &[Group]) -> Result<Lags, ClientError> {
        let topics = cluster.topics()?;
        let progress = cluster.progress(groups, &topics)?;
        Lags::measure(cluster, progress, topics)
    }

    /// The same for one group. It fails if the group's offsets cannot be read.
    pub fn read_one(cluster: &mut Cluster, group: &Group) -> Result<Lags, ClientError> {
        let (groups, topics) = (std::slice::from_ref(group), cluster.topics()?);
        let mut progress = read_offsets(cluster, groups, &topics)?;
        add_uncommitted(cluster, groups, &topics, &mut progress)?;
        Lags::measure(cluster, progress, topics)
    }

    fn measure(
        cluster: &mut Cluster,
        mut groups: GroupProgress,
        mut topics: Vec<Topic>,
    ) -> Result<Lags, ClientError> {
        let read = BTreeSet::from_iter(groups.values().flatten().map(|(place, _)| &place.0));
        topics.retain(|it| read.contains(&it.name));
        let starts = cluster.starts_for(&groups, &topics)?;
        let ends = cluster.ends(&mut topics)?;
        measure(&mut groups, &starts, &ends);
        Ok(Lags {
            groups,
            topics,
            ends,
        })
    }

    pub fn of(&self, group: &Group) -> impl Iterator<Item = (&Place, &Progress)> {
        self.groups.get(&group.name).into_iter().flatten()
    }

    pub fn total(&self, group: &Group) -> Total {
        total(self.of(group).map(|it| it.1))
    }

    pub fn topic(&self, name: &str) -> Option<&Topic> {
        find(&self.topics, name)
    }
}

/// Sets the lags that the coordinators have not counted themselves.
pub fn measure(groups: &mut GroupProgress, starts: &Offsets, ends: &Offsets) {
    for (place, progress) in groups.values_mut().flatten() {
        let distance = ends.get(place).and_then(|end| match progress.offset {
            Some(offset) => Some(end.saturating_sub(offset).max(0).unsigned_abs()),
            None => (starts.get(place)? >= end).then_some(0),
        });
        progress.lag = progress.lag.or(distance);
    }
}

impl Cluster {
    /// The progress of groups in these topics, which must be sorted by name. Only share groups have their lags before [`measure`].
    pub fn progress(
        &mut self,
        groups: &[Group],
        topics: &[Topic],
    ) -> Result<GroupProgress, ClientError> {
        Ok(self.survey_progress(groups, topics)?.0)
    }

    /// The same with the number of groups whose offsets cannot be read. Deleted groups, and those that the user may not describe,
    /// do not count.
    pub fn survey_progress(
        &mut self,
        groups: &[Group],
        topics: &[Topic],
    ) -> Result<(GroupProgress, usize), ClientError> {
        let mut by_node = BTreeMap::<i32, Vec<Group>>::new();
        for group in groups.iter().filter(|it| !it.is_share()) {
            by_node.entry(group.node).or_default().push(group.clone());
        }
        let (mut progress, mut hidden) = (GroupProgress::new(), 0);
        for groups in by_node.values() {
            match read_visible_offsets(self, groups, topics, &mut hidden) {
                Err(error) if self.is_retriable(&error) && !self.is_past_deadline() => {}
                offsets => progress.extend(offsets?),
            }
        }
        for group in groups.iter().filter(|it| it.is_share()) {
            match self.survey_shares(group) {
                Ok(shares) => progress.extend(shares.map(|it| (group.name.clone(), of_shares(it)))),
                Err(error) if self.is_retriable(&error) && !self.is_past_deadline() => {}
                Err(error @ ClientError::Refused { .. }) if !error.is_transient() => {
                    hidden += usize::from(is_hidden(&error));
                }
                Err(error) => return Err(error),
            }
        }
        add_uncommitted(self, groups, topics, &mut progress)?;
        let unreadable = groups.len().saturating_sub(progress.len() + hidden);
        Ok((progress, unreadable))
    }

    /// Fetches the start offsets of each topic in which a group lacks an offset. [`measure`] needs them.
    pub fn starts_for(
        &mut self,
        groups: &GroupProgress,
        topics: &[Topic],
    ) -> Result<Offsets, ClientError> {
        let uncommitted = groups.values().flatten().filter(|it| it.1.offset.is_none());
        let names = BTreeSet::from_iter(uncommitted.map(|(place, _)| &place.0));
        let topics = topics.iter().filter(|it| names.contains(&it.name)).cloned();
        self.survey_offsets(&Vec::from_iter(topics), EARLIEST, &mut BTreeSet::new())
    }
}

/// The result may also have offsets of other topics.
fn read_offsets(
    cluster: &mut Cluster,
    groups: &[Group],
    topics: &[Topic],
) -> Result<GroupProgress, ClientError> {
    let (shares, others): (Vec<_>, Vec<_>) = groups.iter().cloned().partition(Group::is_share);
    let mut progress = GroupProgress::new();
    for (name, offsets) in cluster.committed_in(&others, topics)? {
        let offsets = offsets
            .into_iter()
            .map(|(place, it)| (place, progress_at(it, None)));
        progress.insert(name, offsets.collect());
    }
    for group in shares {
        let partitions = of_shares(cluster.share_partitions(&group)?);
        progress.insert(group.name, partitions);
    }
    Ok(progress)
}

/// The same without the groups that their coordinator rejects. `hidden` counts those that the user may list but not describe, and
/// those that were just deleted.
fn read_visible_offsets(
    cluster: &mut Cluster,
    groups: &[Group],
    topics: &[Topic],
    hidden: &mut usize,
) -> Result<GroupProgress, ClientError> {
    let mut progress = GroupProgress::new();
    match read_offsets(cluster, groups, topics) {
        Err(error @ ClientError::Refused { .. }) if !error.is_transient() => {
            if groups.len() > 1 {
                for group in groups.chunks(1) {
                    progress.extend(read_visible_offsets(cluster, group, topics, hidden)?);
                }
            } else if is_hidden(&error) {
                *hidden += 1;
            }
            Ok(progress)
        }
        result => result,
    }
}

fn is_hidden(error: &ClientError) -> bool {
    error.is_denied() || error.is(ErrorCode::GroupIdNotFound)
}

fn progress_at(offset: i64, lag: Option<i64>) -> Progress {
    Progress {
        offset: Some(offset),
        lag: lag.map(i64::unsigned_abs),
    }
}

fn of_shares(shares: SharePartitions) -> Partitions {
    let partitions = shares.into_iter().map(|(place, share)| {
        let known = share.map(|it| progress_at(it.start, it.lag));
        (place, known.unwrap_or_default())
    });
    partitions.collect()
}

/// Limits the groups to these topics, and adds the partitions that they read without an offset.
fn add_uncommitted(
    cluster: &mut Cluster,
    groups: &[Group],
    topics: &[Topic],
    progress: &mut GroupProgress,
) -> Result<(), ClientError> {
    // A group without members has no assignment, so it can only read more partitions of the topics in which it has offsets.
    let may_read_more = |group: &&Group| {
        let partitions = progress.get(&group.name);
        partitions.is_some_and(|it| group.has_members() || covers_part_of_a_topic(it, topics))
    };
    let candidates = Vec::from_iter(groups.iter().filter(may_read_more));
    let mut subscribers = subscriptions(cluster, &candidates)?;
    for (group, partitions) in progress {
        partitions.retain(|place, _| find(topics, &place.0).is_some());
        let Some(mut names) = subscribers.remove(group) else {
            continue;
        };
        names.extend(by_topic(partitions).into_keys().map(str::to_owned));
        let read = names.iter().filter_map(|name| find(topics, name));
        for place in read.flat_map(places) {
            partitions.entry(place).or_default();
        }
    }
    Ok(())
}

/// True if the partitions include some, but not all, partitions of one of these topics.
fn covers_part_of_a_topic(partitions: &Partitions, topics: &[Topic]) -> bool {
    let names = by_topic(partitions).into_keys();
    let mut all = names.filter_map(|name| find(topics, name)).flat_map(places);
    all.any(|place| !partitions.contains_key(&place))
}

fn find<'t>(topics: &'t [Topic], name: &str) -> Option<&'t Topic> {
    let at = topics.binary_search_by(|it| it.name.as_str().cmp(name));
    Some(&topics[at.ok()?])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lag_needs_an_end_and_an_offset_or_an_empty_partition() {
        let place = || ("t".to_owned(), 0);
        let only = |offset: Option<i64>| Offsets::from_iter(offset.map(|it| (place(), it)));
        for (offset, counted, start, end, expected) in [
            (Some(4), None, None, Some(10), Some(6)),
            (Some(12), None, None, Some(10), Some(0)),
            (Some(4), None, Some(0), None, None),
            (Some(4), Some(2), None, Some(10), Some(2)),
            (None, None, Some(0), Some(10), None),
            (None, None, Some(10), Some(10), Some(0)),
            (None, None, None, Some(0), None),
        ] {
            let lag = counted;
            let partitions = Partitions::from([(place(), Progress { offset, lag })]);
            let mut groups = GroupProgress::from([("g".to_owned(), partitions)]);
            measure(&mut groups, &only(start), &only(end));
            let case = (offset, counted, start, end);
            assert_eq!(groups["g"][&place()].lag, expected, "{case:?}");
        }
    }
}
