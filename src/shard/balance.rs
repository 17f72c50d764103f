//! Spreads busy partitions over the cores. A shard with clearly more [load](super::hosted::load) than another one hands some of its
//! partitions over to it.

use std::cmp::Reverse;
use std::rc::Rc;
use std::slice;
use std::time::Duration;

use crate::base::ShardId;
use crate::io::timer::sleep;
use crate::limits::{
    HANDED_OVER_TOGETHER_MAX, HANDOVER_RETRY_MS, LOAD_MOVED_MIN, UNEVEN_PASSES_MIN,
    UPKEEP_INTERVAL_MS,
};
use crate::node::calls::handover::IfBusy;
use crate::shard::Shard;
use crate::shard::active_set::can_move_work;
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
    let Some(mut balancer) = Balancer::new(&shard) else {
        return;
    };
    loop {
        sleep(Duration::from_millis(UPKEEP_INTERVAL_MS)).await;
        balancer.pass(&shard).await;
    }
}

pub(super) struct Balancer {
    uneven_passes: u32,
}

impl Balancer {
    /// `None` if partitions are not balanced.
    pub(super) fn new(shard: &Shard) -> Option<Balancer> {
        let is_on = shard.config().balance_bytes_per_second() > 0;
        (is_on && can_move_work(&shard.image())).then_some(Balancer { uneven_passes: 0 })
    }

    pub(super) async fn pass(&mut self, shard: &Shard) {
        let loads = Loads::of(shard);
        self.uneven_passes = loads.lightest().map_or(0, |_| self.uneven_passes + 1);
        if self.uneven_passes < UNEVEN_PASSES_MIN {
            return;
        }
        let (mut busy, now) = (shard.partitions.all(), shard.now().mono);
        busy.retain(|it| {
            // A coordinator keeps its home, whose memory limits it uses.
            !it.is_internal()
                && it.load.get() >= LOAD_MOVED_MIN
                && it.load.stays_until.get() <= now
                && shard.may_hand_over(it)
        });
        give_away(shard, &loads.choose(busy, |it| it.load.get())).await;
    }
}

async fn give_away(shard: &Shard, chosen: &[Rc<Hosted>]) {
    shard.prepare_handovers(chosen).await;
    for hosted in chosen {
        hosted.load.home.set(None);
        // Other shards may have given theirs to the same core meanwhile.
        if let Some(to) = Loads::of(shard).give(hosted.load.get()) {
            let alone = slice::from_ref(hosted);
            if shard.hand_over(alone, to, IfBusy::Refuse).await.is_empty() {
                continue;
            }
        }
        shard.stay(hosted, HANDOVER_RETRY_MS);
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
