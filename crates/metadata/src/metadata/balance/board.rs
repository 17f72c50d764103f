//! The cluster as it will be after the moves that are planned so far.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::Wishes;
use super::types::{
    Broker, Goal, Move, Obstacle, Partition, Place, Plan, Rest, Topic, pauses_writes,
};
use crate::base::{NodeId, PartitionIndex};
use crate::limits::{DISK_SHARE_MAX, DISK_SHARE_STEP};

/// A broker. Seats and entries are named by their positions.
pub(super) struct Seat {
    pub id: NodeId,
    pub rack: usize,
    /// True if it takes new replicas.
    pub is_open: bool,
    pub is_leaving: bool,
    is_running: bool,
    capacity_bytes: Option<u64>,
    pub bytes: u64,
    /// The same with the replicas that leave, which need their space until their moves end.
    peak_bytes: u64,
    /// The entries with a replica here.
    pub held: Vec<usize>,
    pub leaders: usize,
}

impl Seat {
    fn new(id: NodeId, rack: usize, known: Option<&Broker>, drains: bool) -> Seat {
        Seat {
            id,
            rack,
            is_open: known.is_some_and(|it| it.is_running && !it.is_cordoned),
            is_leaving: drains && known.is_none_or(|it| it.is_cordoned),
            is_running: known.is_some_and(|it| it.is_running),
            capacity_bytes: known.and_then(|it| it.capacity_bytes),
            bytes: 0,
            peak_bytes: 0,
            held: Vec::new(),
            leaders: 0,
        }
    }

    /// The bytes that fill this share of the disk. Without a limit if its size is unknown.
    pub(super) fn bytes_at(&self, share: f64) -> u64 {
        let known = self.capacity_bytes.map(|it| (it as f64 * share) as u64);
        known.unwrap_or(u64::MAX)
    }

    pub(super) fn share(&self) -> f64 {
        let capacity = self.capacity_bytes.unwrap_or(u64::MAX);
        self.bytes as f64 / capacity.max(1) as f64
    }

    /// True if at most this share of the disk is full with so many bytes more.
    pub(super) fn fits(&self, bytes: u64, share: f64) -> bool {
        self.peak_bytes.saturating_add(bytes) <= self.bytes_at(share)
    }

    fn take(&mut self, entry: usize, bytes: u64) {
        self.held.push(entry);
        self.bytes = self.bytes.saturating_add(bytes);
        self.peak_bytes = self.peak_bytes.saturating_add(bytes);
    }
}

/// A partition.
pub(super) struct Entry<'a> {
    pub topic: usize,
    index: PartitionIndex,
    pub partition: &'a Partition<'a>,
    pub bytes: u64,
    /// Its part of [`Board::seated`].
    seats: Range<usize>,
    /// True if this plan has moved it, or has found that it cannot.
    pub is_decided: bool,
    /// True if it may move for the sake of balance.
    is_free: bool,
}

impl Entry<'_> {
    pub(super) fn is_free(&self) -> bool {
        self.is_free && !self.is_decided
    }
}

pub(super) struct Board<'a> {
    pub topics: &'a [Topic<'a>],
    pub wishes: Wishes,
    pub seats: Vec<Seat>,
    /// In the order of the topics.
    pub entries: Vec<Entry<'a>>,
    /// The seats of all replicas before the plan.
    seated: Vec<usize>,
    /// The number of racks with a broker that is not cordoned.
    pub racks: usize,
    /// The share of all open disks that is full. `None` unless all their sizes are known.
    pub mean_share: Option<f64>,
    /// The bytes that the plan copies, if its moves pause writes.
    pub pausing_bytes: Option<u64>,
    pub plan: Plan,
}

