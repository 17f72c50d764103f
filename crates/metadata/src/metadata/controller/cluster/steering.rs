//! Connects the [planner](crate::metadata::balance) with the image: its input, and the records of its moves.

use std::collections::{BTreeMap, HashMap};

use super::Decider;
use super::change::is_online;
use super::moves::Reassignment;
use super::throttles::{adding, lowest_rate, throttle_brokers, throttle_replicas};
use crate::base::{NodeId, PartitionIndex, TopicId};
use crate::kraft::Record;
use crate::metadata::balance::{self, Move, Plan, Wishes, pauses_writes};
use crate::metadata::controller::ApiError;
use crate::metadata::directories::INCOMPLETE;
use crate::metadata::image::ClusterImage;
use crate::metadata::partition_record::ids;
use crate::metadata::snapshot::topic_config;
use crate::metadata::topic::{PartitionInfo, Topic};
use crate::metadata::topic_name::{
    CONSUMER_OFFSETS, REMOTE_LOG_METADATA, SHARE_GROUP_STATE, TRANSACTION_STATE,
};
use crate::protocol::messages::DescribeLogDirsResponse;
use crate::protocol::messages::metadata_records::RegisterBrokerRecord;

const MIN_INSYNC: &str = "min.insync.replicas";

/// The replicas of the registry's topic, if the cluster has so many brokers.
pub const SCHEMAS_REPLICAS: usize = 3;

/// The brokers' last answers to DescribeLogDirs.
#[derive(Default, Debug)]
pub struct Sizes {
    capacities: BTreeMap<NodeId, u64>,
    partitions: HashMap<TopicId, Vec<Option<u64>>>,
}

impl Sizes {
    pub fn note(
        &mut self,
        image: &ClusterImage,
        broker: NodeId,
        answer: &DescribeLogDirsResponse<'_>,
    ) {
        let mut capacity = Some(0_u64);
        for directory in answer.results.iter().filter(|it| it.error_code == 0) {
            // Brokers before Kafka 3.3 do not tell their free space.
            let free = u64::try_from(directory.usable_bytes).ok();
            let mut bytes = free.filter(|_| !directory.is_cordoned).unwrap_or(0);
            for described in &directory.topics {
                let topic = image.topic(described.name);
                for replica in described.partitions.iter().filter(|it| !it.is_future_key) {
                    let size = u64::try_from(replica.partition_size).unwrap_or(0);
                    bytes = bytes.saturating_add(size);
                    let slot = topic.and_then(|it| self.slot(it, replica.partition_index));
                    if let Some(slot) = slot {
                        *slot = Some(size).max(*slot);
                    }
                }
            }
            capacity = free.and(capacity).map(|it| it.saturating_add(bytes));
        }
        self.capacities.extend(capacity.map(|it| (broker, it)));
    }

    fn slot(&mut self, topic: &Topic, index: i32) -> Option<&mut Option<u64>> {
        let sizes = self.partitions.entry(topic.id).or_default();
        sizes.resize(topic.partitions.len(), None);
        sizes.get_mut(usize::try_from(index).ok()?)
    }

    /// Fills the gaps with older figures. Otherwise a missing answer could let a move by count undo one by disk.
    pub fn or_older(mut self, older: Sizes, image: &ClusterImage) -> Sizes {
        for (broker, capacity) in older.capacities {
            if image.registration(broker).is_some() {
                self.capacities.entry(broker).or_insert(capacity);
            }
        }
        for (id, sizes) in older.partitions {
            let Some(topic) = image.topic_by_id(id) else {
                continue;
            };
            for (index, size) in (0..).zip(sizes) {
                if let Some(slot) = self.slot(topic, index) {
                    *slot = slot.or(size);
                }
            }
        }
        self
    }
}

