//! The bounds of transactions and their coordinators.

/// Producers of one partition whose refused batches are remembered, with 64 bytes each. Beyond that, some are forgotten, and
/// get Kafka's answers.
pub const POSTPONED_PRODUCERS_MAX: usize = 256;

/// The number of transactional ids in one partition of `__transaction_state` that earlier releases allowed, and their length.
/// [`TRANSACTIONAL_IDS_BUDGET_BYTES`](super::TRANSACTIONAL_IDS_BUDGET_BYTES) has replaced both.
pub const TRANSACTIONAL_IDS_MAX: usize = 100_000;
pub const TRANSACTIONAL_IDS_BYTES_MAX: usize = 16 << 20;

/// Transactional ids that one step of the search for unused ones visits. It takes less than a millisecond.
pub const TRANSACTIONAL_IDS_PER_STEP: usize = 5_000;

/// How long a transaction waits for the markers of the one before: the default of `add.partitions.to.txn.retry.backoff.max.ms`.
pub const TRANSACTION_WAIT_MS_MAX: i64 = 100;

/// Transactions that a coordinator aborts before requests get their turn.
pub const TRANSACTION_TIMERS_PER_STEP: usize = 1_000;
