//! Real replicas on simulated disks and a network that loses, repeats and delays messages. The power may fail between any two
//! effects.

use std::collections::BTreeMap;

use super::batch;
use crate::base::testing::Random;
use crate::base::{LeaderEpoch, NodeId, Offset, TimestampMs, TopicId};
use crate::kraft::{Batch, Quorum, SnapshotName, Stamp, encode_snapshot};
use crate::log::{Log, Snapshot, Stored};
use crate::message::{Message, Peer};
use crate::protocol::messages::quorum_records::QuorumVoter;
use crate::replica::{Effect, Kept, Replica};

const NOW: TimestampMs = TimestampMs(0);
const FAULTY_TICKS: usize = 500;
const HEALING_TICKS: usize = 400;

pub(super) const COUNTED: [&str; 6] = [
    "elections",
    "power cuts",
    "wiped disks",
    "changes of voters",
    "cuts of a log",
    "installed snapshots",
];

struct Node {
    directory: TopicId,
    disk: Kept,
    replica: Option<Replica>,
    /// The offset up to which its log was compared with the committed one.
    checked: Offset,
    /// Nodes hear each other if this is equal.
    side: usize,
}

pub(super) struct World {
    seed: u64,
    random: Random,
    nodes: Vec<Node>,
    settled: Vec<NodeId>,
    /// The messages on their way, each with its receiver and the tick of its arrival.
    network: Vec<(usize, usize, Message)>,
    tick: usize,
    /// Of a thousand effects, so many are followed by a power cut.
    cuts: usize,
    /// True if messages are falsified. No rule holds then, except that nothing panics.
    is_hostile: bool,
    /// All committed batches by their offsets, each with the epoch in which it was first seen as committed.
    committed: BTreeMap<Offset, (Stored, LeaderEpoch)>,
    leaders: BTreeMap<LeaderEpoch, NodeId>,
    /// The vote of each node in each epoch, since its disk was wiped.
    votes: BTreeMap<(usize, LeaderEpoch), NodeId>,
    pub counts: [usize; 6],
}

fn empty_disk() -> Kept {
    Kept {
        log: Log::empty(Quorum::default()),
        ballot: None,
        committed: Offset::ZERO,
        has_guest_mark: false,
    }
}

pub(super) fn voter(peer: Peer) -> QuorumVoter {
    QuorumVoter {
        voter_id: peer.node.get(),
        voter_directory_id: peer.directory,
        ..QuorumVoter::default()
    }
}

impl World {
    pub(super) fn run(seed: u64, is_hostile: bool) -> World {
        let mut random = Random(seed);
        let (count, is_dynamic) = ([3, 3, 5][random.below(3)], random.below(2) == 0);
        let node = |at| Node {
            directory: TopicId([at as u8 + 1; 16]),
            disk: empty_disk(),
            replica: None,
            checked: Offset::ZERO,
            side: 0,
        };
        let mut world = World {
            seed,
            cuts: [0, 5, 30][random.below(3)],
            random,
            nodes: (0..count).map(node).collect(),
            settled: (0..count).map(NodeId).filter(|_| !is_dynamic).collect(),
            network: Vec::new(),
            tick: 0,
            is_hostile,
            committed: BTreeMap::new(),
            leaders: BTreeMap::new(),
            votes: BTreeMap::new(),
            counts: [0; 6],
        };
        while world.tick < FAULTY_TICKS {
            world.strike();
            world.advance();
        }
        if !is_hostile {
            world.heal();
        }
        world
    }

    fn is_faulty(&self) -> bool {
        self.tick < FAULTY_TICKS
    }

    fn heal(&mut self) {
        self.nodes.iter_mut().for_each(|it| it.side = 0);
        let before = self.committed.len();
        while self.tick < FAULTY_TICKS + HEALING_TICKS {
            self.advance();
            let end = self.committed.values().next_back().map(|it| it.0.end);
            let is_whole = |it: &Node| {
                it.replica
                    .as_ref()
                    .is_some_and(|it| it.is_voter() && Some(it.committed()) == end)
            };
            if self.committed.len() > before + 3 && self.nodes.iter().all(is_whole) {
                return;
            }
        }
        let states = self.nodes.iter().flat_map(|it| &it.replica);
        let states = states.map(|it| {
            (
                it.epoch(),
                it.leader(),
                it.is_guest(),
                it.committed(),
                it.log().end(),
                it.voters(),
            )
        });
        panic!(
            "seed {}: the quorum has not healed: {:?}",
            self.seed,
            Vec::from_iter(states)
        );
    }

