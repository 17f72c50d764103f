//! The records of consumer groups in `__consumer_offsets`, in Kafka's own format.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::group::{ConsumerGroup, Resolved};
use super::member::{Assignment, Classic, Current, Details, Member, Owned};
use crate::base::{PartitionIndex, TimestampMs};
use crate::group::Protocol;
use crate::group::maps::map_of;
use crate::group::memory::Memory;
use crate::group::modern::{Key, MemberState, RecordTypes, Records, Refusal, write};
use crate::group::records::{ReplayError, read};
use crate::group::sizes::record_bytes_max;
use crate::group::subscriptions::Subscriptions;
use crate::metadata::ClusterImage;
use crate::protocol::messages::consumer_group_records::{
    ClassicMemberMetadata, ClassicProtocol, ConsumerGroupCurrentMemberAssignmentValue,
    ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataValue,
    ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataValue, TopicPartition, TopicPartitions,
};
use crate::protocol::{DecodeError, EncodeError};

impl Records for ConsumerGroup {
    const TYPES: RecordTypes = RecordTypes {
        group: 3,
        topics: 4,
        pattern: Some(16),
        details: 5,
        targets: 6,
        target: 7,
        current: 8,
    };

    fn replay(&mut self, key: Key, value: Option<&[u8]>) -> Result<(), ReplayError> {
        match (key, value) {
            (Key::Group, Some(value)) => {
                let it: ConsumerGroupMetadataValue = read(value)?;
                self.set_epoch(it.epoch, it.metadata_hash);
            }
            (Key::Topics, _) => self.own.has_topics_record = value.is_some(),
            (Key::Pattern(pattern), None) => self.set_resolved(&pattern, None),
            (Key::Pattern(pattern), Some(value)) => {
                let it: ConsumerGroupRegularExpressionValue<'_> = read(value)?;
                let resolved = Resolved {
                    topics: it.topics.iter().copied().collect(),
                    version: it.image_version,
                    at: TimestampMs(it.timestamp),
                };
                self.set_resolved(&pattern, Some(resolved));
            }
            (Key::Details(id), Some(value)) => self.set_details(&id, details(read(value)?)),
            (Key::Targets, Some(value)) => {
                let it: ConsumerGroupTargetAssignmentMetadataValue = read(value)?;
                self.set_assigned(it.assignment_epoch, TimestampMs(it.assignment_timestamp));
            }
            (Key::Target(id), Some(value)) => self.set_target(&id, Some(read_target(value)?)),
            (Key::Current(id), Some(value)) => self.set_current(&id, current(read(value)?)),
            (key, None) => self.replay_tombstone(key),
            (Key::Classic, Some(_)) => {}
        }
        Ok(())
    }

    fn value(&self, key: &Key, image: &ClusterImage) -> Option<Result<Bytes, EncodeError>> {
        match key {
            Key::Classic | Key::Topics => None,
            Key::Group => Some(write(&ConsumerGroupMetadataValue {
                epoch: self.epoch,
                metadata_hash: self.metadata_hash,
            })),
            Key::Targets => Some(write(&ConsumerGroupTargetAssignmentMetadataValue {
                assignment_epoch: self.assignment_epoch,
                assignment_timestamp: self.assigned_at.0,
            })),
            // A record that is larger than a batch is left out. After a restart, the group searches again.
            Key::Pattern(pattern) => match pattern_value(self.own.resolved.get(pattern)?) {
                Ok(value) if value.len() > record_bytes_max(image) => None,
                value => Some(value),
            },
            Key::Details(id) => self.members.get(id).map(|it| details_value(&it.details)),
            Key::Target(id) => self.targets.get(id).map(target_value),
            Key::Current(id) => self.members.get(id).map(current_value),
        }
    }

    fn add_keys(&self, keys: &mut BTreeSet<Key>) {
        keys.extend(self.own.resolved.keys().cloned().map(Key::Pattern));
    }
}

impl Details {
    /// Checks that the record of these details fits into a batch, and that the group has memory for them in place of the
    /// known ones.
    pub(crate) fn check(
        &self,
        known: Option<&Details>,
        subscriptions: &Subscriptions,
        memory: &Memory,
        image: &ClusterImage,
    ) -> Result<(), Refusal> {
        let bytes = details_value(self).map_or(usize::MAX, |value| value.len());
        memory.check_record(bytes, image).map_err(|error| {
            let message = format!(
                "The member's subscription needs a record of {bytes} bytes, but max.message.bytes of __consumer_offsets \
                 allows {}.",
                record_bytes_max(image)
            );
            Refusal::new(error, message)
        })?;
        let (before, names) = (
            known.map_or(0, Details::bytes),
            subscriptions.bytes_for(&self.topics),
        );
        let checked = memory.check_beside(before, self.bytes(), names);
        checked.map_err(Refusal::no_memory)
    }
}

fn indexes(partitions: &[i32]) -> impl Iterator<Item = PartitionIndex> {
    partitions.iter().copied().map(PartitionIndex)
}

