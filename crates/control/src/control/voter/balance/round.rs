//! The automatic moves that run. They are found by their throttles, so those of an earlier controller count, too.

use std::collections::{BTreeMap, BTreeSet};

use super::limits::{SLOW_ROUND_MS, TARGET_DOWN_MS_MAX};
use crate::base::{MonoMs, NodeId, PartitionIndex, TopicId};
use crate::control::voter::error::ProposalError;
use crate::control::voter::office::Office;
use crate::metadata::balance::{Broker, Move};
use crate::metadata::controller::cluster::steering::{begin, give_up, has_failed, is_paused};
use crate::metadata::controller::cluster::throttles::{
    adding, hides_moves, is_throttled, own_moves, throttle_brokers, throttle_replicas,
};
use crate::metadata::{ClusterImage, PartitionInfo, Topic};

type Key = (TopicId, PartitionIndex);

pub(super) struct Round {
    /// The topics with throttles or moves of the controller.
    topics: BTreeSet<TopicId>,
    /// The moves that this controller has begun, with the replicas that they add. A user's lists may have no room for their throttles.
    begun: BTreeMap<Key, Vec<i32>>,
    /// The moves that may be an earlier controller's or a user's. They keep their rates, and are never cancelled.
    doubtful: Vec<Key>,
    /// The moves to a broker that is down, and since when.
    stalled: BTreeMap<Key, MonoMs>,
    /// False once the brokers have no rates of the controller.
    may_have_rates: bool,
    /// The time of the next warning, if moves still run then.
    slow: MonoMs,
}

impl Round {
    pub(super) fn found_in(image: &ClusterImage, now: MonoMs) -> Round {
        let throttled = image.topics().filter(|it| is_throttled(it));
        let hiding = image.topics().filter(|it| hides_moves(it));
        let partitions = hiding.flat_map(|topic| {
            let indexed = (0..).zip(&topic.partitions);
            indexed.map(move |(index, _)| (topic.id, PartitionIndex(index)))
        });
        Round {
            topics: throttled.map(|it| it.id).collect(),
            begun: BTreeMap::new(),
            doubtful: partitions
                .filter(|it| !added(image, *it).is_empty())
                .collect(),
            stalled: BTreeMap::new(),
            may_have_rates: true,
            slow: now.plus_ms(SLOW_ROUND_MS),
        }
    }

    /// Leaves in `moves` those that have begun.
    pub(super) fn begin(
        &mut self,
        office: &mut Office,
        moves: &mut Vec<Move>,
    ) -> Result<(), ProposalError> {
        let records = begin(office.decider(), moves, |it, why| {
            tracing::warn!(
                target: "ringlog::control::balance", partition = %it.place, ?why,
                "a planned partition move was rejected and is skipped in this round"
            );
        });
        office.change(records)?;
        for it in moves.iter() {
            if let Some(topic) = office.head.topic(&it.place.topic) {
                let key = (topic.id, it.place.partition);
                self.topics.insert(topic.id);
                self.begun.insert(key, added(&office.head, key).to_vec());
            }
        }
        (self.may_have_rates, self.slow) = (true, office.now.mono.plus_ms(SLOW_ROUND_MS));
        Ok(())
    }

