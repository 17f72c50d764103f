//! Spreads the partitions of this node over its shards. The metadata log does not say which shard owns a partition:
//! each start decides that again by their number, and busy shards hand some of them over later.
//!
//! Only partitions with a replica on this node count. The controller assigns replicas to brokers in turn, so a turn over all
//! partitions would give this node's replicas to the same few shards.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::topic::{PartitionInfo, Topic};
use super::topics::Topics;
use crate::base::{NodeId, PartitionIndex, ShardId, TopicId, TopicPartition};

/// The number of partitions on each shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Spread {
    /// `None` on a single node, which has all partitions.
    node: Option<NodeId>,
    owned: Vec<usize>,
    /// The shards for which [lent](Self::lend) partitions still count.
    pub homes: Arc<BTreeMap<TopicPartition, ShardId>>,
    /// Replicas that were reassigned to other brokers since the start. They return to the same shard, because only that shard
    /// can order the new replica after the deletion of the old files and their journal entries.
    departed: Arc<BTreeSet<TopicPartition>>,
}

impl Spread {
    pub(super) fn shards(&self) -> u16 {
        u16::try_from(self.owned.len()).expect("shards are counted in 16 bits")
    }

    /// This number of shards, without partitions.
    pub(super) fn over(node: Option<NodeId>, shards: u16) -> Spread {
        assert!(shards > 0, "a node has a shard");
        Spread {
            node,
            owned: vec![0; shards.into()],
            homes: Arc::default(),
            departed: Arc::default(),
        }
    }

    /// The same shards without partitions.
    pub(super) fn emptied(&self) -> Spread {
        Spread::over(self.node, self.shards())
    }

    pub(super) fn is_local(&self, info: &PartitionInfo) -> bool {
        self.node.is_none_or(|node| info.replicas.contains(&node))
    }

    /// True if the partition's shard was chosen, and may change only by a handover.
    pub(super) fn is_placed(&self, id: TopicPartition, info: &PartitionInfo) -> bool {
        self.is_local(info) || self.departed.contains(&id)
    }

    pub(super) fn home(&self, id: TopicPartition, info: &PartitionInfo) -> ShardId {
        self.homes.get(&id).copied().unwrap_or(info.shard)
    }

    /// The partitions of a topic on each shard.
    pub(super) fn of_topic(&self, topic: TopicId, partitions: &[PartitionInfo]) -> Vec<usize> {
        let mut counts = vec![0; self.owned.len()];
        for (partition, info) in (0..).map(PartitionIndex).zip(partitions) {
            let home = self.home(TopicPartition { topic, partition }, info);
            if let Some(count) = counts.get_mut(home.index()).filter(|_| self.is_local(info)) {
                *count += 1;
            }
        }
        counts
    }

    /// Chooses the shard of a new partition, unless a request has chosen an existing one.
    pub(super) fn place(&mut self, partition: &mut PartitionInfo, of_topic: &mut [usize]) {
        partition.is_pinned &= partition.shard.index() < self.owned.len();
        let is_local = self.is_local(partition);
        if !partition.is_pinned {
            partition.shard = if is_local {
                self.next(of_topic)
            } else {
                ShardId(0)
            };
        }
        if is_local {
            self.owned[partition.shard.index()] += 1;
            of_topic[partition.shard.index()] += 1;
        }
    }

    /// Follows a change of a partition's replicas.
    pub(super) fn reassign(
        &mut self,
        id: TopicPartition,
        was_local: bool,
        info: &mut PartitionInfo,
        of_topic: &mut [usize],
    ) {
        if was_local == self.is_local(info) {
            return;
        }
        let home = self.home(id, info).index();
        if was_local {
            self.keep_shard(id);
            self.owned[home] -= 1;
            of_topic[home] -= 1;
        } else if Arc::make_mut(&mut self.departed).remove(&id) {
            self.owned[home] += 1;
            of_topic[home] += 1;
        } else {
            self.place(info, of_topic);
        }
    }

    /// Notes that a replica has left this node.
    pub(super) fn keep_shard(&mut self, id: TopicPartition) {
        Arc::make_mut(&mut self.departed).insert(id);
    }

