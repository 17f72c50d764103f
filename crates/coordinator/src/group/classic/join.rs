//! JoinGroup (key 11): a member joins or rejoins its group.
//!
//! - A new dynamic member first receives its id and must rejoin with it (version 4, KIP-394).
//! - A static member replaces its former self without a rebalance if the group is stable and its protocol stays the same
//!   (KIP-345). From version 9, a leader that returns this way skips the assignment (KIP-814).
//! - The reply is parked until all members have joined or the rebalance timeout has passed.

use std::sync::Arc;

use super::group::{ClassicGroup, State};
use super::member::{Member, dedup_protocols, joining_bytes, new_member_id};
use super::requests::{JoinGroup, JoinGroupResponse};
use crate::base::{GenerationId, Now};
use crate::coordinator::{AppendId, Effect, ReplyToken};
use crate::group::appends::{InFlight, Replacement, Then, client_error};
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::records::{GroupValue, group_record};
use crate::group::story::Reason;
use crate::group::{Effects, Response};
use crate::limits;
use crate::protocol::ErrorCode;

/// The first version in which a new member must rejoin with the id that it received.
const VERSION_KNOWN_MEMBER_ID: i16 = 4;
/// The first version in which a leader may skip the assignment.
const VERSION_SKIP_ASSIGNMENT: i16 = 9;
/// The longest time that the first JoinGroup of a new member may wait, as in Kafka. The client does not send heartbeats
/// yet, so the broker has no other way to detect its loss.
const NEW_MEMBER_JOIN_TIMEOUT_MS: i32 = 5 * 60 * 1_000;
/// The memory of a pending member id with its timer, without its text.
const PENDING_JOIN_BYTES: usize = 256;

impl Coordinator {
    /// Handles JoinGroup. The reply may wait until the rebalance completes.
    pub(crate) fn join(
        &mut self,
        now: Now,
        mut request: JoinGroup,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        if let Err(error) = self.check_join(&request) {
            refuse(&request.member_id, error, token, out);
            return;
        }
        let group = self.groups.get(request.group_id.as_str());
        if group.is_some_and(|group| matches!(group, Group::Consumer(_)) && !group.is_empty()) {
            return self.join_consumer_group(now, request, token, out);
        }
        dedup_protocols(&mut request.protocols);
        let replaced = self.take_newer_group(&request.group_id);
        let is_new_group = !self.groups.contains_key(request.group_id.as_str());
        let memory = self.memory.clone();
        let (groups, mut cx) = self.split(now, out);
        let group = groups
            .entry(Arc::from(request.group_id.as_str()))
            .or_insert_with_key(|id| Group::empty(id, Some(now.wall), &memory));
        let Group::Classic(group) = group else {
            return;
        };
        group.join(request, token, &mut cx);
        if is_new_group {
            let mut records = replaced.as_ref().map_or_else(Vec::new, Group::tombstones);
            records.push(group_record(&group.id, &new_group_value(now)));
            let then = Then::CreateGroup {
                group: Arc::clone(&group.id),
            };
            let mut in_flight = InFlight::then(then);
            in_flight.removed.extend(replaced);
            group.created_by = Some(cx.appends.push(records, in_flight, cx.out));
        }
    }

    /// Removes an empty group with a newer protocol, because a member with the classic protocol joins.
    fn take_newer_group(&mut self, group_id: &str) -> Option<Group> {
        let group = self.groups.get(group_id)?;
        match group {
            Group::Classic(_) | Group::Share(_) => None,
            Group::Consumer(_) | Group::Streams(_) if !group.is_empty() => None,
            Group::Consumer(_) | Group::Streams(_) => self.groups.remove(group_id),
        }
    }

