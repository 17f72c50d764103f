//! The bounds of the journal. The simulation has small ones, so that its few records go round many times.

const IS_SIMULATED: bool = cfg!(feature = "sim");

/// The size of a file. It is filled with zeros once, which takes a disk some tens of milliseconds.
pub(crate) const JOURNAL_FILE_BYTES: u32 = if IS_SIMULATED { 64 << 10 } else { 8 << 20 };

/// The largest entry. A larger piece goes to its segment at once: writing it twice would cost more than a sync of its own.
pub(crate) const JOURNAL_ENTRY_BYTES_MAX: u32 = if IS_SIMULATED { 6 << 10 } else { 32 << 10 };

/// The largest block. Further entries wait for the next one.
pub(crate) const JOURNAL_BLOCK_BYTES_MAX: u32 = 1 << 20;

/// After this many bytes, a block is synced although nobody waits for that. The end of a file needs a sync, which holds up all
/// entries for as long as the disk takes to empty its cache.
pub(crate) const JOURNAL_UNSYNCED_BYTES_MAX: u32 = if IS_SIMULATED { 40 << 10 } else { 512 << 10 };

/// The time in its client after which a record may wait for others. Clients linger for 5 ms by default, and clocks differ a little.
pub(crate) const JOURNAL_LINGERED_MS_MIN: i64 = if IS_SIMULATED { 1 } else { 4 };

/// The longest wait for a shared wake-up. It must be too short to make a fresh record look as if it had lingered.
pub(crate) const COALESCED_DELAY_US_MAX: u64 = 1_000;

/// Older records come from a backlog or a replay, and their client may be waiting for each response.
pub(crate) const COALESCED_AGE_MS_MAX: i64 = 250;

/// A larger request costs more than its wake-up, and its client may need all the throughput that it can get.
pub(crate) const COALESCED_REQUEST_BYTES_MAX: usize = 8 << 10;

/// The lingering requests in a row after which a connection's wake-ups may be coalesced. Each change costs a few system calls.
pub(crate) const COALESCED_REQUESTS_MIN: u8 = 16;

/// A block with this many entries waits for no more. Each has only a small share of its cost.
pub(crate) const JOURNAL_PACED_ENTRIES_MAX: usize = 16;

/// Nothing waits after a larger block. Its clients are busy, and have only a few requests in flight.
pub(crate) const JOURNAL_PACED_BYTES_MAX: usize = 16 << 10;

/// The small pieces after which a core creates a journal. A broker that gets only a handful of records needs none.
pub(crate) const JOURNAL_DEMAND_MIN: u32 = if IS_SIMULATED { 2 } else { 64 };

/// A shard that can do without a journal does not create one while this many files are being filled in the data directory. At the start of a
/// burst, the zeros of many shards would otherwise take the whole disk from the records.
pub(crate) const JOURNAL_FILLS_MAX: usize = 3;

/// A file is created only if the disk has this much space left. Records need the rest more.
pub(crate) const JOURNAL_FREE_BYTES_MIN: u64 = if IS_SIMULATED { 1 } else { 128 << 20 };

/// With less free space than that, journals are removed if together they exceed this part of the disk, and four files.
pub(crate) const JOURNALS_KEPT_DISK_DIVISOR: u64 = 100;
pub(crate) const JOURNALS_KEPT_BYTES_MIN: u64 = 32 << 20;

/// How long a measurement of the free space decides whether first records may precede their files.
pub(crate) const FREE_SPACE_AGE_MS_MAX: i64 = 1_000;

/// The disk space of a new partition's directory and small files, with a margin.
pub(crate) const NEW_PARTITION_BYTES: u64 = 64 << 10;

/// The pause after a file could not be created.
pub(crate) const JOURNAL_RETRY_MS: i64 = 10_000;

/// A checkpoint syncs each partition once. So it waits until the journal has this many bytes for each, or is half full.
pub(crate) const CHECKPOINT_BYTES_PER_PARTITION: u64 =
    if IS_SIMULATED { 32 << 10 } else { 256 << 10 };

/// The partitions that write or sync their segments for the journal at the same time. Acknowledgements share the disk with them.
pub(crate) const CHECKPOINT_PARTITIONS_AT_ONCE: usize = 32;

/// The same once the journal is three quarters full. More syncs then share a commit of the file system.
pub(crate) const CHECKPOINT_PARTITIONS_IN_HASTE: usize = 128;

/// The smallest step of a checkpoint while other shards run theirs. Syncs that run together share a flush of the disk.
pub(crate) const CHECKPOINT_PARTITIONS_MIN: usize = 4;

/// Many shards leave up to this much of each file unused. Their checkpoints then drift apart within two or three files.
pub(crate) const JOURNAL_STAGGER_BYTES: u32 = JOURNAL_FILE_BYTES / 8 * 3;

/// How long entries wait for a checkpoint if the journal is full. Their own syncs would only slow it down, unless it hangs.
pub(crate) const JOURNAL_WAIT_MS_MAX: u64 = 200;

/// Shards contend for a disk if there are at least this many, and its operations take at least this long.
pub(crate) const CONTENDED_SHARDS_MIN: usize = 4;
pub(crate) const CONTENDED_LATENCY_US_MIN: u64 = 2_000;

/// A contending shard with more pending writes, syncs and entries needs its journal to combine them.
pub(crate) const CONTENDED_FEW_WRITERS_MAX: usize = 8;

/// The entries of such a shard wait for a file for this multiple of the disk's latency, so that their syncs leave the disk mostly free.
pub(crate) const CONTENDED_WAIT_FACTOR: u64 = 8;

/// The total of these waits for one file. At 125 MB/s, one file for each of 32 shards takes 2.2 s. Offset commits time out after 5 s.
pub(crate) const CONTENDED_WAIT_MS_MAX: u64 = 3_000;

/// The interval at which segments get the records that only the journal has. Tools that read the files see them only then.
pub(crate) const JOURNAL_WRITE_BACK_MS: i64 = 5_000;

/// The age at which a file gets its checkpoint, however little it holds.
pub(crate) const JOURNAL_AGE_MS_MAX: i64 = 60_000;

/// The time after which the old records in a free file are overwritten with zeros. A busy journal reuses the file sooner.
pub(crate) const JOURNAL_ERASE_DELAY_MS: i64 = 10_000;

/// The size of each write of such zeros. Acknowledgements may have to wait behind it.
pub(crate) const JOURNAL_ERASE_STEP_BYTES: u32 = if IS_SIMULATED { 16 << 10 } else { 128 << 10 };

const _: () = assert!(4 * JOURNAL_ENTRY_BYTES_MAX < JOURNAL_FILE_BYTES);
