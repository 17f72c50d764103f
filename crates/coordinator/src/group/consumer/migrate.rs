//! Groups with members change between the classic and the consumer protocol (`group.consumer.migration.policy`).
//!
//! A classic group of consumers becomes a consumer group when a member with the new protocol joins. It becomes a classic group
//! again when the last such member has left, or a static member with the classic protocol has taken its place.

use std::sync::Arc;

use super::classic::{encode_assignment, read_subscription};
use super::group::ConsumerGroup;
use super::member::{Classic, Current, Details, Owned, without_epochs};
use super::records::details_value;
use crate::base::{GenerationId, Now, PartitionIndex, TimestampMs};
use crate::coordinator::ReplyToken;
use crate::group::appends::{InFlight, Then};
use crate::group::classic::group::{CONSUMER_PROTOCOL_TYPE, ClassicGroup, State};
use crate::group::classic::member::Member;
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::maps::map_of;
use crate::group::modern::{FIRST_EPOCH, Key, Refusal, State as ConsumerState};
use crate::group::records::group_record;
use crate::group::story::Reason;
use crate::group::{Effects, JoinGroup, Response};
use crate::metadata::ClusterImage;
use crate::protocol::messages::consumer_protocol_assignment::ConsumerProtocolAssignment;
use crate::protocol::{ErrorCode, Message, Reader};

impl ConsumerGroup {
    /// The consumer group in place of a classic group with members.
    pub(super) fn upgraded(
        &self,
        classic: &ClassicGroup,
        image: &ClusterImage,
    ) -> Result<ConsumerGroup, Refusal> {
        let settings = self.settings(image);
        let refuse = |why: &str| {
            let id = &self.id;
            let message =
                format!("Cannot upgrade classic group {id} to consumer group because {why}.");
            Err(Refusal::new(ErrorCode::GroupIdNotFound, message))
        };
        if !settings.may_upgrade {
            return refuse("online upgrade is disabled");
        }
        if !classic.is_consumer_group() {
            return refuse("the group does not use the consumer embedded protocol");
        }
        if classic.members.len() > settings.members_max {
            return refuse("the group size exceeds the consumer group maximum size");
        }
        let mut group = ConsumerGroup::new(Arc::clone(&self.id), &self.memory);
        // A group in its first rebalance has the generation 0, but that epoch is for members that join.
        let epoch = classic.generation_id.get().max(FIRST_EPOCH);
        for member in classic.members.values() {
            // During a rebalance, the group may have no protocol yet, or one that a new member does not know.
            let metadata = member.protocols.first().map(|it| &*it.metadata);
            let Some(subscription) = metadata.and_then(read_subscription) else {
                return refuse("the embedded consumer protocol is malformed");
            };
            let Some((assigned, has_user_data)) = read_assignment(&member.assignment, epoch, image)
            else {
                return refuse("the embedded consumer protocol is malformed");
            };
            if has_user_data {
                return refuse(
                    "an unsupported custom assignor is in use. Please refer to the documentation or switch to a default \
                     assignor before re-attempting the upgrade",
                );
            }
            let details = Details {
                instance_id: member.instance_id.clone(),
                rack_id: subscription
                    .rack_id
                    .filter(|it| !it.is_empty())
                    .map(Arc::from),
                client_id: Arc::clone(&member.client_id),
                client_host: Arc::clone(&member.client_host),
                topics: subscription.topics.iter().copied().collect(),
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                classic: Some(Classic {
                    session_timeout_ms: member.session_timeout_ms,
                    protocols: member.protocols.clone(),
                }),
                ..Details::default()
            };
            // A record that the log refuses would keep the group from ever writing again.
            let bytes = details_value(&details).map_or(usize::MAX, |value| value.len());
            if self.memory.check_record(bytes, image).is_err() {
                return refuse(
                    "the record of a member exceeds max.message.bytes of __consumer_offsets",
                );
            }
            group.set_details(&member.id, details);
            group.set_target(&member.id, Some(without_epochs(&assigned)));
            group.set_current(&member.id, Current::stable(epoch, epoch, assigned));
        }
        group.set_assigned(epoch, TimestampMs(0));
        // The assignments are incomplete during a rebalance, and until the leader notices new partitions. Without the hash,
        // the next heartbeat begins a new epoch.
        let is_complete = classic.state == State::Stable && group.owns_all_partitions(image);
        let hash = is_complete.then(|| group.hash_topics(image));
        group.set_epoch(epoch, hash.unwrap_or(0));
        Ok(group)
    }

    /// True if each partition of the subscribed topics has a member.
    fn owns_all_partitions(&self, image: &ClusterImage) -> bool {
        let names = self.own.subscriptions.names();
        names.filter_map(|name| image.topic(name)).all(|topic| {
            let mut indexes = (0..).map(PartitionIndex).take(topic.partitions.len());
            indexes.all(|index| self.is_owned(topic.id, index))
        })
    }

