//! The bounds of the console's pages about clients, shards and benchmarks.

use std::ops::RangeInclusive;

/// Refusals that the console shows with a connection.
pub const REFUSALS_OF_CLIENT_MAX: usize = 3;

/// Connections that the console lists, with some 300 bytes each. The admin thread searches them without a pause. Each shard
/// copies its newest ones, up to its share of this.
pub const CENSUS_CONNECTIONS_MAX: usize = 50_000;

/// Libraries in the summary of all clients.
pub const CLIENT_LIBRARIES_MAX: usize = 20;

/// Partitions of each shard on the map.
pub const BIGGEST_PARTITIONS_MAX: usize = 32;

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
