//! The facts about a validated batch that the log needs.

use crate::base::{ProducerEpoch, ProducerId, TimestampMs};
use crate::protocol::records::{
    BatchHeader, BatchView, NO_SEQUENCE, ValidBatch, decrement_sequence, increment_sequence,
};

/// The fields of a valid batch's header that the log uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchInfo {
    /// The size on disk, including the header.
    pub size_bytes: u32,
    /// The last record's offset, relative to the first. Never negative.
    pub last_offset_delta: i32,
    pub record_count: i32,
    /// The first record's timestamp.
    pub base_timestamp: TimestampMs,
    /// The largest timestamp, as far as it is known.
    pub max_timestamp: TimestampMs,
    /// The idempotent producer, or [`ProducerId::NONE`].
    pub producer_id: ProducerId,
    /// The producer's epoch.
    pub producer_epoch: ProducerEpoch,
    /// The first record's sequence number.
    pub base_sequence: i32,
    /// True if the batch is part of a transaction.
    pub transactional: bool,
    /// True for control records, such as transaction markers.
    pub control: bool,
}

impl BatchInfo {
    /// True if the producer is idempotent.
    pub fn has_producer(&self) -> bool {
        self.producer_id > ProducerId::NONE
    }

    /// The last record's sequence number; sequences wrap from `i32::MAX` to 0.
    pub fn last_sequence(&self) -> i32 {
        if self.base_sequence < 0 {
            return NO_SEQUENCE;
        }
        increment_sequence(self.base_sequence, self.last_offset_delta)
    }
}

impl From<&BatchHeader> for BatchInfo {
    /// From a stored batch. A size that is too large for a segment becomes `u32::MAX`, which every check refuses.
    fn from(header: &BatchHeader) -> Self {
        BatchInfo {
            size_bytes: u32::try_from(header.size_bytes()).unwrap_or(u32::MAX),
            last_offset_delta: header.last_offset_delta,
            record_count: header.record_count,
            base_timestamp: header.base_timestamp,
            max_timestamp: header.latest_timestamp(),
            producer_id: header.producer_id,
            producer_epoch: header.producer_epoch,
            base_sequence: header.base_sequence,
            transactional: header.attributes.is_transactional(),
            control: header.attributes.is_control(),
        }
    }
}

impl From<&BatchView<'_>> for BatchInfo {
    /// From a stored batch. It is decompressed if its header is implausible, so this is not for a shard's core.
    fn from(batch: &BatchView<'_>) -> Self {
        let mut info = BatchInfo::from(batch.header());
        if !batch.header().is_plausible() {
            (info.max_timestamp, _) = batch.latest_timestamp();
        }
        info
    }
}

impl From<&ValidBatch> for BatchInfo {
    /// From a produced batch, with the timestamps that will be stored.
    fn from(batch: &ValidBatch) -> Self {
        BatchInfo {
            max_timestamp: batch.max_timestamp(),
            ..BatchInfo::from(&batch.header)
        }
    }
}

/// Sequence numbers wrap from `i32::MAX` to 0, so the shorter distance decides the order.
pub(crate) fn is_later_sequence(sequence: i32, other: i32) -> bool {
    sequence >= 0 && other >= 0 && (1..=i32::MAX / 2).contains(&decrement_sequence(sequence, other))
}
