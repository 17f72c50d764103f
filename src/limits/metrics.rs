//! The bounds of the metrics page and of the log.

/// The longest id of a group on the page. An id may have 32 KiB, and each series repeats it.
pub const METRICS_GROUP_ID_BYTES_MAX: usize = 255;

/// Groups and committed offsets that one shard copies for a scrape. The admin thread needs some 50 bytes for each.
pub const SURVEY_ITEMS_MAX: usize = 500_000;

/// Partitions, groups or offsets that a shard visits for a scrape before its other tasks get their turn.
pub const SURVEY_STEP: usize = 512;

/// How long a scrape waits for the leaders on other brokers. The admin thread must still get the other lags before it gives up.
pub(crate) const LAG_QUERY_MS_MAX: u64 = 2_000;
const _: () = assert!(LAG_QUERY_MS_MAX < super::SURVEY_WAIT_MS_MAX);

/// The committed offsets in one request to such a leader. Both brokers encode and decode a request without a pause.
pub(crate) const LAG_QUERIES_PER_REQUEST: usize = 2_048;

/// How often a shard drops the counts of deleted topics.
pub const TRAFFIC_CLEANUP_INTERVAL_MS: i64 = 60_000;

/// Partitions of each shard on the console's map.
pub const BIGGEST_PARTITIONS_MAX: usize = 32;

/// Log lines that wait for a slow reader of stderr; further ones are dropped. The queue takes 32 bytes for each from the start.
pub(crate) const LOG_QUEUED_LINES_MAX: usize = 32_768;

/// A transaction counts as late this long after `transaction.max.timeout.ms`. By default, its coordinator looks every ten seconds.
#[doc(hidden)]
pub const LATE_TRANSACTION_MS: u64 = 15_000;
