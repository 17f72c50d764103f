//! Copies the log of a leader that runs Kafka, as one of its static voters.
//!
//! A fetch at an offset acknowledges all records before it, so this node counts toward Kafka's majority. That is as safe as an
//! acknowledgement to a Ringlog leader: the node stops fetching once it knows a later epoch, and does not vote for a candidate
//! that lacks those records.

use bytes::Bytes;
use raft::INVALID_ID;
use raft::eraftpb::MessageType;

use super::exchange::Carried;
use super::store::{self, index, term};
use super::{Divergence, Replica};
use crate::base::{LeaderEpoch, NodeId, Offset, TopicId};
use crate::kraft::SnapshotName;
use crate::log::{Fit, Stored};
use crate::message::{Kind, Message, Peer};

/// A fetch from a leader that runs Kafka.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ForeignFetch {
    pub leader: NodeId,
    pub epoch: LeaderEpoch,
    /// The offset to fetch, and the epoch of the record before it.
    pub position: SnapshotName,
}

/// The leader's response to a [`ForeignFetch`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ForeignAnswer {
    /// The batches after the position, and the leader's high watermark.
    Batches(Vec<Stored>, Offset),
    /// The leader lacks the position. This is its last epoch up to that position, with the end of that epoch.
    Diverges(SnapshotName),
    /// The leader has replaced the records at the position with this snapshot.
    Snapshot(SnapshotName, Bytes),
}

impl Replica {
    /// The next fetch, if this node follows Kafka. The driver may send it only after it has carried out all effects.
    #[doc(hidden)]
    pub fn foreign_fetch(&self) -> Option<ForeignFetch> {
        let (leader, epoch) = self.foreign.filter(|it| it.1 == self.epoch())?;
        let log = self.log();
        // Kafka applies a change of the voters earlier than Ringlog, so the two could count different majorities.
        let is_static = log.quorum().voters().is_empty() && self.settled.contains(&leader);
        let follows = self.node.raft.leader_id == INVALID_ID && self.divergence.is_none();
        if !(is_static && follows && self.is_voter()) {
            return None;
        }
        let known = self.foreign_prefix.filter(|it| it.0 == epoch);
        // Strimzi deletes `quorum-state` before it starts Kafka, so Kafka's voters may elect a second leader in an epoch that
        // their logs lack. The position after an epoch's first record then proves nothing about the batches before it.
        let first_end = match self.uncommitted_leader_change(log.end().plus(-1)) {
            Some(_) => self.committed(),
            None => log.end(),
        };
        let end = known.map_or(first_end, |it| it.1.max(self.committed()));
        let position = SnapshotName {
            end,
            epoch: log.epoch_before(end)?,
        };
        Some(ForeignFetch {
            leader,
            epoch,
            position,
        })
    }

    /// Takes the response to a fetch. Returns false if it is outdated, or does not fit the log.
    #[doc(hidden)]
    pub fn take_foreign(&mut self, asked: ForeignFetch, answer: ForeignAnswer) -> bool {
        if self.foreign_fetch() != Some(asked) {
            return false;
        }
        let shared = match answer {
            ForeignAnswer::Batches(batches, committed) => {
                self.append_foreign(asked, batches, committed)
            }
            ForeignAnswer::Diverges(theirs) => self.shared_end(asked, theirs),
            ForeignAnswer::Snapshot(name, bytes) => self.install_foreign(asked, name, bytes),
        };
        if let Some(end) = shared {
            self.foreign_prefix = Some((asked.epoch, end));
        }
        shared.is_some()
    }

    /// The batch at this offset, if it has only the first record of its epoch and is not known to be committed.
    fn uncommitted_leader_change(&self, base: Offset) -> Option<&Stored> {
        let log = self.log();
        let batch = log.from(base).next()?;
        let begins_epoch = log.epoch_before(base) != Some(batch.epoch);
        (begins_epoch && batch.end == base.plus(1) && base >= self.committed()).then_some(batch)
    }

    /// Returns the end of the batches. They replace any other batches at their offsets.
    fn append_foreign(
        &mut self,
        asked: ForeignFetch,
        mut batches: Vec<Stored>,
        committed: Offset,
    ) -> Option<Offset> {
        // Two leaders may have begun one epoch at the same offset. Their first records hold no metadata, so either may stay.
        let mut previous_epoch = asked.position.epoch;
        for theirs in &mut batches {
            if previous_epoch < theirs.epoch
                && let Some(own) = self.uncommitted_leader_change(theirs.base)
                && (own.end, own.epoch) == (theirs.end, theirs.epoch)
            {
                theirs.clone_from(own);
            }
            previous_epoch = theirs.epoch;
        }
        let position = asked.position;
        let append = self.foreign_message(MessageType::MsgAppend, asked, position);
        if self.detect_divergence(&append, &batches) || !self.may_append(&append, &batches) {
            return None;
        }
        let previous = index(position.end);
        let entries = store::entries(batches.iter()).filter(|it| it.index > previous);
        let entries = Vec::from_iter(entries);
        let committed = index(committed.max(Offset::ZERO));
        // A message would reset Raft's election timer. Without one, Ringlog's voters still take over once they are the majority.
        let raft_log = &mut self.node.raft.raft_log;
        raft_log.maybe_append(previous, term(position.epoch), committed, &entries)?;
        let end = batches.last().map_or(position.end, |it| it.end);
        self.settle(Carried {
            batches,
            ..Carried::default()
        });
        Some(end)
    }

    /// Returns the end of the snapshot, if the log has it afterwards.
    fn install_foreign(
        &mut self,
        asked: ForeignFetch,
        name: SnapshotName,
        data: Bytes,
    ) -> Option<Offset> {
        // Raft would commit this node's own records instead, although the epoch may have had two leaders. A later snapshot is safe.
        let own = self.uncommitted_leader_change(name.end.plus(-1));
        if own.is_some_and(|it| it.epoch == name.epoch) {
            return None;
        }
        let message = self.foreign_message(MessageType::MsgSnapshot, asked, name);
        self.step(Message { data, ..message });
        // Raft now treats the sender as its leader, and would expect heartbeats from it.
        self.node
            .raft
            .become_follower(term(asked.epoch), INVALID_ID);
        self.settle(Carried::default());
        let has_it = self.log().epoch_before(name.end) == Some(name.epoch);
        (has_it && name != asked.position).then_some(name.end)
    }

    /// The message that a Ringlog leader would send instead.
    fn foreign_message(
        &self,
        kind: MessageType,
        asked: ForeignFetch,
        position: SnapshotName,
    ) -> Message {
        let leader = Peer::voter(asked.leader, TopicId::ZERO);
        Message {
            epoch: asked.epoch,
            offset: position.end,
            offset_epoch: position.epoch,
            ..Message::plain(Kind::Raft(kind), leader, self.identity())
        }
    }

    /// The offset up to which the logs may agree. Later batches stay until the leader's batches replace them.
    fn shared_end(&mut self, asked: ForeignFetch, theirs: SnapshotName) -> Option<Offset> {
        let end = match self.log().fit(theirs) {
            Fit::Prefix => theirs.end,
            Fit::Diverges(ours) => ours.end.min(theirs.end),
            Fit::Behind(_) => Offset::ZERO,
        };
        if end < self.committed() {
            self.divergence = Some(Divergence {
                leader: asked.leader,
                epoch: asked.epoch,
                offset: self.committed().plus(-1),
            });
            return None;
        }
        (end < asked.position.end).then_some(end)
    }
}
