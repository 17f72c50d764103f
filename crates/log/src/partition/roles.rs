//! A replica leads its partition or follows another one, and its role changes with the leader epoch.
//!
//! A leader commits records: they are below the high watermark once all in-sync replicas have them. A follower takes
//! the high watermark over from its leader.

use super::{Effect, Effects, EpochCheck, Partition};
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, MonoMs, NodeId, Now, Offset};
use crate::log::LogConfig;
use crate::protocol::ErrorCode;
use crate::protocol::records::BatchHeader;
use crate::replication::{self, FollowerFetch, Leader, Limits, Proposal, Replicas};

/// The role of this replica.
#[derive(Clone, Debug)]
pub(super) enum Role {
    Leader(Leader),
    Follower {
        /// The leader's high watermark, as far as it is known.
        high_watermark: Offset,
        /// The start of the leader's log, as far as it is known.
        log_start: Offset,
        /// The leader of this epoch has accepted this log.
        is_accepted: bool,
    },
}

impl Role {
    /// The offset below which records are committed, if this replica's own are safe up to `own_end`. `None` if the high
    /// watermark must not move.
    pub(super) fn committed(&self, own_end: Offset) -> Option<Offset> {
        match self {
            Role::Leader(leader) => leader.committed(own_end),
            Role::Follower { high_watermark, .. } => Some(own_end.min(*high_watermark)),
        }
    }

    /// The log ends earlier. New records after that end replace committed ones.
    pub(super) fn truncated(&mut self, log_end: Offset) {
        if let Role::Follower { high_watermark, .. } = self {
            *high_watermark = log_end.min(*high_watermark);
        }
    }

    /// True for a follower whose log has all that its leader has committed.
    fn has_caught_up(&self, log_end: Offset) -> bool {
        matches!(self, Role::Follower { is_accepted: true, high_watermark, .. } if *high_watermark <= log_end)
    }

    pub(super) fn leader(&self) -> Option<&Leader> {
        match self {
            Role::Leader(leader) => Some(leader),
            Role::Follower { .. } => None,
        }
    }

    pub(super) fn set_limits(&mut self, limits: Limits) {
        if let Some(leader) = self.leader_mut() {
            leader.set_limits(limits);
        }
    }

    /// Handles the passing of time. Returns true if more may be committed now.
    pub(super) fn tick(&mut self, now: MonoMs, log_end: Offset) -> bool {
        let leader = self.leader_mut();
        leader.is_some_and(|leader| leader.tick(now, log_end))
    }

    fn leader_mut(&mut self) -> Option<&mut Leader> {
        match self {
            Role::Leader(leader) => Some(leader),
            Role::Follower { .. } => None,
        }
    }
}

pub(super) fn limits(config: &LogConfig) -> Limits {
    Limits {
        min_insync_replicas: config.min_insync_replicas,
        lag_ms_max: config.replica_lag_ms_max,
    }
}

impl Partition {
    /// Makes this replica the leader in `epoch`, which begins at the log's end. Ignores an older epoch.
    pub fn lead(&mut self, now: Now, epoch: LeaderEpoch, out: &mut Effects) {
        if epoch <= self.leader_epoch {
            return;
        }
        if let Some(truncating) = &mut self.truncating {
            truncating.leads_next = truncating.leads_next.max(Some(epoch));
            return; // The log's end is not known yet.
        }
        self.leader_epoch = epoch;
        self.leader_epoch_start = self.log.log_end_offset();
        self.knows_end =
            self.log.has_local_records() || self.role.has_caught_up(self.leader_epoch_start);
        self.log.inherit_producers();
        // The driver may have rejected older batches than those that are noted.
        self.postponed = Default::default();
        if self.begin_own_epoch(epoch) {
            out.push(Effect::WriteEpochs);
        }
        let limits = limits(self.log.config());
        let leader = Leader::new(now.mono, self.leader_epoch_start, &self.replicas, limits);
        self.role = Role::Leader(leader);
        self.progress(out);
    }

    /// Makes this replica a follower in `epoch`. All waiting requests get NOT_LEADER_OR_FOLLOWER first. Ignores an
    /// older epoch.
    pub fn follow(&mut self, epoch: LeaderEpoch, out: &mut Effects) {
        if epoch < self.leader_epoch || (epoch == self.leader_epoch && !self.leads()) {
            return;
        }
        self.postponed = Default::default(); // The next leader gets those batches.
        if let Some(truncating) = &mut self.truncating {
            truncating.leads_next.take_if(|next| *next <= epoch);
        }
        self.leader_epoch = epoch;
        self.leader_epoch_start = self.log.log_end_offset();
        self.role = Role::Follower {
            high_watermark: self.high_watermark,
            log_start: self.log.log_start_offset(),
            is_accepted: false,
        };
        if !has(Defect::WaitersOutliveTheRole) {
            self.release_all(ErrorCode::NotLeaderOrFollower, out);
        }
        // No other replica knows an epoch without records.
        if self.log.forget_empty_epochs() {
            out.push(Effect::WriteEpochs);
        }
        // It fetches only when all of its records are safe, and no producer or consumer may wait for their sync.
        self.make_readable();
        self.pump(out);
    }

