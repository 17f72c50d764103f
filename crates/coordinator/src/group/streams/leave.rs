//! Members leave a streams group, or are removed when their time is up.

use std::sync::Arc;

use super::group::StreamsGroup;
use super::heartbeat::other_type;
use super::member::{Current, Owned};
use super::requests::{StreamsHeard, StreamsHeartbeat};
use crate::base::{Now, TimestampMs};
use crate::group::Effects;
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::modern::{EPOCH_LEFT_FOR_A_MOMENT, Refusal, check_instance, unknown_instance};
use crate::group::story::Reason;
use crate::protocol::ErrorCode;

impl Coordinator {
    /// Handles the heartbeat of a member that leaves.
    pub(super) fn streams_leave(
        &mut self,
        now: Now,
        request: &StreamsHeartbeat,
        out: &mut Effects,
    ) -> Result<StreamsHeard, Refusal> {
        let (groups, mut cx) = self.split(now, out);
        match groups.get_mut(request.group_id.as_str()) {
            Some(Group::Streams(group)) => group.leave(request, &mut cx),
            Some(Group::Classic(_) | Group::Consumer(_) | Group::Share(_)) => {
                Err(other_type(&request.group_id))
            }
            None => {
                let message = format!("Group {} not found.", request.group_id);
                Err(Refusal::new(ErrorCode::GroupIdNotFound, message))
            }
        }
    }
}

impl StreamsGroup {
    /// The sessions of all members begin, because the coordinator has loaded.
    pub(crate) fn on_loaded(&mut self, cx: &mut Context<'_>) {
        self.unwritten.clear();
        self.begin_sessions(cx);
    }

    pub(super) fn begin_sessions(&self, cx: &mut Context<'_>) {
        let session_timeout_ms = self.settings(cx.image).session_timeout_ms;
        for (id, member) in &self.members {
            cx.schedule(self.session_timer(id), session_timeout_ms);
            if !member.current.revoking.is_empty() {
                let timeout_ms = member.details.rebalance_timeout_ms;
                cx.schedule(self.rebalance_timer(id), timeout_ms);
            }
        }
    }

    /// The first assignment of the group no longer waits.
    pub(crate) fn on_join_timer(&mut self, cx: &Context<'_>) {
        if !self.members.is_empty() {
            self.follow(cx.image);
            self.configure(cx.image);
            self.update_targets(cx);
        }
    }

    fn leave(
        &mut self,
        request: &StreamsHeartbeat,
        cx: &mut Context<'_>,
    ) -> Result<StreamsHeard, Refusal> {
        let id = request.member_id.as_str();
        if request.shuts_down {
            self.shut_down_by = Some(Arc::from(id));
        }
        let member = match request.instance_id.as_deref() {
            None => self
                .members
                .get(id)
                .ok_or_else(|| self.unknown_member(id))?,
            Some(instance_id) => {
                let member = self.find_static(instance_id);
                let member = member.ok_or_else(|| unknown_instance(instance_id))?;
                check_instance(&member.id, id, instance_id)?;
                member
            }
        };
        let member_id = Arc::clone(&member.id);
        if request.instance_id.is_some() && request.member_epoch == EPOCH_LEFT_FOR_A_MOMENT {
            let mut assigned = member.current.assigned.clone();
            assigned.active.values_mut().for_each(|epoch| *epoch = 0);
            let current = Current {
                epoch: EPOCH_LEFT_FOR_A_MOMENT,
                assigned,
                revoking: Owned::default(),
                ..member.current.clone()
            };
            self.set_current(&member_id, current);
            cx.timers.cancel(&self.rebalance_timer(&member_id));
        } else {
            self.expel(&member_id, Reason::Left, cx);
        }
        Ok(StreamsHeard {
            member_id,
            member_epoch: request.member_epoch,
            acceptable_recovery_lag: -1,
            ..StreamsHeard::default()
        })
    }

    /// Removes a member. The others get its tasks in the next epoch.
    pub(crate) fn expel(&mut self, member_id: &Arc<str>, reason: Reason, cx: &mut Context<'_>) {
        let Some(member) = self.members.get(member_id) else {
            return;
        };
        let client = member.details.client_id.clone();
        self.cancel_timers_of(member_id, cx.timers);
        self.remove(member_id);
        self.update_edition(Some(reason.by(member_id).of_client(&client)), cx);
        if self.members.is_empty() {
            self.shut_down_by = None;
            self.set_assigned(self.edition.epoch, TimestampMs(0));
        }
    }
}
