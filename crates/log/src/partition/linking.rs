//! The leader of a partition that a cluster link copies from another cluster, and its promotion to an ordinary leader.
//!
//! While it copies, the leader appends the source's batches with their offsets and epochs, and does not record its own epoch.
//! All replicas thus hold prefixes of the source's history. The promotion begins the first epoch of this cluster.

use super::{AbortedByPromotion, AppendError, Effect, Effects, LinkedStatus, Partition};
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, Now, Offset, ProducerId, TimestampMs};
use crate::limits::OFFSET_GAP_MAX;
use crate::linking::batches::{Expected, flipped};
use crate::linking::position::{Position, SourceLog, cut_at, locate, own_start};
use crate::linking::{Cut, Fault, Linkage, Progress, Stage};
use crate::log::AppendPlan;
use crate::protocol::ErrorCode;
use crate::protocol::records::{BatchBuilder, BatchHeader, BatchView, EndTxnMarker};

/// The state of a replica whose topic is or was linked.
#[derive(Clone, Debug)]
pub(super) struct Linked {
    linkage: Linkage,
    progress: Progress,
    /// The log start offset rises to this one, as far as the records below it are stable.
    wanted_start: Offset,
    /// The source's log start offset when this replica led an empty log. The offsets below it do not count as lost.
    first_source_start: Offset,
    /// True if the source's log has begun at offset 0 while this replica led.
    has_seen_offset_zero: bool,
    /// The end of the promotion's batches, once this leader has appended all of them.
    promotion_end: Option<Offset>,
    aborted: Vec<AbortedByPromotion>,
    /// True if an operator has truncated the copy since this replica started.
    was_cut: bool,
    absence: Option<Absence>,
}

/// An interruption of a compacted copy that was longer than `delete.retention.ms`.
#[derive(Clone, Copy, Debug)]
struct Absence {
    since: TimestampMs,
    /// The source's high watermark afterwards. A deletion may be missing anywhere below it, not only in the first response.
    source_end: Offset,
}

/// What a linked leader has to do about the offsets between its log's end and the source's next batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum GapStep {
    /// Nothing: the next batch can be copied.
    Closed,
    /// Wait until the followers have the whole log.
    Wait,
    /// Append this batch, and ask again.
    Append(Vec<u8>),
}

impl Partition {
    /// Takes the link settings of the topic. Call it before [`lead`](Self::lead) if both have changed.
    #[doc(hidden)]
    pub fn set_linkage(&mut self, linkage: Option<Linkage>) {
        let copies = |it: Linkage| it.stage == Stage::Copying;
        match (&mut self.link, linkage) {
            // What it knows is not about the next source of a promoted topic.
            (Some(link), Some(new)) if copies(link.linkage) || !copies(new) => link.linkage = new,
            (_, new) => self.link = new.map(|linkage| Box::new(Linked::new(linkage))),
        }
    }

    /// True if only a link writes to the log.
    #[doc(hidden)]
    #[inline]
    pub fn is_copy(&self) -> bool {
        self.stage() == Some(Stage::Copying)
    }

    /// True if the log ends with a copied batch.
    pub(super) fn ends_in_copy(&self) -> bool {
        let link = self.link.as_ref();
        link.is_some_and(|it| self.last_epoch() < Some(it.linkage.first_epoch))
    }

    #[inline]
    fn stage(&self) -> Option<Stage> {
        self.link.as_ref().map(|it| it.linkage.stage)
    }

    /// Records the start of a new leader's epoch. A copy records none, because its next batches have lower epochs.
    pub(super) fn begin_own_epoch(&mut self, epoch: LeaderEpoch) -> bool {
        if let Some(link) = &mut self.link {
            link.promotion_end = None;
        }
        match self.is_copy() && !has(Defect::LinkedLeaderNotesItsEpoch) {
            true => self.log.forget_empty_epochs(),
            false => !has(Defect::EpochStartIsForgotten) && self.log.begin_epoch(epoch),
        }
    }

