//! Heartbeat (key 12): a member reports that it is alive, and learns if it must join again. LeaveGroup (key 13):
//! members leave the group. From version 3, a request may name several members, also by instance id (KIP-345).

use super::group::{ClassicGroup, State};
use super::requests::{Heartbeat, LeaveGroup, LeaveGroupResponse, LeavingMember, LeftMember};
use crate::base::Now;
use crate::coordinator::{Effect, ReplyToken};
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::story::Reason;
use crate::group::{Effects, Response};
use crate::protocol::ErrorCode;

impl Coordinator {
    /// Handles Heartbeat. The reply never waits.
    pub(crate) fn heartbeat(
        &mut self,
        now: Now,
        request: Heartbeat,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let error = match self.check_heartbeat(now, &request, out) {
            Ok(()) => ErrorCode::None,
            Err(error) => error,
        };
        let response = Response::Heartbeat(error);
        out.push(Effect::reply(token, response));
    }

    fn check_heartbeat(
        &mut self,
        now: Now,
        request: &Heartbeat,
        out: &mut Effects,
    ) -> Result<(), ErrorCode> {
        if request.group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        let (groups, mut cx) = self.split(now, out);
        let group = match groups.get(request.group_id.as_str()) {
            Some(Group::Classic(group)) => group,
            Some(Group::Consumer(_)) => return self.beat_consumer_group(now, request, out),
            Some(Group::Streams(_) | Group::Share(_)) | None => {
                return Err(ErrorCode::UnknownMemberId);
            }
        };
        group.validate(&request.member_id, request.group_instance_id.as_deref())?;
        if request.generation_id != group.generation_id {
            return Err(ErrorCode::IllegalGeneration);
        }
        group.renew_session(&request.member_id, &mut cx);
        match group.state {
            State::Empty => Err(ErrorCode::UnknownMemberId),
            State::PreparingRebalance => Err(ErrorCode::RebalanceInProgress),
            State::CompletingRebalance | State::Stable => Ok(()),
        }
    }

    /// Handles LeaveGroup. If the group is then empty, the reply waits until that is durable.
    pub(crate) fn leave(
        &mut self,
        now: Now,
        request: LeaveGroup,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let mut response = LeaveGroupResponse {
            error: ErrorCode::None,
            members: Vec::new(),
        };
        if request.group_id.is_empty() {
            response.error = ErrorCode::InvalidGroupId;
        }
        let (groups, mut cx) = self.split(now, out);
        let append = match groups.get_mut(request.group_id.as_str()) {
            _ if !response.error.is_none() => None,
            Some(Group::Classic(group)) => {
                let leaving = request.members.into_iter();
                response.members = leaving.map(|who| group.let_go(who, &mut cx)).collect();
                let first = response.members.iter().find(|left| left.error.is_none());
                match first.filter(|_| group.state != State::Empty) {
                    Some(left) => {
                        let cause = Reason::Left.by(&left.member_id).saying(&request.reason);
                        group.rebalance_or_complete_join(cause, &mut cx)
                    }
                    None => None,
                }
            }
            Some(Group::Consumer(group)) => {
                let leaving = request.members.into_iter();
                let leave = |who| {
                    let error = group.leave_classic(&who, &mut cx).err();
                    left(who, error.unwrap_or(ErrorCode::None))
                };
                response.members = leaving.map(leave).collect();
                let reply = (token, Response::LeaveGroup(response));
                return self.write_or_downgrade(now, &request.group_id, Some(reply), out);
            }
            Some(Group::Streams(_) | Group::Share(_)) | None => {
                let unknown = |who| left(who, ErrorCode::UnknownMemberId);
                response.members = request.members.into_iter().map(unknown).collect();
                None
            }
        };
        let response = Response::LeaveGroup(response);
        match append {
            Some(append_id) => cx.appends.reply_after(append_id, token, response),
            None => out.push(Effect::reply(token, response)),
        }
    }
}

fn left(who: LeavingMember, error: ErrorCode) -> LeftMember {
    LeftMember {
        member_id: who.member_id,
        group_instance_id: who.group_instance_id,
        error,
    }
}

impl ClassicGroup {
    fn let_go(&mut self, who: LeavingMember, cx: &mut Context<'_>) -> LeftMember {
        let instance_id = who.group_instance_id.as_deref();
        let found = if who.member_id.is_empty() {
            // An operator removes a static member.
            let known = instance_id.and_then(|id| self.static_members.get(id));
            known.cloned().ok_or(ErrorCode::UnknownMemberId)
        } else if self.pending_joins.contains_key(who.member_id.as_str()) {
            Ok(who.member_id.as_str().into())
        } else {
            let valid = self.validate(&who.member_id, instance_id);
            valid.map(|()| who.member_id.as_str().into())
        };
        match found {
            Ok(member_id) => {
                self.expel(&member_id, cx);
                left(who, ErrorCode::None)
            }
            Err(error) => left(who, error),
        }
    }
}
