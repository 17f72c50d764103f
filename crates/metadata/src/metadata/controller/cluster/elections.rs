//! Elections that compare the logs of replicas. Ringlog's brokers report where their replicas of leaderless partitions end.
//!
//! **After a crash**, a replica that had all committed records still has them if they were synced. The metadata lists such
//! replicas as last known eligible leaders. But a snapshot of a running disk looks exactly like that disk after a crash, and any
//! number of them may have been restored. So the election waits for every replica that may be intact, and takes the most complete
//! log of those listed. Any other replica wins only if its log continues that one, or has committed records of a later epoch.
//!
//! **An unclean election** takes the most complete log, too. Only an operator's request elects a replica that has lost its files.

use std::collections::BTreeMap;

use super::change::{Choice, Elected, has_unproven_isr, is_online, is_ringlog_broker};
use super::{Decider, Election, registered};
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, MonoMs, NodeId, PartitionIndex, TopicPartition};
use crate::kraft::Record;
use crate::limits::{
    ABSENT_REPLICA_WAIT_MS, ELECTION_CHECK_MS, LOG_END_WAIT_MS, REPORTED_EPOCHS_MAX,
    STARTING_REPLICA_WAIT_MS,
};
use crate::log::Durability;
use crate::metadata::controller::ApiError;
use crate::metadata::directories::{LOST, UNASSIGNED};
use crate::metadata::image::ClusterImage;
use crate::metadata::log_end::{LogEnd, most_complete};
use crate::metadata::membership::records_starts;
use crate::metadata::partition_record::ids;
use crate::metadata::topic::{PartitionInfo, Topic};
use crate::protocol::ErrorCode;
use crate::protocol::messages::RinglogLogEndsRequest;
use crate::protocol::messages::ringlog_log_ends::{ReplicaEpoch, ReplicaLogEnd};

/// What the active controller knows for these elections. Brokers repeat their reports, so none of it is stored.
#[derive(Default)]
pub struct Elections {
    reports: BTreeMap<NodeId, BrokerReport>,
    /// The elections that wait for replicas or reports, and since when.
    waiting: BTreeMap<(TopicPartition, LeaderEpoch), MonoMs>,
    /// The same for the elections that an operator has requested.
    requested: BTreeMap<(TopicPartition, LeaderEpoch), MonoMs>,
    /// The time of the last check, and the version of the image then.
    checked: (MonoMs, i64),
}

#[derive(PartialEq)]
struct BrokerReport {
    broker_epoch: i64,
    replicas: BTreeMap<TopicPartition, ReplicaLogEnd>,
}

/// A replica on an active broker.
#[derive(Clone, Copy)]
struct Candidate<'a> {
    broker: i32,
    /// `None` for Kafka's brokers, and until the report arrives.
    report: Option<&'a ReplicaLogEnd>,
    /// Its data directory is missing, or it lacks records that it once had.
    is_incomplete: bool,
}

/// A partition without a leader, with a replica on a Ringlog broker.
struct Leaderless<'a> {
    decider: Decider<'a>,
    topic: &'a Topic,
    info: &'a PartitionInfo,
    id: TopicPartition,
    /// In the order of the replicas.
    candidates: Vec<Candidate<'a>>,
    /// The replicas that may be intact, and cannot be compared or elected yet.
    awaited: Vec<NodeId>,
}

impl Elections {
    /// Replaces the report of a broker. Returns false if it only repeats the last one.
    pub fn take_report(
        &mut self,
        image: &ClusterImage,
        request: RinglogLogEndsRequest,
    ) -> Result<bool, ErrorCode> {
        registered(image, request.broker_id, request.broker_epoch)?;
        let replicas = request.replicas.into_iter().map(|it| {
            let (topic, partition) = (it.topic_id, PartitionIndex(it.partition));
            (TopicPartition { topic, partition }, it)
        });
        let report = BrokerReport {
            broker_epoch: request.broker_epoch,
            replicas: replicas.collect(),
        };
        let broker = NodeId(request.broker_id);
        let is_new = self.reports.get(&broker) != Some(&report);
        self.reports.insert(broker, report);
        Ok(is_new)
    }

    /// True if time or a change of the metadata may have made an election possible.
    pub fn is_due(&self, image: &ClusterImage, now: MonoMs) -> bool {
        let (time, version) = self.checked;
        let has_news = !self.reports.is_empty() && version != image.version();
        (has_news || !self.waiting.is_empty()) && now >= time.plus_ms(ELECTION_CHECK_MS)
    }