    /// Refuses a producer's batch or a marker while only the link may write. Call it before an append to a linked topic.
    pub fn admit_own(&self) -> Result<(), AppendError> {
        if self.refusal().is_some() || self.is_writable() {
            return Ok(());
        }
        match self.is_copy() {
            true => Err(AppendError::ReadOnly),
            false => Err(AppendError::Promoting),
        }
    }

    fn is_writable(&self) -> bool {
        let Some(link) = &self.link else {
            return true;
        };
        match link.linkage.stage {
            Stage::Copying => false,
            Stage::Promoting { .. } => {
                let is_committed = |end| end <= self.high_watermark;
                // A promotion may have no batch. A follower with a longer copy must not be elected afterwards.
                let are_compared = self.role.leader().is_some_and(|it| it.are_all_compared());
                (link.promotion_end.is_some_and(is_committed) && are_compared)
                    || has(Defect::WritesPassPromotion)
            }
            Stage::Promoted => true,
        }
    }

    /// True if this replica leads a copy, and has room for more records.
    #[doc(hidden)]
    pub fn may_copy_from_source(&self) -> bool {
        self.is_copy() && self.refusal().is_none() && !self.writes.is_out_of_space()
    }

    /// True if the whole log is committed, and every follower that could be elected has shown in this epoch that it has exactly this log.
    #[doc(hidden)]
    pub fn is_level(&self) -> bool {
        let (leader, end) = (self.role.leader(), self.log.log_end_offset());
        self.high_watermark == end && leader.is_some_and(|it| it.have_all_fetched(end))
    }

    /// Compares the copy with the source's log. `None` if the partition is no copy.
    #[doc(hidden)]
    pub fn locate_in_source(
        &mut self,
        now: Now,
        source: &SourceLog,
    ) -> Option<Result<Position, Fault>> {
        let link = self.link.as_mut()?;
        let located = locate(&self.log, link.linkage.first_epoch, source);
        // A source that has diverged says nothing about the lag of this copy.
        if located.is_ok() {
            (link.progress).hear(now.mono, source.start, source.end, self.high_watermark);
        }
        Some(located)
    }

