//! ConsumerGroupDescribe (key 69).

use std::sync::Arc;

use super::group::ConsumerGroup;
use super::member::{Assignment, Member};
use super::requests::{DescribeConsumerGroups, DescribedConsumer, DescribedConsumerGroup};
use crate::base::Now;
use crate::coordinator::{Effect, ReplyToken};
use crate::group::coordinator::Coordinator;
use crate::group::{Effects, Response};
use crate::metadata::ClusterImage;

impl Coordinator {
    /// Handles ConsumerGroupDescribe.
    pub(crate) fn describe_consumer_groups(
        &mut self,
        _now: Now,
        DescribeConsumerGroups(group_ids): DescribeConsumerGroups,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let described = self.describe_modern(group_ids, ConsumerGroup::describe);
        let response = Response::DescribeConsumerGroups(described);
        out.push(Effect::reply(token, response));
    }
}

impl ConsumerGroup {
    fn describe(&self, image: &ClusterImage) -> DescribedConsumerGroup {
        DescribedConsumerGroup {
            state: self.state().name(),
            epoch: self.epoch,
            assignment_epoch: self.assignment_epoch,
            assignor: self.assignor(image),
            members: self
                .members
                .values()
                .map(|it| it.describe(self.targets.get(&it.id).cloned().unwrap_or_default()))
                .collect(),
        }
    }
}

impl Member {
    pub(crate) fn describe(&self, target: Assignment) -> DescribedConsumer {
        let (details, current) = (&self.details, &self.current);
        let mut assigned = current.assigned.clone();
        for (topic, partitions) in &current.revoking {
            assigned.entry(*topic).or_default().extend(partitions);
        }
        DescribedConsumer {
            member_id: Arc::clone(&self.id),
            instance_id: details.instance_id.clone(),
            rack_id: details.rack_id.clone(),
            epoch: current.epoch,
            client_id: Arc::clone(&details.client_id),
            client_host: Arc::clone(&details.client_host),
            topics: details.topics.iter().cloned().collect(),
            pattern: details.pattern.clone(),
            assigned,
            target,
            uses_classic_protocol: self.uses_classic_protocol(),
        }
    }
}
