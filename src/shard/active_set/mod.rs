//! The active set: the first shards of a broker, on which its busy partitions and connections gather.
//!
//! All shards share it. It only advises them: a partition or a connection works on any shard. So relaxed atomics are enough.

pub(super) mod sizing;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, AtomicUsize};

use crate::base::ShardId;
use crate::limits::ACTIVE_SET_GROWTH_FACTOR;
use crate::metadata::ClusterImage;
use sizing::Demand;

pub(crate) struct ActiveSet {
    /// A power of two, or the number of shards.
    size: AtomicU16,
    shards: Box<[Report]>,
}

#[derive(Default)]
struct Report {
    utilization: AtomicU64,
    busy_partitions: AtomicUsize,
    busy_connections: AtomicUsize,
    has_failed_journal: AtomicBool,
}

/// False with a single shard, and if cores are nodes, whose clients would see a new leader.
pub(super) fn can_move_work(image: &ClusterImage) -> bool {
    image.shard_count() > 1 && image.brokers().all(|it| it.cores() == 0)
}

impl ActiveSet {
    /// `None` if the broker always uses all shards.
    pub(crate) fn of(image: &ClusterImage) -> Option<Arc<ActiveSet>> {
        let is_on = image.settings().has_adaptive_placement() && can_move_work(image);
        is_on.then(|| ActiveSet::new(image.shard_count()))
    }

    fn new(shards: u16) -> Arc<ActiveSet> {
        Arc::new(ActiveSet {
            size: shards.into(),
            shards: (0..shards).map(|_| Report::default()).collect(),
        })
    }

    pub(super) fn size(&self) -> u16 {
        self.size.load(Relaxed)
    }

    pub(super) fn contains(&self, shard: ShardId) -> bool {
        shard.0 < self.size()
    }

    /// True if all shards are active.
    pub(super) fn is_full(&self) -> bool {
        usize::from(self.size()) == self.shards.len()
    }

    /// The number of shards whose partitions gather on this one, including itself.
    pub(super) fn shards_served_by(&self, shard: ShardId) -> usize {
        match self.contains(shard) {
            true => self.shards.len().div_ceil(self.size().into()),
            false => 1,
        }
    }

    /// Changes the size, unless another shard has just done so.
    pub(super) fn resize(&self, from: u16, to: u16, reason: &str) {
        let to = to.min(self.shards.len() as u16);
        if from != to && (self.size.compare_exchange(from, to, Relaxed, Relaxed)).is_ok() {
            tracing::info!(from, to, reason, "changed the number of active cores");
        }
    }

    pub(super) fn grow(&self, from: u16) {
        let to = from.saturating_mul(ACTIVE_SET_GROWTH_FACTOR);
        self.resize(from, to, "a core is saturated");
    }

    pub(super) fn report_utilization(&self, shard: ShardId, utilization: u64) {
        (self.shards[shard.index()].utilization).store(utilization, Relaxed);
    }

    pub(super) fn report_busy_partitions(&self, shard: ShardId, count: usize) {
        (self.shards[shard.index()].busy_partitions).store(count, Relaxed);
    }

    pub(super) fn report_failed_journal(&self, shard: ShardId, has_failed: bool) {
        (self.shards[shard.index()].has_failed_journal).store(has_failed, Relaxed);
    }

    /// The last reports of all shards.
    pub(super) fn demands(&self) -> Vec<Demand> {
        let demand = |it: &Report| Demand {
            utilization: it.utilization.load(Relaxed),
            partitions: it.busy_partitions.load(Relaxed),
            has_failed_journal: it.has_failed_journal.load(Relaxed),
        };
        self.shards.iter().map(demand).collect()
    }

    fn busy_connections(&self, shard: ShardId) -> &AtomicUsize {
        &self.shards[shard.index()].busy_connections
    }
}

/// Counts a connection that produces, fetches or commits for its shard, until it is dropped.
pub(super) struct BusyConnection {
    set: Arc<ActiveSet>,
    shard: ShardId,
}

impl BusyConnection {
    pub(super) fn new(set: &Arc<ActiveSet>, shard: ShardId) -> BusyConnection {
        set.busy_connections(shard).fetch_add(1, Relaxed);
        let set = set.clone();
        BusyConnection { set, shard }
    }

    /// The active shard with the fewest busy connections, if this one should move there.
    pub(super) fn better_shard(&self) -> Option<ShardId> {
        let count = |shard| self.set.busy_connections(shard).load(Relaxed);
        let active = (0..self.set.size()).map(ShardId);
        let best = active.min_by_key(|it| count(*it))?;
        let is_better = !self.set.contains(self.shard) || count(best) + 1 < count(self.shard);
        (is_better && best != self.shard).then_some(best)
    }

    pub(super) fn move_to(&mut self, shard: ShardId) {
        *self = BusyConnection::new(&self.set, shard);
    }
}

impl Drop for BusyConnection {
    fn drop(&mut self) {
        self.set.busy_connections(self.shard).fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_follow_the_set_with_at_most_one_move_each() {
        let set = ActiveSet::new(6);
        let mut all = Vec::from_iter((0..8).map(|it| BusyConnection::new(&set, ShardId(it % 6))));
        let mut settle = || {
            for connection in &mut all {
                if let Some(to) = connection.better_shard() {
                    connection.move_to(to);
                }
            }
            assert!(all.iter().all(|it| it.better_shard().is_none()));
            Vec::from_iter((0..6).map(|it| set.busy_connections(ShardId(it)).load(Relaxed)))
        };
        set.resize(6, 1, "test");
        assert_eq!(settle(), [8, 0, 0, 0, 0, 0]);
        set.grow(1);
        assert_eq!(settle(), [2, 2, 2, 2, 0, 0]);
    }

    #[test]
    fn shards_that_are_saturated_together_grow_the_set_once() {
        let set = ActiveSet::new(24);
        set.resize(24, 2, "test");
        set.grow(2);
        set.grow(2);
        assert_eq!(set.size(), 8);
        set.grow(8);
        assert!(set.is_full());
    }
}
