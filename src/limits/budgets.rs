//! The defaults of the limits that clients can use up, and the rules by which principals share them. Each default is a setting.
//! Those of budgets are for one core. No memory is reserved in advance.

/// The budgets of all cores together may use this part of the host's memory.
pub(crate) const STATE_MEMORY_DIVISOR: usize = 2;

/// The eighths of that memory for requests, records and the keys of compactions.
pub(crate) const BUFFER_MEMORY_EIGHTHS: usize = 3;

/// The log warns from this use of a limit on. A single principal is refused at 90%.
pub(crate) const LIMIT_WARNING_PERCENT: usize = 70;

/// The time in which a core warns once about a limit, and in which it reports its refusals once.
pub(crate) const LIMIT_WARNING_WINDOW_MS: u64 = 3_600_000;
pub(crate) const LIMIT_REFUSAL_WINDOW_MS: u64 = 60_000;

/// The largest record or response counts for this time at least, and for twice as long at most. Alerts wait for five minutes.
pub(crate) const LIMIT_PEAK_WINDOW_MS: i64 = 600_000;

/// The share-partitions with delayed records that are counted before other tasks get their turn. Each takes up to 0.1 ms.
pub(crate) const DELAYS_COUNTED_PER_TURN: usize = 8;

/// The time between two checks of the producers and the aborted transactions. Each visits all partitions.
pub(crate) const PRODUCERS_CHECK_INTERVAL_MS: i64 = 5_000;

/// The producers and the list of remote segments may each use this part of the memory. Other uses can reduce it to the second part.
pub(crate) const TABLE_MEMORY_DIVISOR: usize = 3;
pub(crate) const TABLE_MEMORY_MIN_DIVISOR: usize = 16;

/// The memory of one producer in one partition, and of one remote segment, including their shares of the search trees.
pub(crate) const PRODUCER_BYTES: usize = 256;
pub(crate) const REMOTE_SEGMENT_BYTES: usize = 400;

/// From this use of their budget on, idle producers expire early. The warning comes before that.
pub(crate) const IDLE_PRODUCERS_PERCENT: usize = 75;

/// Followers and recovery may exceed the budget by this part before they evict producers. A follower finds producers idle later than its
/// leader, and other leaders do not know how many it has.
pub(crate) const PRODUCERS_OVERDRAFT_DIVISOR: usize = 4;

/// The budget never sets a lower limit than this for the producers of a partition.
pub(crate) const PRODUCERS_KEPT_MIN: usize = 16;

/// The aborted transactions of all active segments may use this part of the memory, up to two million of them.
pub(crate) const ACTIVE_ABORTS_MEMORY_DIVISOR: usize = 64;
pub(crate) const ACTIVE_ABORTS_BYTES_MAX: usize = 64 << 20;

/// A segment with fewer aborted transactions is never rolled for them, so that the budget cannot cause tiny segments.
pub(crate) const SEGMENT_ABORTS_MIN: usize = 256;

/// A segment with more is always rolled, because a roll copies them on the core.
pub(crate) const SEGMENT_ABORTS_MAX: usize = 65_536;

/// The segments that a shard rolls for that in one check. Each roll needs several syncs.
pub(crate) const ABORT_ROLLS_PER_CHECK: usize = 32;

/// The producers that a replay adds to those that the log had, as after a truncation. They take 32 MiB. Beyond that, it evicts the longest idle ones.
pub(crate) const REPLAYED_PRODUCERS_MAX: usize = 131_072;

/// A partition may always have this many remote segments. Retention deletes a segment only after its copy, so it would stop without them.
pub(crate) const REMOTE_SEGMENTS_KEPT_MIN: usize = 4;