    fn check_join(&self, request: &JoinGroup) -> Result<(), ErrorCode> {
        if request.group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        let config = self.config();
        let allowed = config.session_timeout_ms_min..=config.session_timeout_ms_max;
        if !allowed.contains(&request.session_timeout_ms) {
            return Err(ErrorCode::InvalidSessionTimeout);
        }
        let group = self.groups.get(request.group_id.as_str());
        let is_streams = group.is_some_and(|it| matches!(it, Group::Streams(_)) && !it.is_empty());
        if is_streams || matches!(group, Some(Group::Share(_))) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let has_group = group.is_some_and(|it| matches!(it, Group::Classic(_)) || !it.is_empty());
        if !has_group && !request.member_id.is_empty() {
            return Err(ErrorCode::UnknownMemberId);
        }
        self.check_memory(request)
    }

    fn check_memory(&self, request: &JoinGroup) -> Result<(), ErrorCode> {
        let after = joining_bytes(request);
        match self.groups.get(request.group_id.as_str()) {
            // A consumer group with members checks this itself.
            Some(Group::Consumer(group)) if !group.members.is_empty() => Ok(()),
            Some(Group::Consumer(_) | Group::Streams(_) | Group::Share(_)) | None => {
                self.memory.check(0, after)
            }
            Some(Group::Classic(group)) => match group.sender(request) {
                Some(member) => group.memory.check_rebalance(member.bytes(), after, 0),
                None => group.memory.check(0, after),
            },
        }
    }

    /// The record of a new group is durable, or could not be written. In that case, all waiting members get an error.
    pub(crate) fn on_group_created(
        &mut self,
        append_id: AppendId,
        group_id: &Arc<str>,
        result: Result<(), ErrorCode>,
        out: &mut Effects,
    ) {
        let Some(Group::Classic(group)) = self.groups.get_mut(group_id) else {
            return;
        };
        // The group may have been removed and created again meanwhile.
        if group.created_by != Some(append_id) {
            return;
        }
        group.created_by = None;
        if let Err(error) = result
            && let Some(mut group) = self.groups.remove(group_id)
        {
            group.fail_parked(client_error(error), out);
            group.cancel_timers(&mut self.timers);
        }
    }

    /// The new id of a static member is durable, or could not be written.
    pub(crate) fn on_static_member_replaced(
        &mut self,
        now: Now,
        replacement: Replacement,
        result: Result<(), ErrorCode>,
        out: &mut Effects,
    ) {
        let (groups, mut cx) = self.split(now, out);
        if let Some(Group::Classic(group)) = groups.get_mut(&replacement.group) {
            group.on_replaced(replacement, result, &mut cx);
        }
    }
}

/// The record of a group without members.
fn new_group_value(now: Now) -> GroupValue {
    GroupValue {
        protocol_type: Arc::from(""),
        generation_id: GenerationId(0),
        protocol_name: None,
        leader: None,
        state_timestamp: Some(now.wall),
        members: Vec::new(),
    }
}

fn refuse(member_id: &str, error: ErrorCode, token: ReplyToken, out: &mut Effects) {
    let response = Response::JoinGroup(JoinGroupResponse::error(member_id, error));
    out.push(Effect::reply(token, response));
}

impl ClassicGroup {
    /// The member that joins again with this request, if it is one.
    fn sender(&self, request: &JoinGroup) -> Option<&Member> {
        let instance_id = request.group_instance_id.as_deref();
        let of_instance = instance_id.and_then(|id| self.static_members.get(id));
        let member_id = of_instance.map_or(request.member_id.as_str(), |id| id);
        self.members.get(member_id)
    }

    fn join(&mut self, request: JoinGroup, token: ReplyToken, cx: &mut Context<'_>) {
        if !self.has_room_for(&request.member_id, cx.config.members_max) {
            self.expel(&request.member_id, cx);
            refuse("", ErrorCode::GroupMaxSizeReached, token, cx.out);
        } else if !self.supports(&request.protocol_type, &request.protocols) {
            let error = ErrorCode::InconsistentGroupProtocol;
            refuse(&request.member_id, error, token, cx.out);
        } else if request.member_id.is_empty() {
            self.join_new(request, token, cx);
        } else if self.pending_joins.contains_key(request.member_id.as_str()) {
            self.join_promised(request, token, cx);
        } else {
            self.join_again(request, token, cx);
        }
    }

