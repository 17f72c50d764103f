//! The log, as the crate `raft` reads it.

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{Config, GetEntriesContext, RaftState, RawNode, Storage, StorageError};

use crate::base::{LeaderEpoch, NodeId, Offset, TopicId};
use crate::kraft::{Ballot, Quorum, SnapshotName};
use crate::limits::{
    ELECTION_TICKS, HEARTBEAT_TICKS, IN_FLIGHT_MESSAGES_MAX, MESSAGE_BYTES_MAX, VOTERS_MAX,
};
use crate::log::{Log, Stored};
use crate::message::Peer;

pub(super) struct Store {
    pub log: Log,
    first: RaftState,
}

impl Store {
    /// Starts Raft as a follower without a leader. It learns the voters afterwards.
    pub(super) fn start(id: u64, log: Log, ballot: Ballot, committed: Offset) -> RawNode<Store> {
        // Whoever knows the leader of an epoch must vote for no other.
        let vote = ballot.voted.or(ballot.leader);
        let hard_state = HardState {
            term: term(ballot.epoch),
            vote: vote.map_or(raft::INVALID_ID, id_of),
            commit: index(committed),
            ..HardState::default()
        };
        let config = Config {
            id,
            election_tick: ELECTION_TICKS,
            max_election_tick: ELECTION_TICKS + 2 * VOTERS_MAX + 1,
            heartbeat_tick: HEARTBEAT_TICKS,
            applied: index(committed),
            // This limit would end a message inside a batch. `entries` has its own.
            max_size_per_msg: raft::NO_LIMIT,
            max_inflight_msgs: IN_FLIGHT_MESSAGES_MAX,
            check_quorum: true,
            pre_vote: true,
            ..Config::default()
        };
        let first = RaftState::new(hard_state, ConfState::default());
        let silent = slog::Logger::root(slog::Discard, slog::o!());
        RawNode::new(&config, Store { log, first }, &silent).expect("the constants are valid")
    }

    pub(super) fn take_log(&mut self) -> Log {
        std::mem::replace(&mut self.log, Log::empty(Quorum::default()))
    }
}

impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(self.first.clone())
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        _: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= index(self.log.start()) {
            return Err(StorageError::Compacted.into());
        }
        // Only the entries for a message may be fewer than were asked for.
        let bytes_max = if context.can_async() {
            MESSAGE_BYTES_MAX
        } else {
            usize::MAX
        };
        let batches = self.log.read(offset(low - 1), self.log.end(), bytes_max);
        let wanted = entries(batches).skip_while(|it| it.index < low);
        Ok(wanted.take_while(|it| it.index < high).collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        match self.log.epoch_before(offset(index)) {
            Some(epoch) => Ok(term(epoch)),
            None if offset(index) < self.log.start() => Err(StorageError::Compacted.into()),
            None => Err(StorageError::Unavailable.into()),
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(index(self.log.start()) + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(index(self.log.end()))
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        let newest = self
            .log
            .snapshot()
            .ok_or(StorageError::SnapshotTemporarilyUnavailable)?;
        Ok(snapshot(newest.name, ConfState::default()))
    }
}

pub(super) fn entries<'a>(
    batches: impl Iterator<Item = &'a Stored>,
) -> impl Iterator<Item = Entry> {
    batches.flat_map(|batch| {
        (index(batch.base) + 1..=index(batch.end)).map(|index| Entry {
            index,
            term: term(batch.epoch),
            ..Entry::default()
        })
    })
}

pub(super) fn snapshot(name: SnapshotName, members: ConfState) -> Snapshot {
    let mut snapshot = Snapshot::default();
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (index(name.end), term(name.epoch));
    metadata.set_conf_state(members);
    snapshot
}

pub(super) fn id_of(voter: NodeId) -> u64 {
    Peer::voter(voter, TopicId::ZERO).id()
}

/// `None` for the id that stands for no node.
pub(super) fn node_of(id: u64) -> Option<NodeId> {
    (id != raft::INVALID_ID).then(|| Peer::of_id(id, TopicId::ZERO).node)
}

pub(super) fn index(offset: Offset) -> u64 {
    offset.get().unsigned_abs()
}

pub(super) fn offset(index: u64) -> Offset {
    Offset(index.cast_signed())
}

pub(super) fn term(epoch: LeaderEpoch) -> u64 {
    epoch.get().unsigned_abs().into()
}

pub(super) fn epoch(term: u64) -> LeaderEpoch {
    LeaderEpoch(i32::try_from(term).unwrap_or(i32::MAX))
}
