//! Sees every turn of every controller, and checks that they agree. All other checks take the cluster's state from here.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;

use super::BROKERS;
use crate::base::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId};
use crate::boot::recover::METADATA_DIRECTORY;
use crate::control::voter::simulated::Sight;
use crate::io::executor::{self, Process};
use crate::io::fs::with_synced;
use crate::kraft::{Record, SnapshotName};
use crate::metadata::config::BrokerConfig;
use crate::metadata::{ClusterImage, INCOMPLETE, PartitionInfo, is_named};
use crate::protocol::records::Batches;
use crate::sim::history::Place;

/// A controller at its last turn.
#[derive(Debug)]
struct Seen {
    directory: TopicId,
    is_voter: bool,
    /// The end of the committed batches, and of all.
    committed: Offset,
    end: Offset,
}

pub(super) struct Witness {
    /// The first data directory of each host with a controller.
    homes: BTreeMap<u32, PathBuf>,
    seen: BTreeMap<u32, Seen>,
    leaders: BTreeMap<LeaderEpoch, u32>,
    /// The committed batches by their ends, with their epochs.
    batches: BTreeMap<Offset, (LeaderEpoch, Bytes)>,
    /// The states that the first controller to get there has had at these offsets.
    states: BTreeMap<Offset, Vec<Record>>,
    /// The voters after the committed batches. Those of the settings have no directory.
    pub voters: Vec<(u32, TopicId)>,
    /// The offset from which a node knows of these voters, at the latest.
    voters_since: Offset,
    /// The epochs that brokers had when they lost their disks.
    lost: BTreeSet<(u32, i64)>,
    /// A late heartbeat may unfence a broker with such an epoch. These topics have trusted its lost disk ever since.
    misled: BTreeSet<(TopicId, u32)>,
    /// The newest committed state.
    pub image: Arc<ClusterImage>,
}

impl Witness {
    pub(super) fn new(homes: BTreeMap<u32, PathBuf>) -> Witness {
        Witness {
            homes,
            seen: BTreeMap::new(),
            leaders: BTreeMap::new(),
            batches: BTreeMap::new(),
            states: BTreeMap::new(),
            voters: Vec::new(),
            voters_since: Offset::ZERO,
            lost: BTreeSet::new(),
            misled: BTreeSet::new(),
            image: Arc::new(ClusterImage::empty(Arc::new(BrokerConfig::default()))),
        }
    }

    pub(super) fn see(&mut self, sight: Sight<'_>) {
        let (host, replica, log) = (executor::host(), sight.replica, sight.replica.log());
        let voters = replica.voters().into_iter();
        let voters = Vec::from_iter(voters.map(|it| (it.node.get() as u32, it.directory)));
        let seen = Seen {
            directory: sight.directory,
            is_voter: replica.is_voter(),
            committed: Offset(sight.image.version()),
            end: log.end(),
        };
        let committed = seen.committed;
        let before = self.seen.insert(host, seen).map(|it| it.committed);
        if replica.leads() {
            let (epoch, newest) = (replica.epoch(), self.batches.last_key_value());
            let first = *self.leaders.entry(epoch).or_insert(host);
            assert!(
                first == host,
                "controllers {first} and {host} both lead epoch {epoch}"
            );
            if let Some((end, (of, _))) = newest.filter(|it| it.1.0 < epoch && *it.0 > log.start())
            {
                assert!(
                    log.epoch_before(*end) == Some(*of),
                    "controller {host} leads epoch {epoch} without the committed batch before offset {end}"
                );
            }
        }
        if before == Some(committed) {
            return;
        }
        let from = before.filter(|it| *it < committed).unwrap_or(Offset::ZERO);
        for batch in log.from(from).take_while(|it| it.end <= committed) {
            let known = self.batches.range(batch.base.next()..).next();
            if let Some((_, (epoch, bytes))) = known {
                assert!(
                    *bytes == batch.bytes,
                    "controller {host} has committed another batch at offset {}: of epoch {} instead of {epoch}",
                    batch.base,
                    batch.epoch
                );
            } else {
                // The voters may have changed within the turn.
                let former = log.quorum_at(sight.before).voters().iter();
                let former = former.map(|it| (it.voter_id as u32, it.voter_directory_id));
                let former = Vec::from_iter(former);
                let is_durable = |voters| self.is_durable(voters, batch.end, &batch.bytes);
                assert!(
                    !former.is_empty() && is_durable(&former) || is_durable(&voters),
                    "the batch at offset {} is committed, but most of the voters {voters:?} have not synced it",
                    batch.base
                );
                self.batches
                    .insert(batch.end, (batch.epoch, batch.bytes.clone()));
            }
        }
        let mut state = sight.image.snapshot();
        for record in &mut state {
            // A snapshot names its writer here, and no reader looks at that.
            if let Record::ProducerIds(it) = record {
                (it.broker_id, it.broker_epoch) = (-1, -1);
            }
        }
        let first = self
            .states
            .entry(committed)
            .or_insert_with(|| state.clone());
        assert!(
            *first == state,
            "controller {host} has another state at offset {committed}: {:?}",
            first.iter().zip(&state).find(|(one, other)| one != other)
        );
        if committed.get() > self.image.version() {
            if voters != self.voters {
                (self.voters, self.voters_since) = (voters, committed);
            }
            self.image = sight.image.clone();
            self.note_misled();
        }
    }

