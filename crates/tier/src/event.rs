//! The records of `__remote_log_metadata`.

use std::sync::Arc;

use crate::base::{LeaderEpoch, NodeId, Offset, PartitionIndex, TimestampMs, TopicPartition};
use crate::error::{EventError, PageError};
use crate::log::{EpochEntry, LeaderEpochs};
use crate::protocol::messages::remote_log_records::{
    RemoteEpoch, RemotePartitionName, RemoteSegmentName, RemoteSegmentUpdateValue,
    RemoteSegmentValue,
};
use crate::protocol::partitioner::partition_of;
use crate::protocol::records::Batches;
use crate::protocol::{EncodeError, Message, Reader, Writer};
use crate::segment::{RemoteSegment, SegmentId};

pub use compat::decode;

const FRAME_VERSION: u32 = 1;
const SEGMENT: u32 = 0;
const UPDATE: u32 = 1;
/// Kafka defines a record for the deletion of a partition, and never writes it.
const PARTITION_DELETION: u32 = 2;

/// The states of a segment, in their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum State {
    Copying = 0,
    Copied = 1,
    Deleting = 2,
    Deleted = 3,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    Begun(RemoteSegment),
    Changed {
        partition: TopicPartition,
        id: SegmentId,
        state: State,
        custom: Option<Box<[u8]>>,
    },
}

/// The partition of the topic that has the records about this one.
pub fn ledger_partition(id: TopicPartition, partitions: usize) -> PartitionIndex {
    // Java's `Objects.hash` of both halves of the topic's id and the index.
    let fold = |half: u64| (half ^ (half >> 32)) as u32;
    let topic = u128::from_be_bytes(id.topic.0);
    let parts = [
        fold(topic as u64),
        fold((topic >> 64) as u64),
        id.partition.get().cast_unsigned(),
    ];
    let add = |hash: u32, part| hash.wrapping_mul(31).wrapping_add(part);
    let hash = parts.into_iter().fold(1, add);
    PartitionIndex(partition_of(&hash.to_be_bytes(), partitions.max(1) as u32))
}

/// The value of the record with which a segment enters a state.
pub fn encode(
    segment: &RemoteSegment,
    state: State,
    (broker, now): (NodeId, TimestampMs),
) -> Result<Vec<u8>, EncodeError> {
    let name = RemoteSegmentName {
        partition: RemotePartitionName {
            topic: &segment.topic,
            topic_id: segment.partition.topic,
            index: segment.partition.partition.get(),
        },
        id: segment.id.0,
    };
    let mut writer = Writer::new();
    let kind = if state == State::Copying {
        SEGMENT
    } else {
        UPDATE
    };
    [FRAME_VERSION, kind, 0]
        .into_iter()
        .for_each(|it| writer.uvarint(it));
    let epoch = |it: &EpochEntry| RemoteEpoch {
        epoch: it.epoch.get(),
        start_offset: it.start_offset.get(),
    };
    match state {
        State::Copying => RemoteSegmentValue {
            segment: name,
            start_offset: segment.start.get(),
            last_offset: segment.end.get() - 1,
            broker_id: segment.broker.get(),
            max_timestamp: segment.max_timestamp.0,
            event_timestamp: segment.begun.0,
            epochs: segment.epochs.entries().iter().map(epoch).collect(),
            size_bytes: segment.size_bytes.cast_signed(),
            custom: segment.custom.as_deref(),
            state: state as i8,
            has_no_aborts: segment.has_no_aborts,
        }
        .encode(&mut writer, 0)?,
        _ => RemoteSegmentUpdateValue {
            segment: name,
            broker_id: broker.get(),
            event_timestamp: now.0,
            custom: segment.custom.as_deref(),
            state: state as i8,
        }
        .encode(&mut writer, 0)?,
    }
    Ok(writer.into_bytes())
}

