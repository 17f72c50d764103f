//! StreamsGroupDescribe (key 89), the descriptions of topologies that it shows (key 93), and the streams groups in ListGroups.

use std::sync::Arc;

use bytes::Bytes;

use super::group::StreamsGroup;
use super::heartbeat::other_type;
use super::member::{Current, Details, Target, TaskOffsets};
use super::topology::Topology;
use crate::base::Now;
use crate::coordinator::{Effect, ReplyToken};
use crate::group::coordinator::Coordinator;
use crate::group::groups::{Group, ListedGroup};
use crate::group::modern::Refusal;
use crate::group::{Effects, Response};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;

pub(crate) const TYPE_STREAMS: &str = "streams";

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
            Some(Group::Classic(_) | Group::Consumer(_) | Group::Share(_)) => Err(other_type(id)),
            None => Err(Refusal::new(
                ErrorCode::GroupIdNotFound,
                format!("Group {id} not found."),
            )),
        };
        out.push(Effect::reply(token, Response::StoreDescription(stored)));
    }

    /// Handles StreamsGroupDescribe. A group that is not described has a message instead.
    pub(crate) fn describe_streams_groups(
        &mut self,
        _now: Now,
        DescribeStreamsGroups(group_ids): DescribeStreamsGroups,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let described = group_ids.into_iter().map(|id| {
            let described = match self.groups.get(id.as_str()) {
                Some(Group::Streams(group)) => Ok(group.describe(&self.image)),
                Some(Group::Classic(_) | Group::Consumer(_) | Group::Share(_)) => {
                    Err(format!("Group {id} is not a streams group."))
                }
                None => Err(format!("Group {id} not found.")),
            };
            (id, described)
        });
        let response = Response::DescribeStreamsGroups(described.collect());
        out.push(Effect::reply(token, response));
    }
}

impl StreamsGroup {
    fn store_description(&mut self, request: StoreDescription) -> Result<(), Refusal> {
        if !self.members.contains_key(request.member_id.as_str()) {
            return Err(self.unknown_member(&request.member_id));
        }
        let epoch = request.topology_epoch;
        if self.topology.as_ref().is_none_or(|it| it.epoch != epoch) {
            let message = format!("The group has no topology with the epoch {epoch}.");
            return Err(Refusal::new(ErrorCode::InvalidRequest, message));
        }
        self.description.store(request.encoded, &self.memory)
    }

    fn describe(&self, image: &ClusterImage) -> DescribedStreamsGroup {
        let is_counted = self
            .configured
            .as_ref()
            .is_some_and(|it| !it.tasks.is_empty());
        let topology = self.topology.as_ref().map(|topology| match is_counted {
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
            epoch: self.edition.epoch,
            assignment_epoch: self.assignment_epoch,
            topology,
            description: self.description.stored(),
            members: members.collect(),
        }
    }

    pub(crate) fn list(&self) -> ListedGroup {
        ListedGroup {
            group_id: Arc::clone(&self.id),
            protocol_type: Arc::from(TYPE_STREAMS),
            state: self.state().name(),
            group_type: TYPE_STREAMS,
        }
    }
}
