//! The assignor `simple`. Every member gets a partition and every partition a member, with as little sharing as that allows.
//! Members keep their partitions where the balance permits it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use crate::base::{PartitionIndex, TopicId};
use crate::group::consumer::member::Assignment;

pub(super) const SIMPLE: &str = "simple";

/// A member, as the assignor sees it.
pub(super) struct Subject<'a> {
    /// Members with the same subscription share this, so it is compared without reading it.
    pub(super) topics: Rc<BTreeSet<TopicId>>,
    pub(super) previous: Option<&'a Assignment>,
}

/// The partitions of each member. If members have different subscriptions, each topic is divided by itself, as in Kafka.
pub(super) fn assign(members: &[Subject<'_>], partitions: &Assignment) -> Vec<Assignment> {
    let mut targets = vec![Assignment::new(); members.len()];
    let of = |topic: &TopicId| {
        let (topic, indexes) = (*topic, partitions.get(topic).into_iter().flatten());
        indexes.map(move |index| (topic, *index))
    };
    if let Some(first) = members.first()
        && members.iter().all(|member| member.topics == first.topics)
    {
        let all: Vec<usize> = (0..members.len()).collect();
        let pool = first.topics.iter().flat_map(of).collect();
        divide(pool, &all, members, &mut targets);
        return targets;
    }
    let mut subscribers: BTreeMap<TopicId, Vec<usize>> = BTreeMap::new();
    for (place, member) in members.iter().enumerate() {
        for topic in member.topics.iter() {
            subscribers.entry(*topic).or_default().push(place);
        }
    }
    for (topic, places) in &subscribers {
        divide(of(topic).collect(), places, members, &mut targets);
    }
    targets
}

/// Divides sorted partitions among the members at these places.
fn divide(
    pool: Vec<(TopicId, PartitionIndex)>,
    places: &[usize],
    members: &[Subject<'_>],
    targets: &mut [Assignment],
) {
    let (Some((lowest, _)), Some((highest, _))) = (pool.first(), pool.last()) else {
        return;
    };
    let sharing = places.len().div_ceil(pool.len());
    let seats_before = |rank: usize| (sharing * pool.len() * rank).div_ceil(places.len());
    let mut free_seats = vec![sharing; pool.len()];
    // The members that need more partitions, with the number.
    let mut wanting = VecDeque::new();
    for (rank, &place) in places.iter().enumerate() {
        let mut wanted = seats_before(rank + 1) - seats_before(rank);
        let previous = members[place].previous.into_iter();
        for (topic, indexes) in previous.flat_map(|it| it.range(lowest..=highest)) {
            for index in indexes {
                if let Ok(at) = pool.binary_search(&(*topic, *index))
                    && wanted > 0
                    && free_seats[at] > 0
                {
                    targets[place].entry(*topic).or_default().insert(*index);
                    free_seats[at] -= 1;
                    wanted -= 1;
                }
            }
        }
        wanting.extend((wanted > 0).then_some((place, wanted)));
    }
    for ((topic, index), mut free) in pool.iter().zip(free_seats) {
        // A seat stays free if all members that want more have this partition already.
        let mut untried = wanting.len();
        while free > 0
            && untried > 0
            && let Some((place, mut wanted)) = wanting.pop_front()
        {
            untried -= 1;
            if targets[place].entry(*topic).or_default().insert(*index) {
                free -= 1;
                wanted -= 1;
            }
            wanting.extend((wanted > 0).then_some((place, wanted)));
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const TOPICS: [TopicId; 2] = [TopicId([1; 16]), TopicId([2; 16])];

    fn assigned(
        topics: &[&[TopicId]],
        previous: &[Assignment],
        all: &Assignment,
    ) -> Vec<Assignment> {
        let members = topics.iter().enumerate().map(|(place, topics)| Subject {
            topics: Rc::new(topics.iter().copied().collect()),
            previous: previous.get(place),
        });
        assign(&members.collect::<Vec<_>>(), all)
    }

    proptest! {
        #[test]
        fn nobody_is_idle_and_nothing_is_left_out(
            sizes in prop::collection::vec(1..12usize, 1..5),
            partitions in 1..9i32,
            is_mixed: bool,
        ) {
            let all = TOPICS.map(|it| (it, (0..partitions).map(PartitionIndex).collect()));
            let all = Assignment::from(all);
            let mut targets = Vec::new();
            for size in sizes {
                let of = |place: usize| &TOPICS[..if is_mixed && place % 2 == 1 { 1 } else { 2 }];
                let topics: Vec<_> = (0..size).map(of).collect();
                targets = assigned(&topics, &targets, &all);
                let mut covered = Assignment::new();
                for (target, topics) in targets.iter().zip(&topics) {
                    for (topic, indexes) in target {
                        prop_assert!(topics.contains(topic) && !indexes.is_empty());
                        covered.entry(*topic).or_default().extend(indexes);
                    }
                }
                prop_assert_eq!(&covered, &all);
                let counts = targets.iter().map(|it| it.values().map(BTreeSet::len).sum::<usize>());
                let (least, most) = (counts.clone().min().unwrap(), counts.max().unwrap());
                prop_assert!(least > 0 && (is_mixed || most - least <= 1));
                prop_assert_eq!(&assigned(&topics, &targets, &all), &targets);
            }
        }
    }
}
