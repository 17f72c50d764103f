//! The active controller's changes, from their decision to their commit.
//!
//! Each decision sees those before it, committed or not. So each answer waits until the log is committed as far as it has seen.

use std::collections::VecDeque;
use std::sync::Arc;

use super::error::ProposalError;
use super::limits::{BATCH_BYTES_MAX, BATCH_RECORDS_MAX, UNCHECKED_BATCH_BYTES_MAX};
use super::shared::{Call, Frame};
use crate::admin::raft::RaftActivity;
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, MonoMs, NodeId, Now, Offset};
use crate::control::draft::Draft;
use crate::io::clock;
use crate::kraft::{Batch, Quorum, Record, Stamp};
use crate::metadata::controller::cluster::{Decider, Elections};
use crate::metadata::controller::{ApiError, raise_min_insync};
use crate::metadata::{ClusterImage, is_quick};
use crate::quorum::log::Stored;
use crate::quota::Buckets;

/// The state of a leader after an unclean election.
const RECOVERING: i8 = 1;

pub(super) struct Office {
    pub epoch: LeaderEpoch,
    /// The state after all decisions. Its version is the offset of the next record.
    pub head: Arc<ClusterImage>,
    pub now: Now,
    /// Until then, a broker is fenced that may still have a session.
    pub doubt_ends: MonoMs,
    /// The end of the last batch that names voters.
    pub voters_end: Offset,
    /// The time of the last change.
    pub changed: MonoMs,
    /// The clients' use of `controller_mutation_rate`. As in Kafka, the next controller counts anew.
    pub buckets: Buckets,
    /// The unclean elections since the caller has last taken this number.
    pub unclean_elections: u64,
    /// The proposals that were committed since the caller last took this value.
    pub commits: RaftActivity,
    pub elections: Elections,
    unproposed: Vec<Stored>,
    /// The state at the end of each proposal, and the microsecond at which it was proposed.
    proposed: VecDeque<(Arc<ClusterImage>, u64)>,
    waiting: VecDeque<(Offset, Call, Vec<u8>)>,
}

impl Office {
    pub(super) fn new(epoch: LeaderEpoch, head: Arc<ClusterImage>, now: Now) -> Office {
        // The previous controller may have fenced these brokers on suspicion, just before it lost its office.
        let fenced = head.registrations().filter(|it| it.fenced);
        let sessions_ms = fenced.map(|it| head.settings().session_ms(is_quick(it.incarnation_id)));
        let doubt_ends = now.mono.plus_ms(sessions_ms.max().unwrap_or(0));
        Office {
            epoch,
            head,
            now,
            doubt_ends,
            voters_end: Offset::ZERO,
            changed: now.mono,
            buckets: Buckets::default(),
            unclean_elections: 0,
            commits: RaftActivity::default(),
            elections: Elections::default(),
            unproposed: Vec::new(),
            proposed: VecDeque::new(),
            waiting: VecDeque::new(),
        }
    }

    pub(super) fn end(&self) -> Offset {
        Offset(self.head.version())
    }

