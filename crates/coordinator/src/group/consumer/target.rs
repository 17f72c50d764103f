//! Computes the partitions that each member should have.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::assignors::{Spec, Subject, UNIFORM, assign};
use super::group::ConsumerGroup;
use super::member::Details;
use crate::base::{PartitionIndex, TopicId};
use crate::group::context::Context;
use crate::group::modern::Key;
use crate::group::story::{Cause, Reason};
use crate::metadata::{ClusterImage, ConsumerGroupSettings};

impl ConsumerGroup {
    /// The group's settings. `follow` must have read them.
    pub(crate) fn settings(&self, image: &ClusterImage) -> ConsumerGroupSettings {
        match &self.own.settings {
            Some((_, settings)) => settings.clone(),
            None => image.consumer_group(&self.id),
        }
    }

    /// Reads the group's settings again if the cluster's metadata has changed.
    pub(crate) fn follow(&mut self, image: &ClusterImage) {
        let version = image.version();
        let is_known = |(known, _): &(i64, _)| *known == version;
        if !self.own.settings.as_ref().is_some_and(is_known) {
            self.own.settings = Some((version, image.consumer_group(&self.id)));
            self.own.has_old_hash = true;
        }
    }

    /// Begins a new epoch if the subscribed topics have changed, or if it has another cause.
    pub(crate) fn update_epoch(&mut self, cause: Option<Cause<'_>>, cx: &mut Context<'_>) {
        let hash = self.hash_topics(cx.image);
        self.own.has_old_hash = false;
        if cause.is_some() || hash != self.metadata_hash {
            let cause = cause.unwrap_or(Reason::Topics.into());
            cx.log_rebalance(&self.id, self.members.len(), cause);
            self.begin_epoch(hash);
        }
        if std::mem::take(&mut self.own.has_topics_record) {
            self.unwritten.insert(Key::Topics);
        }
    }

    /// The name of the assignor that most members prefer.
    pub(crate) fn assignor(&self, image: &ClusterImage) -> Arc<str> {
        let preferred = self
            .own
            .assignors
            .iter()
            .max_by_key(|(_, members)| **members);
        match preferred {
            Some((name, _)) => Arc::clone(name),
            None => {
                let settings = self.settings(image);
                Arc::from(settings.assignors.first().map_or(UNIFORM, |name| name))
            }
        }
    }

    /// Computes new targets if they are older than the group, but not more often than the settings allow. The next
    /// heartbeat then tries again.
    pub(crate) fn update_targets(&mut self, cx: &Context<'_>) {
        let interval_ms = self.settings(cx.image).assignment_interval_ms;
        if self.assignment_epoch < self.epoch && !self.is_too_early(interval_ms, cx.now.wall) {
            let targets = assign(&self.assignor(cx.image), &self.spec(cx.image));
            self.set_targets(targets, cx.now.wall);
        }
    }

    fn spec<'a>(&'a self, image: &'a ClusterImage) -> Spec<'a> {
        let mut partitions = BTreeMap::new();
        let mut subscriptions = Vec::new();
        let mut places = BTreeMap::new();
        let mut members = Vec::with_capacity(self.members.len());
        for member in self.members.values() {
            let details = &member.details;
            let key = (&details.topics, &details.pattern);
            let place = *places.entry(key).or_insert_with(|| {
                let topics = self.topics_of(details);
                let topics = topics.filter_map(|name| image.topic(name));
                let count = |it: &Arc<crate::metadata::Topic>| (it.id, it.partitions.len() as i32);
                let topics: BTreeMap<TopicId, i32> = topics.map(count).collect();
                subscriptions.push(topics.keys().copied().collect::<BTreeSet<_>>());
                partitions.extend(topics);
                subscriptions.len() - 1
            });
            members.push(Subject {
                id: &member.id,
                instance_id: details.instance_id.as_ref(),
                rack: details.rack_id.as_deref(),
                subscription: place,
                previous: self.targets.get(&member.id),
            });
        }
        let has_racks = members.iter().any(|member| member.rack.is_some());
        Spec {
            racks: racks(image, partitions.keys().filter(|_| has_racks)),
            members,
            subscriptions,
            partitions,
        }
    }

    /// True if a member with these details subscribes to the topic, and the topic exists.
    pub(crate) fn subscribes(
        &self,
        details: &Details,
        topic: TopicId,
        image: &ClusterImage,
    ) -> bool {
        let Some(topic) = image.topic_by_id(topic) else {
            return false;
        };
        let pattern = details.pattern.as_ref();
        let resolved = pattern.and_then(|pattern| self.own.resolved.get(pattern));
        details.topics.contains(&topic.name)
            || resolved.is_some_and(|it| it.topics.contains(&topic.name))
    }
}

/// The racks with a replica of each partition of these topics, if it has any.
fn racks<'a, 'b>(
    image: &'a ClusterImage,
    topics: impl Iterator<Item = &'b TopicId>,
) -> BTreeMap<(TopicId, PartitionIndex), Vec<&'a str>> {
    let mut all = BTreeMap::new();
    for topic in topics.filter_map(|id| image.topic_by_id(*id)) {
        for (index, partition) in (0..).map(PartitionIndex).zip(topic.partitions.iter()) {
            let brokers = partition.replicas.iter();
            let racks: BTreeSet<_> = brokers
                .filter_map(|id| image.broker(*id)?.rack.as_deref())
                .collect();
            if !racks.is_empty() {
                all.insert((topic.id, index), racks.into_iter().collect());
            }
        }
    }
    all
}