    /// The batches of a source's response that may be copied. The source has committed the records below `committed`, and has
    /// removed no deletion that was written after `kept_since`.
    #[doc(hidden)]
    pub fn check_from_source<'a>(
        &mut self,
        now: Now,
        records: &'a [u8],
        (committed, kept_since): (Offset, TimestampMs),
    ) -> Result<&'a [u8], Fault> {
        let Some(link) = &mut self.link else {
            return Ok(&[]);
        };
        let expected = Expected {
            end: self.log.log_end_offset(),
            last_epoch: self.log.epochs().latest(),
            first_own_epoch: link.linkage.first_epoch,
        };
        let checked = expected.check(records)?;
        if !self.log.config().cleanup_compact || expected.end >= committed {
            return Ok(checked);
        }
        // An idle partition has no recent batch, but it was complete when the source last answered.
        let complete = link.progress.complete_as_of(expected.end);
        let complete = complete.map(|at| TimestampMs(now.wall.0 - now.mono.ms_since(at)));
        let latest = self.log.last_copied().map(|copied| Absence {
            since: complete.map_or(copied, |it| it.max(copied)),
            source_end: committed,
        });
        let earlier = link.absence.filter(|it| expected.end < it.source_end);
        // A second absence comes first, because the source has grown meanwhile.
        let is_long = |it: &Absence| it.since <= kept_since;
        link.absence = latest.filter(is_long).or(earlier.filter(is_long));
        match link.absence.is_some() && self.log.skips_records(checked) {
            true => Err(Fault::MissedDeletions(cut_at(&self.log, Offset::ZERO))),
            false => Ok(checked),
        }
    }

    /// The next step toward the source's log start offset, or toward the batch that contains it. The source has deleted the records
    /// below `next`, so their transactions are aborted: no marker of the source may ever end them.
    #[doc(hidden)]
    pub fn step_over_deleted(&self, now: Now, next: Offset) -> Result<GapStep, Fault> {
        let end = self.log.log_end_offset();
        if next <= end {
            return Ok(GapStep::Closed);
        }
        let epoch = self.log.epochs().latest().unwrap_or(LeaderEpoch(0));
        let open = self.log.producers().open_transactions().next();
        let batch = match open {
            Some((_, producer)) => self.abort_marker(now, producer, epoch),
            None => self.empty_batch(next, epoch),
        };
        self.step_with(batch, next)
    }

    /// The next step toward a batch that follows a gap, if no segment can span that gap.
    #[doc(hidden)]
    pub fn step_to_batch(&self, header: &BatchHeader) -> Result<GapStep, Fault> {
        if self.log.reaches(header) {
            return Ok(GapStep::Closed);
        }
        // The copy's last epoch may end inside the gap at the source. With that epoch, the bridge would look like a divergence.
        let bridge = self.log.bridge_in(header.leader_epoch, header);
        self.step_with(bridge, header.base_offset)
    }

    /// A follower may have source batches that this leader lacks. Their epoch may be the same as this batch's, so no comparison would
    /// reveal the difference. The leader therefore waits until each follower has been truncated to its log.
    fn step_with(&self, batch: Option<Vec<u8>>, next: Offset) -> Result<GapStep, Fault> {
        let gap = next.get().saturating_sub(self.log.log_end_offset().get());
        let batch = batch.filter(|_| gap <= OFFSET_GAP_MAX);
        let batch = batch.ok_or(Fault::GapTooLarge(next))?;
        Ok(match self.is_level() || has(Defect::LinkFillsGapsAtOnce) {
            true => GapStep::Append(batch),
            false => GapStep::Wait,
        })
    }

    /// Notes that the source has deleted the offsets from the log's end to `next`. Returns the number of those that are lost.
    #[doc(hidden)]
    pub fn note_deleted_at_source(&mut self, next: Offset, source_start: Offset) -> i64 {
        let (end, Some(link)) = (self.log.log_end_offset(), &mut self.link) else {
            return 0;
        };
        // Otherwise, the source has deleted its first records while it was linked.
        let is_first = end == Offset::ZERO && !link.has_seen_offset_zero;
        if is_first {
            (link.first_source_start, link.wanted_start) = (source_start, source_start);
        }
        let lost = (next.get() - end.max(link.first_source_start).get()).max(0);
        link.progress.lost_offsets += lost;
        lost
    }

    /// Appends a batch at the offsets of `header`: one of the source, or one that a step of the link has built. The driver copies
    /// that header and the batch's payload to the planned position, and then calls [`pump`](Self::pump).
    #[doc(hidden)]
    pub fn copy(
        &mut self,
        now: Now,
        header: &BatchHeader,
        batch: &BatchView<'_>,
        out: &mut Effects,
    ) -> Result<AppendPlan, AppendError> {
        if let Some(code) = self.refusal() {
            return Err(AppendError::Unavailable(code));
        }
        let is_its_turn = self.link.as_ref().is_some_and(|link| {
            let is_own = header.leader_epoch >= link.linkage.first_epoch;
            match link.linkage.stage {
                Stage::Copying => !is_own,
                Stage::Promoting { .. } | Stage::Promoted => is_own && link.promotion_end.is_none(),
            }
        });
        if !is_its_turn {
            return Err(AppendError::Unavailable(ErrorCode::FencedLeaderEpoch));
        }
        let plan = self.store_replicated(now, header, batch.bytes(), out)?;
        self.wake_followers(out);
        self.make_readable();
        Ok(plan)
    }

    /// Takes the offsets of a source's response. With `follows_start`, the records that the source has deleted are deleted here too.
    #[doc(hidden)]
    pub fn hear_of_source(
        &mut self,
        now: Now,
        (start, end): (Offset, Offset),
        follows_start: bool,
        out: &mut Effects,
    ) {
        let Some(link) = &mut self.link else {
            return;
        };
        link.has_seen_offset_zero |= start == Offset::ZERO;
        link.progress
            .hear(now.mono, start, end, self.high_watermark);
        if follows_start {
            link.wanted_start = start;
        }
        self.follow_source_start(out);
    }

    /// The start does not pass an open transaction. A replica that began after its records could not abort it in a promotion.
    pub(super) fn follow_source_start(&mut self, out: &mut Effects) {
        let link = self.link.as_ref();
        let Some(link) = link.filter(|_| self.is_copy() && self.leads()) else {
            return;
        };
        let start = link.wanted_start.min(self.last_stable_offset());
        if self.log.advance_start(start) {
            out.push(Effect::WriteEpochs);
        }
    }

    /// What this replica knows about its source.
    #[doc(hidden)]
    pub fn link_progress(&mut self) -> Option<&mut Progress> {
        self.link.as_mut().map(|it| &mut it.progress)
    }

    /// The next batch of the promotion, for [`copy`](Self::copy). `None` once the log has all of them.
    ///
    /// Each batch follows from the log, so a later leader continues the promotion, and repeats nothing. That includes the leaders of a
    /// promoted topic: if retention has deleted the records of an open transaction, not every replica knows it.
    #[doc(hidden)]
    pub fn next_promotion_batch(&mut self, now: Now) -> Option<Vec<u8>> {
        let link = self.link.as_ref().filter(|it| it.promotion_end.is_none())?;
        let gap = match link.linkage.stage {
            Stage::Promoting { gap } if self.leads() => gap,
            Stage::Promoted if self.leads() => 0,
            _ => return None,
        };
        let (end, epoch) = (self.log.log_end_offset(), self.leader_epoch);
        let copy_end = own_start(&self.log, link.linkage.first_epoch).unwrap_or(end);
        let producers = self.log.producers();
        let is_copied = |(first, producer): &(Offset, ProducerId)| {
            let last = producers.get(*producer).and_then(|it| it.last_batch());
            last.map_or(*first, |it| it.last_offset) < copy_end
        };
        let open = producers.open_transactions().find(is_copied);
        let open = open.filter(|_| !has(Defect::PromotionLeavesOpen));
        let batch = match open {
            Some((_, producer)) => self.abort_marker(now, producer, epoch),
            None => self.empty_batch(copy_end.plus(gap), epoch),
        };
        let link = self.link.as_mut()?;
        let aborted = open.map(|(first_offset, producer)| AbortedByPromotion {
            producer: flipped(producer),
            first_offset,
        });
        // The same marker is built again if the disk was full.
        let is_new = link.aborted.last() != aborted.as_ref();
        link.aborted.extend(aborted.filter(|_| is_new));
        link.promotion_end = batch.is_none().then_some(end);
        batch
    }

    /// The marker that aborts a producer's open transaction, at the log's end.
    fn abort_marker(&self, now: Now, producer: ProducerId, epoch: LeaderEpoch) -> Option<Vec<u8>> {
        let entry = self.log.producers().get(producer)?;
        let marker = EndTxnMarker {
            committed: false,
            coordinator_epoch: entry.coordinator_epoch.max(0),
        };
        let bytes = marker.batch(now.wall, producer, entry.epoch).ok()?;
        let batch = BatchView::first(&bytes).ok()?;
        let header = BatchHeader {
            base_offset: self.log.log_end_offset(),
            leader_epoch: epoch,
            ..*batch.header()
        };
        Some([&header.encode()[..], batch.payload()].concat())
    }

    /// A batch without records from the log's end toward `next`, as far as a segment reaches. `None` if the log ends there already.
    fn empty_batch(&self, next: Offset, epoch: LeaderEpoch) -> Option<Vec<u8>> {
        let end = self.log.log_end_offset();
        let span = (end < next).then(|| next.get() - end.get() - 1)?;
        let batch = BatchBuilder::new().base_offset(end).leader_epoch(epoch);
        let span = i32::try_from(span).unwrap_or(i32::MAX);
        batch.spanning_to(span).build().ok()
    }

    /// Removes the records that an operator has given up, if this copy still has them. Call it before [`lead`](Self::lead), or
    /// after [`follow`](Self::follow): the truncation happens between two leader epochs.
    #[doc(hidden)]
    pub fn apply_cut(&mut self, cut: Cut, epoch: LeaderEpoch, out: &mut Effects) {
        let has_them =
            cut.offset < self.log.log_end_offset() && cut_at(&self.log, cut.offset) == cut;
        if !has_them || !self.is_copy() {
            return;
        }
        if self.leads() {
            self.follow(self.leader_epoch, out);
            // A recovered replica counts as the leader of the current epoch, and `lead` would ignore that one.
            self.leader_epoch = self.leader_epoch.min(LeaderEpoch(epoch.get() - 1));
        }
        if let Some(link) = &mut self.link {
            **link = Linked::new(link.linkage);
            link.was_cut = true;
        }
        match cut.offset == self.log.log_start_offset() {
            // A source that has lost records may even end before this log's start.
            true => self.begin_anew(Offset::ZERO, out),
            false => self.truncate(cut.offset, out),
        }
    }

    /// True if a cut would also remove records before its offset. A log cannot end in remote storage, so it would begin anew.
    #[doc(hidden)]
    pub fn would_cut_too_much(&self, cut: Cut) -> bool {
        self.log.is_remote(cut.offset) && cut.offset > self.log.log_start_offset()
    }

    /// True if remote storage may have records after the log's end that an operator has given up.
    #[doc(hidden)]
    pub fn was_cut(&self) -> bool {
        self.link.as_ref().is_some_and(|it| it.was_cut)
    }

    /// The state of the link, if this replica leads a partition that is or was linked.
    #[doc(hidden)]
    pub fn link_status(&self, now: Now) -> Option<LinkedStatus> {
        let link = self.link.as_ref().filter(|_| self.refusal().is_none())?;
        let (progress, committed) = (&link.progress, self.high_watermark);
        let age = |at| now.mono.ms_since(at);
        // Until the copy has caught up once, only the records tell how old its state is.
        let by_records = || {
            let newest = self.log.segments().map(|it| it.max_timestamp).max();
            let newest = newest.filter(|it| it.0 >= 0 && progress.heard_at().is_some())?;
            Some(now.wall.0.saturating_sub(newest.0)).filter(|age| *age > 0)
        };
        let lag_ms = || {
            progress
                .complete_as_of(committed)
                .map(age)
                .or_else(by_records)
        };
        let copy_end = own_start(&self.log, link.linkage.first_epoch);
        let copy_end = (!self.is_copy()).then(|| copy_end.unwrap_or(self.log.log_end_offset()));
        Some(LinkedStatus {
            leader_epoch: self.leader_epoch,
            offsets: self.offsets(),
            source_end: progress.source_end(),
            heard_ms_ago: progress.heard_at().map(age),
            lag_records: progress.lag_records(now.mono, copy_end.unwrap_or(committed)),
            lag_ms: self.is_copy().then(lag_ms).flatten(),
            lost_offsets: progress.lost_offsets,
            fault: progress.fault.clone().filter(|_| self.is_copy()),
            copy_end,
            aborted: link.aborted.clone(),
            is_writable: self.is_writable(),
            lagging_replicas: (self.role.leader())
                .map_or_else(Vec::new, |it| it.lagging_replicas()),
        })
    }
}

impl Linked {
    fn new(linkage: Linkage) -> Linked {
        Linked {
            linkage,
            progress: Progress::default(),
            wanted_start: Offset::ZERO,
            first_source_start: Offset::ZERO,
            has_seen_offset_zero: false,
            promotion_end: None,
            aborted: Vec::new(),
            was_cut: false,
            absence: None,
        }
    }
}
