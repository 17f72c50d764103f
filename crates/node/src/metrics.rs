//! The metrics of the shards.
//!
//! Each shard writes its own atomic cells without further synchronization. The admin thread reads them when a client
//! requests the page.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::mailbox::Mailbox;
use crate::protocol::ApiKey;
use crate::quota::Quota;
use crate::quota::limit::Limit;

/// A cell that one thread writes and any thread reads.
///
/// With one writer, an addition can be a load and a store, which is cheaper than an atomic addition.
#[derive(Debug, Default)]
pub struct Cell(AtomicU64);

impl Cell {
    /// Adds `n`.
    pub fn add(&self, n: u64) {
        self.0.store(self.get().wrapping_add(n), Relaxed);
    }

    /// Adds one.
    pub fn increment(&self) {
        self.add(1);
    }

    /// Subtracts one.
    pub fn decrement(&self) {
        self.0.store(self.get().saturating_sub(1), Relaxed);
    }

    /// Replaces the value.
    pub fn set(&self, value: u64) {
        self.0.store(value, Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

/// Room for every API's key.
const API_SLOTS: usize = 128;

const _: () = {
    let mut i = 0;
    while i < ApiKey::ALL.len() {
        assert!((ApiKey::ALL[i].code() as usize) < API_SLOTS);
        assert!(ApiKey::ALL[i].spec().max_version as usize + 1 < VERSION_SLOTS);
        i += 1;
    }
};

/// Room for every version of an API.
const VERSION_SLOTS: usize = 32;

/// Room for every error code, from -1 on. The last place counts all higher ones.
const ERROR_SLOTS: usize = 192;

/// The upper bounds of the buckets of a histogram. A further bucket has no bound.
pub const BUCKETS_US: [u64; 18] = [
    50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
    1_000_000, 2_500_000, 5_000_000, 10_000_000, 30_000_000,
];

/// A histogram of durations.
#[derive(Debug, Default)]
pub struct Histogram {
    /// Each duration counts in one bucket only.
    pub counts: [Cell; BUCKETS_US.len() + 1],
    pub sum_us: Cell,
}

impl Histogram {
    pub fn observe(&self, us: u64) {
        // Most durations are short, so this is faster than a binary search.
        let bucket = BUCKETS_US.iter().position(|bound| us <= *bound);
        self.counts[bucket.unwrap_or(BUCKETS_US.len())].increment();
        self.sum_us.add(us);
    }
}

/// The metrics of tiered storage. The page has their meanings.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct RemoteCells {
    pub bytes: Cell,
    pub lag_bytes: Cell,
    pub troubled_partitions: Cell,
    pub cache_bytes: Cell,
    pub copied_bytes: Cell,
    pub loaded_bytes: Cell,
    pub failed_loads: Cell,
}

/// The bytes of memory by their use. The first shard has the figures that exist only for the whole broker.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct MemoryCells {
    pub requests: Cell,
    pub fetches: Cell,
    pub responses: Cell,
    pub records: Cell,
    pub remote_cache: Cell,
    pub client_state: Cell,
    pub producers: Cell,
    pub active_aborts: Cell,
    pub remote_segments: Cell,
    /// 1 if readers keep too many of the shard's chunks.
    pub has_pinned_chunks: Cell,
    /// 0 until the first measurement.
    pub budget_percent: Cell,
}

/// The stages of a request.
#[derive(Clone, Copy, Debug)]
pub enum Stage {
    /// The core reads the last bytes of the request, and works on it until it has to wait.
    Handle,
    /// The request waits for a disk, replicas, new records, another core, or earlier requests of its connection.
    Wait,
    /// The core completes the response, and passes it to the kernel as fast as the client reads.
    Send,
}

impl Stage {
    pub const ALL: [Stage; 3] = [Stage::Handle, Stage::Wait, Stage::Send];

    pub fn name(self) -> &'static str {
        match self {
            Stage::Handle => "handle",
            Stage::Wait => "wait",
            Stage::Send => "send",
        }
    }
}

/// The metrics of one API on one shard.
#[derive(Debug)]
pub struct ApiMetrics {
    /// The time of all stages together.
    pub time: Histogram,
    stages: [Histogram; Stage::ALL.len()],
    versions: [Cell; VERSION_SLOTS],
    errors: [Cell; ERROR_SLOTS],
}

impl ApiMetrics {
    #[cold]
    fn new() -> Box<ApiMetrics> {
        Box::new(ApiMetrics {
            time: Histogram::default(),
            stages: Default::default(),
            versions: Default::default(),
            errors: std::array::from_fn(|_| Cell::default()),
        })
    }

