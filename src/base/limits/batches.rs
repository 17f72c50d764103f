//! The bounds of record batches and their checks.

/// Refused records of one batch that a produce response names. The response leaves out the others.
pub const RECORD_ERRORS_MAX: usize = 500;

/// Refused records that a produce response names for one shard, about 100 bytes each. Without this limit, a refused
/// record of 7 bytes could cause a much larger response.
pub const RECORD_ERRORS_PER_REQUEST_MAX: usize = 5_000;

/// The default of `ringlog.batch.decompressed.max.bytes`, the largest decompressed size of a new batch. It is well above the
/// buffer of producers, and small enough for a zip bomb to do no harm.
pub const INFLATED_BATCH_BYTES_MAX: usize = 128 << 20;

/// The highest value of that setting. The commands read batches up to it.
pub(crate) const STORED_INFLATED_BYTES_MAX: usize = 1 << 30;

/// How much the batches of one request may grow together when they are compressed again with their topic's codec.
/// Without this limit, a request of some hundred KiB could use any amount of memory. Producers send about 1 MiB at once.
pub const RECOMPRESSED_GROWTH_BYTES_MAX: usize = 128 << 20;

/// The largest batch that is read from a log into memory. `max.message.bytes` has no effect beyond it.
pub const LOG_BATCH_BYTES_MAX: usize = 256 << 20;

/// The largest decompressed size of a batch that a shard checks on its own core. A batch of Java's default size fits, and
/// needs less time than the way to a blocking thread and back.
pub(crate) const INFLATED_ON_CORE_BYTES_MAX: usize = 256 << 10;

/// The same for all batches of a request: a few milliseconds with the slowest codec.
pub(crate) const INFLATED_ON_CORE_PER_REQUEST_BYTES_MAX: usize = 1 << 20;

/// How many times its own size a batch may grow on the core. So the work follows the bytes that have arrived, however many
/// requests bring them. Text shrinks to a tenth or so.
pub(crate) const INFLATED_ON_CORE_RATIO_MAX: usize = 32;

/// The decompressed bytes after which a request lets the batches of other clients have the blocking thread. A request of
/// 1 MiB can decompress to 30 GiB. That of an ordinary producer needs one or two turns.
pub(crate) const INFLATED_PER_TURN_BYTES: usize = 4 << 20;

/// The batches of such a turn. Even an empty one needs an encoder if its topic has another codec.
pub(crate) const OPENED_PER_TURN_MAX: usize = 256;

/// The memory of the zstd decoder that a thread keeps for the next batch. It covers windows of 8 MiB, the most that zstd's
/// usual levels need. A frame may ask for 128 MiB.
pub(crate) const KEPT_DECODER_BYTES_MAX: usize = 10 << 20;

/// The bytes that are read and decompressed in one step, before retention deletes a segment with unchecked batches. A step
/// delays other work of the same thread, such as a compaction.
pub(crate) const DATING_STEP_BYTES: usize = 4 << 20;

/// The last entries of a segment's offset index whose batches the start compares with the time index. That is 32 KiB of small
/// batches, or as many headers of large ones. All batches of all segments would take hours.
pub(crate) const CHECKED_INDEX_ENTRIES: u64 = 8;
