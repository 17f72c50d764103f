//! ShareGroupHeartbeat (key 76): a member joins or leaves, reports its subscription, and learns its partitions. The checks
//! are in Kafka's order.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use super::assignor::{Subject, assign};
use super::group::{GROUP_BYTES, ShareGroup};
use super::partitions::{ShareWork, Size};
use crate::base::{Now, TopicId};
use crate::coordinator::ReplyToken;
use crate::group::consumer::hash::hash_topics;
use crate::group::consumer::member::{Current, Details, Member, Owned};
use crate::group::consumer::requests::Heard;
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::modern::{EPOCH_LEFT, Key, Refusal};
use crate::group::{Effects, Response};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;

/// A ShareGroupHeartbeat request. A field that is `None` has not changed since the last one.
#[derive(Clone, Debug, Default)]
pub struct ShareHeartbeat {
    pub group_id: String,
    pub member_id: String,
    /// 0 to join, and -1 to leave.
    pub member_epoch: i32,
    pub rack_id: Option<String>,
    pub topics: Option<Vec<String>>,
    pub client_id: String,
    /// The client's address as Kafka prints it, such as `/127.0.0.1`.
    pub client_host: String,
}

/// The response, and the share-partitions that the driver must initialize. The member does not wait for that.
pub type ShareHeartbeatResponse = Result<(Heard, ShareWork), Refusal>;

impl Coordinator {
    /// Handles ShareGroupHeartbeat. The reply waits until all changes of the group are durable.
    pub(crate) fn share_heartbeat(
        &mut self,
        now: Now,
        request: ShareHeartbeat,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let id = request.group_id.as_str();
        let heard = match request.member_epoch {
            EPOCH_LEFT => {
                self.with_share_group(now, id, false, out, |it, cx| it.leave(&request, cx))
            }
            1.. if !self.groups.contains_key(id) => {
                let message = format!("Share group {id} not found.");
                Err(Refusal::new(ErrorCode::GroupIdNotFound, message))
            }
            _ => self.with_share_group(now, id, true, out, |it, cx| it.beat(&request, cx)),
        };
        self.write_group(id, Some((token, Response::ShareHeartbeat(heard))), out);
    }

    /// Changes a share group. A new group stays only if the change succeeds.
    pub(super) fn with_share_group<T>(
        &mut self,
        now: Now,
        id: &str,
        may_create: bool,
        out: &mut Effects,
        change: impl FnOnce(&mut ShareGroup, &mut Context<'_>) -> Result<T, Refusal>,
    ) -> Result<T, Refusal> {
        // The first commit of a simple consumer creates its group only when it is durable.
        let gets_offsets =
            self.appends.offsets_in_flight(id).next().is_some() || self.pending.has_group(id);
        let memory = self.memory.clone();
        let (groups, mut cx) = self.split(now, out);
        match groups.get_mut(id) {
            Some(Group::Share(group)) => change(group, &mut cx),
            None if may_create && !gets_offsets => {
                let checked = memory.check(0, GROUP_BYTES + id.len());
                checked.map_err(Refusal::no_memory)?;
                let mut group = ShareGroup::new(Arc::from(id), &memory);
                let changed = change(&mut group, &mut cx)?;
                if !group.unwritten.is_empty() {
                    groups.insert(Arc::clone(&group.id), Group::Share(group));
                }
                Ok(changed)
            }
            group => {
                let message = not_found(id, group.is_some() || gets_offsets);
                Err(Refusal::new(ErrorCode::GroupIdNotFound, message))
            }
        }
    }
}

/// The message for an id without a share group.
pub(super) fn not_found(id: &str, is_of_other_group: bool) -> String {
    match is_of_other_group {
        true => format!("Group {id} is not a share group."),
        false => format!("Group {id} not found."),
    }
}

impl ShareGroup {
    fn leave(&mut self, request: &ShareHeartbeat, cx: &mut Context<'_>) -> ShareHeartbeatResponse {
        let member_id = Arc::clone(&self.member(&request.member_id)?.id);
        self.expel(&member_id, cx);
        let heard = Heard {
            member_id,
            member_epoch: EPOCH_LEFT,
            heartbeat_interval_ms: 0,
            assignment: None,
        };
        Ok((heard, ShareWork::new()))
    }

