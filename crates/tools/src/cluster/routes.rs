//! Sends each request to the right node, and repeats it while leaders and coordinators move.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::{Duration, Instant};

use ringlog_client::leaders;
use ringlog_client::{Answer, Client, ClientError, check_with};

use super::nodes::{Cluster, Place, Topic};
use crate::io::terminal;
use crate::protocol::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use crate::protocol::{ApiKey, ErrorCode, Message};

/// The first and the longest pause between two attempts.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// How long an overview waits for the successor of a leader that is gone. Ringlog's controllers need less.
const SUCCESSION: Duration = Duration::from_secs(1);

/// Long work is this many times as patient as a short command. Kafka's controllers need about 12 seconds for a failover.
const PERSISTENCE: u32 = 6;

/// Long work says after this time what it waits for.
const UNTOLD: Duration = Duration::from_secs(2);

/// A broker that closes the connection this often at the same request does it on purpose.
const LOSSES_MAX: u32 = 5;

/// Refusals that end by themselves, besides those of [`ClientError::NotYet`].
const PASSING: [ErrorCode; 10] = [
    ErrorCode::NotController,
    ErrorCode::RequestTimedOut,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::NotEnoughReplicasAfterAppend,
    ErrorCode::FencedLeaderEpoch,
    ErrorCode::UnknownLeaderEpoch,
    ErrorCode::OffsetNotAvailable,
    ErrorCode::ReplicaNotAvailable,
    ErrorCode::UnstableOffsetCommit,
    ErrorCode::ConcurrentTransactions,
];

/// The newest version that asks for one coordinator.
const ONE_COORDINATOR: i16 = 3;

/// The failures of one request so far.
#[derive(Debug, Default)]
pub(super) struct Failures {
    since: Option<Instant>,
    pause: Duration,
    losses: u32,
    is_told: bool,
}

impl Failures {
    fn age(&self) -> Duration {
        self.since.map(|it| it.elapsed()).unwrap_or_default()
    }
}

/// The partitions that a request needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Reach {
    All,
    /// Those that have a leader.
    Led,
    /// Those whose leader answers.
    Answering,
}

/// The kinds of coordinators, with Kafka's numbers.
#[derive(Clone, Copy, Debug)]
pub enum Key {
    Group = 0,
    Transaction = 1,
}

/// The partitions that a leader has refused.
pub(super) type Refusals = BTreeMap<Place, ClientError>;

impl Cluster {
    /// Prepares for long work, which should outlast the restart of a broker.
    pub(super) fn persist(&mut self) {
        self.patience = self.timeout().saturating_mul(PERSISTENCE);
    }

    /// Changes how long requests are repeated. Each is repeated at least once.
    pub fn set_patience(&mut self, patience: Duration) {
        self.patience = patience;
    }

    /// Repeats a request until it succeeds, or fails for a reason that stays. It must do no harm to repeat it.
    pub fn patiently<T>(
        &mut self,
        mut request: impl FnMut(&mut Cluster) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut failures = Failures::default();
        loop {
            match request(self) {
                Err(error) if self.may_pass(&error) => self.bear(&mut failures, error)?,
                result => return result,
            }
        }
    }

    pub(super) fn may_pass(&self, error: &ClientError) -> bool {
        let passes = matches!(error, ClientError::NotYet { .. })
            || error.is_absence()
            || PASSING.iter().any(|it| error.is(*it))
            || error.is(ErrorCode::KafkaStorageError) && !self.is_one_host();
        passes && !self.is_cut_off()
    }

    /// The same for the answer of a leader, which may hear of a new partition after others.
    pub(super) fn may_pass_at_leader(&self, error: &ClientError) -> bool {
        let unknown = [
            ErrorCode::UnknownTopicOrPartition,
            ErrorCode::UnknownTopicId,
            ErrorCode::InconsistentTopicId,
        ];
        self.may_pass(error) || unknown.iter().any(|it| error.is(*it))
    }

