//! The records of share groups in `__consumer_offsets`, in Kafka's own format.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::group::ShareGroup;
use super::partitions::Partitions;
use crate::base::{PartitionIndex, TimestampMs, TopicId};
use crate::coordinator::CoordinatorRecord;
use crate::group::consumer::member::{Assignment, Current, Details, Member};
use crate::group::consumer::records::{in_order, read_target, target_value, write};
use crate::group::modern::{Key, MemberState};
use crate::group::records::ReplayError;
use crate::group::records::read;
use crate::protocol::messages::consumer_group_records::{
    ConsumerGroupKey, ConsumerGroupMemberKey, ConsumerGroupTargetAssignmentMetadataValue,
};
use crate::protocol::messages::share_group_records::{
    ShareGroupCurrentMemberAssignmentValue, ShareGroupMemberMetadataValue, ShareGroupMetadataValue,
    ShareGroupStatePartitionMetadataValue, TopicInfo, TopicPartitions, TopicPartitionsInfo,
};
use crate::protocol::{EncodeError, Message, Reader, Writer};

const TYPE_DETAILS: i16 = 10;
const TYPE_GROUP: i16 = 11;
const TYPE_TARGETS: i16 = 12;
const TYPE_TARGET: i16 = 13;
const TYPE_CURRENT: i16 = 14;
/// A group whose offsets were set before its first member came has only this record.
const TYPE_PARTITIONS: i16 = 15;

/// Reads a key: the group, and the record within it. `None` for a record that does not belong to share groups.
pub(crate) fn decode_key(key: &[u8]) -> Result<Option<(&str, Key)>, ReplayError> {
    let mut r = Reader::new(key);
    let kind = r.i16()?;
    let of_member = match kind {
        TYPE_DETAILS => Key::Details,
        TYPE_TARGET => Key::Target,
        TYPE_CURRENT => Key::Current,
        _ => {
            let key = match kind {
                TYPE_GROUP => Key::Group,
                TYPE_TARGETS => Key::Targets,
                TYPE_PARTITIONS => Key::Topics,
                _ => return Ok(None),
            };
            return Ok(Some((ConsumerGroupKey::decode(&mut r, 0)?.group_id, key)));
        }
    };
    let it = ConsumerGroupMemberKey::decode(&mut r, 0)?;
    Ok(Some((it.group_id, of_member(Arc::from(it.member_id)))))
}

impl ShareGroup {
    /// Replays the value of a record.
    pub(crate) fn replay(&mut self, key: Key, value: &[u8]) -> Result<(), ReplayError> {
        match key {
            Key::Group => {
                let it: ShareGroupMetadataValue = read(value)?;
                (self.epoch, self.metadata_hash) = (it.epoch, it.metadata_hash);
            }
            Key::Topics => {
                self.partitions = partitions(&read(value)?);
                self.partitions_changed();
            }
            Key::Details(id) => {
                self.set_details(&id, details(&read(value)?));
            }
            Key::Targets => {
                let it: ConsumerGroupTargetAssignmentMetadataValue = read(value)?;
                self.assignment_epoch = it.assignment_epoch;
                self.assigned_at = TimestampMs(it.assignment_timestamp);
            }
            Key::Target(id) => drop(self.targets.insert(id, read_target(value)?)),
            Key::Current(id) => {
                self.set_current(&id, current(&read(value)?));
            }
            Key::Pattern(_) | Key::Classic => {}
        }
        Ok(())
    }

    /// Replays the deletion of a record. The group itself goes with [`Key::Group`], which is not handled here.
    pub(crate) fn replay_tombstone(&mut self, key: Key) {
        match key {
            Key::Topics => {
                self.partitions = Partitions::default();
                self.partitions_changed();
            }
            Key::Details(id) => {
                self.remove(&id);
            }
            Key::Targets => (self.assignment_epoch, self.assigned_at) = (-1, TimestampMs(0)),
            Key::Target(id) => drop(self.targets.remove(&id)),
            Key::Current(id) if self.members.contains_key(&id) => {
                self.set_current(&id, Current::gone());
            }
            Key::Current(_) | Key::Group | Key::Pattern(_) | Key::Classic => {}
        }
    }

    /// The records that the log lacks, which it has from now on.
    pub(crate) fn take_unwritten(&mut self) -> (Vec<CoordinatorRecord>, BTreeSet<Key>) {
        let keys = std::mem::take(&mut self.unwritten);
        let records = in_order(&keys, |key| {
            let (key, value) = (self.key(key)?, self.value(key)?);
            Ok(CoordinatorRecord { key, value })
        });
        (records, keys)
    }

    /// The records that delete the empty group. Those of members that have just left may not be written yet.
    pub(crate) fn tombstones(&self) -> Vec<CoordinatorRecord> {
        let mut keys = self.unwritten.clone();
        keys.extend([Key::Group, Key::Topics, Key::Targets]);
        let keys = keys.iter().rev().filter_map(|key| self.key(key).ok());
        let tombstone = |key| CoordinatorRecord { key, value: None };
        keys.map(tombstone).collect()
    }

