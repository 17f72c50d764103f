//! This node's replicas of partitions without a leader. The shards note where their logs end, and the thread that sends
//! heartbeats reports that to the controller.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use crate::base::{TopicPartition, lock};
use crate::protocol::messages::ringlog_log_ends::ReplicaLogEnd;

#[derive(Debug, Default)]
pub struct LeaderlessReplicas(Mutex<Replicas>);

#[derive(Debug, Default)]
struct Replicas {
    by_partition: BTreeMap<TopicPartition, LeaderlessReplica>,
    /// The number of changes so far.
    version: u64,
}

#[derive(Debug)]
struct LeaderlessReplica {
    end: ReplicaLogEnd,
    is_loss_accepted: bool,
}

impl LeaderlessReplicas {
    /// Notes the end of a replica's log, or with `None`, that its partition has a leader or is gone.
    pub fn set(&self, id: TopicPartition, end: Option<ReplicaLogEnd>) {
        let mut replicas = self.lock();
        if replicas.by_partition.get(&id).map(|it| &it.end) == end.as_ref() {
            return;
        }
        replicas.version += 1;
        let replica = end.map(|end| LeaderlessReplica {
            end,
            is_loss_accepted: false,
        });
        match replica {
            Some(replica) => replicas.by_partition.insert(id, replica),
            None => replicas.by_partition.remove(&id),
        };
    }

    /// A number that changes with the replicas, and whether there are any.
    pub fn version(&self) -> (u64, bool) {
        let replicas = self.lock();
        (replicas.version, !replicas.by_partition.is_empty())
    }

    pub fn log_ends(&self) -> Vec<ReplicaLogEnd> {
        let replicas = self.lock();
        let all = replicas.by_partition.values();
        all.map(|it| it.end.clone()).collect()
    }

    /// Lets a replica be elected although it lacks records, until the partition's next leader epoch. False if the partition
    /// has a leader.
    pub fn accept_loss(&self, id: TopicPartition) -> bool {
        let mut replicas = self.lock();
        let replica = replicas.by_partition.get_mut(&id);
        replica.map(|it| it.is_loss_accepted = true).is_some()
    }

    pub fn is_loss_accepted(&self, id: TopicPartition) -> bool {
        let replicas = self.lock();
        let replica = replicas.by_partition.get(&id);
        replica.is_some_and(|it| it.is_loss_accepted)
    }

    fn lock(&self) -> MutexGuard<'_, Replicas> {
        lock(&self.0)
    }
}
