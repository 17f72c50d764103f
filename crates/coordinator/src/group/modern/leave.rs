//! The sessions of members begin and end: members leave, or are removed when their time is up.

use std::sync::Arc;

use super::member::EPOCH_LEFT_FOR_A_MOMENT;
use super::{Claim, Kind, MemberDetails, ModernGroup, Refusal};
use crate::base::TimestampMs;
use crate::group::context::Context;
use crate::group::story::Reason;

impl<K: Kind> ModernGroup<K> {
    /// The coordinator has loaded, so the log has all records of the group.
    pub(crate) fn resume(&mut self, cx: &mut Context<'_>) {
        self.unwritten.clear();
        self.begin_sessions(cx);
    }

    pub(crate) fn begin_sessions(&mut self, cx: &mut Context<'_>) {
        let timeout_ms = K::session_timeout_ms(self, cx.image);
        for (id, member) in &self.members {
            let classic_ms = member.details.classic_session_timeout_ms();
            cx.schedule(self.session_timer(id), classic_ms.unwrap_or(timeout_ms));
            if member.current.revoking != Default::default() && classic_ms.is_none() {
                let timeout_ms = member.details.rebalance_timeout_ms();
                cx.schedule(self.rebalance_timer(id), timeout_ms);
            }
        }
    }

    /// Handles the heartbeat of a member that leaves, and returns its id.
    pub(crate) fn leave(
        &mut self,
        claim: Claim<'_>,
        cx: &mut Context<'_>,
    ) -> Result<Arc<str>, Refusal> {
        let member = self.claimed(claim)?;
        let member_id = Arc::clone(&member.id);
        if claim.instance_id.is_some() && claim.epoch == EPOCH_LEFT_FOR_A_MOMENT {
            // A static member that returns soon keeps what it owns. Nobody else may commit for that.
            let mut current = member.current.clone();
            (current.epoch, current.revoking) = (EPOCH_LEFT_FOR_A_MOMENT, Default::default());
            K::Details::reset_epochs(&mut current.assigned);
            self.set_current(&member_id, current);
            cx.timers.cancel(&self.rebalance_timer(&member_id));
        } else {
            self.expel(&member_id, Reason::Left, cx);
        }
        Ok(member_id)
    }

    /// Removes a member. The others get what it owns in the next epoch.
    pub(crate) fn expel(&mut self, member_id: &Arc<str>, reason: Reason, cx: &mut Context<'_>) {
        let Some(member) = self.members.get(member_id) else {
            return;
        };
        let client = Arc::clone(member.details.client_id());
        self.cancel_timers_of(member_id, cx.timers);
        self.remove(member_id);
        K::on_expelled(self, reason.by(member_id).of_client(&client), cx);
        if self.members.is_empty() {
            self.set_assigned(self.epoch, TimestampMs(0));
        }
    }
}
