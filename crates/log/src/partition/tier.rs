//! The part of a replica in tiered storage: which of its segments may go, and where a new follower begins.

use super::{Effect, Effects, Partition};
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, Now, Offset};
use crate::log::transactions::AbortedTxn;
use crate::log::{EpochEntry, Inheritance, Tier};

#[doc(hidden)]
impl Partition {
    pub fn set_tier(&mut self, tier: Option<Tier>, out: &mut Effects) {
        self.knows_end |= self.log.has_local_records();
        if self.log.set_tier(tier) {
            out.push(Effect::WriteEpochs);
        }
    }

    /// True for a leader that may have lost its files, while remote storage has later records. It serves no request until
    /// [`confirm_end`](Self::confirm_end): a write would reuse their offsets, and a reader would give up its position.
    #[inline]
    pub fn doubts_end(&self) -> bool {
        !self.knows_end
            && self.log.tier().is_some()
            && self.leads()
            && !has(Defect::EmptyLeadersTrustTheirEnd)
    }

    /// Remote storage has no record that continues this log.
    pub fn confirm_end(&mut self) {
        self.knows_end = true;
    }

    /// The end of the segments whose files are complete and synced. Only those are copied, and deleted for their copies.
    pub fn sealed_end(&self) -> Offset {
        let unsealed = self.to_seal.front().map(|it| &it.segment);
        unsealed.unwrap_or(&self.log.active().segment).base_offset
    }

    /// Remote storage has the records below this offset, so retention may delete their local segments.
    pub fn set_copied_end(&mut self, end: Offset) {
        self.log.set_copied_end(end.min(self.sealed_end()));
    }

    /// Takes the epochs of remote records that this replica's file lacked.
    pub fn prepend_epochs(&mut self, earlier: &[EpochEntry], out: &mut Effects) {
        if !earlier.is_empty() && self.truncating.is_none() {
            self.log.prepend_epochs(earlier);
            out.push(Effect::WriteEpochs);
        }
    }

    /// Removes all records of a follower. It continues at `end`, after a remote segment.
    pub fn begin_after_remote(&mut self, end: Offset, inheritance: Inheritance, out: &mut Effects) {
        self.remove(end, true, Some(Box::new(inheritance)), out);
    }

    /// Lets a leader without local records continue at `end`, after a remote segment. It leads again in the same epoch once its
    /// files are changed.
    pub fn resume_after_remote(
        &mut self,
        now: Now,
        end: Offset,
        inheritance: Inheritance,
        out: &mut Effects,
    ) {
        let epoch = self.leader_epoch;
        self.follow(epoch, out);
        self.begin_after_remote(end, inheritance, out);
        // From here on, it is a follower that is elected during a truncation.
        self.leader_epoch = LeaderEpoch(epoch.get() - 1);
        self.lead(now, epoch, out);
    }

    /// Replaces or adds the aborted transactions with the same markers.
    pub fn correct_aborts(&mut self, corrected: Vec<AbortedTxn>) {
        let all = &mut self.transactions.aborted;
        all.splice(..0, corrected);
        // The sort is stable, so the corrected entry comes first and stays.
        all.sort_by_key(|it| it.last_offset);
        all.dedup_by_key(|it| it.last_offset);
    }

    /// The state that the truncation in progress must leave in the files.
    pub fn inheritance(&self) -> Option<&Inheritance> {
        self.truncating.as_ref()?.inheritance.as_deref()
    }

    /// True if this follower begins after the leader's start, without the epochs and producers of the records in between. As a
    /// leader it would give those records up.
    pub fn lacks_remote_past(&self, leader_start: Offset) -> bool {
        self.log.tier().is_some() && leader_start < self.log.first_base() && self.log.is_rootless()
    }
}
