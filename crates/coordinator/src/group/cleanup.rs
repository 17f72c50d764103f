//! Removes expired offsets and empty groups.
//!
//! The clean-up removes the offsets of deleted topics. At each retention check it also removes expired offsets
//! (KIP-211) and the empty groups that have none left.
//!
//! It visits all groups in steps, and the core serves requests between them. A pass begins when the coordinator has
//! loaded, after a topic was deleted, and at each retention check. If a removal cannot be written, the next pass tries
//! again. Until then, nobody sees the offset of a deleted topic, because the topic id no longer matches.
//!
//! A topic that is merely missing in the metadata does not count as deleted, because the metadata may be older than the offsets.
//! Its offsets stay until they expire.
//!
//! Kafka looks for offsets by the name of the topic. So they must be gone when it continues with the data directory.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use super::Effects;
use super::coordinator::Coordinator;
use super::groups::Group;
use super::records::CommittedOffset;
use super::tombstones::Tombstones;
use crate::base::{MonoMs, Now, PartitionIndex, TimestampMs, TopicId};
use crate::coordinator::TopicIds;
use crate::limits;

/// The expired offsets of one group.
struct Found {
    /// The offsets to remove.
    doomed: Vec<(Arc<str>, PartitionIndex)>,
    /// True if the group then has no offsets left.
    is_all: bool,
    /// The number of visited offsets.
    looked_at: usize,
}

impl Coordinator {
    /// Begins the first pass, which removes the offsets of topics that were deleted before the start. The first
    /// retention check comes later, so that consumers can reconnect after a long downtime.
    pub(super) fn begin_cleanup(&mut self, now: Now) {
        self.cleanup.next_retention_check = self.retention_check_after(now);
        self.schedule_cleanup(now.mono);
    }

    fn retention_check_after(&self, now: Now) -> MonoMs {
        let interval_ms = self.config().offsets_retention_check_interval_ms;
        now.mono.plus_ms(interval_ms.max(1))
    }

    /// Begins a pass now, or soon after the last one.
    pub(super) fn schedule_cleanup_soon(&mut self, now: Now) {
        let is_under_way = self.cleanup.after.is_some();
        let next = self.cleanup.begun.map_or(now.mono, |begun| {
            begun.plus_ms(limits::GROUP_CLEANUP_INTERVAL_MS)
        });
        let soon = now.mono.max(next);
        match is_under_way {
            true => self.cleanup.is_wanted_again = true,
            false if self.cleanup_deadline().is_some_and(|at| at <= soon) => {}
            false => self.schedule_cleanup(soon),
        }
    }

    /// Ends a pass that is under way or follows soon, because the broker shuts down.
    pub(super) fn finish_cleanup(&mut self, now: Now, topic_ids: TopicIds<'_>, out: &mut Effects) {
        let check = self.cleanup.next_retention_check;
        while self.cleanup.after.is_some() || self.cleanup_deadline().is_some_and(|at| at < check) {
            self.clean_up(now, topic_ids, out);
        }
    }

    /// One step of the clean-up.
    pub(super) fn clean_up(&mut self, now: Now, topic_ids: TopicIds<'_>, out: &mut Effects) {
        if self.cleanup.after.is_none() {
            self.cleanup.begun = Some(now.mono);
            self.cleanup.is_retention_check = now.mono >= self.cleanup.next_retention_check;
        }
        let mut tombstones = Tombstones::default();
        let mut looked_at = 0;
        while looked_at < limits::GROUP_CLEANUP_STEP {
            let Some(group_id) = self.next_group_to_clean_up() else {
                self.write(tombstones, out);
                return self.end_pass(now);
            };
            looked_at += 1 + self.clean_up_group(now, &group_id, topic_ids, &mut tombstones, out);
            self.cleanup.after = Some(group_id);
        }
        self.write(tombstones, out);
        self.schedule_cleanup(now.mono);
    }

