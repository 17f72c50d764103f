//! ConsumerGroupHeartbeat (key 68): a member joins, reports its subscription and its partitions, and learns which partitions
//! it should have (KIP-848). The checks are in Kafka's order.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::group::ConsumerGroup;
use super::member::{Assignment, Current, Details, Member, Owned};
use super::requests::{ConsumerHeartbeat, Heard};
use crate::base::{Now, PartitionIndex, TopicId};
use crate::coordinator::{Effect, ReplyToken};
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::modern::{
    EPOCH_LEFT, EPOCH_LEFT_FOR_A_MOMENT, Key, MemberState, Refusal, check_instance,
    unknown_instance,
};
use crate::group::story::Reason;
use crate::group::{Effects, Response};
use crate::metadata::ClusterImage;
use crate::pattern::Pattern;
use crate::protocol::ErrorCode;

const REJOIN: &str = "The member must abandon all its partitions and rejoin.";

impl Coordinator {
    /// Handles ConsumerGroupHeartbeat. The reply waits until all changes of the group are durable.
    pub(crate) fn consumer_heartbeat(
        &mut self,
        now: Now,
        request: ConsumerHeartbeat,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let group_id = request.group_id.clone();
        let has_left = [EPOCH_LEFT, EPOCH_LEFT_FOR_A_MOMENT].contains(&request.member_epoch);
        let heard = match has_left {
            true => self.consumer_leave(now, &request, out),
            false => self.consumer_beat(now, &request, out),
        };
        let is_heard = heard.is_ok();
        let response = Response::ConsumerHeartbeat(heard);
        match is_heard {
            true if has_left => {
                self.write_or_downgrade(now, &group_id, Some((token, response)), out)
            }
            true => self.write_group(&group_id, Some((token, response)), out),
            false => out.push(Effect::reply(token, response)),
        }
    }

    fn consumer_beat(
        &mut self,
        now: Now,
        request: &ConsumerHeartbeat,
        out: &mut Effects,
    ) -> Result<Heard, Refusal> {
        let new = self.new_consumer_group(request)?;
        let (groups, mut cx) = self.split(now, out);
        let Some(mut group) = new else {
            return match groups.get_mut(request.group_id.as_str()) {
                Some(Group::Consumer(group)) => group.beat(request, &mut cx),
                _ => Err(unknown_group(&request.group_id)),
            };
        };
        let heard = group.beat(request, &mut cx)?;
        if let Some(mut replaced) = groups.remove(&group.id) {
            replaced.fail_parked(ErrorCode::RebalanceInProgress, cx.out);
            replaced.cancel_timers(cx.timers);
            group.begin_sessions(&mut cx);
        }
        groups.insert(Arc::clone(&group.id), Group::Consumer(group));
        Ok(heard)
    }

    /// The new group for a member that joins, if no consumer group exists yet.
    fn new_consumer_group(
        &self,
        request: &ConsumerHeartbeat,
    ) -> Result<Option<ConsumerGroup>, Refusal> {
        let id = request.group_id.as_str();
        let is_joining = request.member_epoch == 0;
        let new = || ConsumerGroup::new(Arc::from(id), &self.memory);
        match self.groups.get(id) {
            Some(Group::Consumer(_)) => Ok(None),
            None if is_joining => Ok(Some(new())),
            None => Err(unknown_group(id)),
            Some(Group::Classic(classic)) if is_joining && classic.members.is_empty() => {
                let mut group = new();
                group.unwritten.insert(Key::Classic);
                Ok(Some(group))
            }
            Some(Group::Classic(classic)) if is_joining => {
                new().upgraded(classic, &self.image).map(Some)
            }
            Some(Group::Classic(_) | Group::Streams(_) | Group::Share(_)) => Err(other_type(id)),
        }
    }
}

fn unknown_group(id: &str) -> Refusal {
    let message = format!("Consumer group {id} not found.");
    Refusal::new(ErrorCode::GroupIdNotFound, message)
}

pub(super) fn other_type(id: &str) -> Refusal {
    let message = format!("Group {id} is not a consumer group.");
    Refusal::new(ErrorCode::GroupIdNotFound, message)
}

