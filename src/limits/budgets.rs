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

/// The time between two such checks. Each visits all partitions.
pub(crate) const PRODUCERS_CHECK_INTERVAL_MS: i64 = 5_000;
