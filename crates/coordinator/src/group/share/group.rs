//! The state of a share group. Every change also notes which record must be written.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::partitions::{Partitions, Size};
use crate::base::TimestampMs;
use crate::coordinator::AppendId;
use crate::group::consumer::member::{Assignment, Current, Details, Member};
use crate::group::memory::{CountedBytes, Memory};
use crate::group::modern::Key;
use crate::group::subscriptions::Subscriptions;
use crate::group::timers::{Timer, Timers};
use crate::metadata::ClusterImage;
use crate::metadata::config::ShareGroupSettings;

/// The epoch of a new group, and of its empty assignment.
const FIRST_EPOCH: i32 = 1;
/// The memory of a group without members and topics. Share groups never expire, so it counts.
pub(super) const GROUP_BYTES: usize = 1024;

#[derive(Debug)]
pub(crate) struct ShareGroup {
    pub(crate) id: Arc<str>,
    /// Grows with each change of the members, their subscriptions or their share-partitions.
    pub(crate) epoch: i32,
    /// The hash of all subscribed topics with their partitions.
    pub(super) metadata_hash: i64,
    pub(crate) members: BTreeMap<Arc<str>, Member>,
    pub(super) subscriptions: Subscriptions,
    /// The partitions that each member gets with its next heartbeat.
    pub(super) targets: BTreeMap<Arc<str>, Assignment>,
    /// The group's epoch for which the targets were computed.
    pub(super) assignment_epoch: i32,
    /// The time when they were computed; 0 if that does not delay the next computation.
    pub(super) assigned_at: TimestampMs,
    pub(crate) partitions: Partitions,
    /// The settings, and the version of the cluster's metadata that they are from.
    settings: Option<(i64, ShareGroupSettings)>,
    /// The next heartbeat must compare the subscriptions with the topics and the share-partitions. Others skip that.
    pub(super) is_stale: bool,
    /// The records that differ from the log. [`Key::Topics`] stands for the one with the share-partitions.
    pub(crate) unwritten: BTreeSet<Key>,
    /// The last append of this group.
    pub(crate) last_append: Option<AppendId>,
    pub(super) memory: Memory,
    held: CountedBytes,
}

impl ShareGroup {
    /// A new group on the shard of this memory.
    pub(crate) fn new(id: Arc<str>, memory: &Memory) -> ShareGroup {
        let memory = memory.of_new_group();
        ShareGroup {
            held: memory.hold(GROUP_BYTES + id.len()),
            id,
            epoch: FIRST_EPOCH,
            metadata_hash: 0,
            members: BTreeMap::new(),
            subscriptions: Subscriptions::new(&memory),
            targets: BTreeMap::new(),
            assignment_epoch: FIRST_EPOCH,
            assigned_at: TimestampMs(0),
            partitions: Partitions::default(),
            settings: None,
            is_stale: true,
            unwritten: BTreeSet::new(),
            last_append: None,
            memory,
        }
    }

    /// The group's settings. Reads them again if the cluster's metadata has changed.
    pub(super) fn follow(&mut self, image: &ClusterImage) -> &ShareGroupSettings {
        let version = image.version();
        let old = self.settings.take_if(|(known, _)| *known != version);
        self.is_stale |= old.is_some();
        let read = || (version, image.share_group(&self.id));
        &self.settings.get_or_insert_with(read).1
    }

    pub(super) fn begin_epoch(&mut self, metadata_hash: i64) {
        self.epoch = self.epoch.saturating_add(1);
        self.metadata_hash = metadata_hash;
        self.unwritten.insert(Key::Group);
    }

    /// The targets are those of the present epoch.
    pub(super) fn set_assigned(&mut self, at: TimestampMs) {
        self.assignment_epoch = self.epoch;
        self.assigned_at = at;
        self.unwritten.insert(Key::Targets);
    }

    /// Sets what a member has said about itself. Adds the member if it is new.
    pub(super) fn set_details(&mut self, id: &Arc<str>, mut details: Details) {
        self.subscriptions.add(&mut details.topics);
        self.change_member(id, |member| {
            std::mem::swap(&mut member.details, &mut details)
        });
        self.subscriptions.remove(&details.topics);
    }

    /// Sets the epoch and the partitions of a member. Adds the member if it is new.
    pub(super) fn set_current(&mut self, id: &Arc<str>, current: Current) {
        self.change_member(id, |member| member.current = current);
    }

    /// Returns false if the group has no such member.
    pub(super) fn remove(&mut self, id: &str) -> bool {
        let Some(member) = self.members.remove(id) else {
            return false;
        };
        self.subscriptions.remove(&member.details.topics);
        true
    }

    fn change_member(&mut self, id: &Arc<str>, change: impl FnOnce(&mut Member)) {
        let member = self.members.entry(Arc::clone(id));
        let member = member.or_insert_with_key(|id| Member::new(Arc::clone(id), &self.memory));
        change(member);
        member.count_memory();
    }

    /// Call it after each change of the share-partitions.
    pub(super) fn partitions_changed(&mut self) {
        self.held
            .set(GROUP_BYTES + self.id.len() + self.partitions.size().memory(&self.id));
        self.unwritten.insert(Key::Topics);
        self.is_stale = true;
    }

    /// True if the record and the memory of the group have room for further share-partitions, beside the present ones.
    pub(super) fn has_room(&self, present: Size, more: Size, image: &ClusterImage) -> bool {
        let record = self
            .memory
            .check_record(present.record + more.record, image);
        record.is_ok() && self.memory.has_spare(more.memory(&self.id))
    }

    pub(super) fn session_timer(&self, member_id: &Arc<str>) -> Timer {
        Timer::Session {
            group: Arc::clone(&self.id),
            member: Arc::clone(member_id),
        }
    }

    /// Panics unless the group is consistent.
    pub(crate) fn invariants(&self) {
        assert!(self.members.values().all(Member::is_memory_counted));
        let named = self.members.values().map(|it| &it.details.topics);
        self.subscriptions.invariants(named);
        let it = &self.partitions;
        let listed = it.initializing.keys().chain(it.initialized.keys());
        let listed: BTreeSet<_> = listed.chain(&it.deleting).collect();
        assert_eq!(listed, it.names.keys().collect());
    }

    /// Panics if a member has no timer that ends its session. This holds once the group is loaded.
    pub(crate) fn liveness_invariants(&self, timers: &Timers) {
        for id in self.members.keys() {
            assert!(timers.is_set(&self.session_timer(id)), "a member for ever");
        }
    }
}
