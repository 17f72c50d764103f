//! OffsetDelete (key 47): removes offsets of a group, but not those of topics that it consumes (KIP-496).

use std::collections::BTreeSet;
use std::sync::Arc;

use super::appends::client_error;
use super::coordinator::Coordinator;
use super::groups::Group;
use super::tombstones::Tombstones;
use super::{Effects, Response};
use crate::base::{Now, PartitionIndex};
use crate::coordinator::ReplyToken;
use crate::protocol::ErrorCode;

/// An OffsetDelete request.
#[derive(Clone, Debug)]
pub struct OffsetDelete {
    pub group_id: String,
    pub topics: Vec<(Arc<str>, Vec<PartitionIndex>)>,
}

/// The reply to OffsetDelete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetDeleteResponse {
    /// The error of the request as a whole.
    pub error: ErrorCode,
    /// Each topic of the request, with each partition.
    pub topics: Vec<(Arc<str>, PartitionErrors)>,
}

/// The result of each partition of a topic.
pub type PartitionErrors = Vec<(PartitionIndex, ErrorCode)>;

impl Coordinator {
    /// Handles OffsetDelete. The reply waits until the tombstones are durable.
    pub(super) fn delete_offsets(
        &mut self,
        _now: Now,
        request: OffsetDelete,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let mut tombstones = Tombstones::default();
        let mut response = match self.check_offset_delete(&request.group_id) {
            Err(error) => OffsetDeleteResponse {
                error,
                topics: Vec::new(),
            },
            Ok(group) => self.collect_offset_delete(group, request, &mut tombstones),
        };
        if tombstones.is_too_large(&self.image) {
            tombstones = Tombstones::default();
            response = OffsetDeleteResponse {
                error: client_error(ErrorCode::MessageTooLarge),
                topics: Vec::new(),
            };
        }
        let response = Response::OffsetDelete(response);
        self.write_then_reply(tombstones, token, response, out);
    }

    fn check_offset_delete(&self, group_id: &str) -> Result<&Group, ErrorCode> {
        if group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        let group = self.groups.get(group_id);
        let group = group.ok_or(ErrorCode::GroupIdNotFound)?;
        group.check_offset_delete().map(|()| group)
    }

    fn collect_offset_delete(
        &self,
        group: &Group,
        request: OffsetDelete,
        tombstones: &mut Tombstones,
    ) -> OffsetDeleteResponse {
        let mut deleted = BTreeSet::new();
        let mut topics = Vec::with_capacity(request.topics.len());
        for (topic, partitions) in request.topics {
            let is_used = group.is_subscribed_to(&topic);
            let mut results = Vec::with_capacity(partitions.len());
            for partition in partitions {
                if is_used {
                    results.push((partition, ErrorCode::GroupSubscribedToTopic));
                    continue;
                }
                results.push((partition, ErrorCode::None));
                let named = (Arc::clone(&topic), partition);
                let is_there = self.offsets.get(group.id(), &topic, partition).is_some()
                    || self.appends.is_changing(group.id(), &named)
                    || self.pending.has(group.id(), &named);
                // One tombstone for each partition, even if the request repeats it.
                if is_there && !tombstones.is_too_large(&self.image) && deleted.insert(named) {
                    tombstones.push_offset(group.id(), &topic, partition);
                }
            }
            topics.push((topic, results));
        }
        OffsetDeleteResponse {
            error: ErrorCode::None,
            topics,
        }
    }
}
