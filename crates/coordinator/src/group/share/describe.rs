//! ShareGroupDescribe (key 77).

use std::sync::Arc;

use super::assignor::SIMPLE;
use super::group::ShareGroup;
use crate::base::Now;
use crate::coordinator::{Effect, ReplyToken};
use crate::group::consumer::member::Assignment;
use crate::group::consumer::requests::DescribedConsumerGroup;
use crate::group::coordinator::Coordinator;
use crate::group::modern::State;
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
        let described = self.describe_modern(group_ids, |it: &ShareGroup, _| it.describe());
        let response = Response::DescribeShareGroups(described);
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
