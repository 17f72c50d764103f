//! The bounds of record batches and their checks.

/// Refused records that a produce response names for one shard, about 100 bytes each. Without this limit, a refused
/// record of 7 bytes could cause a much larger response.
pub const RECORD_ERRORS_PER_REQUEST_MAX: usize = 5_000;

/// How much the batches of one request may grow together when they are compressed again with their topic's codec.
/// Without this limit, a request of some hundred KiB could use any amount of memory. Producers send about 1 MiB at once.
pub const RECOMPRESSED_GROWTH_BYTES_MAX: usize = 128 << 20;

/// The decompressed size of all batches of a request that a shard checks on its own core: a few milliseconds with the slowest codec.
pub(crate) const INFLATED_ON_CORE_PER_REQUEST_BYTES_MAX: usize = 1 << 20;

/// How many times its own size a batch may grow on the core. So the work follows the bytes that have arrived, however many
/// requests bring them. Text shrinks to a tenth or so.
pub(crate) const INFLATED_ON_CORE_RATIO_MAX: usize = 32;

/// The decompressed bytes after which a request lets the batches of other clients have the blocking thread. A request of
/// 1 MiB can decompress to 30 GiB. That of an ordinary producer needs one or two turns.
pub(crate) const INFLATED_PER_TURN_BYTES: usize = 4 << 20;

/// The batches of such a turn. Even an empty one needs an encoder if its topic has another codec.
pub(crate) const OPENED_PER_TURN_MAX: usize = 256;

/// The last entries of a segment's offset index whose batches the start compares with the time index. That is 32 KiB of small
/// batches, or as many headers of large ones. All batches of all segments would take hours.
pub(crate) const CHECKED_INDEX_ENTRIES: u64 = 8;