    fn next_group_to_clean_up(&self) -> Option<Arc<str>> {
        let after = self.cleanup.after.as_deref().map_or(Unbounded, Excluded);
        let mut groups = self.groups.range::<str, _>((after, Unbounded));
        groups.next().map(|(id, _)| Arc::clone(id))
    }

    fn end_pass(&mut self, now: Now) {
        self.cleanup.after = None;
        if self.cleanup.is_retention_check {
            self.cleanup.next_retention_check = self.retention_check_after(now);
        }
        self.schedule_cleanup(self.cleanup.next_retention_check);
        if std::mem::take(&mut self.cleanup.is_wanted_again) {
            self.schedule_cleanup_soon(now);
        }
    }

    /// Cleans up one group. Returns the number of visited offsets.
    fn clean_up_group(
        &mut self,
        now: Now,
        group_id: &Arc<str>,
        topic_ids: TopicIds<'_>,
        tombstones: &mut Tombstones,
        out: &mut Effects,
    ) -> usize {
        let (groups, cx) = self.split(now, out);
        // As in Kafka, a share group never expires.
        if let Some(Group::Share(group)) = groups.get_mut(group_id) {
            group.forget_past(&cx);
            let topics = group.own.partitions.names.len();
            self.write_group(group_id, None, out);
            return topics;
        }
        let Some(group) = self.groups.get(group_id) else {
            return 0;
        };
        let found = self.find_doomed(group, self.cleanup.clock.unwrap_or(now).wall, topic_ids);
        let is_over = self.cleanup.is_retention_check && found.is_all && group.is_empty();
        for (topic, partition) in found.doomed {
            tombstones.push_offset(group_id, &topic, partition);
            self.write_if_full(tombstones, out);
        }
        if is_over {
            self.remove_group(group_id, tombstones);
            self.write_if_full(tombstones, out);
        }
        found.looked_at
    }

    /// An offset with a change in flight stays: its tombstone would follow the new offset in the log.
    fn find_doomed(&self, group: &Group, now: TimestampMs, topic_ids: TopicIds<'_>) -> Found {
        let retention_ms = self.config().offsets_retention_ms;
        let mut found = Found {
            doomed: Vec::new(),
            is_all: self.appends.offsets_in_flight(group.id()).next().is_none()
                && !self.pending.has_group(group.id()),
            looked_at: 0,
        };
        for (topic, partitions) in self.offsets.of_group(group.id()) {
            let topic_id = topic_ids(topic);
            let may_expire = self.cleanup.is_retention_check && !group.is_subscribed_to(topic);
            let is_doomed = |committed: &CommittedOffset| {
                self.is_topic_deleted(committed, topic_id)
                    || (may_expire && group.is_expired(committed, now, retention_ms))
            };
            found.collect(topic, partitions, is_doomed, |partition| {
                self.appends.is_changing(group.id(), partition)
                    || self.pending.has(group.id(), partition)
            });
        }
        found
    }

    /// `current` is the topic that has the name now.
    fn is_topic_deleted(&self, committed: &CommittedOffset, current: Option<TopicId>) -> bool {
        match current {
            Some(current) => current != committed.topic_id,
            // A commit without an id would pass to the next topic with that name.
            None if committed.topic_id == TopicId::ZERO => true,
            None => self.image.was_deleted(committed.topic_id),
        }
    }
}

impl Found {
    fn collect(
        &mut self,
        topic: &Arc<str>,
        partitions: &BTreeMap<PartitionIndex, CommittedOffset>,
        is_doomed: impl Fn(&CommittedOffset) -> bool,
        is_changing: impl Fn(&(Arc<str>, PartitionIndex)) -> bool,
    ) {
        self.looked_at += partitions.len();
        for (partition, committed) in partitions {
            let partition = (Arc::clone(topic), *partition);
            match is_doomed(committed) && !is_changing(&partition) {
                true => self.doomed.push(partition),
                false => self.is_all = false,
            }
        }
    }
}
