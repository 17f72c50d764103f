//! The defaults of the limits that clients can use up, and the rules by which principals share them. Each default is a setting.
//! Those of budgets are for one core. No memory is reserved in advance.

/// The budgets of all cores together may use this part of the host's memory. The rest is for requests, the tails of logs, the
/// state of producers and the page cache.
pub(crate) const STATE_MEMORY_DIVISOR: usize = 2;

/// A budget keeps this part of its core's share, whatever the others use. Otherwise a start with too many transactional ids
/// would leave no room for any member of a group.
pub(crate) const BUDGET_FLOOR_DIVISOR: usize = 20;

/// Transactional ids: about five million. They stay for a week, and Flink takes one for each subtask and checkpoint.
pub(crate) const TRANSACTIONAL_IDS_BUDGET_BYTES: usize = 2 << 30;

/// The members of groups: hundreds of thousands of ordinary size.
pub(crate) const GROUP_MEMBERS_BUDGET_BYTES: usize = 1 << 30;

/// Committed offsets: more than ten million.
pub(crate) const GROUP_OFFSETS_BUDGET_BYTES: usize = 2 << 30;

/// The share-partitions of share coordinators, without their batches: about four million.
pub(crate) const SHARE_PARTITIONS_BUDGET_BYTES: usize = 1 << 30;

/// One response about groups, offsets or transactions: the largest group with topic names of 60 characters, or five million
/// transactional ids of 80. Without a limit, a tiny request could return the data of all coordinators.
pub(crate) const RESPONSE_BYTES_DEFAULT: usize = 512 << 20;

/// The highest value of that setting. The sizes are estimates, and a frame has at most 2 GiB.
pub(crate) const RESPONSE_BYTES_MAX: usize = 1 << 30;

/// A principal must leave this part of what the others have left. It is small, because all clients of a broker without logins
/// are one principal.
pub(crate) const BUDGET_RESERVE_DIVISOR: usize = 10;

/// Loaded state leaves a reserve however large it is, so each restart can add a tenth of a budget. That ends at this multiple.
pub(crate) const BUDGET_OVERDRAFT_FACTOR: usize = 2;

/// The log warns from this use of a limit on. A single principal is refused at 90%.
pub(crate) const LIMIT_WARNING_PERCENT: usize = 70;

/// The time in which a core warns once about a limit, and in which it reports its refusals once.
pub(crate) const LIMIT_WARNING_WINDOW_MS: u64 = 3_600_000;
pub(crate) const LIMIT_REFUSAL_WINDOW_MS: u64 = 60_000;

/// The largest record or response counts for this time at least, and for twice as long at most. Alerts wait for five minutes.
pub(crate) const LIMIT_PEAK_WINDOW_MS: i64 = 600_000;

/// Smaller groups are far from their limit, and are not worth the work of finding the largest.
pub(crate) const GROUP_WATCHED_BYTES_MIN: usize = 1 << 20;

/// The share-partitions with delayed records that are counted before other tasks get their turn. Each takes up to 0.1 ms.
pub(crate) const DELAYS_COUNTED_PER_TURN: usize = 8;

/// The runs of waiting and finished records that a share-partition treats as one. Each job visits all such packs, and a record
/// that is due opens its own. This is about the square root of the most runs.
pub(crate) const DELAYS_PACKED_RUNS_MAX: usize = 128;

/// The highest value of `ringlog.partition.producers.max`, at about 300 bytes for each producer. It also holds during a
/// recovery, and between two checks.
pub(crate) const PARTITION_PRODUCERS_MAX: usize = 20_000_000;

/// The time between two such checks. Each visits all partitions.
pub(crate) const PRODUCERS_CHECK_INTERVAL_MS: i64 = 5_000;
