//! The groups of a coordinator, for the metrics page.

use std::ops::Bound;
use std::sync::Arc;

use super::coordinator::Coordinator;
use super::groups::Group;
use crate::metadata::ClusterImage;
use crate::metrics::{Commits, GroupFigures};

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
