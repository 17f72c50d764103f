//! What brokers report or ask for: changes of the ISR, the directories of replicas, and producer ids.

use std::collections::BTreeSet;

use super::change::{has_all, is_online};
use super::{Decider, registered};
use crate::base::defects::{Defect, has};
use crate::base::{NodeId, PartitionIndex, TopicId};
use crate::kraft::Record;
use crate::metadata::controller::{Outcome, ProducerIdBlock, allocate_producer_ids};
use crate::metadata::image::ClusterImage;
use crate::metadata::partition_record::{SAME_LEADER, ids};
use crate::metadata::topic::PartitionInfo;
use crate::protocol::ErrorCode;
use crate::protocol::messages::alter_partition::{
    AlterPartitionRequest, AlteredPartition, AlteredPartitionResult, AlteredTopicResult,
};
use crate::protocol::messages::assign_replicas_to_dirs::{
    AssignReplicasToDirsRequest, AssignedDirectoryResult, AssignedPartitionResult,
    AssignedTopicResult,
};
use crate::protocol::messages::metadata_records::{PartitionChangeRecord, ProducerIdsRecord};

impl Decider<'_> {
    /// Changes the ISR of partitions, as their leader asks.
    pub fn alter_partitions(
        self,
        asked: &AlterPartitionRequest,
    ) -> Result<Outcome<Vec<AlteredTopicResult>>, ErrorCode> {
        registered(self.image, asked.broker_id, asked.broker_epoch)?;
        let (mut records, mut seen) = (Vec::new(), BTreeSet::new());
        let mut alter = |topic: TopicId, wanted: &AlteredPartition| {
            let partition_index = wanted.partition_index;
            // A second change would be decided without the first.
            let altered = match seen.insert((topic, partition_index)) {
                true => self.alter_isr(asked.broker_id, topic, wanted, &mut records),
                false => Err(ErrorCode::InvalidUpdateVersion),
            };
            altered.unwrap_or_else(|error| AlteredPartitionResult {
                partition_index,
                error_code: error.code(),
                ..AlteredPartitionResult::default()
            })
        };
        let topics = asked.topics.iter().map(|topic| AlteredTopicResult {
            topic_id: topic.topic_id,
            partitions: Vec::from_iter(topic.partitions.iter().map(|it| alter(topic.topic_id, it))),
        });
        let result = topics.collect();
        Ok(Outcome { result, records })
    }

    fn alter_isr(
        self,
        broker: i32,
        topic: TopicId,
        wanted: &AlteredPartition,
        records: &mut Vec<Record>,
    ) -> Result<AlteredPartitionResult, ErrorCode> {
        let (index, unknown) = (wanted.partition_index, ErrorCode::UnknownTopicOrPartition);
        let topic = self
            .image
            .topic_by_id(topic)
            .ok_or(ErrorCode::UnknownTopicId)?;
        let info = topic.partition(PartitionIndex(index)).ok_or(unknown)?;
        let mut change = self.change(topic, index).ok_or(unknown)?;
        if !has(Defect::StaleProposalsCount) {
            check_epochs(broker, info, wanted)?;
        }
        let with_epochs = wanted.new_isr_with_epochs.iter();
        let with_epochs = with_epochs.map(|it| (it.broker_id, it.broker_epoch));
        let members = Vec::from_iter(with_epochs.chain(wanted.new_isr.iter().map(|it| (*it, -1))));
        let isr = Vec::from_iter(members.iter().map(|it| it.0));
        let is_recovering = wanted.leader_recovery_state != 0;
        let is_valid = BTreeSet::from_iter(&isr).len() == isr.len()
            && has_all(&change.replicas, &isr)
            && isr.contains(&broker)
            && (!is_recovering || change.is_recovering && isr.len() == 1);
        if !is_valid {
            return Err(ErrorCode::InvalidRequest);
        }
        let is_current = |(member, epoch): &(i32, i64)| {
            let active = self.image.active_epoch(NodeId(*member));
            active.is_some_and(|active| [-1, active].contains(epoch))
        };
        if !members.iter().all(is_current) {
            return Err(ErrorCode::IneligibleReplica);
        }
        (change.isr, change.is_recovering) = (isr, is_recovering);
        change.choice = self.choice(topic);
        let record = change.record();
        let result = altered(info, wanted, record.as_ref());
        records.extend(record.map(Record::PartitionChange));
        result
    }

    /// Notes in which data directories a broker has its replicas.
    pub fn assign_directories(
        self,
        asked: &AssignReplicasToDirsRequest,
    ) -> Result<Outcome<Vec<AssignedDirectoryResult>>, ErrorCode> {
        if !self.image.names_directories() {
            return Err(ErrorCode::UnsupportedVersion);
        }
        registered(self.image, asked.broker_id, asked.broker_epoch)?;
        let (mut records, mut result) = (Vec::new(), Vec::new());
        for directory in &asked.directories {
            let mut topics = Vec::new();
            for topic in &directory.topics {
                let partitions = topic.partitions.iter().map(|it| {
                    let (broker, index) = (asked.broker_id, it.partition_index);
                    let assigned = self.assign(broker, topic.topic_id, index, directory.id);
                    let assigned =
                        assigned.map(|it| records.extend(it.map(Record::PartitionChange)));
                    AssignedPartitionResult {
                        partition_index: index,
                        error_code: assigned.err().map_or(0, ErrorCode::code),
                    }
                });
                topics.push(AssignedTopicResult {
                    topic_id: topic.topic_id,
                    partitions: partitions.collect(),
                });
            }
            result.push(AssignedDirectoryResult {
                id: directory.id,
                topics,
            });
        }
        Ok(Outcome { result, records })
    }

    fn assign(
        self,
        broker: i32,
        topic: TopicId,
        index: i32,
        directory: TopicId,
    ) -> Result<Option<PartitionChangeRecord>, ErrorCode> {
        let topic = self
            .image
            .topic_by_id(topic)
            .ok_or(ErrorCode::UnknownTopicId)?;
        let mut change = self
            .change(topic, index)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if !change.replicas.contains(&broker) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        change.moved = Some((broker, directory));
        if !is_online(self.image, NodeId(broker), directory) {
            change.drop_broker(broker);
            change.choice = self.choice(topic);
        }
        Ok(change.record())
    }
}