    /// The classic group in place of this one, if all its members use the classic protocol.
    fn downgraded(&self, cx: &Context<'_>) -> Option<ClassicGroup> {
        let mut members = self.members.values();
        let is_allowed = !self.members.is_empty()
            && self.settings(cx.image).may_downgrade
            && self.members.len() <= cx.config.members_max
            && members.all(|member| member.uses_classic_protocol());
        if !is_allowed {
            return None;
        }
        let mut classic = ClassicGroup::empty(&self.id, Some(cx.now.wall), &self.memory);
        // The members know the epoch of their targets, so none of them is fenced.
        classic.generation_id = GenerationId(self.assignment_epoch);
        classic.protocol_type = Some(Arc::from(CONSUMER_PROTOCOL_TYPE));
        classic.state = State::Stable;
        for member in self.members.values() {
            let details = &member.details;
            let its = details.classic.as_ref()?;
            let request = JoinGroup {
                group_id: self.id.to_string(),
                api_version: 0,
                session_timeout_ms: its.session_timeout_ms,
                rebalance_timeout_ms: details.rebalance_timeout_ms,
                member_id: member.id.to_string(),
                group_instance_id: details.instance_id.as_deref().map(str::to_owned),
                protocol_type: CONSUMER_PROTOCOL_TYPE.to_owned(),
                protocols: its.protocols.clone(),
                client_id: details.client_id.to_string(),
                client_host: details.client_host.to_string(),
                uuid: [0; 16],
                reason: String::new(),
            };
            let mut same = Member::joining(Arc::clone(&member.id), &request, &classic.memory);
            same.is_new = false;
            let metadata = its
                .protocols
                .first()
                .map(|protocol| protocol.metadata.clone());
            let assigned = &member.current.assigned;
            same.assignment = encode_assignment(assigned, &metadata?, cx.image)?;
            classic.insert(same);
        }
        classic.protocol_name = Some(classic.select_protocol()?);
        classic.subscribed_topics = classic.read_subscriptions();
        Some(classic)
    }
}

impl Coordinator {
    /// Writes the changes of a group, and sends the reply. If all members use the classic protocol now, the group changes to it.
    pub(crate) fn write_or_downgrade(
        &mut self,
        now: Now,
        group_id: &str,
        reply: Option<(ReplyToken, Response)>,
        out: &mut Effects,
    ) {
        let (groups, mut cx) = self.split(now, out);
        let classic = match groups.get(group_id) {
            Some(Group::Consumer(group)) => group.downgraded(&cx).map(|it| (it, group.state())),
            _ => None,
        };
        let Some((mut classic, state)) = classic else {
            return self.write_group(group_id, reply, out);
        };
        let id = Arc::clone(&classic.id);
        let Some(Group::Consumer(mut old)) = groups.remove(&id) else {
            unreachable!("only a consumer group is downgraded");
        };
        old.cancel_timers(cx.timers);
        let mut records = old.tombstones();
        let value = classic.as_value(|member| member.assignment.clone());
        records.push(group_record(&id, &value));
        let then = reply.map_or(Then::Nothing, |(token, response)| {
            Then::Reply(token, response)
        });
        let mut in_flight = InFlight::then(then);
        in_flight.downgraded = Some(Box::new(old));
        cx.appends.push(records, in_flight, cx.out);
        let members: Vec<Arc<str>> = classic.members.keys().cloned().collect();
        for member in members {
            classic.renew_session(&member, &mut cx);
        }
        if state != ConsumerState::Stable {
            classic.prepare_rebalance(Reason::Downgraded.into(), &mut cx);
        }
        groups.insert(id, Group::Classic(classic));
    }

    /// The change to the classic protocol could not be written, so the group stays a consumer group, as in Kafka. Otherwise the
    /// log would get the records of both. The group changes when the next member leaves.
    pub(in crate::group) fn undo_downgrade(
        &mut self,
        now: Now,
        mut group: ConsumerGroup,
        out: &mut Effects,
    ) {
        let (groups, mut cx) = self.split(now, out);
        let Some(classic @ Group::Classic(_)) = groups.get_mut(&group.id) else {
            return;
        };
        classic.fail_parked(ErrorCode::RebalanceInProgress, cx.out);
        classic.cancel_timers(cx.timers);
        // A failed append may be in the log all the same.
        group.unwritten = group.keys();
        group.unwritten.insert(Key::Classic);
        group.begin_sessions(&mut cx);
        *classic = Group::Consumer(group);
    }
}

/// The partitions that the leader has assigned to a member, and if the assignor has added data of its own. `None` if the bytes
/// are malformed.
fn read_assignment(bytes: &[u8], epoch: i32, image: &ClusterImage) -> Option<(Owned, bool)> {
    if bytes.is_empty() {
        return Some((Owned::new(), false));
    }
    let mut r = Reader::new(bytes);
    let version = r.i16().ok()?.min(ConsumerProtocolAssignment::MAX_VERSION);
    let it = ConsumerProtocolAssignment::decode(&mut r, version).ok()?;
    let topics = it.assigned_partitions.iter().filter_map(|topic| {
        let partitions = topic.partitions.iter();
        let partitions = map_of(partitions.map(|index| (PartitionIndex(*index), epoch)));
        Some((image.topic(topic.topic)?.id, partitions))
    });
    let has_user_data = it.user_data.is_some_and(|data| !data.is_empty());
    Some((map_of(topics), has_user_data))
}
