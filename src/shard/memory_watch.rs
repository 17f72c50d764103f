//! Measures what uses the memory of the process, and gives a shard's budgets their current sizes.

use std::sync::atomic::Ordering::Relaxed;

use crate::base::MonoMs;
use crate::base::recycle;
use crate::io::memory;
use crate::limits::{MEMORY_LIMIT_INTERVAL_MS, REMOTE_SEGMENT_BYTES};
use crate::node::metrics::{Cell, MemoryCells};
use crate::shard::Shard;
use crate::shard::memory::Measurement;

pub(super) struct MemoryWatch {
    slow_check_due: MonoMs,
}

impl MemoryWatch {
    pub(super) fn new(now: MonoMs) -> MemoryWatch {
        MemoryWatch {
            slow_check_due: now.plus_ms(MEMORY_LIMIT_INTERVAL_MS),
        }
    }

    /// Call this once a second, with the memory that the state of clients uses on all shards.
    pub(super) fn tick(&mut self, shard: &Shard, state_bytes: usize) {
        shard.partitions.storage.unread_tails.expire();
        recycle::trim();
        // A simulation must not depend on its host.
        if cfg!(feature = "sim") {
            return;
        }
        let (now, shared) = (shard.now().mono, &shard.partitions.memory);
        let is_slow_check = now >= self.slow_check_due;
        if is_slow_check {
            self.slow_check_due = now.plus_ms(MEMORY_LIMIT_INTERVAL_MS);
            memory::give_back();
        }
        if shard.id.index() == 0 && shared.percent() < 100 {
            memory::give_back_now();
        }
        publish(shard);
        shard.partitions.storage.pool.begin_second();
        if shard.id.index() == 0 {
            memory::expire_huge_pages();
            let limit = is_slow_check.then(memory::current_limit_bytes).flatten();
            let limit = limit.map_or(shared.limit(), |it| it as usize);
            measure(shard, limit, state_bytes);
        }
        resize(shard);
    }
}

fn publish(shard: &Shard) {
    let (cells, clients) = (&shard.metrics.memory, &shard.clients);
    let pool = &shard.partitions.storage.pool;
    let requests = clients.pressure.in_flight_bytes() + clients.arrivals.held_bytes();
    cells.requests.set(requests as u64);
    cells.fetches.set(clients.responses.fetch_bytes() as u64);
    cells.records.set(pool.held_bytes() as u64);
    cells.has_pinned_chunks.set(pool.is_pinned().into());
    let remote_cache = shard.metrics.remote.cache_bytes.get();
    cells.remote_cache.set(remote_cache);
}

/// The first shard does this for the whole broker.
fn measure(shard: &Shard, limit: usize, state: usize) {
    let (cells, shared) = (&shard.metrics.memory, &shard.partitions.memory);
    let sum = |cell: fn(&MemoryCells) -> &Cell| -> u64 {
        let shards = shard.metrics.of_all_shards().iter();
        shards.map(|it| cell(&it.memory).get()).sum()
    };
    cells.responses.set(shared.response_bytes() as u64);
    cells.client_state.set(state as u64);
    if let Some((count, _)) = shard.partitions.remote_segment_budget() {
        cells
            .remote_segments
            .set((count * REMOTE_SEGMENT_BYTES) as u64);
    }
    let is_pinned = sum(|it| &it.has_pinned_chunks) > 0;
    shared.has_pinned_chunks.store(is_pinned, Relaxed);
    if let Some(used) = memory::anonymous_bytes() {
        let elastic = sum(|it| &it.requests)
            + sum(|it| &it.fetches)
            + sum(|it| &it.responses)
            + sum(|it| &it.remote_cache);
        shared.adjust(Measurement {
            limit,
            fixed: used.saturating_sub(elastic) as usize,
            state,
        });
    }
    cells.budget_percent.set(shared.percent() as u64);
}

fn resize(shard: &Shard) {
    let (shared, clients) = (&shard.partitions.memory, &shard.clients);
    let full = &shard.partitions.storage.buffers;
    clients.pressure.resize(shared.scaled(full.in_flight_bytes));
    clients.arrivals.resize(shared.scaled(full.arriving_bytes));
    clients.crowded_bytes.set(shared.scaled(full.crowded_bytes));
    // Each connection then checks whether it has to end, or may receive more.
    if clients.was_crowded.take()
        || shared.are_responses_crowded()
        || shared.are_sockets_crowded()
        || shared.has_pinned_chunks.load(Relaxed)
    {
        clients.connections.wake_all();
    }
}
