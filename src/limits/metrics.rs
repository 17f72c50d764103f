//! The bounds of the metrics page and of the log.

/// The longest id of a group on the page. An id may have 32 KiB, and each series repeats it.
pub const METRICS_GROUP_ID_BYTES_MAX: usize = 255;

/// Groups and committed offsets that one shard copies for a scrape. The admin thread needs some 50 bytes for each.
pub const SURVEY_ITEMS_MAX: usize = 500_000;

/// Partitions, groups or offsets that a shard visits for a scrape before its other tasks get their turn.
pub const SURVEY_STEP: usize = 512;

/// How long a scrape waits for the shards, twice. Prometheus gives up after 10 s by default.
pub const SURVEY_WAIT_MS_MAX: u64 = 3_000;

/// Scrapes reuse a survey for this multiple of the time that it took. So a flood of them costs a shard at most 5%.
pub const SURVEY_REST_FACTOR: u32 = 20;

/// The longest time for which they do that, so that a shard that was slow once does not freeze the page.
pub const SURVEY_REST_MS_MAX: u64 = 5_000;

/// How often a shard drops the counts of deleted topics.
pub const TRAFFIC_CLEANUP_INTERVAL_MS: i64 = 60_000;

/// Log lines about topics and brokers. One request may create thousands of topics.
pub const CHANGE_LOG_LINES_MAX: u32 = 200;

/// Log lines of one shard about requests that it answered with an error.
pub const REFUSAL_LOG_LINES_MAX: u32 = 20;
