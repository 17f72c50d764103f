//! A partition with three replicas and its controller, under random events: elections, crashes, power cuts, and messages
//! that are late, lost or out of order.

use std::collections::BTreeMap;

use super::*;
use crate::base::testing::Random;

const NODES: usize = 3;
const EVENTS: usize = 600;

/// A record: the epoch of its leader, and a value that no other record has.
type Entry = (LeaderEpoch, u32);

/// Runs a cluster, and panics if it loses a committed record.
pub(super) fn run(seed: u64) {
    let mut random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
    let mut world = World::new(&mut random);
    for _ in 0..EVENTS {
        world.event(&mut random);
    }
    world.heal();
}

struct Node {
    log: Vec<Entry>,
    epochs: LeaderEpochs,
    /// The number of records that a power cut cannot remove.
    synced: usize,
    high_watermark: usize,
    is_up: bool,
    broker_epoch: i64,
    /// The last metadata change that it knows.
    seen: usize,
    leads: Option<Leader>,
    /// Its last fetch. Only the answer to that one counts.
    request: Option<u32>,
    proposal: Option<Proposal>,
}

/// The controller's state of the partition.
#[derive(Clone)]
struct State {
    leader: Option<usize>,
    leader_epoch: LeaderEpoch,
    partition_epoch: i32,
    isr: [bool; NODES],
    /// Eligible leader replicas: they left an ISR that was too small to commit anything since.
    elr: [bool; NODES],
    registered: [Option<i64>; NODES],
}

enum Message {
    Fetch {
        fetch: FollowerFetch,
        request: u32,
        epoch: LeaderEpoch,
        last: Option<LeaderEpoch>,
    },
    Records {
        to: usize,
        request: u32,
        records: Vec<Entry>,
        high_watermark: usize,
    },
    Diverging {
        to: usize,
        request: u32,
        end: EpochEnd,
    },
    Alter {
        from: usize,
        epoch: LeaderEpoch,
        proposal: Proposal,
    },
    Refused {
        to: usize,
        epoch: LeaderEpoch,
        partition_epoch: i32,
    },
}

struct World {
    /// True if only synced records count. Otherwise a power cut must leave at least one replica running.
    is_synced: bool,
    limits: Limits,
    now: MonoMs,
    nodes: Vec<Node>,
    states: Vec<State>,
    messages: Vec<Message>,
    committed: Vec<Entry>,
    named: BTreeMap<(usize, LeaderEpoch), u32>,
    next_id: u32,
}

fn count(set: &[bool; NODES]) -> usize {
    set.iter().filter(|is_in| **is_in).count()
}

impl World {
    fn new(random: &mut Random) -> World {
        let node = |id: usize| Node {
            log: Vec::new(),
            epochs: LeaderEpochs::default(),
            synced: 0,
            high_watermark: 0,
            is_up: true,
            broker_epoch: id as i64,
            seen: 0,
            leads: None,
            request: None,
            proposal: None,
        };
        let mut world = World {
            is_synced: random.below(2) == 0,
            limits: Limits {
                min_insync_replicas: 1 + random.below(2),
                lag_ms_max: LAG_MS,
            },
            now: MonoMs(0),
            nodes: (0..NODES).map(node).collect(),
            states: vec![State {
                leader: Some(0),
                leader_epoch: LeaderEpoch(0),
                partition_epoch: 0,
                isr: [true; NODES],
                elr: [false; NODES],
                registered: std::array::from_fn(|id| Some(id as i64)),
            }],
            messages: Vec::new(),
            committed: Vec::new(),
            named: BTreeMap::new(),
            next_id: NODES as u32,
        };
        (0..NODES).for_each(|id| world.take_state(id));
        world
    }

    fn event(&mut self, random: &mut Random) {
        let id = random.below(NODES);
        match random.below(100) {
            0..=15 => self.produce(id),
            16..=19 => self.sync(id),
            20..=39 => self.fetch(id),
            40..=59 => self.deliver(random),
            60..=65 => self.learn(id),
            66..=75 => self.propose(id),
            76..=78 => self.now = self.now.plus_ms(random.below(80) as i64),
            79 => drop(self.lose(random)),
            80..=81 => self.elect_another(random),
            82..=85 => self.crash(id, random),
            86..=91 => self.fence(id),
            _ => self.start(id),
        }
        self.commit(id);
    }

    fn state(&self) -> &State {
        self.states.last().expect("there is a first state")
    }

    fn epoch(&self, id: usize) -> LeaderEpoch {
        self.states[self.nodes[id].seen].leader_epoch
    }

    fn fresh_id(&mut self) -> u32 {
        self.next_id += 1;
        self.next_id
    }

