//! The records of share groups in `__consumer_offsets`, in Kafka's own format.

use std::sync::Arc;

use bytes::Bytes;

use super::group::ShareGroup;
use super::partitions::Partitions;
use crate::base::{PartitionIndex, TimestampMs, TopicId};
use crate::group::consumer::member::{Assignment, Current, Details, Member};
use crate::group::consumer::records::{read_target, target_value};
use crate::group::maps::map_of;
use crate::group::modern::{Key, MemberState, RecordTypes, Records, write};
use crate::group::records::{ReplayError, read};
use crate::metadata::ClusterImage;
use crate::protocol::EncodeError;
use crate::protocol::messages::consumer_group_records::ConsumerGroupTargetAssignmentMetadataValue;
use crate::protocol::messages::share_group_records::{
    ShareGroupCurrentMemberAssignmentValue, ShareGroupMemberMetadataValue, ShareGroupMetadataValue,
    ShareGroupStatePartitionMetadataValue, TopicInfo, TopicPartitions, TopicPartitionsInfo,
};

impl Records for ShareGroup {
    /// A group whose offsets were set before its first member came has only the record of `topics`.
    const TYPES: RecordTypes = RecordTypes {
        group: 11,
        topics: 15,
        pattern: None,
        details: 10,
        targets: 12,
        target: 13,
        current: 14,
    };

    fn replay(&mut self, key: Key, value: Option<&[u8]>) -> Result<(), ReplayError> {
        match (key, value) {
            (Key::Group, Some(value)) => {
                let it: ShareGroupMetadataValue = read(value)?;
                self.set_epoch(it.epoch, it.metadata_hash);
            }
            (Key::Topics, _) => {
                let value = value.map(read).transpose()?;
                self.own.partitions = value.as_ref().map(partitions).unwrap_or_default();
                self.partitions_changed();
            }
            (Key::Details(id), Some(value)) => self.set_details(&id, details(&read(value)?)),
            (Key::Targets, Some(value)) => {
                let it: ConsumerGroupTargetAssignmentMetadataValue = read(value)?;
                self.set_assigned(it.assignment_epoch, TimestampMs(it.assignment_timestamp));
            }
            (Key::Target(id), Some(value)) => self.set_target(&id, Some(read_target(value)?)),
            (Key::Current(id), Some(value)) => self.set_current(&id, current(&read(value)?)),
            (key, None) => self.replay_tombstone(key),
            (Key::Pattern(_) | Key::Classic, Some(_)) => {}
        }
        Ok(())
    }

    fn value(&self, key: &Key, _image: &ClusterImage) -> Option<Result<Bytes, EncodeError>> {
        match key {
            Key::Group => Some(write(&ShareGroupMetadataValue {
                epoch: self.epoch,
                metadata_hash: self.metadata_hash,
            })),
            Key::Topics => Some(partitions_value(&self.own.partitions)),
            Key::Targets => Some(write(&ConsumerGroupTargetAssignmentMetadataValue {
                assignment_epoch: self.assignment_epoch,
                assignment_timestamp: self.assigned_at.0,
            })),
            Key::Details(id) => self.members.get(id).map(details_value),
            Key::Target(id) => self.targets.get(id).map(target_value),
            Key::Current(id) => self.members.get(id).map(current_value),
            Key::Pattern(_) | Key::Classic => None,
        }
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
        (topic.topic_id, map_of(partitions))
    });
    Current::stable(it.member_epoch, it.previous_member_epoch, map_of(assigned))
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
