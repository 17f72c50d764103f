//! The timeouts of elections. They follow Kafka's settings, and grow with the time that a sync takes.

use std::collections::VecDeque;

use crate::limits::{
    ELECTION_TICKS, LEADER_TIMEOUT_MS_MIN, LEADER_TIMEOUT_SYNCS, SYNC_MS_MAX, SYNC_SAMPLES,
    TICK_MS, VOTING_SYNCS, VOTING_TICKS,
};

/// The timeout that the crate `raft` is configured with.
const RAFT_TIMEOUT_MS: u64 = ELECTION_TICKS as u64 * TICK_MS;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timeouts {
    /// The silence after which followers replace their leader, and a leader without a majority resigns.
    pub leader_ms: u64,
    /// The time that an election gets before the next one begins.
    pub voting_ms: u64,
}

impl Timeouts {
    /// The first two arguments are `controller.quorum.fetch.timeout.ms` and `controller.quorum.election.timeout.ms`, if they are
    /// set. `sync_ms` is the duration of a sync on the slowest voter.
    pub fn new(fetch_ms: Option<u64>, election_ms: Option<u64>, sync_ms: u64) -> Timeouts {
        let sync_ms = sync_ms.min(SYNC_MS_MAX);
        let leader_ms = fetch_ms.map_or(RAFT_TIMEOUT_MS, |it| it.max(LEADER_TIMEOUT_MS_MIN));
        let voting_ms = election_ms.unwrap_or(0).max(VOTING_TICKS as u64 * TICK_MS);
        Timeouts {
            leader_ms: leader_ms.max(LEADER_TIMEOUT_SYNCS * sync_ms),
            voting_ms: voting_ms.max(VOTING_SYNCS * sync_ms),
        }
    }

    pub(crate) fn voting_ticks(self) -> usize {
        (self.voting_ms / TICK_MS) as usize
    }
}

impl Default for Timeouts {
    fn default() -> Timeouts {
        Timeouts::new(None, None, 0)
    }
}

/// The crate `raft` cannot change its election timeout after the start. So its election timer runs slower or faster instead.
#[derive(Default)]
pub(crate) struct ElectionClock {
    remainder_ms: u64,
}

impl ElectionClock {
    /// Returns the number of ticks by which Raft's election timer advances during one real tick.
    pub(crate) fn advance(&mut self, timeouts: Timeouts, has_leader: bool) -> usize {
        let timeout_ms = if has_leader {
            timeouts.leader_ms
        } else {
            timeouts.voting_ms.max(RAFT_TIMEOUT_MS)
        };
        // A remainder from a longer timeout must not make the timer jump.
        let elapsed_ms = self.remainder_ms.min(timeout_ms - 1) + RAFT_TIMEOUT_MS;
        self.remainder_ms = elapsed_ms % timeout_ms;
        (elapsed_ms / timeout_ms) as usize
    }
}

/// Estimates how long a sync takes on this node.
#[derive(Default)]
pub struct SyncTimes {
    latest_ms: VecDeque<u64>,
}

impl SyncTimes {
    pub fn record(&mut self, duration_ms: u64) {
        if self.latest_ms.len() == SYNC_SAMPLES {
            self.latest_ms.pop_front();
        }
        self.latest_ms.push_back(duration_ms);
    }

    /// The median, so that a single stall of a fast disk does not delay the next failover.
    pub fn typical_ms(&self) -> u64 {
        let mut sorted = Vec::from_iter(self.latest_ms.iter().copied());
        sorted.sort_unstable();
        let middle = sorted.len().saturating_sub(1) / 2;
        sorted.get(middle).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_follow_the_settings_and_the_disk() {
        for (fetch_ms, election_ms, sync_ms, expected) in [
            (None, None, 0, (1_000, 300)),
            (None, None, 40, (1_000, 300)),
            (None, None, 700, (5_600, 4_200)),
            (None, None, u64::MAX, (40_000, 30_000)),
            (Some(10_000), Some(5_000), 700, (10_000, 5_000)),
            (Some(0), Some(0), 0, (500, 300)),
        ] {
            let found = Timeouts::new(fetch_ms, election_ms, sync_ms);
            assert_eq!((found.leader_ms, found.voting_ms), expected);
        }
    }

    #[test]
    fn rafts_timer_expires_after_the_timeout() {
        for leader_ms in [500, 1_000, 5_600] {
            let timeouts = Timeouts::new(Some(leader_ms), None, 0);
            let mut clock = ElectionClock::default();
            let ticks = (0..leader_ms / TICK_MS).map(|_| clock.advance(timeouts, true));
            assert_eq!(ticks.sum::<usize>(), ELECTION_TICKS);
        }
    }

    #[test]
    fn one_stall_does_not_count_as_a_slow_disk() {
        let mut times = SyncTimes::default();
        let typical = [2, 3_000, 2, 700, 700, 1, 1].map(|ms| {
            times.record(ms);
            times.typical_ms()
        });
        assert_eq!(typical, [2, 2, 2, 700, 700, 700, 1]);
    }
}
