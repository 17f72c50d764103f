//! ConsumerGroupDescribe (key 69).

use std::sync::Arc;

use super::group::{Consumer, ConsumerGroup};
use super::member::{Assignment, Member};
use super::requests::{DescribeConsumerGroups, DescribedConsumer, DescribedConsumerGroup};
use crate::base::Now;
use crate::coordinator::{Effect, ReplyToken};
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::modern::{Kind, no_group};
use crate::group::{Effects, Response};
use crate::metadata::ClusterImage;

impl Coordinator {
    /// Handles ConsumerGroupDescribe. A group that is not described has a message instead.
    pub(crate) fn describe_consumer_groups(
        &mut self,
        _now: Now,
        DescribeConsumerGroups(group_ids): DescribeConsumerGroups,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let described = group_ids.into_iter().map(|id| {
            let described = match self.groups.get(id.as_str()) {
                Some(Group::Consumer(group)) => Ok(group.describe(&self.image)),
                other => Err(no_group(Consumer::NAME, &id, other.is_some()).message),
            };
            (id, described)
        });
        let response = Response::DescribeConsumerGroups(described.collect());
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
