//! AlterPartition: the changes of the ISR that leaders propose.

use super::{Controller, Rules};
use crate::base::TopicId;
use crate::protocol::ErrorCode;
use crate::protocol::messages::alter_partition::{
    AlterPartitionRequest, AlterPartitionResponse, AlteredPartition, AlteredPartitionResult,
    AlteredTopicResult, IsrMember,
};

impl Controller {
    /// Decides the changes of the ISR that a leader proposes.
    pub fn alter(&mut self, request: &AlterPartitionRequest) -> AlterPartitionResponse {
        let me = self.brokers.get(&request.broker_id);
        if me.is_none_or(|it| it.registration.broker_epoch != request.broker_epoch) {
            return AlterPartitionResponse {
                error_code: ErrorCode::StaleBrokerEpoch.code(),
                ..AlterPartitionResponse::default()
            };
        }
        let mut topics = Vec::new();
        for topic in &request.topics {
            let partitions = topic.partitions.iter().map(|asked| {
                let decided = self.alter_one(request.broker_id, topic.topic_id, asked);
                AlteredPartitionResult {
                    partition_index: asked.partition_index,
                    error_code: decided.err().unwrap_or(ErrorCode::None).code(),
                    ..AlteredPartitionResult::default()
                }
            });
            topics.push(AlteredTopicResult {
                topic_id: topic.topic_id,
                partitions: partitions.collect(),
            });
        }
        AlterPartitionResponse {
            topics,
            ..AlterPartitionResponse::default()
        }
    }

    fn alter_one(
        &mut self,
        leader: i32,
        topic: TopicId,
        asked: &AlteredPartition,
    ) -> Result<(), ErrorCode> {
        let key = (topic, asked.partition_index);
        let known = self
            .partitions
            .get(&key)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let isr: Vec<i32> = asked
            .new_isr_with_epochs
            .iter()
            .map(|it| it.broker_id)
            .collect();
        if asked.leader_epoch > known.leader_epoch || asked.partition_epoch > known.partition_epoch
        {
            return Err(ErrorCode::NotController);
        }
        if asked.leader_epoch < known.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if leader != known.leader {
            return Err(ErrorCode::InvalidRequest);
        }
        if asked.partition_epoch < known.partition_epoch {
            return Err(ErrorCode::InvalidUpdateVersion);
        }
        let are_replicas = isr.iter().all(|it| known.replicas.contains(it));
        if !are_replicas || !isr.contains(&leader) {
            return Err(ErrorCode::InvalidRequest);
        }
        if !asked
            .new_isr_with_epochs
            .iter()
            .all(|it| self.may_be_in_sync(it))
        {
            return Err(ErrorCode::IneligibleReplica);
        }
        let may_lead = |id: i32| self.brokers.get(&id).is_some_and(|it| it.may_lead(known));
        let rules = Rules {
            may_lead: &may_lead,
            min_insync_replicas: self.min_insync_replicas,
            has_eligible: self.has_eligible,
            preferred: None,
        };
        let mut new = known.changed(isr, None, &rules);
        if new.recovery != asked.leader_recovery_state {
            new.recovery = asked.leader_recovery_state;
            new.partition_epoch = known.partition_epoch + 1;
        }
        if new != *known {
            let record = new.change_from(known, topic, asked.partition_index);
            self.partitions.insert(key, new);
            self.append(vec![record]);
        }
        Ok(())
    }

    fn may_be_in_sync(&self, member: &IsrMember) -> bool {
        let known = self.brokers.get(&member.broker_id);
        known.is_some_and(|it| {
            let epoch = it.registration.broker_epoch;
            it.is_active() && [-1, epoch].contains(&member.broker_epoch)
        })
    }
}
