//! Decides which core may compact a log. One log at a time is compacted in the whole broker, and the cores take turns.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard};

use crate::base::{ShardId, lock};
use crate::log::compaction::Inflow;

/// The cores that have something to compact, in the order in which they came.
#[derive(Debug, Default)]
pub struct Turns(Mutex<VecDeque<ShardId>>);

impl Turns {
    /// True if it is this core's turn. Otherwise it has a place in the line from now on.
    pub fn is_next(&self, shard: ShardId) -> bool {
        let mut line = self.line();
        if !line.contains(&shard) {
            line.push_back(shard);
        }
        line.front() == Some(&shard)
    }

    /// Ends a core's turn, or its wait.
    pub fn leave(&self, shard: ShardId) {
        self.line().retain(|waiting| *waiting != shard);
    }

    fn line(&self) -> MutexGuard<'_, VecDeque<ShardId>> {
        lock(&self.0)
    }
}

/// The appends of each core, which share the disks with the compaction.
#[derive(Debug, Default)]
pub struct Inflows(Mutex<BTreeMap<ShardId, Inflow>>);

impl Inflows {
    pub fn report(&self, shard: ShardId, inflow: Inflow) {
        self.by_shard().insert(shard, inflow);
    }

    pub fn total(&self) -> Inflow {
        let all = self.by_shard();
        Inflow {
            compacted: all.values().map(|it| it.compacted).sum(),
            others: all.values().map(|it| it.others).sum(),
        }
    }

    fn by_shard(&self) -> MutexGuard<'_, BTreeMap<ShardId, Inflow>> {
        lock(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cores_take_turns() {
        let turns = Turns::default();
        let [a, b] = [ShardId(0), ShardId(1)];
        assert!(turns.is_next(a) && !turns.is_next(b) && turns.is_next(a));
        turns.leave(a);
        assert!(!turns.is_next(a) && turns.is_next(b));
        turns.leave(b);
        assert!(turns.is_next(a));
    }
}
