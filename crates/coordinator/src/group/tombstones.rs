//! The tombstones of removed groups and offsets, for DeleteGroups, OffsetDelete and the clean-up.

use std::sync::Arc;

use super::appends::{InFlight, OffsetChange, Then};
use super::coordinator::Coordinator;
use super::groups::Group;
use super::records::offset_tombstone;
use super::sizes::exceeds_append;
use super::{Effects, Response};
use crate::base::PartitionIndex;
use crate::coordinator::{CoordinatorRecord, Effect, ReplyToken};
use crate::limits;
use crate::metadata::ClusterImage;
use crate::quota::budget::Payer;

/// Tombstones to write, with the changes that follow from each.
#[derive(Default)]
pub(super) struct Tombstones {
    records: Vec<CoordinatorRecord>,
    pub(super) key_bytes: usize,
    in_flight: InFlight,
}

impl Tombstones {
    pub(super) fn push_offset(
        &mut self,
        group: &Arc<str>,
        topic: &Arc<str>,
        partition: PartitionIndex,
    ) {
        self.push(offset_tombstone(group, topic, partition));
        self.in_flight.offsets.push(OffsetChange {
            group: Arc::clone(group),
            topic: Arc::clone(topic),
            partition,
            value: None,
            payer: Payer::UNKNOWN,
        });
    }

    pub(super) fn push_group(&mut self, group: Group) {
        for tombstone in group.tombstones() {
            self.push(tombstone);
        }
        self.in_flight.removed.push(group);
    }

    fn push(&mut self, record: CoordinatorRecord) {
        self.key_bytes += record.key.len();
        self.records.push(record);
    }

    /// True if the tombstones exceed the size of one append.
    pub(super) fn is_too_large(&self, image: &ClusterImage) -> bool {
        exceeds_append(self.key_bytes, image)
    }

    fn is_full(&self) -> bool {
        self.records.len() >= limits::GROUP_TOMBSTONES_PER_APPEND
            || self.key_bytes >= limits::GROUP_TOMBSTONE_BYTES_PER_APPEND
    }
}

impl Coordinator {
    /// Removes an empty group at once, so that no member joins it in the meantime. If its tombstone cannot be written,
    /// the group returns, but without its pending member ids.
    pub(super) fn remove_group(&mut self, group_id: &str, tombstones: &mut Tombstones) {
        if let Some(mut group) = self.groups.remove(group_id) {
            group.cancel_timers(&mut self.timers);
            tombstones.push_group(group);
        }
    }

    pub(super) fn write_then_reply(
        &mut self,
        mut tombstones: Tombstones,
        token: ReplyToken,
        response: Response,
        out: &mut Effects,
    ) {
        if tombstones.records.is_empty() {
            out.push(Effect::reply(token, response));
            return;
        }
        tombstones.in_flight.then = Then::Reply(token, response);
        self.write(tombstones, out);
    }

    /// Writes the tombstones if they fill one append. A clean-up does not have to be atomic.
    pub(super) fn write_if_full(&mut self, tombstones: &mut Tombstones, out: &mut Effects) {
        if tombstones.is_full() {
            self.write(std::mem::take(tombstones), out);
        }
    }

    pub(super) fn write(&mut self, tombstones: Tombstones, out: &mut Effects) {
        if !tombstones.records.is_empty() {
            self.appends
                .push(tombstones.records, tombstones.in_flight, out);
        }
    }
}
