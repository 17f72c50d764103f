//! The reasons why the objects of a segment, or the records about it, cannot be used.

use std::io;

use thiserror::Error;

use crate::base::Offset;
use crate::limits::{INDEXES_BYTES_MAX, LOAD_BYTES_MAX};
use crate::log::SnapshotError;
use crate::log::files::TextError;
use crate::protocol::DecodeError;
use crate::protocol::records::{BatchFault, InflateError, RecordFault};

pub(crate) type Result<T, E = SegmentError> = std::result::Result<T, E>;

/// Why a segment cannot be packed into objects, or read from them. The caller names the segment or the object.
#[derive(Debug, Error)]
pub enum SegmentError {
    #[error("its metadata record has unreadable fields: {0}")]
    CustomFields(DecodeError),
    #[error("it has {size} bytes instead of {expected}")]
    Size { size: u64, expected: u64 },
    #[error("its checksum does not match its contents")]
    Checksum,
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("its version is not 1")]
    ManifestVersion,
    #[error("the segment is encrypted, which Ringlog cannot read")]
    Encrypted,
    #[error("the field compression is missing")]
    MissingCompression,
    #[error("{field} is missing, or is not a valid size")]
    MissingSize { field: &'static str },
    #[error("the sizes of its chunks do not match the segment")]
    ChunkSizes,
    #[error("its manifest has no valid metadata for this segment")]
    Undescribed,
    #[error("the segment size in its manifest differs from the size in its metadata record")]
    SizeMismatch,
    #[error("its indexes are shorter than its manifest says")]
    ShortIndexes,
    #[error("its indexes and producer snapshot are larger than {INDEXES_BYTES_MAX} bytes")]
    IndexesTooLarge,
    #[error("its producer snapshot cannot be read: {0}")]
    Producers(SnapshotError),
    #[error("its leader epoch checkpoint cannot be read: {0}")]
    Epochs(TextError),
    #[error("its index of aborted transactions is damaged")]
    AbortIndex,
    #[error("its offset index does not match its batches")]
    OffsetIndex,
    #[error("the requested read window is not in the segment")]
    NoWindow,
    #[error(
        "its index or chunk layout requires reading {bytes} bytes at once, but the limit is {LOAD_BYTES_MAX} bytes"
    )]
    WindowTooLarge { bytes: u64 },
    #[error("a chunk cannot be decompressed: {0}")]
    Decompress(io::Error),
    #[error("it is shorter than its manifest says")]
    ShortObject,
    #[error("the batch after offset {after} is damaged: {why}")]
    DamagedBatch { after: Offset, why: BatchFault },
    #[error("the batch after offset {after} is out of order")]
    MisplacedBatch { after: Offset },
    #[error(transparent)]
    FirstBatch(BatchFault),
    #[error(transparent)]
    Read(io::Error),
    #[error(transparent)]
    Compress(io::Error),
    #[error("the file is shorter than the segment")]
    ShortFile,
    /// A `.txnindex` file has no checksum, and a copy would make its damage permanent.
    #[error(
        "its .txnindex file lacks the transaction that was aborted at offset {marker}. Stop the broker, remove this partition's \
         .txnindex and .snapshot files, and start the broker to rebuild them"
    )]
    MissingAbort { marker: Offset },
}

/// Why a record of `__remote_log_metadata` cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum EventError {
    #[error(transparent)]
    Malformed(#[from] DecodeError),
    #[error("its offsets, size or state are invalid")]
    ImpossibleSegment,
    #[error("its state is unknown")]
    UnknownState,
    #[error("type {kind} in version {version} is unknown")]
    UnknownType { kind: u32, version: u32 },
}

/// A damaged batch of `__remote_log_metadata`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum PageError {
    #[error("the batch at offset {0} is damaged: {1}")]
    Checksum(Offset, BatchFault),
    #[error("the batch at offset {0} is damaged: {1}")]
    Inflate(Offset, InflateError),
    #[error("the batch at offset {0} is damaged: {1}")]
    Record(Offset, RecordFault),
}
