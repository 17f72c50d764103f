//! The records of `__consumer_offsets` for classic groups, in Kafka's own format.
//!
//! Each key and value is a 16-bit version, followed by the fields of its schema. The schemas are `OffsetCommitKey`,
//! `OffsetCommitValue`, `GroupMetadataKey` and `GroupMetadataValue`. The version of a key determines the type of its
//! record. All versions can be read. Records are written in the versions that Kafka 4.4 uses.

use std::sync::Arc;

use bytes::Bytes;
use thiserror::Error;

use crate::base::{GenerationId, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId};
use crate::coordinator::CoordinatorRecord;
use crate::limits::{REQUEST_DECODED_BYTES_SETTING_MAX, STRING_BYTES_MAX};
use crate::protocol::messages::ConsumerProtocolSubscription;
use crate::protocol::messages::group_records::{
    GroupMetadataKey, GroupMetadataValue, MemberMetadata, OffsetCommitKey, OffsetCommitValue,
};
use crate::protocol::{DecodeError, DecodeFault, EncodeError, Message, Reader, Writer};

const KEY_OFFSET_COMMIT_LEGACY: i16 = 0;
const KEY_OFFSET_COMMIT: i16 = 1;
pub(super) const KEY_GROUP_METADATA: i16 = 2;

/// The only value version with its own expiry time.
const OFFSET_VALUE_VERSION_EXPIRING: i16 = 1;
const OFFSET_VALUE_VERSION: i16 = 4;
const GROUP_VALUE_VERSION: i16 = 3;

/// The reasons why a record of `__consumer_offsets` is damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum ReplayError {
    /// The bytes end within a field.
    #[error("a group record ends within a field")]
    Truncated,
    /// A length is negative or too large.
    #[error("a group record has an impossible length")]
    BadLength,
    /// A string is not UTF-8.
    #[error("a group record has a string that is not UTF-8")]
    NotUtf8,
    /// A required field is null.
    #[error("a group record lacks a mandatory field")]
    Null,
    /// The value has an unknown version.
    #[error("a group record's value has the unknown version {0}")]
    UnknownVersion(i16),
    /// The record cannot be decoded.
    #[error("a damaged group record: {0}")]
    Damaged(#[from] DecodeError),
    /// The record describes an inconsistent group.
    #[error("a group record describes an impossible group: {0}")]
    Impossible(&'static str),
}

impl ReplayError {
    /// The fault of a classic group's record, or of an offset's.
    fn of(error: DecodeError) -> ReplayError {
        match error.fault {
            DecodeFault::Truncated { .. } | DecodeFault::ArrayLength { .. } => {
                ReplayError::Truncated
            }
            DecodeFault::Length(_) | DecodeFault::Varint => ReplayError::BadLength,
            DecodeFault::Utf8 => ReplayError::NotUtf8,
            DecodeFault::Null => ReplayError::Null,
            DecodeFault::Version(version) => ReplayError::UnknownVersion(version),
            DecodeFault::TaggedField { .. } | DecodeFault::Budget => ReplayError::Damaged(error),
        }
    }
}

/// Reads a value of any kind of group: its version, and its fields.
pub(super) fn read<'a, M: Message<'a>>(value: &'a [u8]) -> Result<M, DecodeError> {
    // What the largest request has brought must load again.
    let mut reader = Reader::with_budget(value, 2 * REQUEST_DECODED_BYTES_SETTING_MAX);
    let version = reader.i16()?;
    M::decode(&mut reader, version)
}

/// Writes a number, and a message in this version. The number is the type of a key, or the version of a value. `room` is a guess
/// of their size.
pub(super) fn write_as<'a>(
    number: i16,
    version: i16,
    message: &impl Message<'a>,
    room: usize,
) -> Result<Bytes, EncodeError> {
    let mut writer = Writer::with_capacity(room);
    writer.i16(number);
    message.encode(&mut writer, version)?;
    Ok(writer.into_bytes().into())
}

fn written<'a>(number: i16, version: i16, message: &impl Message<'a>, room: usize) -> Bytes {
    write_as(number, version, message, room).expect("its strings fit")
}

/// All strings from the wire fit into a record. A longer one would be a bug, and is cut so that the broker goes on.
fn fit(text: &str) -> &str {
    debug_assert!(text.len() <= STRING_BYTES_MAX);
    &text[..text.floor_char_boundary(STRING_BYTES_MAX)]
}

