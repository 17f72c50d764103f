//! The rebalance. It begins when a member needs one, waits until all members have joined, and ends with the leader's
//! assignment (Kafka's `GroupMetadataManager`, the classic part).

use std::sync::Arc;

use bytes::Bytes;

use super::group::{ClassicGroup, InitialDelay, State};
use super::requests::SyncGroupResponse;
use crate::coordinator::AppendId;
use crate::group::appends::InFlight;
use crate::group::context::Context;
use crate::group::records::group_record;
use crate::group::story::{Cause, Reason};
use crate::group::timers::{Timer, Timers};
use crate::limits;
use crate::protocol::ErrorCode;

impl ClassicGroup {
    pub(crate) fn session_timer(&self, member_id: &Arc<str>) -> Timer {
        Timer::Session {
            group: Arc::clone(&self.id),
            member: Arc::clone(member_id),
        }
    }

    pub(crate) fn join_timer(&self) -> Timer {
        Timer::Join(Arc::clone(&self.id))
    }

    pub(crate) fn sync_timer(&self) -> Timer {
        Timer::Sync(Arc::clone(&self.id))
    }

    /// The group was read from the log, so the sessions of its members begin. A group above its size limit must
    /// rebalance, so that it shrinks.
    pub(crate) fn on_loaded(&mut self, cx: &mut Context<'_>) {
        for member_id in self.members.keys() {
            self.renew_session(member_id, cx);
        }
        if self.members.len() > cx.config.members_max {
            self.prepare_rebalance(Reason::TooLarge.into(), cx);
        }
    }

    /// Cancels all timers, and removes all pending member ids.
    pub(crate) fn cancel_timers(&mut self, timers: &mut Timers) {
        for id in self.members.keys().chain(self.pending_joins.keys()) {
            timers.cancel(&self.session_timer(id));
        }
        timers.cancel(&self.join_timer());
        timers.cancel(&self.sync_timer());
        self.pending_joins.clear();
    }

    /// Restarts a member's session after a request from it. If the session was over already, because the broker was
    /// blocked, the member may be gone: librdkafka then joins with a new id. So the group waits only briefly for its
    /// next heartbeat.
    pub(crate) fn renew_session(&self, member_id: &str, cx: &mut Context<'_>) {
        if let Some(member) = self.members.get(member_id) {
            let timer = self.session_timer(&member.id);
            let deadline = cx.timers.deadline(&timer);
            let is_over = deadline.is_some_and(|deadline| deadline <= cx.now.mono);
            let timeout_ms = match is_over {
                true => member.session_timeout_ms.min(limits::GROUP_DOUBT_MS),
                false => member.session_timeout_ms,
            };
            cx.schedule(timer, timeout_ms);
        }
    }

    /// Removes a member or a pending member id, with its session and its parked requests.
    pub(crate) fn expel(&mut self, member_id: &str, cx: &mut Context<'_>) {
        cx.timers.cancel(&self.session_timer(&Arc::from(member_id)));
        self.remove(member_id, cx.out);
    }

    /// Handles a member that joined, left or changed. Returns the append that this caused, if any.
    pub(crate) fn rebalance_or_complete_join(
        &mut self,
        cause: Cause<'_>,
        cx: &mut Context<'_>,
    ) -> Option<AppendId> {
        match self.state {
            State::Empty | State::CompletingRebalance | State::Stable => {
                self.prepare_rebalance(cause, cx)
            }
            State::PreparingRebalance => self.try_complete_join(cx),
        }
    }

    /// Begins a rebalance: the members must join again.
    pub(crate) fn prepare_rebalance(
        &mut self,
        cause: Cause<'_>,
        cx: &mut Context<'_>,
    ) -> Option<AppendId> {
        cx.log_rebalance(&self.id, self.members.len(), cause);
        if self.state == State::CompletingRebalance {
            self.reset_assignments(ErrorCode::RebalanceInProgress, cx);
        }
        self.pending_syncs.clear();
        cx.timers.cancel(&self.sync_timer());
        let is_initial = self.state == State::Empty;
        self.transition(State::PreparingRebalance, cx.now.wall);
        if is_initial {
            let delay_ms = cx.config.initial_rebalance_delay_ms;
            self.delay_initial_join(delay_ms, self.rebalance_timeout_ms() - delay_ms, cx);
            return None;
        }
        if self.has_all_joined() {
            return self.complete_join_phase(cx);
        }
        cx.schedule(self.join_timer(), self.rebalance_timeout_ms());
        None
    }

    /// Ends the join phase if all members have joined. A new group always waits for its full initial delay.
    pub(crate) fn try_complete_join(&mut self, cx: &mut Context<'_>) -> Option<AppendId> {
        let may_end = self.state == State::PreparingRebalance && self.initial_delay.is_none();
        match may_end && self.has_all_joined() {
            true => self.complete_join_phase(cx),
            false => None,
        }
    }

    fn delay_initial_join(&mut self, delay_ms: i32, remaining_ms: i32, cx: &mut Context<'_>) {
        self.initial_delay = Some(InitialDelay {
            delay_ms,
            remaining_ms: remaining_ms.max(0),
            extended: false,
        });
        cx.schedule(self.join_timer(), delay_ms);
    }

