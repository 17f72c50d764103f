//! Judges a cluster by what its brokers and its active controller say now.

use std::collections::BTreeMap;

use crate::admin::reassignments::adding;
use crate::admin::roster::{Broker, Control};
use crate::admin::settings::{Resource, describe_each};
use crate::admin::sizes::Disk;
use crate::leaders::{self, Partition, Place, Topic};
use crate::metadata::topic_name::CLUSTER_METADATA;
use crate::protocol::ErrorCode;
use crate::{ClientError, Cluster};

#[derive(Debug)]
pub struct Health {
    pub topics: Vec<Topic>,
    pub brokers: BTreeMap<i32, Broker>,
    /// The brokers that are fenced, or do not answer.
    pub down: Vec<i32>,
    pub control: Control,
    /// `min.insync.replicas` of the topics that lack a replica, as far as the user may read it.
    min_in_sync: BTreeMap<String, usize>,
    /// The data directories without their sizes, if the user may see them.
    disks: Vec<Disk>,
    /// The replicas that reassignments add. It is read only if a partition lacks one.
    adding: BTreeMap<Place, Vec<i32>>,
    /// True if the controllers have left a partition without a leader. That never happens on a single node.
    awaits_election: bool,
}

/// The states of a partition, the worst one first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum State {
    Offline,
    /// The controllers have not replaced a leader that does not answer.
    Unreachable,
    /// It has fewer replicas in sync than `min.insync.replicas`.
    RefusesWrites,
    LacksReplica,
    Whole,
}

impl Health {
    #[doc(hidden)]
    pub fn survey(cluster: &mut Cluster) -> Result<Health, ClientError> {
        let control = cluster.control()?;
        Health::beside(cluster, control)
    }

    /// The same for a caller who knows the state of the controllers.
    #[doc(hidden)]
    pub fn beside(cluster: &mut Cluster, control: Control) -> Result<Health, ClientError> {
        // These may wait, so they come before the readings that would be outdated by then.
        cluster.retry(|it| it.describe(Some(&[])))?;
        cluster.at_each_node(|_, client| leaders::ask(client, Some(&[])).map(drop))?;
        let mut topics = cluster.topics()?;
        let mut partitions = topics.iter().flat_map(|it| &it.partitions);
        let awaits_election = partitions.any(|it| it.leader < 0);
        // In a cluster, the controller takes the leader from an offline partition.
        if cluster.is_one_host() {
            cluster.ends(&mut topics)?;
        }
        let brokers = cluster.brokers(&topics)?;
        let down = brokers
            .iter()
            .filter(|(id, it)| it.is_fenced || cluster.absences().contains_key(id));
        let down = Vec::from_iter(down.map(|it| *it.0));
        let is_short = |it: &Partition| {
            it.isr.len() < it.replicas.len() || it.isr.iter().any(|it| down.contains(it))
        };
        let short = Vec::from_iter(
            topics
                .iter()
                .filter(|it| it.partitions.iter().any(is_short)),
        );
        let min_in_sync = min_in_sync(cluster, &short)?;
        let disks = match cluster.sizes_of(Some(&[])) {
            Err(error) if error.is(ErrorCode::ClusterAuthorizationFailed) => Vec::new(),
            sizes => sizes?.1,
        };
        let adding = added_replicas(cluster, &control, !short.is_empty());
        Ok(Health {
            disks,
            adding,
            awaits_election,
            topics,
            brokers,
            down,
            control,
            min_in_sync,
        })
    }

    /// The replicas in sync. One whose broker is down is about to leave them.
    pub fn in_sync(&self, partition: &Partition) -> usize {
        partition
            .isr
            .iter()
            .filter(|it| !self.down.contains(it))
            .count()
    }

    /// The replicas that a write with `acks=all` needs.
    pub fn needed(&self, topic: &Topic, partition: &Partition) -> usize {
        let wanted = self.min_in_sync.get(&topic.name).copied().unwrap_or(1);
        wanted.min(partition.replicas.len())
    }

    pub fn state(&self, topic: &Topic, partition: &Partition) -> State {
        match self.in_sync(partition) {
            _ if partition.leader < 0 => State::Offline,
            _ if self.down.contains(&partition.leader) => State::Unreachable,
            count if count >= partition.replicas.len() => State::Whole,
            count if count < self.needed(topic, partition) => State::RefusesWrites,
            _ => State::LacksReplica,
        }
    }

