//! Partitions in the metadata log.
//!
//! The log of a single node always describes it as after a clean shutdown of Kafka: the node is fenced, and partitions that only
//! it has are without a leader. So Kafka can start on the directory at any time, even after a crash. The image says
//! that the node leads these partitions.

use std::sync::Arc;

use super::image::ClusterImage;
use super::topic::{PartitionInfo, Standing, Topic};
use crate::base::{LeaderEpoch, NodeId, PartitionIndex, ShardId, TopicId, TopicPartition};
use crate::kraft::Record;
use crate::protocol::messages::metadata_records::{PartitionChangeRecord, PartitionRecord};

/// The value for "no leader" in a record.
pub(super) const NO_LEADER: i32 = -1;

/// The leader of a [`PartitionChangeRecord`] that keeps the leader.
pub(super) const SAME_LEADER: i32 = -2;

/// The value for "no shard" in a record. The shard is chosen at the creation of the partition, and at each start.
const ANY_SHARD: i32 = -1;

impl PartitionInfo {
    /// A new partition.
    pub fn new(replicas: Vec<NodeId>, directory: TopicId) -> PartitionInfo {
        PartitionInfo {
            leader: *replicas.first().expect("a partition has a replica"),
            leader_epoch: LeaderEpoch(0),
            partition_epoch: 0,
            isr: replicas.clone(),
            replicas,
            directory,
            shard: ShardId(0),
            is_pinned: false,
            standing: None,
        }
    }

    /// The partition that a record describes, seen by the node `me`, which may be the only one.
    pub(super) fn from_record(
        record: &PartitionRecord,
        me: NodeId,
        is_alone: bool,
    ) -> PartitionInfo {
        let shard = u16::try_from(record.shard).ok();
        let mut info = PartitionInfo {
            leader: NodeId(record.leader),
            leader_epoch: LeaderEpoch(record.leader_epoch),
            partition_epoch: record.partition_epoch,
            replicas: nodes(&record.replicas),
            isr: nodes(&record.isr),
            directory: TopicId::ZERO,
            shard: ShardId(shard.unwrap_or_default()),
            is_pinned: shard.is_some(),
            standing: (!is_alone).then(|| {
                Arc::new(Standing {
                    eligible: record.eligible_leader_replicas.clone().unwrap_or_default(),
                    last_known_eligible: record.last_known_elr.clone().unwrap_or_default(),
                    directories: record.directories.clone(),
                    adding: record.adding_replicas.clone(),
                    removing: record.removing_replicas.clone(),
                    is_recovering: record.leader_recovery_state > 0,
                })
            }),
        };
        info.take_directory(&record.directories, me);
        if is_alone {
            info.lead_alone(me);
        }
        info
    }

    /// Applies a change.
    pub(super) fn change(&mut self, record: &PartitionChangeRecord, me: NodeId, is_alone: bool) {
        if let Some(replicas) = &record.replicas {
            self.replicas = nodes(replicas);
        }
        if let Some(isr) = &record.isr {
            self.isr = nodes(isr);
        }
        if let Some(directories) = &record.directories {
            self.take_directory(directories, me);
        }
        if let Some(standing) = self.standing.as_mut().map(Arc::make_mut) {
            renew(
                &mut standing.eligible,
                record.eligible_leader_replicas.as_ref(),
            );
            renew(
                &mut standing.last_known_eligible,
                record.last_known_elr.as_ref(),
            );
            renew(&mut standing.directories, record.directories.as_ref());
            renew(&mut standing.adding, record.adding_replicas.as_ref());
            renew(&mut standing.removing, record.removing_replicas.as_ref());
            if record.leader_recovery_state >= 0 {
                standing.is_recovering = record.leader_recovery_state > 0;
            }
        }
        if record.leader != SAME_LEADER {
            self.leader = NodeId(record.leader);
            self.leader_epoch = LeaderEpoch(self.leader_epoch.get().saturating_add(1));
        }
        self.partition_epoch = self.partition_epoch.saturating_add(1);
        if is_alone {
            self.lead_alone(me);
        }
    }

    /// Forgets the eligible leaders. As in Kafka, that counts as a change.
    pub(super) fn clear_eligible(&mut self) {
        if let Some(standing) = self.standing.as_mut().filter(|it| it.has_eligible()) {
            let standing = Arc::make_mut(standing);
            standing.eligible.clear();
            standing.last_known_eligible.clear();
            self.partition_epoch = self.partition_epoch.saturating_add(1);
        }
    }

