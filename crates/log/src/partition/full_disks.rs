//! Frees space when the disks of several replicas are full together.
//!
//! The end of the newest segment is then never committed, so retention alone could never delete that segment. Instead, the leader moves
//! its log start offset to the high watermark, and the followers drop their logs. They then have room to commit the rest.

use super::{Effect, Effects, Partition};
use crate::base::defects::{Defect, has};
use crate::base::{Now, Offset};
use crate::protocol::ErrorCode;

impl Partition {
    /// Gives up the committed part of an expired segment whose end cannot be committed now.
    pub(super) fn expire_committed(&mut self, now: Now, out: &mut Effects) {
        let Some(leader) = self.role.leader() else {
            return;
        };
        let is_stuck = !self.replicas.others.is_empty()
            && (self.writes.is_out_of_space() || !leader.accepts_all())
            && !has(Defect::StuckSegmentsNeverExpire);
        // A tiered log keeps an expired local segment until it has a copy.
        if !is_stuck || self.log.tier().is_some() || !self.log.is_oldest_expired(now) {
            return;
        }
        let oldest_end = self.log.next_segment(self.log.first_base());
        let expired_end = oldest_end.unwrap_or(self.log.log_end_offset());
        if self.log.advance_start(expired_end.min(self.high_watermark)) {
            out.push(Effect::WriteEpochs);
        }
    }

    /// True if [`drop_deleted`](Self::drop_deleted) could free space. Records that this replica knows as committed must all be deleted.
    pub fn may_drop_deleted(&self, leader_start: Offset) -> bool {
        self.may_copy()
            && !self.replicas.is_in_sync
            && self.doomed.is_empty()
            && self.log.has_local_records()
            && self.log.first_base() < leader_start
            && self.high_watermark <= leader_start
            && !has(Defect::FullFollowersKeepTheirLogs)
    }

    /// Removes all records of a follower, if none of them can be both committed and undeleted. `committed` is the high watermark
    /// that the leader has reported after its start. Returns true if the log begins anew.
    pub fn drop_deleted(
        &mut self,
        leader_start: Offset,
        committed: Option<Offset>,
        out: &mut Effects,
    ) -> bool {
        // The leader never counts on records that are only in this replica's memory.
        let is_obsolete = self.writes.kept().0 <= leader_start || committed == Some(leader_start);
        if !is_obsolete || !self.may_drop_deleted(leader_start) {
            return false;
        }
        self.release_all(ErrorCode::NotLeaderOrFollower, out);
        self.discard_all(leader_start, out);
        true
    }

    /// True unless this replica leads, and a follower in the ISR still lacks records. Its successor could not commit them.
    pub fn may_hand_over_leadership(&self) -> bool {
        let end = self.log.log_end_offset();
        (self.role.leader()).is_none_or(|it| it.have_all_fetched(end))
    }

    /// True for a leader that cannot write the end of its log, but knows that no earlier leader has committed more than it has. All
    /// replicas in the ISR have every committed record.
    pub(super) fn is_committed_as_far_as_possible(&self) -> bool {
        self.writes.is_out_of_space()
            && (self.role.leader()).is_some_and(|it| it.are_all_compared())
            && self.role.committed(self.safe_end().0).is_some()
    }
}