    pub fn partitions(&self) -> impl Iterator<Item = (&Topic, &Partition)> {
        self.topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)))
    }

    pub fn count(&self, state: State) -> usize {
        self.partitions()
            .filter(|it| self.state(it.0, it.1) == state)
            .count()
    }

    /// The reasons why the cluster cannot do all its work, as sentences.
    pub fn failures(&self) -> Vec<String> {
        let mut failures = Vec::new();
        match &self.control {
            Control::Lost(_) => failures.push(
                "no active controller answers, so no partition leader can be elected".to_owned(),
            ),
            Control::Led(quorum)
                if 2 * quorum.silent_voters().len() >= quorum.voters.len().max(1) =>
            {
                failures.push(
                    "the controllers have no majority, so no partition leader can be elected"
                        .to_owned(),
                );
            }
            _ => {}
        }
        let offline = if self.awaits_election {
            "are offline: bring back their brokers and disks, or see what `ringlog cluster elect --unclean` would lose"
        } else {
            "are offline"
        };
        let states = [
            (State::Offline, offline),
            (State::Unreachable, "have a leader that does not answer"),
            (State::RefusesWrites, "refuse acks=all for lack of replicas"),
        ];
        failures.extend(
            states
                .into_iter()
                .filter_map(|(state, words)| told(self.count(state), words)),
        );
        failures.extend(self.tell_awaited());
        failures.extend(self.tell_disks(Disk::is_full, "is full"));
        failures
    }

    /// Names the brokers that are down, and may have the newest records of partitions without a leader.
    fn tell_awaited(&self) -> impl Iterator<Item = String> {
        self.down.iter().filter_map(|broker| {
            let waits = |it: &Partition| it.leader < 0 && it.replicas.contains(broker);
            let waiting = self.partitions().filter(|it| waits(it.1)).count();
            let words = format!("wait for broker {broker}");
            told(waiting, &words).filter(|_| self.awaits_election)
        })
    }

    /// The reasons why the next failure may stop it.
    pub fn warnings(&self) -> Vec<String> {
        let silent = self
            .control
            .quorum()
            .map(|it| it.silent_voters())
            .unwrap_or_default();
        let lacking = self
            .partitions()
            .filter(|it| self.lacks_old_replica(it.0, it.1));
        let warnings = [
            told(lacking.count(), "lack a replica"),
            self.is_guess().then(|| {
                "this user may not read min.insync.replicas, so acks=all may be rejected".to_owned()
            }),
            are_down("broker", &self.down),
            are_down("controller", &silent),
        ];
        let failed = self.tell_disks(|it| it.has_failed, "has failed");
        warnings.into_iter().flatten().chain(failed).collect()
    }

    /// A new replica that is still being copied is no loss.
    #[doc(hidden)]
    pub fn lacks_old_replica(&self, topic: &Topic, partition: &Partition) -> bool {
        self.state(topic, partition) == State::LacksReplica && {
            let adding = self.adding.get(&(topic.name.clone(), partition.index));
            let is_well = |id: &i32| {
                partition.isr.contains(id) && !self.down.contains(id)
                    || adding.is_some_and(|it| it.contains(id))
            };
            !partition.replicas.iter().all(is_well)
        }
    }

    fn tell_disks(
        &self,
        is_meant: fn(&Disk) -> bool,
        told: &'static str,
    ) -> impl Iterator<Item = String> {
        let disks = self.disks.iter().filter(move |it| is_meant(it));
        disks.map(move |it| format!("the directory {} of node {} {told}", it.directory, it.node))
    }

    /// True if partitions may refuse writes that [`state`](Self::state) cannot tell, because their `min.insync.replicas` is unknown.
    #[doc(hidden)]
    pub fn is_guess(&self) -> bool {
        self.partitions().any(|(topic, it)| {
            self.state(topic, it) == State::LacksReplica
                && !self.min_in_sync.contains_key(&topic.name)
        })
    }
}

/// The replicas that reassignments add, if that `matters`. Without the list, a new replica only counts as one that lags.
pub fn added_replicas(
    cluster: &mut Cluster,
    control: &Control,
    matters: bool,
) -> BTreeMap<Place, Vec<i32>> {
    match matters && control.quorum().is_some() {
        true => adding(cluster).unwrap_or_default(),
        false => BTreeMap::new(),
    }
}

/// True if the brokers have partitions of a topic that the ACLs hide from this user.
pub fn hides_topics(cluster: &mut Cluster, seen: &[Topic], sizes: &BTreeMap<Place, u64>) -> bool {
    let is_seen = |name: &String| seen.binary_search_by(|it| it.name.cmp(name)).is_ok();
    let mut others = sizes.keys().map(|it| &it.0);
    // The topic may also be new, or deleted.
    let other = others.find(|it| !is_seen(it) && *it != CLUSTER_METADATA);
    other.is_some_and(|name| {
        cluster
            .topic(name)
            .is_err_and(|it| it.is(ErrorCode::TopicAuthorizationFailed))
    })
}

/// Programs read these sentences, so the number has no commas, and the words do not depend on it.
fn told(count: usize, words: &str) -> Option<String> {
    (count > 0).then(|| format!("{count} partitions {words}"))
}

pub fn are_down(kind: &str, ids: &[i32]) -> Option<String> {
    let listed = Vec::from_iter(ids.iter().map(i32::to_string)).join(", ");
    match ids.len() {
        0 => None,
        1 => Some(format!("{kind} {listed} is down")),
        _ => Some(format!("{kind}s {listed} are down")),
    }
}

/// `min.insync.replicas` of these topics, as far as the user may read it.
pub fn min_in_sync(
    cluster: &mut Cluster,
    topics: &[&Topic],
) -> Result<BTreeMap<String, usize>, ClientError> {
    if topics.is_empty() {
        return Ok(BTreeMap::new());
    }
    let resources = Vec::from_iter(topics.iter().map(|it| Resource::Topic(&it.name)));
    let described = describe_each(cluster, &resources, Some(&["min.insync.replicas"]))?;
    let values = topics
        .iter()
        .zip(described)
        .filter_map(|(topic, settings)| {
            let value = settings.ok()?.pop()?.value?.parse().ok()?;
            Some((topic.name.clone(), value))
        });
    Ok(values.collect())
}