    fn take_directory(&mut self, directories: &[TopicId], me: NodeId) {
        let mine = self.replicas.iter().position(|replica| *replica == me);
        let directory = mine.and_then(|mine| directories.get(mine));
        self.directory = directory.copied().unwrap_or(TopicId::ZERO);
    }

    fn lead_alone(&mut self, me: NodeId) {
        if self.is_only_on(me) {
            self.leader = me;
            self.isr = vec![me];
        }
    }

    fn is_only_on(&self, me: NodeId) -> bool {
        self.replicas == [me]
    }
}

impl Standing {
    pub(super) fn has_eligible(&self) -> bool {
        !self.eligible.is_empty() || !self.last_known_eligible.is_empty()
    }
}

/// The record that moves this node's replica to another data directory. `None` if it is already there, or if other
/// nodes have replicas.
pub(super) fn moved(
    id: TopicPartition,
    info: &PartitionInfo,
    directory: TopicId,
    me: NodeId,
) -> Option<Record> {
    let is_wrong = info.is_only_on(me) && info.directory != directory;
    is_wrong.then(|| {
        Record::PartitionChange(PartitionChangeRecord {
            partition_id: id.partition.get(),
            topic_id: id.topic,
            directories: Some(vec![directory]),
            ..PartitionChangeRecord::default()
        })
    })
}

impl ClusterImage {
    /// The record of a partition, for its creation and for snapshots.
    pub(super) fn partition_record(
        &self,
        topic: TopicId,
        index: PartitionIndex,
        info: &PartitionInfo,
    ) -> Record {
        let mut record = PartitionRecord {
            partition_id: index.get(),
            topic_id: topic,
            replicas: ids(&info.replicas),
            isr: ids(&info.isr),
            leader: info.leader.get(),
            leader_epoch: info.leader_epoch.get(),
            partition_epoch: info.partition_epoch,
            shard: match info.is_pinned {
                true => info.shard.get().into(),
                false => ANY_SHARD,
            },
            ..PartitionRecord::default()
        };
        let me = self.settings().node_id;
        let directory = |replica: &NodeId| match info.standing {
            None if *replica == me => info.directory,
            _ => info.reported_directory(*replica).unwrap_or(TopicId::ZERO),
        };
        record.directories = info.replicas.iter().map(directory).collect();
        if let Some(standing) = &info.standing {
            let unless_empty = |all: &Vec<i32>| (!all.is_empty()).then(|| all.clone());
            record.eligible_leader_replicas = unless_empty(&standing.eligible);
            record.last_known_elr = unless_empty(&standing.last_known_eligible);
            record.adding_replicas.clone_from(&standing.adding);
            record.removing_replicas.clone_from(&standing.removing);
            record.leader_recovery_state = standing.is_recovering.into();
        } else if info.is_only_on(me) {
            let stopped = self.stopped(me);
            (record.leader, record.isr) = (NO_LEADER, stopped.isr);
            record
                .eligible_leader_replicas
                .clone_from(&stopped.eligible);
            record.last_known_elr = stopped.eligible;
        }
        Record::Partition(record)
    }

    /// The records that raise the leader epochs of a topic's partitions, if only this node has them.
    pub(super) fn new_epochs(&self, topic: &Topic) -> impl Iterator<Item = Record> {
        let me = self.settings().node_id;
        let mine = (0..)
            .zip(&topic.partitions)
            .filter(move |(_, info)| info.is_only_on(me));
        mine.map(move |(partition_id, _)| {
            let stopped = self.stopped(me);
            Record::PartitionChange(PartitionChangeRecord {
                partition_id,
                topic_id: topic.id,
                isr: Some(stopped.isr),
                leader: NO_LEADER,
                eligible_leader_replicas: stopped.eligible.clone(),
                last_known_elr: stopped.eligible,
                ..PartitionChangeRecord::default()
            })
        })
    }

    /// The replicas of a partition whose only node is stopped. With KIP-966, the ISR is empty, but the node may be
    /// elected.
    fn stopped(&self, me: NodeId) -> Stopped {
        match self.has_eligible_leaders() {
            true => Stopped {
                isr: Vec::new(),
                eligible: Some(vec![me.get()]),
            },
            false => Stopped {
                isr: vec![me.get()],
                eligible: None,
            },
        }
    }
}

struct Stopped {
    isr: Vec<i32>,
    eligible: Option<Vec<i32>>,
}

fn renew<T: Clone>(known: &mut T, new: Option<&T>) {
    if let Some(new) = new {
        known.clone_from(new);
    }
}

fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

pub(super) fn ids(nodes: &[NodeId]) -> Vec<i32> {
    nodes.iter().map(|node| node.get()).collect()
}
