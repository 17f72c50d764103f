//! Kafka's replication quotas (KIP-73) for automatic reassignments.
//!
//! The controller writes its numbers with a leading zero: the replica `03:1`, the rate `052428800`. Every broker reads them as
//! usual. But any later controller can tell them from a user's, and so it knows which reassignments are automatic, too.

use std::collections::BTreeSet;

use crate::base::{NodeId, PartitionIndex};
use crate::kraft::Record;
use crate::limits::STRING_BYTES_MAX;
use crate::metadata::config::THROTTLED_RATES;
use crate::metadata::image::ClusterImage;
use crate::metadata::snapshot::{broker_config, topic_config};
use crate::metadata::topic::{PartitionInfo, Topic};

const LEADERS: &str = "leader.replication.throttled.replicas";
const FOLLOWERS: &str = "follower.replication.throttled.replicas";
const ALL: &str = "*";

fn is_own(text: &str) -> bool {
    matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..])
}

fn item(partition: PartitionIndex, broker: i32) -> String {
    format!("0{partition}:{broker}")
}

fn items<'a>(topic: &'a Topic, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let list = topic.overrides.get(name).into_iter();
    let items = list.flat_map(|it| it.split(',')).map(str::trim);
    items.filter(|it| !it.is_empty())
}

fn own_partition(item: &str) -> Option<PartitionIndex> {
    let (partition, _) = item.split_once(':').filter(|_| is_own(item))?;
    partition.parse().ok().map(PartitionIndex)
}

/// The replicas that a reassignment of this partition adds.
pub fn adding(info: &PartitionInfo) -> &[i32] {
    info.standing.as_ref().map_or(&[], |it| &it.adding)
}

/// True if the controller has throttled replicas of this topic.
pub fn is_throttled(topic: &Topic) -> bool {
    !topic.overrides.is_empty()
        && [LEADERS, FOLLOWERS]
            .iter()
            .any(|name| items(topic, name).any(is_own))
}

/// True if a user throttles all replicas of this topic. The lists then cannot show which moves are automatic.
pub fn hides_moves(topic: &Topic) -> bool {
    [LEADERS, FOLLOWERS]
        .iter()
        .all(|name| items(topic, name).eq([ALL]))
}

/// The partitions of a topic whose automatic reassignments run. A user may have replaced one by a move to other brokers.
pub fn own_moves(topic: &Topic) -> BTreeSet<PartitionIndex> {
    let followers = BTreeSet::from_iter(items(topic, FOLLOWERS));
    let is_named = |index, broker: &i32| {
        followers.contains(ALL) || followers.contains(item(index, *broker).as_str())
    };
    let runs = |index: &PartitionIndex| {
        let adding = topic.partition(*index).map_or(&[][..], adding);
        !adding.is_empty() && adding.iter().all(|it| is_named(*index, it))
    };
    let all = items(topic, LEADERS).chain(followers.iter().copied());
    all.filter_map(own_partition).filter(runs).collect()
}

/// Throttles the moves of these partitions to these replicas, and ends the throttles of moves that are over.
pub fn throttle_replicas(topic: &Topic, new: &[(PartitionIndex, &[NodeId])]) -> Vec<Record> {
    let (mut leaders, mut followers) = (Vec::new(), Vec::new());
    for (index, target) in new {
        let before = topic.partition(*index).map_or(&[][..], |it| &it.replicas);
        let named = |it: &NodeId| item(*index, it.get());
        let added = Vec::from_iter(target.iter().filter(|it| !before.contains(it)).map(named));
        if !added.is_empty() {
            leaders.extend(before.iter().map(named));
            followers.extend(added);
        }
    }
    let running = own_moves(topic);
    let changed = |(name, added): (&str, Vec<String>)| {
        let before = Vec::from_iter(items(topic, name));
        let mut after = before.clone();
        after.retain(|it| own_partition(it).is_none_or(|it| running.contains(&it)));
        let texts = after
            .iter()
            .copied()
            .chain(added.iter().map(String::as_str));
        if after != [ALL] && texts.map(|it| it.len() + 1).sum::<usize>() <= STRING_BYTES_MAX {
            after.extend(added.iter().map(String::as_str));
        }
        let value = (!after.is_empty()).then(|| after.join(","));
        (after != before).then(|| topic_config(&topic.name, name, value.as_deref()))
    };
    let lists = [(LEADERS, leaders), (FOLLOWERS, followers)];
    lists.into_iter().filter_map(changed).collect()
}

/// The lowest rate that a move would get on any broker that is not fenced. A user's rate overrides that of the controller.
pub(super) fn lowest_rate(image: &ClusterImage) -> Option<u64> {
    let rate = |broker: NodeId, name: &str| {
        let value = |of| Some(image.broker_configs(of)?.get(name)?.as_str());
        let of_user = value(Some(broker)).filter(|it| !is_own(it));
        let given = of_user.or_else(|| value(None));
        let given = given.and_then(|it| it.trim().parse::<u64>().ok());
        given.unwrap_or_else(|| image.settings().reassign_bytes_per_second())
    };
    let running = image.registrations().filter(|it| !it.fenced);
    let rates = running.flat_map(|it| THROTTLED_RATES.map(|name| rate(NodeId(it.broker_id), name)));
    rates.min()
}

/// Gives this rate to all brokers for which no user has set one, or removes the controller's rates.
pub fn throttle_brokers(image: &ClusterImage, bytes_per_second: Option<u64>) -> Vec<Record> {
    let rate = bytes_per_second.map(|it| format!("0{it}"));
    let registered = BTreeSet::from_iter(image.registrations().map(|it| NodeId(it.broker_id)));
    let configured = BTreeSet::from_iter(image.broker_configs.keys().flatten().copied());
    let mut records = Vec::new();
    for (broker, name) in registered
        .union(&configured)
        .flat_map(|it| THROTTLED_RATES.map(|name| (*it, name)))
    {
        let value = |broker| Some(image.broker_configs(broker)?.get(name)?.as_str());
        let is_needed = registered.contains(&broker) && value(None).is_none();
        let (before, after) = (value(Some(broker)), rate.as_deref().filter(|_| is_needed));
        if before != after && before.is_none_or(is_own) {
            records.push(broker_config(Some(broker), name, after));
        }
    }
    records
}