    /// Chooses the shard for the next partition of a topic with `of_topic` partitions on each shard. It is the shard
    /// with the fewest partitions of the topic, then with the fewest of all topics, then the next one in turn. So each
    /// topic is spread over the shards, and so are many topics with one partition.
    fn next(&self, of_topic: &[usize]) -> ShardId {
        let turn = self.owned.iter().sum::<usize>() % self.owned.len();
        let in_turn = (turn..self.owned.len()).chain(0..turn);
        let best = in_turn.min_by_key(|shard| (of_topic[*shard], self.owned[*shard]));
        let shard = best.expect("a node has a shard");
        ShardId(u16::try_from(shard).expect("shards are counted in 16 bits"))
    }

    /// Counts a partition for another shard. `None` if that does not exist.
    pub(super) fn hand_over(&mut self, from: ShardId, to: ShardId) -> Option<()> {
        *self.owned.get_mut(to.index())? += 1;
        self.owned[from.index()] -= 1;
        Some(())
    }

    /// Notes a move that will be undone under load. New partitions must not avoid the shards on which a light load has gathered.
    pub(super) fn lend(&mut self, id: TopicPartition, from: ShardId, to: ShardId) -> Option<()> {
        self.owned.get(to.index())?;
        let homes = Arc::make_mut(&mut self.homes);
        if *homes.entry(id).or_insert(from) == to {
            homes.remove(&id);
        }
        Some(())
    }

    /// Removes the partitions of a deleted topic.
    pub(super) fn remove(&mut self, topic: TopicId, partitions: &[PartitionInfo]) {
        for (partition, info) in (0..).map(PartitionIndex).zip(partitions) {
            let id = TopicPartition { topic, partition };
            let home = Arc::make_mut(&mut self.homes).remove(&id);
            if self.is_local(info) {
                self.owned[home.unwrap_or(info.shard).index()] -= 1;
            } else if self.departed.contains(&id) {
                Arc::make_mut(&mut self.departed).remove(&id);
            }
        }
    }
}