    /// Holds the elections that need no operator. This looks at all partitions. `has_session` is true for a broker that sends
    /// heartbeats, even if it is still fenced.
    pub fn hold(
        &mut self,
        decider: Decider<'_>,
        now: MonoMs,
        has_session: impl Fn(NodeId) -> bool,
    ) -> Vec<Record> {
        let image = decider.image;
        self.forget_outdated(image);
        let (mut records, mut waiting) = (Vec::new(), BTreeMap::new());
        for topic in image.topics() {
            for (id, info) in topic.partitions_with_ids() {
                let Some(partition) = self.leaderless(decider, topic, id, info) else {
                    continue;
                };
                let Some((elected, wait_ms)) = partition.automatic_choice(&has_session) else {
                    continue;
                };
                let key = (id, info.leader_epoch);
                let since = self.waiting.get(&key).copied().unwrap_or(now);
                if now < since.plus_ms(wait_ms) {
                    waiting.insert(key, since);
                } else {
                    records.extend(partition.record(elected));
                }
            }
        }
        self.waiting = waiting;
        self.checked = (now, image.version());
        records
    }

    /// Holds the unclean election that an operator has requested.
    pub fn force(
        &mut self,
        decider: Decider<'_>,
        now: MonoMs,
        name: &str,
        index: i32,
    ) -> Result<Record, ApiError> {
        let found = decider.image.topic(name).and_then(|topic| {
            let partition = PartitionIndex(index);
            let id = TopicPartition {
                topic: topic.id,
                partition,
            };
            self.leaderless(decider, topic, id, topic.partition(partition)?)
        });
        let Some(partition) = found else {
            return decider.elect(name, index, Election::Unclean);
        };
        let key = (partition.id, partition.info.leader_epoch);
        let unreported = partition.unreported();
        let chosen = best_candidate(&partition.candidates);
        let record = chosen.and_then(|it| partition.record(it.elected(true)));
        let unavailable = |why| ApiError::new(ErrorCode::EligibleLeadersNotAvailable, why);
        if let Some(broker) = unreported {
            let since = *self.requested.entry(key).or_insert(now);
            if now < since.plus_ms(LOG_END_WAIT_MS) {
                return Err(unavailable(format!(
                    "Broker {broker} has not reported the end of its log yet. Try again in {} seconds.",
                    LOG_END_WAIT_MS / 1000
                )));
            }
        }
        record.ok_or_else(|| {
            unavailable("Eligible topic partition leaders are not available.".to_owned())
        })
    }

    fn forget_outdated(&mut self, image: &ClusterImage) {
        let is_current = |id: &TopicPartition, epoch: LeaderEpoch| {
            let info = image.partition(id.topic, id.partition);
            info.is_some_and(|it| it.leader.get() < 0 && it.leader_epoch == epoch)
        };
        self.requested
            .retain(|(id, epoch), _| is_current(id, *epoch));
        self.reports.retain(|node, report| {
            let replicas = &mut report.replicas;
            replicas.retain(|id, it| is_current(id, LeaderEpoch(it.leader_epoch)));
            !replicas.is_empty() && registered(image, node.get(), report.broker_epoch).is_ok()
        });
    }

