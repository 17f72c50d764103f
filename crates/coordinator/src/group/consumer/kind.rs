//! The rules in which a consumer group differs from the other modern groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::group::{Consumer, ConsumerGroup, count_one};
use super::member::{Assignment, Current, Details, Owned};
use crate::base::PartitionIndex;
use crate::group::classic::group::ClassicGroup;
use crate::group::commit::CommitTopic;
use crate::group::context::Context;
use crate::group::groups::Group;
use crate::group::memory::Memory;
use crate::group::modern::{Kind, Refusal};
use crate::group::story::Cause;
use crate::group::subscriptions::Subscriptions;
use crate::metadata::ClusterImage;

impl Kind for Consumer {
    const NAME: &'static str = "consumer";

    type Details = Details;
    type Target = Assignment;

    fn new(_id: &str, memory: &Memory) -> Consumer {
        Consumer {
            subscriptions: Subscriptions::new(memory),
            patterns: BTreeMap::new(),
            resolved: BTreeMap::new(),
            resolved_bytes: memory.hold(0),
            assignors: BTreeMap::new(),
            owners: BTreeMap::new(),
            has_topics_record: false,
            search: None,
            settings: None,
            has_old_hash: false,
        }
    }

    fn of(group: &mut Group) -> Option<&mut ConsumerGroup> {
        match group {
            Group::Consumer(group) => Some(group),
            _ => None,
        }
    }

    fn into_group(group: ConsumerGroup) -> Group {
        Group::Consumer(group)
    }

    fn upgrade(
        new: ConsumerGroup,
        classic: &ClassicGroup,
        image: &ClusterImage,
    ) -> Result<ConsumerGroup, Refusal> {
        new.upgraded(classic, image)
    }

    fn session_timeout_ms(group: &mut ConsumerGroup, image: &ClusterImage) -> i32 {
        group.settings(image).session_timeout_ms
    }

    fn on_expelled(group: &mut ConsumerGroup, cause: Cause<'_>, cx: &mut Context<'_>) {
        group.forget_unused_patterns();
        group.update_epoch(Some(cause), cx);
        if group.members.is_empty() {
            group.cancel_timers(cx.timers);
        }
    }

    fn epoch_of(&self, owned: &Owned, topic: &CommitTopic, index: PartitionIndex) -> Option<i32> {
        owned.get(&topic.topic_id)?.get(&index).copied()
    }

    fn index_details(&mut self, details: &mut Details, is_added: bool) {
        self.subscriptions.index(&mut details.topics, is_added);
        if let Some(pattern) = &details.pattern {
            count_one(&mut self.patterns, pattern, is_added);
        }
        if let Some(assignor) = &details.assignor {
            count_one(&mut self.assignors, assignor, is_added);
        }
    }

    fn index_current(&mut self, _member_id: &Arc<str>, current: &Current, is_added: bool) {
        for (topic, partitions) in current.assigned.iter().chain(&current.revoking) {
            for place in partitions.keys().map(|partition| (*topic, *partition)) {
                if is_added {
                    self.owners.insert(place, current.epoch);
                } else if self.owners.get(&place) == Some(&current.epoch) {
                    // With another epoch, another member has the partition already.
                    self.owners.remove(&place);
                }
            }
        }
    }
}

impl ConsumerGroup {
    pub(crate) fn on_loaded(&mut self, cx: &mut Context<'_>) {
        self.resume(cx);
        self.forget_unused_patterns();
    }
}
