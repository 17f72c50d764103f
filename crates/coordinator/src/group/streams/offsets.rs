//! The rules of a streams group for its committed offsets: who may commit and fetch them.

use super::group::StreamsGroup;
use crate::group::commit::{OffsetCommit, VERSION_MEMBER_EPOCH};
use crate::protocol::ErrorCode;

impl StreamsGroup {
    /// Checks that the sender may commit offsets. A member may be behind by some epochs, if it has had the tasks since then.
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
        if !is_in_transaction && commit.api_version < VERSION_MEMBER_EPOCH {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let current = &member.current;
        let since = |topic: &str, partition: i32| {
            let assigned = self.task_epoch(&current.assigned, topic, partition);
            assigned.or_else(|| self.task_epoch(&current.revoking, topic, partition))
        };
        let has_all = || {
            commit.topics.iter().all(|topic| {
                let mut partitions = topic.partitions.iter();
                partitions.all(|it| {
                    let since = since(&topic.name, it.partition.get());
                    since.is_some_and(|since| theirs >= since)
                })
            })
        };
        match theirs == current.epoch || (theirs < current.epoch && has_all()) {
            true => Ok(()),
            false => Err(ErrorCode::StaleMemberEpoch),
        }
    }

    /// Checks that the sender may fetch offsets. Administrators name no member.
    pub(crate) fn check_fetch(
        &self,
        member_id: Option<&str>,
        member_epoch: i32,
    ) -> Result<(), ErrorCode> {
        let member = match member_id {
            None if member_epoch < 0 => return Ok(()),
            None => None,
            Some(id) => self.members.get(id),
        };
        let member = member.ok_or(ErrorCode::UnknownMemberId)?;
        match member.current.epoch == member_epoch {
            true => Ok(()),
            false => Err(ErrorCode::StaleMemberEpoch),
        }
    }
}
