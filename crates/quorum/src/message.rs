//! The messages between controllers, and their form on the wire.

use bytes::Bytes;
use raft::eraftpb::MessageType;

use crate::base::{LeaderEpoch, NodeId, Offset, TopicId};
use crate::limits::EPOCH_MAX;
use crate::protocol::messages::ringlog_quorum::QuorumMessage;

/// A process of a controller, as others address it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Peer {
    pub node: NodeId,
    /// The id of its directory. An address has zero if any directory will do.
    pub directory: TopicId,
    /// 0 for the node itself. A guest has a random number, so that nobody counts it as the voter with its node id.
    pub visit: u32,
}

impl Peer {
    /// The id in Raft, which must not be 0.
    pub(crate) fn id(self) -> u64 {
        (u64::from(self.visit) << 32) | (u64::from(self.node.get().unsigned_abs()) + 1)
    }

    pub(crate) fn of_id(id: u64, directory: TopicId) -> Peer {
        Peer {
            node: NodeId((id as u32).wrapping_sub(1) as i32),
            directory,
            visit: (id >> 32) as u32,
        }
    }

    pub fn voter(node: NodeId, directory: TopicId) -> Peer {
        Peer {
            node,
            directory,
            visit: 0,
        }
    }

    /// True if this address means that process.
    pub fn means(self, process: Peer) -> bool {
        self.id() == process.id()
            && (self.directory.is_zero() || self.directory == process.directory)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// A controller that is no voter, or knows no leader, asks for the log.
    Join,
    /// A leader lets a guest vote.
    Admit,
    Raft(MessageType),
    /// It carries a [`SenderState`], and is not for the replica.
    State,
}

/// The kinds by their numbers on the wire.
const KINDS: [Kind; 13] = [
    Kind::Join,
    Kind::Admit,
    Kind::Raft(MessageType::MsgAppend),
    Kind::Raft(MessageType::MsgAppendResponse),
    Kind::Raft(MessageType::MsgHeartbeat),
    Kind::Raft(MessageType::MsgHeartbeatResponse),
    Kind::Raft(MessageType::MsgRequestPreVote),
    Kind::Raft(MessageType::MsgRequestPreVoteResponse),
    Kind::Raft(MessageType::MsgRequestVote),
    Kind::Raft(MessageType::MsgRequestVoteResponse),
    Kind::Raft(MessageType::MsgSnapshot),
    Kind::Raft(MessageType::MsgTimeoutNow),
    Kind::State,
];

/// The facts that a controller reports with each request. They travel as a message, whose kind earlier releases ignore.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct SenderState {
    /// The epoch in which the quorum was last recovered from one node, or 0.
    pub recovery_epoch: LeaderEpoch,
    /// How long a sync takes on the sender's disk.
    pub sync_ms: u64,
}

impl SenderState {
    /// The state of a sender that reports none.
    pub const UNREPORTED: SenderState = SenderState {
        recovery_epoch: LeaderEpoch(0),
        sync_ms: 0,
    };

    pub fn to_message(self, sender: NodeId) -> Message {
        let sender = Peer::voter(sender, TopicId::ZERO);
        Message {
            epoch: self.recovery_epoch,
            offset: Offset(self.sync_ms.cast_signed()),
            ..Message::plain(Kind::State, sender, sender)
        }
    }