    fn beat(&mut self, request: &ShareHeartbeat, cx: &mut Context<'_>) -> ShareHeartbeatResponse {
        let settings = self.follow(cx.image).clone();
        self.check_member(request, settings.members_max)?;
        let id: Arc<str> = Arc::from(request.member_id.as_str());
        let has_new_topics = self.update_details(&id, request, cx.image)?;
        let work = match has_new_topics || self.is_stale {
            true => self.refresh(has_new_topics, cx),
            false => ShareWork::new(),
        };
        // The clock may have been set back since the last assignment.
        let age_ms = cx.now.wall.0.saturating_sub(self.assigned_at.0);
        let is_early = (0..settings.assignment_interval_ms.into()).contains(&age_ms);
        if self.assignment_epoch < self.epoch && (!is_early || self.assigned_at.0 == 0) {
            self.update_targets(cx.image);
            self.set_assigned(cx.now.wall);
        }
        // A member with an old epoch has missed the last response, which may have had its partitions.
        let is_behind = self.member(&id)?.current.epoch != request.member_epoch;
        let has_changed = self.reconcile(&id, has_new_topics, cx.image);
        cx.schedule(self.session_timer(&id), settings.session_timeout_ms);
        let current = &self.member(&id)?.current;
        let wants_assignment = has_changed || is_behind || request.topics.is_some();
        let assigned = current.assigned.iter();
        let assigned = assigned.map(|(topic, it)| (*topic, it.keys().copied().collect()));
        let heard = Heard {
            member_epoch: current.epoch,
            heartbeat_interval_ms: settings.heartbeat_interval_ms,
            assignment: wants_assignment.then(|| assigned.collect()),
            member_id: id,
        };
        Ok((heard, work))
    }

    fn member(&self, id: &str) -> Result<&Member, Refusal> {
        self.members.get(id).ok_or_else(|| {
            let message = format!("Member {id} is not a member of group {}.", self.id);
            Refusal::new(ErrorCode::UnknownMemberId, message)
        })
    }

    fn check_member(&self, request: &ShareHeartbeat, members_max: usize) -> Result<(), Refusal> {
        let (id, theirs) = (request.member_id.as_str(), request.member_epoch);
        if self.members.len() >= members_max && !self.members.contains_key(id) {
            let message = format!(
                "The share group has reached its maximum capacity of {members_max} members."
            );
            return Err(Refusal::new(ErrorCode::GroupMaxSizeReached, message));
        }
        if theirs == 0 {
            return Ok(());
        }
        let current = &self.member(id)?.current;
        let (epoch, previous) = (current.epoch, current.previous_epoch);
        let (how, and) = if theirs > epoch {
            ("greater", String::new())
        } else if theirs < epoch && theirs != previous {
            let and = format!(", and it does not match the previous member epoch ({previous})");
            ("smaller", and)
        } else {
            return Ok(());
        };
        let message = format!(
            "The share group member has a {how} member epoch ({theirs}) than the one known by the group coordinator \
             ({epoch}){and}. The member must abandon all its partitions and rejoin."
        );
        Err(Refusal::new(ErrorCode::FencedMemberEpoch, message))
    }

    /// Takes over what a member says about itself. Returns true if it has another subscription.
    fn update_details(
        &mut self,
        id: &Arc<str>,
        request: &ShareHeartbeat,
        image: &ClusterImage,
    ) -> Result<bool, Refusal> {
        let known = self.members.get(id).map(|member| &member.details);
        let is_same_client = |it: &Details| {
            *it.client_id == *request.client_id && *it.client_host == *request.client_host
        };
        if request.topics.is_none()
            && request.rack_id.is_none()
            && known.is_some_and(is_same_client)
        {
            return Ok(false);
        }
        let mut new = known.cloned().unwrap_or_default();
        new.client_id = Arc::from(request.client_id.as_str());
        new.client_host = Arc::from(request.client_host.as_str());
        new.rack_id = request.rack_id.as_deref().map(Arc::from).or(new.rack_id);
        if let Some(topics) = &request.topics {
            new.topics = topics.iter().map(String::as_str).collect();
        }
        if known == Some(&new) {
            return Ok(false);
        }
        new.check(known, &self.subscriptions, &self.memory, image)?;
        let has_new_topics = known.is_none_or(|it| it.topics != new.topics);
        self.set_details(id, new);
        self.unwritten.insert(Key::Details(Arc::clone(id)));
        Ok(has_new_topics)
    }

