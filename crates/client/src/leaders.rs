//! Finds the leaders of partitions, and asks them for offsets.

use std::collections::BTreeMap;

use crate::base::TopicId;
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsTopic};
use crate::protocol::messages::metadata::MetadataRequestTopic;
use crate::protocol::messages::{
    ListOffsetsRequest, ListOffsetsResponse, MetadataRequest, MetadataResponse,
};
use crate::{Answer, Client, ClientError, Entity, check};

/// Timestamps with a meaning of their own in ListOffsets.
pub const LATEST: i64 = -1;
pub const EARLIEST: i64 = -2;
/// The last offset in remote storage, or -1.
#[doc(hidden)]
pub const LATEST_TIERED: i64 = -5;

/// Ringlog's own, for the bytes in remote storage, and for those of closed segments that have no copy there. The answer is -2 less
/// the bytes, because Kafka 3 takes these for times and answers with an offset.
#[doc(hidden)]
pub const REMOTE_BYTES: i64 = -1000;
#[doc(hidden)]
pub const COPY_LAG_BYTES: i64 = -1001;
/// The same, with the two flags below in place of the bytes.
pub const TROUBLES: i64 = -1002;
/// The leader's last round of copies and deletions has failed.
pub const COPIES_FAIL: u64 = 1;
/// Some records of the leader are damaged or missing.
pub const HAS_DAMAGE: u64 = 2;
/// The same, with the end offset of any replica's log. The answer has the epoch of its last record, and the flags below as its time.
#[doc(hidden)]
pub const LOG_END: i64 = -1003;
/// The replica lacks records that it once had, so it leads only if an operator accepts the loss.
#[doc(hidden)]
pub const LOG_IS_INCOMPLETE: i64 = 1;
#[doc(hidden)]
pub const LOG_IS_DAMAGED: i64 = 2;
/// The broker reports the end of the log to a controller that elects the most complete replica.
#[doc(hidden)]
pub const LOG_IS_COMPARED: i64 = 4;

/// Ringlog's own path in AlterReplicaLogDirs. It lets an incomplete replica of a partition without a leader be elected.
#[doc(hidden)]
pub const ACCEPT_LOSS: &str = "ringlog:accept-loss";

/// The records that a reader sees.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Isolation {
    Uncommitted = 0,
    /// None of aborted transactions, and none from the oldest open transaction on.
    Committed = 1,
}

/// The name of a topic, and the number of a partition.
pub type Place = (String, i32);

#[derive(Clone, Debug)]
pub struct Topic {
    pub name: String,
    pub id: TopicId,
    pub is_internal: bool,
    pub partitions: Vec<Partition>,
}

#[derive(Clone, Debug)]
pub struct Partition {
    pub index: i32,
    /// The leader's node id, or -1.
    pub leader: i32,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
}

impl Topic {
    pub fn partition(&self, index: i32) -> Option<&Partition> {
        let at = self.partitions.binary_search_by_key(&index, |it| it.index);
        Some(&self.partitions[at.ok()?])
    }

    /// `None` if the partition has no leader, or does not exist.
    #[doc(hidden)]
    pub fn leader(&self, index: i32) -> Option<i32> {
        Some(self.partition(index)?.leader).filter(|it| *it >= 0)
    }
}

#[derive(Debug)]
pub struct Metadata {
    pub cluster_id: String,
    /// The address of each node.
    pub nodes: BTreeMap<i32, String>,
    /// Sorted by name.
    pub topics: Vec<Topic>,
}

/// Requests the metadata of these topics, or of all, without creating any.
pub fn ask(client: &mut Client, names: Option<&[&str]>) -> Result<Answer, ClientError> {
    let topic = |name| MetadataRequestTopic {
        name: Some(name),
        ..MetadataRequestTopic::default()
    };
    let request = MetadataRequest {
        topics: names.map(|names| names.iter().copied().map(topic).collect()),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    };
    client.send(&request)
}

/// The answer to [`ask`]. A missing topic is [`ClientError::Unknown`].
pub fn describe(client: &mut Client, names: Option<&[&str]>) -> Result<Metadata, ClientError> {
    let answer = ask(client, names)?;
    let response: MetadataResponse<'_> = answer.read()?;
    let mut topics = Vec::with_capacity(response.topics.len());
    for topic in &response.topics {
        let name = topic.name.unwrap_or_default();
        if topic.error_code == ErrorCode::UnknownTopicOrPartition.code() {
            return Err(unknown_topic(name));
        }
        check(topic.error_code, || format!("describing the topic {name}"))?;
        let partitions = topic.partitions.iter().map(|partition| Partition {
            index: partition.partition_index,
            leader: partition.leader_id,
            replicas: partition.replica_nodes.clone(),
            isr: partition.isr_nodes.clone(),
        });
        let mut partitions: Vec<_> = partitions.collect();
        partitions.sort_unstable_by_key(|partition| partition.index);
        topics.push(Topic {
            name: name.to_owned(),
            id: topic.topic_id,
            // Brokers do not mark this one. In another cluster, its records would name segments to delete.
            is_internal: topic.is_internal || topic.name == Some(REMOTE_LOG_METADATA),
            partitions,
        });
    }
    topics.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    let nodes = response.brokers.iter();
    let nodes = nodes.map(|node| (node.node_id, format!("{}:{}", node.host, node.port)));
    Ok(Metadata {
        cluster_id: response.cluster_id.unwrap_or_default().to_owned(),
        nodes: nodes.collect(),
        topics,
    })
}

pub fn unknown_topic(name: &str) -> ClientError {
    ClientError::Unknown {
        kind: Entity::Topic,
        name: name.to_owned(),
        hint: ": `ringlog topic` lists all topics, and `ringlog topic create` adds one",
    }
}

/// Asks the leader of these partitions for their first offsets with this timestamp or a later one. The error of one partition
/// is the error of all, unless `is_left_out` accepts it.
pub fn offsets(
    leader: &mut Client,
    partitions: &[(&str, i32)],
    (timestamp, isolation): (i64, Isolation),
    is_left_out: &mut dyn FnMut(&Place, ErrorCode) -> bool,
) -> Result<BTreeMap<Place, i64>, ClientError> {
    let partition = |(_, index): &(&str, i32)| ListOffsetsPartition {
        partition_index: *index,
        timestamp,
        ..ListOffsetsPartition::default()
    };
    let topics = partitions.chunk_by(|a, b| a.0 == b.0);
    let topics = topics.map(|of_topic| ListOffsetsTopic {
        name: of_topic[0].0,
        partitions: of_topic.iter().map(partition).collect(),
    });
    let request = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: isolation as i8,
        topics: topics.collect(),
        ..ListOffsetsRequest::default()
    };
    let answer = leader.send(&request)?;
    let response: ListOffsetsResponse<'_> = answer.read()?;
    let mut found = BTreeMap::new();
    for topic in &response.topics {
        for partition in &topic.partitions {
            let place = (topic.name.to_owned(), partition.partition_index);
            let error = ErrorCode::from_code(partition.error_code);
            if error.is_some_and(|error| error != ErrorCode::None && is_left_out(&place, error)) {
                continue;
            }
            let what = || format!("asking for the offsets of {}-{}", place.0, place.1);
            check(partition.error_code, what)?;
            found.insert(place, partition.offset);
        }
    }
    Ok(found)
}
