//! The automatic moves that run. They are found by their throttles, so those of an earlier controller count, too.

use std::collections::{BTreeMap, BTreeSet};

use super::limits::{SLOW_ROUND_MS, TARGET_DOWN_MS_MAX};
use crate::base::{MonoMs, NodeId, PartitionIndex, TopicId};
use crate::control::voter::office::Office;
use crate::metadata::balance::{Broker, Move};
use crate::metadata::controller::cluster::steering::{begin, cancel, is_paused};
use crate::metadata::controller::cluster::throttles::{
    adding, is_throttled, own_moves, throttle_brokers, throttle_replicas,
};
use crate::metadata::{ClusterImage, PartitionInfo, Topic};

pub(super) struct Round {
    /// The topics with throttles of the controller.
    topics: BTreeSet<TopicId>,
    /// The moves to a broker that is down, and since when.
    stalled: BTreeMap<(TopicId, PartitionIndex), MonoMs>,
    /// False once the brokers have no rates of the controller.
    may_have_rates: bool,
    /// The time of the next warning, if moves still run then.
    slow: MonoMs,
}

impl Round {
    pub(super) fn found_in(image: &ClusterImage, now: MonoMs) -> Round {
        let throttled = image.topics().filter(|it| is_throttled(it));
        Round {
            topics: throttled.map(|it| it.id).collect(),
            stalled: BTreeMap::new(),
            may_have_rates: true,
            slow: now.plus_ms(SLOW_ROUND_MS),
        }
    }

    pub(super) fn begin(&mut self, office: &mut Office, moves: &[Move]) -> Result<(), String> {
        let records = begin(office.decider(), moves);
        office.change(records.map_err(|why| format!("a planned move is refused: {why:?}"))?)?;
        let topics = moves
            .iter()
            .flat_map(|it| office.head.topic(&it.place.topic));
        self.topics.extend(topics.map(|it| it.id));
        (self.may_have_rates, self.slow) = (true, office.now.mono.plus_ms(SLOW_ROUND_MS));
        Ok(())
    }

    /// Ends the throttles of moves that are over, and cancels those that cannot end. True while records are copied.
    pub(super) fn tend(&mut self, office: &mut Office, brokers: &[Broker]) -> Result<bool, String> {
        if self.topics.is_empty() {
            return Ok(false);
        }
        let (image, now) = (office.head.clone(), office.now.mono);
        let (mut records, mut copied) = (Vec::new(), None);
        let stalled = std::mem::take(&mut self.stalled);
        self.topics
            .retain(|it| image.topic_by_id(*it).is_some_and(|it| is_throttled(it)));
        for topic in self.topics.iter().flat_map(|it| image.topic_by_id(*it)) {
            records.extend(throttle_replicas(topic, &[]));
            for partition in own_moves(topic) {
                let (key, info) = ((topic.id, partition), topic.partition(partition));
                let Some(info) = info.filter(|it| it.leader.get() >= 0) else {
                    continue;
                };
                copied = Some((topic, partition));
                let Some((broker, why, patience_ms)) = trouble(topic, info, brokers) else {
                    continue;
                };
                let since = stalled.get(&key).copied().unwrap_or(now);
                self.stalled.insert(key, since);
                if now >= since.plus_ms(patience_ms)
                    && let Some(record) = cancel(&image, topic, partition)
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
                    "a move still runs, and the next ones wait: if the partition grows faster than it is copied, raise ringlog.reassign.bytes.per.second"
                );
            }
        }
        office.change(records)?;
        Ok(copied.is_some())
    }

    /// Removes the brokers' rates. They stay between rounds, because each change makes all nodes read their settings again.
    pub(super) fn end_rates(&mut self, office: &mut Office) -> Result<(), String> {
        match std::mem::take(&mut self.may_have_rates) {
            true => office.change(throttle_brokers(&office.head, None)),
            false => Ok(()),
        }
    }
}

/// The new replica that keeps a move from its end, the reason, and how long the move may wait for it.
fn trouble(
    topic: &Topic,
    info: &PartitionInfo,
    brokers: &[Broker],
) -> Option<(NodeId, &'static str, i64)> {
    let of_target = |id: NodeId| match brokers.iter().find(|it| it.id == id) {
        None => Some((id, "it is unregistered", 0)),
        Some(it) if it.is_cordoned => Some((id, "it is cordoned", 0)),
        Some(it) if it.is_running => None,
        Some(_) if is_paused(topic, info) => Some((id, "it is down, and writes wait for it", 0)),
        Some(_) => Some((id, "it is down", TARGET_DOWN_MS_MAX)),
    };
    let targets = adding(info).iter().copied().map(NodeId);
    targets.filter_map(of_target).min_by_key(|it| it.2)
}