    fn strike(&mut self) {
        let (at, count) = (self.random.below(self.nodes.len()), self.nodes.len());
        let leader = self
            .nodes
            .iter()
            .position(|it| it.replica.as_ref().is_some_and(Replica::leads));
        match self.random.below(100) {
            0..=2 => self.cut_power(leader.unwrap_or(at)),
            3..=4 => self.cut_power(at),
            5 if self.random.below(4) == 0 => (0..count).for_each(|at| self.cut_power(at)),
            6..=8 => self
                .nodes
                .iter_mut()
                .for_each(|it| it.side = self.random.below(2)),
            9..=12 => self.nodes.iter_mut().for_each(|it| it.side = 0),
            13..=16 if self.may_wipe() => self.wipe(at),
            17..=28 => {
                let suspect = NodeId(leader.unwrap_or(at) as i32);
                (0..count).for_each(|at| self.call(at, |it| it.suspect(suspect)));
            }
            29 => self.call(at, |it| _ = it.hand_over()),
            30..=39 => self.snapshot(at),
            40..=41 => leader
                .into_iter()
                .for_each(|it| self.serve_stale_leader(it, at)),
            42 => leader.into_iter().for_each(|it| self.shrink_in_secret(it)),
            _ => {}
        }
    }

    /// Lets the others elect at once, while the leader still thinks that it leads.
    fn depose(&mut self, leader: usize) {
        self.network
            .retain(|it| it.2.from.node.get() as usize != leader);
        for at in 0..self.nodes.len() {
            self.nodes[at].side = usize::from(at == leader);
            self.call(at, |it| it.suspect(NodeId(leader as i32)));
        }
        (0..6).for_each(|_| self.advance());
    }

    /// A node helps a new leader, loses its disk, and then reaches only the old one. Chance alone hardly ever does that.
    fn serve_stale_leader(&mut self, leader: usize, at: usize) {
        self.depose(leader);
        if self.may_wipe() && at != leader {
            self.wipe(at);
            self.nodes[at].side = 1;
            (0..8).for_each(|_| self.advance());
        }
    }

    /// The leader removes as many voters as it may, and the others never hear that this was committed.
    fn shrink_in_secret(&mut self, leader: usize) {
        while let Some(replica) = &self.nodes[leader].replica
            && replica.may_change_voters()
            && self.are_all_whole()
        {
            let mut voters = replica.log().quorum().voters().to_vec();
            let Some(other) = voters.iter().position(|it| it.voter_id as usize != leader) else {
                break;
            };
            voters.remove(other);
            self.name_voters(leader, &Quorum::of(voters));
        }
        (0..2).for_each(|_| self.exchange());
        self.depose(leader);
    }

    fn are_all_whole(&self) -> bool {
        let is_whole = |it: &Node| !it.disk.has_guest_mark && it.disk.committed > Offset::ZERO;
        self.nodes.iter().all(is_whole)
    }

    /// A quorum survives one lost disk if all nodes are voters, and no change of them can still be committed.
    fn may_wipe(&self) -> bool {
        let names_all = |quorum: &Quorum| {
            let mut nodes = self.nodes.iter();
            !self.settled.is_empty()
                || nodes.all(|node| {
                    quorum
                        .voters()
                        .iter()
                        .any(|it| it.voter_directory_id == node.directory)
                })
        };
        self.nodes.iter().all(|it| {
            let Kept {
                log,
                committed,
                has_guest_mark,
                ..
            } = &it.disk;
            !has_guest_mark
                && *committed > Offset::ZERO
                && names_all(log.quorum())
                && names_all(log.quorum_at(*committed))
        })
    }

    fn wipe(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        (node.disk, node.replica) = (empty_disk(), None);
        if self.random.below(2) == 0 {
            node.directory.0[..8].copy_from_slice(&self.random.next().to_be_bytes());
        }
        self.votes.retain(|key, _| key.0 != at);
        self.counts[2] += 1;
        self.start(at);
    }

    fn cut_power(&mut self, at: usize) {
        self.counts[1] += usize::from(self.nodes[at].replica.take().is_some());
    }

    fn start(&mut self, at: usize) {
        let visit = self.random.next() as u32 | 1;
        let node = &mut self.nodes[at];
        let process = Peer {
            node: NodeId(at as i32),
            directory: node.directory,
            visit,
        };
        node.replica = Some(Replica::new(
            process,
            self.settled.clone(),
            node.disk.clone(),
            NOW,
        ));
        node.checked = Offset::ZERO;
        self.call(at, |_| {});
    }

    fn advance(&mut self) {
        self.tick += 1;
        for at in 0..self.nodes.len() {
            if self.nodes[at].replica.is_none() && (!self.is_faulty() || self.random.below(3) == 0)
            {
                self.start(at);
            }
            self.call(at, |it| it.tick(NOW));
            self.found(at);
            self.lead(at);
            if let Some(join) = self.nodes[at].replica.as_ref().and_then(Replica::join) {
                (0..self.nodes.len())
                    .filter(|to| *to != at)
                    .for_each(|to| self.post(to, join.clone()));
            }
        }
        // Several exchanges fit into one tick.
        (0..3).for_each(|_| self.exchange());
    }