/// What the settings ask for, with the throttles of users. `None` while automatic moves are off, unless an internal topic lacks
/// replicas or is about to be [hardened](harden).
pub fn wishes(image: &ClusterImage) -> Option<Wishes> {
    let settings = image.settings();
    let only_internal = || {
        let has_work = !short_topics(image).is_empty() || !soft_topics(image, 1).is_empty();
        has_work.then(|| settings.reassign_goals())
    };
    let wishes = settings.reassign_wishes().or_else(only_internal)?;
    Some(Wishes {
        pausing_bytes_max: lowest_rate(image).unwrap_or(wishes.pausing_bytes_max),
        ..wishes
    })
}

/// An internal topic, with what the settings of this controller ask of it.
struct InternalTopic<'a> {
    topic: &'a Topic,
    /// `None` if only the brokers know it.
    replicas: Option<usize>,
    min_insync_replicas: usize,
}

fn internal_topics(image: &ClusterImage) -> impl Iterator<Item = InternalTopic<'_>> {
    let settings = image.settings();
    // The defaults of a dedicated controller say nothing about the settings of its brokers.
    let is_broker = !settings.listeners.is_empty();
    let factor = |name| {
        let is_known = is_broker || settings.is_given(name);
        settings.number(name).filter(|_| is_known)
    };
    let index = settings.remote_topic().filter(|_| settings.allows_tiers());
    let has_registry = matches!(settings.service_port("registry"), Ok(Some(_)));
    let all = [
        (
            image.topic(CONSUMER_OFFSETS),
            factor("offsets.topic.replication.factor"),
            1,
        ),
        (
            image.topic(TRANSACTION_STATE),
            factor("transaction.state.log.replication.factor"),
            settings.transaction_state_log_min_isr,
        ),
        (
            image.topic(SHARE_GROUP_STATE),
            factor("share.coordinator.state.topic.replication.factor"),
            settings.share_state().min_insync_replicas,
        ),
        (
            image.topic(REMOTE_LOG_METADATA),
            index.map(|it| it.replicas.into()),
            index.map_or(1, |it| it.min_insync_replicas.into()),
        ),
        (
            image.topic(&settings.registry().topic),
            has_registry.then_some(SCHEMAS_REPLICAS as i64),
            1,
        ),
    ];
    all.into_iter().filter_map(|(topic, replicas, in_sync)| {
        Some(InternalTopic {
            topic: topic?,
            replicas: replicas.and_then(|it| usize::try_from(it).ok()),
            min_insync_replicas: usize::try_from(in_sync).ok()?,
        })
    })
}

/// The internal topics that lack replicas for which there are brokers, each with the replicas that it should have. A single node
/// creates them with one replica, because it cannot know whether other brokers will come.
fn short_topics(image: &ClusterImage) -> Vec<(&Topic, usize)> {
    let registered = image.registrations();
    let open = registered.filter(|it| !it.fenced && !is_cordoned(image, it));
    let open = open.count();
    let settled = |it: &PartitionInfo| it.replicas.len().saturating_sub(adding(it).len());
    let short = internal_topics(image).filter_map(|it| {
        let wanted = it.replicas?.min(open);
        let is_short = it.topic.partitions.iter().any(|it| settled(it) < wanted);
        is_short.then_some((it.topic, wanted))
    });
    short.collect()
}

/// The next moves. This looks at all partitions.
pub fn plan(image: &ClusterImage, sizes: &Sizes, wishes: Wishes) -> Plan {
    let topics = image.topics().map(|topic| {
        let known = sizes.partitions.get(&topic.id);
        let partitions = topic.partitions.iter().enumerate();
        let partitions = partitions.map(|(index, info)| balance::Partition {
            replicas: &info.replicas,
            in_sync: if info.leader.get() < 0 {
                &[]
            } else {
                &info.isr
            },
            is_moving: is_moving(info),
            bytes: known.and_then(|it| *it.get(index)?),
        });
        balance::Topic {
            name: &topic.name,
            min_insync_replicas: topic.config.min_insync_replicas as usize,
            is_fixed: topic.is_tiered() && !image.settings().allows_tiers(),
            partitions: partitions.collect(),
        }
    });
    let topics = Vec::from_iter(topics);
    let brokers = brokers(image, sizes);
    let mut plan = balance::plan(&brokers, &topics, wishes);
    for (short, replicas_min) in short_topics(image) {
        if !plan.moves.is_empty() || plan.rest.is_some() {
            break;
        }
        let only_replicas = Wishes {
            drains: false,
            balances: false,
            replicas_min,
            ..wishes
        };
        let topic = topics.iter().filter(|it| it.name == &*short.name);
        let of_topic = balance::plan(&brokers, &Vec::from_iter(topic.cloned()), only_replicas);
        plan.moves = of_topic.moves;
        for (obstacle, found) in of_topic.obstacles {
            plan.obstacles.entry(obstacle).or_insert(found);
        }
    }
    plan
}

