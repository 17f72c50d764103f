//! Limits the memory of responses that clients do not read.
//!
//! While that memory is full, requests with large responses wait. Only a client can free it, so connections that make no progress are
//! closed before that happens. Without a shortage, a client may pause for as long as it likes.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::sync::{Mutex, MutexGuard, Semaphore};

use crate::base::{MonoMs, ShardId};
use crate::io::send_queue::SendQueue;
use crate::io::timer::sleep;
use crate::io::tls::records::CHUNK_BYTES;
use crate::limits::{
    BULK_GATHER_POLL_MS, FETCH_MEMORY_DIVISOR, GATHERS_MAX, RESPONSE_FREE_BYTES,
    RESPONSE_MEMORY_POLL_MS, RESPONSE_MS_MAX, RESPONSE_STALL_MS, SHARD_MEMORY_BYTES_MIN,
};
use crate::protocol::ApiKey;
use crate::shard::calls::spawn;
use crate::shard::memory::{Bulk, Memory, QueueCharge};
use crate::shard::peers::pressure::{RoomWait, Waiters};

/// Decides when the requests of a shard may start to build their responses.
pub(crate) struct Responses {
    memory: Arc<Memory>,
    /// The memory for the partition lists of fetches in progress, and the full size of its budget.
    fetch_bytes: Cell<usize>,
    fetch_bytes_full: usize,
    /// The turns of requests that collect results from the shards.
    pub gathers: Semaphore,
    /// These have their own turns, so that consumers do not wait behind monitoring.
    pub offset_fetches: Semaphore,
    /// Held by the request for which this shard is in the broker's queue of bulk requests.
    bulk: [Mutex<()>; 2],
    waiting: Waiters,
    /// True while a task is going to wake the waiting connections.
    has_waker: Cell<bool>,
}

/// True if a small request can have a large response. Produces, commits and heartbeats never wait for the memory of responses.
pub(crate) fn may_be_large(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Fetch
            | ApiKey::ShareFetch
            | ApiKey::Metadata
            | ApiKey::OffsetFetch
            | ApiKey::ConsumerGroupDescribe
            | ApiKey::ShareGroupDescribe
            | ApiKey::StreamsGroupDescribe
            | ApiKey::DescribeAcls
            | ApiKey::DescribeClientQuotas
            | ApiKey::DescribeConfigs
            | ApiKey::DescribeDelegationToken
            | ApiKey::DescribeGroups
            | ApiKey::DescribeLogDirs
            | ApiKey::DescribeProducers
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::DescribeTopicPartitions
            | ApiKey::DescribeTransactions
            | ApiKey::DescribeUserScramCredentials
            | ApiKey::ListConfigResources
            | ApiKey::ListGroups
            | ApiKey::ListPartitionReassignments
            | ApiKey::ListTransactions
    )
}

impl Responses {
    pub(super) fn new(memory: Arc<Memory>, shards: usize) -> Responses {
        Responses {
            fetch_bytes_full: (memory.initial_limit / shards).max(SHARD_MEMORY_BYTES_MIN as usize)
                / FETCH_MEMORY_DIVISOR,
            memory,
            fetch_bytes: Cell::new(0),
            gathers: Semaphore::new(GATHERS_MAX),
            offset_fetches: Semaphore::new(GATHERS_MAX),
            bulk: Default::default(),
            waiting: Waiters::default(),
            has_waker: Cell::new(false),
        }
    }

    /// Ready when a request that [may have a large response](may_be_large) can start.
    pub(crate) fn poll_room(
        self: &Rc<Self>,
        cx: &mut Context<'_>,
        wait: &mut RoomWait,
        api: ApiKey,
    ) -> Poll<()> {
        // This limit does not shrink, so that waiting fetches alone never reach it. They keep their memory as long as their clients like.
        let lacks_room = api == ApiKey::Fetch && self.fetch_bytes() > 2 * self.fetch_bytes_full;
        if !lacks_room && self.memory.has_room_for_responses() {
            return Poll::Ready(());
        }
        if !self.has_waker.replace(true) {
            spawn(self.clone().wake_with_room());
        }
        self.waiting.poll(cx, wait)
    }

    /// Polls, because other shards free the memory without a signal.
    async fn wake_with_room(self: Rc<Self>) {
        loop {
            sleep(Duration::from_millis(RESPONSE_MEMORY_POLL_MS)).await;
            if self.memory.has_room_for_responses() {
                self.has_waker.set(false);
                return self.waiting.wake_all();
            }
        }
    }

    /// Waits until no other request of this kind runs on any shard, and until its response would have room.
    pub(crate) async fn bulk_turn(&self, shard: ShardId, kind: Bulk) -> BulkTurn<'_> {
        let (memory, _local) = (&*self.memory, self.bulk[kind as usize].lock().await);
        memory.bulk_queue(kind).push(shard);
        let turn = BulkTurn {
            memory,
            shard,
            kind,
            _local,
        };
        let is_first = || memory.bulk_queue(kind).first() == Some(&shard);
        while !(is_first() && memory.has_room_for_responses()) {
            sleep(Duration::from_millis(BULK_GATHER_POLL_MS)).await;
        }
        turn
    }

    pub(crate) fn fetch_bytes(&self) -> usize {
        self.fetch_bytes.get()
    }

    /// True if the fetches in progress may all wait for records.
    pub(crate) fn may_fetches_wait(&self) -> bool {
        self.fetch_bytes() <= self.memory.scaled(self.fetch_bytes_full)
    }

    /// The thousandths of the budget for waiting fetches that are in use.
    pub(crate) fn fetch_budget_used(&self) -> u64 {
        let budget = self.memory.scaled(self.fetch_bytes_full).max(1);
        (self.fetch_bytes() * 1000 / budget) as u64
    }

    pub(crate) fn charge_fetch(&self, bytes: usize) -> FetchCharge<'_> {
        self.fetch_bytes.update(|it| it + bytes);
        let total = &self.fetch_bytes;
        FetchCharge { total, bytes }
    }
}

