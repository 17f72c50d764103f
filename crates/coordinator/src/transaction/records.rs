//! The records of `__transaction_state`, in Kafka's own format.

use std::sync::Arc;

use thiserror::Error;

use super::state::{NO_EPOCH, Named, State, Transaction};
use crate::base::{PartitionIndex, ProducerEpoch, ProducerId, TimestampMs};
use crate::coordinator::CoordinatorRecord;
use crate::protocol::messages::transaction_records::{
    PartitionsSchema, TransactionLogKey, TransactionLogValue,
};
use crate::protocol::{DecodeError, EncodeError, Message, Reader, Writer};

/// The type of the only known key.
const KEY_TRANSACTION: i16 = 0;

/// The reasons why a record of `__transaction_state` cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ReplayError {
    #[error("a damaged transaction record: {0}")]
    Damaged(#[from] DecodeError),
    #[error("a transaction record has the unknown state {0}")]
    UnknownState(i8),
}

/// Reads a key. `None` for a record of an unknown type.
pub(super) fn decode_key(key: &[u8]) -> Result<Option<&str>, ReplayError> {
    let mut r = Reader::new(key);
    match r.i16()? {
        KEY_TRANSACTION => Ok(Some(TransactionLogKey::decode(&mut r, 0)?.transactional_id)),
        _ => Ok(None),
    }
}

pub(super) fn decode_value(value: &[u8]) -> Result<Transaction, ReplayError> {
    let mut r = Reader::new(value);
    let version = r.i16()?;
    let it = TransactionLogValue::decode(&mut r, version)?;
    let state = State::from_code(it.transaction_status);
    let state = state.ok_or(ReplayError::UnknownState(it.transaction_status))?;
    let partitions = it.transaction_partitions.unwrap_or_default();
    let partitions = partitions.iter().flat_map(|topic| {
        let name: Arc<str> = Arc::from(topic.topic);
        let indexes = topic.partition_ids.iter();
        indexes.map(move |index| (Arc::clone(&name), PartitionIndex(*index)))
    });
    Ok(Transaction {
        producer_id: ProducerId(it.producer_id),
        previous_producer_id: ProducerId(it.previous_producer_id),
        next_producer_id: ProducerId(it.next_producer_id),
        epoch: ProducerEpoch(it.producer_epoch),
        last_epoch: NO_EPOCH,
        timeout_ms: it.transaction_timeout_ms,
        state,
        partitions: partitions.collect(),
        started: TimestampMs(it.transaction_start_timestamp_ms),
        updated: TimestampMs(it.transaction_last_update_timestamp_ms),
        client_version: it.client_transaction_version,
    })
}

/// The record of a transactional id. The first `transaction.version` has no tagged fields.
pub(super) fn record(
    transactional_id: &str,
    transaction: &Transaction,
    transaction_version: i16,
) -> Result<CoordinatorRecord, EncodeError> {
    let is_flexible = transaction_version > 0;
    let tagged = |id: ProducerId| if is_flexible { id.get() } else { -1 };
    let partitions = by_topic(transaction.partitions.iter());
    let value = TransactionLogValue {
        producer_id: transaction.producer_id.get(),
        previous_producer_id: tagged(transaction.previous_producer_id),
        next_producer_id: tagged(transaction.next_producer_id),
        producer_epoch: transaction.epoch.get(),
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: transaction.state.code(),
        transaction_partitions: (transaction.state != State::Empty).then_some(partitions),
        transaction_last_update_timestamp_ms: transaction.updated.0,
        transaction_start_timestamp_ms: transaction.started.0,
        client_transaction_version: if is_flexible {
            transaction.client_version
        } else {
            0
        },
        ..Default::default()
    };
    let mut w = Writer::new();
    let version = i16::from(is_flexible);
    w.i16(version);
    value.encode(&mut w, version)?;
    Ok(CoordinatorRecord {
        value: Some(w.into_bytes().into()),
        ..tombstone(transactional_id)?
    })
}

/// The record that removes a transactional id.
pub(super) fn tombstone(transactional_id: &str) -> Result<CoordinatorRecord, EncodeError> {
    let mut w = Writer::new();
    w.i16(KEY_TRANSACTION);
    TransactionLogKey { transactional_id }.encode(&mut w, 0)?;
    Ok(CoordinatorRecord {
        key: w.into_bytes().into(),
        value: None,
    })
}

fn by_topic<'a>(partitions: impl Iterator<Item = &'a Named>) -> Vec<PartitionsSchema<'a>> {
    let mut topics: Vec<PartitionsSchema<'a>> = Vec::new();
    for (topic, partition) in partitions {
        match topics.last_mut() {
            Some(last) if *last.topic == **topic => last.partition_ids.push(partition.get()),
            _ => topics.push(PartitionsSchema {
                topic,
                partition_ids: vec![partition.get()],
            }),
        }
    }
    topics
}
