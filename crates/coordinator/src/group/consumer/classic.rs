//! Members of a consumer group that use the classic protocol. They are consumers that have not been changed yet, while others
//! of the group have.
//!
//! The coordinator assigns partitions to them, too. They learn their partitions with SyncGroup, and a heartbeat asks them to
//! join again when they should have others.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::group::ConsumerGroup;
use super::member::{Classic, Details, Member, Owned};
use crate::base::{GenerationId, Now, PartitionIndex, TopicId};
use crate::coordinator::{Effect, ReplyToken};
use crate::group::classic::group::CONSUMER_PROTOCOL_TYPE;
use crate::group::classic::member::{dedup_protocols, new_member_id};
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::modern::{MemberState, Sender};
use crate::group::story::Reason;
use crate::group::{
    Effects, Heartbeat, JoinGroup, JoinGroupResponse, LeavingMember, Protocol, Response, SyncGroup,
    SyncGroupResponse,
};
use crate::metadata::ClusterImage;
use crate::protocol::messages::consumer_protocol_assignment::{
    ConsumerProtocolAssignment, TopicPartition,
};
use crate::protocol::messages::consumer_protocol_subscription::ConsumerProtocolSubscription;
use crate::protocol::{ErrorCode, Message, Reader, Writer};

/// The first version of JoinGroup in which a new member must rejoin with the id that it received.
const VERSION_KNOWN_MEMBER_ID: i16 = 4;

impl Coordinator {
    /// Handles JoinGroup for a consumer group with members. The reply does not wait for the others.
    pub(crate) fn join_consumer_group(
        &mut self,
        now: Now,
        mut request: JoinGroup,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        dedup_protocols(&mut request.protocols);
        let group_id = request.group_id.clone();
        let (groups, mut cx) = self.split(now, out);
        let Some(Group::Consumer(group)) = groups.get_mut(group_id.as_str()) else {
            return;
        };
        let instance_id = request.group_instance_id.as_deref();
        let replaces = request.member_id.is_empty()
            && instance_id.is_some_and(|id| group.static_members.contains_key(id));
        match group.join_classic(&request, &mut cx) {
            Ok(response) => {
                let reply = (token, Response::JoinGroup(response));
                match replaces {
                    true => self.write_or_downgrade(now, &group_id, Some(reply), out),
                    false => self.write_group(&group_id, Some(reply), out),
                }
            }
            Err((member_id, error)) => {
                let response = JoinGroupResponse::error(&member_id, error);
                out.push(Effect::reply(token, Response::JoinGroup(response)));
            }
        }
    }

    /// Handles Heartbeat for a consumer group. The reply does not wait for new targets to be durable, because it has none.
    pub(crate) fn beat_consumer_group(
        &mut self,
        now: Now,
        request: &Heartbeat,
        out: &mut Effects,
    ) -> Result<(), ErrorCode> {
        let (groups, mut cx) = self.split(now, out);
        let heard = match groups.get_mut(request.group_id.as_str()) {
            Some(Group::Consumer(group)) => group.beat_classic(request, &mut cx),
            _ => Err(ErrorCode::UnknownMemberId),
        };
        self.write_group(&request.group_id, None, out);
        heard
    }

    /// Handles SyncGroup for a consumer group.
    pub(crate) fn sync_consumer_group(
        &mut self,
        now: Now,
        request: &SyncGroup,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let (groups, mut cx) = self.split(now, out);
        let synced = match groups.get(request.group_id.as_str()) {
            Some(Group::Consumer(group)) => group.sync_classic(request, &mut cx),
            _ => Err(ErrorCode::UnknownMemberId),
        };
        let response = synced.unwrap_or_else(SyncGroupResponse::error);
        let reply = (token, Response::SyncGroup(response));
        self.write_group(&request.group_id, Some(reply), out);
    }
}

