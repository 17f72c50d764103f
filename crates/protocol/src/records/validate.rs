//! Validates produced batches. The order of checks, the error codes and the messages are Kafka's
//! (`ProduceRequest.validateRecords`, `UnifiedLog.analyzeAndValidateRecords`, `LogValidator`).
//!
//! Like Kafka, this decompresses every batch. A topic may switch that off for batches with a plausible header, unless
//! one of its features needs the records.

use super::{BatchHeader, BatchView, Codec, HEADER_BYTES, LOG_OVERHEAD, MAGIC, TimestampType};
use crate::ErrorCode;
use crate::base::{LeaderEpoch, Offset, PartitionIndex, TimestampMs};

mod walk;

/// The origin of an append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Origin {
    /// A producer.
    Client {
        /// The version of its Produce request.
        produce_version: i16,
    },
    /// A coordinator of this broker, which may write control records.
    Coordinator,
}

/// The topic's `compression.type`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum TopicCompression {
    /// The producer's codec.
    #[default]
    Producer,
    /// This codec; `uncompressed` is [`Codec::None`].
    Always(Codec),
}

/// The rules of a topic and the circumstances of an append.
#[derive(Clone, Debug)]
pub struct ValidateOptions<'a> {
    /// The topic's name, for messages.
    pub topic: &'a str,
    /// The partition, for messages.
    pub partition: PartitionIndex,
    /// The origin of the append.
    pub origin: Origin,
    /// The wall clock.
    pub now: TimestampMs,
    /// `max.message.bytes`: the largest batch.
    pub max_message_bytes: usize,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`: how far behind the clock a record may be.
    pub before_max_ms: i64,
    /// `message.timestamp.after.max.ms`: how far ahead of the clock a record may be.
    pub after_max_ms: i64,
    /// True if `cleanup.policy` includes compaction, which needs keys.
    pub compacted: bool,
    /// `compression.type`.
    pub compression: TopicCompression,
    /// `ringlog.validate.compressed`: true if compressed batches are opened even if their header is plausible.
    pub validate_compressed: bool,
    /// The largest decompressed size of a batch.
    pub inflated_bytes_max: usize,
    /// `max.decompressed.message.bytes`: the largest record in a compressed batch that is opened.
    pub inflated_record_bytes_max: usize,
}

/// A batch that may be appended, and the necessary changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ValidBatch {
    /// The header from the producer.
    pub header: BatchHeader,
    /// The timestamp fields to replace.
    pub restamp: Option<Restamp>,
    /// The codec of the topic, if it differs from the producer's: see [`recompress`](super::recompress). Check the
    /// result against `max.message.bytes` again.
    pub recompress_to: Option<Codec>,
}

/// New values of timestamp fields. The checksum covers these fields.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Restamp {
    /// The clock that sets the records' timestamps.
    pub timestamp_type: TimestampType,
    /// The batch's maximum timestamp.
    pub max_timestamp: TimestampMs,
}

/// The reason why a batch is refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BatchError {
    /// The code for the partition.
    pub code: ErrorCode,
    /// The error message.
    pub message: String,
    /// The refused records, at most [`RECORD_ERRORS_MAX`](crate::limits::RECORD_ERRORS_MAX). Empty if the whole
    /// batch is invalid.
    pub record_errors: Vec<RecordError>,
    /// True if the batch passed the checks of the request, so that the log refused it.
    pub reached_log: bool,
}

/// The reason why one record is refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordError {
    /// The record's place in its batch.
    pub batch_index: i32,
    /// The error message.
    pub message: String,
}

impl BatchError {
    #[cold]
    fn new(code: ErrorCode, message: impl Into<String>) -> BatchError {
        BatchError {
            code,
            message: message.into(),
            record_errors: Vec::new(),
            reached_log: true,
        }
    }

    /// The message for the response. Like Kafka, this returns it only for errors of single records, and if the bytes
    /// are not a batch. Only the validation of schemas times out, which Kafka does not have.
    pub fn wire_message(&self) -> Option<&str> {
        let no_batch = !self.reached_log && self.code == ErrorCode::CorruptMessage;
        (no_batch || self.code == ErrorCode::RequestTimedOut || !self.record_errors.is_empty())
            .then_some(&*self.message)
    }

    /// True if Kafka returns the log start offset with this error. It does so for errors of the log, with a few
    /// exceptions.
    pub fn tells_log_start(&self) -> bool {
        self.reached_log
            && !matches!(
                self.code,
                ErrorCode::MessageTooLarge | ErrorCode::CorruptMessage
            )
    }
}

impl ValidBatch {
    /// The size of the batch, without the bytes after it in the request.
    pub fn size_bytes(&self) -> usize {
        self.header.size_bytes()
    }

    /// The largest timestamp, as in the log.
    pub fn max_timestamp(&self) -> TimestampMs {
        self.restamp
            .map_or(self.header.max_timestamp, |restamp| restamp.max_timestamp)
    }

    /// The append time for a produce response, only with [`TimestampType::LogAppendTime`].
    pub fn log_append_time(&self) -> Option<TimestampMs> {
        self.restamp
            .filter(|restamp| restamp.timestamp_type == TimestampType::LogAppendTime)
            .map(|restamp| restamp.max_timestamp)
    }

    /// Updates the batch's timestamp to the time of the append, if the topic uses the broker's clock. The check may
    /// have taken long.
    pub fn appended_at(&mut self, now: TimestampMs) {
        if let Some(restamp) = &mut self.restamp
            && restamp.timestamp_type == TimestampType::LogAppendTime
        {
            restamp.max_timestamp = now;
        }
    }

    /// The header of the stored batch. The `payload` after it does not change. It is read only if a field changes that
    /// the checksum covers.
    #[inline]
    pub fn stamped_header(
        &self,
        payload: &[u8],
        base_offset: Offset,
        leader_epoch: LeaderEpoch,
    ) -> BatchHeader {
        let mut header = self.header;
        header.base_offset = base_offset;
        header.leader_epoch = leader_epoch;
        if let Some(restamp) = self.restamp {
            header.max_timestamp = restamp.max_timestamp;
            header.attributes = header
                .attributes
                .with_timestamp_type(restamp.timestamp_type);
            header.crc = header.checksum(payload);
        }
        header
    }

    /// Replaces the header in a copy of the batch. Bytes after the batch stay unchanged.
    pub fn stamp(&self, batch: &mut [u8], base_offset: Offset, leader_epoch: LeaderEpoch) {
        let size = self.size_bytes().min(batch.len());
        let Some((head, payload)) = batch
            .get_mut(..size)
            .and_then(<[u8]>::split_first_chunk_mut::<HEADER_BYTES>)
        else {
            return;
        };
        *head = self
            .stamped_header(payload, base_offset, leader_epoch)
            .encode();
    }
}

/// Validates `bytes`, which must contain one batch for a partition.
///
/// # Errors
/// The error code for the partition, and the refused records.
#[inline]
pub fn validate(bytes: &[u8], options: &ValidateOptions<'_>) -> Result<ValidBatch, BatchError> {
    validate_inflated(bytes, None, options)
}

/// Like [`validate()`]. The caller may have the batch's records from [`inflate_as_java`](super::inflate_as_java) already.
///
/// # Errors
/// The error code for the partition, and the refused records.
pub fn validate_inflated(
    bytes: &[u8],
    inflated: Option<&[u8]>,
    options: &ValidateOptions<'_>,
) -> Result<ValidBatch, BatchError> {
    let batch = the_only_batch(bytes, options).map_err(|error| BatchError {
        reached_log: false,
        ..error
    })?;
    check_framing(&batch, options)?;
    check_checksum(&batch, options)?;
    check_contents(&batch, inflated, options)
}

/// Like [`validate()`], for a caller that verifies the checksum while it copies the batch. `None` if the batch is invalid. Only
/// `validate` knows the error then, because a wrong checksum takes precedence over most others.
#[doc(hidden)]
pub fn validate_except_checksum(bytes: &[u8], options: &ValidateOptions<'_>) -> Option<ValidBatch> {
    let batch = the_only_batch(bytes, options).ok()?;
    check_framing(&batch, options).ok()?;
    check_contents(&batch, None, options).ok()
}

// Both ways to validate use the next steps. As calls, they would copy the header and the results for each batch.
#[inline(always)]
fn check_contents(
    batch: &BatchView<'_>,
    inflated: Option<&[u8]>,
    options: &ValidateOptions<'_>,
) -> Result<ValidBatch, BatchError> {
    check_header(batch.header(), options)?;
    let codec = known_codec(batch.header())?;
    let recompress_to = target_codec(batch.header(), codec, options);

    let must_open = codec == Codec::None
        || recompress_to.is_some()
        || options.compacted
        || options.validate_compressed
        || !batch.header().is_plausible();
    let max_timestamp = if must_open {
        walk::check_records(batch, codec, inflated, options)?
    } else {
        walk::check_header_timestamps(batch.header(), options)?;
        batch.header().max_timestamp
    };
    Ok(ValidBatch {
        header: *batch.header(),
        restamp: restamp(batch.header(), max_timestamp, options),
        recompress_to,
    })
}

#[inline(always)]
fn the_only_batch<'a>(
    bytes: &'a [u8],
    options: &ValidateOptions<'_>,
) -> Result<BatchView<'a>, BatchError> {
    let version = match options.origin {
        Origin::Client { produce_version } => produce_version,
        Origin::Coordinator => i16::MAX,
    };
    let refuse = |code, what: &str| {
        let message = format!("Produce requests with version {version} {what}");
        Err(BatchError::new(code, message))
    };
    let Some(size) = framed_size(bytes)? else {
        return refuse(
            ErrorCode::InvalidRecord,
            "must have at least one record batch per partition",
        );
    };
    if bytes.get(16) != Some(&MAGIC.to_be_bytes()[0]) {
        return refuse(
            ErrorCode::InvalidRecord,
            "are only allowed to contain record batches with magic version 2",
        );
    }
    let batch = BatchView::first(bytes)
        .map_err(|fault| BatchError::new(ErrorCode::CorruptMessage, fault.to_string()))?;
    if version < 7 && batch.header().attributes.codec() == Some(Codec::Zstd) {
        return refuse(
            ErrorCode::UnsupportedCompressionType,
            "are not allowed to use ZStandard compression",
        );
    }
    if framed_size(bytes.get(size..).unwrap_or_default())?.is_some() {
        return refuse(
            ErrorCode::InvalidRecord,
            "are only allowed to contain exactly one record batch per partition",
        );
    }
    Ok(batch)
}

/// The size of the first batch, if it is complete. As in Kafka, an incomplete batch at the end does not count.
#[inline(always)]
fn framed_size(bytes: &[u8]) -> Result<Option<usize>, BatchError> {
    /// The smallest record of the oldest format. Kafka checks against this size first.
    const RECORD_OVERHEAD_V0: i32 = 14;

    let length = bytes.get(8..).and_then(<[u8]>::first_chunk);
    let Some(length) = length.map(|length| i32::from_be_bytes(*length)) else {
        return Ok(None);
    };
    if length < RECORD_OVERHEAD_V0 {
        let message = format!(
            "Record size {length} is less than the minimum record overhead ({RECORD_OVERHEAD_V0})"
        );
        return Err(BatchError::new(ErrorCode::CorruptMessage, message));
    }
    let Some(&magic) = bytes.get(16) else {
        return Ok(None);
    };
    if magic > 2 {
        let message = format!("Invalid magic found in record: {}", magic as i8);
        return Err(BatchError::new(ErrorCode::CorruptMessage, message));
    }
    let size = LOG_OVERHEAD + usize::try_from(length).unwrap_or(0);
    Ok((bytes.len() >= size).then_some(size))
}

/// The first checks of `analyzeAndValidateRecords`: base offset and size.
#[inline(always)]
fn check_framing(batch: &BatchView<'_>, options: &ValidateOptions<'_>) -> Result<(), BatchError> {
    let header = batch.header();
    let name = Name(options);
    if is_client(options) && header.base_offset != Offset::ZERO {
        let message = format!(
            "The baseOffset of the record batch in the append to {name} should be 0, but it is {}",
            header.base_offset
        );
        return Err(BatchError::new(ErrorCode::InvalidRecord, message));
    }
    let size = batch.bytes().len();
    if size > options.max_message_bytes {
        let message = format!(
            "The record batch size in the append to {name} is {size} bytes which exceeds the maximum \
             configured value of {}.",
            options.max_message_bytes
        );
        return Err(BatchError::new(ErrorCode::MessageTooLarge, message));
    }
    Ok(())
}

fn check_checksum(batch: &BatchView<'_>, options: &ValidateOptions<'_>) -> Result<(), BatchError> {
    if batch.verify_checksum().is_err() {
        let message = format!(
            "Record is corrupt (stored crc = {}) in topic partition {}.",
            batch.header().crc,
            Name(options)
        );
        return Err(BatchError::new(ErrorCode::CorruptMessage, message));
    }
    Ok(())
}

/// The checks of `LogValidator.validateBatch`, which apply only to producers.
#[inline(always)]
fn check_header(header: &BatchHeader, options: &ValidateOptions<'_>) -> Result<(), BatchError> {
    if !is_client(options) {
        return Ok(());
    }
    let invalid = |what: String| {
        let message = format!("{what} in topic partition {}", Name(options));
        Err(BatchError::new(ErrorCode::InvalidRecord, message))
    };
    let range = || format!("[{}, {}]", header.base_offset, header.last_offset());
    let spanned = i64::from(header.last_offset_delta) + 1;
    if spanned <= 0 {
        return invalid(format!("Batch has an invalid offset range: {}", range()));
    }
    let count = header.record_count;
    if count <= 0 {
        return invalid(format!("Invalid reported count for record batch: {count}"));
    }
    if spanned != i64::from(count) {
        return invalid(format!(
            "Inconsistent batch offset range {} and count of records {count}",
            range()
        ));
    }
    if header.attributes.is_control() {
        return invalid("Clients are not allowed to write control records".into());
    }
    if header.has_producer_id() && header.base_sequence < 0 {
        return invalid(format!(
            "Invalid sequence number {} in record batch with producerId {}",
            header.base_sequence, header.producer_id
        ));
    }
    Ok(())
}

/// Kafka returns UNKNOWN_SERVER_ERROR for an unknown codec. This code names the problem.
fn known_codec(header: &BatchHeader) -> Result<Codec, BatchError> {
    header.attributes.codec().ok_or_else(|| {
        let id = header.attributes.0 & 7;
        let message = format!("Unknown compression type id: {id}");
        BatchError::new(ErrorCode::UnsupportedCompressionType, message)
    })
}

fn target_codec(
    header: &BatchHeader,
    source: Codec,
    options: &ValidateOptions<'_>,
) -> Option<Codec> {
    match options.compression {
        TopicCompression::Producer => None,
        // Control records are never compressed by the broker.
        TopicCompression::Always(_) if source == Codec::None && header.attributes.is_control() => {
            None
        }
        TopicCompression::Always(codec) => (codec != source).then_some(codec),
    }
}

fn restamp(
    header: &BatchHeader,
    max_timestamp: TimestampMs,
    options: &ValidateOptions<'_>,
) -> Option<Restamp> {
    let wanted = Restamp {
        timestamp_type: options.timestamp_type,
        max_timestamp: match options.timestamp_type {
            TimestampType::CreateTime => max_timestamp,
            TimestampType::LogAppendTime => options.now,
        },
    };
    let sent = Restamp {
        timestamp_type: header.attributes.timestamp_type(),
        max_timestamp: header.max_timestamp,
    };
    (wanted != sent).then_some(wanted)
}

fn is_client(options: &ValidateOptions<'_>) -> bool {
    matches!(options.origin, Origin::Client { .. })
}

/// The name of the partition in messages.
struct Name<'a>(&'a ValidateOptions<'a>);

impl std::fmt::Display for Name<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.0.topic, self.0.partition)
    }
}

#[cfg(test)]
mod tests;
