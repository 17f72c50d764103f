//! The steps of a heartbeat that do not depend on what the members own. The checks are in Kafka's order.

use std::sync::Arc;

use super::group::Owned;
use super::member::EPOCH_LEFT_FOR_A_MOMENT;
use super::refusal::{check_instance, unknown_instance};
use super::{
    Current, EPOCH_LEFT, Key, Kind, Member, MemberDetails, MemberState, ModernGroup, Refusal,
    no_group,
};
use crate::base::Now;
use crate::coordinator::{Effect, ReplyToken};
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::groups::Group;
use crate::group::timers::Timers;
use crate::group::{Effects, Response};
use crate::protocol::ErrorCode;

/// The member that the sender of a heartbeat claims to be.
#[derive(Clone, Copy)]
pub(crate) struct Claim<'a> {
    pub(crate) group_id: &'a str,
    pub(crate) member_id: &'a str,
    pub(crate) instance_id: Option<&'a str>,
    pub(crate) epoch: i32,
}

impl Claim<'_> {
    pub(crate) fn is_joining(&self) -> bool {
        self.epoch == 0
    }

    pub(crate) fn is_leaving(&self) -> bool {
        matches!(self.epoch, EPOCH_LEFT | EPOCH_LEFT_FOR_A_MOMENT)
    }
}

/// The sender of a heartbeat, once the group has accepted its claim.
pub(crate) struct Sender {
    pub(crate) id: Arc<str>,
    /// The static member that it replaces.
    pub(crate) replaces: Option<Arc<str>>,
}

impl Coordinator {
    /// Passes a heartbeat to its group. The reply waits until all changes of the group are durable.
    pub(in crate::group) fn modern_heartbeat<K: Kind, T>(
        &mut self,
        now: Now,
        claim: Claim<'_>,
        beat: impl FnOnce(&mut ModernGroup<K>, &mut Context<'_>) -> Result<T, Refusal>,
        respond: fn(Result<T, Refusal>) -> Response,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let (groups, mut cx) = self.split(now, out);
        let heard = match groups.get_mut(claim.group_id).and_then(K::of) {
            Some(group) => beat(group, &mut cx),
            // A new group stays only if it accepts the member.
            None => self.new_group(claim).and_then(|mut group| {
                let (groups, mut cx) = self.split(now, out);
                let heard = beat(&mut group, &mut cx)?;
                if let Some(mut replaced) = groups.remove(&group.id) {
                    replaced.fail_parked(ErrorCode::RebalanceInProgress, cx.out);
                    replaced.cancel_timers(cx.timers);
                    group.begin_sessions(&mut cx);
                }
                groups.insert(Arc::clone(&group.id), K::into_group(group));
                Ok(heard)
            }),
        };
        if heard.is_err() {
            out.push(Effect::reply(token, respond(heard)));
        } else if claim.is_leaving() {
            self.write_or_downgrade(now, claim.group_id, Some((token, respond(heard))), out);
        } else {
            self.write_group(claim.group_id, Some((token, respond(heard))), out);
        }
    }

    /// The group for a member that joins, if no group of this type has the id.
    fn new_group<K: Kind>(&self, claim: Claim<'_>) -> Result<ModernGroup<K>, Refusal> {
        let id = claim.group_id;
        let new = || ModernGroup::new(Arc::from(id), &self.memory);
        match self.groups.get(id) {
            None if claim.is_joining() => Ok(new()),
            None if !claim.is_leaving() => {
                let (initial, rest) = K::NAME.split_at(1);
                let message = format!("{}{rest} group {id} not found.", initial.to_uppercase());
                Err(Refusal::new(ErrorCode::GroupIdNotFound, message))
            }
            Some(Group::Classic(classic)) if claim.is_joining() => {
                let mut group = new();
                if !classic.members.is_empty() {
                    group = K::upgrade(group, classic, &self.image)?;
                }
                group.unwritten.insert(Key::Classic);
                Ok(group)
            }
            other => Err(no_group(K::NAME, id, other.is_some())),
        }
    }
}

impl<K: Kind> ModernGroup<K> {
    pub(crate) fn member(&self, id: &str) -> Result<&Member<K::Details>, Refusal> {
        self.members.get(id).ok_or_else(|| self.unknown_member(id))
    }

    fn unknown_member(&self, id: &str) -> Refusal {
        let message = format!("Member {id} is not a member of group {}.", self.id);
        Refusal::new(ErrorCode::UnknownMemberId, message)
    }

    /// The member with this id, which must also be the one with the instance id, if the claim has any.
    pub(super) fn claimed(&self, claim: Claim<'_>) -> Result<&Member<K::Details>, Refusal> {
        let Some(instance_id) = claim.instance_id else {
            return self.member(claim.member_id);
        };
        let member = self.static_member(instance_id);
        let member = member.ok_or_else(|| unknown_instance(instance_id))?;
        check_instance(&member.id, claim.member_id, instance_id)?;
        Ok(member)
    }