    /// During a rebalance, only members that have joined count. So a group above its limit shrinks. Otherwise all
    /// members count.
    fn has_room_for(&self, member_id: &str, members_max: usize) -> bool {
        let member = self.members.get(member_id);
        match self.state {
            State::Empty => true,
            State::PreparingRebalance => {
                member.is_some_and(|member| member.parked_join.is_some())
                    || self.parked_joins < members_max
            }
            State::CompletingRebalance | State::Stable => {
                member.is_some() || self.members.len() < members_max
            }
        }
    }

    fn join_new(&mut self, request: JoinGroup, token: ReplyToken, cx: &mut Context<'_>) {
        let new_id = new_member_id(&request);
        if let Some(instance_id) = &request.group_instance_id {
            match self.static_members.get(instance_id.as_str()).cloned() {
                Some(old_id) => self.join_in_place_of(old_id, new_id, request, token, cx),
                None => self.add_member(new_id, request, token, cx),
            }
        } else if request.api_version < VERSION_KNOWN_MEMBER_ID {
            self.add_member(new_id, request, token, cx);
        } else {
            let held = self.memory.hold(PENDING_JOIN_BYTES + new_id.len());
            self.pending_joins.insert(Arc::clone(&new_id), held);
            let timeout_ms = request.session_timeout_ms.min(limits::GROUP_DOUBT_MS);
            cx.schedule(self.session_timer(&new_id), timeout_ms);
            refuse(&new_id, ErrorCode::MemberIdRequired, token, cx.out);
        }
    }

    /// Joins a member that returns with the id that it received.
    fn join_promised(&mut self, request: JoinGroup, token: ReplyToken, cx: &mut Context<'_>) {
        if request.group_instance_id.is_some() {
            // Only dynamic members receive an id in advance. Kafka returns this error, too.
            let error = ErrorCode::UnknownServerError;
            refuse(&request.member_id, error, token, cx.out);
            return;
        }
        let id = Arc::from(request.member_id.as_str());
        self.add_member(id, request, token, cx);
    }

    fn add_member(
        &mut self,
        id: Arc<str>,
        request: JoinGroup,
        token: ReplyToken,
        cx: &mut Context<'_>,
    ) {
        if let Some(initial) = &mut self.initial_delay {
            initial.extended = true;
        }
        if self.members.is_empty() {
            self.protocol_type = Some(Arc::from(request.protocol_type.as_str()));
        }
        let mut member = Member::joining(Arc::clone(&id), &request, &self.memory);
        member.parked_join = Some(token);
        self.insert(member);
        cx.schedule(self.session_timer(&id), NEW_MEMBER_JOIN_TIMEOUT_MS);
        self.rebalance_or_complete_join(Reason::Joined.by(&id), cx);
    }

    fn join_again(&mut self, request: JoinGroup, token: ReplyToken, cx: &mut Context<'_>) {
        let member_id = request.member_id.as_str();
        if let Err(error) = self.validate(member_id, request.group_instance_id.as_deref()) {
            refuse(member_id, error, token, cx.out);
            return;
        }
        let Some(member) = self.members.get(member_id) else {
            return;
        };
        // If the metadata is the same, the reply may have been lost. But the leader of a stable group may join to force
        // a rebalance, even with the same metadata.
        let is_repeated = member.protocols == request.protocols;
        let is_answerable = match self.state {
            State::CompletingRebalance => is_repeated,
            State::Stable => is_repeated && !self.is_leader(member_id),
            State::PreparingRebalance | State::Empty => false,
        };
        if is_answerable {
            let response = Response::JoinGroup(self.join_response(&member.id));
            cx.out.push(Effect::reply(token, response));
            return;
        }
        self.update(
            member_id,
            request.protocols,
            request.rebalance_timeout_ms,
            request.session_timeout_ms,
            Some(token),
            cx.out,
        );
        let reason = match is_repeated {
            true => Reason::JoinedAgain,
            false => Reason::Changed,
        };
        self.rebalance_or_complete_join(reason.by(member_id).saying(&request.reason), cx);
    }

