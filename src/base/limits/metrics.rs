//! The bounds of the metrics page and of the log.

/// Topics on the metrics page, with five series each. Beyond that, it shows the largest ones.
pub const METRICS_TOPICS_MAX: usize = 2_000;

/// Groups on the page, with three series each. Beyond that, it shows those with the most members.
pub const METRICS_GROUPS_MAX: usize = 2_000;

/// Pairs of a group and a topic on the page, with three series each. Beyond that, it shows those that lag most.
pub const METRICS_LAGS_MAX: usize = 5_000;

/// Client libraries on the page. Clients choose the names. Beyond that, it shows those with the most connections.
pub const METRICS_LIBRARIES_MAX: usize = 100;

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

/// Spans of time in which a partition remembers when its records arrived. Each needs 24 bytes. With 32, a span is
/// shorter than its age, even after a month.
pub const TIMELINE_SPANS_MAX: usize = 32;

/// The time in which the following numbers of log lines are counted.
pub const STORY_WINDOW_MS: u64 = 10_000;

/// Log lines about rebalances, of one coordinator. A deployment may replace all members of a group at once.
pub const REBALANCE_LOG_LINES_MAX: u32 = 30;

/// Log lines about topics and brokers. One request may create thousands of topics.
pub const CHANGE_LOG_LINES_MAX: u32 = 200;

/// Log lines of one shard about requests that it answered with an error.
pub const REFUSAL_LOG_LINES_MAX: u32 = 20;