/// The key of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordKey<'a> {
    /// A committed offset.
    OffsetCommit {
        group: &'a str,
        topic: &'a str,
        partition: PartitionIndex,
    },
    /// A classic group.
    GroupMetadata { group: &'a str },
    /// A record of another type, such as those of newer group types, with its number.
    Other(i16),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    pub offset: Offset,
    /// The leader epoch of the last consumed record, -1 when unknown.
    pub leader_epoch: LeaderEpoch,
    /// The metadata that the client committed with the offset.
    pub metadata: Arc<str>,
    /// The time of the commit.
    pub commit_timestamp: TimestampMs,
    /// The expiry time, if an old client set one.
    pub expire_timestamp: Option<TimestampMs>,
    /// The topic's id, or zero if the record has none.
    pub topic_id: TopicId,
}

/// The record of a classic group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupValue {
    /// The protocol type, or an empty string.
    pub protocol_type: Arc<str>,
    pub generation_id: GenerationId,
    pub protocol_name: Option<Arc<str>>,
    /// The leader's member id.
    pub leader: Option<Arc<str>>,
    /// The time when the group entered its state.
    pub state_timestamp: Option<TimestampMs>,
    pub members: Vec<MemberValue>,
}

/// A member in the record of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberValue {
    pub member_id: Arc<str>,
    pub group_instance_id: Option<Arc<str>>,
    /// The client id that it joined with.
    pub client_id: Arc<str>,
    /// The address that it joined from.
    pub client_host: Arc<str>,
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    /// Its metadata for the chosen protocol.
    pub subscription: Bytes,
    pub assignment: Bytes,
}

