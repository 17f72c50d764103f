//! ShareGroupDescribe (key 77).

use std::sync::Arc;

use super::assignor::SIMPLE;
use super::group::{Share, ShareGroup};
use crate::base::Now;
use crate::coordinator::{Effect, ReplyToken};
use crate::group::consumer::member::Assignment;
use crate::group::consumer::requests::DescribedConsumerGroup;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::modern::{Kind, State, no_group};
use crate::group::{Effects, Response};

/// The groups to describe that belong to one coordinator.
pub struct DescribeShareGroups(pub Vec<String>);

impl Coordinator {
    pub(crate) fn describe_share_groups(
        &mut self,
        _now: Now,
        DescribeShareGroups(group_ids): DescribeShareGroups,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let described = group_ids.into_iter().map(|id| {
            let described = match self.groups.get(id.as_str()) {
                Some(Group::Share(group)) => Ok(group.describe()),
                other => Err(no_group(Share::NAME, &id, other.is_some()).message),
            };
            (id, described)
        });
        let response = Response::DescribeShareGroups(described.collect());
        out.push(Effect::reply(token, response));
    }
}

impl ShareGroup {
    /// Members never wait for each other, so a group with members is stable.
    pub(crate) fn state(&self) -> State {
        match self.members.is_empty() {
            true => State::Empty,
            false => State::Stable,
        }
    }

    fn describe(&self) -> DescribedConsumerGroup {
        let members = self.members.values();
        DescribedConsumerGroup {
            state: self.state().name(),
            epoch: self.epoch,
            assignment_epoch: self.assignment_epoch,
            assignor: Arc::from(SIMPLE),
            members: members.map(|it| it.describe(Assignment::new())).collect(),
        }
    }
}