/// The sender of a heartbeat.
pub(super) struct Sender {
    pub(super) id: Arc<str>,
    /// The static member that it replaces.
    pub(super) replaces: Option<Arc<str>>,
}

impl ConsumerGroup {
    fn beat(
        &mut self,
        request: &ConsumerHeartbeat,
        cx: &mut Context<'_>,
    ) -> Result<Heard, Refusal> {
        self.follow(cx.image);
        self.check_size(request, cx)?;
        let sender = self.identify(request)?;
        let known = sender.replaces.as_ref().unwrap_or(&sender.id);
        let known = self.members.get(known);
        let details = updated(known.map(|member| &member.details), request);
        self.check_details(known, details.as_ref(), cx.image)?;
        let reported = request.owned.as_deref();
        let has_changed = self.advance(&sender, details, reported, cx);
        self.refresh_patterns(request.access.as_ref(), cx);
        let settings = self.settings(cx.image);
        cx.schedule(self.session_timer(&sender.id), settings.session_timeout_ms);
        let is_full = request.rebalance_timeout_ms.is_some()
            && (request.topics.is_some() || request.pattern.is_some())
            && request.owned.is_some();
        let is_due = self.members.get_mut(&sender.id).is_some_and(|member| {
            let is_reported = reported.map(|_| has_exactly(reported, &member.current.assigned));
            let (now, interval_ms) = (cx.now.mono, settings.heartbeat_interval_ms);
            member
                .repeat
                .is_due(has_changed, is_reported, now, interval_ms)
        });
        let wants_assignment = request.member_epoch == 0 || is_full || is_due;
        let current = self.members.get(&sender.id).map(|member| &member.current);
        Ok(Heard {
            member_epoch: current.map_or(0, |current| current.epoch),
            heartbeat_interval_ms: settings.heartbeat_interval_ms,
            assignment: current
                .filter(|_| wants_assignment)
                .map(|current| without_epochs(&current.assigned)),
            member_id: sender.id,
        })
    }

    /// Takes over a member's new details, and then brings the member closer to its target. Returns true if its partitions have
    /// changed.
    pub(super) fn advance(
        &mut self,
        sender: &Sender,
        details: Option<Details>,
        reported: Option<&[(TopicId, Vec<PartitionIndex>)]>,
        cx: &mut Context<'_>,
    ) -> bool {
        if let Some(replaced) = &sender.replaces {
            self.cancel_timers_of(replaced, cx.timers);
            self.replace(replaced, &sender.id);
        }
        let change = self.change_details(&sender.id, details, cx);
        if change.needs_epoch || self.has_old_hash {
            let member = self.members.get(&sender.id);
            let reason = match member.is_some_and(|it| it.current.epoch == 0) {
                true => Reason::Joined,
                false => Reason::Changed,
            };
            let client = member
                .map(|it| it.details.client_id.clone())
                .unwrap_or_default();
            let cause = reason.by(&sender.id).of_client(&client);
            self.update_epoch(change.needs_epoch.then_some(cause), cx);
        }
        self.update_targets(cx);
        self.reconcile(&sender.id, reported, change.is_of_topics, cx)
    }

    fn check_size(&self, request: &ConsumerHeartbeat, cx: &Context<'_>) -> Result<(), Refusal> {
        let instance_id = request.instance_id.as_deref();
        let members_max = self.settings(cx.image).members_max;
        let is_known = instance_id.is_some_and(|id| self.static_members.contains_key(id))
            || self.members.contains_key(request.member_id.as_str());
        if is_known || self.members.len() < members_max {
            return Ok(());
        }
        let message = format!(
            "The consumer group has reached its maximum capacity of {members_max} members."
        );
        Err(Refusal::new(ErrorCode::GroupMaxSizeReached, message))
    }