/// The registered brokers, as the planner sees them.
pub fn brokers(image: &ClusterImage, sizes: &Sizes) -> Vec<balance::Broker> {
    let broker = |it: &RegisterBrokerRecord| balance::Broker {
        id: NodeId(it.broker_id),
        rack: it.rack.clone(),
        is_running: !it.fenced && !it.in_controlled_shutdown,
        is_cordoned: is_cordoned(image, it),
        capacity_bytes: sizes.capacities.get(&NodeId(it.broker_id)).copied(),
    };
    image.registrations().map(broker).collect()
}

/// Only a broker that runs reports its cordons, so the stored setting counts, too.
fn is_cordoned(image: &ClusterImage, broker: &RegisterBrokerRecord) -> bool {
    let own = image.broker_configs(Some(NodeId(broker.broker_id)));
    let stored = own.and_then(|it| it.get("cordoned.log.dirs"));
    let reported = broker.cordoned_log_dirs.as_deref().unwrap_or_default();
    stored.is_some_and(|it| it.trim() == "*")
        || !reported.is_empty() && broker.log_dirs.iter().all(|it| reported.contains(it))
}

fn is_moving(info: &PartitionInfo) -> bool {
    let mut standing = info.standing.iter();
    standing.any(|it| !it.adding.is_empty() || !it.removing.is_empty())
}

/// True if both images have the same topics. This looks only at the parts that they do not share.
pub fn has_same_topics(image: &ClusterImage, other: &ClusterImage) -> bool {
    image.topics().len() == other.topics().len()
        && image.topics.different_from(&other.topics).is_empty()
}

/// True if moves that were planned on an earlier image are still right, given that the brokers are the same.
pub fn still_hold(moves: &[Move], planned: &ClusterImage, image: &ClusterImage) -> bool {
    let is_same = |it: &Move| {
        let [before, now] = [planned, image].map(|image| {
            let topic = image.topic(&it.place.topic)?;
            let epoch = topic.partition(it.place.partition)?.partition_epoch;
            Some((topic.id, topic.config.min_insync_replicas, epoch))
        });
        before == now
    };
    let is_copied = |it: &PartitionInfo| is_moving(it) && it.leader.get() >= 0;
    let changed = image.topics.different_from(&planned.topics);
    moves.iter().all(is_same) && !changed.iter().flat_map(|it| &it.partitions).any(is_copied)
}

/// The records that begin these moves. Their throttles come first. A move that is refused leaves `moves`, and `refused` gets it.
pub fn begin(
    decider: Decider<'_>,
    moves: &mut Vec<Move>,
    mut refused: impl FnMut(&Move, ApiError),
) -> Vec<Record> {
    let image = decider.image;
    let mut changes = Vec::new();
    moves.retain(|it| {
        let topic = image.topic(&it.place.topic);
        let info = topic.and_then(|topic| topic.partition(it.place.partition));
        // An unregistered broker keeps its replica until there is another broker for it.
        let is_added = |broker: NodeId| info.is_none_or(|info| !info.replicas.contains(&broker));
        let target = ids(&it.replicas);
        let asked = Reassignment {
            topic: &it.place.topic,
            partition: it.place.partition.get(),
            replicas: Some(&target),
            may_change_factor: true,
        };
        match decider.reassign_with(asked, is_added) {
            Ok(record) => {
                changes.extend(record);
                true
            }
            Err(why) => {
                refused(it, why);
                false
            }
        }
    });
    let mut by_topic: BTreeMap<&str, Vec<(PartitionIndex, &[NodeId])>> = BTreeMap::new();
    for it in moves.iter() {
        let of_topic = by_topic.entry(&it.place.topic).or_default();
        of_topic.push((it.place.partition, &it.replicas));
    }
    let mut records = Vec::new();
    if moves.iter().any(|it| it.goal != balance::Goal::Leaders) {
        records = throttle_brokers(image, Some(image.settings().reassign_bytes_per_second()));
    }
    for (name, moves) in by_topic {
        let topic = image.topic(name).into_iter();
        records.extend(topic.flat_map(|it| throttle_replicas(it, &moves)));
    }
    records.extend(changes);
    records
}

