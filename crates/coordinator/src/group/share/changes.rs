//! Changes of a group's share-partitions by administrators: AlterShareGroupOffsets (key 91), DeleteShareGroupOffsets (key 92)
//! and DeleteGroups. The group must be empty.

use std::collections::BTreeMap;

use super::group::ShareGroup;
use super::partitions::{ShareWork, Size};
use crate::base::{Now, Offset, PartitionIndex, TopicId};
use crate::coordinator::{Effect, ReplyToken};
use crate::group::consumer::member::Assignment;
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::modern::Refusal;
use crate::group::{Effects, Response};
use crate::protocol::ErrorCode;

/// Begins a change. The response is the work for the driver.
pub struct ChangeShares {
    pub group_id: String,
    pub change: ShareChange,
}

pub enum ShareChange {
    /// Gives partitions a new start, and creates the group if necessary.
    Start(BTreeMap<TopicId, BTreeMap<PartitionIndex, Offset>>),
    /// Deletes the share-partitions of those of these topics that have any.
    Delete(Vec<TopicId>),
    DeleteAll,
    /// Like `Start`, for the cluster link with this name. Topics that are not its copies are left out.
    #[doc(hidden)]
    StartCopies(String, BTreeMap<TopicId, BTreeMap<PartitionIndex, Offset>>),
}

/// The driver reports the result of its work.
pub struct ShareWorkDone {
    pub group_id: String,
    pub work: ShareWork,
    /// For each operation.
    pub succeeded: Vec<bool>,
}

/// Asks for the share-partitions of a group.
pub struct ListShares(pub String);

impl Coordinator {
    pub(crate) fn change_shares(
        &mut self,
        now: Now,
        ChangeShares { group_id, change }: ChangeShares,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let may_create = matches!(change, ShareChange::Start(_) | ShareChange::StartCopies(..));
        let begin = |group: &mut ShareGroup, cx: &mut Context<'_>| group.begin_change(change, cx);
        let work = self.with_share_group(now, &group_id, may_create, out, begin);
        self.write_group(&group_id, Some((token, Response::ChangeShares(work))), out);
    }

    pub(crate) fn share_work_done(
        &mut self,
        _now: Now,
        done: ShareWorkDone,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        if let Some(Group::Share(group)) = self.groups.get_mut(done.group_id.as_str()) {
            group.own.partitions.finish(&done.work, &done.succeeded);
            group.partitions_changed();
        }
        self.write_group(
            &done.group_id,
            Some((token, Response::ShareWorkDone(()))),
            out,
        );
    }

    pub(crate) fn list_shares(
        &mut self,
        _now: Now,
        ListShares(group_id): ListShares,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let partitions = match self.groups.get(group_id.as_str()) {
            Some(Group::Share(group)) => group.own.partitions.initialized.clone(),
            _ => Assignment::new(),
        };
        out.push(Effect::reply(token, Response::ListShares(partitions)));
    }
}

impl ShareGroup {
    fn begin_change(
        &mut self,
        change: ShareChange,
        cx: &Context<'_>,
    ) -> Result<ShareWork, Refusal> {
        if !self.members.is_empty() {
            return Err(Refusal::new(
                ErrorCode::NonEmptyGroup,
                "The group is not empty.",
            ));
        }
        self.forget_past(cx);
        // Clients retry this error.
        if !self.own.partitions.busy.is_empty() {
            let message = "An earlier change of the group's share-partitions has not ended yet.";
            return Err(Refusal::new(ErrorCode::CoordinatorLoadInProgress, message));
        }
        let work = match change {
            ShareChange::Start(starts) => self.begin_start(&starts, cx)?,
            ShareChange::StartCopies(link, mut starts) => {
                starts.retain(|id, _| {
                    let topic = cx.image.topic_by_id(*id);
                    topic.is_some_and(|it| it.is_copied_by(&link))
                });
                self.begin_start(&starts, cx)?
            }
            ShareChange::Delete(topics) => self.begin_delete(&topics, cx),
            ShareChange::DeleteAll => {
                let topics: Vec<TopicId> = self.own.partitions.names.keys().copied().collect();
                self.begin_delete(&topics, cx)
            }
        };
        if !work.is_empty() {
            self.partitions_changed();
        }
        Ok(work)
    }

    fn begin_start(
        &mut self,
        starts: &BTreeMap<TopicId, BTreeMap<PartitionIndex, Offset>>,
        cx: &Context<'_>,
    ) -> Result<ShareWork, Refusal> {
        let topics = starts.iter();
        let topics = topics.filter_map(|(id, starts)| Some((cx.image.topic_by_id(*id)?, starts)));
        let sizes = topics
            .clone()
            .map(|(topic, it)| Size::of(&topic.name, it.len()));
        let more = sizes.fold(Size::default(), Size::plus);
        if !self.has_room(self.own.partitions.size(), more, cx.image) {
            let message = "The group's share-partitions would exceed max.message.bytes of __consumer_offsets, or \
                           ringlog.group.members.max.bytes.";
            return Err(Refusal::new(ErrorCode::PolicyViolation, message));
        }
        // Each reset needs its own state epoch, which fences the leaders that have loaded an earlier state. Kafka 4.4 reuses the epoch.
        if self.own.reset_epoch == Some(self.epoch) {
            self.begin_epoch(self.metadata_hash);
        }
        self.own.reset_epoch = Some(self.epoch);
        let (mut work, until) = (ShareWork::new(), self.busy_until(cx));
        for (topic, starts) in topics.filter(|(_, starts)| !starts.is_empty()) {
            let starts: Vec<_> = starts
                .iter()
                .map(|(index, start)| (*index, *start))
                .collect();
            self.own
                .partitions
                .initialize(topic, &starts, self.epoch, until, &mut work);
        }
        Ok(work)
    }

    fn begin_delete(&mut self, topics: &[TopicId], cx: &Context<'_>) -> ShareWork {
        let (mut work, until) = (ShareWork::new(), self.busy_until(cx));
        for topic in topics.iter().filter_map(|id| cx.image.topic_by_id(*id)) {
            let it = &mut self.own.partitions;
            if it.names.contains_key(&topic.id) && !it.busy.contains_key(&topic.id) {
                it.delete(topic, until, &mut work);
            }
        }
        work
    }
}