/// Distributes the partitions of all topics over this number of shards again.
pub(super) fn spread(topics: &mut Topics, node: Option<NodeId>, shards: u16) -> Spread {
    let mut spread = Spread::over(node, shards);
    let without_counts = |topic: &Arc<Topic>| (Topic::clone(topic), vec![0; shards.into()]);
    let mut all = Vec::from_iter(topics.iter().map(without_counts));
    // Pinned partitions count first, so that the others fill the gaps between them.
    let has_shard = |it: &PartitionInfo| it.is_pinned && it.shard.0 < shards;
    for is_first_pass in [true, false] {
        for (topic, of_topic) in &mut all {
            let due = topic
                .partitions
                .iter_mut()
                .filter(|it| has_shard(it) == is_first_pass);
            due.for_each(|partition| spread.place(partition, of_topic));
        }
    }
    for (topic, _) in all {
        topics.remove(topic.id);
        topics.insert(Arc::new(topic));
    }
    spread
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kraft::Record;
    use crate::metadata::{ClusterImage, testing};
    use crate::protocol::messages::metadata_records::{PartitionChangeRecord, PartitionRecord};

    const TOPIC: TopicId = TopicId([1; 16]);

    /// Broker 1 of a cluster, with a topic whose partitions have one replica each, on these brokers.
    fn member(shards: u16, brokers: impl IntoIterator<Item = i32>) -> ClusterImage {
        let partitions = (0..).zip(brokers).map(|(partition_id, broker)| {
            Record::Partition(PartitionRecord {
                partition_id,
                topic_id: TOPIC,
                replicas: vec![broker],
                isr: vec![broker],
                leader: broker,
                ..PartitionRecord::default()
            })
        });
        let records = Vec::from_iter([testing::topic(TOPIC, "t")].into_iter().chain(partitions));
        let empty = testing::on_shards(testing::member_image(&[TopicId([9; 16])]), shards);
        empty.apply(&records).unwrap()
    }

    fn reassign(partition_id: i32, broker: i32) -> Record {
        Record::PartitionChange(PartitionChangeRecord {
            partition_id,
            topic_id: TOPIC,
            replicas: Some(vec![broker]),
            isr: Some(vec![broker]),
            leader: broker,
            ..PartitionChangeRecord::default()
        })
    }

    /// The shards of this node's replicas, in the order of their partitions.
    fn local_shards(image: &ClusterImage) -> Vec<u16> {
        let partitions = image.topic("t").unwrap().partitions.iter();
        let local = partitions.filter(|it| image.is_here(it));
        local.map(|it| it.shard.0).collect()
    }

    #[test]
    fn a_broker_of_a_cluster_uses_all_its_shards() {
        for brokers in 1..=8 {
            let image = member(8, (0..8 * brokers).map(|it| 1 + it % brokers));
            assert_eq!(local_shards(&image), Vec::from_iter(0..8), "{brokers}");
            assert_eq!(local_shards(&image.spread_anew()), Vec::from_iter(0..8));
        }
    }

    #[test]
    fn reassigned_replicas_fill_the_emptiest_shards() {
        let before = member(4, [1, 2, 2, 2, 2]);
        let arrivals = [2, 3, 4].map(|it| reassign(it, 1));
        let image = before.apply(&arrivals).unwrap();
        assert_eq!(local_shards(&image), [0, 1, 2, 3]);
        let snapshot = member(4, [1, 2, 1, 1, 1]);
        assert_eq!(local_shards(&snapshot.placed_like(&before)), [0, 1, 2, 3]);

        let snapshot = member(4, [1, 1, 1, 1]).placed_like(&member(4, [2, 2, 2, 1]));
        assert_eq!(local_shards(&snapshot), [1, 2, 3, 0]);

        let image = image.apply(&[reassign(3, 2), reassign(1, 1)]).unwrap();
        assert_eq!(local_shards(&image), [0, 2, 1, 3]);
        let deleted = image.apply(&[testing::remove_topic(TOPIC)]).unwrap();
        assert_eq!(deleted.spread, member(4, []).spread);
    }

    #[test]
    fn a_gathered_replica_counts_for_its_home_after_a_snapshot_and_its_return() {
        let id = TopicPartition {
            topic: TOPIC,
            partition: PartitionIndex(1),
        };
        let gathered = member(2, [1, 1]).with_owner(&[id], ShardId(0)).unwrap();
        let away = gathered.apply(&[reassign(1, 2)]).unwrap();
        let away = member(2, [1, 2]).placed_like(&away);
        assert_eq!(away.spread.owned, [1, 0]);
        let back = away.apply(&[reassign(1, 1)]).unwrap();
        assert_eq!(local_shards(&back), [0, 0]);
        assert_eq!(back.spread.owned, [1, 1]);
        assert_eq!(back.home_shard(id), Some(ShardId(1)));
        for image in [away, back] {
            let deleted = image.apply(&[testing::remove_topic(TOPIC)]).unwrap();
            assert_eq!(deleted.spread, member(2, []).spread);
        }
    }

    #[test]
    fn a_replica_returns_to_its_shard() {
        let before = member(2, [1, 1, 2]);
        let after_records = before.apply(&[reassign(1, 2), reassign(2, 1)]).unwrap();
        let after_snapshot = member(2, [1, 2, 1]).placed_like(&before);
        for away in [after_records, after_snapshot] {
            assert_eq!(local_shards(&away), [0, 1]);
            // Shard 0 is empty now.
            let back = away.apply(&[reassign(0, 2), reassign(1, 1)]).unwrap();
            assert_eq!(local_shards(&back), [1, 1]);
            assert_eq!(back.spread.owned, [0, 2]);
        }
    }

    #[test]
    fn a_gathered_topic_grows_evenly() {
        let topic = TopicId([1; 16]);
        let pair = |from| [from, from + 1].map(|it| testing::partition(topic, it, -1));
        let empty = testing::empty_image(2);
        let records = Vec::from_iter([testing::topic(topic, "t")].into_iter().chain(pair(0)));
        let image = empty.apply(&records).unwrap();
        let second = TopicPartition {
            topic,
            partition: PartitionIndex(1),
        };
        let gathered = image.with_owner(&[second], ShardId(0)).unwrap();
        assert_eq!(image.placed_like(&gathered).spread, gathered.spread);
        let grown = gathered.apply(&pair(2)).unwrap();
        let partitions = &grown.topic("t").unwrap().partitions;
        assert!(partitions.iter().map(|it| it.shard.0).eq([0, 0, 0, 1]));
        let deleted = grown.apply(&[testing::remove_topic(topic)]).unwrap();
        assert_eq!(deleted.spread, empty.spread);
    }
}
