//! The planner's input and output.

use std::collections::BTreeMap;
use std::fmt;

use crate::base::{NodeId, PartitionIndex};

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Broker {
    pub id: NodeId,
    /// Brokers without a rack count as one rack.
    pub rack: Option<String>,
    pub is_running: bool,
    /// True if none of its data directories takes new replicas.
    pub is_cordoned: bool,
    /// The bytes of its replicas plus its free space. Moves do not change that sum, so an old figure stays useful.
    pub capacity_bytes: Option<u64>,
}

#[derive(Clone, Debug)]
pub struct Topic<'a> {
    pub name: &'a str,
    pub min_insync_replicas: usize,
    /// True if its replicas must stay where they are.
    pub is_fixed: bool,
    /// By index.
    pub partitions: Vec<Partition<'a>>,
}

#[derive(Clone, Copy, Debug)]
pub struct Partition<'a> {
    /// The preferred leader first.
    pub replicas: &'a [NodeId],
    /// Empty if the partition has no leader.
    pub in_sync: &'a [NodeId],
    pub is_moving: bool,
    /// The size of its largest replica.
    pub bytes: Option<u64>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Plan {
    /// At most one for each partition.
    pub moves: Vec<Move>,
    /// The reason why goals were left out, and a partition that shows it.
    pub rest: Option<(Rest, Place)>,
    /// The partitions that should leave a broker or get replicas, but cannot: their number, and the first one. The
    /// numbers are complete only in a plan without moves.
    pub obstacles: BTreeMap<Obstacle, (usize, Place)>,
    /// The brokers whose drain is complete.
    pub drained: Vec<NodeId>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Move {
    pub place: Place,
    /// The replicas afterwards. They are never fewer than before.
    pub replicas: Vec<NodeId>,
    pub goal: Goal,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Place {
    pub topic: String,
    pub partition: PartitionIndex,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// The most important one first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Goal {
    Drain,
    Replicas,
    Racks,
    Disks,
    Counts,
    Leaders,
}

impl Goal {
    pub fn name(self) -> &'static str {
        match self {
            Goal::Drain => "drain",
            Goal::Replicas => "replicas",
            Goal::Racks => "racks",
            Goal::Disks => "disks",
            Goal::Counts => "counts",
            Goal::Leaders => "leaders",
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rest {
    /// A reassignment runs.
    Reassigning,
    /// A replica that is meant to stay is not in sync.
    OutOfSync,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Obstacle {
    NoLeader,
    /// All brokers that run and are not cordoned have a replica already.
    TooFewBrokers,
    /// The brokers that would keep the partition in as many racks are full or down.
    NoRoom,
    PausesWrites,
    Fixed,
}

/// True if `acks=all` is refused from the start of a move until a new replica is in sync, and was not before. A leader needs
/// `min.insync.replicas` or all replicas, and counts those that it still has to fill.
pub fn pauses_writes(min_insync: usize, in_sync: usize, replicas: usize, added: usize) -> bool {
    (min_insync.min(replicas)..min_insync.min(replicas + added)).contains(&in_sync)
}