    /// Finds the member that sent the heartbeat, and checks its epoch.
    fn identify(&self, request: &ConsumerHeartbeat) -> Result<Sender, Refusal> {
        let is_joining = request.member_epoch == 0;
        let id = match request.member_id.as_str() {
            "" => request.new_member_id.as_str(),
            id => id,
        };
        let sender = |replaces| Sender {
            id: Arc::from(id),
            replaces,
        };
        let Some(instance_id) = request.instance_id.as_deref() else {
            match self.members.get(id) {
                Some(member) => check_epoch(member, request)?,
                None if is_joining => {}
                None => return Err(self.unknown_member(id)),
            }
            return Ok(sender(None));
        };
        let member = self.static_members.get(instance_id);
        let member = member.and_then(|id| self.members.get(id));
        match member {
            None if is_joining => Ok(sender(None)),
            None => Err(unknown_instance(instance_id)),
            // It repeats its join, because the response was lost or the append has failed.
            Some(member) if is_joining && member.current.epoch >= 0 && *member.id == *id => {
                Ok(sender(None))
            }
            Some(member) if is_joining => {
                let has_left = member.current.epoch == EPOCH_LEFT_FOR_A_MOMENT;
                if !has_left && !member.uses_classic_protocol() {
                    let message = format!(
                        "Static member {id} with instance id {instance_id} cannot join the group because the instance id \
                         is owned by {} member.",
                        member.id
                    );
                    return Err(Refusal::new(ErrorCode::UnreleasedInstanceId, message));
                }
                Ok(sender(Some(Arc::clone(&member.id))))
            }
            Some(member) => {
                check_instance(&member.id, id, instance_id)?;
                check_epoch(member, request)?;
                Ok(sender(None))
            }
        }
    }

    pub(super) fn unknown_member(&self, id: &str) -> Refusal {
        let message = format!("Member {id} is not a member of group {}.", self.id);
        Refusal::new(ErrorCode::UnknownMemberId, message)
    }

    /// Checks a new pattern, and the memory that the member needs.
    fn check_details(
        &self,
        known: Option<&Member>,
        new: Option<&Details>,
        image: &ClusterImage,
    ) -> Result<(), Refusal> {
        let Some(new) = new else {
            return Ok(());
        };
        let pattern = new.pattern.as_ref();
        if let Some(pattern) = pattern.filter(|pattern| !self.patterns.contains_key(*pattern))
            && let Err(reason) = Pattern::parse(pattern)
        {
            let message = format!(
                "SubscribedTopicRegex `{pattern:.200}` is not a valid regular expression: {reason}."
            );
            return Err(Refusal::new(ErrorCode::InvalidRegularExpression, message));
        }
        let known = known.map(|member| &member.details);
        new.check(known, &self.subscriptions, &self.memory, image)
    }

    /// Gives the place of a static member to its successor, with its partitions.
    fn replace(&mut self, old_id: &Arc<str>, new_id: &Arc<str>) {
        let target = self.targets.get(old_id).cloned();
        let Some(old) = self.members.get(old_id) else {
            return;
        };
        let (details, current) = (old.details.clone(), old.current.clone());
        self.remove(old_id);
        self.set_details(new_id, details);
        self.set_target(new_id, target);
        let (epoch, previous_epoch) = (0, 0);
        self.set_current(
            new_id,
            Current {
                epoch,
                previous_epoch,
                ..current
            },
        );
    }

    fn change_details(
        &mut self,
        member_id: &Arc<str>,
        details: Option<Details>,
        cx: &Context<'_>,
    ) -> Change {
        let Some(details) = details else {
            return Change::default();
        };
        let member = self.members.get(member_id);
        let before = member.map(|member| member.details.clone());
        let before = before.unwrap_or_default();
        let assignor = self.assignor(cx.image);
        let has_new_topics = before.topics != details.topics;
        let has_new_pattern = before.pattern != details.pattern;
        // The topics of a new pattern are not known yet. The group gets a new epoch when they are, unless partitions
        // of the old pattern need another member now.
        let is_resolved = match &details.pattern {
            Some(pattern) => self.resolved.contains_key(pattern),
            None => true,
        };
        self.set_details(member_id, details);
        self.forget_unused_patterns();
        let has_new_assignor = assignor != self.assignor(cx.image);
        let needs_targets =
            has_new_pattern && (is_resolved || self.leaves_to_others(member_id, cx.image));
        Change {
            is_of_topics: has_new_topics || has_new_pattern,
            needs_epoch: has_new_topics || needs_targets || has_new_assignor,
        }
    }