    /// Begins a new epoch if the targets no longer fit, and returns the share-partitions that subscribed topics lack.
    fn refresh(&mut self, has_new_topics: bool, cx: &mut Context<'_>) -> ShareWork {
        self.forget_past(cx);
        let image = cx.image;
        let hash = hash_topics(image, self.subscriptions.names());
        if has_new_topics || hash != self.metadata_hash || self.has_unassigned() {
            self.begin_epoch(hash);
        }
        let (mut work, until) = (ShareWork::new(), self.busy_until(cx));
        let (present, mut added) = (self.partitions.size(), Size::default());
        let mut left_out = Vec::new();
        for topic in self
            .subscriptions
            .names()
            .filter_map(|name| image.topic(name))
        {
            let starts = self.partitions.missing(topic);
            if starts.is_empty() || self.partitions.busy.contains_key(&topic.id) {
                continue;
            }
            let more = added.plus(Size::of(&topic.name, starts.len()));
            if self.has_room(present, more, image) {
                added = more;
                self.partitions
                    .initialize(topic, &starts, self.epoch, until, &mut work);
            } else {
                left_out.push(&*topic.name);
            }
        }
        cx.story.left_out(cx.now.mono, &self.id, &left_out);
        if !work.is_empty() {
            self.partitions_changed();
        }
        self.is_stale = !self.partitions.busy.is_empty();
        work
    }

    /// True if the targets are those of this epoch, but lack share-partitions of subscribed topics.
    fn has_unassigned(&self) -> bool {
        if self.assignment_epoch < self.epoch {
            return false;
        }
        let mut assigned: BTreeMap<TopicId, BTreeSet<_>> = BTreeMap::new();
        for (topic, partitions) in self.targets.values().flatten() {
            assigned
                .entry(*topic)
                .or_default()
                .extend(partitions.iter().copied());
        }
        let is_subscribed = |topic| {
            self.partitions
                .names
                .get(topic)
                .is_some_and(|it| self.subscriptions.contains(it))
        };
        let mut initialized = self.partitions.initialized.iter();
        initialized.any(|(topic, all)| is_subscribed(topic) && assigned.get(topic) != Some(all))
    }

    fn update_targets(&mut self, image: &ClusterImage) {
        let mut ids: BTreeMap<_, Rc<BTreeSet<TopicId>>> = BTreeMap::new();
        let subjects = self.members.values().map(|member| {
            let names = &member.details.topics;
            let topics = names.iter().filter_map(|name| Some(image.topic(name)?.id));
            Subject {
                topics: Rc::clone(
                    ids.entry(names)
                        .or_insert_with(|| Rc::new(topics.collect())),
                ),
                previous: self.targets.get(&member.id),
            }
        });
        let targets = assign(&subjects.collect::<Vec<_>>(), &self.partitions.initialized);
        for (id, target) in self.members.keys().zip(targets) {
            if self.targets.get(id) != Some(&target) {
                self.targets.insert(Arc::clone(id), target);
                self.unwritten.insert(Key::Target(Arc::clone(id)));
            }
        }
    }

    /// Gives a member its target, without topics that it no longer subscribes to. Returns true if its partitions have changed.
    fn reconcile(&mut self, id: &Arc<str>, has_new_topics: bool, image: &ClusterImage) -> bool {
        let Some(Member {
            details, current, ..
        }) = self.members.get(id)
        else {
            return false;
        };
        if current.epoch == self.assignment_epoch && !has_new_topics {
            return false;
        }
        let target = self.targets.get(id).into_iter().flatten();
        let subscribed = target.filter(|(topic, _)| {
            let topic = image.topic_by_id(**topic);
            topic.is_some_and(|it| details.topics.contains(&it.name))
        });
        let assigned: Owned = subscribed
            .map(|(topic, partitions)| (*topic, partitions.iter().map(|it| (*it, 0)).collect()))
            .collect();
        let has_changed = assigned != current.assigned;
        let new = Current {
            epoch: self.assignment_epoch,
            previous_epoch: match current.epoch == self.assignment_epoch {
                true => current.previous_epoch,
                false => current.epoch,
            },
            assigned,
            ..Current::joining()
        };
        self.set_current(id, new);
        self.unwritten.insert(Key::Current(Arc::clone(id)));
        has_changed
    }
}
