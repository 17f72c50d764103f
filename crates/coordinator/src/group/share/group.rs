//! The state of a share group.

use std::collections::BTreeSet;

use super::partitions::{Partitions, Size};
use crate::group::consumer::member::Member;
use crate::group::memory::CountedBytes;
use crate::group::modern::{Key, ModernGroup};
use crate::group::subscriptions::Subscriptions;
use crate::metadata::ClusterImage;
use crate::metadata::config::ShareGroupSettings;

/// The memory of a group without members and topics. Share groups never expire, so it counts.
pub(super) const GROUP_BYTES: usize = 1024;

pub(crate) type ShareGroup = ModernGroup<Share>;

#[derive(Debug)]
pub(crate) struct Share {
    pub(super) subscriptions: Subscriptions,
    /// The share-partitions. [`Key::Topics`] stands for their record.
    pub(crate) partitions: Partitions,
    /// The settings, and the version of the cluster's metadata that they are from.
    pub(super) settings: Option<(i64, ShareGroupSettings)>,
    /// The next heartbeat must compare the subscriptions with the topics and the share-partitions. Others skip that.
    pub(super) is_stale: bool,
    /// The group epoch in which offsets may have been reset.
    pub(super) reset_epoch: Option<i32>,
    pub(super) held: CountedBytes,
}

impl ShareGroup {
    /// The group's settings. Reads them again if the cluster's metadata has changed.
    pub(super) fn follow(&mut self, image: &ClusterImage) -> &ShareGroupSettings {
        let version = image.version();
        let old = self.own.settings.take_if(|(known, _)| *known != version);
        self.own.is_stale |= old.is_some();
        let read = || (version, image.share_group(&self.id));
        &self.own.settings.get_or_insert_with(read).1
    }

    /// Call it after each change of the share-partitions.
    pub(super) fn partitions_changed(&mut self) {
        self.own
            .held
            .set(GROUP_BYTES + self.id.len() + self.own.partitions.size().memory(&self.id));
        self.unwritten.insert(Key::Topics);
        self.own.is_stale = true;
    }

    /// True if the record and the memory of the group have room for further share-partitions, beside the present ones.
    pub(super) fn has_room(&self, present: Size, more: Size, image: &ClusterImage) -> bool {
        let record = self
            .memory
            .check_record(present.record + more.record, image);
        record.is_ok() && self.memory.has_spare(more.memory(&self.id))
    }

    /// Panics unless the group is consistent.
    pub(crate) fn invariants(&self) {
        assert!(self.members.values().all(Member::is_memory_counted));
        let named = self.members.values().map(|it| &it.details.topics);
        self.own.subscriptions.invariants(named);
        let it = &self.own.partitions;
        let listed = it.initializing.keys().chain(it.initialized.keys());
        let listed: BTreeSet<_> = listed.chain(&it.deleting).collect();
        assert_eq!(listed, it.names.keys().collect());
    }
}