    /// `None` if the partition has a leader, or only replicas on Kafka's brokers.
    fn leaderless<'a>(
        &'a self,
        decider: Decider<'a>,
        topic: &'a Topic,
        id: TopicPartition,
        info: &'a PartitionInfo,
    ) -> Option<Leaderless<'a>> {
        let image = decider.image;
        let is_ringlog = |node: &NodeId| is_ringlog_broker(image, node.get());
        if info.leader.get() >= 0 || !info.replicas.iter().any(is_ringlog) {
            return None;
        }
        let change = decider.change(topic, id.partition.get())?;
        let standing = info.standing.as_deref()?;
        let (mut candidates, mut awaited) = (Vec::new(), Vec::new());
        for node in info.replicas.iter().copied() {
            let Some(registration) = image.registration(node) else {
                continue;
            };
            let directory = info.reported_directory(node).unwrap_or(UNASSIGNED);
            // A replica that reports a lost directory returns by itself if it can.
            let has_left = directory == LOST;
            let has_files = has_left || is_online(image, node, directory);
            if image.active_epoch(node).is_none() {
                // Kafka's brokers report no logs, so only an eligible one settles anything.
                let may_help = is_ringlog(&node) || standing.eligible.contains(&node.get());
                awaited.extend((has_files && may_help).then_some(node));
                continue;
            }
            let report = self.reports.get(&node);
            let report = report.filter(|it| it.broker_epoch == registration.broker_epoch);
            let report = report.and_then(|it| it.replicas.get(&id));
            let report = report.filter(|it| it.leader_epoch == info.leader_epoch.get());
            let is_incomplete = !change.may_lead(node.get());
            let is_usable = report.map_or(is_ringlog(&node) || !is_incomplete, |it| {
                it.end_offset >= 0 && is_online(image, node, it.directory)
            });
            let is_awaited = match report {
                Some(report) => has_left && is_usable && !report.is_damaged,
                // The releases that record their starts also report their logs.
                None => has_files && records_starts(registration.incarnation_id),
            };
            awaited.extend(is_awaited.then_some(node));
            candidates.extend((is_usable && !has_left).then_some(Candidate {
                broker: node.get(),
                report,
                is_incomplete,
            }));
        }
        Some(Leaderless {
            decider,
            topic,
            info,
            id,
            candidates,
            awaited,
        })
    }
}

impl Leaderless<'_> {
    /// The next leader, and how long the election waits for better knowledge. `None` if only news can end the wait.
    fn automatic_choice(&self, has_session: impl Fn(NodeId) -> bool) -> Option<(Elected, i64)> {
        let image = self.decider.image;
        let standing = self.info.standing.as_deref()?;
        let online = self.candidates.iter().filter(|it| !it.is_incomplete);
        let online = Vec::from_iter(online.copied());
        let last_known = if image.has_eligible_leaders() && self.info.isr.is_empty() {
            standing.last_known_eligible.clone()
        } else if has_unproven_isr(image, self.info) {
            ids(&self.info.isr)
        } else {
            Vec::new()
        };
        let is_proven = |it: &&Candidate<'_>| {
            self.topic.config.durability == Durability::Fsync
                && !has(Defect::CrashedReplicasWait)
                && last_known.contains(&it.broker)
                && it.report.is_some_and(|it| it.is_synced && !it.is_damaged)
        };
        let proven = Vec::from_iter(online.iter().filter(is_proven).copied());
        // As in Kafka, the last leader returns once no replica is known to be better.
        let last_leader = last_known.first().filter(|_| standing.eligible.is_empty());
        let last_leader = online.iter().find(|it| Some(&it.broker) == last_leader);
        let trusted = best_reported(&proven).or(last_leader.copied());
        let leader = match trusted {
            Some(trusted) => best_continuation(&online, trusted),
            None => best_candidate(&online)?,
        };
        let is_awaited = |node: &NodeId| {
            let was_complete = last_known.iter().chain(&standing.eligible);
            !has(Defect::OnlyInSyncReplicasAreAwaited)
                || was_complete.copied().any(|it| it == node.get())
        };
        let is_settled = trusted.is_some()
            && (!self.awaited.iter().any(is_awaited) || has(Defect::AbsentReplicasTimeOut))
            && !online.iter().any(|it| is_far_ahead(it, &leader));
        if !is_settled && self.decider.choice(self.topic) != Choice::Unclean {
            return None;
        }
        let is_one_starting = self.awaited.iter().any(|node| {
            has_session(*node) && image.registration(*node).is_some_and(|it| it.fenced)
        });
        let wait_ms = if trusted.is_some() && is_one_starting {
            STARTING_REPLICA_WAIT_MS
        } else if self.unreported().is_some() {
            LOG_END_WAIT_MS
        } else if is_one_starting || trusted.is_some() && !self.awaited.is_empty() {
            ABSENT_REPLICA_WAIT_MS
        } else {
            0
        };
        Some((leader.elected(proven.is_empty()), wait_ms))
    }

    /// A Ringlog broker whose report is missing. Earlier releases send none.
    fn unreported(&self) -> Option<i32> {
        let missing = self.candidates.iter().filter(|it| it.report.is_none());
        let mut brokers = missing.map(|it| it.broker);
        brokers.find(|it| is_ringlog_broker(self.decider.image, *it))
    }

    fn record(&self, elected: Elected) -> Option<Record> {
        let mut change = self.decider.change(self.topic, self.id.partition.get())?;
        let mut candidates = self.candidates.iter();
        let leader = candidates.find(|it| it.broker == elected.broker)?;
        if leader.is_incomplete {
            change.moved = Some((leader.broker, leader.report?.directory));
        }
        change.elected = Some(elected);
        change.record().map(Record::PartitionChange)
    }
}