fn details(it: ConsumerGroupMemberMetadataValue<'_>) -> Details {
    let owned = |text: Option<&str>| text.map(Arc::from);
    let classic = it.classic_member_metadata.map(|classic| Classic {
        session_timeout_ms: classic.session_timeout_ms,
        protocols: classic
            .supported_protocols
            .iter()
            .map(|protocol| Protocol {
                name: Arc::from(protocol.name),
                metadata: Bytes::copy_from_slice(protocol.metadata),
            })
            .collect(),
    });
    Details {
        instance_id: owned(it.instance_id),
        rack_id: owned(it.rack_id),
        client_id: Arc::from(it.client_id),
        client_host: Arc::from(it.client_host),
        topics: it.subscribed_topic_names.iter().copied().collect(),
        pattern: owned(it.subscribed_topic_regex).filter(|pattern| !pattern.is_empty()),
        rebalance_timeout_ms: it.rebalance_timeout_ms,
        assignor: owned(it.server_assignor),
        classic,
    }
}

pub(super) fn details_value(it: &Details) -> Result<Bytes, EncodeError> {
    fn protocol(protocol: &Protocol) -> ClassicProtocol<'_> {
        let Protocol { name, metadata } = protocol;
        ClassicProtocol { name, metadata }
    }
    write(&ConsumerGroupMemberMetadataValue {
        instance_id: it.instance_id.as_deref(),
        rack_id: it.rack_id.as_deref(),
        client_id: &it.client_id,
        client_host: &it.client_host,
        subscribed_topic_names: it.topics.iter().map(|topic| &**topic).collect(),
        subscribed_topic_regex: Some(it.pattern.as_deref().unwrap_or_default()),
        rebalance_timeout_ms: it.rebalance_timeout_ms,
        server_assignor: it.assignor.as_deref(),
        classic_member_metadata: it.classic.as_ref().map(|classic| ClassicMemberMetadata {
            session_timeout_ms: classic.session_timeout_ms,
            supported_protocols: classic.protocols.iter().map(protocol).collect(),
        }),
    })
}

fn pattern_value(resolved: &Resolved) -> Result<Bytes, EncodeError> {
    write(&ConsumerGroupRegularExpressionValue {
        topics: resolved.topics.iter().map(|topic| &**topic).collect(),
        image_version: resolved.version,
        timestamp: resolved.at.0,
    })
}

pub(crate) fn read_target(value: &[u8]) -> Result<Assignment, DecodeError> {
    let it: ConsumerGroupTargetAssignmentMemberValue = read(value)?;
    let topics = it.topic_partitions.into_iter();
    let target = topics.map(|it| (it.topic_id, indexes(&it.partitions).collect()));
    Ok(map_of(target))
}

pub(crate) fn target_value(target: &Assignment) -> Result<Bytes, EncodeError> {
    let topic_partitions = target.iter().map(|(topic_id, partitions)| TopicPartition {
        topic_id: *topic_id,
        partitions: partitions.iter().map(|it| it.get()).collect(),
    });
    write(&ConsumerGroupTargetAssignmentMemberValue {
        topic_partitions: topic_partitions.collect(),
    })
}

fn current(it: ConsumerGroupCurrentMemberAssignmentValue) -> Current {
    let owned = |topics: Vec<TopicPartitions>| -> Owned {
        let topics = topics.into_iter();
        map_of(topics.map(|topic| (topic.topic_id, epochs(&topic, it.member_epoch))))
    };
    Current {
        epoch: it.member_epoch,
        previous_epoch: it.previous_member_epoch,
        state: MemberState::from_code(it.state),
        assigned: owned(it.assigned_partitions),
        revoking: owned(it.partitions_pending_revocation),
    }
}

/// The partitions of a topic with their epochs. Older releases do not write the epochs, so the member's own counts.
fn epochs(topic: &TopicPartitions, member_epoch: i32) -> BTreeMap<PartitionIndex, i32> {
    let known = topic.assignment_epochs.as_ref();
    let known = known.filter(|epochs| epochs.len() == topic.partitions.len());
    let epoch = |place: usize| known.map_or(member_epoch.max(0), |epochs| epochs[place]);
    let partitions = indexes(&topic.partitions).enumerate();
    partitions.map(|(place, it)| (it, epoch(place))).collect()
}

fn current_value(member: &Member) -> Result<Bytes, EncodeError> {
    let it = &member.current;
    write(&ConsumerGroupCurrentMemberAssignmentValue {
        member_epoch: it.epoch,
        previous_member_epoch: it.previous_epoch,
        state: it.state.code(),
        assigned_partitions: topic_partitions(&it.assigned),
        partitions_pending_revocation: topic_partitions(&it.revoking),
    })
}

fn topic_partitions(owned: &Owned) -> Vec<TopicPartitions> {
    let topics = owned.iter().map(|(topic_id, partitions)| TopicPartitions {
        topic_id: *topic_id,
        partitions: partitions.keys().map(|it| it.get()).collect(),
        assignment_epochs: Some(partitions.values().copied().collect()),
    });
    topics.collect()
}
