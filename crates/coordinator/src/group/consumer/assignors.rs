//! The assignors of consumer groups.
//!
//! - `uniform` gives all members the same number of partitions, as far as their subscriptions allow it. Members keep what
//!   they have, so few partitions move.
//! - `range` gives each member of a topic a range of its partitions. Topics with the same number of partitions are divided
//!   in the same way.
//!
//! Both then look at [racks](super::racks), which those of Kafka 4.4 do not. With racks, `range` still divides topics in the
//! same way, but a member's partitions need not be neighbours.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use super::member::Assignment;
use super::racks::{Unit, prefer_near};
use crate::base::{PartitionIndex, TopicId};

/// The most rounds in which `uniform` moves partitions. One is enough if all members have the same subscription.
const ROUNDS_MAX: usize = 16;

type Place = (TopicId, PartitionIndex);

/// A member with its subscription.
pub(super) struct Subject<'a> {
    pub(super) id: &'a Arc<str>,
    pub(super) instance_id: Option<&'a Arc<str>>,
    pub(super) rack: Option<&'a str>,
    /// Its place in [`Spec::subscriptions`].
    pub(super) subscription: usize,
    /// The partitions that it should have so far.
    pub(super) previous: Option<&'a Assignment>,
}

/// The members and the topics of a group.
pub(super) struct Spec<'a> {
    pub(super) members: Vec<Subject<'a>>,
    /// The distinct subscriptions. All their topics exist.
    pub(super) subscriptions: Vec<BTreeSet<TopicId>>,
    /// The number of partitions of each topic.
    pub(super) partitions: BTreeMap<TopicId, i32>,
    /// The racks with a replica of each partition. Empty if no member or no broker has a rack.
    pub(super) racks: BTreeMap<Place, Vec<&'a str>>,
}

impl<'a> Spec<'a> {
    /// The topics that have the same subscribers, with these members. The work does not grow with topics times members.
    fn by_subscribers(&self) -> Vec<(Vec<usize>, Vec<TopicId>)> {
        let mut subscribers: BTreeMap<TopicId, Vec<usize>> = BTreeMap::new();
        for (place, topics) in self.subscriptions.iter().enumerate() {
            for topic in topics {
                subscribers.entry(*topic).or_default().push(place);
            }
        }
        let mut alike: BTreeMap<Vec<usize>, Vec<TopicId>> = BTreeMap::new();
        for (topic, subscriptions) in subscribers {
            alike.entry(subscriptions).or_default().push(topic);
        }
        let with_members = |(subscriptions, topics): (Vec<usize>, _)| {
            let is_in = |it: &Subject<'_>| subscriptions.binary_search(&it.subscription).is_ok();
            let members = self.members.iter().enumerate();
            let members = members.filter_map(|(place, it)| is_in(it).then_some(place));
            (members.collect(), topics)
        };
        alike.into_iter().map(with_members).collect()
    }

    /// The racks with the most replicas of this partition of the topics.
    fn best_racks(&self, topics: &[TopicId], partition: PartitionIndex) -> Vec<&'a str> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        let racks = topics
            .iter()
            .filter_map(|it| self.racks.get(&(*it, partition)));
        for rack in racks.flatten() {
            *counts.entry(rack).or_default() += 1;
        }
        let most = counts.values().copied().max();
        counts.retain(|_, count| Some(*count) == most);
        counts.into_keys().collect()
    }
}

/// The name of an assignor that gives each member the same number of partitions.
pub(crate) const UNIFORM: &str = "uniform";
/// The name of an assignor that gives each member a range of each topic.
pub(crate) const RANGE: &str = "range";

/// The new target of each member, in the order of the members.
pub(super) fn assign(assignor: &str, spec: &Spec<'_>) -> Vec<Assignment> {
    match assignor {
        RANGE => range(spec),
        _ => uniform(spec),
    }
}