    /// Ends the throttles of moves that are over, and cancels those that cannot end. True while records are copied.
    pub(super) fn tend(
        &mut self,
        office: &mut Office,
        brokers: &[Broker],
    ) -> Result<bool, ProposalError> {
        self.doubtful
            .retain(|it| !added(&office.head, *it).is_empty());
        if self.topics.is_empty() {
            return Ok(false);
        }
        let (image, now) = (office.head.clone(), office.now.mono);
        let (mut records, mut copied) = (Vec::new(), None);
        let stalled = std::mem::take(&mut self.stalled);
        self.begun.retain(|key, planned| {
            let present = added(&image, *key);
            !present.is_empty() && present.iter().all(|it| planned.contains(it))
        });
        let begun = |topic: TopicId| {
            let all = (topic, PartitionIndex(0))..=(topic, PartitionIndex(i32::MAX));
            self.begun.range(all).map(|(key, _)| key.1)
        };
        self.topics.retain(|id| {
            begun(*id).next().is_some() || image.topic_by_id(*id).is_some_and(|it| is_throttled(it))
        });
        for topic in self.topics.iter().flat_map(|it| image.topic_by_id(*it)) {
            records.extend(throttle_replicas(topic, &[]));
            let mut own = own_moves(topic);
            own.extend(begun(topic.id));
            for partition in own {
                let (key, info) = ((topic.id, partition), topic.partition(partition));
                let Some(info) = info.filter(|it| it.leader.get() >= 0) else {
                    continue;
                };
                copied = Some((topic, partition));
                let Some((broker, why, patience_ms)) = trouble(&image, topic, info, brokers) else {
                    continue;
                };
                let since = stalled.get(&key).copied().unwrap_or(now);
                self.stalled.insert(key, since);
                if now >= since.plus_ms(patience_ms)
                    && let Some(record) = give_up(&image, topic, partition, broker)
                {
                    tracing::warn!(target: "ringlog::control::balance", topic = %topic.name, %partition, %broker, why, "cancelled a move to a broker");
                    records.push(record);
                }
            }
        }
        if let Some((topic, partition)) = copied {
            let rate = image.settings().reassign_bytes_per_second();
            records.extend(throttle_brokers(&image, Some(rate)));
            self.may_have_rates = true;
            if now >= self.slow {
                self.slow = now.plus_ms(SLOW_ROUND_MS);
                tracing::warn!(
                    target: "ringlog::control::balance", topic = %topic.name, %partition, bytes_per_second = rate,
                    "a partition move is still in progress and delays further moves: if the partition grows faster than it is copied, \
                     raise ringlog.reassign.bytes.per.second"
                );
            }
        }
        office.change(records)?;
        Ok(copied.is_some())
    }

    /// Removes the brokers' rates. They stay between rounds, because each change makes all nodes read their settings again.
    pub(super) fn end_rates(&mut self, office: &mut Office) -> Result<(), ProposalError> {
        match self.doubtful.is_empty() && std::mem::take(&mut self.may_have_rates) {
            true => office.change(throttle_brokers(&office.head, None)),
            false => Ok(()),
        }
    }
}

/// The replicas that the reassignment of a partition adds, if the partition still exists.
fn added(image: &ClusterImage, (topic, partition): Key) -> &[i32] {
    image.partition(topic, partition).map_or(&[][..], adding)
}

/// The new replica that keeps a move from its end, the reason, and how long the move may wait for it.
fn trouble(
    image: &ClusterImage,
    topic: &Topic,
    info: &PartitionInfo,
    brokers: &[Broker],
) -> Option<(NodeId, &'static str, i64)> {
    let of_target = |id: NodeId| match brokers.iter().find(|it| it.id == id) {
        None => Some((id, "it is unregistered", 0)),
        Some(it) if it.is_cordoned => Some((id, "it is cordoned", 0)),
        Some(_) if has_failed(image, info, id) => Some(match is_paused(topic, info) {
            true => (
                id,
                "its data directory has failed, and writes wait for it",
                0,
            ),
            false => (id, "its data directory has failed", TARGET_DOWN_MS_MAX),
        }),
        Some(it) if it.is_running => None,
        Some(_) if is_paused(topic, info) => Some((id, "it is down, and writes wait for it", 0)),
        Some(_) => Some((id, "it is down", TARGET_DOWN_MS_MAX)),
    };
    let targets = adding(info).iter().copied().map(NodeId);
    let awaited = targets.filter(|it| !info.isr.contains(it));
    awaited.filter_map(of_target).min_by_key(|it| it.2)
}
