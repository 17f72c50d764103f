//! The bounds of adaptive placement, and of requests for many shards. Utilization is in thousandths of what one shard can do.

const IS_SIMULATED: bool = cfg!(feature = "sim");

/// The window in which an active shard checks whether it is saturated, while other shards are inactive.
pub(crate) const SATURATION_WINDOW_MS: u64 = if IS_SIMULATED { 500 } else { 25 };

/// The active set grows after this many saturated windows in a row. One window can be a checkpoint, or a pause of the host.
pub(crate) const SATURATED_WINDOWS_MIN: u32 = 4;

/// From this utilization on, work queues.
pub(crate) const SATURATED_UTILIZATION: u64 = 900;

/// The active set shrinks only if no shard would exceed this. The real figure is lower afterwards, because hops are saved.
pub(crate) const GATHERED_UTILIZATION_MAX: u64 = 700;

/// Journal writes at this rate count as full utilization. A journal has one write in flight, so it can be the limit before the CPU is.
pub(crate) const SHARD_JOURNAL_BYTES_PER_SECOND: u64 = 64 << 20;

/// So do appends at this rate. The shard's tail buffers then hold an eighth of a second, and slower consumers read from the disk.
pub(crate) const SHARD_APPEND_BYTES_PER_SECOND: u64 = 256 << 20;

/// Each step of growth costs a checkpoint, so there are few of them.
pub(crate) const ACTIVE_SET_GROWTH_FACTOR: u16 = 4;

/// The seconds of light load before the active set shrinks. The wait doubles up to the maximum if the set has to grow again soon.
pub(crate) const SHRINK_WAIT_SECONDS_MIN: u32 = 10;
pub(crate) const SHRINK_WAIT_SECONDS_MAX: u32 = 320;

/// A broker with less load, about 60 small batches a second, gains nothing by gathering. It stays spread, and so is ready for a burst.
pub(crate) const GATHERED_BROKER_LOAD_MIN: u64 = 256 << 10;

/// A partition leaves its home shard after appends in this many seconds in a row. Sporadic ones would move back and forth.
pub(crate) const GATHERED_BUSY_SECONDS_MIN: u32 = if IS_SIMULATED { 1 } else { 5 };

/// The busy partitions that gather on one shard. Each must sync its segment before the load can spread again.
pub(crate) const GATHERED_PARTITIONS_MAX: usize = 512;

/// The pause before a partition that could not follow the active set tries again. It doubles with each failure.
pub(crate) const PLACEMENT_RETRY_MS: i64 = 250;
pub(crate) const PLACEMENT_RETRY_DOUBLINGS_MAX: u8 = 7;

/// After a busy follower has arrived on a shard, the fetch in flight gets this long before a new connection replaces it.
pub(crate) const FOLLOWER_HURRY_MS: u64 = 20;

/// A connection checks its place after each of this many requests that produce, fetch or commit. So short-lived ones never move.
pub(crate) const CONNECTION_CHECK_REQUESTS: u32 = if IS_SIMULATED { 4 } else { 32 };

/// After this long without traffic, a connection is no longer busy.
pub(crate) const CONNECTION_QUIET_MS: i64 = 2_000;

/// The calls of a request with this many owners share their wake-ups. That costs an allocation and a shared counter.
pub(crate) const WIDE_REQUEST_OWNERS_MIN: usize = 4;

/// If disk operations take this long, a shard collects pipelined appends at their completions instead of being woken for each one.
pub(crate) const MESH_POLL_LATENCY_US_MIN: u64 = 2_000;

/// The longest time that these appends wait for a completion. Writes on a saturated disk take up to about half as long.
pub(crate) const MESH_POLL_US_MAX: u64 = 40_000;

/// The interval of the warning that partitions cannot move. The cause can end and return without a restart.
pub(crate) const STUCK_MOVES_WARNING_MS: i64 = 600_000;