    /// Pauses before the next attempt, or returns the error if there is none.
    pub(super) fn bear(
        &mut self,
        failures: &mut Failures,
        error: ClientError,
    ) -> Result<(), ClientError> {
        // A proxy accepts connections for a broker that is down.
        let is_loss = matches!(error, ClientError::Lost { what, .. } if what != ApiKey::ApiVersions.spec().name);
        failures.losses = if is_loss { failures.losses + 1 } else { 0 };
        let is_late = self.deadline.is_some_and(|end| Instant::now() > end);
        if is_late || failures.age() > self.patience || failures.losses == LOSSES_MAX {
            return Err(error);
        }
        failures.since.get_or_insert_with(Instant::now);
        let is_long = self.patience > self.timeout() && failures.age() > UNTOLD;
        if is_long && !std::mem::replace(&mut failures.is_told, true) {
            terminal::note(format!("Waiting: {error}"));
        }
        self.doubts_first |= failures.pause == PAUSE_MAX;
        failures.pause = (2 * failures.pause).clamp(PAUSE_MIN, PAUSE_MAX);
        thread::sleep(failures.pause);
        Ok(())
    }

    /// Sends a request that every node answers. It must do no harm to repeat it.
    pub fn ask<'m, Q: Message<'m>>(
        &mut self,
        api: ApiKey,
        request: &Q,
    ) -> Result<Answer, ClientError> {
        self.patiently(|cluster| cluster.any()?.call(api, request))
    }

    /// Sends a change, and lets `check` read the answer. After a lost answer, the error `done` means that it has taken effect.
    pub(super) fn change<'m, Q: Message<'m>>(
        &mut self,
        api: ApiKey,
        request: &Q,
        done: ErrorCode,
        check: impl Fn(&Answer) -> Result<(), ClientError>,
    ) -> Result<(), ClientError> {
        let mut was_sent = false;
        self.patiently(|cluster| {
            let client = cluster.any()?;
            let is_repeated = std::mem::replace(&mut was_sent, true);
            match check(&client.call(api, request)?) {
                Err(error) if is_repeated && error.is(done) => Ok(()),
                checked => checked,
            }
        })
    }

    /// Asks each node that is up. Those that do not answer are [absent](Cluster::absences) from then on.
    pub(super) fn at_each_node(
        &mut self,
        mut ask: impl FnMut(i32, &mut Client) -> Result<(), ClientError>,
    ) -> Result<(), ClientError> {
        for node in self.nodes() {
            if !self.is_up(node) {
                continue;
            }
            let mut attempt = |cluster: &mut Cluster| ask(node, cluster.reach(node, true)?);
            let answered = match attempt(self) {
                // The broker may have closed an idle connection.
                Err(ClientError::Lost { .. }) if !self.is_cut_off() => attempt(self),
                answered => answered,
            };
            match answered {
                Err(error) if error.is_absence() => self.give_up_on(node, error)?,
                answered => answered?,
            }
        }
        Ok(())
    }

    /// Fails if this is the last node, because nothing would be left to show.
    fn give_up_on(&mut self, node: i32, error: ClientError) -> Result<(), ClientError> {
        let is_last = !self
            .nodes()
            .into_iter()
            .any(|it| it != node && self.is_up(it));
        if is_last || self.is_cut_off() || self.deadline.is_some_and(|end| Instant::now() > end) {
            return Err(error);
        }
        self.absent.insert(node, error.to_string());
        Ok(())
    }

    /// The nodes that have not answered, each with its failure. Overviews lack their part.
    pub fn absences(&self) -> &BTreeMap<i32, String> {
        &self.absent
    }

    /// Lets overviews ask all nodes again.
    pub fn forget_absences(&mut self) {
        self.absent.clear();
    }

    /// The leader of a partition, as far as it is known now.
    pub(super) fn leader(&self, topic: &Topic, index: i32) -> Option<i32> {
        let newer = self.moved.get(&topic.name).filter(|it| it.id == topic.id);
        let topic = newer.unwrap_or(topic);
        let leader = topic.partition(index).map(|it| it.leader);
        leader.filter(|it| *it >= 0)
    }

