//! The shares of the memory limit that `shard/memory.rs` hands out, and the rules for a shortage.

/// The budgets that slow clients down must fit into this many eighths of the limit, together with all other memory of the process.
/// The rest is for sockets, the page cache, and growth between two measurements.
pub(crate) const MEMORY_TARGET_EIGHTHS: usize = 6;

/// From this many eighths on, new state of clients is refused. A refusal hurts more than a delay, so it comes later.
pub(crate) const MEMORY_REFUSAL_EIGHTHS: usize = 7;

/// The full sizes of those budgets add up to about this part of the limit.
pub(crate) const ELASTIC_MEMORY_DIVISOR: usize = 2;

/// They never shrink below this, so that clients still make progress.
pub(crate) const BUDGET_PERCENT_MIN: usize = 12;

/// The interval at which the control group's limit is read again, and at which the allocator releases free memory.
pub(crate) const MEMORY_LIMIT_INTERVAL_MS: i64 = 5_000;

/// The part of the limit for responses that wait for their clients. Copied records may use half of it, so readers of remote storage
/// cannot delay other clients.
pub(crate) const RESPONSE_MEMORY_DIVISOR: usize = 8;

/// One read may copy this part of the free memory for copies. Responses shrink as that memory fills, so many readers fit.
pub(crate) const COPY_SHARE_DIVISOR: usize = 8;

/// The part of the limit that the cache of remote storage gets by default.
pub(crate) const REMOTE_CACHE_MEMORY_DIVISOR: usize = 8;

/// The part of the limit for the partition lists of waiting fetches. Further fetches start until twice as much is in use.
pub(crate) const FETCH_MEMORY_DIVISOR: usize = 32;

/// Once requests use this part of a shard's memory, a connection may send only the following bytes beyond the budgets, instead of
/// [`ARRIVAL_FREE_BYTES`](super::ARRIVAL_FREE_BYTES). A heartbeat still fits.
pub(crate) const CROWDED_REQUESTS_DIVISOR: usize = 8;
pub(crate) const CROWDED_FREE_BYTES: usize = 4 << 10;

/// The part of the limit for the unsent bytes in full sockets. The kernel charges them to the control group.
pub(crate) const FULL_SOCKETS_DIVISOR: usize = 8;

/// While its memory is needed, a response may make no progress for this long: many round trips of any network.
pub(crate) const RESPONSE_STALL_MS: i64 = 5_000;

/// It may take this long in all. Clients have given up by then, with the default `request.timeout.ms`.
pub(crate) const RESPONSE_MS_MAX: i64 = 30_000;

/// A smaller response is not worth closing its connection for.
pub(crate) const RESPONSE_FREE_BYTES: usize = 4 << 10;

/// The interval at which a shard with waiting requests checks whether other shards have freed memory.
pub(crate) const RESPONSE_MEMORY_POLL_MS: u64 = 20;

/// A large request that lists partitions or ids counts with this multiple of its size. An item of about 12 bytes is decoded, copied
/// into a call and answered.
pub(crate) const LIST_MEMORY_FACTOR: usize = 16;

/// The requests for which a shard collects results at a time, such as DescribeGroups. Each can hold megabytes.
pub(crate) const GATHERS_MAX: usize = 16;

/// Such a request gives up its turn after this time, so that a hanging disk or broker does not stop the others.
pub(crate) const GATHER_TURN_MS: u64 = 1000;

/// A request about more groups or transactions can copy all their state. These take turns in the whole broker.
pub(crate) const GATHER_BREADTH_MAX: usize = 4;

/// Their turn is longer, because they can take a second without any fault. The next shard looks at this interval whether it has ended.
pub(crate) const BULK_GATHER_TURN_MS: u64 = 5000;
pub(crate) const BULK_GATHER_POLL_MS: u64 = 2;

/// The calls that one request has in flight if it needs one for each id. Each takes about 1 KiB.
pub(crate) const CALLS_PER_STEP: usize = 1024;
