//! One change of a partition. The caller says what it wants. The leader, the eligible leaders and the epochs follow from that.

use super::Decider;
use crate::base::defects::{Defect, has};
use crate::base::{NodeId, TopicId};
use crate::kraft::Record;
use crate::metadata::directories::{LOST, UNASSIGNED, is_named};
use crate::metadata::image::ClusterImage;
use crate::metadata::partition_record::{NO_LEADER, SAME_LEADER, ids};
use crate::metadata::topic::{PartitionInfo, Standing, Topic};
use crate::protocol::messages::metadata_records::PartitionChangeRecord;

/// From this `metadata.version` on, a smaller ISR keeps the leader epoch.
const SHRINKS_IN_EPOCH_SINCE: i16 = 12;

/// Who may take over from a leader.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Choice {
    /// A replica with all committed records, if the leader cannot stay.
    Clean,
    /// The same, but the first replica even if the leader could stay.
    Preferred,
    /// Any replica, if no other is left.
    Unclean,
}

/// The wanted state of a partition. It begins as the present one.
pub(super) struct Change<'a> {
    image: &'a ClusterImage,
    topic: &'a Topic,
    index: i32,
    info: &'a PartitionInfo,
    standing: &'a Standing,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
    pub is_recovering: bool,
    pub choice: Choice,
    /// A broker that must not lead, although the image has it as active.
    pub leaving: Option<i32>,
    /// A broker that may lead, although the image has it as fenced.
    pub returning: Option<i32>,
    /// A broker that may have lost records.
    pub crashed: Option<i32>,
    /// The new data directory of one replica.
    pub moved: Option<(i32, TopicId)>,
}

