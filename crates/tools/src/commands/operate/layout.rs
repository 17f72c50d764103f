//! Where replicas should go. The controllers' [planner](crate::metadata::balance) decides, on a model of the cluster.

use std::collections::{BTreeMap, BTreeSet};

use ringlog_client::Cluster;
use ringlog_client::admin::settings::{Resource, describe_each};
use ringlog_client::admin::tiers::is_tiered;
use ringlog_client::leaders::{Partition, Place, Topic, unknown_topic};
use ringlog_client::values::some;

use crate::base::NodeId;
use crate::commands::CommandError;
use crate::commands::tiers;
use crate::commands::topic::narrow;
use crate::metadata::balance::{self, Broker, Obstacle, Plan, Rest, Wishes};

/// Each round of the planner improves a goal, so it ends much earlier.
const ROUNDS_MAX: usize = 10_000;

/// What the user asks for.
#[derive(Clone, Copy, Debug)]
pub enum Goal<'a> {
    /// With `partitions`, those get exactly these brokers.
    Place {
        topic: &'a str,
        partitions: &'a [i32],
        brokers: &'a [i32],
    },
    Replicas {
        topic: &'a str,
        count: usize,
    },
    Balance,
    Drain(i32),
}

/// The new replicas of the partitions that change.
pub type Targets = BTreeMap<Place, Vec<i32>>;

/// A cluster at one moment.
#[derive(Debug, Default)]
pub struct Layout {
    pub brokers: Vec<Broker>,
    pub topics: Vec<Topic>,
    pub sizes: BTreeMap<Place, u64>,
    pub min_in_sync: BTreeMap<String, usize>,
    /// The topics whose replicas Ringlog cannot take.
    tiered: BTreeSet<String>,
}

impl Layout {
    pub fn read(cluster: &mut Cluster) -> Result<Layout, CommandError> {
        let (sizes, disks) = cluster.sizes()?;
        let topics = cluster.topics()?;
        let brokers = cluster.brokers(&topics)?.into_iter().map(|(id, it)| {
            let own = || disks.iter().filter(move |it| it.node == id);
            let capacities = own().map(|it| {
                Some(it.replica_bytes + if it.is_cordoned { 0 } else { it.usable_bytes? })
            });
            Broker {
                id: NodeId(id),
                rack: it.rack,
                is_running: !it.is_fenced && cluster.is_up(id),
                is_cordoned: own().next().is_some() && own().all(|it| it.is_cordoned),
                capacity_bytes: capacities.sum::<Option<u64>>().filter(|it| *it > 0),
            }
        });
        let mut layout = Layout {
            brokers: brokers.collect(),
            sizes,
            ..Layout::default()
        };
        let resources = Vec::from_iter(topics.iter().map(|it| Resource::Topic(&it.name)));
        let described = describe_each(
            cluster,
            &resources,
            Some(&["min.insync.replicas", "remote.storage.enable"]),
        )?;
        let is_any_tiered = described.iter().flatten().any(|it| is_tiered(it));
        let are_fixed = is_any_tiered && !tiers::has_store(cluster)?;
        for (topic, settings) in topics.iter().zip(described) {
            for setting in settings.unwrap_or_default() {
                match setting.value.as_deref().unwrap_or_default() {
                    "true" if are_fixed => drop(layout.tiered.insert(topic.name.clone())),
                    other => layout
                        .min_in_sync
                        .extend(other.parse().ok().map(|it| (topic.name.clone(), it))),
                }
            }
        }
        Ok(Layout { topics, ..layout })
    }

    pub fn topic(&self, name: &str) -> Result<&Topic, CommandError> {
        let at = self
            .topics
            .binary_search_by(|it| it.name.as_str().cmp(name));
        Ok(&self.topics[at.map_err(|_| unknown_topic(name))?])
    }

    pub(super) fn partition(&self, (name, index): &Place) -> &Partition {
        let found = self.topic(name).ok().and_then(|it| it.partition(*index));
        found.expect("targets are partitions of their layout")
    }

    pub(super) fn broker(&self, id: i32) -> Result<&Broker, CommandError> {
        let found = self.brokers.iter().find(|it| it.id.get() == id);
        found.ok_or_else(|| {
            CommandError::Usage(format!(
                "the cluster has no broker {id}: `ringlog cluster` lists all"
            ))
        })
    }

