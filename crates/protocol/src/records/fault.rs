//! Errors of decoding and checking record batches.

use thiserror::Error;

/// The reasons why bytes are not a record batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum BatchFault {
    /// The bytes end inside the batch.
    #[error("the batch has only {have} of {need} bytes")]
    Truncated {
        /// The size of the batch or its header.
        need: u64,
        /// The available bytes.
        have: u64,
    },
    /// The length field is too small for a header, or very large in a damaged batch.
    #[error("a batch length of {0} {why}", why = length_fault(*.0))]
    Length(i32),
    /// A format other than v2.
    #[error("unsupported batch format (magic {0})")]
    Magic(i8),
    /// The checksum does not match the bytes.
    #[error("stored checksum {stored:#010x}, computed {computed:#010x}")]
    Checksum {
        /// The checksum in the header.
        stored: u32,
        /// The checksum of the bytes.
        computed: u32,
    },
}

fn length_fault(length: i32) -> &'static str {
    match length < super::HEADER_BYTES as i32 {
        true => "is smaller than a batch header",
        false => "does not match the checksum",
    }
}

/// The reasons why a batch's records do not match its header.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum RecordFault {
    /// The bytes end inside a record.
    #[error("incorrect declared batch size, premature end of the records")]
    Truncated,
    /// Bytes remain after the announced number of records.
    #[error("incorrect declared batch size, bytes remain after the last record")]
    Remaining,
    /// A negative number of records.
    #[error("found invalid record count {0}")]
    Count(i32),
    /// A record's fields do not match its size.
    #[error("invalid record size")]
    Size,
    /// A varint is too long for its type.
    #[error("a variable-length integer is too long")]
    Varint,
    /// A record header count that is negative or beyond the record's bytes.
    #[error("found invalid number of record headers {0}")]
    HeaderCount(i32),
    /// A record header without a key.
    #[error("invalid negative header key size {0}")]
    HeaderKey(i32),
    /// The records cannot be decompressed.
    #[error(transparent)]
    Inflate(#[from] InflateError),
}

/// The reasons why decompression fails.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum InflateError {
    /// The data is damaged.
    #[error("cannot decompress the records")]
    Corrupt,
    /// The decompressed data exceeds the caller's limit.
    #[error("the records decompress to more than {max_bytes} bytes")]
    TooLarge { max_bytes: usize },
    /// The attributes name a codec that does not exist.
    #[error("unknown compression codec")]
    UnknownCodec,
}

/// The reasons why a batch cannot be built.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum BuildError {
    /// The batch has too many bytes or records for its 32-bit fields.
    #[error("a batch cannot hold this many bytes or records")]
    TooLarge,
    /// The compression failed.
    #[error("cannot compress the records")]
    Compress,
    /// The records to be recompressed cannot be read.
    #[error(transparent)]
    Inflate(#[from] InflateError),
}
