//! The bounds of the balance between cores.

/// A batch costs the owner of its partition about as much as this many further bytes.
pub(crate) const LOAD_OF_BATCH_BYTES: u64 = 4 << 10;

/// A partition with less load stays where it is. Thousands of such would have to move before anybody notices.
pub(crate) const LOAD_MOVED_MIN: u64 = 16 << 10;

/// The passes of upkeep for which the cores must be uneven. A burst is over before a handover helps.
pub(crate) const UNEVEN_PASSES_MIN: u32 = if cfg!(feature = "sim") { 1 } else { 3 };

/// The partitions that leave the journal together. Each syncs its own segment until it has moved.
pub(crate) const HANDED_OVER_TOGETHER_MAX: usize = 32;

/// The longest wait for the end of a partition's I/O. Its producers wait, too, so after that it stays.
pub(crate) const HANDOVER_HOLD_MS_MAX: u64 = 100;

/// A slow disk extends that wait to this many of its recent operations, because a busy partition nearly always has one in flight.
pub(crate) const HANDOVER_HOLD_OPERATIONS: u64 = 3;

/// If a write or sync has been in flight for this long, the partitions of its data directory stay, and no other partition waits for them.
pub(crate) const HANDOVER_DISK_WAIT_MS_MAX: u64 = 2_000;

/// The longest wait of held partitions for the handovers of other shards, for the same reason.
pub(crate) const HANDOVER_QUEUE_MS_MAX: u64 = 250;

/// The pause before a partition that has stayed is chosen again.
pub(crate) const HANDOVER_RETRY_MS: i64 = if cfg!(feature = "sim") { 1_000 } else { 10_000 };

/// The most bytes that a partition may have only in memory. The next owner copies them in one turn, so a handover
/// with this many takes no further partition.
pub(crate) const HANDOVER_UNWRITTEN_BYTES_MAX: u64 = 16 << 20;
