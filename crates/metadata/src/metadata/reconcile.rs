//! Decides what a shard does with its partitions when the cluster's state changes.
//!
//! Every replica belongs to one shard of its node, even if another node leads the partition. Only topics that changed
//! are checked, and only [`Change::Remove`] deletes files.

use std::sync::Arc;

use super::image::ClusterImage;
use super::topic::{PartitionInfo, Topic};
use super::update::ImageUpdate;
use crate::base::{LeaderEpoch, NodeId, PartitionIndex, ShardId, TopicPartition};

/// The action of a shard for one of its partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    /// The replica is new on this node.
    Create { epoch: LeaderEpoch },
    /// The topic has changed: its settings, or this partition's replicas.
    Configure,
    /// This node is now the leader of the partition.
    Lead { epoch: LeaderEpoch },
    /// Another node is the leader, or the partition has no leader.
    Follow { leader: NodeId, epoch: LeaderEpoch },
    /// Another shard of this node takes over the partition and its files.
    HandOver { to: ShardId },
    /// The topic was deleted, or this node no longer has the replica. The files are deleted if the image proves that, and set
    /// aside otherwise.
    Remove,
}

/// A change of one partition.
#[derive(Clone, Copy, Debug)]
pub struct Step<'a> {
    /// The topic in the new image, or in the old one if it was deleted.
    pub topic: &'a Arc<Topic>,
    pub partition: PartitionIndex,
    pub change: Change,
}

impl Step<'_> {
    /// The partition that changes.
    pub fn id(&self) -> TopicPartition {
        TopicPartition {
            topic: self.topic.id,
            partition: self.partition,
        }
    }

    /// True if the step only says that other partitions of the topic have changed. The broker's settings must be the same.
    #[doc(hidden)]
    pub fn is_about_others(&self, before: &Topic) -> bool {
        self.change == Change::Configure
            && before.partition(self.partition) == self.topic.partition(self.partition)
            && before.config == self.topic.config
            && before.overrides == self.topic.overrides
    }
}

/// The steps for a shard of this node from the old image to the new one, in their order.
pub fn plan<'a>(shard: ShardId, old: &'a ClusterImage, update: &'a ImageUpdate) -> Vec<Step<'a>> {
    let changes = &update.changes;
    let removed = changes.removed.iter().map(|topic| (Some(topic), None));
    let changed = changes.changed.iter();
    let changed = changed.map(|topic| (old.topic_by_id(topic.id), Some(topic)));
    let created = changes.created.iter().map(|topic| (None, Some(topic)));
    let place = Place {
        node: update.image.settings().node_id,
        shard,
    };
    let mut steps = Vec::new();
    for (old, new) in removed.chain(changed).chain(created) {
        place.compare(old, new, &mut steps);
    }
    steps
}

/// The shard that the plan is for.
#[derive(Clone, Copy)]
struct Place {
    node: NodeId,
    shard: ShardId,
}

