//! The topics of a run and the leaders of their partitions. Missing topics are created.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::base::TopicId;
use crate::dialer::Dialer;
use crate::error::BenchError;
use crate::net::client::error_name;
use crate::net::client::{Answer, Client, ClientError, check_with};
use crate::protocol::messages::create_topics::CreatableTopic;
use crate::protocol::messages::delete_topics::DeleteTopicState;
use crate::protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsTopic};
use crate::protocol::messages::metadata::MetadataRequestTopic;
use crate::protocol::messages::{
    CreateTopicsRequest, CreateTopicsResponse, DeleteTopicsRequest, DeleteTopicsResponse,
    ListOffsetsRequest, ListOffsetsResponse, MetadataRequest, MetadataResponse,
};
use crate::protocol::{ApiKey, ErrorCode};

/// The interval at which this checks if a new topic has its leaders.
const SETTLE_PAUSE: Duration = Duration::from_millis(20);

/// Requests the first offset of a partition.
pub const EARLIEST: i64 = -2;
/// Requests the offset after the last record of a partition.
pub const LATEST: i64 = -1;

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
#[derive(Clone, PartialEq, Eq, Debug)]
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
    for name in missing(client, &wanted.names)? {
        if !wanted.may_create {
            return Err(BenchError::NoTopic(name));
        }
        create(
            client,
            &name,
            wanted.partitions.unwrap_or(1),
            wanted.replication_factor,
            dialer.timeout,
        )?;
        created.push(name);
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
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name,
            num_partitions: partitions,
            replication_factor,
            ..CreatableTopic::default()
        }],
        timeout_ms: patience.as_millis() as i32,
        validate_only: false,
    };
    let answer = client.call(ApiKey::CreateTopics, &request)?;
    let response: CreateTopicsResponse<'_> = answer.read()?;
    let what = || format!("creating the topic {name} with {partitions} partitions");
    for topic in &response.topics {
        check_with(topic.error_code, topic.error_message, what)?;
    }
    Ok(())
}

/// Deletes topics.
pub fn delete(client: &mut Client, names: &[String], patience: Duration) -> Result<(), BenchError> {
    let state = |name| DeleteTopicState {
        name: Some(name),
        ..DeleteTopicState::default()
    };
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    // Version 6 has the names in another field.
    let by_state = client.version_of(ApiKey::DeleteTopics)? >= 6;
    let request = DeleteTopicsRequest {
        topics: if by_state {
            names.iter().copied().map(state).collect()
        } else {
            Vec::new()
        },
        topic_names: if by_state { Vec::new() } else { names },
        timeout_ms: patience.as_millis() as i32,
    };
    let answer = client.call(ApiKey::DeleteTopics, &request)?;
    let response: DeleteTopicsResponse<'_> = answer.read()?;
    for topic in &response.responses {
        let what = || format!("deleting the topic {}", topic.name.unwrap_or_default());
        check_with(topic.error_code, topic.error_message, what)?;
    }
    Ok(())
}

fn missing(client: &mut Client, names: &[String]) -> Result<Vec<String>, BenchError> {
    let answer = ask(client, names)?;
    let response: MetadataResponse<'_> = answer.read()?;
    let mut missing = Vec::new();
    for topic in &response.topics {
        let name = topic.name.unwrap_or_default();
        if topic.error_code == ErrorCode::UnknownTopicOrPartition.code() {
            missing.push(name.to_owned());
        } else if topic.error_code != ErrorCode::LeaderNotAvailable.code() {
            check_with(topic.error_code, None, || format!("the topic {name}"))?;
        }
    }
    Ok(missing)
}

/// Requests the metadata of these topics, without creating them.
pub fn ask(client: &mut Client, names: &[String]) -> Result<Answer, BenchError> {
    let topic = |name| MetadataRequestTopic {
        name: Some(name),
        ..MetadataRequestTopic::default()
    };
    let request = MetadataRequest {
        topics: Some(names.iter().map(String::as_str).map(topic).collect()),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    };
    Ok(client.call(ApiKey::Metadata, &request)?)
}

/// Repeats metadata requests until every partition has a leader, and every leader knows about it.
pub fn settle(
    client: &mut Client,
    names: &[String],
    dialer: &Dialer,
) -> Result<Cluster, BenchError> {
    let cluster = find_leaders(client, names, dialer.timeout)?;
    let deadline = Instant::now() + dialer.timeout;
    for (address, places) in &cluster.led {
        let mut leader = dialer.connect(address)?;
        loop {
            match offsets(&mut leader, &cluster.topics, places, LATEST) {
                Ok(_) => break,
                Err(BenchError::Client(ClientError::NotYet { .. }))
                    if Instant::now() < deadline =>
                {
                    std::thread::sleep(SETTLE_PAUSE);
                }
                Err(error) => return Err(error),
            }
        }
    }
    Ok(cluster)
}

