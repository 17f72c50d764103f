//! Sends each request to the right node, and repeats it while leaders and coordinators move.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::leaders::{Place, Topic};
use crate::protocol::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use crate::protocol::{ErrorCode, Message};
use crate::retry::RetryState;
use crate::{Answer, Client, ClientError, Cluster, Entity, check_with};

/// How long an overview waits for the successor of a leader that is gone. Ringlog's controllers need less.
const SUCCESSION: Duration = Duration::from_secs(1);

/// The newest version that asks for one coordinator.
const ONE_COORDINATOR: i16 = 3;

/// The partitions that a request needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reach {
    All,
    /// Those that have a leader.
    Led,
    /// Those whose leader answers.
    Answering,
}

/// The kinds of coordinators, with Kafka's numbers.
#[derive(Clone, Copy, Debug)]
pub enum CoordinatorKind {
    Group = 0,
    Transaction = 1,
}

/// The partitions that a leader has refused.
pub type Refusals = BTreeMap<Place, ClientError>;

impl Cluster {
    /// Sends a request that every node answers. It must do no harm to repeat it.
    pub fn ask<'m, Q: Message<'m>>(&mut self, request: &Q) -> Result<Answer, ClientError> {
        self.retry(|cluster| cluster.any()?.send(request))
    }

    /// Sends a change to any node. If this client or the broker has repeated it, the error `done` means that an earlier attempt has
    /// taken effect. So the caller gives `done` only if it has seen that the change was still to be made.
    pub fn change(
        &mut self,
        done: impl Into<Option<ErrorCode>>,
        send: impl Fn(&mut Client) -> Result<(), ClientError>,
    ) -> Result<(), ClientError> {
        let done: Option<ErrorCode> = done.into();
        let mut was_sent = false;
        self.retry(|cluster| {
            let client = cluster.any()?;
            let is_repeated = std::mem::replace(&mut was_sent, true);
            let sent = send(client);
            let is_repeated = is_repeated || client.was_repeated();
            match sent {
                Err(error) if is_repeated && error.is_any(done.as_slice()) => Ok(()),
                sent => sent,
            }
        })
    }

    /// Asks each node that is up. Those that do not answer are [absent](Cluster::absences) from then on.
    pub fn at_each_node(
        &mut self,
        mut ask: impl FnMut(i32, &mut Client) -> Result<(), ClientError>,
    ) -> Result<(), ClientError> {
        for (node, error) in self.connect_to_all() {
            self.give_up_on(node, error)?;
        }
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
        if is_last || self.is_cut_off() || self.is_past_deadline() {
            return Err(error);
        }
        self.absent.insert(node, error.to_string());
        Ok(())
    }

    /// The nodes that have not answered, each with its failure. Overviews lack their part.
    pub fn absences(&self) -> &BTreeMap<i32, String> {
        &self.absent
    }

    /// Lets overviews ask all nodes and share coordinators again.
    pub fn forget_absences(&mut self) {
        self.absent.clear();
        self.share_wait = Duration::ZERO;
    }

    /// The leader of a partition, as far as it is known now.
    pub fn leader(&self, topic: &Topic, index: i32) -> Option<i32> {
        let newer = self.moved.get(&topic.name).filter(|it| it.id == topic.id);
        newer.unwrap_or(topic).leader(index)
    }

    /// Asks for the leaders of these topics again.
    pub fn refresh(&mut self, topics: &[&Topic]) -> Result<(), ClientError> {
        let known = BTreeMap::from_iter(topics.iter().map(|it| (it.name.as_str(), it.id)));
        let names = Vec::from_iter(known.keys().copied());
        for topic in self.retry(|cluster| cluster.describe(Some(&names)))? {
            if known.get(&*topic.name).is_some_and(|id| *id != topic.id) {
                return Err(ClientError::Unknown {
                    kind: Entity::Topic,
                    name: topic.name,
                    hint: " any more: it was deleted, and a new topic with the same name was created",
                });
            }
            self.moved.insert(topic.name.clone(), topic);
        }
        Ok(())
    }

    /// The connection to a leader or a coordinator. The broker that has named it may not know that it is fenced.
    pub fn owner(&mut self, node: i32, is_dispensable: bool) -> Result<&mut Client, ClientError> {
        self.reach(node, is_dispensable)
            .map_err(|error| match error {
                ClientError::Unknown { .. } => {
                    ClientError::not_yet(format!("asking node {node}"), "it is offline")
                }
                other => other,
            })
    }