    /// Fails unless the goal can be reached as a whole.
    pub fn targets(&self, goal: Goal<'_>) -> Result<Targets, CommandError> {
        let mut wishes = Wishes {
            drains: false,
            balances: false,
            replicas_min: 1,
            moves_max: usize::MAX,
            // The plan says where writes pause, and the user decides.
            pausing_bytes_max: u64::MAX,
        };
        let (mut brokers, mut only) = (self.brokers.clone(), None);
        match goal {
            Goal::Place {
                topic,
                partitions: partitions @ [_, ..],
                brokers,
            } => return self.exactly(self.topic(topic)?, partitions, brokers),
            Goal::Place {
                topic,
                brokers: named,
                ..
            } => {
                named.iter().try_for_each(|it| self.broker(*it).map(drop))?;
                brokers
                    .iter_mut()
                    .for_each(|it| it.is_cordoned |= !named.contains(&it.id.get()));
                (wishes.drains, wishes.balances, only) = (true, true, Some(self.topic(topic)?));
            }
            Goal::Replicas { topic, count } => {
                (wishes.replicas_min, only) = (count, Some(self.topic(topic)?))
            }
            Goal::Balance => wishes.balances = true,
            Goal::Drain(id) => {
                self.broker(id)?;
                // The sizes name all topics, whatever the user may describe.
                if let Some((name, _)) = self.sizes.keys().find(|it| self.topic(&it.0).is_err()) {
                    return Err(CommandError::Usage(format!(
                        "the topic {name} is being deleted, or this user may not describe it: a drain must see all topics"
                    )));
                }
                // Other cordoned brokers keep their replicas, and get no more.
                for broker in &mut brokers {
                    broker.is_running &= !broker.is_cordoned || broker.id.get() == id;
                    broker.is_cordoned = broker.id.get() == id;
                }
                wishes.drains = true;
            }
        }
        let (mut targets, last) = self.solve(&brokers, only, wishes);
        if let Goal::Replicas { topic, count } = goal {
            let topic = self.topic(topic)?;
            targets.extend(self.fewer(topic, count));
            // Replicas that lag are a reason against new copies only.
            if topic.partitions.iter().all(|it| it.replicas.len() >= count) {
                return Ok(targets);
            }
        }
        refuse_rest(&last)?;
        Ok(targets)
    }

    fn exactly(
        &self,
        topic: &Topic,
        partitions: &[i32],
        brokers: &[i32],
    ) -> Result<Targets, CommandError> {
        if BTreeSet::from_iter(brokers).len() < brokers.len() {
            return Err(CommandError::Usage("--to names a broker twice".to_owned()));
        }
        let topic = narrow(topic.clone(), partitions)?;
        for &id in brokers {
            if !self.broker(id)?.is_running
                && topic.partitions.iter().any(|it| !it.replicas.contains(&id))
            {
                return Err(CommandError::Usage(format!(
                    "broker {id} is down, so a reassignment to it could not complete"
                )));
            }
        }
        let changed = topic.partitions.iter().filter(|it| it.replicas != brokers);
        if let Some(offline) = changed.clone().find(|it| it.leader < 0) {
            return Err(CommandError::Usage(format!(
                "{}-{} cannot move: there is no leader to copy from",
                topic.name, offline.index
            )));
        }
        Ok(changed
            .map(|it| ((topic.name.clone(), it.index), brokers.to_vec()))
            .collect())
    }