    fn static_member(&self, instance_id: &str) -> Option<&Member<K::Details>> {
        self.members.get(self.static_members.get(instance_id)?)
    }

    /// Checks that the sender is a member already, or that the group has room for it.
    pub(crate) fn check_size(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        members_max: usize,
    ) -> Result<(), Refusal> {
        if self.members.len() < members_max
            || self.members.contains_key(member_id)
            || instance_id.is_some_and(|id| self.static_members.contains_key(id))
        {
            return Ok(());
        }
        let kind = K::NAME;
        let message =
            format!("The {kind} group has reached its maximum capacity of {members_max} members.");
        Err(Refusal::new(ErrorCode::GroupMaxSizeReached, message))
    }

    /// Finds the sender of a heartbeat, and checks its epoch. `owns_nothing` and `owns_only` are true if the heartbeat reports
    /// so.
    pub(crate) fn identify(
        &self,
        claim: Claim<'_>,
        owns_nothing: bool,
        owns_only: impl FnOnce(&Owned<K>) -> bool,
    ) -> Result<Sender, Refusal> {
        let (mut replaces, id) = (None, claim.member_id);
        match claim.instance_id {
            Some(instance_id) if claim.is_joining() => replaces = self.replaced(id, instance_id)?,
            None if claim.is_joining() && !self.members.contains_key(id) => {}
            _ => {
                let current = &self.claimed(claim)?.current;
                Self::check_epoch(current, claim.epoch, owns_nothing, owns_only)?;
            }
        }
        let id = Arc::from(id);
        Ok(Sender { id, replaces })
    }

    /// The member that a static one replaces when it joins.
    fn replaced(&self, id: &str, instance_id: &str) -> Result<Option<Arc<str>>, Refusal> {
        let Some(member) = self.static_member(instance_id) else {
            return Ok(None);
        };
        // It repeats its join, because the response was lost or the append has failed.
        if member.current.epoch >= 0 && *member.id == *id {
            return Ok(None);
        }
        if member.current.epoch == EPOCH_LEFT_FOR_A_MOMENT || member.uses_classic_protocol() {
            return Ok(Some(Arc::clone(&member.id)));
        }
        let message = format!(
            "Static member {id} with instance id {instance_id} cannot join the group because the instance id is owned by {} \
             member.",
            member.id
        );
        Err(Refusal::new(ErrorCode::UnreleasedInstanceId, message))
    }

    /// A member that missed the last response sends the epoch before, and owns nothing else than it got.
    fn check_epoch(
        current: &Current<Owned<K>>,
        theirs: i32,
        owns_nothing: bool,
        owns_only: impl FnOnce(&Owned<K>) -> bool,
    ) -> Result<(), Refusal> {
        let (kind, ours) = (K::NAME, current.epoch);
        if current.state == MemberState::Unknown && !owns_nothing {
            let message = format!(
                "The {kind} group member is in a unknown state. The member must abandon all its {} and rejoin.",
                K::OWNS
            );
            return Err(Refusal::new(ErrorCode::FencedMemberEpoch, message));
        }
        let missed_response = || theirs == current.previous_epoch && owns_only(&current.assigned);
        if theirs == 0 || theirs == ours || (theirs < ours && missed_response()) {
            return Ok(());
        }
        Err(Refusal::fenced(kind, theirs, ours, ""))
    }

    /// Gives the place of a static member to its successor, with all that it owns.
    pub(crate) fn replace(&mut self, old_id: &Arc<str>, new_id: &Arc<str>, timers: &mut Timers) {
        self.cancel_timers_of(old_id, timers);
        let target = self.targets.get(old_id).cloned();
        let Some(old) = self.members.get(old_id) else {
            return;
        };
        let (details, mut current) = (old.details.clone(), old.current.clone());
        (current.epoch, current.previous_epoch) = (0, 0);
        self.remove(old_id);
        self.set_details(new_id, details);
        self.set_target(new_id, target);
        self.set_current(new_id, current);
    }

    /// Takes a member's `next` step towards its target. Returns true if it owns something else afterwards.
    pub(crate) fn take_step(
        &mut self,
        member_id: &Arc<str>,
        next: impl FnOnce(&Self, &Member<K::Details>) -> Option<Current<Owned<K>>>,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(member) = self.members.get(member_id) else {
            return false;
        };
        let Some(next) = next(self, member).filter(|next| *next != member.current) else {
            return false;
        };
        let has_changed = next.assigned != member.current.assigned;
        let timer = self.rebalance_timer(member_id);
        match next.state {
            _ if member.uses_classic_protocol() => {}
            MemberState::UnrevokedPartitions => {
                cx.schedule(timer, member.details.rebalance_timeout_ms());
            }
            _ => cx.timers.cancel(&timer),
        }
        self.set_current(member_id, next);
        has_changed
    }
}