fn range(spec: &Spec<'_>) -> Vec<Assignment> {
    let mut alike: Vec<(Vec<usize>, i32, Vec<TopicId>)> = Vec::new();
    for (mut members, topics) in spec.by_subscribers() {
        // Static members come first, so that they keep their ranges when others come and go.
        members.sort_by_key(|place| {
            let member = &spec.members[*place];
            (member.instance_id.is_none(), member.instance_id, member.id)
        });
        let mut by_size: BTreeMap<i32, Vec<TopicId>> = BTreeMap::new();
        for topic in topics {
            let partitions = spec.partitions[&topic];
            by_size.entry(partitions).or_default().push(topic);
        }
        let sizes = by_size.into_iter();
        alike.extend(sizes.map(|(partitions, topics)| (members.clone(), partitions, topics)));
    }
    let kept = Owners::for_racks(spec);
    let mut targets = vec![Assignment::new(); spec.members.len()];
    for (members, partitions, topics) in alike {
        let indexes = (0..partitions).map(PartitionIndex);
        let unit = |(index, owner)| Unit {
            racks: spec.best_racks(&topics, index),
            previous: topics
                .iter()
                .find_map(|it| kept.as_ref()?.of.get(&(*it, index)).copied()),
            owner,
        };
        let owners = ranges(&members, partitions as usize);
        let mut units: Vec<_> = indexes.clone().zip(owners).map(unit).collect();
        prefer_near(&mut units, |member| spec.members[member].rack);
        for (index, unit) in indexes.zip(units) {
            for topic in &topics {
                targets[unit.owner].entry(*topic).or_default().insert(index);
            }
        }
    }
    targets
}

/// The member of each partition. The first members get one more than the others.
fn ranges(members: &[usize], partitions: usize) -> impl Iterator<Item = usize> {
    let (each, rest) = (partitions / members.len(), partitions % members.len());
    let members = members.iter().enumerate();
    members.flat_map(move |(place, it)| std::iter::repeat_n(*it, each + usize::from(place < rest)))
}

fn uniform(spec: &Spec<'_>) -> Vec<Assignment> {
    let mut owners = Owners::keep(spec);
    let mut classes = classes(spec);
    // Members with few topics choose first.
    classes.sort_by_key(|class| class.members.len());
    for class in &classes {
        owners.fill(class);
    }
    for _ in 0..ROUNDS_MAX {
        let moved = classes.iter().map(|class| owners.balance(class));
        if moved.sum::<usize>() == 0 {
            break;
        }
    }
    if let Some(kept) = Owners::for_racks(spec) {
        for class in &classes {
            owners.follow_racks(class, &kept, spec);
        }
    }
    let mut targets = vec![Assignment::new(); spec.members.len()];
    for ((topic, partition), owner) in owners.of {
        targets[owner].entry(topic).or_default().insert(partition);
    }
    targets
}

/// Partitions whose topics have the same subscribers.
struct Class {
    members: Vec<usize>,
    partitions: Vec<Place>,
}

fn classes(spec: &Spec<'_>) -> Vec<Class> {
    let places = |topic| (0..spec.partitions[&topic]).map(move |it| (topic, PartitionIndex(it)));
    let class = |(members, topics): (_, Vec<TopicId>)| Class {
        members,
        partitions: topics.into_iter().flat_map(places).collect(),
    };
    spec.by_subscribers().into_iter().map(class).collect()
}

/// The owner of each partition, and the number of partitions of each member.
struct Owners {
    of: HashMap<Place, usize>,
    loads: Vec<usize>,
}

impl Owners {
    /// Every member keeps the partitions of topics that it still subscribes to.
    fn keep(spec: &Spec<'_>) -> Owners {
        let mut owners = Owners {
            of: HashMap::new(),
            loads: vec![0; spec.members.len()],
        };
        for (place, member) in spec.members.iter().enumerate() {
            let topics = &spec.subscriptions[member.subscription];
            let previous = member.previous.into_iter().flatten();
            for (topic, partitions) in previous.filter(|(topic, _)| topics.contains(topic)) {
                for partition in partitions {
                    owners.of.entry((*topic, *partition)).or_insert_with(|| {
                        owners.loads[place] += 1;
                        place
                    });
                }
            }
        }
        owners
    }

    /// The same, if partitions have racks.
    fn for_racks(spec: &Spec<'_>) -> Option<Owners> {
        (!spec.racks.is_empty()).then(|| Owners::keep(spec))
    }

    /// Chooses again which partitions move, and to whom.
    fn follow_racks(&mut self, class: &Class, kept: &Owners, spec: &Spec<'_>) {
        let units = class.partitions.iter().map(|place| Unit {
            racks: spec.racks.get(place).cloned().unwrap_or_default(),
            previous: kept.of.get(place).copied(),
            owner: self.of[place],
        });
        let mut units: Vec<_> = units.collect();
        prefer_near(&mut units, |member| spec.members[member].rack);
        let owners = units.iter().map(|unit| unit.owner);
        self.of.extend(class.partitions.iter().copied().zip(owners));
    }

    fn by_load(&self, members: impl Iterator<Item = usize>) -> BTreeSet<(usize, usize)> {
        members.map(|member| (self.loads[member], member)).collect()
    }