    /// Returns `None` for a message of another kind.
    pub fn of(message: &Message) -> Option<SenderState> {
        (message.kind == Kind::State).then(|| SenderState {
            recovery_epoch: message.epoch,
            sync_ms: message.offset.get().unsigned_abs(),
        })
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Message {
    pub kind: Kind,
    pub from: Peer,
    pub to: Peer,
    pub epoch: LeaderEpoch,
    /// A position in the log: before the batches, at the end of the snapshot, or at the end of the sender's log.
    pub offset: Offset,
    pub offset_epoch: LeaderEpoch,
    pub committed: Offset,
    pub committed_epoch: LeaderEpoch,
    pub is_rejected: bool,
    /// In an append, this field has [`Message::previous_checksum`] instead.
    pub reject_hint: Offset,
    /// True for an election that the leader has asked for.
    pub is_forced: bool,
    /// Whole batches, or a snapshot.
    pub data: Bytes,
}

impl Message {
    pub(crate) fn plain(kind: Kind, from: Peer, to: Peer) -> Message {
        Message {
            kind,
            from,
            to,
            epoch: LeaderEpoch(0),
            offset: Offset::ZERO,
            offset_epoch: LeaderEpoch(0),
            committed: Offset::ZERO,
            committed_epoch: LeaderEpoch(0),
            is_rejected: false,
            reject_hint: Offset::ZERO,
            is_forced: false,
            data: Bytes::new(),
        }
    }

    /// The checksum of the leader's batch before `offset`. It is sent plus one, because earlier releases send 0.
    pub(crate) fn previous_checksum(&self) -> Option<u32> {
        let is_append = self.kind == Kind::Raft(MessageType::MsgAppend);
        u32::try_from(self.reject_hint.get() - 1)
            .ok()
            .filter(|_| is_append)
    }

    pub(crate) fn set_previous_checksum(&mut self, checksum: Option<u32>) {
        self.reject_hint = Offset(checksum.map_or(0, |it| i64::from(it) + 1));
    }

    /// True if the message answers one of the receiver.
    #[doc(hidden)]
    pub fn is_response(&self) -> bool {
        use MessageType::*;
        matches!(
            self.kind,
            Kind::Raft(
                MsgAppendResponse
                    | MsgHeartbeatResponse
                    | MsgRequestVoteResponse
                    | MsgRequestPreVoteResponse
            )
        )
    }

    #[doc(hidden)]
    pub fn is_from_leader(&self) -> bool {
        use MessageType::*;
        matches!(
            self.kind,
            Kind::Raft(MsgAppend | MsgHeartbeat | MsgSnapshot)
        )
    }

    /// True if the sender belongs to a quorum that has held an election. The first voters of a new cluster only ask for pre-votes.
    #[doc(hidden)]
    pub fn shows_history(&self) -> bool {
        match self.kind {
            Kind::Join | Kind::State => false,
            Kind::Raft(MessageType::MsgRequestPreVote | MessageType::MsgRequestPreVoteResponse) => {
                self.offset > Offset::ZERO || self.committed > Offset::ZERO
            }
            Kind::Admit | Kind::Raft(_) => true,
        }
    }

    pub fn to_wire(&self) -> QuorumMessage<'_> {
        let kind = KINDS.iter().position(|it| *it == self.kind);
        QuorumMessage {
            kind: kind.map_or(-1, |it| it as i8),
            from_node: self.from.node.get(),
            from_directory: self.from.directory,
            from_visit: self.from.visit.cast_signed(),
            to_node: self.to.node.get(),
            to_directory: self.to.directory,
            to_visit: self.to.visit.cast_signed(),
            epoch: self.epoch.get(),
            offset: self.offset.get(),
            offset_epoch: self.offset_epoch.get(),
            committed: self.committed.get(),
            committed_epoch: self.committed_epoch.get(),
            is_rejected: self.is_rejected,
            reject_hint: self.reject_hint.get(),
            is_forced: self.is_forced,
            data: &self.data,
        }
    }

    /// `None` for a kind of a later release, and for numbers that no controller sends.
    pub fn from_wire(wire: &QuorumMessage<'_>) -> Option<Message> {
        let peer = |node: i32, directory, visit: i32| {
            let visit = visit.cast_unsigned();
            (node >= 0).then_some(Peer {
                node: NodeId(node),
                directory,
                visit,
            })
        };
        let epoch = |it: i32| (0..=EPOCH_MAX).contains(&it).then_some(LeaderEpoch(it));
        let offset = |it: i64| (0..i64::MAX / 2).contains(&it).then_some(Offset(it));
        Some(Message {
            kind: *KINDS.get(usize::try_from(wire.kind).ok()?)?,
            from: peer(wire.from_node, wire.from_directory, wire.from_visit)?,
            to: peer(wire.to_node, wire.to_directory, wire.to_visit)?,
            epoch: epoch(wire.epoch)?,
            offset: offset(wire.offset)?,
            offset_epoch: epoch(wire.offset_epoch)?,
            committed: offset(wire.committed)?,
            committed_epoch: epoch(wire.committed_epoch)?,
            is_rejected: wire.is_rejected,
            reject_hint: offset(wire.reject_hint)?,
            is_forced: wire.is_forced,
            data: Bytes::copy_from_slice(wire.data),
        })
    }
}
