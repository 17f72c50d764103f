//! The bounds of tiered storage on a shard. The crates `tier` and `store` have those of objects and of requests.

/// The least memory that an entry of the cache counts for. It bounds their number.
pub(crate) const REMOTE_WINDOW_BYTES_MIN: usize = 64 << 10;
pub(crate) const REMOTE_LAYOUT_BYTES_MIN: usize = 4 << 10;

/// The loads of a shard that wait for memory or for the store. Further reads get KAFKA_STORAGE_ERROR, and their clients try again.
pub(crate) const REMOTE_LOADS_MAX: usize = 4096;

/// A reader gets this many times the bytes ahead that it has read in a row. So a look at a few records loads only one window.
pub(crate) const REMOTE_AHEAD_FACTOR: u64 = 4;

/// The most bytes ahead of one reader: 640 MB/s if the store takes 100 ms.
pub(crate) const REMOTE_AHEAD_BYTES_MAX: u64 = 64 << 20;

/// The most windows and segments ahead of one reader. Each of its reads looks at them.
pub(crate) const REMOTE_AHEAD_STEPS_MAX: usize = 32;

/// The readers of one partition that get records ahead.
pub(crate) const REMOTE_STREAKS_MAX: usize = 16;

/// An entry that nobody asks for leaves the cache after this time, or after the second one if other readers wait for memory.
/// With less, a consumer that works between its fetches would lose its windows again and again.
pub(crate) const REMOTE_IDLE_MS: i64 = 30_000;
pub(crate) const REMOTE_CROWDED_IDLE_MS: i64 = 5000;

/// The time between two looks for such entries.
pub(crate) const REMOTE_EVICTION_MS: u64 = 200;

/// The pause before a failed load is tried again, and the time for which a damaged object is not loaded again.
pub(crate) const REMOTE_RETRY_MS: u64 = 1000;
pub(crate) const REMOTE_DAMAGE_MS: i64 = 10_000;

/// The pause of a follower that may not ask for its leader's start. Each attempt costs a connection, and a line in both logs.
pub(crate) const REMOTE_DENIED_MS: u64 = 10_000;

/// A fetch looks again after this time if its load has ended before it began to wait.
pub(crate) const REMOTE_RECHECK_MS: u64 = 5;

/// The copies that a shard has in progress. Each holds a file, and waits for the parts that the store has in memory.
pub(crate) const REMOTE_COPIES_MAX: usize = 4;

/// The partitions of a shard that verify or delete remote segments at the same time, and the followers that look for their start.
pub(crate) const REMOTE_CHORES_MAX: usize = 16;

/// A partition of `__remote_log_metadata` is trimmed only if it has this many obsolete records, which take about 30 KB.
pub(crate) const REMOTE_OBSOLETE_RECORDS_MIN: i64 = if cfg!(feature = "sim") { 32 } else { 256 };

/// The shortest time between two rounds that readers or followers ask for.
pub(crate) const REMOTE_ROUND_PAUSE_MS: u64 = 100;

/// One read of `__remote_log_metadata`. Its 2,000 events keep the catalog's lock for about a millisecond.
pub(crate) const REMOTE_PAGE_BYTES: usize = 256 << 10;

/// The time for one write of that topic.
pub(crate) const REMOTE_WRITE_MS_MAX: u64 = 30_000;

/// Reads and writes of that topic are tried so often, with this pause. An election is over by then.
pub(crate) const REMOTE_LEDGER_ATTEMPTS: u32 = 20;
pub(crate) const REMOTE_LEDGER_PAUSE_MS: u64 = 250;

/// The time in which the controller must confirm a leader: enough for the shard's request in flight, and for the next request. The
/// partition's copies wait meanwhile.
pub(crate) const REMOTE_PROBE_MS_MAX: u64 = 10_000;

/// The partitions of which a broker looks for a copy, to recognize its store. One is enough, but some may have lost their objects.
pub(crate) const REMOTE_STORE_SAMPLES_MAX: usize = 8;

/// The disk space that a data directory keeps for `__remote_log_metadata`: the first files of its 50 partitions, twice. A small disk
/// gives no more than this share of its size.
pub(crate) const REMOTE_RESERVE_BYTES: u64 = if cfg!(feature = "sim") { 0 } else { 8 << 20 };
pub(crate) const REMOTE_RESERVE_DISK_DIVISOR: u64 = 32;

/// The part of that space that is freed at a time. Other partitions take whatever the topic does not need at once.
pub(crate) const REMOTE_RESERVE_STEP_BYTES: u64 = 256 << 10;

/// The rounds until a new leader looks for objects without a record, and between later looks: by default five minutes, and a day.
pub(crate) const REMOTE_SWEEP_FIRST_ROUNDS: u64 = 10;
pub(crate) const REMOTE_SWEEP_ROUNDS: u64 = if cfg!(feature = "sim") { 10 } else { 2880 };
