//! Compares the logs of the replicas of a partition.

use std::cmp::Ordering;

/// The end of a replica's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogEnd {
    /// The leader epoch of the last record. `None` if the log has no epochs, or if its broker does not report them.
    pub epoch: Option<i32>,
    /// The offset after the last record.
    pub offset: i64,
}

impl LogEnd {
    /// The end as messages carry it, with a negative number for an unknown epoch.
    pub fn new(epoch: i32, offset: i64) -> LogEnd {
        let epoch = (epoch >= 0).then_some(epoch);
        LogEnd { epoch, offset }
    }

    /// Orders two logs by completeness: the later epoch wins, and then the higher offset. A longer log from an earlier epoch
    /// ends with records that a later leader has replaced.
    pub fn compare(self, other: LogEnd) -> Ordering {
        let by_epoch = self.epoch.zip(other.epoch).map(|(a, b)| a.cmp(&b));
        let by_epoch = by_epoch.unwrap_or(Ordering::Equal);
        by_epoch.then(self.offset.cmp(&other.offset))
    }
}

/// The replica with the most complete log. `describe` also says whether a replica is free of known losses and damage, which
/// decides between equal logs. After that, the first replica wins.
pub fn most_complete<T>(
    replicas: impl IntoIterator<Item = T>,
    describe: impl Fn(&T) -> (LogEnd, bool),
) -> Option<T> {
    replicas.into_iter().reduce(|best, next| {
        let (best_end, is_best_intact) = describe(&best);
        let (next_end, is_next_intact) = describe(&next);
        let by_health = is_next_intact.cmp(&is_best_intact);
        if next_end.compare(best_end).then(by_health).is_gt() {
            next
        } else {
            best
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_later_epoch_wins_and_then_the_longer_log() {
        // The epoch, the end offset and the health of two replicas, and the index of the winner.
        for (replicas, expected) in [
            ([(0, 10, true), (0, 100, true)], 1),
            ([(1, 10, true), (0, 100, true)], 0),
            ([(0, 10, true), (-1, 1000, true)], 1),
            ([(0, 10, true), (0, 10, true)], 0),
            ([(0, 10, false), (0, 10, true)], 1),
            ([(0, 11, false), (0, 10, true)], 0),
        ] {
            let describe = |at: &usize| {
                let (epoch, offset, is_intact) = replicas[*at];
                (LogEnd::new(epoch, offset), is_intact)
            };
            let best = most_complete(0..2, describe);
            assert_eq!(best, Some(expected), "{replicas:?}");
        }
    }
}
