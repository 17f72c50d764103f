//! The bounds of this crate, and those of the crates that it uses. Each has its reason, and relations between them are checked at compile time.

pub use ringlog_base::limits::*;

/// Bytes of a string on the wire: Kafka's own limit, which the old 16-bit lengths set.
pub const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// Memory for the arrays of one decoded message. Record bytes are not copied and do not count.
pub const DECODED_BYTES_MAX: usize = 32 << 20;

/// The same for a client's request, since its size determines the work on the core. A metadata request for 100,000
/// topics needs 3 MiB, and a fetch of as many partitions 6 MiB. It is the default of `ringlog.request.decoded.max.bytes`, with
/// which the other bounds on the content of one request grow.
pub const REQUEST_DECODED_BYTES_MAX: usize = 8 << 20;

/// Refused records of one batch that a produce response names. The response leaves out the others.
pub const RECORD_ERRORS_MAX: usize = 500;

/// The default of `ringlog.batch.decompressed.max.bytes`, the largest decompressed size of a new batch. It is well above the
/// buffer of producers, and small enough for a zip bomb to do no harm.
pub const INFLATED_BATCH_BYTES_MAX: usize = 128 << 20;

/// The memory of the zstd decoder that a thread keeps for the next batch. It covers windows of 8 MiB, the most that zstd's
/// usual levels need. A frame may ask for 128 MiB.
pub(crate) const KEPT_DECODER_BYTES_MAX: usize = 10 << 20;
