//! Members leave a consumer group, or are removed when their time is up.

use std::sync::Arc;

use super::group::ConsumerGroup;
use super::heartbeat::other_type;
use super::member::{Current, Owned};
use super::requests::{ConsumerHeartbeat, Heard};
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
    pub(super) fn consumer_leave(
        &mut self,
        now: Now,
        request: &ConsumerHeartbeat,
        out: &mut Effects,
    ) -> Result<Heard, Refusal> {
        let (groups, mut cx) = self.split(now, out);
        match groups.get_mut(request.group_id.as_str()) {
            Some(Group::Consumer(group)) => group.leave(request, &mut cx),
            Some(Group::Classic(_) | Group::Streams(_) | Group::Share(_)) => {
                Err(other_type(&request.group_id))
            }
            None => {
                let message = format!("Group {} not found.", request.group_id);
                Err(Refusal::new(ErrorCode::GroupIdNotFound, message))
            }
        }
    }

    /// The session of a member has ended, or it did not let its partitions go in time.
    pub(crate) fn on_consumer_timer(
        &mut self,
        now: Now,
        group_id: &Arc<str>,
        member_id: &Arc<str>,
        reason: Reason,
        out: &mut Effects,
    ) {
        let (groups, mut cx) = self.split(now, out);
        if let Some(Group::Consumer(group)) = groups.get_mut(group_id) {
            group.expel(member_id, reason, &mut cx);
        }
        self.write_or_downgrade(now, group_id, None, out);
    }
}

impl ConsumerGroup {
    /// The sessions of all members begin, because the coordinator has loaded.
    pub(crate) fn on_loaded(&mut self, cx: &mut Context<'_>) {
        self.unwritten.clear();
        self.forget_unused_patterns();
        self.begin_sessions(cx);
    }

    pub(super) fn begin_sessions(&self, cx: &mut Context<'_>) {
        let session_timeout_ms = self.settings(cx.image).session_timeout_ms;
        for (id, member) in &self.members {
            let classic = member.details.classic.as_ref();
            let timeout_ms = classic.map_or(session_timeout_ms, |it| it.session_timeout_ms);
            cx.schedule(self.session_timer(id), timeout_ms);
            if !member.current.revoking.is_empty() && classic.is_none() {
                let timeout_ms = member.details.rebalance_timeout_ms;
                cx.schedule(self.rebalance_timer(id), timeout_ms);
            }
        }
    }

    fn leave(
        &mut self,
        request: &ConsumerHeartbeat,
        cx: &mut Context<'_>,
    ) -> Result<Heard, Refusal> {
        let id = request.member_id.as_str();
        let found = match request.instance_id.as_deref() {
            None => self.members.get(id).ok_or_else(|| self.unknown_member(id)),
            Some(instance_id) => {
                let known = self.static_members.get(instance_id);
                let member = known.and_then(|id| self.members.get(id));
                let member = member.ok_or_else(|| unknown_instance(instance_id))?;
                check_instance(&member.id, id, instance_id).map(|()| member)
            }
        };
        let member = found?;
        let member_id = Arc::clone(&member.id);
        if request.instance_id.is_some() && request.member_epoch == EPOCH_LEFT_FOR_A_MOMENT {
            let current = member.current.clone();
            self.set_current(&member_id, left_for_a_moment(current));
            cx.timers.cancel(&self.rebalance_timer(&member_id));
        } else {
            self.expel(&member_id, Reason::Left, cx);
        }
        Ok(Heard {
            member_id,
            member_epoch: request.member_epoch,
            heartbeat_interval_ms: 0,
            assignment: None,
        })
    }

    /// Removes a member. The others get its partitions in the next epoch.
    pub(crate) fn expel(&mut self, member_id: &Arc<str>, reason: Reason, cx: &mut Context<'_>) {
        let Some(member) = self.members.get(member_id) else {
            return;
        };
        let client = member.details.client_id.clone();
        self.cancel_timers_of(member_id, cx.timers);
        self.remove(member_id);
        self.forget_unused_patterns();
        self.update_epoch(Some(reason.by(member_id).of_client(&client)), cx);
        if self.members.is_empty() {
            self.set_assigned(self.epoch, TimestampMs(0));
            cx.timers
                .cancel(&crate::group::timers::Timer::Patterns(Arc::clone(&self.id)));
            self.search = None;
        }
    }
}

/// A static member that returns soon keeps its partitions. Nobody else may commit for them.
fn left_for_a_moment(current: Current) -> Current {
    let mut assigned = current.assigned;
    let epochs = assigned.values_mut().flat_map(|it| it.values_mut());
    epochs.for_each(|epoch| *epoch = 0);
    Current {
        epoch: EPOCH_LEFT_FOR_A_MOMENT,
        assigned,
        revoking: Owned::new(),
        ..current
    }
}
