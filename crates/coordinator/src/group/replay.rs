//! Replays the coordinator's partition at start, then begins the sessions of its members.

use std::sync::Arc;

use super::Effects;
use super::appends::OffsetChange;
use super::classic::group::ClassicGroup;
use super::consumer::group::Consumer;
use super::coordinator::Coordinator;
use super::groups::Group;
use super::modern::{Key, Kind, ModernGroup, Records};
use super::records::{CommittedOffset, GroupValue, RecordKey, ReplayError};
use super::share::group::Share;
use super::streams::group::Streams;
use crate::base::defects::{Defect, has};
use crate::base::{Now, ProducerId, TopicId};
use crate::coordinator::{AppendId, TopicIds};
use crate::quota::budget::Payer;

/// The load reads the log in order, so a record replaces all pending offsets of its key.
const ALL: AppendId = AppendId(u64::MAX);

impl Coordinator {
    /// Replays one record of the partition. Skips records of unknown types.
    ///
    /// Older brokers, and commits with their own retention, write no topic id. Such a commit belongs to the topic that
    /// currently has the name.
    pub(super) fn replay_record(
        &mut self,
        key: &[u8],
        value: Option<&[u8]>,
        topic_ids: TopicIds<'_>,
    ) -> Result<(), ReplayError> {
        match (RecordKey::decode(key)?, value) {
            (RecordKey::Other(_), _) => {
                self.replay_modern::<Consumer>(key, value)?;
                self.replay_modern::<Streams>(key, value)?;
                self.replay_modern::<Share>(key, value)?;
            }
            (RecordKey::GroupMetadata { group }, None) => {
                if let Some(Group::Classic(_)) = self.groups.get(group) {
                    self.forget_group(group);
                }
            }
            (RecordKey::GroupMetadata { group }, Some(value)) => {
                let loaded = ClassicGroup::loaded(group, GroupValue::decode(value)?, &self.memory)?;
                self.groups
                    .insert(Arc::clone(&loaded.id), Group::Classic(loaded));
            }
            (
                RecordKey::OffsetCommit {
                    group,
                    topic,
                    partition,
                },
                value,
            ) => {
                let named = (Arc::from(topic), partition);
                let Some(value) = value else {
                    self.pending.supersede(&Arc::from(group), &named, ALL);
                    self.offsets.remove(group, topic, partition);
                    return Ok(());
                };
                let offset = decode_offset(topic, value, topic_ids)?;
                let group = self.loaded_group(group, &offset);
                self.pending.supersede(&group, &named, ALL);
                self.offsets
                    .insert(group, named.0, partition, offset, &Payer::UNKNOWN);
            }
        }
        Ok(())
    }

    /// Replays a record if it belongs to this type of group. Its value replaces a group of another type.
    fn replay_modern<K: Kind>(
        &mut self,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<(), ReplayError>
    where
        ModernGroup<K>: Records,
    {
        let Some((id, key)) = ModernGroup::<K>::TYPES.decode(key)? else {
            return Ok(());
        };
        match (self.groups.get_mut(id).and_then(K::of), value) {
            (Some(_), None) if key == Key::Group => self.forget_group(id),
            (Some(group), _) => group.replay(key, value)?,
            (None, None) => {}
            (None, Some(_)) => {
                let mut group = ModernGroup::<K>::new(Arc::from(id), &self.memory);
                group.replay(key, value)?;
                self.groups
                    .insert(Arc::clone(&group.id), K::into_group(group));
            }
        }
        Ok(())
    }

    /// Removes a group. If the tombstones of its offsets could not be written, the group stays, without members.
    fn forget_group(&mut self, group_id: &str) {
        if let Some(group) = self.groups.remove(group_id)
            && self.offsets.has_group(group.id())
        {
            let left = Group::empty(group.id(), None, &self.memory);
            self.groups.insert(Arc::clone(left.id()), left);
        }
    }

    /// Replays one record of a transaction that is open. Only commits of offsets can be part of one.
    pub(super) fn replay_pending(
        &mut self,
        producer: ProducerId,
        key: &[u8],
        value: Option<&[u8]>,
        topic_ids: TopicIds<'_>,
    ) -> Result<(), ReplayError> {
        if let (
            RecordKey::OffsetCommit {
                group,
                topic,
                partition,
            },
            Some(value),
        ) = (RecordKey::decode(key)?, value)
        {
            let change = OffsetChange {
                group: Arc::from(group),
                topic: Arc::from(topic),
                partition,
                value: Some(decode_offset(topic, value, topic_ids)?),
                payer: Payer::UNKNOWN,
            };
            self.pending.insert(producer, self.appends.number(), change);
        }
        Ok(())
    }

    /// The group of a commit. If it does not exist, this creates one without members, for a simple consumer.
    fn loaded_group(&mut self, group_id: &str, offset: &CommittedOffset) -> Arc<str> {
        if let Some(group) = self.groups.get(group_id) {
            return Arc::clone(group.id());
        }
        let group = Group::empty(group_id, Some(offset.commit_timestamp), &self.memory);
        let id = Arc::clone(group.id());
        self.groups.insert(Arc::clone(&id), group);
        id
    }

    /// The partition has been replayed. The sessions of its members begin. A group above its size limit must rebalance,
    /// so that it shrinks.
    pub(super) fn begin(&mut self, now: Now, out: &mut Effects) {
        let (groups, mut cx) = self.split(now, out);
        for group in groups.values_mut() {
            match group {
                Group::Classic(group) => group.on_loaded(&mut cx),
                Group::Consumer(group) => group.on_loaded(&mut cx),
                Group::Streams(group) => group.resume(&mut cx),
                Group::Share(group) => group.on_loaded(&mut cx),
            }
        }
        self.begin_cleanup(now);
    }
}

fn decode_offset(
    topic: &str,
    value: &[u8],
    topic_ids: TopicIds<'_>,
) -> Result<CommittedOffset, ReplayError> {
    let mut offset = CommittedOffset::decode(value)?;
    if offset.topic_id.is_zero() || has(Defect::OffsetsByName) {
        offset.topic_id = topic_ids(topic).unwrap_or(TopicId::ZERO);
    }
    Ok(offset)
}