/// The record that takes a new replica that is not in sync out of a move. It cancels the move unless another new replica is in sync:
/// that one may be the only copy.
pub fn give_up(
    image: &ClusterImage,
    topic: &Topic,
    index: PartitionIndex,
    broker: NodeId,
) -> Option<Record> {
    let decider = Decider {
        image,
        may_be_unclean: false,
    };
    let mut change = decider.change(topic, index.get())?;
    if !change.adding.iter().any(|it| change.isr.contains(it)) {
        let cancelled = decider.reassign(Reassignment {
            topic: &topic.name,
            partition: index.get(),
            replicas: None,
            may_change_factor: true,
        });
        return cancelled.ok().flatten();
    }
    // As a removed replica, it could make the move wait for all others, of which some may be gone for good.
    change.replicas.retain(|it| *it != broker.get());
    change.adding.retain(|it| *it != broker.get());
    if change.adding.len() < change.removing.len() {
        // One old replica stays, so that the partition has as many as before.
        let rack = |it: i32| image.registration(NodeId(it)).map(|it| &it.rack);
        let worth = |it: &i32| (change.isr.contains(it), rack(*it) == rack(broker.get()));
        let stays = change.removing.iter().copied().max_by_key(worth);
        change.removing.retain(|it| Some(*it) != stays);
    }
    change.record().map(Record::PartitionChange)
}

/// True if the data directory of a replica has failed. One that has only lost records fills again.
pub fn has_failed(image: &ClusterImage, info: &PartitionInfo, broker: NodeId) -> bool {
    let directory = info.reported_directory(broker);
    directory.is_some_and(|it| it != INCOMPLETE && !is_online(image, broker, it))
}

/// True if a partition refuses `acks=all` only because of its reassignment.
pub fn is_paused(topic: &Topic, info: &PartitionInfo) -> bool {
    let (needed, added) = (topic.config.min_insync_replicas, adding(info).len());
    let before = info.replicas.len().saturating_sub(added);
    pauses_writes(needed as usize, info.isr.len(), before, added)
}

/// A single node creates the topics of its coordinators with `min.insync.replicas=1`. Once they have their replicas, they get the
/// value that the settings name, as far as one broker may still fail. Returns each such topic with its value and its records.
pub fn harden(image: &ClusterImage, replicas_min: usize) -> Vec<(&str, usize, Vec<Record>)> {
    let raised = soft_topics(image, replicas_min).into_iter();
    let raised = raised.map(|(name, wanted)| {
        let mut records = vec![topic_config(name, MIN_INSYNC, Some(&wanted.to_string()))];
        records.extend(super::cleared_eligible(image, &records));
        (name, wanted, records)
    });
    raised.collect()
}

/// The topics for [`harden`], each with its value.
fn soft_topics(image: &ClusterImage, replicas_min: usize) -> Vec<(&str, usize)> {
    let soft = internal_topics(image).filter_map(|it| {
        let replicas = it.replicas.unwrap_or(1).max(replicas_min);
        let wanted = it.min_insync_replicas.min(replicas - 1);
        let is_soft = wanted > 1 && it.topic.overrides.get(MIN_INSYNC)? == "1";
        let mut partitions = it.topic.partitions.iter();
        (is_soft && partitions.all(|it| it.isr.len() >= replicas))
            .then_some((&*it.topic.name, wanted))
    });
    soft.collect()
}
