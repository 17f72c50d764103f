//! Spreads busy partitions over the cores. A shard with clearly more [load](super::hosted::load) than another one hands some of its
//! partitions over to it.

use std::cmp::Reverse;
use std::rc::Rc;
use std::time::Duration;

use crate::base::ShardId;
use crate::base::defects::{Defect, has};
use crate::io::executor;
use crate::io::timer::sleep;
use crate::limits::{
    HANDED_OVER_TOGETHER_MAX, HANDOVER_RETRY_MS, LOAD_MOVED_MIN, UNEVEN_PASSES_MIN,
    UPKEEP_INTERVAL_MS,
};
use crate::shard::Shard;
use crate::shard::calls::oneshot::join_all;
use crate::shard::hosted::Hosted;

/// The loads of all cores, as one of them sees them.
#[derive(Debug)]
struct Loads {
    all: Vec<u64>,
    own: ShardId,
    /// The smallest difference that is worth a handover.
    gap_min: u64,
}

impl Loads {
    fn of(shard: &Shard) -> Loads {
        let all = shard.metrics.of_all_shards().iter();
        Loads {
            all: all.map(|it| it.partition_load.get()).collect(),
            own: shard.id,
            gap_min: shard.config().balance_bytes_per_second(),
        }
    }

    /// The core with the least load, and how much more this one has. `None` if that is within the noise.
    fn lightest(&self) -> Option<(ShardId, u64)> {
        let (index, least) = (0..).zip(&self.all).min_by_key(|(_, load)| **load)?;
        let own = self.all[self.own.index()];
        let gap = own - least;
        (gap >= self.gap_min.max(own / 4)).then_some((ShardId(index), gap))
    }

    /// Counts a partition for a better core, if there is one. The gap has to shrink clearly, or the partition would return.
    fn give(&mut self, load: u64) -> Option<ShardId> {
        let (to, gap) = self.lightest()?;
        (LOAD_MOVED_MIN..=gap / 4 * 3).contains(&load).then(|| {
            self.all[self.own.index()] -= load;
            self.all[to.index()] += load;
            to
        })
    }

    /// The partitions to give away. The largest go first, so that few have to move.
    fn choose<T>(mut self, mut partitions: Vec<T>, load: impl Fn(&T) -> u64) -> Vec<T> {
        partitions.sort_by_key(|it| Reverse(load(it)));
        let chosen = partitions
            .into_iter()
            .filter(|it| self.give(load(it)).is_some());
        chosen.take(HANDED_OVER_TOGETHER_MAX).collect()
    }
}

/// Runs until the shard ends.
pub(super) async fn run_balance(shard: Rc<Shard>) {
    let is_off = shard.config().balance_bytes_per_second() == 0;
    // Clients of cores that are nodes would see a new leader.
    let has_core_nodes = || shard.image().brokers().any(|it| it.cores() > 0);
    if is_off || shard.image().shard_count() == 1 || has_core_nodes() {
        return;
    }
    let mut uneven_passes = 0;
    loop {
        sleep(Duration::from_millis(UPKEEP_INTERVAL_MS)).await;
        let loads = Loads::of(&shard);
        uneven_passes = loads.lightest().map_or(0, |_| uneven_passes + 1);
        if uneven_passes < UNEVEN_PASSES_MIN {
            continue;
        }
        let (mut busy, now) = (shard.partitions.all(), shard.now().mono);
        busy.retain(|it| {
            it.load.get() >= LOAD_MOVED_MIN
                && it.load.stays_until.get() <= now
                && shard.may_hand_over(it)
        });
        give_away(&shard, &loads.choose(busy, |it| it.load.get())).await;
    }
}

async fn give_away(shard: &Rc<Shard>, chosen: &[Rc<Hosted>]) {
    let storage = &shard.partitions.storage;
    let leave = |hosted: &Rc<Hosted>| {
        let (storage, hosted) = (storage.clone(), hosted.clone());
        executor::spawn(async move { storage.leave_journal(&hosted).await })
    };
    if !has(Defect::HandoverKeepsEntries) {
        join_all(chosen.iter().map(leave)).await;
    }
    for hosted in chosen {
        // Other shards may have given theirs to the same core meanwhile.
        match Loads::of(shard).give(hosted.load.get()) {
            Some(to) if shard.hand_over(hosted, to).await => {}
            _ => stay(shard, hosted),
        }
    }
}

fn stay(shard: &Shard, hosted: &Hosted) {
    // Each attempt costs a checkpoint of the journal, and other partitions may have more luck.
    (hosted.load.stays_until).set(shard.now().mono.plus_ms(HANDOVER_RETRY_MS));
    // A move to another data directory needs it outside of the journal, and admits it at its end.
    if !(hosted.moving.borrow().as_ref()).is_some_and(|it| it.has_begun.get()) {
        shard.partitions.storage.admit(hosted);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn chosen(own: &[u64], others: &[u64]) -> Vec<u64> {
        let all = [&[own.iter().sum()], others].concat();
        let loads = Loads {
            all: all.iter().map(|it| it * MIB).collect(),
            own: ShardId(0),
            gap_min: 32 * MIB,
        };
        loads.choose(own.to_vec(), |it| it * MIB)
    }

    #[test]
    fn partitions_move_if_that_makes_the_cores_more_even() {
        assert_eq!(chosen(&[100, 100], &[0]), [100]);
        assert_eq!(chosen(&[100, 100, 100, 100], &[0, 0, 0]), [100; 3]);
        assert_eq!(chosen(&[200, 20, 10], &[0]), [20, 10]);
        assert_eq!(chosen(&[1; 500], &[0]).len(), HANDED_OVER_TOGETHER_MAX);
    }

    #[test]
    fn partitions_stay_if_little_would_be_gained() {
        assert!(chosen(&[200], &[0]).is_empty());
        assert!(chosen(&[100, 100], &[100]).is_empty());
        assert!(chosen(&[10, 10], &[0]).is_empty());
        assert!(chosen(&[10; 50], &[400]).is_empty());
    }
}
