//! Spreads the partitions of this node over its shards. The metadata log does not say which shard owns a partition:
//! each start decides that again by their number, and busy shards hand some of them over later.

use std::sync::Arc;

use super::topic::{PartitionInfo, Topic};
use super::topics::Topics;
use crate::base::ShardId;

/// The number of partitions on each shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Spread {
    owned: Vec<usize>,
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
        }
    }

    /// The partitions of a topic on each shard.
    pub(super) fn of_topic(&self, partitions: &[PartitionInfo]) -> Vec<usize> {
        let mut counts = vec![0; self.owned.len()];
        for partition in partitions {
            if let Some(count) = counts.get_mut(partition.shard.index()) {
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

    /// Removes the partitions of a deleted topic.
    pub(super) fn remove(&mut self, partitions: &[PartitionInfo]) {
        for partition in partitions {
            self.owned[partition.shard.index()] -= 1;
        }
    }
}

/// Distributes the partitions of all topics over this number of shards again.
pub(super) fn spread(topics: &mut Topics, shards: u16) -> Spread {
    let mut spread = Spread::over(shards);
    let all: Vec<Arc<Topic>> = topics.iter().cloned().collect();
    for topic in all {
        let mut topic = Topic::clone(&topic);
        let mut of_topic = spread.of_topic(&[]);
        for partition in &mut topic.partitions {
            spread.place(partition, &mut of_topic);
        }
        topics.remove(topic.id);
        topics.insert(Arc::new(topic));
    }
    spread
}
