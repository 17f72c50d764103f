//! ConsumerGroupHeartbeat (key 68): a member joins, reports its subscription and its partitions, and learns which partitions
//! it should have (KIP-848). The checks are in Kafka's order.

use std::sync::Arc;

use super::group::ConsumerGroup;
use super::member::{Details, Member, Owned, count, without_epochs};
use super::requests::{ConsumerHeartbeat, Heard};
use crate::base::{Now, PartitionIndex, TopicId};
use crate::coordinator::ReplyToken;
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::modern::{Claim, Refusal, Sender};
use crate::group::story::Reason;
use crate::group::{Effects, Response};
use crate::metadata::ClusterImage;
use crate::pattern::Pattern;
use crate::protocol::ErrorCode;

impl Coordinator {
    /// Handles ConsumerGroupHeartbeat. The reply waits until all changes of the group are durable.
    pub(crate) fn consumer_heartbeat(
        &mut self,
        now: Now,
        request: ConsumerHeartbeat,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let claim = claim(&request);
        let beat = |group: &mut ConsumerGroup, cx: &mut Context<'_>| {
            if !claim.is_leaving() {
                return group.beat(&request, cx);
            }
            Ok(Heard::left(group.leave(claim, cx)?, claim.epoch))
        };
        self.modern_heartbeat(now, claim, beat, Response::ConsumerHeartbeat, token, out);
    }
}

fn claim(request: &ConsumerHeartbeat) -> Claim<'_> {
    Claim {
        group_id: &request.group_id,
        member_id: &request.member_id,
        instance_id: request.instance_id.as_deref(),
        epoch: request.member_epoch,
    }
}

impl ConsumerGroup {
    fn beat(
        &mut self,
        request: &ConsumerHeartbeat,
        cx: &mut Context<'_>,
    ) -> Result<Heard, Refusal> {
        self.follow(cx.image);
        let (settings, mut claim) = (self.settings(cx.image), claim(request));
        self.check_size(claim.member_id, claim.instance_id, settings.members_max)?;
        if claim.member_id.is_empty() {
            claim.member_id = &request.new_member_id;
        }
        let reported = request.owned.as_deref();
        let owns_nothing = reported.is_some_and(<[_]>::is_empty);
        let sender = self.identify(claim, owns_nothing, |it| has_only(reported, it))?;
        let known = sender.replaces.as_ref().unwrap_or(&sender.id);
        let known = self.members.get(known);
        let details = updated(known.map(|member| &member.details), request);
        self.check_details(known, details.as_ref(), cx.image)?;
        let has_changed = self.advance(&sender, details, reported, cx);
        self.refresh_patterns(request.access.as_ref(), cx);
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
            self.replace(replaced, &sender.id, cx.timers);
        }
        let change = self.change_details(&sender.id, details, cx);
        if change.needs_epoch || self.own.has_old_hash {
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
        if let Some(pattern) = pattern.filter(|pattern| !self.own.patterns.contains_key(*pattern))
            && let Err(reason) = Pattern::parse(pattern)
        {
            let message = format!(
                "SubscribedTopicRegex `{pattern:.200}` is not a valid regular expression: {reason}."
            );
            return Err(Refusal::new(ErrorCode::InvalidRegularExpression, message));
        }
        let known = known.map(|member| &member.details);
        new.check(known, &self.own.subscriptions, &self.memory, image)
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
            Some(pattern) => self.own.resolved.contains_key(pattern),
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
    has_only(reported, assigned) && counts.sum::<usize>() == count(assigned)
}