    fn append(&mut self, id: usize, entry: Entry) {
        let node = &mut self.nodes[id];
        let offset = node.log.len();
        node.epochs.assign(entry.0, Offset(offset as i64));
        node.log.push(entry);
        let named = self.named.entry((offset, entry.0)).or_insert(entry.1);
        assert_eq!(*named, entry.1, "two records have one name");
    }

    fn produce(&mut self, id: usize) {
        if self.nodes[id].is_up && self.nodes[id].leads.is_some() {
            let entry = (self.epoch(id), self.fresh_id());
            self.append(id, entry);
        }
    }

    fn sync(&mut self, id: usize) {
        if self.nodes[id].is_up {
            self.nodes[id].synced = self.nodes[id].log.len();
        }
    }

    fn commit(&mut self, id: usize) {
        let (now, is_synced) = (self.now, self.is_synced);
        let node = &mut self.nodes[id];
        let end = node.log.len();
        let safe = if is_synced { node.synced } else { end };
        let Some(leader) = node.leads.as_mut().filter(|_| node.is_up) else {
            return;
        };
        leader.tick(now, Offset(end as i64));
        let Some(committed) = leader.committed(Offset(safe as i64)) else {
            return;
        };
        node.high_watermark = node.high_watermark.max(committed.0 as usize);
        let below = &node.log[..node.high_watermark];
        let known = below.len().min(self.committed.len());
        assert_eq!(below[..known], self.committed[..known]);
        self.committed.extend_from_slice(&below[known..]);
    }

    fn fetch(&mut self, id: usize) {
        let (request, epoch) = (self.fresh_id(), self.epoch(id));
        let node = &mut self.nodes[id];
        if !node.is_up || node.leads.is_some() {
            return;
        }
        node.request = Some(request);
        let log_end = Offset(node.log.len() as i64);
        self.messages.push(Message::Fetch {
            fetch: FollowerFetch {
                node: NodeId(id as i32),
                broker_epoch: node.broker_epoch,
                log_end,
                synced_end: self.is_synced.then_some(Offset(node.synced as i64)),
                log_start: Offset(0),
            },
            request,
            epoch,
            last: last_epoch(&node.epochs, log_end),
        });
    }

    fn lose(&mut self, random: &mut Random) -> Option<Message> {
        let count = self.messages.len();
        (count > 0).then(|| self.messages.swap_remove(random.below(count)))
    }

    fn deliver(&mut self, random: &mut Random) {
        match self.lose(random) {
            Some(Message::Fetch {
                fetch,
                request,
                epoch,
                last,
            }) => self.answer(fetch, request, epoch, last),
            Some(Message::Records {
                to,
                request,
                records,
                high_watermark,
            }) if self.awaits(to, request) => {
                records.into_iter().for_each(|entry| self.append(to, entry));
                let node = &mut self.nodes[to];
                let known = high_watermark.min(node.log.len());
                node.high_watermark = node.high_watermark.max(known);
            }
            Some(Message::Diverging { to, request, end }) if self.awaits(to, request) => {
                self.cut(to, end)
            }
            Some(Message::Alter {
                from,
                epoch,
                proposal,
            }) => self.alter(from, epoch, &proposal),
            Some(Message::Refused {
                to,
                epoch,
                partition_epoch,
            }) if self.nodes[to].is_up && self.epoch(to) == epoch => {
                let is_same = self.states[self.nodes[to].seen].partition_epoch == partition_epoch;
                let node = &mut self.nodes[to];
                if let Some(leader) = node.leads.as_mut().filter(|_| is_same) {
                    leader.refused(partition_epoch);
                    node.proposal = None;
                }
            }
            _ => {}
        }
    }

    fn awaits(&mut self, id: usize, request: u32) -> bool {
        self.nodes[id]
            .request
            .take_if(|last| *last == request)
            .is_some()
    }

    fn answer(
        &mut self,
        fetch: FollowerFetch,
        request: u32,
        epoch: LeaderEpoch,
        last: Option<LeaderEpoch>,
    ) {
        let leads = |id: &usize| self.nodes[*id].is_up && self.nodes[*id].leads.is_some();
        let mut leaders = (0..NODES).filter(leads);
        let Some(id) = leaders.find(|id| self.epoch(*id) == epoch) else {
            return;
        };
        let (now, node) = (self.now, &mut self.nodes[id]);
        let end = Offset(node.log.len() as i64);
        let (to, offset) = (fetch.node.0 as usize, fetch.log_end.0 as usize);
        if let Some(last) = last {
            let known = node.epochs.end_offset_for(last, end);
            let known = known.expect("the leader has noted its own epoch");
            if let Some(end) = divergence(known, last, fetch.log_end) {
                self.messages.push(Message::Diverging { to, request, end });
                return;
            }
        }
        let leader = node.leads.as_mut().expect("it leads");
        if !leader.fetched(now, &fetch, end) {
            return;
        }
        let records = node.log.iter().skip(offset).take(5).copied().collect();
        let high_watermark = node.high_watermark;
        self.messages.push(Message::Records {
            to,
            request,
            records,
            high_watermark,
        });
        self.commit(id);
    }

