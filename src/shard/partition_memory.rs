//! Bounds the state that records leave in a partition's memory: its producers, and the aborted transactions of its active segment.
//!
//! A leader rejects new producers at the limit, and a regular check frees the idle ones. Followers must accept every record, so the check
//! also bounds what they have copied. Both budgets hold for the whole broker, and the shards learn each other's use from the metrics.

use std::cmp::Reverse;
use std::rc::Rc;

use crate::base::{MonoMs, lock};
use crate::io::executor::yield_to_io;
use crate::limits::{
    ABORT_ROLLS_PER_CHECK, ACTIVE_ABORTS_BYTES_MAX, ACTIVE_ABORTS_MEMORY_DIVISOR,
    IDLE_PRODUCERS_PERCENT, PRODUCER_BYTES, PRODUCERS_CHECK_INTERVAL_MS, PRODUCERS_KEPT_MIN,
    PRODUCERS_OVERDRAFT_DIVISOR, SEGMENT_ABORTS_MAX, SEGMENT_ABORTS_MIN, SURVEY_STEP,
};
use crate::log::WriterCounts;
use crate::log::transactions::AbortedTxn;
use crate::node::metrics::{Cell, MemoryCells};
use crate::partition::Partition;
use crate::quota::limit::Limit;
use crate::shard::Shard;
use crate::shard::hosted::Hosted;

const ABORT_BYTES: usize = size_of::<AbortedTxn>();

pub(super) struct PartitionMemory {
    due: MonoMs,
    /// True if the producers exceeded their budget and its overdraft at the previous check.
    was_exceeded: bool,
    /// The highest use since the producers last fitted their budget.
    peak_bytes: usize,
    /// The memory of all producers of the broker, and its limit.
    pub producer_budget: (usize, usize),
    /// The number of producers and the name of the partition with the most.
    pub most_producers: (usize, String),
}

/// The figures of one partition.
struct Counts {
    hosted: Rc<Hosted>,
    /// The entries of its producers.
    producers: usize,
    aborts: usize,
}

impl PartitionMemory {
    pub(super) fn new(now: MonoMs) -> PartitionMemory {
        PartitionMemory {
            due: now,
            was_exceeded: false,
            peak_bytes: 0,
            producer_budget: (0, 0),
            most_producers: Default::default(),
        }
    }

    /// Call this once a second. It visits the partitions that often only while memory is short.
    pub(super) async fn tick(&mut self, shard: &Shard) {
        if shard.now().mono < self.due && shard.partitions.memory.percent() == 100 {
            return;
        }
        self.due = shard.now().mono.plus_ms(PRODUCERS_CHECK_INTERVAL_MS);
        let mut counts = self.count(shard).await;
        publish(shard, &counts);
        self.bound_producers(shard, &mut counts).await;
        bound_aborts(shard, &mut counts);
        publish(shard, &counts);
    }

    /// Also frees the idle producers of the partitions that are near their own limit.
    async fn count(&mut self, shard: &Shard) -> Vec<Counts> {
        let (now, max) = (shard.now().mono, shard.config().limit(Limit::Producers));
        let (mut counts, mut writers) = (Vec::new(), WriterCounts::default());
        let earlier = shard.partitions.counted_producers();
        self.most_producers = Default::default();
        for step in shard.partitions.all().chunks(SURVEY_STEP) {
            for hosted in step {
                let mut state = hosted.state.borrow_mut();
                state.age_producers(now);
                if state.log().producers().len() > max * IDLE_PRODUCERS_PERCENT / 100 {
                    state.forget_idle_producers();
                }
                let producers = state.log().producers().len();
                if producers > self.most_producers.0 {
                    self.most_producers = (producers, hosted.name());
                }
                for (writer, count) in state.log().producers().writers().iter() {
                    writers.add(writer, count);
                }
                counts.push(Counts {
                    hosted: hosted.clone(),
                    producers: state.log().producer_entries(),
                    aborts: state.active_aborts(),
                });
            }
            yield_to_io().await;
        }
        shard.partitions.recount_producers(&earlier, &writers);
        counts
    }

    fn size_producer_budget(&mut self, shard: &Shard) {
        let used: usize = of_shards(shard, |it| &it.producers).iter().sum();
        let known = lock(&shard.partitions.memory.producers).total();
        // The memory of forgotten producers stays in the process. If it counted as another use, each cut would cause the next one.
        if self.peak_bytes <= self.producer_budget.1.max(used) {
            self.peak_bytes = used;
        }
        let default = shard.partitions.memory.table_max(self.peak_bytes);
        self.producer_budget = (
            used,
            shard.config().limit_or(Limit::ProducerMemory, default),
        );
        let room = &shard.partitions.producer_room;
        room.default_bytes.set(Some(default));
        room.unknown
            .set((used / PRODUCER_BYTES).saturating_sub(known));
    }