    fn exchange(&mut self) {
        let mut due = Vec::from_iter(self.network.extract_if(.., |it| it.1 <= self.tick));
        while !due.is_empty() {
            let (to, _, message) = due.swap_remove(self.random.below(due.len()));
            if let Some(message) = self.through_wire(&message) {
                self.call(to, |it| it.step(message));
            }
        }
    }

    fn through_wire(&mut self, message: &Message) -> Option<Message> {
        let mut wire = message.to_wire();
        if self.is_hostile && self.random.below(20) == 0 {
            let by = self.random.below(7) as i32 - 3;
            match self.random.below(8) {
                0 => wire.kind = self.random.below(13) as i8,
                1 => wire.epoch += by,
                2 => wire.offset += i64::from(by),
                3 => wire.offset_epoch += by,
                4 => wire.committed += i64::from(by),
                5 => wire.reject_hint += i64::from(by),
                6 => wire.from_node += by,
                _ => wire.is_rejected ^= true,
            }
        }
        Message::from_wire(&wire)
    }

    /// The rule of the driver: all others are fresh. With voters in the log, only the first node founds.
    fn found(&mut self, at: usize) {
        let is_fresh = |it: &Node| it.replica.as_ref().is_some_and(Replica::is_fresh);
        if self.nodes.iter().all(is_fresh) && (at == 0 || !self.settled.is_empty()) {
            let own = voter(Peer::voter(NodeId(0), self.nodes[0].directory));
            let quorum = self.settled.is_empty().then(|| Quorum::of(vec![own]));
            self.nodes[at].disk.log = Log::empty(quorum.clone().unwrap_or_default());
            self.call(at, |it| it.found(quorum));
        }
    }

    fn lead(&mut self, at: usize) {
        let Some(replica) = self.nodes[at]
            .replica
            .as_ref()
            .filter(|it| it.is_in_office())
        else {
            return;
        };
        let (base, epoch) = (replica.log().end(), replica.epoch());
        let may_change = self.settled.is_empty() && replica.may_change_voters();
        let wants_record = replica.wants_record();
        if let Some(quorum) = may_change.then(|| self.other_voters(at)).flatten() {
            self.name_voters(at, &quorum);
        } else if wants_record || self.random.below(3) == 0 {
            let (records, time) = (1 + self.random.below(4), self.random.below(1 << 40));
            let batch = batch(base, epoch, records, time as i64);
            self.call(at, |it| assert!(it.propose(vec![batch])));
        }
    }

    fn name_voters(&mut self, at: usize, quorum: &Quorum) {
        self.counts[3] += 1;
        self.call(at, |it| {
            let stamp = Stamp {
                base: it.log().end(),
                epoch: it.epoch(),
                time: NOW,
            };
            let batch = Stored::encode(&Batch::Control(quorum.records()), stamp, 0);
            assert!(it.propose(vec![batch.unwrap()]));
        });
    }

    /// Replaces directories that are gone, adds visitors that have caught up, and removes voters at random.
    fn other_voters(&mut self, at: usize) -> Option<Quorum> {
        let replica = self.nodes[at].replica.as_ref()?;
        let (log, mut voters) = (replica.log(), replica.log().quorum().voters().to_vec());
        let is_written = log.start() > Offset::ZERO
            || log.from(Offset::ZERO).any(|it| {
                it.end.get() - it.base.get() == 2 && matches!(it.decode(), Ok(Batch::Control(_)))
            });
        let is_gone = |it: &QuorumVoter| {
            // A falsified message may have added a node that does not exist.
            let node = self.nodes.get(it.voter_id as usize);
            node.is_none_or(|node| node.directory != it.voter_directory_id)
        };
        let is_ready = |(peer, end): &(Peer, Offset)| {
            peer.visit == 0
                && *end >= replica.committed()
                && voters.iter().all(|it| it.voter_id != peer.node.get())
        };
        if !is_written {
        } else if let Some(gone) = voters.iter().position(is_gone) {
            voters.remove(gone);
        } else if self.is_faulty()
            && self.are_all_whole()
            && voters.len() > 1
            && self.random.below(12) == 0
        {
            voters.remove(self.random.below(voters.len()));
        } else {
            let (peer, _) = replica.followers().into_iter().find(is_ready)?;
            voters.push(voter(peer));
        }
        Some(Quorum::of(voters))
    }

