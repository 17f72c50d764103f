//! StreamsGroupDescribe (key 89), and the descriptions of topologies that it shows (key 93).

use std::sync::Arc;

use bytes::Bytes;

use super::group::{Streams, StreamsGroup};
use super::member::{Current, Details, Target, TaskOffsets};
use super::topology::Topology;
use crate::base::Now;
use crate::coordinator::{Effect, ReplyToken};
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::modern::{Kind, Refusal, no_group};
use crate::group::{Effects, Response};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;

/// The groups to describe that belong to one coordinator.
#[derive(Clone, Debug)]
pub struct DescribeStreamsGroups(pub Vec<String>);

/// A group in the response to StreamsGroupDescribe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedStreamsGroup {
    pub state: &'static str,
    pub epoch: i32,
    pub assignment_epoch: i32,
    pub topology: Option<Topology>,
    /// The encoded description of the topology, if a member has sent it.
    pub description: Option<Bytes>,
    pub members: Vec<DescribedStreamsMember>,
}

/// A member in the response to StreamsGroupDescribe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedStreamsMember {
    pub id: Arc<str>,
    pub details: Details,
    pub current: Current,
    pub target: Target,
    /// The offsets of its tasks, and their end offsets.
    pub offsets: [TaskOffsets; 2],
}

/// A StreamsGroupTopologyDescriptionUpdate request.
#[derive(Clone, Debug)]
pub struct StoreDescription {
    pub group_id: String,
    pub member_id: String,
    pub topology_epoch: i32,
    pub encoded: Bytes,
}

impl Coordinator {
    pub(crate) fn store_description(
        &mut self,
        _now: Now,
        request: StoreDescription,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let id = request.group_id.as_str();
        let stored = match self.groups.get_mut(id) {
            Some(Group::Streams(group)) => group.store_description(request),
            other => Err(no_group(Streams::NAME, id, other.is_some())),
        };
        out.push(Effect::reply(token, Response::StoreDescription(stored)));
    }

    /// Handles StreamsGroupDescribe.
    pub(crate) fn describe_streams_groups(
        &mut self,
        _now: Now,
        DescribeStreamsGroups(group_ids): DescribeStreamsGroups,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let described = self.describe_modern(group_ids, StreamsGroup::describe);
        let response = Response::DescribeStreamsGroups(described);
        out.push(Effect::reply(token, response));
    }
}

impl StreamsGroup {
    fn store_description(&mut self, request: StoreDescription) -> Result<(), Refusal> {
        self.member(&request.member_id)?;
        let epoch = request.topology_epoch;
        if self
            .own
            .topology
            .as_ref()
            .is_none_or(|it| it.epoch != epoch)
        {
            let message = format!("The group has no topology with the epoch {epoch}.");
            return Err(Refusal::new(ErrorCode::InvalidRequest, message));
        }
        self.own.description.store(request.encoded, &self.memory)
    }

    fn describe(&self, image: &ClusterImage) -> DescribedStreamsGroup {
        let is_counted = self
            .own
            .configured
            .as_ref()
            .is_some_and(|it| !it.tasks.is_empty());
        let topology = self.own.topology.as_ref().map(|topology| match is_counted {
            true => topology.with_partitions(image),
            false => topology.clone(),
        });
        let members = self.members.values().map(|member| DescribedStreamsMember {
            id: Arc::clone(&member.id),
            details: member.details.clone(),
            current: member.current.clone(),
            offsets: member.offsets.clone(),
            target: self.targets.get(&member.id).cloned().unwrap_or_default(),
        });
        DescribedStreamsGroup {
            state: self.state().name(),
            epoch: self.epoch,
            assignment_epoch: self.assignment_epoch,
            topology,
            description: self.own.description.stored(),
            members: members.collect(),
        }
    }
}