    /// True if a member's target has a topic that only other members subscribe to.
    fn leaves_to_others(&self, member_id: &str, image: &ClusterImage) -> bool {
        let (Some(member), Some(target)) =
            (self.members.get(member_id), self.targets.get(member_id))
        else {
            return false;
        };
        let mut topics = target.keys().filter_map(|id| image.topic_by_id(*id));
        topics.any(|topic| {
            self.is_subscribed_to(&topic.name) && !self.subscribes(&member.details, topic.id, image)
        })
    }
}

/// The effect of a member's new details.
#[derive(Default)]
struct Change {
    /// The member has another subscription.
    is_of_topics: bool,
    /// The group needs a new epoch.
    needs_epoch: bool,
}

/// The new details of a member, or `None` if they are the same.
fn updated(known: Option<&Details>, request: &ConsumerHeartbeat) -> Option<Details> {
    let text = |new: &Option<String>, old: Option<&Arc<str>>| match new {
        Some(new) => Some(Arc::from(new.as_str())),
        None => old.cloned(),
    };
    let is_silent = request.topics.is_none()
        && request.pattern.is_none()
        && request.assignor.is_none()
        && request.rack_id.is_none()
        && request.rebalance_timeout_ms.is_none();
    let is_same = |known: &&Details| {
        *known.client_id == *request.client_id
            && *known.client_host == *request.client_host
            && known.classic.is_none()
    };
    if is_silent && known.filter(is_same).is_some() {
        return None;
    }
    let before = known.cloned().unwrap_or_default();
    let topics = request.topics.as_ref();
    let topics = topics.map(|topics| topics.iter().map(String::as_str).collect());
    let new = Details {
        instance_id: text(&request.instance_id, before.instance_id.as_ref()),
        rack_id: text(&request.rack_id, before.rack_id.as_ref()),
        client_id: Arc::from(request.client_id.as_str()),
        client_host: Arc::from(request.client_host.as_str()),
        topics: topics.unwrap_or(before.topics),
        pattern: text(&request.pattern, before.pattern.as_ref()).filter(|it| !it.is_empty()),
        rebalance_timeout_ms: request
            .rebalance_timeout_ms
            .unwrap_or(before.rebalance_timeout_ms),
        assignor: text(&request.assignor, before.assignor.as_ref()),
        classic: None,
    };
    (known != Some(&new)).then_some(new)
}

/// Checks the epoch of a member. A member that missed the last response sends the epoch before, with no other partitions
/// than it got.
fn check_epoch(member: &Member, request: &ConsumerHeartbeat) -> Result<(), Refusal> {
    let (theirs, current) = (request.member_epoch, &member.current);
    let fenced = |message| Err(Refusal::new(ErrorCode::FencedMemberEpoch, message));
    let differs = |how: &str| {
        fenced(format!(
            "The consumer group member has a {how} member epoch ({theirs}) than the one known by the group coordinator \
             ({}). {REJOIN}",
            current.epoch
        ))
    };
    let reported = request.owned.as_deref();
    if current.state == MemberState::Unknown && reported.is_none_or(|it| !it.is_empty()) {
        return fenced(format!(
            "The consumer group member is in a unknown state. {REJOIN}"
        ));
    }
    if theirs == 0 || theirs == current.epoch {
        return Ok(());
    }
    if theirs > current.epoch {
        return differs("greater");
    }
    let missed_response = theirs == current.previous_epoch && has_only(reported, &current.assigned);
    match missed_response {
        true => Ok(()),
        false => differs("smaller"),
    }
}

fn has_only(reported: Option<&[(TopicId, Vec<PartitionIndex>)]>, assigned: &Owned) -> bool {
    reported.is_some_and(|reported| {
        reported.iter().all(|(topic, partitions)| {
            let assigned = assigned.get(topic);
            assigned.is_some_and(|it| {
                partitions
                    .iter()
                    .all(|partition| it.contains_key(partition))
            })
        })
    })
}

fn has_exactly(reported: Option<&[(TopicId, Vec<PartitionIndex>)]>, assigned: &Owned) -> bool {
    let counts = reported.into_iter().flatten().map(|(_, it)| it.len());
    has_only(reported, assigned)
        && counts.sum::<usize>() == assigned.values().map(BTreeMap::len).sum::<usize>()
}

fn without_epochs(owned: &Owned) -> Assignment {
    let topics = owned.iter();
    topics
        .map(|(topic, partitions)| (*topic, partitions.keys().copied().collect()))
        .collect()
}