impl ConsumerGroup {
    fn join_classic(
        &mut self,
        request: &JoinGroup,
        cx: &mut Context<'_>,
    ) -> Result<JoinGroupResponse, (Arc<str>, ErrorCode)> {
        self.follow(cx.image);
        let is_new = request.member_id.is_empty();
        let id = match is_new {
            true => new_member_id(request),
            false => Arc::from(request.member_id.as_str()),
        };
        let refuse = |error| (Arc::clone(&id), error);
        self.check_classic(request, cx.image).map_err(refuse)?;
        let instance_id = request.group_instance_id.as_deref();
        if is_new && instance_id.is_none() && request.api_version >= VERSION_KNOWN_MEMBER_ID {
            return Err(refuse(ErrorCode::MemberIdRequired));
        }
        let replaces = self.find_static(instance_id, &id, is_new).map_err(refuse)?;
        let metadata = request
            .protocols
            .first()
            .map(|protocol| &*protocol.metadata);
        let subscription = metadata.and_then(read_subscription);
        let subscription =
            subscription.ok_or_else(|| refuse(ErrorCode::InconsistentGroupProtocol))?;
        let known = self.members.get(replaces.as_ref().unwrap_or(&id));
        let details = classic_details(request, &subscription, known);
        let before = known.map(|member| &member.details);
        let checked = details.check(before, &self.own.subscriptions, &self.memory, cx.image);
        checked.map_err(|refusal| refuse(refusal.error))?;
        let details = Some(details).filter(|new| known.is_none_or(|it| it.details != *new));
        let reported = reported(&subscription, cx.image);
        let sender = Sender { id, replaces };
        self.advance(&sender, details, Some(&reported), cx);
        cx.schedule(self.session_timer(&sender.id), request.session_timeout_ms);
        cx.schedule(
            self.rebalance_timer(&sender.id),
            request.rebalance_timeout_ms,
        );
        let member = self.members.get(&sender.id);
        Ok(JoinGroupResponse {
            generation_id: GenerationId(member.map_or(0, |member| member.current.epoch)),
            protocol_type: Some(Arc::from(CONSUMER_PROTOCOL_TYPE)),
            protocol_name: request.protocols.first().map(|it| Arc::clone(&it.name)),
            ..JoinGroupResponse::error(&sender.id, ErrorCode::None)
        })
    }

