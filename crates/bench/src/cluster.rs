//! The topics of a run and the leaders of their partitions. Missing topics are created.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ringlog_client::leaders::{self, Isolation, LATEST, describe};
use ringlog_client::retry::retry_until;
use ringlog_client::topics::new_topic;
use ringlog_client::{Client, ClientError, compat};

use crate::base::TopicId;
use crate::dialer::Dialer;
use crate::error::BenchError;
use crate::protocol::ErrorCode;

/// A topic of the run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Topic {
    pub name: String,
    pub id: TopicId,
}

/// A partition of one of the run's topics.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Place {
    /// The index of the topic in the run's list.
    pub topic: usize,
    pub partition: i32,
}

/// The run's topics and their leaders.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Cluster {
    pub topics: Vec<Topic>,
    /// The partitions that each node leads, by the node's address, in order.
    pub led: BTreeMap<String, Vec<Place>>,
}

impl Cluster {
    /// All partitions.
    pub fn partitions(&self) -> usize {
        self.led.values().map(Vec::len).sum()
    }

    /// Adds other topics after its own.
    pub fn add(&mut self, other: &Cluster) {
        let first = self.topics.len();
        self.topics.extend_from_slice(&other.topics);
        for (address, places) in &other.led {
            let places = places.iter().map(|place| Place {
                topic: first + place.topic,
                ..*place
            });
            self.led.entry(address.clone()).or_default().extend(places);
        }
    }
}

/// The topics that a run needs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Wanted {
    /// Their names.
    pub names: Vec<String>,
    /// The partitions of each topic. `None` accepts any number, and creates topics with one.
    pub partitions: Option<i32>,
    /// The replicas of new partitions.
    pub replication_factor: i16,
    /// True if missing topics may be created.
    pub may_create: bool,
}

/// Finds the topics, creates missing ones, and waits until all partitions have leaders. Returns the topics that it
/// created.
pub fn prepare(
    client: &mut Client,
    wanted: &Wanted,
    dialer: &Dialer,
) -> Result<(Cluster, Vec<String>), BenchError> {
    let mut created = Vec::new();
    for name in &wanted.names {
        match describe(client, Some(&[name])) {
            Ok(_) | Err(ClientError::NotYet { .. }) => continue,
            Err(ClientError::Unknown { .. }) if wanted.may_create => {}
            Err(ClientError::Unknown { .. }) => return Err(BenchError::NoTopic(name.clone())),
            Err(error) => return Err(error.into()),
        }
        create(
            client,
            name,
            wanted.partitions.unwrap_or(1),
            wanted.replication_factor,
            dialer.timeout,
        )?;
        created.push(name.clone());
    }
    let cluster = settle(client, &wanted.names, dialer)?;
    let per_topic = cluster.partitions() / wanted.names.len().max(1);
    match wanted.partitions {
        Some(partitions) if cluster.partitions() != wanted.names.len() * partitions as usize => {
            Err(BenchError::Options(format!(
                "--partitions {partitions}: the topic exists with {per_topic} partitions; choose another --topic"
            )))
        }
        _ => Ok((cluster, created)),
    }
}

/// Creates one topic.
pub fn create(
    client: &mut Client,
    name: &str,
    partitions: i32,
    replication_factor: i16,
    patience: Duration,
) -> Result<(), BenchError> {
    let topic = new_topic(name, partitions, replication_factor, &[]);
    let created = client.create_topic(topic, patience.as_millis() as i32, false);
    let what = format!("creating the topic {name} with {partitions} partitions");
    Ok(created.map_err(|error| error.during(what))?)
}

/// Deletes topics.
pub fn delete(client: &mut Client, names: &[String], patience: Duration) -> Result<(), BenchError> {
    let names = Vec::from_iter(names.iter().map(String::as_str));
    Ok(client.delete_topics(&names, patience.as_millis() as i32)?)
}

/// Repeats metadata requests until every partition has a leader, and every leader knows about it.
pub fn settle(
    client: &mut Client,
    names: &[String],
    dialer: &Dialer,
) -> Result<Cluster, BenchError> {
    let cluster = retry_until(Instant::now() + dialer.timeout, || {
        find_leaders(client, names)
    })?;
    let deadline = Instant::now() + dialer.timeout;
    for (address, places) in &cluster.led {
        let mut leader = dialer.connect(address)?;
        retry_until(deadline, || {
            list_offsets(&mut leader, &cluster.topics, places, LATEST)
        })?;
    }
    Ok(cluster)
}

fn find_leaders(client: &mut Client, names: &[String]) -> Result<Cluster, ClientError> {
    let not_yet = |why: String| {
        ClientError::not_yet(format!("finding the leaders of {}", names.join(", ")), why)
    };
    let unknown = |name: &str| not_yet(format!("the broker does not know the topic {name}"));
    let asked: Vec<&str> = names.iter().map(String::as_str).collect();
    let metadata = match describe(client, Some(&asked)) {
        Err(ClientError::Unknown { name, .. }) => return Err(unknown(&name)),
        described => described?,
    };
    let mut cluster = Cluster::default();
    for (topic, name) in names.iter().enumerate() {
        let found = metadata.topics.iter().find(|it| it.name == *name);
        let found = found.ok_or_else(|| unknown(name))?;
        cluster.topics.push(Topic {
            name: name.clone(),
            id: found.id,
        });
        for partition in &found.partitions {
            let node = metadata.nodes.get(&partition.leader);
            let node =
                node.ok_or_else(|| not_yet(format!("a partition of {name} has no leader")))?;
            let (led, partition) = (cluster.led.entry(node.clone()), partition.index);
            led.or_default().push(Place { topic, partition });
        }
    }
    Ok(cluster)
}

/// The result of [`leaders::offsets`], in the order of `places`.
pub fn offsets(
    leader: &mut Client,
    topics: &[Topic],
    places: &[Place],
    timestamp: i64,
) -> Result<Vec<i64>, compat::ClientError> {
    Ok(list_offsets(leader, topics, places, timestamp)?)
}

fn list_offsets(
    leader: &mut Client,
    topics: &[Topic],
    places: &[Place],
    timestamp: i64,
) -> Result<Vec<i64>, ClientError> {
    let named = |place: &Place| (topics[place.topic].name.as_str(), place.partition);
    let named: Vec<_> = places.iter().map(named).collect();
    // A leader may not have heard of a new partition yet.
    let mut is_new = |_: &_, error| error == ErrorCode::UnknownTopicOrPartition;
    let found = leaders::offsets(
        leader,
        &named,
        (timestamp, Isolation::Uncommitted),
        &mut is_new,
    )?;
    let offset_of = |(name, index): (&str, i32)| {
        let offset = found.get(&(name.to_owned(), index)).copied();
        offset.ok_or_else(|| {
            ClientError::not_yet(
                format!("asking for the offsets of {name}-{index}"),
                ErrorCode::UnknownTopicOrPartition.name().to_owned(),
            )
        })
    };
    named.into_iter().map(offset_of).collect()
}
