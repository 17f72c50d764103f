//! One partition as its controller sees it, with the rules of elections: Kafka's `PartitionChangeBuilder`.

use crate::base::TopicId;
use crate::kraft::Record;
use crate::protocol::messages::metadata_records::{PartitionChangeRecord, PartitionRecord};

/// The id of a leader that does not exist.
pub const NOBODY: i32 = -1;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Partition {
    pub replicas: Vec<i32>,
    /// The data directory of each replica.
    pub directories: Vec<TopicId>,
    pub isr: Vec<i32>,
    /// Replicas outside of the ISR that have all committed records (KIP-966).
    pub eligible: Vec<i32>,
    /// The last leader, while the partition has none.
    pub last_leader: Vec<i32>,
    pub leader: i32,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    /// 1 after an unclean election, until the leader says that it has recovered.
    pub recovery: i8,
}

/// The rules of an election.
pub struct Rules<'a> {
    /// True for brokers that are up.
    pub may_lead: &'a dyn Fn(i32) -> bool,
    pub min_insync_replicas: usize,
    /// True if the cluster has eligible leader replicas.
    pub has_eligible: bool,
    /// The place of the replica that should lead, in the list of replicas.
    pub preferred: Option<usize>,
}

impl Partition {
    /// The data directory of a broker's replica.
    pub fn directory_of(&self, broker: i32) -> Option<TopicId> {
        let mut places = self.replicas.iter().zip(&self.directories);
        places
            .find(|(replica, _)| **replica == broker)
            .map(|(_, directory)| *directory)
    }

    /// The replicas that could be elected with the records that they have.
    pub fn trusted(&self) -> impl Iterator<Item = i32> {
        [&self.isr, &self.eligible, &self.last_leader]
            .into_iter()
            .flatten()
            .copied()
    }

    /// The state with another ISR, and with a new leader if the present one may not lead. `unsafe_replica` may have lost
    /// records.
    pub fn changed(
        &self,
        isr: Vec<i32>,
        unsafe_replica: Option<i32>,
        rules: &Rules<'_>,
    ) -> Partition {
        let mut new = Partition {
            isr,
            ..self.clone()
        };
        if rules.has_eligible {
            new.eligible = self.eligible_beside(&new.isr, unsafe_replica, rules);
        }
        let (leader, is_unclean) = self.elect(&new, rules);
        if leader != self.leader {
            if new.eligible.contains(&leader) {
                new.isr = vec![leader];
                new.eligible.retain(|replica| *replica != leader);
            }
            new.leader = leader;
            new.leader_epoch += 1;
            if is_unclean {
                (new.isr, new.eligible, new.recovery) = (vec![leader], Vec::new(), 1);
            }
            if leader != NOBODY {
                new.last_leader.clear();
            } else if rules.has_eligible && self.last_leader.is_empty() {
                new.last_leader = vec![self.leader];
            }
        }
        if new.isr.is_empty() && !rules.has_eligible {
            new.isr = self.isr.clone();
        }
        if new != *self {
            new.partition_epoch += 1;
        }
        new
    }

    /// The state after an unclean election that an administrator has asked for.
    pub(super) fn forced(&self, leader: i32) -> Partition {
        Partition {
            isr: vec![leader],
            eligible: Vec::new(),
            last_leader: Vec::new(),
            leader,
            leader_epoch: self.leader_epoch + 1,
            partition_epoch: self.partition_epoch + 1,
            recovery: 1,
            ..self.clone()
        }
    }

    fn eligible_beside(
        &self,
        isr: &[i32],
        unsafe_replica: Option<i32>,
        rules: &Rules<'_>,
    ) -> Vec<i32> {
        if isr.len() >= rules.min_insync_replicas.min(self.replicas.len()) {
            return Vec::new();
        }
        let is_eligible = |replica: &i32| {
            let was_complete = self.eligible.contains(replica) || self.isr.contains(replica);
            was_complete && !isr.contains(replica) && Some(*replica) != unsafe_replica
        };
        let replicas = self.replicas.iter().copied();
        replicas.filter(is_eligible).collect()
    }

    /// The leader, and whether it may lack records.
    fn elect(&self, new: &Partition, rules: &Rules<'_>) -> (i32, bool) {
        let is_complete = |replica: &i32| match new.isr.is_empty() {
            true => new.eligible.contains(replica),
            false => new.isr.contains(replica),
        };
        let is_valid = |replica: &i32| is_complete(replica) && (rules.may_lead)(*replica);
        let preferred = rules.preferred.map(|place| self.replicas[place]);
        if let Some(leader) = preferred.filter(is_valid) {
            return (leader, false);
        }
        if is_valid(&self.leader) {
            return (self.leader, false);
        }
        if let Some(leader) = self.replicas.iter().find(|it| is_valid(it)) {
            return (*leader, false);
        }
        // If all replicas may have lost records, Kafka trusts the last leader.
        let is_lost = rules.has_eligible && new.isr.is_empty() && new.eligible.is_empty();
        if let (true, [last]) = (is_lost, &*self.last_leader)
            && (rules.may_lead)(*last)
        {
            return (*last, true);
        }
        (NOBODY, false)
    }

    /// The record of a new partition.
    pub fn record(&self, topic_id: TopicId, partition_id: i32) -> Record {
        Record::Partition(PartitionRecord {
            partition_id,
            topic_id,
            replicas: self.replicas.clone(),
            isr: self.isr.clone(),
            leader: self.leader,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            directories: self.directories.clone(),
            ..PartitionRecord::default()
        })
    }

    /// The record of the change from an earlier state.
    pub fn change_from(&self, earlier: &Partition, topic_id: TopicId, partition_id: i32) -> Record {
        fn new<T: PartialEq + Clone>(new: &T, earlier: &T) -> Option<T> {
            (new != earlier).then(|| new.clone())
        }
        tracing::debug!(?topic_id, state = ?self, "a partition changes");
        let mut record = PartitionChangeRecord {
            partition_id,
            topic_id,
            isr: new(&self.isr, &earlier.isr),
            directories: new(&self.directories, &earlier.directories),
            eligible_leader_replicas: new(&self.eligible, &earlier.eligible),
            last_known_elr: new(&self.last_leader, &earlier.last_leader),
            ..PartitionChangeRecord::default()
        };
        if self.leader_epoch != earlier.leader_epoch {
            record.leader = self.leader;
        }
        if self.recovery != earlier.recovery {
            record.leader_recovery_state = self.recovery;
        }
        Record::PartitionChange(record)
    }
}
