//! The bounds of compaction, scrubs and repairs.

/// Bytes that one step of a compaction reads: some milliseconds of a thread. After each step, it may have to wait or end.
pub const COMPACTION_STEP_BYTES: u64 = 1 << 20;

/// Bytes that a step reads after a pause. The compaction has time then, and a producer's write may have to wait for all that
/// the step writes: about 2 ms for each MB.
pub const COMPACTION_SMALL_STEP_BYTES: u64 = 64 << 10;

/// The least memory for the keys of a log, whatever `log.cleaner.dedupe.buffer.size` is. With less, a compaction would read
/// the whole log for a few keys.
pub const COMPACTION_KEYS_BYTES_MIN: usize = 1 << 20;

/// The bytes that are checked for damage in one step. A step delays other work of the same thread, such as a compaction.
pub const SCRUB_STEP_BYTES: u32 = 1 << 20;

/// The time after which the pause between two such steps is computed again, because more segments may exist by then.
pub const SCRUB_CHECK_MS_MAX: u64 = 5_000;

/// How long a waiting compaction takes at most to notice changed settings, a deletion or a shutdown.
pub const COMPACTION_CHECK_MS_MAX: u64 = 200;

/// The shortest pause between two searches for a log to compact, whatever `log.cleaner.backoff.ms` is.
pub const COMPACTION_PAUSE_MS_MIN: i64 = 100;

/// How long logs whose compaction has failed wait at most, if the core always has others to compact.
pub const COMPACTION_RETRY_MS_MAX: i64 = 600_000;

/// The time between two checks of a core if it may compact the next log.
pub const COMPACTION_TURN_POLL_MS: u64 = 100;

/// Files of a partition with bytes that recovery cut off its log. The oldest are removed first.
pub const CUT_FILES_MAX: usize = 4;

/// Bytes of such a file. A crash leaves fewer incomplete bytes than this between two syncs.
pub const CUT_FILE_BYTES_MAX: u64 = 64 << 20;

/// The batches at the end of a segment that a start searches for messages from before Kafka 0.11. With the default
/// `index.interval.bytes`, fewer follow the last entry of the index. Without an index, this bounds the reads.
pub(crate) const OLD_FORMAT_BATCHES_MAX: usize = 128;