    /// The time for joining has ended.
    pub(crate) fn on_join_timer(&mut self, cx: &mut Context<'_>) {
        match self.initial_delay {
            Some(initial) if initial.extended && initial.remaining_ms != 0 => {
                let delay_ms = cx.config.initial_rebalance_delay_ms;
                let delay_ms = delay_ms.min(initial.remaining_ms);
                let remaining_ms = initial.remaining_ms - initial.delay_ms;
                self.delay_initial_join(delay_ms, remaining_ms, cx);
            }
            _ => {
                self.complete_join_phase(cx);
            }
        }
    }

    /// Ends the join phase. Removes dynamic members that did not join, and begins the next generation with the others.
    /// Static members stay until their session ends.
    pub(crate) fn complete_join_phase(&mut self, cx: &mut Context<'_>) -> Option<AppendId> {
        cx.timers.cancel(&self.join_timer());
        let absent = self
            .members
            .values()
            .filter(|member| member.parked_join.is_none() && member.instance_id.is_none());
        for id in absent
            .map(|member| Arc::clone(&member.id))
            .collect::<Vec<_>>()
        {
            self.expel(&id, cx);
            cx.log_rebalance(&self.id, self.members.len(), Reason::DidNotJoin.by(&id));
        }
        if !self.members.is_empty() && !self.elect_joined_leader() {
            // Only absent static members are left. Wait until one joins, or until their sessions end.
            cx.schedule(self.join_timer(), self.rebalance_timeout_ms());
            return None;
        }
        self.begin_generation(cx.now.wall);
        if self.state == State::Empty {
            // If this append fails, the log has an older generation, whose members time out after a restart. So no
            // client needs an error.
            let value = self.as_value(|_| Bytes::new());
            let records = vec![group_record(&self.id, &value)];
            return Some(cx.appends.push(records, InFlight::default(), cx.out));
        }
        let ids: Vec<_> = self.members.keys().cloned().collect();
        for id in ids {
            let response = self.join_response(&id);
            self.complete_join(&id, response, cx.out);
            self.renew_session(&id, cx);
            if let Some(member) = self.members.get_mut(&id) {
                member.is_new = false;
            }
            self.pending_syncs.insert(id);
        }
        cx.schedule(self.sync_timer(), self.rebalance_timeout_ms());
        None
    }

    /// Removes members that never requested their assignment.
    pub(crate) fn on_sync_timer(&mut self, cx: &mut Context<'_>) {
        let has_generation = matches!(self.state, State::CompletingRebalance | State::Stable);
        if !has_generation || self.pending_syncs.is_empty() {
            return;
        }
        let absent = std::mem::take(&mut self.pending_syncs);
        for id in &absent {
            self.expel(id, cx);
        }
        let first = absent.first().map_or("", |id| id);
        self.prepare_rebalance(Reason::DidNotSync.by(first), cx);
    }

    /// A session has ended. Removes the member, unless it waits for the rebalance.
    pub(crate) fn on_session_timer(&mut self, member_id: &str, cx: &mut Context<'_>) {
        let was_member = match self.members.get(member_id) {
            Some(member) if member.is_excused() => return,
            known => known.is_some(),
        };
        self.remove(member_id, cx.out);
        match self.state {
            State::Stable | State::CompletingRebalance if was_member => {
                self.rebalance_or_complete_join(Reason::SessionEnded.by(member_id), cx);
            }
            State::PreparingRebalance if self.has_all_joined() => {
                self.complete_join_phase(cx);
            }
            _ => {}
        }
    }

    /// Removes all assignments. Members that wait for theirs get the error and join again.
    pub(crate) fn reset_assignments(&mut self, error: ErrorCode, cx: &mut Context<'_>) {
        let ids: Vec<_> = self.members.keys().cloned().collect();
        for id in ids {
            if let Some(member) = self.members.get_mut(&id) {
                member.assignment = Bytes::new();
                member.count_memory();
            }
            self.complete_sync_and_renew(&id, SyncGroupResponse::error(error), cx);
        }
    }

    /// Answers a parked SyncGroup, and restarts the member's session.
    pub(crate) fn complete_sync_and_renew(
        &mut self,
        member_id: &str,
        response: SyncGroupResponse,
        cx: &mut Context<'_>,
    ) {
        if self.complete_sync(member_id, response, cx.out) {
            self.renew_session(member_id, cx);
        }
    }

    /// Panics unless every waiting request has a timer that ends its wait. This holds once the group is loaded.
    pub(crate) fn liveness_invariants(&self, timers: &Timers) {
        for member in self.members.values() {
            let has_session = timers.is_set(&self.session_timer(&member.id));
            assert!(has_session || member.is_excused(), "a member for ever");
        }
        for id in self.pending_joins.keys() {
            assert!(timers.is_set(&self.session_timer(id)));
        }
        match self.state {
            State::PreparingRebalance => assert!(timers.is_set(&self.join_timer())),
            State::CompletingRebalance if !self.is_storing() => {
                assert!(timers.is_set(&self.sync_timer()));
            }
            _ => {}
        }
    }
}