    /// Idle producers go before the budget is full, so that new ones are rejected only as the last resort.
    async fn bound_producers(&mut self, shard: &Shard, counts: &mut [Counts]) {
        self.size_producer_budget(shard);
        let (used, max) = self.producer_budget;
        if used > max / 100 * IDLE_PRODUCERS_PERCENT {
            forget_producers(counts, Partition::forget_idle_producers).await;
            publish(shard, counts);
        }
        // One check is no proof. Other shards may not have freed their idle producers yet, and a partition that has just moved counts twice.
        let max = max.saturating_add(max / PRODUCERS_OVERDRAFT_DIVISOR);
        let shards = of_shards(shard, |it| &it.producers);
        let is_exceeded = shards.iter().sum::<usize>() > max;
        if std::mem::replace(&mut self.was_exceeded, is_exceeded) && is_exceeded {
            let own_max = fair_share(shards, max) / PRODUCER_BYTES;
            let each = fair_share(counts.iter().map(|it| it.producers).collect(), own_max);
            let shed = |state: &mut Partition| {
                let log = state.log();
                let (producers, entries) = (log.producers().len(), log.producer_entries());
                if entries > each {
                    state.shed_producers((each * producers / entries).max(PRODUCERS_KEPT_MIN));
                }
            };
            forget_producers(counts, shed).await;
        }
    }
}

async fn forget_producers(counts: &mut [Counts], forget: impl Fn(&mut Partition)) {
    let mut work = 0;
    for it in counts {
        work += 1 + it.producers;
        forget(&mut it.hosted.state.borrow_mut());
        it.producers = it.hosted.state.borrow().log().producer_entries();
        if work >= SURVEY_STEP {
            work = 0;
            yield_to_io().await;
        }
    }
}

/// Rolls the segments with the most aborted transactions. The seal then moves those to their files.
fn bound_aborts(shard: &Shard, counts: &mut [Counts]) {
    let budget = shard.partitions.memory.limit() / ACTIVE_ABORTS_MEMORY_DIVISOR;
    let shards = of_shards(shard, |it| &it.active_aborts);
    let own_max = fair_share(shards, budget.min(ACTIVE_ABORTS_BYTES_MAX)) / ABORT_BYTES;
    let mut own: usize = counts.iter().map(|it| it.aborts).sum();
    let candidates = counts
        .iter_mut()
        .filter(|it| it.aborts >= SEGMENT_ABORTS_MIN);
    let (mut candidates, mut rolls) = (Vec::from_iter(candidates), 0);
    candidates.sort_by_key(|it| Reverse(it.aborts));
    for it in candidates {
        if rolls == ABORT_ROLLS_PER_CHECK || (own <= own_max && it.aborts <= SEGMENT_ABORTS_MAX) {
            break;
        }
        let storage = &shard.partitions.storage;
        if storage.change(&it.hosted, |state, out| {
            state.roll_for_aborts(shard.now(), out)
        }) {
            own -= std::mem::take(&mut it.aborts);
            rolls += 1;
        }
    }
}

fn publish(shard: &Shard, counts: &[Counts]) {
    let sum = |count: fn(&Counts) -> usize| counts.iter().map(count).sum::<usize>();
    let cells = &shard.metrics.memory;
    cells
        .producers
        .set((sum(|it| it.producers) * PRODUCER_BYTES) as u64);
    cells
        .active_aborts
        .set((sum(|it| it.aborts) * ABORT_BYTES) as u64);
}

fn of_shards(shard: &Shard, cell: fn(&MemoryCells) -> &Cell) -> Vec<usize> {
    let shards = shard.metrics.of_all_shards().iter();
    shards.map(|it| cell(&it.memory).get() as usize).collect()
}

/// The max-min fair share: the largest size to which all uses can be cut so that their sum fits the budget.
fn fair_share(mut uses: Vec<usize>, mut budget: usize) -> usize {
    uses.sort_unstable();
    for (index, used) in uses.iter().enumerate() {
        let share = budget / (uses.len() - index);
        if *used > share {
            return share;
        }
        budget -= used;
    }
    usize::MAX
}

#[cfg(test)]
mod tests {
    use super::fair_share;

    #[test]
    fn large_users_share_what_small_ones_leave() {
        for (budget, share) in [(0, 0), (15, 5), (70, 30), (159, 99), (160, usize::MAX)] {
            assert_eq!(fair_share(vec![100, 0, 10, 50], budget), share);
        }
    }
}
