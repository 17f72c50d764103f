//! The records of consumer groups in `__consumer_offsets`, in Kafka's own format.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::group::{ConsumerGroup, Resolved};
use super::member::{Assignment, Classic, Current, Details, Member, Owned};
use crate::base::{PartitionIndex, TimestampMs};
use crate::coordinator::CoordinatorRecord;
use crate::group::Protocol;
use crate::group::memory::Memory;
use crate::group::modern::{EPOCH_LEFT, Key, MemberState, Refusal};
use crate::group::records::ReplayError;
use crate::group::records::{read, write_as};
use crate::group::sizes::record_bytes_max;
use crate::group::subscriptions::Subscriptions;
use crate::metadata::ClusterImage;
use crate::protocol::messages::consumer_group_records::{
    ClassicMemberMetadata, ClassicProtocol, ConsumerGroupCurrentMemberAssignmentValue,
    ConsumerGroupKey, ConsumerGroupMemberKey, ConsumerGroupMemberMetadataValue,
    ConsumerGroupMetadataValue, ConsumerGroupRegularExpressionKey,
    ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataValue, TopicPartition, TopicPartitions,
};
use crate::protocol::{DecodeError, EncodeError, Message, Reader, Writer};

/// The type of the record of a classic group.
const TYPE_CLASSIC: i16 = 2;
const TYPE_GROUP: i16 = 3;
const TYPE_TOPICS: i16 = 4;
const TYPE_DETAILS: i16 = 5;
const TYPE_TARGETS: i16 = 6;
const TYPE_TARGET: i16 = 7;
const TYPE_CURRENT: i16 = 8;
const TYPE_PATTERN: i16 = 16;

/// The only version of all values.
const VERSION: i16 = 0;

/// Reads a key: the group, and the record within it. `None` for a record that does not belong to consumer groups.
pub(crate) fn decode_key(key: &[u8]) -> Result<Option<(&str, Key)>, ReplayError> {
    let mut r = Reader::new(key);
    let kind = r.i16()?;
    let decoded = match kind {
        TYPE_GROUP | TYPE_TOPICS | TYPE_TARGETS => {
            let key = match kind {
                TYPE_GROUP => Key::Group,
                TYPE_TOPICS => Key::Topics,
                _ => Key::Targets,
            };
            (ConsumerGroupKey::decode(&mut r, 0)?.group_id, key)
        }
        TYPE_DETAILS | TYPE_TARGET | TYPE_CURRENT => {
            let it = ConsumerGroupMemberKey::decode(&mut r, 0)?;
            let member = Arc::from(it.member_id);
            let key = match kind {
                TYPE_DETAILS => Key::Details(member),
                TYPE_TARGET => Key::Target(member),
                _ => Key::Current(member),
            };
            (it.group_id, key)
        }
        TYPE_PATTERN => {
            let it = ConsumerGroupRegularExpressionKey::decode(&mut r, 0)?;
            (it.group_id, Key::Pattern(Arc::from(it.regular_expression)))
        }
        _ => return Ok(None),
    };
    Ok(Some(decoded))
}

impl ConsumerGroup {
    /// Replays the value of a record.
    pub(crate) fn replay(&mut self, key: Key, value: &[u8]) -> Result<(), ReplayError> {
        match key {
            Key::Group => {
                let it: ConsumerGroupMetadataValue = read(value)?;
                self.set_epoch(it.epoch, it.metadata_hash);
            }
            Key::Topics => self.has_topics_record = true,
            Key::Pattern(pattern) => {
                let it: ConsumerGroupRegularExpressionValue<'_> = read(value)?;
                let resolved = Resolved {
                    topics: it.topics.iter().copied().collect(),
                    version: it.image_version,
                    at: TimestampMs(it.timestamp),
                };
                self.set_resolved(&pattern, Some(resolved));
            }
            Key::Details(member) => self.set_details(&member, details(read(value)?)),
            Key::Targets => {
                let it: ConsumerGroupTargetAssignmentMetadataValue = read(value)?;
                self.set_assigned(it.assignment_epoch, TimestampMs(it.assignment_timestamp));
            }
            Key::Target(member) => self.set_target(&member, Some(read_target(value)?)),
            Key::Current(member) => self.set_current(&member, current(read(value)?)),
            Key::Classic => {}
        }
        Ok(())
    }

    /// Replays the deletion of a record. The group itself goes with [`Key::Group`], which is not handled here.
    pub(crate) fn replay_tombstone(&mut self, key: Key) {
        match key {
            Key::Topics => self.has_topics_record = false,
            Key::Pattern(pattern) => self.set_resolved(&pattern, None),
            Key::Details(member) => self.remove(&member),
            Key::Targets => self.forget_assigned(),
            Key::Target(member) => self.set_target(&member, None),
            Key::Current(member) if self.members.contains_key(&member) => {
                self.set_current(&member, Current::gone());
            }
            Key::Current(_) | Key::Group | Key::Classic => {}
        }
    }

    /// The records that the log lacks, which it has from now on.
    pub(crate) fn take_unwritten(
        &mut self,
        image: &ClusterImage,
    ) -> (Vec<CoordinatorRecord>, BTreeSet<Key>) {
        let keys = std::mem::take(&mut self.unwritten);
        (in_order(&keys, |key| self.record(key, image)), keys)
    }