/// A shard's place in the queue of bulk requests.
pub(crate) struct BulkTurn<'a> {
    memory: &'a Memory,
    shard: ShardId,
    kind: Bulk,
    _local: MutexGuard<'a, ()>,
}

impl Drop for BulkTurn<'_> {
    fn drop(&mut self) {
        self.memory
            .bulk_queue(self.kind)
            .retain(|it| *it != self.shard);
    }
}

/// Counts the partition list of a fetch until it is dropped.
pub(crate) struct FetchCharge<'a> {
    total: &'a Cell<usize>,
    bytes: usize,
}

impl Drop for FetchCharge<'_> {
    fn drop(&mut self) {
        self.total.update(|it| it - self.bytes);
    }
}

/// The responses of a connection that its socket has not taken at once. They count until all of them are sent.
pub(crate) struct Backlog {
    /// When the oldest response that was counted began to wait.
    since: MonoMs,
    /// The bytes that were queued at that time and are not sent yet.
    oldest_bytes: u64,
    /// True if another response was queued after the count.
    pub is_outdated: bool,
    charge: QueueCharge,
    has_chunks: bool,
}

impl Backlog {
    /// Visits each piece of the queue.
    pub(crate) fn count(
        memory: &Arc<Memory>,
        queue: &SendQueue,
        has_tls: bool,
        earlier: Option<Backlog>,
        now: MonoMs,
    ) -> Backlog {
        let unsent = earlier.filter(|it| it.oldest_bytes > 0);
        let (since, oldest_bytes) =
            unsent.map_or((now, queue.len_bytes()), |it| (it.since, it.oldest_bytes));
        let encrypted = if has_tls { CHUNK_BYTES } else { 0 };
        Backlog {
            since,
            oldest_bytes,
            is_outdated: false,
            charge: memory.charge_queue(queue.owned_bytes() + encrypted),
            has_chunks: queue.has_chunks(),
        }
    }

    pub(crate) fn note_sent(&mut self, bytes: u64) {
        self.oldest_bytes = self.oldest_bytes.saturating_sub(bytes);
    }

    /// True if there is no memory to keep a new backlog.
    pub(crate) fn is_unaffordable(&self, memory: &Memory) -> bool {
        self.charge.bytes > CHUNK_BYTES + RESPONSE_FREE_BYTES
            && memory.is_overdrawn_without(self.charge.bytes)
    }

    /// True if it makes no progress or takes too long, and holds memory that others need.
    pub(crate) fn is_overdue(&self, memory: &Memory, last_active: MonoMs, now: MonoMs) -> bool {
        let is_late = now >= last_active.max(self.since).plus_ms(RESPONSE_STALL_MS)
            || now >= self.since.plus_ms(RESPONSE_MS_MAX);
        is_late
            && (self.charge.bytes > RESPONSE_FREE_BYTES && memory.are_responses_crowded()
                || self.has_chunks && memory.has_pinned_chunks.load(Relaxed)
                || memory.are_sockets_crowded())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::io::send_queue::Piece;

    const START: MonoMs = MonoMs(1000);

    /// Responses may use 8 MiB of it, and 128 sockets may be full.
    fn memory() -> Arc<Memory> {
        Arc::new(Memory::within(64 << 20))
    }

    fn backlog(memory: &Arc<Memory>, bytes: usize) -> Backlog {
        let mut queue = SendQueue::new();
        queue.push(Piece::Vec(vec![0; bytes]));
        Backlog::count(memory, &queue, false, None, START)
    }

    #[test]
    fn a_stalled_response_is_overdue_only_while_its_memory_is_needed() {
        let (memory, stalled) = (memory(), START.plus_ms(RESPONSE_STALL_MS));
        let [small, large, other] = [100, 4 << 20, 3 << 20].map(|it| backlog(&memory, it));
        assert!(large.is_overdue(&memory, START, stalled));
        assert!(!large.is_overdue(&memory, START.plus_ms(1), stalled));
        assert!(!small.is_overdue(&memory, START, stalled));
        let end = START.plus_ms(RESPONSE_MS_MAX);
        assert!(large.is_overdue(&memory, end, end));
        drop(other);
        assert!(!large.is_overdue(&memory, START, end));
        let _sockets = Vec::from_iter((0..127).map(|_| backlog(&memory, 1)));
        assert!(small.is_overdue(&memory, START, stalled));
    }

    #[test]
    fn a_client_that_keeps_reading_pipelined_responses_is_not_overdue() {
        let (memory, end) = (memory(), START.plus_ms(RESPONSE_MS_MAX));
        let mut queue = SendQueue::new();
        queue.push(Piece::Vec(vec![0; 7 << 20]));
        for (sent, is_overdue) in [(99, true), (100, false)] {
            let mut earlier = backlog(&memory, 100);
            earlier.note_sent(sent);
            let later = Backlog::count(&memory, &queue, false, Some(earlier), end);
            assert_eq!(later.is_overdue(&memory, end, end), is_overdue);
        }
    }

    #[test]
    fn a_response_of_any_size_is_affordable_alone() {
        let memory = memory();
        let huge = backlog(&memory, 13 << 20);
        assert!(!huge.is_unaffordable(&memory));
        assert!(backlog(&memory, 1 << 20).is_unaffordable(&memory));
        assert!(!backlog(&memory, 100).is_unaffordable(&memory));
    }
}