impl<'a> Decider<'a> {
    /// `None` if the topic lacks the partition.
    pub(super) fn change(self, topic: &'a Topic, index: i32) -> Option<Change<'a>> {
        let info = topic.partitions.get(usize::try_from(index).ok()?)?;
        let standing = info.standing.as_deref()?;
        Some(Change {
            image: self.image,
            topic,
            index,
            info,
            standing,
            replicas: ids(&info.replicas),
            isr: ids(&info.isr),
            adding: standing.adding.clone(),
            removing: standing.removing.clone(),
            is_recovering: standing.is_recovering,
            choice: Choice::Clean,
            leaving: None,
            returning: None,
            crashed: None,
            moved: None,
        })
    }

    /// The choice that the settings of a topic allow.
    pub(super) fn choice(self, topic: &Topic) -> Choice {
        match self.may_be_unclean && topic.allows_unclean_election(self.image.settings()) {
            true => Choice::Unclean,
            false => Choice::Clean,
        }
    }

    /// Changes all partitions that `is_meant` selects.
    pub(super) fn change_all(
        self,
        is_meant: impl Fn(&PartitionInfo) -> bool,
        want: impl Fn(&mut Change<'_>),
    ) -> impl Iterator<Item = Record> {
        let partitions = self.image.topics().flat_map(|topic| {
            let indexed = (0..).zip(&topic.partitions);
            indexed.map(move |(index, info)| (topic, index, info))
        });
        partitions.filter_map(move |(topic, index, info)| {
            let mut change = is_meant(info).then(|| self.change(topic, index))??;
            change.choice = self.choice(topic);
            want(&mut change);
            change.record().map(Record::PartitionChange)
        })
    }
}

impl Change<'_> {
    /// Takes a broker out of the ISR, and of the candidates.
    pub(super) fn drop_broker(&mut self, broker: i32) {
        self.isr.retain(|it| *it != broker);
        self.leaving = Some(broker);
    }

    /// The record of the change. `None` if nothing changes.
    pub(super) fn record(mut self) -> Option<PartitionChangeRecord> {
        self.finish_reassignment();
        let (old_leader, old_isr) = (self.info.leader.get(), ids(&self.info.isr));
        let has_eligible = self.image.has_eligible_leaders();
        let mut eligible = self.eligible(&old_isr);
        let (leader, is_unclean) = self.elect(&eligible);
        if leader != old_leader && (is_unclean || eligible.contains(&leader)) {
            self.isr = vec![leader];
            eligible.retain(|it| !is_unclean && *it != leader);
            self.is_recovering |= is_unclean;
        }
        if self.isr.is_empty() && !has_eligible {
            // Nothing else remembers who has all records.
            self.isr.clone_from(&old_isr);
        }
        let old_replicas = ids(&self.info.replicas);
        let shrinks_in_epoch = self.image.metadata_version() >= SHRINKS_IN_EPOCH_SINCE;
        let begins_epoch = leader != old_leader
            || !has_all(&self.replicas, &old_replicas)
            || !shrinks_in_epoch && !has_all(&self.isr, &old_isr);
        let mut last_known = self.standing.last_known_eligible.clone();
        last_known.retain(|it| self.keeps_copy(*it));
        if has_eligible && begins_epoch && leader >= 0 {
            last_known.clear();
        } else if has_eligible && leader == NO_LEADER && last_known.is_empty() {
            last_known.extend(Some(old_leader).filter(|it| self.keeps_copy(*it)));
        }
        let same = PartitionChangeRecord {
            partition_id: self.index,
            topic_id: self.topic.id,
            ..PartitionChangeRecord::default()
        };
        let record = PartitionChangeRecord {
            leader: if begins_epoch { leader } else { SAME_LEADER },
            directories: self.directories(&old_replicas),
            leader_recovery_state: match self.is_recovering == self.standing.is_recovering {
                true => same.leader_recovery_state,
                false => self.is_recovering.into(),
            },
            last_known_elr: if_new(last_known, &self.standing.last_known_eligible),
            eligible_leader_replicas: if_new(eligible, &self.standing.eligible),
            isr: if_new(self.isr, &old_isr),
            replicas: if_new(self.replicas, &old_replicas),
            adding_replicas: if_new(self.adding, &self.standing.adding),
            removing_replicas: if_new(self.removing, &self.standing.removing),
            ..same.clone()
        };
        (record != same).then_some(record)
    }

    /// A reassignment ends once its new replicas are in sync. One that leaves fewer replicas waits for all that stay.
    fn finish_reassignment(&mut self) {
        if self.adding.is_empty() && self.removing.is_empty() {
            return;
        }
        let isr = without(&self.isr, &self.removing);
        let replicas = without(&self.replicas, &self.removing);
        let awaited = match self.adding.len() < self.removing.len() {
            true => &replicas,
            false => &self.adding,
        };
        if has_all(&isr, awaited) && !isr.is_empty() {
            (self.isr, self.replicas) = (isr, replicas);
            self.adding.clear();
            self.removing.clear();
        }
    }

    /// Below `min.insync.replicas`, the high watermark rests. So whoever leaves the ISR then has all committed records.
    fn eligible(&self, old_isr: &[i32]) -> Vec<i32> {
        // The leader counts the replicas of this partition, with those that a reassignment adds or removes.
        let factor = self.replicas.len();
        let enough = factor.min(self.topic.config.min_insync_replicas as usize);
        let mut eligible = match self.image.has_eligible_leaders() {
            true if self.isr.len() < enough || has(Defect::EveryLeaverIsEligible) => {
                without(&[&self.standing.eligible, old_isr].concat(), &self.isr)
            }
            // The feature was turned off while the partition had no leader.
            false if old_isr.is_empty() => self.standing.eligible.clone(),
            _ => Vec::new(),
        };
        eligible.retain(|it| Some(*it) != self.crashed && self.keeps_copy(*it));
        eligible.sort_unstable();
        eligible.dedup();
        eligible
    }

    /// True if a broker has a replica before and after this change. A removed replica is deleted, and an added one begins empty.
    fn keeps_copy(&self, broker: i32) -> bool {
        self.replicas.contains(&broker) && self.info.replicas.contains(&NodeId(broker))
    }

    /// The next leader, and whether it may lack committed records.
    fn elect(&self, eligible: &[i32]) -> (i32, bool) {
        let complete = match self.isr.is_empty() {
            true => eligible,
            false => &self.isr,
        };
        let preferred = self.replicas.first().copied();
        let preferred = preferred.filter(|_| self.choice == Choice::Preferred);
        let first = preferred.into_iter().chain([self.info.leader.get()]);
        let mut in_order = first.chain(self.replicas.iter().copied());
        if let Some(clean) = in_order.find(|it| complete.contains(it) && self.may_lead(*it)) {
            return (clean, false);
        }
        if let [last] = self.standing.last_known_eligible[..]
            && self.image.has_eligible_leaders()
            && complete.is_empty()
            && self.keeps_copy(last)
            && self.may_lead(last)
        {
            return (last, true);
        }
        let any = self.replicas.iter().find(|it| self.may_lead(**it));
        match any.filter(|_| self.choice == Choice::Unclean || has(Defect::AnyReplicaIsElected)) {
            Some(any) => (*any, true),
            None => (NO_LEADER, false),
        }
    }

    fn may_lead(&self, broker: i32) -> bool {
        let node = NodeId(broker);
        let runs = Some(broker) == self.returning || self.image.active_epoch(node).is_some();
        let directory = self.info.reported_directory(node).unwrap_or(UNASSIGNED);
        runs && Some(broker) != self.leaving && is_online(self.image, node, directory)
    }

    /// The directories of the replicas, if they change.
    fn directories(&self, old_replicas: &[i32]) -> Option<Vec<TopicId>> {
        // A partition from before the log named directories has none.
        let old = |broker: &i32| {
            let known = self.info.reported_directory(NodeId(*broker));
            known.unwrap_or(TopicId::ZERO)
        };
        let new = |broker: &i32| match self.moved {
            Some((moved, directory)) if moved == *broker => directory,
            _ if old_replicas.contains(broker) => old(broker),
            _ => first_directory(self.image, NodeId(*broker)),
        };
        let stays = self.moved.is_none() && self.replicas == old_replicas;
        if stays || !self.image.names_directories() {
            return None;
        }
        let before = Vec::from_iter(old_replicas.iter().map(old));
        if_new(self.replicas.iter().map(new).collect(), &before)
    }
}

/// True unless a broker's directory has failed, or is none of its own.
pub(super) fn is_online(image: &ClusterImage, node: NodeId, directory: TopicId) -> bool {
    let has =
        |known: &[TopicId]| !is_named(directory) || known.is_empty() || known.contains(&directory);
    directory != LOST && image.registration(node).is_some_and(|it| has(&it.log_dirs))
}

/// The directory of a new replica. A broker with several reports its choice later.
pub(super) fn first_directory(image: &ClusterImage, node: NodeId) -> TopicId {
    match image.registration(node).map(|it| &it.log_dirs[..]) {
        Some([]) => TopicId::ZERO,
        Some([only]) => *only,
        _ => UNASSIGNED,
    }
}

pub(super) fn without(all: &[i32], others: &[i32]) -> Vec<i32> {
    all.iter()
        .copied()
        .filter(|it| !others.contains(it))
        .collect()
}

pub(super) fn has_all(all: &[i32], some: &[i32]) -> bool {
    some.iter().all(|it| all.contains(it))
}

fn if_new<T: PartialEq>(new: Vec<T>, old: &[T]) -> Option<Vec<T>> {
    (new != old).then_some(new)
}