    /// Gives each partition without an owner to the member with the fewest.
    fn fill(&mut self, class: &Class) {
        let mut by_load = self.by_load(class.members.iter().copied());
        for place in &class.partitions {
            if self.of.contains_key(place) {
                continue;
            }
            if let Some((load, member)) = by_load.pop_first() {
                self.of.insert(*place, member);
                self.loads[member] = load + 1;
                by_load.insert((load + 1, member));
            }
        }
    }

    /// Moves partitions from members with many to members with few. Returns their number.
    fn balance(&mut self, class: &Class) -> usize {
        let mut held: BTreeMap<usize, Vec<Place>> = BTreeMap::new();
        for place in &class.partitions {
            if let Some(owner) = self.of.get(place) {
                held.entry(*owner).or_default().push(*place);
            }
        }
        let mut takers = self.by_load(class.members.iter().copied());
        let mut givers = self.by_load(held.keys().copied());
        let mut moved = 0;
        while let (Some((least, to)), Some((most, from))) = (takers.pop_first(), givers.pop_last())
        {
            let from_held = held.get_mut(&from);
            let place = from_held.filter(|_| most > least + 1).and_then(Vec::pop);
            let Some(place) = place else {
                break;
            };
            self.of.insert(place, to);
            (self.loads[to], self.loads[from]) = (least + 1, most - 1);
            takers.remove(&(most, from));
            takers.extend([(least + 1, to), (most - 1, from)]);
            givers.remove(&(least, to));
            held.entry(to).or_default().push(place);
            givers.insert((least + 1, to));
            if held.get(&from).is_some_and(|left| !left.is_empty()) {
                givers.insert((most - 1, from));
            }
            moved += 1;
        }
        moved
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The partitions of each member as text: members have the topics `a` to `z` by letter. A member such as `1@x` has a
    /// rack. Even partitions are in the rack `x` and odd ones in `y`, but those of `c` the other way round. Both racks have
    /// all of `z`.
    fn check(
        assignor: &str,
        partitions: &[(u8, i32)],
        members: &[(&str, &str)],
        expected: &[&str],
    ) {
        let id = |letter: u8| TopicId([letter; 16]);
        let ids: Vec<Arc<str>> = members.iter().map(|(name, _)| Arc::from(*name)).collect();
        // A member's current partitions follow its topics, as in `ab a0 a1`.
        let previous: Vec<Assignment> = members
            .iter()
            .map(|(_, text)| {
                let mut previous = Assignment::new();
                for held in text.split_whitespace().skip(1) {
                    let index = PartitionIndex(held[1..].parse().unwrap());
                    let topic = previous.entry(id(held.as_bytes()[0])).or_default();
                    topic.insert(index);
                }
                previous
            })
            .collect();
        let subscriptions = members.iter().map(|(_, text)| {
            let topics = text.split_whitespace().next().unwrap_or_default();
            topics.bytes().map(id).collect::<BTreeSet<_>>()
        });
        let subscriptions: Vec<_> = subscriptions.collect();
        let mut distinct = subscriptions.clone();
        distinct.sort();
        distinct.dedup();
        let subject = |place: usize| Subject {
            id: &ids[place],
            instance_id: ids[place].starts_with('i').then_some(&ids[place]),
            rack: ids[place].split_once('@').map(|(_, rack)| rack),
            subscription: distinct.binary_search(&subscriptions[place]).unwrap(),
            previous: Some(&previous[place]),
        };
        let racks = partitions.iter().flat_map(|(name, count)| {
            (0..*count).map(move |index| {
                let rack = ["x", "y"][(index as usize + usize::from(*name == b'c')) % 2];
                let everywhere = (*name == b'z').then_some(["x", "y"].into());
                (
                    (id(*name), PartitionIndex(index)),
                    everywhere.unwrap_or(vec![rack]),
                )
            })
        });
        let spec = Spec {
            racks: racks.collect(),
            members: (0..members.len()).map(subject).collect(),
            subscriptions: distinct.clone(),
            partitions: partitions
                .iter()
                .map(|(name, it)| (id(*name), *it))
                .collect(),
        };
        let text = |target: &Assignment| {
            let places = target.iter().flat_map(|(topic, partitions)| {
                let name = char::from(topic.0[0]);
                partitions.iter().map(move |it| format!("{name}{it}"))
            });
            places.collect::<Vec<_>>().join(" ")
        };
        let targets: Vec<String> = assign(assignor, &spec).iter().map(text).collect();
        assert_eq!(targets, expected);
    }

    #[test]
    fn range_divides_all_topics_alike() {
        let topics = [(b'a', 3), (b'b', 4)];
        let both = "ab";
        check(RANGE, &topics, &[("1", both)], &["a0 a1 a2 b0 b1 b2 b3"]);
        let expected = ["a0 a1 b0 b1", "a2 b2 b3"];
        check(RANGE, &topics, &[("1", both), ("2", both)], &expected);
        // Static members come first.
        let expected = ["a2 b2 b3", "a0 a1 b0 b1"];
        check(RANGE, &topics, &[("1", both), ("i", both)], &expected);
        let members = [("1", "a"), ("2", both), ("3", "b"), ("4", "")];
        check(
            RANGE,
            &topics,
            &members,
            &["a0 a1", "a2 b0 b1", "b2 b3", ""],
        );
    }

    /// A list of the members for each topic would need 3 GB.
    #[test]
    fn many_members_share_many_topics() {
        const COUNT: u32 = 20_000;
        let id = |number: u32| TopicId(u128::from(number).to_be_bytes());
        let ids: Vec<Arc<str>> = (0..COUNT).map(|it| Arc::from(it.to_string())).collect();
        let subject = |id| Subject {
            id,
            instance_id: None,
            rack: None,
            subscription: 0,
            previous: None,
        };
        let spec = Spec {
            members: ids.iter().map(subject).collect(),
            subscriptions: vec![(0..COUNT).map(id).collect()],
            partitions: (0..COUNT).map(|it| (id(it), 1)).collect(),
            racks: BTreeMap::new(),
        };
        for (assignor, most) in [(RANGE, COUNT as usize), (UNIFORM, 1)] {
            let targets = assign(assignor, &spec);
            assert_eq!(targets.iter().map(BTreeMap::len).max(), Some(most));
        }
    }

    #[test]
    fn racks_choose_the_partitions_that_move() {
        for assignor in [UNIFORM, RANGE] {
            let check =
                |members: &[_], expected: &[_]| check(assignor, &[(b'a', 4)], members, expected);
            check(&[("1@y", "a"), ("2@x", "a")], &["a1 a3", "a0 a2"]);
            check(
                &[("1@y", "a a0 a1 a2 a3"), ("2@x", "a")],
                &["a1 a3", "a0 a2"],
            );
            check(&[("1@x", "a a0 a1 a2 a3"), ("2", "a")], &["a0 a2", "a1 a3"]);
            // Nothing moves only because of racks.
            check(
                &[("1@y", "a a0 a2"), ("2@x", "a a1 a3")],
                &["a0 a2", "a1 a3"],
            );
        }
    }

    #[test]
    fn range_keeps_topics_together_in_any_racks() {
        let topics = [(b'a', 2), (b'b', 2), (b'c', 2), (b'z', 4)];
        let members = [("1@y", "abcz"), ("2@x", "abcz")];
        check(
            RANGE,
            &topics,
            &members,
            &["a1 b1 c1 z0 z1", "a0 b0 c0 z2 z3"],
        );
    }

    #[test]
    fn uniform_moves_few_partitions() {
        let topics = [(b'a', 6)];
        check(UNIFORM, &topics, &[("1", "a")], &["a0 a1 a2 a3 a4 a5"]);
        let members = [("1", "a a0 a1 a2 a3 a4 a5"), ("2", "a")];
        check(UNIFORM, &topics, &members, &["a0 a1 a2", "a3 a4 a5"]);
        let members = [("1", "a a0 a1 a2"), ("2", "a a3 a4 a5"), ("3", "a")];
        check(UNIFORM, &topics, &members, &["a0 a1", "a3 a4", "a2 a5"]);
        // A member has left.
        let members = [("1", "a a0 a1"), ("3", "a a2 a5")];
        check(UNIFORM, &topics, &members, &["a0 a1 a3", "a2 a4 a5"]);
    }

    #[test]
    fn uniform_balances_different_subscriptions() {
        let topics = [(b'a', 2), (b'b', 4)];
        let members = [("1", "ab"), ("2", "b"), ("3", "ab")];
        check(UNIFORM, &topics, &members, &["a0 b1", "b0 b2", "a1 b3"]);
        // The first member no longer wants `b`.
        let members = [("1", "a a0 a1 b0 b1"), ("2", "ab b2 b3")];
        check(UNIFORM, &topics, &members, &["a0 a1", "b0 b1 b2 b3"]);
        check(
            UNIFORM,
            &topics,
            &[("1", ""), ("2", "b")],
            &["", "b0 b1 b2 b3"],
        );
    }
}
