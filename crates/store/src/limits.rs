//! The bounds of the store's client, each with its reason.

use std::time::Duration;

/// The loads in progress. With 100 ms for each, their windows make 1 GB/s.
pub(crate) const LOADS_MAX: usize = 32;

/// The loads of indexes in progress. Their size is not known before, so the cache's bound does not cover them.
pub(crate) const INDEX_LOADS_MAX: usize = 8;

/// The parts of all copies that are in memory: 64 MiB, and 600 MB/s with 100 ms for each.
pub(crate) const PARTS_MAX: usize = 8;

/// The segments whose objects are deleted or verified at the same time.
pub(crate) const CHORES_MAX: usize = 16;

/// The open files that the store may use: a connection or a file for each of these requests, and as many that are idle.
pub const DESCRIPTORS: u64 = 2 * (LOADS_MAX + 2 * INDEX_LOADS_MAX + PARTS_MAX + CHORES_MAX) as u64;

/// Copies yield to the shards, which have ten times their weight. They must not starve, or the disk fills.
pub(crate) const COPY_NICE: i32 = 10;

/// How long a thread for file operations stays without work. Tokio wakes its idle threads in turn, so with its default of 10 seconds a
/// light load keeps all threads of the largest burst. Each holds about 1 MiB in the allocator.
pub(crate) const THREAD_IDLE_MAX: Duration = Duration::from_millis(100);

pub(crate) const CONNECT_MAX: Duration = Duration::from_secs(5);

/// The time to ask the instance metadata service for the region. It answers within milliseconds, but outside EC2 nothing answers.
pub(crate) const INSTANCE_METADATA_MAX: Duration = Duration::from_secs(3);

/// The time for a request and the head of its answer. It lets all parts in memory pass at 1 MB/s.
pub(crate) const SEND_MAX: Duration = Duration::from_secs(90);

/// The same for a GET or a HEAD, and the longest pause within an answer.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(15);

/// S3 closes a connection that is idle for 20 seconds.
pub(crate) const IDLE_MAX: Duration = Duration::from_secs(15);

/// A request is repeated so often, within this time. Then its shard decides when to try again.
pub(crate) const RETRIES_MAX: usize = 5;
pub(crate) const RETRY_TIME_MAX: Duration = Duration::from_secs(20);

/// The time for each step of `ringlog check`.
pub(crate) const PROBE_STEP_MAX: Duration = Duration::from_secs(10);