    /// A static member that has lost its id comes back.
    fn join_in_place_of(
        &mut self,
        old_id: Arc<str>,
        new_id: Arc<str>,
        request: JoinGroup,
        token: ReplyToken,
        cx: &mut Context<'_>,
    ) {
        let Some(old) = self.members.get(&old_id) else {
            return;
        };
        let replacement = Replacement {
            group: Arc::clone(&self.id),
            generation: self.generation_id,
            token,
            old_id: Arc::clone(&old_id),
            new_id: Arc::clone(&new_id),
            old_leader: self.leader.clone(),
            old_protocols: old.protocols.clone(),
            old_rebalance_timeout_ms: old.rebalance_timeout_ms,
            old_session_timeout_ms: old.session_timeout_ms,
            may_skip_assignment: request.api_version >= VERSION_SKIP_ASSIGNMENT,
        };
        cx.timers.cancel(&self.session_timer(&old_id));
        self.replace_static(&old_id, &new_id, cx.out);
        self.renew_session(&new_id, cx);
        self.update(
            &new_id,
            request.protocols,
            request.rebalance_timeout_ms,
            request.session_timeout_ms,
            Some(token),
            cx.out,
        );
        // The leader may already have the old id, and would assign no partitions to the new one.
        let is_quiet = self.state == State::Stable && self.select_protocol() == self.protocol_name;
        if !is_quiet {
            self.rebalance_or_complete_join(Reason::Replaced.by(&new_id), cx);
            return;
        }
        let value = self.as_value(|member| member.assignment.clone());
        let in_flight = InFlight::then(Then::ReplaceStaticMember(Box::new(replacement)));
        let records = vec![group_record(&self.id, &value)];
        cx.appends.push(records, in_flight, cx.out);
    }

    fn on_replaced(
        &mut self,
        replacement: Replacement,
        result: Result<(), ErrorCode>,
        cx: &mut Context<'_>,
    ) {
        let new_id = &replacement.new_id;
        let member = self.members.get(new_id);
        let waits = member.is_some_and(|m| m.parked_join == Some(replacement.token));
        let is_same_generation =
            self.state == State::Stable && self.generation_id == replacement.generation;
        // Otherwise a rebalance or another replacement has already handled the member.
        if !waits || !is_same_generation {
            return;
        }
        match result {
            Ok(()) => {
                let response = self.replaced_response(&replacement);
                self.complete_join(new_id, response, cx.out);
                self.renew_session(new_id, cx);
            }
            Err(error) => self.revert_replacement(&replacement, error, cx),
        }
    }

    fn replaced_response(&self, replacement: &Replacement) -> JoinGroupResponse {
        let mut response = self.join_response(&replacement.new_id);
        if replacement.may_skip_assignment {
            response.skip_assignment = self.is_leader(&replacement.new_id);
        } else {
            // An old client would compute an assignment if it knew that it is the leader. So it gets the old id as the
            // leader's.
            response.leader = replacement.old_leader.clone().unwrap_or_default();
            response.members = Vec::new();
        }
        response
    }

    fn revert_replacement(
        &mut self,
        replacement: &Replacement,
        error: ErrorCode,
        cx: &mut Context<'_>,
    ) {
        let Replacement { old_id, new_id, .. } = replacement;
        let mut response = self.join_response(new_id);
        response.error = client_error(error);
        response.member_id = Arc::from("");
        response.members = Vec::new();
        response.leader = replacement.old_leader.clone().unwrap_or_default();
        self.complete_join(new_id, response, cx.out);
        self.update(
            new_id,
            replacement.old_protocols.clone(),
            replacement.old_rebalance_timeout_ms,
            replacement.old_session_timeout_ms,
            None,
            cx.out,
        );
        cx.timers.cancel(&self.session_timer(new_id));
        self.replace_static(new_id, old_id, cx.out);
        self.renew_session(old_id, cx);
    }
}