    fn check_classic(&self, request: &JoinGroup, image: &ClusterImage) -> Result<(), ErrorCode> {
        let settings = self.settings(image);
        if !settings.may_upgrade && !settings.may_downgrade {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let instance_id = request.group_instance_id.as_deref();
        let has_room = self.check_size(&request.member_id, instance_id, settings.members_max);
        has_room.map_err(|refusal| refusal.error)?;
        // One of the protocols must be known to all members that use the classic protocol.
        let names = |protocols: &[Protocol]| -> BTreeSet<Arc<str>> {
            protocols.iter().map(|it| Arc::clone(&it.name)).collect()
        };
        let mut common = names(&request.protocols);
        let members = self.members.values();
        for classic in members.filter_map(|it| it.details.classic.as_ref()) {
            common = &common & &names(&classic.protocols);
        }
        match request.protocol_type == CONSUMER_PROTOCOL_TYPE && !common.is_empty() {
            true => Ok(()),
            false => Err(ErrorCode::InconsistentGroupProtocol),
        }
    }

    /// The static member that a new one replaces.
    fn find_static(
        &self,
        instance_id: Option<&str>,
        id: &str,
        is_new: bool,
    ) -> Result<Option<Arc<str>>, ErrorCode> {
        let Some(instance_id) = instance_id else {
            return Ok(None);
        };
        match self.static_members.get(instance_id) {
            known if is_new => Ok(known.cloned()),
            None => Err(ErrorCode::UnknownMemberId),
            Some(known) if &**known != id => Err(ErrorCode::FencedInstanceId),
            Some(_) => Ok(None),
        }
    }

    /// Finds the sender of a request of the classic protocol.
    fn find_classic(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        generation: GenerationId,
    ) -> Result<&Member, ErrorCode> {
        self.find_static(instance_id, member_id, false)?;
        let member = self.members.get(member_id);
        let member = member.filter(|member| member.uses_classic_protocol());
        let member = member.ok_or(ErrorCode::UnknownMemberId)?;
        match member.current.epoch == generation.get() {
            true => Ok(member),
            false => Err(ErrorCode::IllegalGeneration),
        }
    }

    fn sync_classic(
        &self,
        request: &SyncGroup,
        cx: &mut Context<'_>,
    ) -> Result<SyncGroupResponse, ErrorCode> {
        let instance_id = request.group_instance_id.as_deref();
        let member = self.find_classic(&request.member_id, instance_id, request.generation_id)?;
        let Some(classic) = &member.details.classic else {
            return Err(ErrorCode::UnknownMemberId);
        };
        let protocol = classic.protocols.first();
        let protocol = protocol.ok_or(ErrorCode::InconsistentGroupProtocol)?;
        let differs = |theirs: &Option<String>, ours: &str| {
            theirs.as_ref().is_some_and(|theirs| theirs != ours)
        };
        if differs(&request.protocol_type, CONSUMER_PROTOCOL_TYPE)
            || differs(&request.protocol_name, &protocol.name)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let current = &member.current;
        if self.assignment_epoch > current.epoch
            && current.state != MemberState::UnrevokedPartitions
        {
            self.await_join(member, cx);
            return Err(ErrorCode::RebalanceInProgress);
        }
        cx.timers.cancel(&self.rebalance_timer(&member.id));
        cx.schedule(self.session_timer(&member.id), classic.session_timeout_ms);
        let assignment = encode_assignment(&current.assigned, &protocol.metadata, cx.image);
        Ok(SyncGroupResponse {
            error: ErrorCode::None,
            protocol_type: request.protocol_type.as_deref().map(Arc::from),
            protocol_name: request.protocol_name.as_deref().map(Arc::from),
            assignment: assignment.ok_or(ErrorCode::UnknownServerError)?,
        })
    }

    /// Brings the targets up to date, as a heartbeat of the consumer protocol does. The group may have no member that sends
    /// those.
    fn beat_classic(&mut self, request: &Heartbeat, cx: &mut Context<'_>) -> Result<(), ErrorCode> {
        let instance_id = request.group_instance_id.as_deref();
        let sender = self.find_classic(&request.member_id, instance_id, request.generation_id)?;
        let id = Arc::clone(&sender.id);
        self.follow(cx.image);
        if self.own.has_old_hash {
            self.update_epoch(None, cx);
        }
        self.update_targets(cx);
        let member = self.members.get(&id).ok_or(ErrorCode::UnknownMemberId)?;
        if let Some(classic) = &member.details.classic {
            cx.schedule(self.session_timer(&member.id), classic.session_timeout_ms);
        }
        let current = &member.current;
        let must_join = current.epoch < self.assignment_epoch
            || match current.state {
                MemberState::UnrevokedPartitions => true,
                MemberState::UnreleasedPartitions => !self.waits_for_others(member),
                MemberState::Stable | MemberState::Unknown => false,
            };
        match must_join {
            true => {
                self.await_join(member, cx);
                Err(ErrorCode::RebalanceInProgress)
            }
            false => Ok(()),
        }
    }

    /// The member must join again in time.
    fn await_join(&self, member: &Member, cx: &mut Context<'_>) {
        let timer = self.rebalance_timer(&member.id);
        if !cx.timers.is_set(&timer) {
            cx.schedule(timer, member.details.rebalance_timeout_ms);
        }
    }

    /// True if another member still has a partition that this one should have.
    fn waits_for_others(&self, member: &Member) -> bool {
        let targets = self.targets.get(&member.id).into_iter().flatten();
        targets.into_iter().any(|(topic, partitions)| {
            let assigned = member.current.assigned.get(topic);
            let has = |partition| assigned.is_some_and(|it| it.contains_key(partition));
            let mut missing = partitions.iter().filter(|partition| !has(partition));
            missing.any(|partition| self.is_owned(*topic, *partition))
        })
    }

    /// Removes a member that leaves with LeaveGroup.
    pub(crate) fn leave_classic(
        &mut self,
        who: &LeavingMember,
        cx: &mut Context<'_>,
    ) -> Result<(), ErrorCode> {
        let id = match who.group_instance_id.as_deref() {
            None => self
                .members
                .get_key_value(who.member_id.as_str())
                .map(|it| it.0),
            Some(instance_id) => match self.static_members.get(instance_id) {
                Some(id) if !who.member_id.is_empty() && **id != *who.member_id => {
                    return Err(ErrorCode::FencedInstanceId);
                }
                known => known,
            },
        };
        let id = id.cloned().ok_or(ErrorCode::UnknownMemberId)?;
        self.expel(&id, Reason::Left, cx);
        Ok(())
    }
}

/// Reads a member's metadata: its version, and the subscription.
pub(super) fn read_subscription(metadata: &[u8]) -> Option<ConsumerProtocolSubscription<'_>> {
    let mut r = Reader::new(metadata);
    let version = r.i16().ok()?;
    // A newer version begins with the fields of the newest known one.
    let known = version.min(ConsumerProtocolSubscription::MAX_VERSION);
    ConsumerProtocolSubscription::decode(&mut r, known).ok()
}