    /// Asks for the leaders of these topics again.
    pub(super) fn refresh(&mut self, topics: &[&Topic]) -> Result<(), ClientError> {
        let known = BTreeMap::from_iter(topics.iter().map(|it| (it.name.as_str(), it.id)));
        let names = Vec::from_iter(known.keys().copied());
        for topic in self.patiently(|cluster| cluster.describe(Some(&names)))? {
            if known.get(&*topic.name).is_some_and(|id| *id != topic.id) {
                return Err(ClientError::Unknown {
                    kind: "topic",
                    name: topic.name,
                    hint: " any more: it was deleted, and another one has its name",
                });
            }
            self.moved.insert(topic.name.clone(), topic);
        }
        Ok(())
    }

    /// The connection to a leader or a coordinator. The broker that has named it may not know that it is fenced.
    #[doc(hidden)]
    pub fn owner(&mut self, node: i32, is_dispensable: bool) -> Result<&mut Client, ClientError> {
        self.reach(node, is_dispensable)
            .map_err(|error| match error {
                ClientError::Unknown { .. } => ClientError::NotYet {
                    what: format!("asking node {node}"),
                    why: "it is offline".to_owned(),
                },
                other => other,
            })
    }

    /// Asks the leader of one partition.
    pub(super) fn at_leader<T>(
        &mut self,
        topic: &Topic,
        index: i32,
        mut ask: impl FnMut(&mut Client) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut answer = None;
        self.at_leaders(
            &[topic],
            vec![(&topic.name, index)],
            Reach::All,
            &mut |leader, _| {
                answer = Some(ask(leader)?);
                Ok(Refusals::new())
            },
        )?;
        Ok(answer.expect("all partitions have their answer"))
    }