fn find_leaders(
    client: &mut Client,
    names: &[String],
    patience: Duration,
) -> Result<Cluster, BenchError> {
    let deadline = Instant::now() + patience;
    loop {
        let answer = ask(client, names)?;
        let response: MetadataResponse<'_> = answer.read()?;
        let why = match leaders(names, &response) {
            Ok(cluster) => return Ok(cluster),
            Err(why) => why,
        };
        if Instant::now() >= deadline {
            let what = format!("finding the leaders of {}", names.join(", "));
            return Err(ClientError::Refused { what, why }.into());
        }
        std::thread::sleep(SETTLE_PAUSE);
    }
}

/// The topics and their leaders, or an error if a leader is missing.
fn leaders(names: &[String], response: &MetadataResponse<'_>) -> Result<Cluster, String> {
    let nodes: BTreeMap<i32, String> = response
        .brokers
        .iter()
        .map(|node| (node.node_id, format!("{}:{}", node.host, node.port)))
        .collect();
    let mut cluster = Cluster {
        topics: Vec::new(),
        led: BTreeMap::new(),
    };
    for (index, name) in names.iter().enumerate() {
        let found = response
            .topics
            .iter()
            .find(|topic| topic.name == Some(name));
        let found = found.ok_or_else(|| format!("the response lacks topic {name}"))?;
        settled(found.error_code, name)?;
        cluster.topics.push(Topic {
            name: name.clone(),
            id: found.topic_id,
        });
        for partition in &found.partitions {
            let place = Place {
                topic: index,
                partition: partition.partition_index,
            };
            settled(partition.error_code, name)?;
            let node = nodes.get(&partition.leader_id);
            let node = node.ok_or_else(|| format!("a partition of {name} has no leader"))?;
            cluster.led.entry(node.clone()).or_default().push(place);
        }
    }
    cluster
        .led
        .values_mut()
        .for_each(|places| places.sort_unstable());
    Ok(cluster)
}

fn settled(code: i16, name: &str) -> Result<(), String> {
    match code == ErrorCode::None.code() {
        true => Ok(()),
        false => Err(format!("{} of {name}", error_name(code))),
    }
}

/// The first offsets of partitions ([`EARLIEST`]), or those after the last record ([`LATEST`]), in the order of
/// `places`. The client must be connected to their leader.
pub fn offsets(
    client: &mut Client,
    topics: &[Topic],
    places: &[Place],
    timestamp: i64,
) -> Result<Vec<i64>, BenchError> {
    let of_topic = |places: &[Place]| ListOffsetsTopic {
        name: &topics[places[0].topic].name,
        partitions: places
            .iter()
            .map(|place| ListOffsetsPartition {
                partition_index: place.partition,
                timestamp,
                ..ListOffsetsPartition::default()
            })
            .collect(),
    };
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: places
            .chunk_by(|a, b| a.topic == b.topic)
            .map(of_topic)
            .collect(),
        ..ListOffsetsRequest::default()
    };
    let answer = client.call(ApiKey::ListOffsets, &request)?;
    let response: ListOffsetsResponse<'_> = answer.read()?;
    let mut found = BTreeMap::new();
    for topic in &response.topics {
        for partition in &topic.partitions {
            let what = || {
                format!(
                    "the offsets of {}-{}",
                    topic.name, partition.partition_index
                )
            };
            // Its leader may not have heard of a new partition yet.
            if partition.error_code == ErrorCode::UnknownTopicOrPartition.code() {
                let (what, why) = (what(), error_name(partition.error_code));
                return Err(ClientError::NotYet { what, why }.into());
            }
            check_with(partition.error_code, None, what)?;
            found.insert((topic.name, partition.partition_index), partition.offset);
        }
    }
    let offset_of = |place: &Place| {
        let key = (topics[place.topic].name.as_str(), place.partition);
        found
            .get(&key)
            .copied()
            .ok_or_else(|| ClientError::Protocol {
                address: client.address().to_owned(),
                what: "ListOffsets",
                why: format!("the response lacks partition {}-{}", key.0, key.1),
            })
    };
    let found: Result<_, ClientError> = places.iter().map(offset_of).collect();
    Ok(found?)
}
