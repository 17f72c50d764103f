//! Record batches, format v2. Producers send them, the log stores them and consumers read them, all in the same format.
//!
//! A produced batch is checked once ([`validate()`]: the checksum and the records) and stored as received. Only the
//! base offset, the leader epoch and a wrong maximum timestamp are overwritten; see [`ValidBatch::stamped_header`].

use crate::base::{LeaderEpoch, Offset, PartitionIndex, TimestampMs};

mod build;
mod compression;
mod control;
mod fault;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod header;
mod record;
#[doc(hidden)]
pub mod search;
mod stored;
mod validate;
mod varint;
mod view;

pub use build::{BatchBuilder, emptied, recompress};
#[doc(hidden)]
pub use compression::inflate_as_java;
pub use compression::{Codec, deflate, inflate};
pub use control::EndTxnMarker;
pub use fault::{BatchFault, BuildError, InflateError, RecordFault};
#[doc(hidden)]
pub use header::CRC_COVERS_FROM;
pub use header::{
    Attributes, BatchHeader, HEADER_BYTES, LOG_OVERHEAD, MAGIC, NO_SEQUENCE, NO_TIMESTAMP,
    TimestampType, decrement_sequence, increment_sequence,
};
pub use record::{Header, Headers, Record, RecordIter};
#[doc(hidden)]
pub use stored::allow_stored_bytes;
pub use validate::{
    BatchError, Origin, RecordError, Restamp, TopicCompression, ValidBatch, ValidateOptions,
    validate,
};
#[doc(hidden)]
pub use validate::{validate_except_checksum, validate_inflated};
pub use view::{BatchView, Batches};

/// For fuzz entries: the same batches with correct checksums, which a fuzzer would not guess.
#[doc(hidden)]
#[inline]
pub fn with_checksums(bytes: &[u8]) -> Vec<u8> {
    let mut repaired = Vec::with_capacity(bytes.len());
    for batch in Batches::new(bytes).map_while(Result::ok) {
        let (head, covered) = batch.bytes().split_at(21);
        let checksum = crate::crc::crc32c(covered).to_be_bytes();
        repaired.extend([&head[..17], &checksum, covered].concat());
    }
    repaired.extend(&bytes[repaired.len()..]);
    repaired
}

/// Fuzz entry: no input may cause a panic, and all readers must agree on a valid batch.
pub fn fuzz_record_batch(bytes: &[u8]) {
    const INFLATED_BYTES_MAX: usize = 1 << 20;
    let options = ValidateOptions {
        topic: "fuzz",
        partition: PartitionIndex(0),
        origin: Origin::Client {
            produce_version: 12,
        },
        now: TimestampMs(0),
        max_message_bytes: bytes.len(),
        timestamp_type: TimestampType::CreateTime,
        before_max_ms: i64::MAX,
        after_max_ms: i64::MAX,
        compacted: false,
        compression: TopicCompression::Producer,
        validate_compressed: true,
        inflated_bytes_max: INFLATED_BYTES_MAX,
        inflated_record_bytes_max: INFLATED_BYTES_MAX / 2,
    };
    let judged = validate(bytes, &options);
    for view in Batches::new(bytes).flatten() {
        assert_eq!(
            BatchHeader::parse(&view.header().encode()),
            Ok(*view.header())
        );
        let Ok(inflated) = view.inflate(INFLATED_BYTES_MAX) else {
            continue;
        };
        for record in view.records(&inflated).flatten() {
            assert_eq!(record.headers.iter().count(), record.headers.len());
            let _ = EndTxnMarker::parse(&record);
        }
    }
    let Ok(valid) = judged else { return };
    let mut stamped = bytes.to_vec();
    valid.stamp(&mut stamped, Offset(7), LeaderEpoch(3));
    let view = BatchView::first(&stamped).expect("a valid batch stays one");
    assert_eq!(view.header().base_offset, Offset(7));
    assert_eq!(view.header().leader_epoch, LeaderEpoch(3));
    assert_eq!(view.verify_checksum(), Ok(()));
    let inflated = view.inflate(INFLATED_BYTES_MAX.max(bytes.len()));
    let inflated = inflated.expect("it was opened before");
    assert_eq!(
        view.records(&inflated).filter(Result::is_ok).count(),
        valid.header.record_count as usize
    );
}

#[cfg(test)]
mod tests;
