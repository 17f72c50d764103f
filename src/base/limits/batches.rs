//! The bounds of record batches and their checks.

/// Refused records of one batch that a produce response names. The response leaves out the others.
pub const RECORD_ERRORS_MAX: usize = 500;

/// Refused records that a produce response names for one shard, about 100 bytes each. Without this limit, a refused
/// record of 7 bytes could cause a much larger response.
pub const RECORD_ERRORS_PER_REQUEST_MAX: usize = 5_000;

/// The largest decompressed size of a batch. It is well above the buffer of producers, and small enough for a zip bomb
/// to do no harm.
pub const INFLATED_BATCH_BYTES_MAX: usize = 128 << 20;

/// How much the batches of one request may grow together when they are compressed again with their topic's codec.
/// Without this limit, a request of some hundred KiB could use any amount of memory. Producers send about 1 MiB at once.
pub const RECOMPRESSED_GROWTH_BYTES_MAX: usize = 128 << 20;

/// The largest batch that is read from a log into memory. No request can bring in a larger one.
pub const LOG_BATCH_BYTES_MAX: usize = 256 << 20;