    pub fn stage(&self, stage: Stage) -> &Histogram {
        &self.stages[stage as usize]
    }

    pub fn count_error(&self, code: i16) {
        let slot = usize::try_from(i32::from(code) + 1).unwrap_or(usize::MAX);
        self.errors[slot.min(ERROR_SLOTS - 1)].increment();
    }

    /// The error codes that were counted, with their counts.
    pub fn errors(&self) -> impl Iterator<Item = (i16, u64)> {
        counted(&self.errors, -1)
    }

    /// The versions that were requested, with their counts.
    pub fn versions(&self) -> impl Iterator<Item = (i16, u64)> {
        counted(&self.versions, 0)
    }
}

fn counted(cells: &[Cell], first: i16) -> impl Iterator<Item = (i16, u64)> {
    let counts = (first..).zip(cells.iter().map(Cell::get));
    counts.filter(|(_, count)| *count > 0)
}

/// The metrics of each API. They are created with its first request.
#[derive(Debug)]
pub struct Apis([OnceLock<Box<ApiMetrics>>; API_SLOTS]);

impl Default for Apis {
    fn default() -> Apis {
        Apis(std::array::from_fn(|_| OnceLock::new()))
    }
}

impl Apis {
    pub fn of(&self, api: ApiKey) -> &ApiMetrics {
        self.0[api.code() as usize].get_or_init(ApiMetrics::new)
    }

    pub fn if_used(&self, api: ApiKey) -> Option<&ApiMetrics> {
        self.0[api.code() as usize].get().map(|it| &**it)
    }

    /// The number of requests to an API.
    pub fn requests(&self, api: ApiKey) -> u64 {
        let versions = self.if_used(api).into_iter().flat_map(ApiMetrics::versions);
        versions.map(|(_, count)| count).sum()
    }
}

/// The Fetch requests of consumers and of followers. Each also counts for its API.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Fetches([OnceLock<Box<ApiMetrics>>; 2]);

impl Fetches {
    #[doc(hidden)]
    pub fn of(&self, is_follower: bool) -> &ApiMetrics {
        self.0[usize::from(is_follower)].get_or_init(ApiMetrics::new)
    }

    /// Counts a request with a version that is served.
    #[doc(hidden)]
    pub fn count(&self, is_follower: bool, version: i16) {
        self.of(is_follower).versions[version as usize].increment();
    }
}

/// A cell for each quota.
#[derive(Debug, Default)]
pub struct QuotaCells([Cell; Quota::ALL.len()]);

impl QuotaCells {
    /// The quota's cell.
    pub fn of(&self, quota: Quota) -> &Cell {
        &self.0[quota as usize]
    }
}

/// The last reading of a limit.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct LimitCells {
    pub used: Cell,
    pub max: Cell,
    pub refusals: Cell,
}

/// The cells of each limit that clients can use up.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Limits([LimitCells; Limit::ALL.len()]);

impl Limits {
    #[doc(hidden)]
    pub fn of(&self, limit: Limit) -> &LimitCells {
        &self.0[limit as usize]
    }
}