impl<'a> Board<'a> {
    pub(super) fn new(brokers: &[Broker], topics: &'a [Topic<'a>], wishes: Wishes) -> Board<'a> {
        let racks = BTreeSet::from_iter(brokers.iter().map(|it| &it.rack));
        let seats = brokers.iter().map(|it| {
            let rack = racks.range::<&Option<String>, _>(..&it.rack).count();
            Seat::new(it.id, rack, Some(it), wishes.drains)
        });
        let staying = brokers.iter().filter(|it| !it.is_cordoned);
        let mut board = Board {
            topics,
            wishes,
            seats: seats.collect(),
            entries: Vec::with_capacity(topics.iter().map(|it| it.partitions.len()).sum()),
            seated: Vec::new(),
            racks: BTreeSet::from_iter(staying.map(|it| &it.rack)).len(),
            mean_share: None,
            pausing_bytes: None,
            plan: Plan::default(),
        };
        let mut by_id = BTreeMap::from_iter(brokers.iter().map(|it| it.id).zip(0..));
        for (number, topic) in topics.iter().enumerate() {
            for (index, partition) in (0..).zip(&topic.partitions) {
                board.add(number, PartitionIndex(index), partition, &mut by_id);
            }
        }
        board.mean_share = board.measure();
        board.plan.rest = board.find_rest();
        let is_drained = |it: &&Seat| it.is_leaving && it.held.is_empty();
        board.plan.drained = Vec::from_iter(board.seats.iter().filter(is_drained).map(|it| it.id));
        board
    }

    fn add(
        &mut self,
        topic: usize,
        index: PartitionIndex,
        partition: &'a Partition<'a>,
        by_id: &mut BTreeMap<NodeId, usize>,
    ) {
        let (first, bytes) = (self.seated.len(), partition.bytes.unwrap_or(0));
        for id in partition.replicas {
            let seat = *by_id.entry(*id).or_insert_with(|| {
                // No known rack has this number.
                let own = self.seats.len();
                self.seats
                    .push(Seat::new(*id, own, None, self.wishes.drains));
                own
            });
            self.seats[seat].take(self.entries.len(), bytes);
            self.seats[seat].leaders += usize::from(self.seated.len() == first);
            self.seated.push(seat);
        }
        let (of, count) = (&self.topics[topic], partition.replicas.len());
        let is_whole = count > 0 && partition.in_sync.len() == count;
        self.entries.push(Entry {
            topic,
            index,
            partition,
            bytes,
            seats: first..self.seated.len(),
            is_decided: false,
            is_free: is_whole && !partition.is_moving && !of.is_fixed,
        });
    }

    fn measure(&self) -> Option<f64> {
        let open = || self.open().map(|it| &self.seats[it]);
        let capacity: Option<u128> = open().map(|it| it.capacity_bytes.map(u128::from)).sum();
        let bytes: u128 = open().map(|it| u128::from(it.bytes)).sum();
        Some(bytes as f64 / capacity?.max(1) as f64)
    }

    /// A partition without a leader copies nothing and may stay so. Nothing waits for its reassignment, or for its replicas on
    /// brokers that run.
    fn find_rest(&self) -> Option<(Rest, Place)> {
        let is_copied = |at: &usize| {
            let partition = self.entries[*at].partition;
            partition.is_moving && !partition.in_sync.is_empty()
        };
        let lacks_replica = |at: &usize| {
            let has_leader = !self.entries[*at].partition.in_sync.is_empty();
            let is_lacking = |it: &usize| {
                let seat = &self.seats[*it];
                !seat.is_leaving && self.lags(*at, *it) && (has_leader || !seat.is_running)
            };
            !self.entries[*at].is_free && self.replicas(*at).iter().any(is_lacking)
        };
        let all = || 0..self.entries.len();
        let copied = all().find(is_copied).map(|at| (Rest::Reassigning, at));
        let found = copied.or_else(|| Some((Rest::OutOfSync, all().find(lacks_replica)?)));
        found.map(|(rest, at)| (rest, self.place(at)))
    }

    pub(super) fn open(&self) -> impl Iterator<Item = usize> {
        (0..self.seats.len()).filter(|it| self.seats[*it].is_open)
    }

    /// The seats of a partition before the plan.
    pub(super) fn replicas(&self, at: usize) -> &[usize] {
        &self.seated[self.entries[at].seats.clone()]
    }

    pub(super) fn lags(&self, at: usize, seat: usize) -> bool {
        let in_sync = self.entries[at].partition.in_sync;
        !in_sync.contains(&self.seats[seat].id)
    }

    pub(super) fn pauses(&self, at: usize, added: usize) -> bool {
        let Entry {
            topic, partition, ..
        } = self.entries[at];
        let (in_sync, replicas) = (partition.in_sync.len(), partition.replicas.len());
        let needed = self.topics[topic].min_insync_replicas;
        pauses_writes(needed, in_sync, replicas, added)
    }

    /// The number of these replicas in the rack of a seat, without the one that is replaced.
    pub(super) fn neighbours(&self, replicas: &[usize], replaced: usize, seat: usize) -> usize {
        let rack = self.seats[seat].rack;
        let is_near = |it: &&usize| **it != replaced && self.seats[**it].rack == rack;
        replicas.iter().filter(is_near).count()
    }

    pub(super) fn racks_of(&self, replicas: &[usize]) -> usize {
        let is_first = |at: &usize| self.neighbours(&replicas[..*at], NOBODY, replicas[*at]) == 0;
        (0..replicas.len()).filter(is_first).count()
    }

    /// The share of a disk up to which it takes replicas for the sake of balance.
    pub(super) fn welcome_share(&self) -> f64 {
        let above_mean = self.mean_share.map(|it| it + DISK_SHARE_STEP);
        above_mean.map_or(DISK_SHARE_MAX, |it| it.min(DISK_SHARE_MAX))
    }

    /// The best seat for one more replica: by racks, then by free disk, then by count.
    pub(super) fn best_seat<R: Ord>(
        &self,
        at: usize,
        replicas: &[usize],
        crowding: impl Fn(usize) -> R,
    ) -> Option<usize> {
        let (bytes, welcome) = (self.entries[at].bytes, self.welcome_share());
        let free = self.open().filter(|it| !replicas.contains(it));
        free.filter(|it| self.seats[*it].fits(bytes, DISK_SHARE_MAX))
            .min_by_key(|it| {
                let seat = &self.seats[*it];
                (crowding(*it), !seat.fits(bytes, welcome), seat.held.len())
            })
    }

    pub(super) fn is_full(&self) -> bool {
        self.plan.moves.len() >= self.wishes.moves_max
    }

    /// Plans a move to these seats.
    pub(super) fn assign(&mut self, at: usize, target: &[usize], goal: Goal) {
        let (before, bytes) = (self.replicas(at).to_vec(), self.entries[at].bytes);
        assert!(target.len() >= before.len() && !self.entries[at].is_decided);
        for left in before.iter().filter(|it| !target.contains(it)) {
            let seat = &mut self.seats[*left];
            seat.held.retain(|it| *it != at);
            seat.bytes = seat.bytes.saturating_sub(bytes);
        }
        for added in target.iter().filter(|it| !before.contains(it)) {
            self.seats[*added].take(at, bytes);
        }
        self.seats[before[0]].leaders -= 1;
        self.seats[target[0]].leaders += 1;
        self.entries[at].is_decided = true;
        self.plan.moves.push(Move {
            place: self.place(at),
            replicas: target.iter().map(|it| self.seats[*it].id).collect(),
            goal,
        });
    }

    /// Plans that one replica takes the place of another.
    pub(super) fn replace(&mut self, at: usize, from: usize, to: usize, goal: Goal) {
        let replaced = |it: &usize| if *it == from { to } else { *it };
        let target = Vec::from_iter(self.replicas(at).iter().map(replaced));
        self.assign(at, &target, goal);
    }

    pub(super) fn give_up(&mut self, at: usize, obstacle: Obstacle) {
        self.entries[at].is_decided = true;
        match self.plan.obstacles.get_mut(&obstacle) {
            Some(known) => known.0 += 1,
            None => drop(self.plan.obstacles.insert(obstacle, (1, self.place(at)))),
        }
    }

    fn place(&self, at: usize) -> Place {
        let entry = &self.entries[at];
        Place {
            topic: self.topics[entry.topic].name.to_owned(),
            partition: entry.index,
        }
    }
}

/// The position of no seat.
pub(super) const NOBODY: usize = usize::MAX;