    /// The log's end when this replica became the leader, if it is one.
    pub fn led_from(&self) -> Option<Offset> {
        self.leads().then_some(self.leader_epoch_start)
    }

    /// True if this replica leads the partition.
    pub fn leads(&self) -> bool {
        self.role.leader().is_some()
    }

    /// The followers, if this replica leads the partition.
    pub fn as_leader(&self) -> Option<&Leader> {
        self.role.leader()
    }

    /// The metadata has this leader epoch. Call it before [`set_replicas`](Self::set_replicas): after an election, the
    /// followers may have truncated what they had fetched from here, so it must not be committed with a smaller ISR.
    pub fn hear_of_epoch(&mut self, epoch: LeaderEpoch) {
        if let Some(leader) = self.role.leader_mut()
            && epoch > self.leader_epoch
        {
            leader.forget_progress();
        }
    }

    /// Takes the partition's other replicas from the metadata. Call it before [`lead`](Self::lead) if both have changed.
    pub fn set_replicas(&mut self, now: Now, replicas: Replicas, out: &mut Effects) {
        // Without other replicas, all of this replica's records are committed. After a start, it may have fewer or more
        // records than the others have, so only the earlier high watermark counts.
        let was_alone = self.replicas.others.is_empty();
        let has_others = !replicas.others.is_empty();
        let is_isr = replicas.is_in_sync && replicas.others.iter().all(|other| !other.in_sync);
        let earlier = self.earlier_high_watermark.take();
        if was_alone && has_others && (earlier.is_some() || !is_isr) {
            let (start, end) = (self.log.local_start(), self.log.log_end_offset());
            self.high_watermark = earlier.unwrap_or(start).clamp(start, end);
            self.high_watermark_place = self.log.place_of(self.high_watermark);
        }
        self.replicas = replicas;
        if let Some(leader) = self.role.leader_mut() {
            leader.update(now.mono, &self.replicas);
        }
        self.progress(out);
    }