    /// True if most voters have synced a batch. One that has lost its disk may have had it.
    fn is_durable(&self, voters: &[(u32, TopicId)], end: Offset, batch: &[u8]) -> bool {
        let has_it = |files: &[(&str, &[u8])]| {
            files
                .iter()
                .any(|(name, bytes)| match SnapshotName::parse(name) {
                    Some(snapshot) => snapshot.end >= end,
                    None => Batches::new(bytes)
                        .map_while(Result::ok)
                        .any(|it| it.bytes() == batch),
                })
        };
        let lacks_it = |voter: &&(u32, TopicId)| {
            let (host, folder) = (voter.0, self.homes[&voter.0].join(METADATA_DIRECTORY));
            self.votes(voter)
                && !executor::within(Process { host, life: 0 }, || with_synced(&folder, has_it))
        };
        2 * voters.iter().filter(lacks_it).count() < voters.len().max(1)
    }

    fn votes(&self, (host, directory): &(u32, TopicId)) -> bool {
        let is_it = |it: &Seen| directory.is_zero() || it.directory == *directory;
        self.seen
            .get(host)
            .is_some_and(|it| it.is_voter && is_it(it))
    }

    /// Notes that a host has an empty disk.
    pub(super) fn forget(&mut self, host: u32) {
        self.seen.remove(&host);
        let known = self.image.registration(node(host));
        self.lost.extend(known.map(|it| (host, it.broker_epoch)));
    }

    fn note_misled(&mut self) {
        let image = &self.image;
        let trusts = |topic, host| {
            let partition = image.partition(topic, PartitionIndex(0));
            partition.is_some_and(|it| trusted(it).any(|it| it == host))
        };
        self.misled.retain(|it| trusts(it.0, it.1));
        let is_back = |it: &&(u32, i64)| image.active_epoch(node(it.0)) == Some(it.1);
        for (host, _) in self.lost.iter().filter(is_back) {
            let topics = image.topics().filter(|it| trusts(it.id, *host));
            self.misled.extend(topics.map(|it| (it.id, *host)));
        }
    }

    /// The misled topics that only an operator can give a leader, each with another host.
    pub(super) fn stranded(&self) -> Vec<(String, u32)> {
        let stranded = self.misled.iter().filter_map(|&(id, last)| {
            let topic = self.image.topics().find(|it| it.id == id)?;
            let partition = &topic.partitions[0];
            let has_lost_disk = |host| {
                let directory = partition.reported_directory(node(host));
                self.misled.iter().any(|it| *it == (id, host))
                    && directory.is_some_and(|it| is_named(it) && !self.is_online(host, it))
            };
            let is_stranded = partition.leader.get() < 0 && trusted(partition).all(has_lost_disk);
            is_stranded.then(|| (topic.name.to_string(), last % BROKERS + 1))
        });
        stranded.collect()
    }

    pub(super) fn directory_of(&self, host: u32) -> Option<TopicId> {
        self.seen.get(&host).map(|it| it.directory)
    }

    /// The controller that has led last.
    pub(super) fn leader(&self) -> Option<u32> {
        self.leaders.values().next_back().copied()
    }

    /// True if the last leader has decided nothing that may still be committed.
    fn is_settled(&self) -> bool {
        let leader = self.leader().and_then(|it| self.seen.get(&it));
        leader.is_some_and(|it| it.end.get() == self.image.version())
    }