/// The metrics of one shard. Only that shard writes them.
#[derive(Debug, Default)]
#[repr(align(128))]
pub struct ShardMetrics {
    /// Connections of the shard, including those that other shards are sending to it. This is the only cell that every
    /// shard writes.
    pub placed: AtomicU64,
    /// Connections that are open.
    pub connections: Cell,
    /// Connections that were accepted or adopted since the start.
    pub connections_total: Cell,
    pub apis: Apis,
    #[doc(hidden)]
    pub fetches: Fetches,
    /// Changes of led partitions that have taken replicas out of the ISR, and that have added some.
    #[doc(hidden)]
    pub isr_shrinks: Cell,
    #[doc(hidden)]
    pub isr_expands: Cell,
    /// The questions of scrapes.
    pub mailbox: Mailbox,
    /// Requests that ended their connection: malformed, of a version that is not served, or failed with `acks=0`.
    pub refused_requests: Cell,
    /// Bytes received from clients.
    pub bytes_in: Cell,
    /// Bytes sent to clients.
    pub bytes_out: Cell,
    /// Record bytes sent from the tail buffers.
    pub fetch_tail_bytes: Cell,
    /// Record bytes that went from file to socket in the kernel.
    pub fetch_sendfile_bytes: Cell,
    /// Record bytes from files that were copied through user space.
    pub fetch_copied_bytes: Cell,
    /// Share sessions that are open.
    pub share_sessions: Cell,
    /// Records written to dead-letter topics.
    pub dead_letters: Cell,
    /// Records that were archived without a dead letter, because their group's topic was removed from its settings.
    pub dropped_dead_letters: Cell,
    /// Share-partitions whose last attempt to write dead letters has failed.
    pub stalled_dead_letters: Cell,
    /// Records appended.
    pub records_in: Cell,
    /// Batches appended.
    pub batches_in: Cell,
    /// Bytes of batches appended.
    pub record_bytes_in: Cell,
    /// Batches that were already stored, so only the answer was repeated.
    pub duplicate_batches: Cell,
    /// Writes to segments and journals.
    pub disk_writes: Cell,
    /// Bytes of those writes, including padding.
    pub disk_write_bytes: Cell,
    /// Syncs of segments and journals.
    pub disk_syncs: Cell,
    /// The part of the written bytes that went to journals.
    #[doc(hidden)]
    pub journal_bytes: Cell,
    /// Small pieces for which no journal had room.
    #[doc(hidden)]
    pub journal_misses: Cell,
    /// The memory of the requests in flight. Other shards read it, and the page does not show it.
    #[doc(hidden)]
    pub in_flight_bytes: Cell,
    pub disk_write_time: Histogram,
    pub disk_sync_time: Histogram,
    /// Reads that needed a file.
    pub cold_reads: Cell,
    /// Bytes that were read into the page cache before they were sent.
    pub disk_read_bytes: Cell,
    /// Calls to other shards on behalf of a request.
    pub hops: Cell,
    /// Messages sent to other shards and to the control thread.
    pub mesh_messages: Cell,
    /// The memory of all tail buffers.
    pub tail_bytes: Cell,
    /// Partitions that the shard owns.
    pub partitions: Cell,
    /// Partitions that this broker leads.
    pub leader_partitions: Cell,
    /// Led partitions with a replica that is not in sync.
    pub under_replicated_partitions: Cell,
    /// Led partitions that refuse acks=all, because too few replicas are in sync.
    pub under_min_isr_partitions: Cell,
    /// Partitions that cannot be compacted, because a segment is damaged.
    pub uncleanable_partitions: Cell,
    /// The largest share of a log that was never compacted, in percent.
    pub dirty_percent_max: Cell,
    /// Logs that were compacted.
    pub compactions: Cell,
    /// Bytes that compactions have read.
    pub compaction_read_bytes: Cell,
    /// Bytes that compactions have written.
    pub compaction_written_bytes: Cell,
    /// Partitions that refuse everything after a disk failed them.
    pub poisoned_partitions: Cell,
    /// Partitions with damaged records.
    pub damaged_partitions: Cell,
    /// Bytes of segments that were checked for damage.
    pub scrubbed_bytes: Cell,
    /// Group coordinators whose log cannot be read.
    pub unreadable_coordinators: Cell,
    /// Fetches that wait for records.
    pub parked_fetches: Cell,
    /// Replicas that get their records in a stream.
    #[doc(hidden)]
    pub streamed_replicas: Cell,
    /// The load of the shard's partitions, in bytes per second.
    #[doc(hidden)]
    pub partition_load: Cell,
    /// Partitions that the shard has given to others.
    #[doc(hidden)]
    pub handovers: Cell,
    /// Connections that the shard has given to others.
    #[doc(hidden)]
    pub connection_handovers: Cell,
    /// 1 if the shard is in the active set.
    #[doc(hidden)]
    pub active: Cell,
    #[doc(hidden)]
    pub remote: RemoteCells,
    #[doc(hidden)]
    pub memory: MemoryCells,
    /// Events that the audit file or topic has missed.
    pub audit_dropped: Cell,
    /// Events that wait for the audit file or topic.
    pub audit_waiting: Cell,
    /// Requests and connections that exceeded a quota.
    pub throttled: QuotaCells,
    /// The sum of their throttle times.
    pub throttled_ms: QuotaCells,
    #[doc(hidden)]
    pub limits: Limits,
}

impl ShardMetrics {
    /// Counts a request with a version that is served.
    pub fn count_request(&self, api: ApiKey, version: i16) {
        self.apis.of(api).versions[version as usize].increment();
    }

    /// Counts a request or a connection that exceeded a quota.
    pub fn throttled(&self, quota: Quota, ms: i32) {
        self.throttled.of(quota).increment();
        self.throttled_ms.of(quota).add(ms.unsigned_abs().into());
    }
}