    /// Lets the planner move replicas in the model until it has no more moves. Returns its last plan, too.
    fn solve(&self, brokers: &[Broker], only: Option<&Topic>, wishes: Wishes) -> (Targets, Plan) {
        let ids = |ids: &[i32]| Vec::from_iter(ids.iter().copied().map(NodeId));
        let state = |it: &Partition| {
            [
                ids(&it.replicas),
                ids(if it.leader < 0 { &[] } else { &it.isr }),
            ]
        };
        let topics = only.map_or(&self.topics[..], std::slice::from_ref);
        let mut model = BTreeMap::from_iter(topics.iter().map(|it| {
            (
                it.name.as_str(),
                Vec::from_iter(it.partitions.iter().map(state)),
            )
        }));
        let sizes = Vec::from_iter(topics.iter().map(|topic| {
            let size = |it: &Partition| self.sizes.get(&(topic.name.clone(), it.index)).copied();
            Vec::from_iter(topic.partitions.iter().map(|it| size(it).unwrap_or(0)))
        }));
        let brokers = self.without_others(brokers, only);
        let (mut targets, mut plan) = (Targets::new(), Plan::default());
        for _ in 0..ROUNDS_MAX {
            let input = model.iter().zip(&sizes).map(|((name, partitions), sizes)| {
                let partitions =
                    partitions
                        .iter()
                        .zip(sizes)
                        .map(|([replicas, in_sync], bytes)| balance::Partition {
                            replicas,
                            in_sync,
                            is_moving: false,
                            bytes: Some(*bytes),
                        });
                balance::Topic {
                    name,
                    min_insync_replicas: self.min_in_sync.get(*name).copied().unwrap_or(1),
                    is_fixed: self.tiered.contains(*name),
                    partitions: partitions.collect(),
                }
            });
            plan = balance::plan(&brokers, &Vec::from_iter(input), wishes);
            if plan.moves.is_empty() {
                break;
            }
            for it in &plan.moves {
                let index = it.place.partition.get();
                let partitions = model
                    .get_mut(&*it.place.topic)
                    .expect("a topic of the input");
                let [replicas, in_sync] = &mut partitions[index as usize];
                *in_sync = it
                    .replicas
                    .iter()
                    .copied()
                    .filter(|id| in_sync.contains(id) || !replicas.contains(id))
                    .collect();
                replicas.clone_from(&it.replicas);
                targets.insert(
                    (it.place.topic.clone(), index),
                    replicas.iter().map(|it| it.get()).collect(),
                );
            }
        }
        targets.retain(|place, replicas| self.partition(place).replicas != *replicas);
        (targets, plan)
    }

    /// The brokers as one topic sees them: the other topics only take space.
    fn without_others(&self, brokers: &[Broker], only: Option<&Topic>) -> Vec<Broker> {
        let mut taken = BTreeMap::<i32, u64>::new();
        for topic in self
            .topics
            .iter()
            .filter(|it| only.is_some_and(|only| only.name != it.name))
        {
            for partition in &topic.partitions {
                let bytes = self
                    .sizes
                    .get(&(topic.name.clone(), partition.index))
                    .copied()
                    .unwrap_or(0);
                partition
                    .replicas
                    .iter()
                    .for_each(|it| *taken.entry(*it).or_default() += bytes);
            }
        }
        let shrunk = |it: &Broker| Broker {
            capacity_bytes: it
                .capacity_bytes
                .map(|all| all.saturating_sub(taken.get(&it.id.get()).copied().unwrap_or(0))),
            ..it.clone()
        };
        brokers.iter().map(shrunk).collect()
    }

    /// Drops replicas down to `count`: first those that lag, then those that share a rack, then those of the fullest brokers.
    fn fewer(&self, topic: &Topic, count: usize) -> Targets {
        let mut loads = BTreeMap::<i32, usize>::new();
        topic
            .partitions
            .iter()
            .flat_map(|it| &it.replicas)
            .for_each(|id| *loads.entry(*id).or_default() += 1);
        let rack = |id: i32| self.broker(id).ok().and_then(|it| it.rack.as_ref());
        let mut targets = Targets::new();
        for partition in topic
            .partitions
            .iter()
            .filter(|it| it.replicas.len() > count)
        {
            let mut replicas = partition.replicas.clone();
            while replicas.len() > count {
                let worst = replicas.iter().copied().max_by_key(|&id| {
                    let neighbours = replicas.iter().filter(|it| rack(**it) == rack(id)).count();
                    (
                        !partition.isr.contains(&id),
                        id != replicas[0],
                        neighbours,
                        loads[&id],
                    )
                });
                replicas.retain(|it| Some(*it) != worst);
                loads
                    .entry(worst.unwrap_or_default())
                    .and_modify(|it| *it -= 1);
            }
            targets.insert((topic.name.clone(), partition.index), replicas);
        }
        targets
    }
}

