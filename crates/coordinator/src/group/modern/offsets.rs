//! The rules of a consumer or streams group for its committed offsets: who may commit and fetch them.

use super::{Kind, Member, MemberDetails, ModernGroup};
use crate::group::commit::{OffsetCommit, VERSION_MEMBER_EPOCH};
use crate::protocol::ErrorCode;

impl<K: Kind> ModernGroup<K> {
    /// Checks that the sender may commit offsets. A member may be behind by some epochs, if it has had the partitions since
    /// then.
    pub(crate) fn check_commit(
        &self,
        commit: &OffsetCommit,
        is_in_transaction: bool,
    ) -> Result<(), ErrorCode> {
        let theirs = commit.generation_id.get();
        if theirs < 0 && self.members.is_empty() {
            return Ok(());
        }
        // Old producers name no member.
        let is_nameless = commit.member_id.is_empty() && commit.group_instance_id.is_none();
        if is_in_transaction && theirs == -1 && is_nameless {
            return Ok(());
        }
        let member = self.members.get(commit.member_id.as_str());
        let member = member.ok_or(ErrorCode::UnknownMemberId)?;
        let is_classic = member.uses_classic_protocol();
        if !is_in_transaction && !is_classic && commit.api_version < VERSION_MEMBER_EPOCH {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let has_all = || {
            commit.topics.iter().all(|topic| {
                let since = |partition| {
                    let of = |owned| self.own.epoch_of(owned, topic, partition);
                    of(&member.current.assigned).or_else(|| of(&member.current.revoking))
                };
                let mut partitions = topic.partitions.iter();
                partitions.all(|it| since(it.partition).is_some_and(|since| theirs >= since))
            })
        };
        let epoch = member.current.epoch;
        match theirs == epoch || (theirs < epoch && has_all()) {
            true => Ok(()),
            false => Err(stale(member)),
        }
    }

    /// Checks that the sender may fetch offsets. Administrators name no member.
    pub(crate) fn check_fetch(
        &self,
        member_id: Option<&str>,
        member_epoch: i32,
    ) -> Result<(), ErrorCode> {
        if member_id.is_none() && member_epoch < 0 {
            return Ok(());
        }
        let member = member_id.and_then(|id| self.members.get(id));
        let member = member.ok_or(ErrorCode::UnknownMemberId)?;
        match member.current.epoch == member_epoch {
            true => Ok(()),
            false => Err(stale(member)),
        }
    }
}

fn stale(member: &Member<impl MemberDetails>) -> ErrorCode {
    match member.uses_classic_protocol() {
        true => ErrorCode::IllegalGeneration,
        false => ErrorCode::StaleMemberEpoch,
    }
}
