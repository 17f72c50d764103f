//! The bounds of share-partitions and their dead letters.

/// One read for a share consumer. It mostly acquires a few hundred records, so a read of its whole `max_bytes` would load
/// far more from the disk than it uses.
pub const SHARE_READ_BYTES_MAX: usize = 4 << 20;

/// The partitions of a share session beyond those that exist. A client may know a topic before this broker does.
pub const SHARE_SESSION_UNKNOWN_PARTITIONS_MAX: usize = 1000;

/// The share groups whose settings a shard keeps at hand. Clients choose the names of groups.
pub const CACHED_SHARE_GROUPS_MAX: usize = 1000;

/// The pause after a failed write of a share-partition or of dead letters.
pub const SHARE_RETRY_MS: u64 = 100;

/// The pause after failed writes of dead letters doubles up to this.
pub const DEAD_LETTER_RETRY_MS_MAX: u64 = 5_000;

/// How long a write of dead letters waits for replicas. It is less than the time that a broker waits for another one.
pub const DEAD_LETTER_WRITE_MS_MAX: u64 = 20_000;

/// One read of records that are copied into dead letters.
pub const DEAD_LETTER_READ_BYTES_MAX: usize = 1 << 20;

/// The time between two searches for records that a share group has not acknowledged in time. Within these bounds, it is a
/// tenth of the group's limit. A search loads the share-partitions that have no members.
pub const EXPIRY_INTERVAL_MS_MIN: i64 = 1_000;
pub const EXPIRY_INTERVAL_MS_MAX: i64 = 10_000;
