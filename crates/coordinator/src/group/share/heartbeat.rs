//! ShareGroupHeartbeat (key 76): a member joins or leaves, reports its subscription, and learns its partitions. The checks
//! are in Kafka's order.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use super::assignor::{Subject, assign};
use super::group::{GROUP_BYTES, Share, ShareGroup};
use super::partitions::{ShareWork, Size};
use crate::base::{Now, TopicId};
use crate::coordinator::ReplyToken;
use crate::group::consumer::hash::hash_topics;
use crate::group::consumer::member::{Assignment, Current, Details, Member, Owned, without_epochs};
use crate::group::consumer::requests::Heard;
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::modern::{EPOCH_LEFT, Kind, Refusal, no_group};
use crate::group::story::Reason;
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
            EPOCH_LEFT => self.with_share_group(now, id, false, out, |group, cx| {
                let member_id = Arc::clone(&group.member(&request.member_id)?.id);
                group.expel(&member_id, Reason::Left, cx);
                Ok((Heard::left(member_id, EPOCH_LEFT), ShareWork::new()))
            }),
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
            other => Err(no_group(Share::NAME, id, other.is_some() || gets_offsets)),
        }
    }
}

impl ShareGroup {
    fn beat(&mut self, request: &ShareHeartbeat, cx: &mut Context<'_>) -> ShareHeartbeatResponse {
        let settings = self.follow(cx.image).clone();
        self.check_member(request, settings.members_max)?;
        let id: Arc<str> = Arc::from(request.member_id.as_str());
        let has_new_topics = self.update_details(&id, request, cx.image)?;
        let work = match has_new_topics || self.own.is_stale {
            true => self.refresh(has_new_topics, cx),
            false => ShareWork::new(),
        };
        if self.assignment_epoch < self.epoch
            && !self.is_too_early(settings.assignment_interval_ms, cx.now.wall)
        {
            self.set_targets(self.assign(cx.image), cx.now.wall);
        }
        // A member with an old epoch has missed the last response, which may have had its partitions.
        let is_behind = self.member(&id)?.current.epoch != request.member_epoch;
        let has_changed = self.reconcile(&id, has_new_topics, cx.image);
        cx.schedule(self.session_timer(&id), settings.session_timeout_ms);
        let current = &self.member(&id)?.current;
        let wants_assignment = has_changed || is_behind || request.topics.is_some();
        let heard = Heard {
            member_epoch: current.epoch,
            heartbeat_interval_ms: settings.heartbeat_interval_ms,
            assignment: wants_assignment.then(|| without_epochs(&current.assigned)),
            member_id: id,
        };
        Ok((heard, work))
    }

    fn check_member(&self, request: &ShareHeartbeat, members_max: usize) -> Result<(), Refusal> {
        let (id, theirs) = (request.member_id.as_str(), request.member_epoch);
        self.check_size(id, None, members_max)?;
        if theirs == 0 {
            return Ok(());
        }
        let current = &self.member(id)?.current;
        let (epoch, previous) = (current.epoch, current.previous_epoch);
        let and = if theirs > epoch {
            String::new()
        } else if theirs < epoch && theirs != previous {
            format!(", and it does not match the previous member epoch ({previous})")
        } else {
            return Ok(());
        };
        Err(Refusal::fenced(Share::NAME, theirs, epoch, &and))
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
        new.check(known, &self.own.subscriptions, &self.memory, image)?;
        let has_new_topics = known.is_none_or(|it| it.topics != new.topics);
        self.set_details(id, new);
        Ok(has_new_topics)
    }

    /// Begins a new epoch if the targets no longer fit, and returns the share-partitions that subscribed topics lack.
    fn refresh(&mut self, has_new_topics: bool, cx: &mut Context<'_>) -> ShareWork {
        self.forget_past(cx);
        let image = cx.image;
        let hash = hash_topics(image, self.own.subscriptions.names());
        if has_new_topics || hash != self.metadata_hash || self.has_unassigned() {
            self.begin_epoch(hash);
        }
        let (mut work, until) = (ShareWork::new(), self.busy_until(cx));
        let (present, mut added) = (self.own.partitions.size(), Size::default());
        let mut left_out = Vec::new();
        for topic in self
            .own
            .subscriptions
            .names()
            .filter_map(|name| image.topic(name))
        {
            let starts = self.own.partitions.missing(topic);
            if starts.is_empty() || self.own.partitions.busy.contains_key(&topic.id) {
                continue;
            }
            let more = added.plus(Size::of(&topic.name, starts.len()));
            if self.has_room(present, more, image) {
                added = more;
                self.own
                    .partitions
                    .initialize(topic, &starts, self.epoch, until, &mut work);
            } else {
                left_out.push(&*topic.name);
            }
        }
        cx.story.left_out(cx.now.mono, &self.id, &left_out);
        if !work.is_empty() {
            self.partitions_changed();
        }
        self.own.is_stale = !self.own.partitions.busy.is_empty();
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
            self.own
                .partitions
                .names
                .get(topic)
                .is_some_and(|it| self.own.subscriptions.contains(it))
        };
        let mut initialized = self.own.partitions.initialized.iter();
        initialized.any(|(topic, all)| is_subscribed(topic) && assigned.get(topic) != Some(all))
    }

    fn assign(&self, image: &ClusterImage) -> Vec<Assignment> {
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
        assign(
            &subjects.collect::<Vec<_>>(),
            &self.own.partitions.initialized,
        )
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
        let previous_epoch = match current.epoch == self.assignment_epoch {
            true => current.previous_epoch,
            false => current.epoch,
        };
        let new = Current::stable(self.assignment_epoch, previous_epoch, assigned);
        self.set_current(id, new);
        has_changed
    }
}