impl Place {
    fn compare<'a>(
        self,
        old: Option<&'a Arc<Topic>>,
        new: Option<&'a Arc<Topic>>,
        steps: &mut Vec<Step<'a>>,
    ) {
        let Some(topic) = new.or(old) else { return };
        let count = |topic: Option<&Arc<Topic>>| topic.map_or(0, |topic| topic.partitions.len());
        for index in 0..count(old).max(count(new)) {
            let replica = |topic: Option<&'a Arc<Topic>>| {
                let info = topic?.partitions.get(index)?;
                info.replicas.contains(&self.node).then_some(info)
            };
            let changes = self.changes(replica(old), replica(new));
            steps.extend(changes.into_iter().flatten().map(|change| Step {
                topic,
                partition: PartitionIndex(index as i32),
                change,
            }));
        }
    }

    /// The changes of one replica of this node.
    fn changes(
        self,
        old: Option<&PartitionInfo>,
        new: Option<&PartitionInfo>,
    ) -> [Option<Change>; 2] {
        let is_here = |info: &PartitionInfo| info.shard == self.shard;
        match (old, new) {
            (None, Some(new)) if is_here(new) => {
                let epoch = new.leader_epoch;
                [Some(Change::Create { epoch }), Some(self.role(new))]
            }
            (Some(old), None) if is_here(old) => [Some(Change::Remove), None],
            (Some(old), Some(new)) if is_here(old) && is_here(new) => {
                let is_elected = (old.leader, old.leader_epoch) != (new.leader, new.leader_epoch);
                [Some(Change::Configure), is_elected.then(|| self.role(new))]
            }
            (Some(old), Some(new)) if is_here(old) => {
                [Some(Change::HandOver { to: new.shard }), None]
            }
            // Another shard has the replica. If it hands the replica over, this shard also learns the role.
            _ => [None, None],
        }
    }

    fn role(self, info: &PartitionInfo) -> Change {
        let epoch = info.leader_epoch;
        match info.leader == self.node {
            true => Change::Lead { epoch },
            false => Change::Follow {
                leader: info.leader,
                epoch,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TopicId;
    use crate::metadata::testing;
    use crate::protocol::messages::metadata_records::PartitionRecord;
    use Change::*;

    const ME: i32 = 1;
    const OTHER: i32 = 99;
    const HERE: ShardId = ShardId(1);
    const THERE: ShardId = ShardId(0);
    const TOPIC: TopicId = TopicId([1; 16]);

    /// A partition on these nodes. The first one is the leader.
    fn on(replicas: &[i32], shard: ShardId, epoch: i32) -> PartitionRecord {
        PartitionRecord {
            topic_id: TOPIC,
            replicas: replicas.to_vec(),
            isr: replicas.to_vec(),
            leader: replicas[0],
            leader_epoch: epoch,
            shard: shard.get().into(),
            ..PartitionRecord::default()
        }
    }

    fn image(partitions: &[PartitionRecord]) -> ClusterImage {
        let mut records = vec![testing::topic(TOPIC, "t")];
        records.extend((0..).zip(partitions).map(|(partition_id, partition)| {
            let partition = PartitionRecord {
                partition_id,
                ..partition.clone()
            };
            partition.into()
        }));
        let empty = testing::empty_image(2);
        match partitions.is_empty() {
            true => empty,
            false => empty.apply(&records).expect("records of a new topic"),
        }
    }

    /// Compares the plan for one shard with the expected one.
    #[track_caller]
    fn check(old: &[PartitionRecord], new: &[PartitionRecord], expected: &[(i32, Change)]) {
        let old = image(old);
        let update = ImageUpdate::between(&old, Arc::new(image(new)));
        let steps = plan(HERE, &old, &update);
        let steps: Vec<_> = steps
            .iter()
            .map(|step| (step.partition.get(), step.change))
            .collect();
        assert_eq!(steps, expected);
    }

    fn create(epoch: i32) -> Change {
        Create {
            epoch: LeaderEpoch(epoch),
        }
    }

    fn lead(epoch: i32) -> Change {
        Lead {
            epoch: LeaderEpoch(epoch),
        }
    }

    fn follow(epoch: i32) -> Change {
        Follow {
            leader: NodeId(OTHER),
            epoch: LeaderEpoch(epoch),
        }
    }

    #[test]
    fn a_shard_hosts_its_replicas_whoever_leads() {
        let all = [
            on(&[ME, OTHER], HERE, 3),
            on(&[OTHER, ME], HERE, 4),
            on(&[ME], THERE, 0),
            on(&[OTHER], HERE, 0),
        ];
        let (led, followed) = (
            [(0, create(3)), (0, lead(3))],
            [(1, create(4)), (1, follow(4))],
        );
        check(&[], &all, &[led, followed].concat());
        check(&all, &[], &[(0, Remove), (1, Remove)]);
        let grown = [(0, Configure), followed[0], followed[1]];
        check(&all[..1], &all, &grown);
        check(&all, &all, &[(0, Configure), (1, Configure)]);
    }

    #[test]
    fn a_change_of_one_partition_does_not_concern_the_others() {
        let old = image(&[on(&[ME, OTHER], HERE, 0), on(&[ME, OTHER], HERE, 0)]);
        let before = old.topic_by_id(TOPIC).unwrap();
        let concerned = |change: fn(&mut Topic)| {
            let mut topic = Topic::clone(before);
            change(&mut topic);
            let (topic, mut steps) = (Arc::new(topic), Vec::new());
            let (node, shard) = (NodeId(ME), HERE);
            Place { node, shard }.compare(Some(before), Some(&topic), &mut steps);
            steps.retain(|step| !step.is_about_others(before));
            Vec::from_iter(steps.iter().map(|step| step.partition.get()))
        };
        assert_eq!(concerned(|it| it.partitions[1].isr.truncate(1)), [1]);
        assert_eq!(concerned(|it| it.partitions[0].leader_epoch.0 += 1), [0, 0]);
        assert_eq!(
            concerned(|it| it.partitions.push(it.partitions[0].clone())),
            [2, 2]
        );
        assert_eq!(concerned(|it| it.config.segment_ms -= 1), [0, 1]);
    }

    #[test]
    fn an_election_keeps_the_files() {
        let led = |epoch| [on(&[ME, OTHER], HERE, epoch)];
        let followed = |epoch| [on(&[OTHER, ME], HERE, epoch)];
        check(&led(3), &led(4), &[(0, Configure), (0, lead(4))]);
        check(&led(3), &followed(4), &[(0, Configure), (0, follow(4))]);
        check(&followed(3), &led(4), &[(0, Configure), (0, lead(4))]);
    }

    #[test]
    fn a_replica_goes_only_if_its_node_has_lost_it() {
        let (both, other) = ([on(&[ME, OTHER], HERE, 0)], [on(&[OTHER], HERE, 1)]);
        check(&both, &other, &[(0, Remove)]);
        check(&other, &both, &[(0, create(0)), (0, lead(0))]);
    }

    #[test]
    fn a_partition_that_moves_between_shards_keeps_its_files() {
        let (here, there) = ([on(&[ME], HERE, 0)], [on(&[ME], THERE, 1)]);
        check(&here, &there, &[(0, HandOver { to: THERE })]);
        check(&there, &here, &[]);
    }
}