/// Fails with the reason why the planner has left work undone.
fn refuse_rest(plan: &Plan) -> Result<(), CommandError> {
    if let Some((Rest::OutOfSync, place)) = &plan.rest {
        let why = format!(
            "{place} has a replica that is not in sync: wait for it with `ringlog cluster wait`, or drain its broker"
        );
        return Err(CommandError::Usage(why));
    }
    let Some((obstacle, (count, first))) = plan.obstacles.first_key_value() else {
        return Ok(());
    };
    let why = match obstacle {
        Obstacle::NoLeader => "there is no leader to copy from",
        Obstacle::TooFewBrokers => {
            "too few brokers can take its replicas. Each replica needs a broker that is up, not cordoned, and listed in --to if that option is given. \
             Use `ringlog cluster replicas` to change the replication factor"
        }
        Obstacle::NoRoom => {
            "the brokers needed to keep the replicas in separate racks are full or down"
        }
        Obstacle::PausesWrites => "writes would pause",
        Obstacle::Fixed => {
            "the topic uses tiered storage, but not every broker is configured with its remote store. Specify the partitions and target brokers with `ringlog cluster move`"
        }
    };
    Err(CommandError::Usage(format!(
        "{} cannot move, such as {first}: {why}",
        some(*count, "partition")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TopicId;

    /// Four brokers, of which the first two share a rack, and a topic with these replicas.
    fn layout(replicas: &[&[i32]]) -> Layout {
        let broker = |id: i32| Broker {
            id: NodeId(id),
            rack: Some(id.max(2).to_string()),
            is_running: true,
            is_cordoned: false,
            capacity_bytes: None,
        };
        let partitions = (0..).zip(replicas).map(|(index, it)| Partition {
            index,
            leader: it[0],
            replicas: it.to_vec(),
            isr: it.to_vec(),
        });
        let topic = Topic {
            name: "t".to_owned(),
            id: TopicId::ZERO,
            is_internal: false,
            partitions: partitions.collect(),
        };
        Layout {
            brokers: (1..=4).map(broker).collect(),
            topics: vec![topic],
            ..Layout::default()
        }
    }

    fn after(layout: &Layout, goal: Goal<'_>) -> Result<Vec<Vec<i32>>, String> {
        let targets = layout.targets(goal).map_err(|it| it.to_string())?;
        let replicas = |it: &Partition| {
            targets
                .get(&("t".to_owned(), it.index))
                .unwrap_or(&it.replicas)
                .clone()
        };
        Ok(layout.topics[0].partitions.iter().map(replicas).collect())
    }

    #[test]
    fn fewer_replicas_keep_the_leader_and_the_racks() {
        let mut it = layout(&[&[1, 2, 3], &[3, 1, 2], &[1, 3, 4]]);
        it.topics[0].partitions[2].isr = vec![3, 4];
        it.topics[0].partitions[2].leader = 3;
        let fewer = after(
            &it,
            Goal::Replicas {
                topic: "t",
                count: 2,
            },
        );
        assert_eq!(fewer.unwrap(), [[1, 3], [3, 2], [3, 4]]);
    }

    #[test]
    fn more_replicas_use_other_racks_and_need_enough_brokers() {
        let it = layout(&[&[1], &[2]]);
        for replicas in after(
            &it,
            Goal::Replicas {
                topic: "t",
                count: 3,
            },
        )
        .unwrap()
        {
            assert_eq!(BTreeSet::from_iter(&replicas[1..]), [&3, &4].into());
        }
        let refusal = after(
            &it,
            Goal::Replicas {
                topic: "t",
                count: 5,
            },
        )
        .unwrap_err();
        assert!(
            refusal.starts_with("2 partitions cannot move, such as t-0: too few brokers"),
            "{refusal}"
        );
    }

    #[test]
    fn a_drain_moves_only_what_it_must() {
        let mut it = layout(&[&[1, 3], &[2, 3], &[4, 2]]);
        it.brokers[3].is_cordoned = true;
        it.brokers[0].is_running = false;
        it.topics[0].partitions[0].isr = vec![3];
        it.topics[0].partitions[0].leader = 3;
        assert_eq!(
            after(&it, Goal::Drain(1)).unwrap(),
            [[2, 3], [2, 3], [4, 2]]
        );
        assert!(
            after(&it, Goal::Balance)
                .unwrap_err()
                .contains("not in sync")
        );
    }

    #[test]
    fn a_topic_is_spread_over_the_named_brokers() {
        let it = layout(&[&[1][..]; 12]);
        let spread = after(
            &it,
            Goal::Place {
                topic: "t",
                partitions: &[],
                brokers: &[3, 4],
            },
        )
        .unwrap();
        assert_eq!(
            [3, 4].map(|id| spread.iter().filter(|it| **it == [id]).count()),
            [6, 6]
        );
        let exact = after(
            &it,
            Goal::Place {
                topic: "t",
                partitions: &[1],
                brokers: &[4, 3],
            },
        )
        .unwrap();
        assert_eq!(exact[..3], [vec![1], vec![4, 3], vec![1]]);
    }
}