    fn snapshot(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        let Some(replica) = node
            .replica
            .as_mut()
            .filter(|it| it.committed() > Offset(3))
        else {
            return;
        };
        let (end, log) = (replica.committed(), replica.log());
        let name = SnapshotName {
            end,
            epoch: log.epoch_before(end).unwrap(),
        };
        if log.from(end).next().is_some_and(|it| it.base != end) {
            return assert!(
                self.is_hostile,
                "seed {}: a commit inside a batch",
                self.seed
            );
        }
        let bytes = encode_snapshot(log.quorum_at(end), Vec::new(), 0, name.epoch, NOW).unwrap();
        let (snapshot, _) = Snapshot::read(name, bytes.into()).unwrap();
        if replica.compact(snapshot.clone()) {
            let before = std::mem::replace(&mut node.disk.log, Log::after(snapshot));
            before
                .from(end)
                .for_each(|it| node.disk.log.put(it.clone()));
        }
    }

    /// Calls a node that runs, and carries out its effects.
    fn call(&mut self, at: usize, call: impl FnOnce(&mut Replica)) {
        let Some(replica) = &mut self.nodes[at].replica else {
            return;
        };
        call(replica);
        for effect in replica.take_effects() {
            let disk = &mut self.nodes[at].disk;
            match effect {
                Effect::Guest(is_guest) => disk.has_guest_mark = is_guest,
                Effect::Ballot(ballot) => disk.ballot = Some(ballot),
                Effect::Append(batches) => {
                    self.counts[4] += usize::from(batches[0].base < disk.log.end());
                    batches.into_iter().for_each(|it| disk.log.put(it));
                }
                Effect::Install(snapshot) => {
                    self.counts[5] += 1;
                    disk.log = Log::after(snapshot);
                }
                Effect::Send(message) => {
                    self.check_vote(at, &message);
                    self.post(message.to.node.get() as usize, message);
                }
            }
            if self.is_faulty() && self.random.below(1000) < self.cuts {
                return self.cut_power(at);
            }
        }
        if !self.is_hostile {
            self.check(at);
        }
    }

    fn post(&mut self, to: usize, message: Message) {
        let side = |at: usize| self.nodes.get(at).map(|it| it.side);
        if side(to) != side(message.from.node.get() as usize) {
            return;
        }
        let delays: &[usize] = match self.random.below(if self.is_faulty() { 30 } else { 1 }) {
            1 => &[],
            2 => &[0, 2],
            3..=5 => &[1],
            6 => &[5],
            7 => &[25],
            _ => &[0],
        };
        self.network.extend(
            delays
                .iter()
                .map(|delay| (to, self.tick + delay, message.clone())),
        );
    }

    fn check_vote(&mut self, at: usize, message: &Message) {
        use raft::eraftpb::MessageType::{MsgRequestVote, MsgRequestVoteResponse};
        let chosen = match message.kind {
            crate::message::Kind::Raft(MsgRequestVote) => message.from.node,
            crate::message::Kind::Raft(MsgRequestVoteResponse) if !message.is_rejected => {
                message.to.node
            }
            _ => return,
        };
        let first = *self.votes.entry((at, message.epoch)).or_insert(chosen);
        // Once an epoch has a leader, a node remembers that in place of its vote.
        let is_harmless =
            self.is_hostile || first == chosen || self.leaders.get(&message.epoch) == Some(&chosen);
        assert!(
            is_harmless,
            "seed {}: node {at} votes twice in epoch {}",
            self.seed, message.epoch
        );
    }

    fn check(&mut self, at: usize) {
        let (seed, node) = (self.seed, &mut self.nodes[at]);
        let replica = node.replica.as_ref().unwrap();
        let (log, epoch, committed) = (replica.log(), replica.epoch(), replica.committed());
        assert_eq!(log.end(), node.disk.log.end(), "seed {seed}");
        assert_eq!(replica.divergence(), None, "seed {seed}");
        for batch in log.read(node.checked, committed, usize::MAX) {
            let (known, _) = self
                .committed
                .entry(batch.base)
                .or_insert((batch.clone(), epoch));
            assert_eq!(
                known, batch,
                "seed {seed}: node {at} has committed another batch"
            );
        }
        node.checked = committed;
        // The file with this offset is not synced.
        if self.random.below(4) == 0 {
            node.disk.committed = committed;
        }
        if !replica.leads() {
            return;
        }
        if let Some(other) = self.leaders.insert(epoch, NodeId(at as i32)) {
            return assert_eq!(
                other.get(),
                at as i32,
                "seed {seed}: epoch {epoch} has two leaders"
            );
        }
        self.counts[0] += 1;
        let older = self
            .committed
            .range(log.start()..)
            .filter(|(_, it)| it.1 < epoch);
        for (base, (batch, _)) in older {
            assert_eq!(
                log.from(*base).next(),
                Some(batch),
                "seed {seed}: the leader of epoch {epoch} lacks a committed batch"
            );
        }
    }
}