    /// A follower fetches from the end of its log. If its history has diverged, the answer says where, and the fetch does
    /// not count.
    pub fn fetched(
        &mut self,
        now: Now,
        fetch: &FollowerFetch,
        last_epoch: Option<LeaderEpoch>,
        out: &mut Effects,
    ) -> Result<EpochCheck, ErrorCode> {
        if let Some(code) = self.refusal() {
            return Err(code);
        }
        if let Some(last_epoch) = last_epoch {
            let answer = self.check_last_fetched_epoch(last_epoch, fetch.log_end)?;
            if answer != EpochCheck::Agrees {
                return Ok(answer);
            }
        }
        // The follower has to find another place first.
        let log_end = self.log.log_end_offset();
        if !(self.log.log_start_offset()..=log_end).contains(&fetch.log_end) {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let leader = self.role.leader_mut();
        if !leader.is_some_and(|leader| leader.fetched(now.mono, fetch, log_end)) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        self.progress(out);
        Ok(EpochCheck::Agrees)
    }

    /// The followers from which consumers can read at an offset, each with the end of its log.
    pub fn readers(&self, from: Offset) -> impl Iterator<Item = (NodeId, Offset)> {
        let leader = self.role.leader().into_iter();
        leader.flat_map(move |leader| leader.readers(from))
    }

    /// The offset below which no replica that could be elected has records. Only the leader knows it.
    pub fn low_watermark(&self) -> Result<Offset, ErrorCode> {
        let start = self.log.log_start_offset();
        let low_watermark = self.role.leader().map(|it| it.low_watermark(start));
        let refusal = self.refusal().unwrap_or(ErrorCode::NotLeaderOrFollower);
        low_watermark.ok_or(refusal)
    }

    /// The ISR to propose to the controller, if it should be another one. See [`Leader::propose`].
    pub fn propose_isr(&mut self, now: Now) -> Option<Proposal> {
        let (high_watermark, log_end) = (self.high_watermark, self.log.log_end_offset());
        let leader = self.role.leader_mut()?;
        leader.propose(now.mono, high_watermark, log_end)
    }

    /// True if the proposal of this leader and partition epoch still waits for the controller.
    pub fn is_proposing(&self, epoch: LeaderEpoch, partition_epoch: i32) -> bool {
        let leader = self.role.leader();
        epoch == self.leader_epoch
            && leader.is_some_and(|leader| leader.is_proposing(partition_epoch))
    }

    /// The controller has refused an ISR that was proposed in `epoch`. See [`Leader::refused`].
    pub fn isr_refused(&mut self, epoch: LeaderEpoch, partition_epoch: i32, out: &mut Effects) {
        if let Some(leader) = self.role.leader_mut()
            && epoch == self.leader_epoch
        {
            leader.refused(partition_epoch);
            self.progress(out); // The high watermark no longer waits for the proposed replicas.
        }
    }

    /// Takes over the high watermark and the log start offset of the leader that this replica follows.
    pub fn take_over(
        &mut self,
        leader_high_watermark: Offset,
        log_start: Offset,
        out: &mut Effects,
    ) {
        if let Role::Follower { is_accepted, .. } = &mut self.role {
            *is_accepted = true;
        }
        self.hear_of(leader_high_watermark, log_start, out);
    }

    /// Takes over the log start offset of a leader that has not compared the logs.
    #[doc(hidden)]
    pub fn take_over_start(&mut self, log_start: Offset, out: &mut Effects) {
        // The leader's high watermark is not below its start. A higher one could expose records that have diverged.
        self.hear_of(log_start, log_start, out);
    }

    fn hear_of(&mut self, committed: Offset, start: Offset, out: &mut Effects) {
        if let Role::Follower {
            high_watermark,
            log_start,
            ..
        } = &mut self.role
        {
            *high_watermark = committed.max(*high_watermark);
            *log_start = start;
            self.progress(out);
        }
    }

    /// True until the leader has accepted this log for the first time, if the log ends with records of an earlier leader.
    fn awaits_comparison(&self) -> bool {
        matches!(self.role, Role::Follower { is_accepted, .. } if !is_accepted)
            && self.last_epoch() < Some(self.leader_epoch)
    }

    /// True if the leader accepts this log only because it cannot compare it: the log ends just where the leader's begins,
    /// with records of an earlier leader. See [`shares_nothing`](Self::shares_nothing).
    #[doc(hidden)]
    pub fn is_accepted_unseen(&self, leader_start: Offset) -> bool {
        self.awaits_comparison() && self.shares_nothing(self.log.log_end_offset(), leader_start)
    }

    /// The offset from which the leader of a compacted log may accept records that it never had. `next` is the batch with which
    /// it continues this log, and `committed` its high watermark.
    ///
    /// A leader that has copied compacted records knows each epoch only from its first batch that is left. So it takes the
    /// epoch before for longer than it was. Only a follower that lacks committed records can end in such a gap. It is not
    /// elected, so it may give up what is above its own high watermark.
    #[doc(hidden)]
    pub fn unconfirmed_from(
        &self,
        next: Option<&BatchHeader>,
        committed: Offset,
    ) -> Option<Offset> {
        let end = self.log.log_end_offset();
        // A link's leader fills the offsets that its source has deleted without a new epoch, and copies gaps before they are committed.
        let is_copy = self.ends_in_copy();
        // Otherwise a gap shows committed records, too. The leader's high watermark may be old after its start.
        let is_behind = end < committed || !is_copy && next.is_some_and(|it| end < it.base_offset);
        let is_doubtful = self.awaits_comparison()
            && (is_copy || next.map(|it| it.leader_epoch) != self.last_epoch());
        if is_doubtful && is_behind && self.high_watermark < end {
            return Some(self.high_watermark);
        }
        // A copy can differ from its leader's within one epoch, after a cut or an unclean election that this replica has missed. If
        // it ends inside the leader's batch, it can never continue, and nothing shows where the two logs began to differ.
        let start = self.log.log_start_offset();
        let ends_in_batch = start < end && next.is_some_and(|it| it.base_offset < end);
        (is_copy && is_behind && ends_in_batch).then_some(start)
    }

    /// Deletes what the leader has deleted, as far as it is committed here. A follower does that before it fetches again,
    /// because it may lead soon afterwards.
    pub(super) fn begin_like_leader(&mut self, out: &mut Effects) {
        if let Role::Follower { log_start, .. } = self.role
            && self.log.advance_start(log_start.min(self.high_watermark))
        {
            out.push(Effect::WriteEpochs);
        }
    }

    /// The epoch of this replica's last record, which it sends with a fetch from the end of its log.
    pub fn last_epoch(&self) -> Option<LeaderEpoch> {
        replication::last_epoch(self.log.epochs(), self.log.log_end_offset())
    }
}