impl Candidate<'_> {
    fn elected(&self, is_unclean: bool) -> Elected {
        let broker = self.broker;
        Elected { broker, is_unclean }
    }
}

/// The candidate with the most complete log among those that have reported.
fn best_reported<'a>(candidates: &[Candidate<'a>]) -> Option<Candidate<'a>> {
    let reported = candidates.iter().filter_map(|it| Some((*it, it.report?)));
    if has(Defect::ElectionsIgnoreLogEnds) {
        return reported.map(|it| it.0).next();
    }
    let best = most_complete(reported, |(candidate, report)| {
        let end = LogEnd::new(report.last_epoch, report.end_offset);
        (end, !candidate.is_incomplete && !report.is_damaged)
    });
    best.map(|it| it.0)
}

/// The most complete log among a trusted replica and the intact replicas that have all of its records.
///
/// A later epoch alone does not show that. A leader commits the records of earlier epochs without writing one of its own, so a
/// deposed leader may end with a later epoch and still lack them. A committed record of a later epoch does.
fn best_continuation<'a>(candidates: &[Candidate<'a>], trusted: Candidate<'a>) -> Candidate<'a> {
    let is_rival = |it: &&Candidate<'_>| {
        let logs = it.report.zip(trusted.report);
        it.broker == trusted.broker
            || has(Defect::LaterEpochsWin)
            || logs.is_some_and(|(log, prefix)| {
                !log.is_damaged && (contains(log, prefix) || has_committed_since(log, prefix))
            })
    };
    let rivals = Vec::from_iter(candidates.iter().filter(is_rival).copied());
    best_reported(&rivals).unwrap_or(trusted)
}

/// True if a log has reached the last record of another log, in the same epoch.
fn contains(log: &ReplicaLogEnd, prefix: &ReplicaLogEnd) -> bool {
    let covering = log
        .epochs
        .iter()
        .rfind(|it| it.start_offset < prefix.end_offset);
    // Unless the report was cut short, the log begins after that record.
    let is_whole = log.epochs.len() < REPORTED_EPOCHS_MAX || prefix.end_offset == 0;
    log.end_offset >= prefix.end_offset
        && covering.map_or(is_whole, |it| it.epoch == prefix.last_epoch)
}

/// True if a log has a committed record of a later epoch than the last record of another log. That one is an old snapshot then.
fn has_committed_since(log: &ReplicaLogEnd, other: &ReplicaLogEnd) -> bool {
    let committed_end = log.high_watermark.min(log.end_offset);
    let mut committed = log
        .epochs
        .iter()
        .filter(|it| it.start_offset < committed_end);
    committed.any(|it| it.epoch > other.last_epoch)
}

/// True if a log goes so far beyond another one that its report cannot show whether it continues that log.
fn is_far_ahead(candidate: &Candidate<'_>, other: &Candidate<'_>) -> bool {
    let logs = candidate.report.zip(other.report);
    logs.is_some_and(|(log, prefix)| {
        let is_beyond = |it: &ReplicaEpoch| it.start_offset >= prefix.end_offset;
        log.last_epoch > prefix.last_epoch
            && log.epochs.len() >= REPORTED_EPOCHS_MAX
            && log.epochs.iter().all(is_beyond)
    })
}

/// The candidate with the most complete log, reported or not. An unknown log beats an empty one. Otherwise the order of the replicas decides between it and
/// the best known log, so that `ringlog cluster elect` can choose.
fn best_candidate<'a>(candidates: &[Candidate<'a>]) -> Option<Candidate<'a>> {
    let best = best_reported(candidates);
    let with_records = best.filter(|it| it.report.is_some_and(|it| it.end_offset > 0));
    let may_be_best = |it: &&Candidate<'a>| {
        let is_unknown = it.report.is_none() && !it.is_incomplete;
        is_unknown || with_records.is_some_and(|best| best.broker == it.broker)
    };
    candidates.iter().find(may_be_best).copied().or(best)
}