    /// Asks the leader of one partition.
    pub fn at_leader<T>(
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
    pub fn at_leaders<'t>(
        &mut self,
        topics: &[&'t Topic],
        mut open: Vec<(&'t str, i32)>,
        reach: Reach,
        ask: &mut AskLeader<'_>,
    ) -> Result<(), ClientError> {
        let topics = BTreeMap::from_iter(topics.iter().map(|it| (it.name.as_str(), *it)));
        let (mut failures, is_overview) = (RetryState::default(), reach == Reach::Answering);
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
                        let lasting =
                            refused.extract_if(.., |_, it| !self.is_retriable_at_leader(it));
                        lasting.take(1).try_for_each(|it| Err(it.1))?;
                        if is_overview {
                            refused.retain(|_, it| failures.age() <= self.overview_wait(it));
                        }
                        let is_refused =
                            |it: &(&str, i32)| refused.contains_key(&(it.0.to_owned(), it.1));
                        open.extend(
                            led.into_iter()
                                .filter(|it| !refused.is_empty() && is_refused(it)),
                        );
                        failure = refused.into_values().next().or(failure);
                    }
                    Err(error) if !self.is_retriable_at_leader(&error) => return Err(error),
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
            failure.map_or(Ok(()), |error| self.back_off(&mut failures, error))?;
            let names = BTreeSet::from_iter(open.iter().map(|it| it.0));
            match self.refresh(&Vec::from_iter(names.into_iter().map(|it| topics[it]))) {
                Err(ClientError::Unknown { name, .. }) if is_overview => {
                    open.retain(|it| it.0 != name)
                }
                refreshed => refreshed?,
            }
        }
    }

    /// How long an overview repeats a request that a leader refuses, before it leaves the partition out.
    fn overview_wait(&self, refusal: &ClientError) -> Duration {
        // A new leader learns its high watermark within one fetch, or not at all while it has too few in-sync replicas.
        match refusal.is(ErrorCode::OffsetNotAvailable) {
            true => SUCCESSION.min(self.overview_patience()),
            false => self.overview_patience(),
        }
    }

    /// Asks once for the coordinator of a group or of a transactional id, even if that does not exist yet.
    pub fn find_coordinator(
        &mut self,
        kind: CoordinatorKind,
        key: &str,
    ) -> Result<i32, ClientError> {
        let node = self.any()?.find_coordinator(kind, key)?;
        if !self.is_up(node) {
            self.describe(Some(&[]))?;
        }
        Ok(node)
    }

    /// Asks a coordinator. The first attempt goes to `known`, if there is one.
    pub fn at_coordinator<T>(
        &mut self,
        (kind, key): (CoordinatorKind, &str),
        mut known: Option<i32>,
        mut ask: impl FnMut(&mut Client) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut is_repeated = false;
        self.retry(|cluster| {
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
}

#[doc(hidden)]
impl Client {
    pub fn find_coordinator(
        &mut self,
        kind: CoordinatorKind,
        key: &str,
    ) -> Result<i32, ClientError> {
        let request = FindCoordinatorRequest {
            key,
            key_type: kind as i8,
            ..FindCoordinatorRequest::default()
        };
        let answer = self.send_up_to(ONE_COORDINATOR, &request)?;
        let response: FindCoordinatorResponse<'_> = answer.read()?;
        let what = || format!("finding the coordinator of {key}");
        check_with(response.error_code, response.error_message, what)?;
        Ok(response.node_id)
    }
}

/// Sends one request about these partitions to their leader.
pub type AskLeader<'a> =
    dyn FnMut(&mut Client, &[(&str, i32)]) -> Result<Refusals, ClientError> + 'a;

pub fn leaderless(topic: &str, index: i32) -> ClientError {
    ClientError::not_yet(format!("using {topic}-{index}"), "it has no leader")
}

/// Adds the error in a leader's answer about one partition, if there is one. Returns true if there is none.
pub fn accepts(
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
pub fn partitions_of<'t>(topics: &[&'t Topic]) -> Vec<(&'t str, i32)> {
    let of_topic = |topic: &&'t Topic| {
        let name = topic.name.as_str();
        topic.partitions.iter().map(move |it| (name, it.index))
    };
    topics.iter().flat_map(of_topic).collect()
}

/// Sorted partitions by their topics, as requests have them.
pub fn by_topic<'a>(partitions: &[(&'a str, i32)]) -> impl Iterator<Item = (&'a str, Vec<i32>)> {
    let topics = partitions.chunk_by(|a, b| a.0 == b.0);
    topics.map(|it| (it[0].0, it.iter().map(|it| it.1).collect()))
}
