//! The rules of a classic group for its committed offsets: who may commit them, and when they may be removed.

use super::group::{ClassicGroup, State};
use crate::base::{GenerationId, TimestampMs};
use crate::group::context::Context;
use crate::group::records::CommittedOffset;
use crate::protocol::ErrorCode;

impl ClassicGroup {
    pub(crate) fn check_commit(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        generation_id: GenerationId,
    ) -> Result<(), ErrorCode> {
        let has_generation = generation_id.get() >= 0;
        if !has_generation && self.state == State::Empty {
            return Ok(());
        }
        if !has_generation && member_id.is_empty() && instance_id.is_none() {
            return Err(ErrorCode::UnknownMemberId);
        }
        self.check_commit_in_transaction(member_id, instance_id, generation_id)?;
        match self.state {
            State::CompletingRebalance => Err(ErrorCode::RebalanceInProgress),
            State::Empty | State::PreparingRebalance | State::Stable => Ok(()),
        }
    }

    /// Checks the sender of offsets in a transaction. Old clients send neither a member nor a generation.
    pub(crate) fn check_commit_in_transaction(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        generation_id: GenerationId,
    ) -> Result<(), ErrorCode> {
        let has_generation = generation_id.get() >= 0;
        if !has_generation && self.state == State::Empty {
            return Ok(());
        }
        if !has_generation && member_id.is_empty() && instance_id.is_none() {
            return Ok(());
        }
        self.validate(member_id, instance_id)?;
        match generation_id == self.generation_id {
            true => Ok(()),
            false => Err(ErrorCode::IllegalGeneration),
        }
    }

    /// A commit also shows that the member is alive.
    pub(crate) fn on_commit(&self, member_id: &str, cx: &mut Context<'_>) {
        if matches!(self.state, State::Stable | State::PreparingRebalance) {
            self.renew_session(member_id, cx);
        }
    }

    pub(crate) fn check_offset_delete(&self) -> Result<(), ErrorCode> {
        // The subscriptions of members are only known in groups of consumers.
        match self.state {
            State::Empty => Ok(()),
            _ if self.is_consumer_group() => Ok(()),
            _ => Err(ErrorCode::NonEmptyGroup),
        }
    }

    /// True if an offset has expired. Its retention begins with the commit. In a group that had members, it begins when
    /// the last one left. Offsets of a rebalancing group never expire.
    pub(crate) fn is_expired(
        &self,
        committed: &CommittedOffset,
        now: TimestampMs,
        retention_ms: i64,
    ) -> bool {
        let since = match (&self.protocol_type, self.state) {
            (None, _) => committed.commit_timestamp,
            (Some(_), State::Empty) => self.state_timestamp.unwrap_or(committed.commit_timestamp),
            (Some(_), State::Stable) if self.subscribed_topics.is_some() => {
                committed.commit_timestamp
            }
            (Some(_), _) => return false,
        };
        committed.is_expired(since, now, retention_ms)
    }
}