    /// The keys of all records of the group. Those of members that have just left may not be deleted yet.
    pub(super) fn keys(&self) -> BTreeSet<Key> {
        let members = self.members.keys();
        let of_members = members.flat_map(|id| {
            let id = || Arc::clone(id);
            [Key::Details(id()), Key::Target(id()), Key::Current(id())]
        });
        let patterns = self.resolved.keys().map(|it| Key::Pattern(Arc::clone(it)));
        let of_group = [Key::Group, Key::Topics, Key::Targets];
        let mut keys: BTreeSet<Key> = of_members.chain(patterns).chain(of_group).collect();
        keys.extend(self.unwritten.iter().cloned());
        keys
    }

    /// The records that delete the group.
    pub(crate) fn tombstones(&self) -> Vec<CoordinatorRecord> {
        let keys = self.keys();
        let keys = keys.iter().rev().filter_map(|key| self.key(key).ok());
        let tombstone = |key| CoordinatorRecord { key, value: None };
        keys.map(tombstone).collect()
    }

    fn key(&self, key: &Key) -> Result<Bytes, EncodeError> {
        let group_id = &*self.id;
        let mut w = Writer::new();
        let kind = match key {
            Key::Classic => TYPE_CLASSIC,
            Key::Group => TYPE_GROUP,
            Key::Topics => TYPE_TOPICS,
            Key::Targets => TYPE_TARGETS,
            Key::Pattern(_) => TYPE_PATTERN,
            Key::Details(_) => TYPE_DETAILS,
            Key::Target(_) => TYPE_TARGET,
            Key::Current(_) => TYPE_CURRENT,
        };
        w.i16(kind);
        match key {
            Key::Classic | Key::Group | Key::Topics | Key::Targets => {
                ConsumerGroupKey { group_id }.encode(&mut w, 0)?;
            }
            Key::Pattern(pattern) => ConsumerGroupRegularExpressionKey {
                group_id,
                regular_expression: pattern,
            }
            .encode(&mut w, 0)?,
            Key::Details(member_id) | Key::Target(member_id) | Key::Current(member_id) => {
                ConsumerGroupMemberKey {
                    group_id,
                    member_id,
                }
                .encode(&mut w, 0)?;
            }
        }
        Ok(w.into_bytes().into())
    }

    /// The present record with this key.
    fn record(&self, key: &Key, image: &ClusterImage) -> Result<CoordinatorRecord, EncodeError> {
        let value = match key {
            Key::Classic | Key::Topics => None,
            Key::Group => Some(write(&ConsumerGroupMetadataValue {
                epoch: self.epoch,
                metadata_hash: self.metadata_hash,
            })?),
            Key::Targets => Some(write(&ConsumerGroupTargetAssignmentMetadataValue {
                assignment_epoch: self.assignment_epoch,
                assignment_timestamp: self.assigned_at.0,
            })?),
            Key::Pattern(pattern) => {
                // A record that is larger than a batch is left out. After a restart, the group searches again.
                let value = self.resolved.get(pattern).map(pattern_value).transpose()?;
                value.filter(|it| it.len() <= record_bytes_max(image))
            }
            Key::Details(member) => {
                let member = self.members.get(member);
                member.map(|it| details_value(&it.details)).transpose()?
            }
            Key::Target(member) => self.targets.get(member).map(target_value).transpose()?,
            Key::Current(member) => {
                let member = self.members.get(member);
                member.map(current_value).transpose()?
            }
        };
        let key = self.key(key)?;
        Ok(CoordinatorRecord { key, value })
    }
}

/// The records with these keys: first the deletions, then the values.
///
/// They may need several appends, of which a crash keeps only the first ones. So the epoch of the targets follows the targets:
/// without it, the next coordinator computes them again.
pub(crate) fn in_order(
    keys: &BTreeSet<Key>,
    record: impl Fn(&Key) -> Result<CoordinatorRecord, EncodeError>,
) -> Vec<CoordinatorRecord> {
    let (mut records, mut values) = (Vec::with_capacity(keys.len()), Vec::new());
    for key in keys.iter().rev() {
        let Ok(record) = record(key) else {
            debug_assert!(false, "the record {key:?} cannot be encoded");
            continue;
        };
        match record.value {
            None => records.push(record),
            Some(_) => values.push((key, record)),
        }
    }
    values.sort_by_key(|(key, _)| (matches!(key, Key::Targets | Key::Current(_)), *key));
    records.extend(values.into_iter().map(|(_, record)| record));
    records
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

impl Current {
    /// A member whose record with its partitions was deleted.
    pub(crate) fn gone() -> Current {
        Current {
            epoch: EPOCH_LEFT,
            previous_epoch: EPOCH_LEFT,
            ..Current::joining()
        }
    }
}

pub(crate) fn write<'a>(value: &impl Message<'a>) -> Result<Bytes, EncodeError> {
    write_as(VERSION, VERSION, value, 0)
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
    Ok(target.collect())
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
        topics
            .map(|it2| (it2.topic_id, epochs(&it2, it.member_epoch)))
            .collect()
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
