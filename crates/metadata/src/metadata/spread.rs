//! Spreads the partitions of this node over its shards. The metadata log does not say which shard owns a partition:
//! each start decides that again by their number, and busy shards hand some of them over later.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::topic::{PartitionInfo, Topic};
use super::topics::Topics;
use crate::base::{PartitionIndex, ShardId, TopicId, TopicPartition};

/// The number of partitions on each shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Spread {
    owned: Vec<usize>,
    /// The shards for which [lent](Self::lend) partitions still count.
    pub homes: Arc<BTreeMap<TopicPartition, ShardId>>,
}

impl Spread {
    pub(super) fn shards(&self) -> u16 {
        u16::try_from(self.owned.len()).expect("shards are counted in 16 bits")
    }

    /// This number of shards, without partitions.
    pub(super) fn over(shards: u16) -> Spread {
        assert!(shards > 0, "a node has a shard");
        Spread {
            owned: vec![0; shards.into()],
            homes: Arc::default(),
        }
    }

    pub(super) fn home(&self, id: TopicPartition, info: &PartitionInfo) -> ShardId {
        self.homes.get(&id).copied().unwrap_or(info.shard)
    }

    /// The partitions of a topic on each shard.
    pub(super) fn of_topic(&self, topic: TopicId, partitions: &[PartitionInfo]) -> Vec<usize> {
        let mut counts = vec![0; self.owned.len()];
        for (partition, info) in (0..).map(PartitionIndex).zip(partitions) {
            let home = self.home(TopicPartition { topic, partition }, info);
            if let Some(count) = counts.get_mut(home.index()) {
                *count += 1;
            }
        }
        counts
    }

    /// Chooses the shard of a new partition, unless a request has chosen an existing one.
    pub(super) fn place(&mut self, partition: &mut PartitionInfo, of_topic: &mut [usize]) {
        partition.is_pinned &= partition.shard.index() < self.owned.len();
        if !partition.is_pinned {
            partition.shard = self.next(of_topic);
        }
        self.owned[partition.shard.index()] += 1;
        of_topic[partition.shard.index()] += 1;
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
            let home = Arc::make_mut(&mut self.homes).remove(&TopicPartition { topic, partition });
            self.owned[home.unwrap_or(info.shard).index()] -= 1;
        }
    }
}

/// Distributes the partitions of all topics over this number of shards again.
pub(super) fn spread(topics: &mut Topics, shards: u16) -> Spread {
    let mut spread = Spread::over(shards);
    let all: Vec<Arc<Topic>> = topics.iter().cloned().collect();
    for topic in all {
        let mut topic = Topic::clone(&topic);
        let mut of_topic = spread.of_topic(topic.id, &[]);
        for partition in &mut topic.partitions {
            spread.place(partition, &mut of_topic);
        }
        topics.remove(topic.id);
        topics.insert(Arc::new(topic));
    }
    spread
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::testing;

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