fn classic_details(
    request: &JoinGroup,
    subscription: &ConsumerProtocolSubscription<'_>,
    known: Option<&Member>,
) -> Details {
    let known = known
        .map(|member| member.details.clone())
        .unwrap_or_default();
    let instance_id = request.group_instance_id.as_deref().map(Arc::from);
    let rack_id = subscription.rack_id.filter(|rack| !rack.is_empty());
    Details {
        instance_id: instance_id.or(known.instance_id),
        rack_id: rack_id.map(Arc::from).or(known.rack_id),
        client_id: Arc::from(request.client_id.as_str()),
        client_host: Arc::from(request.client_host.as_str()),
        topics: subscription.topics.iter().copied().collect(),
        pattern: None,
        rebalance_timeout_ms: request.rebalance_timeout_ms,
        assignor: known.assignor,
        classic: Some(Classic {
            session_timeout_ms: request.session_timeout_ms,
            protocols: request.protocols.clone(),
        }),
    }
}

/// The partitions that a member with the classic protocol still has. Members that release all of them before they join
/// report none.
fn reported(
    subscription: &ConsumerProtocolSubscription<'_>,
    image: &ClusterImage,
) -> Vec<(TopicId, Vec<PartitionIndex>)> {
    let topics = subscription.owned_partitions.iter().filter_map(|owned| {
        let partitions = owned.partitions.iter().copied().map(PartitionIndex);
        Some((image.topic(owned.topic)?.id, partitions.collect()))
    });
    topics.collect()
}

/// The partitions as a member with the classic protocol reads them, in the version of its metadata.
pub(super) fn encode_assignment(
    assigned: &Owned,
    metadata: &[u8],
    image: &ClusterImage,
) -> Option<Bytes> {
    let version = Reader::new(metadata).i16().ok()?;
    let version = version.clamp(0, ConsumerProtocolAssignment::MAX_VERSION);
    let topics = assigned.iter().filter_map(|(topic, partitions)| {
        Some(TopicPartition {
            topic: &image.topic_by_id(*topic)?.name,
            partitions: partitions.keys().map(|it| it.get()).collect(),
        })
    });
    let assignment = ConsumerProtocolAssignment {
        assigned_partitions: topics.collect(),
        user_data: None,
    };
    let mut w = Writer::new();
    w.i16(version);
    assignment.encode(&mut w, version).ok()?;
    Some(w.into_bytes().into())
}