    /// True if the quorum could lose any one disk. A voter that has not heard of the last change would wait for the former voters.
    pub(super) fn has_spare_voter(&self) -> bool {
        let is_ready = |it| self.votes(it) && self.seen[&it.0].committed >= self.voters_since;
        self.is_settled() && self.voters.len() >= 3 && self.voters.iter().all(is_ready)
    }

    /// True if all controllers have all decisions, and all voters vote.
    pub(super) fn is_level(&self) -> bool {
        let has_all = |host| {
            self.seen
                .get(host)
                .is_some_and(|it| it.committed.get() == self.image.version())
        };
        self.has_spare_voter() && self.homes.keys().all(has_all)
    }

    pub(super) fn partitions(&self) -> impl Iterator<Item = (Place, &PartitionInfo)> {
        let all = self.image.topics();
        all.map(|topic| ((topic.id, 0), &topic.partitions[0]))
    }

    pub(super) fn partition(&self, (topic, index): Place) -> &PartitionInfo {
        let found = self.image.partition(topic, PartitionIndex(index));
        found.expect("the creation of a topic is committed before its answer")
    }

    /// The host that leads a partition.
    pub(super) fn leader_of(&self, place: Place) -> Option<u32> {
        u32::try_from(self.partition(place).leader.get()).ok()
    }

    pub(super) fn is_active(&self, host: u32) -> bool {
        self.image.active_epoch(node(host)).is_some()
    }

    /// True if a broker serves clients, and the directory of its replica is online.
    pub(super) fn may_lead(&self, partition: &PartitionInfo, host: u32) -> bool {
        let directory = partition.reported_directory(node(host));
        self.is_active(host) && directory.is_some_and(|it| self.is_online(host, it))
    }

    fn is_online(&self, host: u32, directory: TopicId) -> bool {
        let broker = self.image.registration(node(host));
        broker.is_some_and(|it| it.log_dirs.contains(&directory))
    }

    /// True if every partition has all its replicas in the ISR.
    pub(super) fn is_in_sync(&self) -> bool {
        self.partitions()
            .all(|(_, it)| it.isr.len() == it.replicas.len() && it.leader.get() >= 0)
    }

    /// True if all replicas of a partition are in the ISR, and may lead.
    pub(super) fn is_whole(&self, place: Place) -> bool {
        let it = self.partition(place);
        let is_fit = |id: &NodeId| it.isr.contains(id) && self.may_lead(it, id.get() as u32);
        it.replicas.iter().all(is_fit)
    }

    /// The followers that are in an ISR, although their data directory has failed.
    pub(super) fn offline_in_sync(&self) -> Vec<(Place, NodeId)> {
        let mut found = Vec::new();
        for (place, it) in self.partitions().filter(|it| it.1.leader.get() >= 0) {
            let is_offline = |id: &&NodeId| {
                let directory = it
                    .reported_directory(**id)
                    .filter(|it| is_named(*it) && *it != INCOMPLETE);
                directory.is_some_and(|it| !self.is_online(id.get() as u32, it))
            };
            found.extend(it.isr.iter().filter(is_offline).map(|id| (place, *id)));
        }
        found
    }

    /// True if a broker could be elected with the records that it has. Until it is fenced, it may still join an ISR.
    pub(super) fn trusts(&self, host: u32) -> bool {
        let is_trusted = self
            .partitions()
            .any(|(_, it)| trusted(it).any(|it| it == host));
        is_trusted || self.is_active(host) || !self.is_settled()
    }

    /// The controllers and the partitions, for people.
    pub(super) fn state(&self) -> String {
        let partitions = Vec::from_iter(self.partitions());
        format!("voters {:?}, {:?}, {partitions:?}", self.voters, self.seen)
    }
}

/// The hosts that could be elected with the records that they have.
pub(super) fn trusted(partition: &PartitionInfo) -> impl Iterator<Item = u32> {
    let standing = partition.standing.iter();
    let outside = standing.flat_map(|it| it.eligible.iter().chain(&it.last_known_eligible));
    let in_sync = partition.isr.iter().map(|it| it.get());
    in_sync.chain(outside.copied()).map(|it| it as u32)
}

fn node(host: u32) -> NodeId {
    NodeId(host as i32)
}
