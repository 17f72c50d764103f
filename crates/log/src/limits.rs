//! The bounds of this crate, and those of the crates that it uses. Each has its reason, and relations between them are checked at compile time.

pub use ringlog_protocol::limits::*;

/// The bytes that recovery reads at a time after the end of the valid batches, to distinguish an incomplete write from damage.
/// It needs no more memory than a large batch.
pub const RECOVERY_LOOKAHEAD_BYTES: usize = 4 << 20;

/// It reads as little as this if only reserved space follows. Doubling it must give [`RECOVERY_LOOKAHEAD_BYTES`].
pub(crate) const RECOVERY_LOOKAHEAD_BYTES_MIN: usize = RECOVERY_LOOKAHEAD_BYTES / 32;

/// Characters of a topic name. With a partition number after it, it must fit in a directory name.
pub const TOPIC_NAME_CHARS_MAX: usize = 249;

/// Batches of one partition whose exact positions are kept in memory (32 bytes each); reads before them scan.
pub const RECENT_BATCHES_MAX: usize = 2048;

/// Verified ranges that one partition remembers (32 bytes each). A segment that is read in order needs one. A forgotten range is
/// verified again.
pub const VERIFIED_RANGES_MAX: usize = 4096;

/// Producers that are about to begin a transaction in one partition. Beyond that, the older half has to ask again.
pub const PRODUCERS_MAX: usize = 65_536;

/// The first reservation of a new segment. It is small, so that a thousand idle partitions do not fill a disk.
pub const RESERVE_STEP_MIN_BYTES: u64 = 64 << 10;

/// The step of a partition when the disk's budget is used up. A shutdown cuts the unused part off, which makes room for the indexes.
pub(crate) const RESERVE_SHARE_MIN_BYTES: u64 = 32 << 10;

/// The largest single reservation, and so the most disk space that a partition holds without using it.
pub const RESERVE_STEP_MAX_BYTES: u64 = 64 << 20;

/// Acknowledgements that wait for one partition, and the same number of watchers. Its connections cannot have more in
/// flight.
pub const PARKED_MAX: usize = 65_536;
const _: () = assert!(RESERVE_STEP_MIN_BYTES.is_multiple_of(PAGE_BYTES));
const _: () = assert!(RESERVE_STEP_MAX_BYTES.is_multiple_of(PAGE_BYTES));

/// The largest gap between two batches that a follower accepts: a year of a million records a second. It needs a segment for
/// every two billion offsets.
pub const OFFSET_GAP_MAX: i64 = 1 << 45;

/// The largest batch that a producer may write, whatever `max.message.bytes` says. A larger one from Kafka is read into memory only
/// after a check of its checksum.
pub const LOG_BATCH_BYTES_MAX: usize = 256 << 20;

/// The bytes that are read and decompressed in one step, before retention deletes a segment with unchecked batches. A step
/// delays other work of the same thread, such as a compaction.
pub(crate) const DATING_STEP_BYTES: usize = 4 << 20;

/// The highest value of `ringlog.partition.producers.max`, at about 300 bytes for each producer. It also holds during a
/// recovery, and between two checks.
#[doc(hidden)]
pub const PARTITION_PRODUCERS_MAX: usize = 20_000_000;

/// While clients write, a compaction rests this many times as long as it works. Disks in clouds have a budget of bytes, and
/// serve nobody for a tenth of a second once it is used up.
pub const COMPACTION_REST_TIMES: u32 = 19;

/// The longest of these pauses. Steps are also long if all cores are busy, and the compaction must still end.
pub const COMPACTION_REST_MS_MAX: u64 = 100;

/// A compaction rests only while it handles this many times the bytes that compacted topics get. With the default dirty ratio,
/// it reads three bytes and writes up to two for each new one.
pub const COMPACTION_LEAD: u64 = 8;

/// Producers of one partition whose rejected batches are remembered, with 40 bytes each. Further producers that continue
/// after a gap need more retries.
pub const POSTPONED_PRODUCERS_MAX: usize = 512;

/// Later batches wait so long for each retry of a rejected one. By default, clients back off for at most a second.
pub(crate) const POSTPONED_BATCH_WAIT_MS: i64 = 5_000;

/// A rejected batch that returns sooner on another connection is not taken for a retry. The client may have abandoned the first
/// connection without an answer, and the broker reads what is left in both at the same time.
pub(crate) const RECONNECTED_RETRY_MS: i64 = 1_000;

/// The bytes of a partition that wait for their write to the segment while the journal has them. A larger write is not cheaper
/// for each byte, and delays the journal's own writes for longer.
pub(crate) const DEFERRED_BYTES_MAX: u32 = 256 << 10;

/// A bulk load ends after this many writes without a piece that is too large for the journal. The size of pieces varies widely
/// on a saturated disk.
pub(crate) const BULK_WRITES: u8 = 32;

/// During a bulk load, the size of the largest entry is divided by this. A smaller piece would fill only part of a page in its segment.
pub(crate) const BULK_ENTRY_DIVISOR: u32 = 16;

/// After so many small writes in a row, a partition syncs its segment, so that it can use the journal again.
pub(crate) const SMALL_WRITES_MAX: u32 = 16;

/// With `ringlog.durability=write`, a batch of this size is worth a write of its own to the page cache. Smaller ones share the journal.
pub(crate) const BUFFERED_BATCH_BYTES_MIN: u32 = 2 << 10;

/// Larger batches bypass the page cache. With them, a cloud volume runs out of bandwidth before it runs out of operations.
pub(crate) const BUFFERED_BATCH_BYTES_MAX: u32 = 48 << 10;

/// So does a larger write of many batches. That is worth the extra disk operation of a direct write after a buffered one.
pub(crate) const BUFFERED_WRITE_BYTES_MAX: u32 = 256 << 10;

/// With this many unsynced bytes in the page cache, a partition's writes wait for the disk again. A seal would otherwise have to
/// write back a whole segment.
pub(crate) const BUFFERED_BYTES_MAX: u32 = 16 << 20;

/// The entries of a `.txnindex` that are read and verified together. They take 34 KiB on disk, and their summary takes 48 bytes of memory.
pub(crate) const ABORTS_PER_BLOCK: usize = 1024;

/// A compaction ends with the segment in which its new records exceed this many blocks. They take 16 MiB, and as many may remain from
/// the previous compaction.
pub(crate) const COMPACTION_ABORT_BLOCKS_MAX: usize = 512;

/// A producer without a batch for this long is unlikely to retry one. By default, Java's client gives up after two minutes, and librdkafka
/// after five.
pub(crate) const PRODUCER_IDLE_MS: i64 = 600_000;

/// The earlier end offsets of a link's source that a partition remembers, to compute its lag in seconds.
#[doc(hidden)]
pub const LINK_LAG_MARKS_MAX: usize = 16;

/// The length of a source's text in the fault of a linked partition. Each partition keeps its own copy.
#[doc(hidden)]
pub const LINK_FAULT_CHARS_MAX: usize = 300;

/// The age up to which the last known end of a link's source counts as current. A healthy link confirms it about twice a second.
#[doc(hidden)]
pub const LINK_HEARD_MS_MAX: i64 = 5_000;
