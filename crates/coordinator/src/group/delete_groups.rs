//! DeleteGroups (key 42): removes empty groups with their offsets.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::appends::{Named, client_error};
use super::coordinator::Coordinator;
use super::groups::Group;
use super::sizes::exceeds_append;
use super::tombstones::Tombstones;
use super::{Effects, Response};
use crate::base::Now;
use crate::coordinator::ReplyToken;
use crate::protocol::ErrorCode;

/// The result for a share group whose share-partitions must be [deleted](super::ShareChange::DeleteAll) first. Clients retry
/// this error.
pub const HAS_SHARE_PARTITIONS: ErrorCode = ErrorCode::CoordinatorLoadInProgress;

/// The groups to delete that belong to one coordinator.
pub struct DeleteGroups(pub Vec<String>);

impl Coordinator {
    /// Handles DeleteGroups. The reply waits until the tombstones are durable, and has each group once.
    pub(super) fn delete_groups(
        &mut self,
        _now: Now,
        DeleteGroups(group_ids): DeleteGroups,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let mut tombstones = Tombstones::default();
        let mut results = Vec::with_capacity(group_ids.len());
        let mut seen = BTreeSet::new();
        for group_id in group_ids {
            if !seen.insert(group_id.clone()) {
                continue;
            }
            let result = self.delete_group(&group_id, &mut tombstones);
            results.push((group_id, result.err().unwrap_or(ErrorCode::None)));
        }
        self.write_then_reply(tombstones, token, Response::DeleteGroups(results), out);
    }

    fn delete_group(
        &mut self,
        group_id: &str,
        tombstones: &mut Tombstones,
    ) -> Result<(), ErrorCode> {
        let group = self.groups.get(group_id);
        let group = group.ok_or(ErrorCode::GroupIdNotFound)?;
        if !group.is_empty() {
            return Err(ErrorCode::NonEmptyGroup);
        }
        if matches!(group, Group::Share(it) if !it.own.partitions.is_empty()) {
            return Err(HAS_SHARE_PARTITIONS);
        }
        let offsets = self.offsets_of(group_id);
        // Each tombstone repeats the group's id.
        let key_bytes = offsets
            .iter()
            .map(|(topic, _)| group_id.len() + topic.len());
        if exceeds_append(tombstones.key_bytes + key_bytes.sum::<usize>(), &self.image) {
            return Err(client_error(ErrorCode::MessageTooLarge));
        }
        let group_id = &Arc::clone(group.id());
        for (topic, partition) in offsets {
            tombstones.push_offset(group_id, &topic, partition);
        }
        self.remove_group(group_id, tombstones);
        Ok(())
    }

    /// The partitions with an offset of a group, including offsets that are still being written.
    fn offsets_of(&self, group_id: &str) -> BTreeSet<Named> {
        let committed = self.offsets.of_group(group_id);
        let committed = committed.flat_map(|(topic, partitions)| {
            let partitions = partitions.keys();
            partitions.map(move |partition| (Arc::clone(topic), *partition))
        });
        let coming = self.appends.offsets_in_flight(group_id).cloned();
        let pending = self.pending.of_group(group_id).cloned();
        committed.chain(coming).chain(pending).collect()
    }
}
