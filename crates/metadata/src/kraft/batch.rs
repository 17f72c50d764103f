//! Batches of the metadata log.

use thiserror::Error;

use super::{ControlRecord, METADATA_VERSION, Record, RecordError};
use crate::base::{LeaderEpoch, Offset, TimestampMs};
use crate::protocol::EncodeError;
use crate::protocol::records::{BatchBuilder, BatchView, Batches, BuildError, Codec};

/// The reasons why a change cannot be written.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ChangeError {
    #[error(transparent)]
    Record(#[from] EncodeError),
    #[error(transparent)]
    Batch(#[from] BuildError),
}

/// The position and the time of a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Stamp {
    /// The offset of its first record.
    pub base: Offset,
    /// The epoch of the quorum's leader.
    pub epoch: LeaderEpoch,
    pub time: TimestampMs,
}

/// The contents of a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Batch {
    /// Records of one change of the cluster's state, or of a part of a snapshot.
    Records(Vec<Record>),
    /// Records of the quorum itself.
    Control(Vec<ControlRecord>),
}

impl Batch {
    /// Decodes a batch whose checksum is correct.
    pub fn decode(view: &BatchView<'_>) -> Result<Batch, RecordError> {
        let attributes = view.header().attributes;
        if attributes.codec() != Some(Codec::None) {
            return Err(RecordError::Batch);
        }
        let records = view.records(view.payload()).map(|record| {
            let record = record.map_err(|_| RecordError::Batch)?;
            let value = record.value.ok_or(RecordError::Batch)?;
            Ok((record.key, value))
        });
        if attributes.is_control() {
            let decode = |record: Result<(Option<&[u8]>, &[u8]), RecordError>| {
                let (key, value) = record?;
                ControlRecord::decode(key.ok_or(RecordError::Batch)?, value)
            };
            return records
                .map(decode)
                .collect::<Result<_, _>>()
                .map(Batch::Control);
        }
        let decode =
            |record: Result<(Option<&[u8]>, &[u8]), RecordError>| Record::decode(record?.1);
        records
            .map(decode)
            .collect::<Result<_, _>>()
            .map(Batch::Records)
    }

    /// The `metadata.version` that holds from the next batch on, if this one changes it.
    pub fn new_metadata_version(&self) -> Option<i16> {
        let Batch::Records(records) = self else {
            return None;
        };
        records.iter().rev().find_map(|record| match record {
            Record::FeatureLevel(it) if it.name == METADATA_VERSION => Some(it.feature_level),
            _ => None,
        })
    }

    /// Builds a batch with the record versions of this `metadata.version`.
    pub fn encode(&self, stamp: Stamp, metadata_version: i16) -> Result<Vec<u8>, ChangeError> {
        let mut builder = BatchBuilder::new()
            .base_offset(stamp.base)
            .leader_epoch(stamp.epoch);
        match self {
            Batch::Records(records) => {
                for record in records {
                    let value = record.encode(metadata_version)?;
                    builder.push(stamp.time, None, Some(&value), &[]);
                }
            }
            Batch::Control(records) => {
                builder = builder.control();
                for record in records {
                    let (key, value) = record.encode()?;
                    builder.push(stamp.time, Some(&key), Some(&value), &[]);
                }
            }
        }
        Ok(builder.build()?)
    }

    /// The number of records.
    pub fn len(&self) -> usize {
        match self {
            Batch::Records(records) => records.len(),
            Batch::Control(records) => records.len(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// Fuzz entry: no bytes may cause a panic, and decoded records must encode to records that are equal.
pub fn fuzz_metadata_batch(bytes: &[u8]) {
    for view in Batches::new(bytes).flatten() {
        let _ = Batch::decode(&view);
    }
    let Ok(record) = Record::decode(bytes) else {
        return;
    };
    let newest = record
        .encode(i16::MAX)
        .expect("a decoded record can be encoded");
    assert_eq!(Record::decode(&newest), Ok(record));
}
