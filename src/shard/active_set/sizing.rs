//! Decides once a second how many shards the load needs. A saturated shard does not wait for this: it grows the set itself.

use crate::limits::{
    GATHERED_BROKER_LOAD_MIN, GATHERED_UTILIZATION_MAX, SHRINK_WAIT_SECONDS_MAX,
    SHRINK_WAIT_SECONDS_MIN,
};

/// The work of a shard in the last second.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Demand {
    /// In thousandths.
    pub utilization: u64,
    /// The busy partitions.
    pub partitions: usize,
    /// Each partition on such a shard syncs its own segment, so gathering there multiplies the syncs.
    pub has_failed_journal: bool,
}

/// The highest demands on any active shard, if each shard gave its work to the one with its number modulo `size`.
pub(crate) fn peak(demands: &[Demand], size: u16) -> Demand {
    let mut peak = Demand::default();
    for active in 0..size.into() {
        let folded = || demands.iter().skip(active).step_by(size.into());
        peak.utilization = peak
            .utilization
            .max(folded().map(|it| it.utilization).sum());
        peak.partitions = peak.partitions.max(folded().map(|it| it.partitions).sum());
    }
    peak
}

pub(crate) struct Sizing {
    partitions_max: usize,
    /// The result of the last decision.
    size: u16,
    /// The seconds in a row in which fewer shards would have been enough, and the most shards that one of them needed.
    light_seconds: u32,
    needed: u16,
    wait_seconds: u32,
    seconds_since_shrink: Option<u32>,
}

impl Sizing {
    pub(crate) fn new(shards: u16, partitions_max: usize) -> Sizing {
        Sizing {
            partitions_max,
            size: shards,
            light_seconds: 0,
            needed: 0,
            wait_seconds: SHRINK_WAIT_SECONDS_MIN,
            seconds_since_shrink: None,
        }
    }

    /// Returns the next size of the set, and the reason for the log. `load` is the total load of all partitions, in bytes per second.
    pub(crate) fn decide(
        &mut self,
        size: u16,
        demands: &[Demand],
        load: u64,
    ) -> (u16, &'static str) {
        let shards = demands.len() as u16;
        self.adjust_wait(size > self.size);
        // The margins keep a load near a limit from moving back and forth.
        let fits = |size: &u16| {
            let peak = peak(demands, *size);
            peak.utilization <= GATHERED_UTILIZATION_MAX
                && peak.partitions <= self.partitions_max - self.partitions_max / 8
        };
        let sizes = (0..u16::BITS).map(|power| 1 << power);
        let smaller = sizes.take_while(|it| *it < size).find(fits);
        // After a burst, the load takes a while to decay, but no partition is busy.
        let has_load =
            load >= GATHERED_BROKER_LOAD_MIN && demands.iter().any(|it| it.partitions > 0);
        match smaller.filter(|_| has_load && size == self.size) {
            Some(needed) => {
                self.light_seconds += 1;
                self.needed = self.needed.max(needed);
            }
            None => (self.light_seconds, self.needed) = (0, 0),
        }
        let (next, reason) = if load < GATHERED_BROKER_LOAD_MIN / 8 {
            (shards, "the broker is idle")
        } else if demands.iter().any(|it| it.has_failed_journal) {
            (shards, "a journal has failed")
        } else if peak(demands, size).partitions > self.partitions_max {
            let doubled = size.saturating_mul(2).min(shards);
            (doubled, "a core has too many busy partitions")
        } else if self.light_seconds >= self.wait_seconds {
            (self.light_seconds, self.seconds_since_shrink) = (0, Some(0));
            (std::mem::take(&mut self.needed), "the load is light")
        } else {
            (size, "no change")
        };
        self.size = next;
        (next, reason)
    }

    /// A load with regular bursts stays spread, because the wait grows beyond their period.
    fn adjust_wait(&mut self, has_grown: bool) {
        match self.seconds_since_shrink.take() {
            Some(_) if has_grown => {
                self.wait_seconds = (2 * self.wait_seconds).min(SHRINK_WAIT_SECONDS_MAX);
            }
            Some(SHRINK_WAIT_SECONDS_MAX..) => self.wait_seconds = SHRINK_WAIT_SECONDS_MIN,
            since => self.seconds_since_shrink = since.map(|it| it + 1),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARDS: u16 = 24;

    /// Returns the size after some seconds of a load that the active shards share evenly.
    fn run(
        sizing: &mut Sizing,
        mut size: u16,
        seconds: u32,
        utilization: u64,
        partitions: usize,
    ) -> u16 {
        for _ in 0..seconds {
            let mut demands = [Demand::default(); SHARDS as usize];
            demands[..size.into()].fill(Demand {
                utilization: utilization / u64::from(size),
                partitions: partitions / usize::from(size),
                has_failed_journal: false,
            });
            size = sizing.decide(size, &demands, utilization << 16).0;
        }
        size
    }

    #[test]
    fn the_set_shrinks_to_what_the_load_needs_after_ten_seconds() {
        for (utilization, partitions, size) in [
            (480, 96, 1),
            (2400, 96, 4),
            (480, 960, 4),
            (12_000, 96, SHARDS),
            (480, 0, SHARDS),
        ] {
            let sizing = &mut Sizing::new(SHARDS, 512);
            assert_eq!(run(sizing, SHARDS, 9, utilization, partitions), SHARDS);
            assert_eq!(run(sizing, SHARDS, 1, utilization, partitions), size);
            assert_eq!(run(sizing, size, 1000, utilization, partitions), size);
        }
    }

    #[test]
    fn the_set_grows_for_many_partitions_and_when_the_broker_is_idle() {
        let sizing = &mut Sizing::new(SHARDS, 512);
        assert_eq!(run(sizing, SHARDS, 10, 480, 96), 1);
        assert_eq!(run(sizing, 1, 100, 480, 1500), 4);
        assert_eq!(run(sizing, 4, 100, 0, 0), SHARDS);
    }

    #[test]
    fn the_load_stays_spread_after_a_journal_has_failed() {
        let sizing = &mut Sizing::new(SHARDS, 512);
        let mut size = run(sizing, SHARDS, 10, 480, 96);
        let mut demands = [Demand::default(); SHARDS as usize];
        demands[0] = Demand {
            utilization: 480,
            partitions: 96,
            has_failed_journal: true,
        };
        for _ in 0..100 {
            size = sizing.decide(size, &demands, 480 << 16).0;
            assert_eq!(size, SHARDS);
        }
    }

    #[test]
    fn a_burst_in_each_minute_keeps_the_load_spread() {
        let sizing = &mut Sizing::new(SHARDS, 512);
        let sizes = [(); 5].map(|()| {
            run(sizing, SHARDS, 2, 20_000, 96);
            run(sizing, SHARDS, 58, 480, 96)
        });
        assert_eq!(sizes, [1, 1, 1, SHARDS, SHARDS]);
        assert_eq!(run(sizing, SHARDS, 400, 480, 96), 1);
        assert_eq!(run(sizing, SHARDS, 11, 480, 96), 1);
    }
}