    /// Gives `ask` each leader with its part of the `open` partitions, until none is refused. It gets them sorted.
    pub(super) fn at_leaders<'t>(
        &mut self,
        topics: &[&'t Topic],
        mut open: Vec<(&'t str, i32)>,
        reach: Reach,
        ask: &mut AskLeader<'_>,
    ) -> Result<(), ClientError> {
        let topics = BTreeMap::from_iter(topics.iter().map(|it| (it.name.as_str(), *it)));
        let (mut failures, is_overview) = (Failures::default(), reach == Reach::Answering);
        loop {
            let (mut by_leader, mut failure) = (BTreeMap::<_, Vec<_>>::new(), None);
            open.sort_unstable();
            for (name, index) in std::mem::take(&mut open) {
                match self.leader(topics[name], index) {
                    Some(leader) if is_overview && !self.is_up(leader) => {}
                    Some(leader) => by_leader.entry(leader).or_default().push((name, index)),
                    None if reach == Reach::All => {
                        open.push((name, index));
                        failure = Some(leaderless(name, index));
                    }
                    None => {}
                }
            }
            for (leader, led) in by_leader {
                match self.owner(leader, is_overview).and_then(|it| ask(it, &led)) {
                    Ok(mut refused) => {
                        let lasting = refused.extract_if(.., |_, it| !self.may_pass_at_leader(it));
                        lasting.take(1).try_for_each(|it| Err(it.1))?;
                        let is_refused =
                            |it: &(&str, i32)| refused.contains_key(&(it.0.to_owned(), it.1));
                        open.extend(
                            led.into_iter()
                                .filter(|it| !refused.is_empty() && is_refused(it)),
                        );
                        failure = refused.into_values().next().or(failure);
                    }
                    Err(error) if !self.may_pass_at_leader(&error) => return Err(error),
                    Err(error) => {
                        open.extend(led);
                        let has_waited = matches!(error, ClientError::Slow { .. })
                            || failures.age() > SUCCESSION;
                        match is_overview && error.is_absence() && has_waited {
                            true => self.give_up_on(leader, error)?,
                            false => failure = Some(error),
                        }
                    }
                }
            }
            if open.is_empty() {
                return Ok(());
            }
            failure.map_or(Ok(()), |error| self.bear(&mut failures, error))?;
            let names = BTreeSet::from_iter(open.iter().map(|it| it.0));
            match self.refresh(&Vec::from_iter(names.into_iter().map(|it| topics[it]))) {
                Err(ClientError::Unknown { name, .. }) if is_overview => {
                    open.retain(|it| it.0 != name)
                }
                refreshed => refreshed?,
            }
        }
    }

    /// Asks once for the coordinator of a group or of a transactional id, even if that does not exist yet.
    pub(super) fn find_coordinator(&mut self, kind: Key, key: &str) -> Result<i32, ClientError> {
        let request = FindCoordinatorRequest {
            key,
            key_type: kind as i8,
            ..FindCoordinatorRequest::default()
        };
        let answer =
            (self.any()?).call_up_to(ApiKey::FindCoordinator, ONE_COORDINATOR, &request)?;
        let response: FindCoordinatorResponse<'_> = answer.read()?;
        let what = || format!("finding the coordinator of {key}");
        check_with(response.error_code, response.error_message, what)?;
        self.nodes_with(response.node_id)?;
        Ok(response.node_id)
    }

    /// Asks for the nodes again, unless this one is known to be up.
    fn nodes_with(&mut self, node: i32) -> Result<(), ClientError> {
        if !self.is_up(node) {
            self.describe(Some(&[]))?;
        }
        Ok(())
    }

    /// Asks a coordinator. The first attempt goes to `known`, if there is one.
    #[doc(hidden)]
    pub fn at_coordinator<T>(
        &mut self,
        (kind, key): (Key, &str),
        mut known: Option<i32>,
        mut ask: impl FnMut(&mut Client) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut is_repeated = false;
        self.patiently(|cluster| {
            // The broker may have returned at another address.
            if std::mem::replace(&mut is_repeated, true) {
                cluster.describe(Some(&[]))?;
            }
            let node = known
                .take()
                .map_or_else(|| cluster.find_coordinator(kind, key), Ok)?;
            ask(cluster.owner(node, false)?)
        })
    }

    /// Waits until a new or grown topic has this number of partitions on each broker. They learn of a change after its answer,
    /// and the next command may ask any of them.
    pub(super) fn await_partitions(&mut self, name: &str, count: i32) -> Result<(), ClientError> {
        // Less than one is the broker's default.
        let count = usize::try_from(count).unwrap_or(1);
        let check = |client: &mut Client| match leaders::describe(client, Some(&[name])) {
            Ok(known) if known.topics.iter().any(|it| it.partitions.len() >= count) => Ok(()),
            Ok(_) | Err(ClientError::Unknown { .. }) => Err(ClientError::NotYet {
                what: format!("showing the topic {name}"),
                why: format!(
                    "the change is made, but {} does not know of it",
                    client.address()
                ),
            }),
            Err(error) => Err(error),
        };
        self.patiently(|cluster| check(cluster.any()?))?;
        match self.is_one_host() {
            true => Ok(()),
            false => self.patiently(|cluster| cluster.at_each_node(|_, client| check(client))),
        }
    }
}

/// Sends one request about these partitions to their leader.
pub(super) type AskLeader<'a> =
    dyn FnMut(&mut Client, &[(&str, i32)]) -> Result<Refusals, ClientError> + 'a;

pub(super) fn leaderless(topic: &str, index: i32) -> ClientError {
    ClientError::NotYet {
        what: format!("using {topic}-{index}"),
        why: "it has no leader".to_owned(),
    }
}

/// Adds the error in a leader's answer about one partition, if there is one. Returns true if there is none.
pub(super) fn accepts(
    refused: &mut Refusals,
    (topic, index): (&str, i32),
    (code, said): (i16, Option<&str>),
    doing: &str,
) -> bool {
    let checked = check_with(code, said, || format!("{doing} {topic}-{index}"));
    let refusal = checked
        .err()
        .map(|error| ((topic.to_owned(), index), error));
    refused.extend(refusal);
    code == ErrorCode::None.code()
}

/// All partitions of these topics.
pub(super) fn partitions_of<'t>(topics: &[&'t Topic]) -> Vec<(&'t str, i32)> {
    let of_topic = |topic: &&'t Topic| {
        let name = topic.name.as_str();
        topic.partitions.iter().map(move |it| (name, it.index))
    };
    topics.iter().flat_map(of_topic).collect()
}

/// Sorted partitions by their topics, as requests have them.
pub(super) fn by_topic<'a>(
    partitions: &[(&'a str, i32)],
) -> impl Iterator<Item = (&'a str, Vec<i32>)> {
    let topics = partitions.chunk_by(|a, b| a.0 == b.0);
    topics.map(|it| (it[0].0, it.iter().map(|it| it.1).collect()))
}
