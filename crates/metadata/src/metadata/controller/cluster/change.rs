//! One change of a partition. The caller says what it wants. The leader, the eligible leaders and the epochs follow from that.

use super::Decider;
use crate::base::defects::{Defect, has};
use crate::base::{NodeId, TopicId};
use crate::kraft::Record;
use crate::log::Durability;
use crate::metadata::directories::{INCOMPLETE, LOST, UNASSIGNED, is_named};
use crate::metadata::image::ClusterImage;
use crate::metadata::membership::is_own_incarnation;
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

/// The result of an [election that compares logs](super::elections).
#[derive(Clone, Copy)]
pub(super) struct Elected {
    pub broker: i32,
    /// True if the leader may lack committed records.
    pub is_unclean: bool,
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
    /// The brokers that must not lead, although the image has them as active.
    leaving: Vec<i32>,
    /// A broker that may lead, although the image has it as fenced.
    pub returning: Option<i32>,
    /// The brokers that are not eligible any more, unless their logs prove it.
    pub unproven: Vec<i32>,
    pub elected: Option<Elected>,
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
            leaving: Vec::new(),
            returning: None,
            unproven: Vec::new(),
            elected: None,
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
        self.leaving.push(broker);
    }

    /// Takes several brokers out of the ISR in one step. If none is left, all of them have the committed records.
    pub(super) fn drop_brokers(&mut self, brokers: &[i32]) {
        brokers.iter().for_each(|it| self.drop_broker(*it));
        // Eligible leaders outlast an election, but a single leader that may commit alone makes them outdated at once.
        if self.min_in_sync() <= 1 {
            self.unproven = without(brokers, &[self.info.leader.get()]);
        }
    }

    /// True if the partition has several replicas, and Ringlog's brokers report their logs for its next election.
    pub(super) fn awaits_reports(&self) -> bool {
        let reports = |it: &i32| self.may_lead(*it) && is_ringlog_broker(self.image, *it);
        self.replicas.len() > 1 && self.replicas.iter().any(reports)
    }

    /// The record of the change. `None` if nothing changes.
    pub(super) fn record(mut self) -> Option<PartitionChangeRecord> {
        self.finish_reassignment();
        let (old_leader, old_isr) = (self.info.leader.get(), ids(&self.info.isr));
        let has_eligible = self.image.has_eligible_leaders();
        let (mut unproven, mut eligible): (Vec<_>, Vec<_>) =
            (self.eligible(&old_isr).into_iter()).partition(|it| self.unproven.contains(it));
        let (leader, is_unclean) = self.elect(&eligible);
        if leader != old_leader && leader >= 0 && (is_unclean || !self.isr.contains(&leader)) {
            self.isr = vec![leader];
            let was_eligible = !is_unclean && eligible.contains(&leader);
            eligible.retain(|it| was_eligible && *it != leader);
            unproven.retain(|_| was_eligible);
            self.is_recovering |= is_unclean;
        }
        if !has_eligible {
            self.isr = self.isr_without_eligible(leader, &old_isr);
            self.note_unproven_isr(leader);
        }
        let old_replicas = ids(&self.info.replicas);
        let shrinks_in_epoch = self.image.metadata_version() >= SHRINKS_IN_EPOCH_SINCE;
        let begins_epoch = leader != old_leader
            || !has_all(&self.replicas, &old_replicas)
            || !shrinks_in_epoch && !has_all(&self.isr, &old_isr);
        let last_known = self.last_known(leader, begins_epoch, &unproven);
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

    /// The new ISR in a cluster without eligible leaders, where nothing else remembers who has all committed records.
    fn isr_without_eligible(&self, leader: i32, old_isr: &[i32]) -> Vec<i32> {
        let mut isr = self.isr.clone();
        let was_leaderless = self.info.leader.get() == NO_LEADER;
        let has_marked = old_isr.iter().any(|it| self.is_incomplete(*it));
        if leader == NO_LEADER && (was_leaderless || has_marked) {
            // A replica that restarts before it has cleared its mark needs a leader to clear it. So the others stay candidates.
            let may_lack_records = |it: i32| {
                self.moved == Some((it, INCOMPLETE))
                    || self.unproven.contains(&it) && (self.is_incomplete(it) || !self.syncs(it))
            };
            let stays =
                |it: &i32| isr.contains(it) || self.keeps_copy(*it) && !may_lack_records(*it);
            let kept = old_isr.iter().copied().filter(stays);
            isr = kept.chain(without(&isr, old_isr)).collect();
        } else if was_leaderless {
            // The new leader must not wait for the candidates that are still away.
            isr.retain(|it| *it == leader || self.may_lead(*it));
        }
        if isr.is_empty() {
            return old_isr.to_vec();
        }
        isr
    }

    /// Begins or ends the state of [`has_unproven_isr`].
    fn note_unproven_isr(&mut self, leader: i32) {
        if let Some(elected) = self.elected {
            (self.isr, self.is_recovering) = (vec![leader], elected.is_unclean);
        }
        let has_crashed = |it: &i32| self.unproven.contains(it) && self.syncs(*it);
        self.is_recovering |= leader == NO_LEADER
            && self.replicas.len() > 1
            && self.isr.iter().any(has_crashed)
            && !has(Defect::LastInSyncIsNotCompared);
    }

    /// True if a replica is marked as incomplete after this change. It clears the mark shortly after it has joined the ISR.
    pub(super) fn is_incomplete(&self, broker: i32) -> bool {
        match self.moved {
            Some((moved, directory)) if moved == broker => directory == INCOMPLETE,
            _ => self.info.reported_directory(NodeId(broker)) == Some(INCOMPLETE),
        }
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
        if has_all(&isr, awaited) && isr.iter().any(|it| !self.is_incomplete(*it)) {
            (self.isr, self.replicas) = (isr, replicas);
            self.adding.clear();
            self.removing.clear();
        }
    }

    /// The leader counts the replicas of this partition, with those that a reassignment adds or removes.
    fn min_in_sync(&self) -> usize {
        let factor = self.replicas.len();
        factor.min(self.topic.config.min_insync_replicas as usize)
    }

    /// Below `min.insync.replicas`, the high watermark rests. So whoever leaves the ISR then has all committed records.
    fn eligible(&self, old_isr: &[i32]) -> Vec<i32> {
        let enough = self.min_in_sync();
        let mut eligible = match self.image.has_eligible_leaders() {
            true if self.isr.len() < enough || has(Defect::EveryLeaverIsEligible) => {
                without(&[&self.standing.eligible, old_isr].concat(), &self.isr)
            }
            // The feature was turned off while the partition had no leader.
            false if old_isr.is_empty() => self.standing.eligible.clone(),
            _ => Vec::new(),
        };
        eligible.retain(|it| self.keeps_copy(*it));
        eligible.sort_unstable();
        eligible.dedup();
        eligible
    }

    /// The last leader, if there is none now, and the replicas that were eligible until a crash and had synced their records.
    fn last_known(&self, leader: i32, begins_epoch: bool, unproven: &[i32]) -> Vec<i32> {
        let has_eligible = self.image.has_eligible_leaders();
        let old_leader = self.info.leader.get();
        // Among Kafka's brokers, the list has only the last leader.
        let has_ringlog = (self.replicas.iter()).any(|it| is_ringlog_broker(self.image, *it));
        let mut last_known = self.standing.last_known_eligible.clone();
        last_known.retain(|it| self.keeps_copy(*it));
        if has_eligible && begins_epoch && leader >= 0 {
            last_known.clear();
        }
        let could_commit =
            old_leader >= 0 && (!has_eligible || self.info.isr.len() >= self.min_in_sync());
        let can_commit = leader >= 0 && self.isr.len() >= self.min_in_sync();
        let is_outdated = |it: &i32| could_commit || can_commit || self.isr.contains(it);
        if has_ringlog && old_leader >= 0 {
            last_known.retain(|it| !is_outdated(it));
        }
        if !has_eligible {
            return last_known;
        }
        let takes_leader = has_ringlog || last_known.is_empty();
        if leader == NO_LEADER && takes_leader && self.keeps_copy(old_leader) {
            last_known.retain(|it| *it != old_leader);
            last_known.insert(0, old_leader);
        }
        let synced = unproven.iter().filter(|it| !can_commit && self.syncs(**it));
        let synced = Vec::from_iter(synced.copied());
        let added = without(&synced, &last_known);
        [last_known, added].concat()
    }

    /// True if a broker's acknowledgements outlast a crash, as far as the controller knows its settings.
    fn syncs(&self, broker: i32) -> bool {
        self.topic.config.durability == Durability::Fsync && is_ringlog_broker(self.image, broker)
    }

    /// True if a broker has a replica before and after this change. A removed replica is deleted, and an added one begins empty.
    fn keeps_copy(&self, broker: i32) -> bool {
        self.replicas.contains(&broker) && self.info.replicas.contains(&NodeId(broker))
    }

    /// The next leader, and whether it may lack committed records.
    fn elect(&self, eligible: &[i32]) -> (i32, bool) {
        if let Some(elected) = self.elected {
            return (elected.broker, elected.is_unclean);
        }
        if has_unproven_isr(self.image, self.info) && self.awaits_reports() {
            return (NO_LEADER, false);
        }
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
        if self.awaits_reports() && !has(Defect::AnyReplicaIsElected) {
            return (NO_LEADER, false);
        }
        if let [last] = self.standing.last_known_eligible[..]
            && self.image.has_eligible_leaders()
            && complete.is_empty()
            && self.keeps_copy(last)
            && self.may_lead(last)
        {
            return (last, !self.syncs(last));
        }
        let any = self.replicas.iter().find(|it| self.may_lead(**it));
        match any.filter(|_| self.choice == Choice::Unclean || has(Defect::AnyReplicaIsElected)) {
            Some(any) => (*any, true),
            None => (NO_LEADER, false),
        }
    }

    pub(super) fn may_lead(&self, broker: i32) -> bool {
        let node = NodeId(broker);
        let runs = Some(broker) == self.returning || self.image.active_epoch(node).is_some();
        let directory = self.info.reported_directory(node).unwrap_or(UNASSIGNED);
        runs && !self.leaving.contains(&broker) && is_online(self.image, node, directory)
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

/// True if the last member of an ISR has crashed, in a cluster without eligible leaders. It has to stay in the ISR there, and the
/// recovery state is the only field that can remember the crash. Kafka's controller elects that member as usual.
pub(super) fn has_unproven_isr(image: &ClusterImage, info: &PartitionInfo) -> bool {
    let is_recovering = info.standing.as_ref().is_some_and(|it| it.is_recovering);
    is_recovering && info.leader.get() == NO_LEADER && !image.has_eligible_leaders()
}

/// True if the registered process of a broker is Ringlog.
pub(super) fn is_ringlog_broker(image: &ClusterImage, broker: i32) -> bool {
    let registration = image.registration(NodeId(broker));
    registration.is_some_and(|it| is_own_incarnation(it.incarnation_id))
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