fn check_epochs(
    broker: i32,
    info: &PartitionInfo,
    wanted: &AlteredPartition,
) -> Result<(), ErrorCode> {
    let leader_epoch = info.leader_epoch.get();
    if wanted.leader_epoch > leader_epoch || wanted.partition_epoch > info.partition_epoch {
        // The broker has heard from a newer controller.
        Err(ErrorCode::NotController)
    } else if wanted.leader_epoch < leader_epoch {
        Err(ErrorCode::FencedLeaderEpoch)
    } else if info.leader.get() != broker {
        Err(ErrorCode::InvalidRequest)
    } else if wanted.partition_epoch < info.partition_epoch {
        Err(ErrorCode::InvalidUpdateVersion)
    } else {
        Ok(())
    }
}

/// The answer to a leader that has changed its ISR. If that change ends a reassignment, the partition may have a new leader.
fn altered(
    info: &PartitionInfo,
    wanted: &AlteredPartition,
    record: Option<&PartitionChangeRecord>,
) -> Result<AlteredPartitionResult, ErrorCode> {
    let leader = record.map(|it| it.leader).filter(|it| *it != SAME_LEADER);
    if leader.is_some_and(|it| it != info.leader.get()) {
        return Err(ErrorCode::NewLeaderElected);
    }
    Ok(AlteredPartitionResult {
        partition_index: wanted.partition_index,
        error_code: 0,
        leader_id: info.leader.get(),
        leader_epoch: info.leader_epoch.get() + i32::from(leader.is_some()),
        isr: record
            .and_then(|it| it.isr.clone())
            .unwrap_or_else(|| ids(&info.isr)),
        leader_recovery_state: wanted.leader_recovery_state,
        partition_epoch: info.partition_epoch + i32::from(record.is_some()),
    })
}

/// Takes the next block of producer ids for a broker.
pub fn allocate_block(
    image: &ClusterImage,
    broker_id: i32,
    broker_epoch: i64,
) -> Result<Outcome<ProducerIdBlock>, ErrorCode> {
    registered(image, broker_id, broker_epoch)?;
    let result = allocate_producer_ids(image)
        .ok_or(ErrorCode::UnknownServerError)?
        .result;
    let records = vec![Record::ProducerIds(ProducerIdsRecord {
        broker_id,
        broker_epoch,
        next_producer_id: result.first.get() + result.len,
    })];
    Ok(Outcome { result, records })
}