    fn cut(&mut self, id: usize, leader: EpochEnd) {
        let node = &mut self.nodes[id];
        let end = common_end(&node.epochs, Offset(node.log.len() as i64), leader);
        assert!(
            end.0 as usize >= node.high_watermark,
            "committed records are cut"
        );
        node.truncate(end.0 as usize);
    }

    /// The node takes the next change of the metadata.
    fn learn(&mut self, id: usize) {
        if self.nodes[id].is_up && self.nodes[id].seen + 1 < self.states.len() {
            self.nodes[id].seen += 1;
            self.take_state(id);
        }
    }

    fn take_state(&mut self, id: usize) {
        let (now, limits) = (self.now, self.limits);
        let state = self.states[self.nodes[id].seen].clone();
        let others = (0..NODES).filter(|other| *other != id);
        let replicas = Replicas {
            partition_epoch: state.partition_epoch,
            is_in_sync: state.isr[id],
            others: others
                .map(|other| Replica {
                    node: NodeId(other as i32),
                    broker_epoch: state.registered[other],
                    in_sync: state.isr[other],
                })
                .collect(),
        };
        let previous = self.nodes[id]
            .seen
            .checked_sub(1)
            .map(|at| &self.states[at]);
        let is_new = previous.is_none_or(|previous| previous.leader_epoch != state.leader_epoch);
        let changed = previous.is_none_or(|p| p.partition_epoch != state.partition_epoch);
        let node = &mut self.nodes[id];
        node.request.take_if(|_| is_new);
        match &mut node.leads {
            _ if state.leader != Some(id) => (node.leads, node.proposal) = (None, None),
            Some(leader) if !is_new => {
                leader.update(now, &replicas);
                node.proposal.take_if(|_| changed);
            }
            _ => {
                let start = Offset(node.log.len() as i64);
                node.epochs.assign(state.leader_epoch, start);
                node.leads = Some(Leader::new(now, start, &replicas, limits));
                node.proposal = None;
                if self.state().leader_epoch == state.leader_epoch {
                    let kept = self.nodes[id].log.get(..self.committed.len());
                    assert_eq!(
                        kept,
                        Some(&self.committed[..]),
                        "committed records are lost"
                    );
                }
            }
        }
    }

    fn propose(&mut self, id: usize) {
        let (now, epoch, node) = (self.now, self.epoch(id), &mut self.nodes[id]);
        let Some(leader) = node.leads.as_mut().filter(|_| node.is_up) else {
            return;
        };
        let (high_watermark, end) = (node.high_watermark as i64, node.log.len() as i64);
        let new = leader.propose(now, Offset(high_watermark), Offset(end));
        node.proposal = new.or(node.proposal.take());
        let is_mine = |message: &Message| match message {
            Message::Alter { from, .. } => *from == id,
            Message::Refused { to, .. } => *to == id,
            _ => false,
        };
        // One request at a time. A lost request is repeated.
        if let Some(proposal) = node.proposal.clone()
            && !self.messages.iter().any(is_mine)
        {
            self.messages.push(Message::Alter {
                from: id,
                epoch,
                proposal,
            });
        }
    }

    /// The controller's side of AlterPartition.
    fn alter(&mut self, from: usize, epoch: LeaderEpoch, proposal: &Proposal) {
        let mut next = self.state().clone();
        if (next.leader, next.leader_epoch) != (Some(from), epoch)
            || next.partition_epoch != proposal.partition_epoch
        {
            return; // The leader waits for the newer metadata.
        }
        let is_known = |&(node, broker_epoch): &(NodeId, i64)| {
            let registered = next.registered[node.0 as usize];
            let is_same = broker_epoch == -1 || registered == Some(broker_epoch);
            registered.is_some() && is_same
        };
        if !proposal.others.iter().all(is_known) {
            self.messages.push(Message::Refused {
                to: from,
                epoch,
                partition_epoch: next.partition_epoch,
            });
            return;
        }
        let before = std::mem::take(&mut next.isr);
        next.isr[from] = true;
        for (node, _) in &proposal.others {
            next.isr[node.0 as usize] = true;
        }
        self.change(next, before);
    }

