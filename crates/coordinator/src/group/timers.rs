//! The timers of a coordinator: one table, with each timer at most once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::base::MonoMs;

/// The timers of groups and members.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Timer {
    /// The session of a member, or of a pending member id, ends.
    Session { group: Arc<str>, member: Arc<str> },
    /// A member of a consumer group must have let its partitions go.
    Rebalance { group: Arc<str>, member: Arc<str> },
    /// The next step of the search for topics that match the patterns of a consumer group.
    Patterns(Arc<str>),
    /// The join phase of a group ends.
    Join(Arc<str>),
    /// The deadline for members to request their assignment.
    Sync(Arc<str>),
    /// The next step of the clean-up.
    Cleanup,
}

#[derive(Debug, Default)]
pub(super) struct Timers {
    deadlines: BTreeMap<Timer, MonoMs>,
    queue: BTreeSet<(MonoMs, Timer)>,
}

impl Timers {
    /// Sets the timer. This replaces its former time.
    pub(super) fn schedule(&mut self, timer: Timer, at: MonoMs) {
        if let Some(before) = self.deadlines.insert(timer.clone(), at) {
            self.queue.remove(&(before, timer.clone()));
        }
        self.queue.insert((at, timer));
    }

    pub(super) fn cancel(&mut self, timer: &Timer) {
        if let Some((timer, at)) = self.deadlines.remove_entry(timer) {
            self.queue.remove(&(at, timer));
        }
    }

    pub(super) fn next_deadline(&self) -> Option<MonoMs> {
        self.queue.first().map(|(at, _)| *at)
    }

    /// The first `count_max` timers that are due at `now`. They stay set. Take each one with
    /// [`take_due`](Self::take_due) before you handle it, because an earlier one may have cancelled it.
    pub(super) fn due(&self, now: MonoMs, count_max: usize) -> Vec<Timer> {
        self.queue
            .iter()
            .take_while(|(at, _)| *at <= now)
            .take(count_max)
            .map(|(_, timer)| timer.clone())
            .collect()
    }

    /// Removes the timer if it is still due. Returns false if it is not.
    pub(super) fn take_due(&mut self, timer: &Timer, now: MonoMs) -> bool {
        let due = self.deadlines.get(timer).is_some_and(|at| *at <= now);
        if due {
            self.cancel(timer);
        }
        due
    }

    pub(super) fn deadline(&self, timer: &Timer) -> Option<MonoMs> {
        self.deadlines.get(timer).copied()
    }

    pub(super) fn is_set(&self, timer: &Timer) -> bool {
        self.deadlines.contains_key(timer)
    }

    pub(super) fn clear(&mut self) {
        self.deadlines.clear();
        self.queue.clear();
    }

    pub(super) fn invariants(&self) {
        assert_eq!(self.deadlines.len(), self.queue.len());
        for (timer, at) in &self.deadlines {
            assert!(self.queue.contains(&(*at, timer.clone())));
        }
    }
}