    fn key(&self, key: &Key) -> Result<Bytes, EncodeError> {
        let (kind, member_id) = match key {
            Key::Group => (TYPE_GROUP, None),
            Key::Topics => (TYPE_PARTITIONS, None),
            Key::Targets => (TYPE_TARGETS, None),
            Key::Details(id) => (TYPE_DETAILS, Some(id)),
            Key::Target(id) => (TYPE_TARGET, Some(id)),
            Key::Current(id) => (TYPE_CURRENT, Some(id)),
            Key::Pattern(_) | Key::Classic => unreachable!("a share group has no record {key:?}"),
        };
        let (group_id, mut w) = (&*self.id, Writer::new());
        w.i16(kind);
        match member_id {
            None => ConsumerGroupKey { group_id }.encode(&mut w, 0)?,
            Some(member_id) => ConsumerGroupMemberKey {
                group_id,
                member_id,
            }
            .encode(&mut w, 0)?,
        }
        Ok(w.into_bytes().into())
    }

    /// The present value of the record with this key.
    fn value(&self, key: &Key) -> Result<Option<Bytes>, EncodeError> {
        let value = match key {
            Key::Group => Some(write(&ShareGroupMetadataValue {
                epoch: self.epoch,
                metadata_hash: self.metadata_hash,
            })),
            Key::Topics => Some(partitions_value(&self.partitions)),
            Key::Targets => Some(write(&ConsumerGroupTargetAssignmentMetadataValue {
                assignment_epoch: self.assignment_epoch,
                assignment_timestamp: self.assigned_at.0,
            })),
            Key::Details(id) => self.members.get(id).map(details_value),
            Key::Target(id) => self.targets.get(id).map(target_value),
            Key::Current(id) => self.members.get(id).map(current_value),
            Key::Pattern(_) | Key::Classic => None,
        };
        value.transpose()
    }
}

fn details(it: &ShareGroupMemberMetadataValue<'_>) -> Details {
    Details {
        rack_id: it.rack_id.map(Arc::from),
        client_id: Arc::from(it.client_id),
        client_host: Arc::from(it.client_host),
        topics: it.subscribed_topic_names.iter().copied().collect(),
        ..Details::default()
    }
}

fn details_value(member: &Member) -> Result<Bytes, EncodeError> {
    let it = &member.details;
    write(&ShareGroupMemberMetadataValue {
        rack_id: it.rack_id.as_deref(),
        client_id: &it.client_id,
        client_host: &it.client_host,
        subscribed_topic_names: it.topics.iter().map(|topic| &**topic).collect(),
    })
}

fn current(it: &ShareGroupCurrentMemberAssignmentValue) -> Current {
    let assigned = it.assigned_partitions.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|it| (PartitionIndex(*it), 0));
        (topic.topic_id, partitions.collect())
    });
    Current {
        epoch: it.member_epoch,
        previous_epoch: it.previous_member_epoch,
        assigned: assigned.collect(),
        ..Current::joining()
    }
}

fn current_value(member: &Member) -> Result<Bytes, EncodeError> {
    let it = &member.current;
    let assigned = it
        .assigned
        .iter()
        .map(|(topic_id, partitions)| TopicPartitions {
            topic_id: *topic_id,
            partitions: partitions.keys().map(|it| it.get()).collect(),
        });
    write(&ShareGroupCurrentMemberAssignmentValue {
        member_epoch: it.epoch,
        previous_member_epoch: it.previous_epoch,
        state: MemberState::Stable.code(),
        assigned_partitions: assigned.collect(),
    })
}

fn partitions(it: &ShareGroupStatePartitionMetadataValue<'_>) -> Partitions {
    let mut all = Partitions::default();
    for (topics, list) in [
        (&it.initializing_topics, &mut all.initializing),
        (&it.initialized_topics, &mut all.initialized),
    ] {
        for topic in topics.iter().filter(|it| !it.partitions.is_empty()) {
            let indexes = topic.partitions.iter().copied().map(PartitionIndex);
            list.insert(topic.topic_id, indexes.collect());
            all.names
                .insert(topic.topic_id, Arc::from(topic.topic_name));
        }
    }
    for topic in &it.deleting_topics {
        all.deleting.insert(topic.topic_id);
        all.names
            .insert(topic.topic_id, Arc::from(topic.topic_name));
    }
    all
}

fn partitions_value(all: &Partitions) -> Result<Bytes, EncodeError> {
    let name = |id: &TopicId| all.names.get(id).map_or("", |name| &**name);
    let list = |topics: &Assignment| {
        let topics = topics.iter().map(|(id, partitions)| TopicPartitionsInfo {
            topic_id: *id,
            topic_name: name(id),
            partitions: partitions.iter().map(|it| it.get()).collect(),
        });
        topics.collect()
    };
    let deleting = all.deleting.iter().map(|id| TopicInfo {
        topic_id: *id,
        topic_name: name(id),
    });
    write(&ShareGroupStatePartitionMetadataValue {
        initializing_topics: list(&all.initializing),
        initialized_topics: list(&all.initialized),
        deleting_topics: deleting.collect(),
    })
}