/// `None` for a record that changes no segment.
#[doc(hidden)]
pub fn decode_event(value: &[u8]) -> Result<Option<Event>, EventError> {
    let reader = &mut Reader::new(value);
    let mut number = || reader.uvarint();
    match [number()?, number()?, number()?] {
        [FRAME_VERSION, SEGMENT, 0] => {
            let value = RemoteSegmentValue::decode(reader, 0)?;
            let segment = segment_of(&value).ok_or(EventError::ImpossibleSegment)?;
            Ok(Some(Event::Begun(segment)))
        }
        [FRAME_VERSION, UPDATE, 0] => {
            let value = RemoteSegmentUpdateValue::decode(reader, 0)?;
            let mut states = [State::Copied, State::Deleting, State::Deleted].into_iter();
            let state = states.find(|it| *it as i8 == value.state);
            Ok(Some(Event::Changed {
                partition: partition_in(&value.segment),
                id: SegmentId(value.segment.id),
                state: state.ok_or(EventError::UnknownState)?,
                custom: value.custom.map(Box::from),
            }))
        }
        [FRAME_VERSION, PARTITION_DELETION, _] => Ok(None),
        [_, kind, version] => Err(EventError::UnknownType { kind, version }),
    }
}

fn partition_in(name: &RemoteSegmentName<'_>) -> TopicPartition {
    TopicPartition {
        topic: name.partition.topic_id,
        partition: PartitionIndex(name.partition.index),
    }
}

fn segment_of(value: &RemoteSegmentValue<'_>) -> Option<RemoteSegment> {
    let entry = |it: &RemoteEpoch| EpochEntry {
        epoch: LeaderEpoch(it.epoch),
        start_offset: Offset(it.start_offset),
    };
    let mut epochs = Vec::from_iter(value.epochs.iter().map(entry));
    epochs.sort_unstable_by_key(|it| it.epoch);
    let is_possible = (0..=value.last_offset).contains(&value.start_offset)
        && value.state == State::Copying as i8;
    let segment = RemoteSegment {
        id: SegmentId(value.segment.id),
        topic: Arc::from(value.segment.partition.topic),
        partition: partition_in(&value.segment),
        start: Offset(value.start_offset),
        end: Offset(value.last_offset.checked_add(1)?),
        max_timestamp: TimestampMs(value.max_timestamp),
        broker: NodeId(value.broker_id),
        begun: TimestampMs(value.event_timestamp),
        epochs: LeaderEpochs::from_entries(epochs),
        size_bytes: value.size_bytes.try_into().ok()?,
        has_no_aborts: value.has_no_aborts,
        custom: value.custom.map(Box::from),
    };
    is_possible.then_some(segment)
}

/// The events of one fetch, each with its offset.
#[derive(Debug)]
pub struct Page {
    pub from: Offset,
    pub end: Offset,
    /// An error is a record that cannot be read.
    pub events: Vec<(Offset, crate::Result<Event>)>,
}

impl Page {
    /// Fails for a damaged batch, which a repair may replace. The last batch may be incomplete.
    #[doc(hidden)]
    pub fn decode(from: Offset, records: &[u8]) -> Result<Page, PageError> {
        let (mut end, mut events) = (from, Vec::new());
        for batch in Batches::new(records).map_while(|it| it.ok()) {
            batch
                .verify_checksum()
                .map_err(|why| PageError::Checksum(end, why))?;
            let inflated = batch.inflate_stored();
            let inflated = inflated.map_err(|why| PageError::Inflate(end, why))?;
            let is_control = batch.header().attributes.is_control();
            for record in batch.records(&inflated).filter(|_| !is_control) {
                let record = record.map_err(|why| PageError::Record(end, why))?;
                let event = record.value.and_then(|it| decode_event(it).transpose());
                // The released type of `events` has the error as text.
                let event = event.map(|it| it.map_err(|why| why.to_string()));
                events.extend(event.map(|it| (batch.offset_of(&record), it)));
            }
            end = end.max(batch.header().next_offset());
        }
        Ok(Page { from, end, events })
    }
}

mod compat {
    /// [`decode_event`](super::decode_event), with the error as text.
    pub fn decode(value: &[u8]) -> crate::Result<Option<super::Event>> {
        super::decode_event(value).map_err(|why| why.to_string())
    }
}
