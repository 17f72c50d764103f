//! The bounds of the web console.

use std::ops::RangeInclusive;

use super::ADMIN_CONNECTION_MS_MAX;

/// The body of a request: a record of the largest default size, with room for JSON's escapes.
pub const CONSOLE_BODY_BYTES_MAX: usize = 2 << 20;

/// The time of a request, including its wait for a thread.
pub const CONSOLE_REQUEST_MS_MAX: u64 = 20_000;

// A connection takes no request in the second half of its time. The body has a quarter of a request's time.
const _: () = assert!(CONSOLE_REQUEST_MS_MAX * 5 / 4 < ADMIN_CONNECTION_MS_MAX / 2);

/// The rows of one page of a list.
pub const CONSOLE_ROWS_MAX: usize = 500;

/// The requests that ask the cluster at the same time. Each has a thread. As many logins are kept for later requests.
pub const CONSOLE_THREADS_MAX: usize = 4;

/// The time for which the console uses a login at the brokers again.
pub const CONSOLE_LOGIN_MS_MAX: u64 = 60_000;

/// The groups whose offsets one request reads, to sort by lag or to find the readers of topics.
pub const CONSOLE_GROUPS_MAX: usize = 2_000;

/// The groups whose offsets such a request holds at a time. All groups together can have millions.
#[doc(hidden)]
pub const CONSOLE_GROUPS_PER_STEP: usize = 50;

/// The partitions whose records one request reads. Their offsets must fit into an address.
pub const CONSOLE_PARTITIONS_MAX: usize = 500;

/// The partitions of a topic that the console empties. Each takes a request to its leader, within [`CONSOLE_REQUEST_MS_MAX`].
#[doc(hidden)]
pub const CONSOLE_EMPTIED_PARTITIONS_MAX: usize = 2_000;

/// The warnings about a change of ACLs. A user may have thousands of ACLs, and nobody reads that many warnings.
#[doc(hidden)]
pub const CONSOLE_WARNINGS_MAX: usize = 10;

/// The decompressed bytes after which a search for records stops, with the memory of the headers that it has found. No
/// single batch may be larger.
pub const CONSOLE_SCAN_BYTES_MAX: usize = 32 << 20;

/// The time after which a request begins no further fetch, to search records or to find their age.
pub const CONSOLE_SCAN_MS_MAX: u64 = 2_000;

/// The bytes of all values that one answer shows. Keys and headers have as much again, each.
pub const CONSOLE_SHOWN_BYTES_MAX: usize = 1 << 20;

/// The headers of a record that the console shows.
pub const CONSOLE_HEADERS_MAX: usize = 100;

/// The dead letters that one request redrives. The next request continues.
pub const CONSOLE_REDRIVES_MAX: u64 = 5_000;

/// The time for which one request redrives at a limited rate. It keeps a thread meanwhile.
pub const CONSOLE_REDRIVE_SECONDS_MAX: u64 = 2;

/// The time for which the overview has figures and events.
pub const CONSOLE_HISTORY_MS_MAX: i64 = 3_600_000;

/// The events of the overview. One request may create thousands of topics.
pub const CONSOLE_EVENTS_MAX: usize = 100;

/// The different schemas with which one answer decodes records.
pub const CONSOLE_SCHEMAS_MAX: usize = 16;

/// The time after which an answer parses no further schema, and decodes no further record.
pub const CONSOLE_DECODE_MS_MAX: u64 = 2_000;

/// The records of a registry's topic that the console replays into its memory. 100,000 schemas of 1 KB have half of this.
pub const CONSOLE_REPLAY_BYTES_MAX: usize = 256 << 20;

/// The part of a small memory limit that these records may use.
#[doc(hidden)]
pub const CONSOLE_REPLAY_MEMORY_SHARE: u64 = 8;

/// The time for which the console keeps those schemas after their last use.
pub const CONSOLE_REPLAY_KEPT_MS: u64 = 60_000;

/// The lines of a difference between two schemas. Each is a few elements of the page.
pub const CONSOLE_DIFF_LINES_MAX: usize = 2_000;

/// Not used: `ringlog-schemas` bounds the nesting of schemas and records.
pub const CONSOLE_NESTING_MAX: usize = 64;

/// Not used: `ringlog-schemas` bounds the names of types.
pub const CONSOLE_TYPE_NAME_BYTES_MAX: usize = 500;

/// The text of a schema that a page shows or compares. Parsed JSON may take a hundred times the memory of its text.
pub const CONSOLE_SCHEMA_BYTES_MAX: usize = 1 << 20;

/// Refusals that the console shows with a connection.
pub const REFUSALS_OF_CLIENT_MAX: usize = 3;

/// Connections that the console lists, with some 300 bytes each. The admin thread searches them without a pause. Each shard
/// copies its newest ones, up to its share of this.
pub const CENSUS_CONNECTIONS_MAX: usize = 50_000;

/// Libraries in the summary of all clients.
pub const CLIENT_LIBRARIES_MAX: usize = 20;

/// The time between the two readings from which the load of a shard comes. A shorter one shows mostly noise, and a
/// longer one the past.
pub const LOAD_WINDOW_MS: RangeInclusive<u64> = 250..=10_000;

/// The options of a benchmark from the console. It loads a broker that has other work, so it is short and small.
pub const BENCH_SECONDS: RangeInclusive<u64> = 1..=60;
pub const BENCH_PARTITIONS: RangeInclusive<u64> = 1..=64;
pub const BENCH_PRODUCERS: RangeInclusive<u64> = 1..=16;
pub const BENCH_RECORD_BYTES: RangeInclusive<u64> = 32..=1_000_000;
pub const BENCH_RATE: RangeInclusive<u64> = 1..=10_000_000;

/// A benchmark ends early when the free space of a disk has fallen by this share, and at once at twice that.
/// Other topics need the rest.
pub const BENCH_DISK_PERCENT_MAX: u64 = 25;

/// How often a benchmark looks at the free space. A fast disk writes 250 MB meanwhile.
pub const BENCH_DISK_CHECK_MS: u64 = 50;

/// The free space that a benchmark needs on each disk, so that it cannot fill one between two looks.
pub const BENCH_FREE_BYTES_MIN: u64 = 1_000_000_000;

/// The time limit for each answer to a benchmark, and for its end after a stop.
pub const BENCH_PATIENCE_S: u64 = 10;

/// The output of a benchmark that the broker reads. A run of the longest time prints a tenth of it.
pub const BENCH_OUTPUT_BYTES_MAX: u64 = 1 << 20;

/// The retention of its topic, which frees the disk if the broker has ended during a run.
pub const BENCH_RETENTION_MS: u64 = 600_000;

/// Benchmarks that the console keeps for a comparison.
pub const BENCH_RUNS_KEPT_MAX: usize = 8;