    pub(super) fn decider(&self) -> Decider<'_> {
        Decider {
            image: &self.head,
            may_be_unclean: self.now.mono >= self.doubt_ends,
        }
    }

    /// Holds the elections that compare logs, as far as they need no operator and no more time.
    pub(super) fn hold_elections(
        &mut self,
        has_session: impl Fn(NodeId) -> bool,
    ) -> Result<(), ProposalError> {
        let mut elections = std::mem::take(&mut self.elections);
        let records = elections.hold(self.decider(), self.now.mono, has_session);
        self.elections = elections;
        self.change(records)
    }

    /// Decides the unclean election that an operator has requested.
    pub(super) fn force_election(&mut self, topic: &str, index: i32) -> Result<Record, ApiError> {
        let mut elections = std::mem::take(&mut self.elections);
        let decided = elections.force(self.decider(), self.now.mono, topic, index);
        self.elections = elections;
        decided
    }

    /// Raises the cluster's `min.insync.replicas` to the value in the nodes' settings.
    pub(super) fn raise_min_insync(&mut self) -> Result<(), ProposalError> {
        if let Some((value, records)) = raise_min_insync(&self.head) {
            self.change(records)?;
            tracing::info!(target: "ringlog::control::voter", value, "raised the cluster's min.insync.replicas to the value in the nodes' settings");
        }
        Ok(())
    }

    /// Takes the changes of a draft that is based on `self.head`. After an error, nothing has changed.
    pub(super) fn accept(&mut self, draft: Draft) -> Result<(), ProposalError> {
        let (head, mut batches) = (draft.image().clone(), Vec::new());
        let mut version = self.head.metadata_version();
        let is_unclean = |it: &&Record| matches!(it, Record::PartitionChange(it) if it.leader_recovery_state == RECOVERING);
        let mut unclean = 0;
        for change in draft.into_changes() {
            unclean += change.iter().filter(is_unclean).count() as u64;
            for records in change.chunks(BATCH_RECORDS_MAX) {
                self.encode(records, &mut version, &mut batches)?;
            }
        }
        self.add(head, batches);
        self.unclean_elections += unclean;
        Ok(())
    }

    pub(super) fn change(&mut self, records: Vec<Record>) -> Result<(), ProposalError> {
        let mut draft = Draft::new(self.head.clone());
        let changed = draft.change(records);
        changed.map_err(|why| ProposalError::Apply(Box::new(why)))?;
        self.accept(draft)
    }

    /// Adds one batch, or several if it would be too large. `version` follows the `metadata.version` in them.
    fn encode(
        &self,
        records: &[Record],
        version: &mut i16,
        batches: &mut Vec<Stored>,
    ) -> Result<(), ProposalError> {
        let batch = Batch::Records(records.to_vec());
        let stored = Stored::encode(
            &batch,
            self.stamp(batches.last().map_or(self.end(), |it| it.end)),
            *version,
        )
        .map_err(ProposalError::Encode)?;
        if stored.bytes.len() > BATCH_BYTES_MAX {
            if records.len() == 1 {
                return Err(ProposalError::RecordTooLarge);
            }
            let (first, second) = records.split_at(records.len() / 2);
            self.encode(first, version, batches)?;
            return self.encode(second, version, batches);
        }
        // A committed batch that nobody can read would end all controllers for good.
        if stored.bytes.len() > UNCHECKED_BATCH_BYTES_MAX {
            stored.decode().map_err(ProposalError::Unreadable)?;
        }
        *version = batch.new_metadata_version().unwrap_or(*version);
        batches.push(stored);
        Ok(())
    }

    /// Writes other voters. The first ones of a log come with the record that says that it names them.
    pub(super) fn name_voters(
        &mut self,
        quorum: &Quorum,
        are_first: bool,
    ) -> Result<(), ProposalError> {
        let batch = Batch::Control(quorum.records().split_off(usize::from(!are_first)));
        let stored = Stored::encode(&batch, self.stamp(self.end()), 0);
        let stored = stored.map_err(ProposalError::Voters)?;
        let head = ClusterImage::clone(&self.head).at_version(stored.end.get());
        self.voters_end = stored.end;
        self.add(
            Arc::new(head.led_in(self.epoch, quorum.directory())),
            vec![stored],
        );
        Ok(())
    }

    fn stamp(&self, base: Offset) -> Stamp {
        Stamp {
            base,
            epoch: self.epoch,
            time: self.now.wall,
        }
    }

    fn add(&mut self, head: Arc<ClusterImage>, batches: Vec<Stored>) {
        if !batches.is_empty() {
            (self.head, self.changed) = (head, self.now.mono);
            self.unproposed.extend(batches);
        }
    }

    /// Holds back an answer until all decisions so far are committed.
    pub(super) fn answer(&mut self, call: Call, frame: Frame) {
        match frame {
            Ok(frame) if has(Defect::AnswersBeforeCommit) => call.answer(Ok(frame)),
            Ok(frame) => self.waiting.push_back((self.end(), call, frame)),
            Err(why) => call.answer(Err(why)),
        }
    }

    /// The batches since the last call.
    pub(super) fn take_proposal(&mut self) -> Vec<Stored> {
        if !self.unproposed.is_empty() {
            self.proposed
                .push_back((self.head.clone(), clock::mono_us()));
        }
        std::mem::take(&mut self.unproposed)
    }

    /// The newest state that ends at an offset with this property.
    pub(super) fn take_committed(
        &mut self,
        is_committed: impl Fn(Offset) -> bool,
    ) -> Option<Arc<ClusterImage>> {
        let mut newest = None;
        while let Some((image, proposed_us)) = self
            .proposed
            .pop_front_if(|it| is_committed(Offset(it.0.version())))
        {
            self.commits.commits += 1;
            self.commits.commit_us += clock::mono_us().saturating_sub(proposed_us);
            newest = Some(image);
        }
        newest
    }

    pub(super) fn release(&mut self, is_committed: impl Fn(Offset) -> bool) {
        while let Some((_, call, frame)) = self.waiting.pop_front_if(|it| is_committed(it.0)) {
            call.answer(Ok(frame));
        }
    }

    /// The calls without an answer. The next leader may still commit their changes.
    pub(super) fn resign(self) -> impl Iterator<Item = Call> {
        self.waiting.into_iter().map(|it| it.1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{TimestampMs, TopicId};
    use crate::kraft::new_cluster;
    use crate::metadata::testing;
    use crate::protocol::messages::metadata_records::RegisterControllerRecord;

    #[test]
    fn a_record_that_nobody_could_read_is_not_proposed() {
        let image = testing::member_image(&[TopicId::ZERO]).emptied();
        let now = Now {
            mono: MonoMs(0),
            wall: TimestampMs(0),
        };
        let mut office = Office::new(
            LeaderEpoch(1),
            image.apply(&new_cluster()).unwrap().into(),
            now,
        );
        for (features, is_taken) in [(1_100_000, false), (50_000, true)] {
            let record = RegisterControllerRecord {
                features: vec![Default::default(); features],
                ..Default::default()
            };
            assert_eq!(
                office
                    .change(vec![Record::RegisterController(record)])
                    .is_ok(),
                is_taken
            );
            assert_eq!(office.take_proposal().len(), usize::from(is_taken));
        }
    }
}