    /// Takes a change of the partition. Replicas that leave an ISR below the minimum stay eligible.
    fn change(&mut self, mut next: State, isr_before: [bool; NODES]) {
        let is_small = count(&next.isr) < self.limits.min_insync_replicas;
        next.elr = std::array::from_fn(|id| {
            let was_eligible = next.elr[id] || isr_before[id];
            is_small && was_eligible && !next.isr[id]
        });
        let state = self.state();
        let is_same =
            (next.isr, next.elr, next.leader_epoch) == (state.isr, state.elr, state.leader_epoch);
        next.partition_epoch += i32::from(!is_same);
        self.states.push(next);
    }

    fn elect(&self, next: &mut State, avoid: Option<usize>) {
        let is_able = |id: &usize| next.registered[*id].is_some() && avoid != Some(*id);
        let from = |set: [bool; NODES]| (0..NODES).filter(is_able).find(|id| set[*id]);
        let chosen = from(next.isr).or_else(|| from(next.elr));
        next.leader = chosen;
        next.leader_epoch = LeaderEpoch(next.leader_epoch.0 + 1);
        if let Some(id) = chosen {
            next.isr[id] = true;
        }
    }

    fn elect_another(&mut self, random: &mut Random) {
        let mut next = self.state().clone();
        let avoid = next.leader.filter(|_| random.below(3) > 0);
        let isr = next.isr;
        self.elect(&mut next, avoid);
        if next.leader.is_some() {
            self.change(next, isr);
        }
    }

    /// The controller notices that a node is down, and fences it.
    fn fence(&mut self, id: usize) {
        let is_known = self.state().registered[id].is_some();
        if is_known && !self.nodes[id].is_up {
            self.remove(id);
        }
    }

    fn remove(&mut self, id: usize) {
        let mut next = self.state().clone();
        let isr = next.isr;
        next.registered[id] = None;
        next.isr[id] = false;
        if !isr[id] || count(&next.isr) == 0 {
            // The last replica of an ISR stays eligible, however small the minimum is.
            next.isr = isr;
        }
        if next.leader == Some(id) {
            self.elect(&mut next, None);
        }
        self.change(next, isr);
    }

    fn crash(&mut self, id: usize, random: &mut Random) {
        // Without syncs, two failures at the same time can take the last copy.
        let all_up = self.nodes.iter().all(|node| node.is_up);
        if !self.nodes[id].is_up || !(self.is_synced || all_up) {
            return;
        }
        let state = self.state();
        let holds_all = |other: usize| other != id && (state.isr[other] || state.elr[other]);
        let is_spared = (0..NODES).any(holds_all);
        let node = &mut self.nodes[id];
        (node.is_up, node.leads, node.proposal, node.request) = (false, None, None, None);
        if random.below(3) > 0 && (self.is_synced || is_spared) {
            let kept = node.synced + random.below(node.log.len() - node.synced + 1);
            node.truncate(kept);
        }
        node.high_watermark = 0;
    }

    /// Restarts a node. The controller does not trust its log, unless it is the only one.
    fn start(&mut self, id: usize) {
        if self.nodes[id].is_up {
            return;
        }
        if self.state().registered[id].is_some() {
            self.remove(id);
        }
        let mut next = self.state().clone();
        let isr = next.isr;
        let is_held = (0..NODES).any(|other| other != id && (isr[other] || next.elr[other]));
        if is_held {
            (next.isr[id], next.elr[id]) = (false, false);
        }
        let broker_epoch = i64::from(self.fresh_id());
        next.registered[id] = Some(broker_epoch);
        if next.leader.is_none() {
            self.elect(&mut next, None);
        }
        let before = next.isr;
        self.change(next, before);
        let node = &mut self.nodes[id];
        (node.is_up, node.broker_epoch, node.seen) = (true, broker_epoch, self.states.len() - 1);
        node.synced = node.log.len();
        self.take_state(id);
    }

    /// Lets all nodes run and all messages arrive. Then all replicas must become equal, with all records committed.
    fn heal(&mut self) {
        let mut random = Random(1);
        for _ in 0..300 {
            for id in 0..NODES {
                self.start(id);
                while self.nodes[id].seen + 1 < self.states.len() {
                    self.learn(id);
                }
                self.sync(id);
                self.fetch(id);
                self.propose(id);
            }
            while !self.messages.is_empty() {
                self.deliver(&mut random);
            }
            (0..NODES).for_each(|id| self.commit(id));
        }
        let leader = self.state().leader.expect("all nodes run");
        let log = &self.nodes[leader].log;
        assert_eq!(self.committed, *log, "all records get committed");
        assert!(self.nodes.iter().all(|node| node.log == *log));
        assert_eq!(self.state().isr, [true; NODES]);
    }
}

impl Node {
    fn truncate(&mut self, end: usize) {
        self.log.truncate(end);
        self.epochs.truncate_from_end(Offset(end as i64));
        self.synced = self.synced.min(end);
    }
}
