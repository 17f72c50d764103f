//! The groups of a coordinator, for the metrics page.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use super::classic::group::ClassicGroup;
use super::coordinator::Coordinator;
use super::groups::Group;
use crate::base::{Offset, PartitionIndex};
use crate::limits::SURVEYED_ASSIGNMENT_BYTES_MAX;
use crate::metadata::ClusterImage;
use crate::metrics::{Commits, GroupFigures};
use crate::protocol::messages::ConsumerProtocolAssignment;
use crate::protocol::{Message, Reader};

impl Coordinator {
    /// The number of groups.
    pub fn group_count(&self) -> usize {
        self.groups.len()
    }

    /// The next group in the order of ids. So a caller can pause between groups.
    pub fn survey_after(&self, after: Option<&str>, image: &ClusterImage) -> Option<GroupFigures> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let (id, group) = self
            .groups
            .range::<str, _>((from, Bound::Unbounded))
            .next()?;
        let (members, epoch) = match group {
            Group::Classic(group) => (group.members.len(), group.generation_id.get()),
            Group::Consumer(group) => (group.members.len(), group.epoch),
            Group::Streams(group) => (group.members.len(), group.epoch),
            Group::Share(group) => (group.members.len(), group.epoch),
        };
        Some(GroupFigures {
            id: Arc::clone(id),
            state: group.list().state,
            members,
            epoch,
            commits: self.commits(id, image),
        })
    }

    /// Adds the partitions that a group reads but has no offset for, with the offset -1. Otherwise the lag in the other partitions
    /// would look like the whole lag. It adds no further topics once it has added `room` partitions.
    ///
    /// Consumers that subscribe read whole topics. A group whose clients assign their own partitions has only its offsets.
    #[doc(hidden)]
    pub fn add_uncommitted(&self, figures: &mut GroupFigures, image: &ClusterImage, room: usize) {
        let mut topics: BTreeSet<&str> = match self.groups.get(&figures.id) {
            Some(Group::Classic(group)) if group.is_consumer_group() => assigned_topics(group),
            Some(Group::Consumer(group)) => {
                group.own.subscriptions.names().map(|it| &**it).collect()
            }
            Some(Group::Streams(group)) => group.source_topics().collect(),
            Some(Group::Classic(_) | Group::Share(_)) | None => return,
        };
        let mut added = 0;
        for commits in &mut figures.commits {
            topics.remove(&*commits.topic.name);
            added += fill(commits);
        }
        for topic in topics.into_iter().filter_map(|name| image.topic(name)) {
            if added >= room {
                break;
            }
            let (topic, offsets) = (Arc::clone(topic), Vec::new());
            let mut commits = Commits { topic, offsets };
            added += fill(&mut commits);
            figures.commits.push(commits);
        }
    }

    /// The offsets of deleted topics stay until the next clean-up, but they are no lag.
    fn commits(&self, group: &str, image: &ClusterImage) -> Vec<Commits> {
        let topics = self.offsets.of_group(group).filter_map(|(name, offsets)| {
            let topic = Arc::clone(image.topic(name)?);
            let offsets: Vec<_> = offsets
                .iter()
                .filter(|(_, it)| it.topic_id == topic.id || it.topic_id.is_zero())
                .filter(|(_, it)| it.offset.get() >= 0)
                .map(|(partition, it)| (*partition, it.offset))
                .collect();
            (!offsets.is_empty()).then_some(Commits { topic, offsets })
        });
        topics.collect()
    }
}

/// Adds the offset -1 for each partition that has no offset, and returns their number.
fn fill(commits: &mut Commits) -> usize {
    let (committed, count) = (commits.offsets.len(), commits.topic.partitions.len());
    for index in (0..).map(PartitionIndex).take(count) {
        let found = commits.offsets[..committed].binary_search_by_key(&index, |it| it.0);
        if found.is_err() {
            commits.offsets.push((index, Offset(-1)));
        }
    }
    commits.offsets.len() - committed
}

/// The topics in the assignments of a classic group. The group keeps only the hashes of its subscriptions.
fn assigned_topics(group: &ClassicGroup) -> BTreeSet<&str> {
    let (mut topics, mut bytes) = (BTreeSet::new(), 0);
    for member in group.members.values() {
        bytes += member.assignment.len();
        if bytes > SURVEYED_ASSIGNMENT_BYTES_MAX {
            break;
        }
        // Every version begins with the fields of version 0.
        let fields = member.assignment.get(size_of::<i16>()..);
        let decode = |it| ConsumerProtocolAssignment::decode(&mut Reader::new(it), 0).ok();
        let assigned = fields.and_then(decode).into_iter();
        topics.extend(
            assigned
                .flat_map(|it| it.assigned_partitions)
                .map(|it| it.topic),
        );
    }
    topics
}
