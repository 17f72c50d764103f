//! The bounds of share-partitions, their coordinators and their dead letters.

/// One read for a share consumer. It mostly acquires a few hundred records, so a read of its whole `max_bytes` would load
/// far more from the disk than it uses.
pub const SHARE_READ_BYTES_MAX: usize = 4 << 20;

/// The sleep of a share-partition with waiting records. Each look visits all of them, so records that are due at almost the
/// same time wake together. The clock and the settings can change during a long sleep.
pub const DELAY_SLEEP_MS_MIN: i64 = 20;
pub const DELAY_SLEEP_MS_MAX: i64 = 1_000;

/// The partitions of a share session beyond those that exist. A client may know a topic before this broker does.
pub const SHARE_SESSION_UNKNOWN_PARTITIONS_MAX: usize = 1000;

/// The share groups whose settings a shard keeps at hand. Clients choose the names of groups.
pub const CACHED_SHARE_GROUPS_MAX: usize = 1000;

/// The pause after a failed write of a share-partition or of dead letters.
pub const SHARE_RETRY_MS: u64 = 100;

/// A fetch has the stored state of a share-partition compared with the leader's if it was not written for this time. An idle
/// share-partition then costs one read of its coordinator.
pub const SHARE_CHECK_INTERVAL_MS: i64 = 10_000;

/// How long fetches wait for that comparison, or for a load, from its beginning. If the coordinator is unavailable, the leader
/// goes on with what it has.
pub const SHARE_CHECK_WAIT_MS_MAX: i64 = 1_000;

/// The pause after failed writes of dead letters doubles up to this.
pub const DEAD_LETTER_RETRY_MS_MAX: u64 = 5_000;

/// How long a write of dead letters waits for replicas. It is less than the time that a broker waits for another one.
pub const DEAD_LETTER_WRITE_MS_MAX: u64 = 20_000;

/// One read of records that are copied into dead letters, or of the letters themselves.
pub const DEAD_LETTER_READ_BYTES_MAX: usize = 1 << 20;

/// The records that a shard keeps of large batches, between two batches of their letters. One reader then decompresses a batch of
/// the default maximum size three times. Records that nobody asks for are kept once or twice this long.
pub(crate) const DEAD_LETTER_KEPT_BYTES_MAX: usize = 64 << 20;
pub(crate) const DEAD_LETTER_KEPT_MS: u64 = 5_000;

/// How long a batch of dead letters may keep another one from its start.
pub(crate) const DEAD_LETTER_TURN_MS: u64 = 500;

/// The search for a writer's last batch of dead letters. It begins at the first record that is as young as that batch, so it
/// is long only if the batch was deleted, or if another writer's clock is far ahead.
pub const DEAD_LETTER_SEARCH_BYTES_MAX: usize = 256 << 20;

/// The time between two searches for records that a share group has not acknowledged in time. Within these bounds, it is a
/// tenth of the group's limit. A search loads the share-partitions that have no members.
pub const EXPIRY_INTERVAL_MS_MIN: i64 = 1_000;
pub const EXPIRY_INTERVAL_MS_MAX: i64 = 10_000;

/// The partitions in one commit of the broker itself. Each is a record with the names of the group and the topic.
pub const OVERDUE_COMMIT_PARTITIONS_MAX: usize = 500;

/// The memory for the share-partitions of one share coordinator that earlier releases allowed.
/// [`SHARE_PARTITIONS_BUDGET_BYTES`](super::SHARE_PARTITIONS_BUDGET_BYTES) has replaced it.
pub const SHARE_STATE_KEYS_BYTES_MAX: usize = 16 << 20;

/// The operations on share-partitions that a shard begins before it does other work.
pub const SHARE_STATE_OPERATIONS_PER_STEP: usize = 256;

/// How long a call to share coordinators is retried. An election of a leader takes less, and clients wait 30 s.
pub const SHARE_STATE_CALL_MS_MAX: i64 = 10_000;

/// The share-partitions in one response to DescribeShareGroupOffsets. Each costs a call to its coordinator.
pub const SHARE_OFFSETS_DESCRIBED_MAX: usize = 250_000;