impl<'a> RecordKey<'a> {
    /// Reads a record's key.
    pub fn decode(key: &'a [u8]) -> Result<RecordKey<'a>, ReplayError> {
        RecordKey::read(&mut Reader::new(key)).map_err(ReplayError::of)
    }

    fn read(reader: &mut Reader<'a>) -> Result<RecordKey<'a>, DecodeError> {
        Ok(match reader.i16()? {
            KEY_OFFSET_COMMIT_LEGACY | KEY_OFFSET_COMMIT => {
                let key = OffsetCommitKey::decode(reader, 0)?;
                RecordKey::OffsetCommit {
                    group: key.group,
                    topic: key.topic,
                    partition: PartitionIndex(key.partition),
                }
            }
            KEY_GROUP_METADATA => RecordKey::GroupMetadata {
                group: GroupMetadataKey::decode(reader, 0)?.group,
            },
            other => RecordKey::Other(other),
        })
    }
}

fn offset_key(group: &str, topic: &str, partition: PartitionIndex) -> Bytes {
    let key = OffsetCommitKey {
        group: fit(group),
        topic: fit(topic),
        partition: partition.get(),
    };
    written(KEY_OFFSET_COMMIT, 0, &key, 10 + group.len() + topic.len())
}

fn group_key(group: &str) -> Bytes {
    let key = GroupMetadataKey { group: fit(group) };
    written(KEY_GROUP_METADATA, 0, &key, 4 + group.len())
}

/// The record of a committed offset.
pub fn offset_record(
    group: &str,
    topic: &str,
    partition: PartitionIndex,
    value: &CommittedOffset,
) -> CoordinatorRecord {
    CoordinatorRecord {
        key: offset_key(group, topic, partition),
        value: Some(value.encode()),
    }
}

/// The record that removes a committed offset.
pub fn offset_tombstone(group: &str, topic: &str, partition: PartitionIndex) -> CoordinatorRecord {
    CoordinatorRecord {
        key: offset_key(group, topic, partition),
        value: None,
    }
}

/// The record of a classic group.
pub fn group_record(group: &str, value: &GroupValue) -> CoordinatorRecord {
    CoordinatorRecord {
        key: group_key(group),
        value: Some(value.encode()),
    }
}

/// The record that removes a classic group.
pub fn group_tombstone(group: &str) -> CoordinatorRecord {
    CoordinatorRecord {
        key: group_key(group),
        value: None,
    }
}

impl CommittedOffset {
    /// True if the offset has expired. Its retention begins at `since`, unless an old client set the expiry time.
    pub(crate) fn is_expired(
        &self,
        since: TimestampMs,
        now: TimestampMs,
        retention_ms: i64,
    ) -> bool {
        match self.expire_timestamp {
            Some(at) => now >= at,
            None => now.0.saturating_sub(since.0) >= retention_ms,
        }
    }

    /// Reads any version of `OffsetCommitValue`.
    pub fn decode(value: &[u8]) -> Result<CommittedOffset, ReplayError> {
        let value: OffsetCommitValue<'_> = read(value).map_err(ReplayError::of)?;
        Ok(CommittedOffset {
            offset: Offset(value.offset),
            leader_epoch: LeaderEpoch(value.leader_epoch),
            metadata: Arc::from(value.metadata),
            commit_timestamp: TimestampMs(value.commit_timestamp),
            expire_timestamp: timestamp(value.expire_timestamp),
            topic_id: value.topic_id,
        })
    }

    fn encode(&self) -> Bytes {
        let value = OffsetCommitValue {
            offset: self.offset.get(),
            leader_epoch: self.leader_epoch.get(),
            metadata: fit(&self.metadata),
            commit_timestamp: self.commit_timestamp.0,
            expire_timestamp: self.expire_timestamp.map_or(-1, |at| at.0),
            topic_id: self.topic_id,
        };
        let version = match self.expire_timestamp {
            Some(_) => OFFSET_VALUE_VERSION_EXPIRING,
            None => OFFSET_VALUE_VERSION,
        };
        written(version, version, &value, 48 + self.metadata.len())
    }
}

impl GroupValue {
    /// Reads any version of `GroupMetadataValue`.
    pub fn decode(value: &[u8]) -> Result<GroupValue, ReplayError> {
        let value: GroupMetadataValue<'_> = read(value).map_err(ReplayError::of)?;
        Ok(GroupValue {
            protocol_type: Arc::from(value.protocol_type),
            generation_id: GenerationId(value.generation),
            protocol_name: value.protocol.map(Arc::from),
            leader: value.leader.map(Arc::from),
            state_timestamp: timestamp(value.current_state_timestamp),
            members: value.members.iter().map(MemberValue::of).collect(),
        })
    }

    fn encode(&self) -> Bytes {
        let value = GroupMetadataValue {
            protocol_type: fit(&self.protocol_type),
            generation: self.generation_id.get(),
            protocol: self.protocol_name.as_deref().map(fit),
            leader: self.leader.as_deref().map(fit),
            current_state_timestamp: self.state_timestamp.map_or(-1, |at| at.0),
            members: self.members.iter().map(MemberValue::stored).collect(),
        };
        let room = 64 + 256 * self.members.len();
        written(GROUP_VALUE_VERSION, GROUP_VALUE_VERSION, &value, room)
    }
}

impl MemberValue {
    fn of(stored: &MemberMetadata<'_>) -> MemberValue {
        MemberValue {
            member_id: Arc::from(stored.member_id),
            group_instance_id: stored.group_instance_id.map(Arc::from),
            client_id: Arc::from(stored.client_id),
            client_host: Arc::from(stored.client_host),
            rebalance_timeout_ms: match stored.rebalance_timeout {
                -1 => stored.session_timeout,
                known => known,
            },
            session_timeout_ms: stored.session_timeout,
            subscription: Bytes::copy_from_slice(stored.subscription),
            assignment: Bytes::copy_from_slice(stored.assignment),
        }
    }

    fn stored(&self) -> MemberMetadata<'_> {
        MemberMetadata {
            member_id: fit(&self.member_id),
            group_instance_id: self.group_instance_id.as_deref().map(fit),
            client_id: fit(&self.client_id),
            client_host: fit(&self.client_host),
            rebalance_timeout: self.rebalance_timeout_ms,
            session_timeout: self.session_timeout_ms,
            subscription: &self.subscription,
            assignment: &self.assignment,
        }
    }
}

fn timestamp(value: i64) -> Option<TimestampMs> {
    (value != -1).then_some(TimestampMs(value))
}

/// The topics in the metadata of a member of a `consumer` group (`ConsumerProtocolSubscription`). This reads version 0,
/// because every later version begins with the same fields. `None` if the bytes are invalid.
pub(super) fn subscribed_topics(metadata: &[u8]) -> Option<Vec<&str>> {
    let fields = metadata.get(size_of::<i16>()..)?;
    Some(
        ConsumerProtocolSubscription::from_bytes(fields, 0)
            .ok()?
            .topics,
    )
}

/// Feeds arbitrary bytes to the decoders: the first byte is the length of the key, and the rest is the value. A decoded
/// record must encode to the same meaning and must not crash a coordinator.
pub fn fuzz_group_record(bytes: &[u8]) {
    let Some((&key_len, rest)) = bytes.split_first() else {
        return;
    };
    let (key, value) = rest.split_at(rest.len().min(key_len.into()));
    if let Ok(offset) = CommittedOffset::decode(value) {
        assert_eq!(CommittedOffset::decode(&offset.encode()), Ok(offset));
    }
    if let Ok(group) = GroupValue::decode(value) {
        assert_eq!(GroupValue::decode(&group.encode()), Ok(group));
    }
    let _ = subscribed_topics(value);
    let mut coordinator =
        super::Coordinator::new(super::GroupConfig::default(), Default::default());
    let topic_ids = |_: &str| Some(TopicId::ZERO);
    let _ = coordinator.replay_record(key, Some(value), &topic_ids);
    let _ = coordinator.replay_record(key, None, &topic_ids);
    coordinator.invariants();
}

#[cfg(test)]
mod tests;
