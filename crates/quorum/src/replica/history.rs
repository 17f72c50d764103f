//! Protects the committed log when most voters have lost a part of theirs.
//!
//! Raft assumes that a majority never forgets. Voters that are restored from old volumes break that assumption: they can elect a
//! leader that lacks committed records, and that leader uses the same offsets and epochs for other records.

use raft::eraftpb::MessageType;

use super::Replica;
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, NodeId, Offset};
use crate::limits::REPORTED_COMMIT_TICKS;
use crate::log::Stored;
use crate::message::Message;

/// Proof that a leader has another history than this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Divergence {
    pub leader: NodeId,
    pub epoch: LeaderEpoch,
    /// The logs differ at this offset, or before it.
    pub offset: Offset,
}

/// The newest committed position that another voter has reported during an election.
#[derive(Clone, Copy)]
pub(super) struct ReportedCommit {
    position: (LeaderEpoch, Offset),
    ticks_left: usize,
}

impl Replica {
    /// Once this is set, the replica takes no more messages, and the driver must stop without another write.
    pub fn divergence(&self) -> Option<Divergence> {
        self.divergence
    }

    /// Compares the log with an append or a snapshot of the current leader. Returns true if they have diverged.
    pub(super) fn detect_divergence(&mut self, message: &Message, batches: &[Stored]) -> bool {
        if message.epoch < self.epoch() || has(Defect::DivergedLogsFollow) {
            return false;
        }
        let conflict = self
            .conflict_at_position(message)
            .or_else(|| self.conflict_in_batches(batches));
        self.divergence = conflict.map(|offset| Divergence {
            leader: message.from.node,
            epoch: message.epoch,
            offset,
        });
        self.divergence.is_some()
    }

    /// Checks the position that precedes the batches of an append, or that ends a snapshot.
    fn conflict_at_position(&self, message: &Message) -> Option<Offset> {
        let (log, committed) = (self.log(), self.committed());
        let own_epoch = log.epoch_before(message.offset);
        let has_conflict = if own_epoch == Some(message.offset_epoch) {
            let checksums = message
                .previous_checksum()
                .zip(log.checksum_before(message.offset));
            checksums.is_some_and(|(theirs, own)| theirs != own)
        } else if message.offset <= committed {
            own_epoch.is_some()
        } else {
            // Epochs never fall, so the leader's log cannot have this node's last committed batch.
            Some(message.offset_epoch) < log.epoch_before(committed)
        };
        has_conflict.then(|| message.offset.plus(-1))
    }

    /// A leader may replace only batches that are not committed, and only by batches of another epoch.
    fn conflict_in_batches(&self, batches: &[Stored]) -> Option<Offset> {
        let log = self.log();
        for batch in batches {
            if batch.base < log.start() {
                if Some(batch.epoch) > log.epoch_before(log.start()) {
                    return Some(batch.base);
                }
                continue;
            }
            let own = log.from(batch.base).next()?;
            if own != batch {
                let is_conflict = own.base < self.committed() || own.epoch == batch.epoch;
                return is_conflict.then_some(batch.base);
            }
        }
        None
    }

    /// Notes the committed position in a message about an election. Returns true if the message would help to elect a
    /// candidate that lacks a reported position. With intact voters, such a candidate cannot win anyway.
    pub(super) fn favors_outdated_log(&mut self, kind: MessageType, message: &Message) -> bool {
        let position = (message.committed_epoch, message.committed);
        if self
            .reported_commit
            .is_none_or(|it| it.position <= position)
        {
            self.reported_commit = Some(ReportedCommit {
                position,
                ticks_left: REPORTED_COMMIT_TICKS,
            });
        }
        let candidate = match kind {
            MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
                (message.offset_epoch, message.offset)
            }
            _ if message.is_rejected => return false,
            _ => (self.log().last_epoch(), self.log().end()),
        };
        self.reported_commit
            .is_some_and(|it| candidate < it.position)
    }

    /// The report expires, so that the others can go on once the operator has stopped the voter with the newer log.
    pub(super) fn age_reported_commit(&mut self) {
        self.reported_commit.take_if(|it| {
            it.ticks_left = it.ticks_left.saturating_sub(1);
            it.ticks_left == 0
        });
    }

    /// Takes the news that the quorum was recovered from one node in this epoch. Unless its log has that epoch, this node belongs
    /// to the voters from before the recovery, and gives up its vote. Returns true in that case.
    #[doc(hidden)]
    pub fn hear_of_recovery(&mut self, epoch: LeaderEpoch) -> bool {
        if self.log().has_epoch(epoch) {
            return false;
        }
        if !self.is_guest {
            self.become_guest();
            self.settle(Default::default());
        }
        true
    }
}
