//! The metrics of the shards.
//!
//! Each shard writes its own atomic cells without further synchronization. The control thread reads them when a client
//! requests the page.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::protocol::ApiKey;
use crate::quota::Quota;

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
        i += 1;
    }
};

/// A cell for each API.
#[derive(Debug)]
pub struct ApiCells([Cell; API_SLOTS]);

impl Default for ApiCells {
    fn default() -> ApiCells {
        ApiCells(std::array::from_fn(|_| Cell::default()))
    }
}

impl ApiCells {
    /// The API's cell.
    pub fn of(&self, api: ApiKey) -> &Cell {
        &self.0[api.code() as usize]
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
    pub requests: ApiCells,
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
    /// Records that were archived without a dead letter, because their topic did not take it.
    pub dropped_dead_letters: Cell,
    /// Records appended.
    pub records_in: Cell,
    /// Batches appended.
    pub batches_in: Cell,
    /// Bytes of batches appended.
    pub record_bytes_in: Cell,
    /// Batches that were already stored, so only the answer was repeated.
    pub duplicate_batches: Cell,
    /// Writes to segments.
    pub disk_writes: Cell,
    /// Bytes of those writes, including padding.
    pub disk_write_bytes: Cell,
    /// Syncs of segments.
    pub disk_syncs: Cell,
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
    /// Requests and connections that exceeded a quota.
    pub throttled: QuotaCells,
    /// The sum of their throttle times.
    pub throttled_ms: QuotaCells,
}

impl ShardMetrics {
    pub fn count_request(&self, api: ApiKey) {
        self.requests.of(api).increment();
    }

    /// Counts a request or a connection that exceeded a quota.
    pub fn throttled(&self, quota: Quota, ms: i32) {
        self.throttled.of(quota).increment();
        self.throttled_ms.of(quota).add(ms.unsigned_abs().into());
    }
}
