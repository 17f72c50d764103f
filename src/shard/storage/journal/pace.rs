//! Decides when the next block is written. A fast disk is ready after each append, so every record would pay for a page, a write and
//! the wake-ups behind it. Records that have lingered in their client hardly notice a short wait for more of them.

use crate::base::TimestampMs;
use crate::limits::{JOURNAL_LINGERED_MS_MIN, JOURNAL_PACED_BYTES_MAX, JOURNAL_PACED_ENTRIES_MAX};

/// What the last block says about the next one.
#[derive(Default, Debug)]
pub(super) struct Pace {
    /// No entry waits beyond this time.
    due_us: u64,
    /// The entries that are worth waiting for.
    expected: usize,
}

/// A block that is written.
pub(super) struct Round {
    pub began_us: u64,
    pub bytes: usize,
    pub entries: usize,
    /// The other partitions that have asked for an entry during its write.
    pub latecomers: usize,
}

impl Pace {
    /// Clients that wait for their answers can send no more than these entries. So the pause ends when they are all back, and a
    /// single one never has any. Other clients raise the number with each round.
    pub(super) fn after(round: &Round, interval_us: u64) -> Pace {
        let expected = (round.entries + round.latecomers).min(JOURNAL_PACED_ENTRIES_MAX);
        let is_small = round.bytes <= JOURNAL_PACED_BYTES_MAX;
        Pace {
            due_us: round.began_us + interval_us,
            expected: if is_small { expected } else { 0 },
        }
    }

    /// How much longer this number of entries may wait for others.
    pub(super) fn pause_us(&self, waiting: usize, now_us: impl FnOnce() -> u64) -> u64 {
        match waiting < self.expected {
            true => self.due_us.saturating_sub(now_us()),
            false => 0,
        }
    }
}

/// True if a batch whose first record has this timestamp has lingered in its client. Fresh records never wait: their clients may be
/// waiting for each answer.
pub(super) fn has_lingered(began: TimestampMs, now: TimestampMs) -> bool {
    (0..=now.0 - JOURNAL_LINGERED_MS_MIN).contains(&began.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::testing::Random;

    const WRITE_US: u64 = 150;
    const INTERVAL_US: u64 = 1_000;
    const SECOND_US: u64 = 1_000_000;

    /// The entries and the blocks of one second. `answered` may add the time of a further entry.
    fn run(
        mut arrivals: Vec<u64>,
        interval_us: u64,
        answered: impl Fn(u64) -> Option<u64>,
    ) -> (usize, usize) {
        let (mut pace, mut now_us, mut totals) = (Pace::default(), 0, (0, 0));
        while now_us < SECOND_US {
            arrivals.sort_unstable();
            let arrived = |at_us| arrivals.partition_point(|it| *it <= at_us);
            let entries = arrived(now_us);
            if entries == 0 || pace.pause_us(entries, || now_us) > 0 {
                now_us += 10;
                continue;
            }
            let round = Round {
                began_us: now_us,
                bytes: 600 * entries,
                entries,
                latecomers: arrived(now_us + WRITE_US) - entries,
            };
            (pace, now_us) = (Pace::after(&round, interval_us), now_us + WRITE_US);
            arrivals.drain(..entries);
            arrivals.extend((0..entries).filter_map(|_| answered(now_us)));
            totals = (totals.0 + entries, totals.1 + 1);
        }
        totals
    }

    #[test]
    fn independent_entries_share_their_blocks() {
        let mut random = Random(1);
        let arrivals: Vec<u64> = (0..5_000).map(|_| random.next() % SECOND_US).collect();
        let blocks = |interval_us| run(arrivals.clone(), interval_us, |_| None).1;
        assert!(blocks(0) > 3_500, "{}", blocks(0));
        assert!(blocks(INTERVAL_US) < 1_600, "{}", blocks(INTERVAL_US));
    }

    #[test]
    fn clients_that_wait_for_their_answers_lose_at_most_a_fifth() {
        for clients in [1, 2, 5, 12, 64] {
            for trip_us in [50, 200, 600, 3_000] {
                let starts: Vec<u64> = (0..clients).map(|it| it * 70).collect();
                let entries = |us| run(starts.clone(), us, |now_us| Some(now_us + trip_us)).0;
                let (paced, eager) = (entries(INTERVAL_US), entries(0));
                assert!(
                    paced * 10 >= eager * 8,
                    "{clients} at {trip_us}: {paced}, {eager}"
                );
            }
        }
    }

    #[test]
    fn records_that_are_fresh_or_have_no_time_have_not_lingered() {
        let times = [-1, 995, 1_000, 2_000].map(TimestampMs);
        let lingered = times.map(|began| has_lingered(began, TimestampMs(1_000)));
        assert_eq!(lingered, [false, true, false, false]);
    }

    #[test]
    fn nothing_waits_after_a_large_block_or_a_quiet_time() {
        let pace = |bytes| {
            let round = Round {
                began_us: 0,
                bytes,
                entries: 2,
                latecomers: 1,
            };
            Pace::after(&round, INTERVAL_US)
        };
        assert_eq!(pace(1_000).pause_us(1, || 300), 700);
        assert_eq!(pace(1_000).pause_us(1, || INTERVAL_US), 0);
        assert_eq!(pace(JOURNAL_PACED_BYTES_MAX + 1).pause_us(1, || 300), 0);
    }
}
