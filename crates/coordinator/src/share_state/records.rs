//! The records of `__share_group_state`, in Kafka's own format.

use std::sync::Arc;

use bytes::Bytes;

use super::state::{ShareKey, ShareState, StateBatch};
use crate::base::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicPartition};
use crate::coordinator::CoordinatorRecord;
use crate::protocol::messages::share_state_records::{
    self as wire, ShareSnapshotValue, ShareStateKey, ShareUpdateValue,
};
use crate::protocol::{DecodeError, EncodeError, Message, Reader, Writer};

const TYPE_SNAPSHOT: i16 = 0;
const TYPE_UPDATE: i16 = 1;
/// The only version of both values.
const VERSION: i16 = 0;

/// The value of a record, with the epoch of its snapshot.
pub(super) enum Record {
    /// The whole state.
    Snapshot(i32, ShareState),
    /// A change since the snapshot. It has no state epoch.
    Update(i32, ShareState),
    Tombstone,
}

/// Reads a record. `None` for one of an unknown type.
pub(super) fn decode(
    key: &[u8],
    value: Option<&[u8]>,
) -> Result<Option<(ShareKey, Record)>, DecodeError> {
    let mut r = Reader::new(key);
    let record = match (r.i16()?, value) {
        (TYPE_SNAPSHOT, None) => Record::Tombstone,
        (TYPE_SNAPSHOT, Some(value)) => {
            let it: ShareSnapshotValue = read(value)?;
            let state = ShareState {
                state_epoch: it.state_epoch,
                leader_epoch: LeaderEpoch(it.leader_epoch),
                start_offset: Offset(it.start_offset),
                delivery_complete_count: it.delivery_complete_count,
                batches: it.state_batches.iter().map(StateBatch::from).collect(),
            };
            Record::Snapshot(it.snapshot_epoch, state)
        }
        (TYPE_UPDATE, Some(value)) => {
            let it: ShareUpdateValue = read(value)?;
            let state = ShareState {
                state_epoch: 0,
                leader_epoch: LeaderEpoch(it.leader_epoch),
                start_offset: Offset(it.start_offset),
                delivery_complete_count: it.delivery_complete_count,
                batches: it.state_batches.iter().map(StateBatch::from).collect(),
            };
            Record::Update(it.snapshot_epoch, state)
        }
        _ => return Ok(None),
    };
    let key = ShareStateKey::decode(&mut r, 0)?;
    let key = ShareKey {
        group: Arc::from(key.group_id),
        partition: TopicPartition {
            topic: key.topic_id,
            partition: PartitionIndex(key.partition),
        },
    };
    Ok(Some((key, record)))
}

pub(super) fn encode(
    key: &ShareKey,
    record: &Record,
    now: TimestampMs,
) -> Result<CoordinatorRecord, EncodeError> {
    let (kind, value) = match record {
        Record::Tombstone => (TYPE_SNAPSHOT, None),
        Record::Snapshot(snapshot_epoch, it) => {
            let value = ShareSnapshotValue {
                snapshot_epoch: *snapshot_epoch,
                state_epoch: it.state_epoch,
                leader_epoch: it.leader_epoch.get(),
                start_offset: it.start_offset.get(),
                delivery_complete_count: it.delivery_complete_count,
                create_timestamp: now.0,
                write_timestamp: now.0,
                state_batches: it.batches.iter().map(Into::into).collect(),
            };
            (TYPE_SNAPSHOT, Some(write(VERSION, &value)?))
        }
        Record::Update(snapshot_epoch, it) => {
            let value = ShareUpdateValue {
                snapshot_epoch: *snapshot_epoch,
                leader_epoch: it.leader_epoch.get(),
                start_offset: it.start_offset.get(),
                delivery_complete_count: it.delivery_complete_count,
                state_batches: it.batches.iter().map(Into::into).collect(),
            };
            (TYPE_UPDATE, Some(write(VERSION, &value)?))
        }
    };
    let key = ShareStateKey {
        group_id: &key.group,
        topic_id: key.partition.topic,
        partition: key.partition.partition.get(),
    };
    let key = write(kind, &key)?;
    Ok(CoordinatorRecord { key, value })
}

fn read<'a, M: Message<'a>>(value: &'a [u8]) -> Result<M, DecodeError> {
    let mut r = Reader::new(value);
    let version = r.i16()?;
    M::decode(&mut r, version)
}

/// Writes a key behind its type, or a value behind its version.
fn write<'a>(prefix: i16, message: &impl Message<'a>) -> Result<Bytes, EncodeError> {
    let mut w = Writer::new();
    w.i16(prefix);
    message.encode(&mut w, VERSION)?;
    Ok(w.into_bytes().into())
}

/// Converts between [`StateBatch`] and the structs with the same fields that messages have.
macro_rules! state_batches {
    ($($wire:ty),*) => {$(
        impl From<&$wire> for StateBatch {
            fn from(it: &$wire) -> StateBatch {
                StateBatch {
                    first_offset: Offset(it.first_offset),
                    last_offset: Offset(it.last_offset),
                    delivery_state: it.delivery_state,
                    delivery_count: it.delivery_count,
                }
            }
        }

        impl From<&StateBatch> for $wire {
            fn from(it: &StateBatch) -> $wire {
                Self {
                    first_offset: it.first_offset.get(),
                    last_offset: it.last_offset.get(),
                    delivery_state: it.delivery_state,
                    delivery_count: it.delivery_count,
                }
            }
        }
    )*};
}

state_batches!(
    wire::StateBatch,
    crate::protocol::messages::read_share_group_state::StateBatch,
    crate::protocol::messages::write_share_group_state::StateBatch
);
