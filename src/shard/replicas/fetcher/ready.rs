//! The partitions that a fetcher asks for, and which of them have changed since its last request. So a request costs what has
//! changed, however many partitions are quiet.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use super::asked::Asked;
use crate::base::{MonoMs, TopicPartition};
use crate::limits::FOLLOWER_SURVEY_MS;
use crate::protocol::messages::fetch::{FetchPartition, FetchRequest};
use crate::shard::replicas::session::Session;

#[derive(Default)]
pub(super) struct Ready {
    pub all: BTreeMap<TopicPartition, Asked>,
    /// `None` if any of them may have changed.
    changed: Option<BTreeSet<TopicPartition>>,
    survey_due: MonoMs,
    surveys: usize,
    /// The last partition with records in the last response.
    pub last_served: Option<TopicPartition>,
}

impl Ready {
    /// True if all partitions need a look. Retention moves the start of a log, for instance, and tells nobody.
    pub(super) fn is_survey_due(&self, now: MonoMs) -> bool {
        self.survey_due <= now
    }

    /// Returns the number of the survey.
    pub(super) fn begin_survey(&mut self, now: MonoMs) -> usize {
        self.all.clear();
        self.changed = None;
        // An extra one must not put off the regular one, which also offers seats in streams.
        if self.is_survey_due(now) {
            self.survey_due = now.plus_ms(FOLLOWER_SURVEY_MS);
            self.surveys += 1;
        }
        self.surveys
    }

    /// With `None`, the partition is not fetched.
    pub(super) fn set(&mut self, id: TopicPartition, asked: Option<Asked>) {
        match asked {
            Some(asked) => self.all.insert(id, asked),
            None => self.all.remove(&id),
        };
        if let Some(changed) = &mut self.changed {
            changed.insert(id);
        }
    }

    /// The next request of a session. Also returns true if it has considered all partitions.
    pub(super) fn request(
        &mut self,
        session: &mut Session,
        wanted: impl Fn(&Asked) -> FetchPartition,
    ) -> (FetchRequest<'static>, bool) {
        let changed = self.changed.replace(BTreeSet::new());
        if let Some(changed) = changed.filter(|_| session.is_incremental()) {
            let change = |id: TopicPartition| (id, self.all.get(&id).map(&wanted));
            return (session.change(changed.into_iter().map(change)), false);
        }
        // The size of a response is limited, so those that had nothing in the last one come first.
        let all = in_turn(&self.all, self.last_served);
        let all = all.map(|(id, asked)| (id.topic, wanted(asked)));
        (session.request(all.collect()), true)
    }
}

/// All entries, beginning after `last`.
fn in_turn<K: Ord + Copy, V>(
    all: &BTreeMap<K, V>,
    last: Option<K>,
) -> impl Iterator<Item = (&K, &V)> {
    let after = last.map_or(Bound::Unbounded, Bound::Excluded);
    let others = last.map(|last| all.range(..=last));
    let after = all.range((after, Bound::Unbounded));
    after.chain(others.into_iter().flatten())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extra_surveys_do_not_put_off_the_regular_one() {
        let mut ready = Ready::default();
        for ms in 0..FOLLOWER_SURVEY_MS {
            ready.begin_survey(MonoMs(0).plus_ms(ms));
        }
        assert!(ready.is_survey_due(MonoMs(0).plus_ms(FOLLOWER_SURVEY_MS)));
    }

    #[test]
    fn each_partition_has_its_turn() {
        let all: BTreeMap<i32, ()> = (1..=4).map(|id| (id, ())).collect();
        for (last, expected) in [
            (None, [1, 2, 3, 4]),
            (Some(2), [3, 4, 1, 2]),
            (Some(4), [1, 2, 3, 4]),
            (Some(0), [1, 2, 3, 4]),
        ] {
            let order: Vec<i32> = in_turn(&all, last).map(|(id, _)| *id).collect();
            assert_eq!(order, expected, "after {last:?}");
        }
    }
}
