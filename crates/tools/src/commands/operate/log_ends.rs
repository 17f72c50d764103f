//! Asks brokers where the logs of their replicas end, whether or not they lead.

use std::collections::BTreeMap;
use std::fmt;

use ringlog_client::leaders::{
    LATEST, LOG_END, LOG_IS_COMPARED, LOG_IS_DAMAGED, LOG_IS_INCOMPLETE, Place,
};
use ringlog_client::routes::by_topic;
use ringlog_client::{Client, ClientError, Cluster};

use super::leadership::PARTITIONS_PER_REQUEST;
use crate::metadata::LogEnd;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsTopic,
};
use crate::protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};

/// The replica id for which Kafka's followers answer, too (`ListOffsetsRequest.DEBUGGING_REPLICA_ID`).
const DEBUGGING_REPLICA: i32 = -2;

/// What is known of one replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ReplicaLog {
    Known(KnownLog),
    /// Its broker runs, but does not say where the log ends.
    Unknown,
    /// Its broker runs, but cannot use the replica's files.
    Offline,
    BrokerDown,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct KnownLog {
    pub end: LogEnd,
    /// Kafka's brokers report only the offset.
    pub is_ringlog: bool,
    pub is_incomplete: bool,
    pub is_damaged: bool,
    /// The controller knows the end of this log, too.
    pub is_compared: bool,
}

impl KnownLog {
    pub(super) fn is_intact(&self) -> bool {
        !self.is_incomplete && !self.is_damaged
    }
}

impl ReplicaLog {
    pub(super) fn known(&self) -> Option<KnownLog> {
        match self {
            ReplicaLog::Known(log) => Some(*log),
            _ => None,
        }
    }

    /// True if any controller would consider the replica in an unclean election.
    pub(super) fn may_lead(&self) -> bool {
        *self == ReplicaLog::Unknown || self.known().is_some_and(|it| !it.is_incomplete)
    }
}

impl fmt::Display for ReplicaLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let log = match self {
            ReplicaLog::Known(log) => log,
            ReplicaLog::Unknown => return f.write_str("unknown"),
            ReplicaLog::Offline => return f.write_str("offline"),
            ReplicaLog::BrokerDown => return f.write_str("down"),
        };
        match log.end.epoch {
            Some(epoch) => write!(f, "ends at {} in epoch {epoch}", log.end.offset)?,
            None if log.end.offset == 0 => f.write_str("empty")?,
            None => write!(f, "ends at {} in an unknown epoch", log.end.offset)?,
        }
        if log.is_incomplete {
            f.write_str(" (files missing or old)")?;
        }
        if log.is_damaged {
            f.write_str(" (damaged)")?;
        }
        Ok(())
    }
}

/// The replicas of these partitions on one broker. The partitions of a topic must be next to each other.
pub(super) fn read_logs(
    cluster: &mut Cluster,
    broker: i32,
    partitions: &[(&str, i32)],
) -> Result<BTreeMap<Place, ReplicaLog>, ClientError> {
    let all_as = |log: ReplicaLog| {
        let places = partitions.iter().map(|it| (it.0.to_owned(), it.1));
        places.map(|place| (place, log)).collect()
    };
    if !cluster.is_up(broker) {
        return Ok(all_as(ReplicaLog::BrokerDown));
    }
    match cluster
        .reach(broker, true)
        .and_then(|it| ask_both_ways(it, partitions))
    {
        // The controller has not fenced it, so it may still be elected.
        Err(error) if error.is_absence() => Ok(all_as(ReplicaLog::Unknown)),
        logs => logs,
    }
}

/// Asks as Ringlog's brokers understand it, and for the remaining replicas as Kafka's do.
fn ask_both_ways(
    client: &mut Client,
    partitions: &[(&str, i32)],
) -> Result<BTreeMap<Place, ReplicaLog>, ClientError> {
    let mut logs = ask(client, partitions, LOG_END, from_ringlog)?;
    let mut remaining = partitions.to_vec();
    remaining.retain(|it| logs.get(&(it.0.to_owned(), it.1)) == Some(&ReplicaLog::Unknown));
    logs.extend(ask(client, &remaining, LATEST, from_kafka)?);
    Ok(logs)
}

fn ask(
    client: &mut Client,
    partitions: &[(&str, i32)],
    timestamp: i64,
    read: fn(&ListOffsetsPartitionResponse) -> Option<KnownLog>,
) -> Result<BTreeMap<Place, ReplicaLog>, ClientError> {
    let partition = |partition_index| ListOffsetsPartition {
        partition_index,
        timestamp,
        ..ListOffsetsPartition::default()
    };
    let mut logs = BTreeMap::new();
    for partitions in partitions.chunks(PARTITIONS_PER_REQUEST) {
        let topics = by_topic(partitions).map(|(name, indexes)| ListOffsetsTopic {
            name,
            partitions: indexes.into_iter().map(partition).collect(),
        });
        let request = ListOffsetsRequest {
            replica_id: DEBUGGING_REPLICA,
            topics: topics.collect(),
            ..ListOffsetsRequest::default()
        };
        let answer = client.send(&request)?;
        let response: ListOffsetsResponse<'_> = answer.read()?;
        for topic in &response.topics {
            for it in &topic.partitions {
                let log = match ErrorCode::from_code(it.error_code) {
                    Some(ErrorCode::None) => read(it).map(ReplicaLog::Known),
                    Some(ErrorCode::KafkaStorageError) => Some(ReplicaLog::Offline),
                    _ => None,
                };
                let place = (topic.name.to_owned(), it.partition_index);
                logs.insert(place, log.unwrap_or(ReplicaLog::Unknown));
            }
        }
    }
    Ok(logs)
}

fn from_ringlog(answer: &ListOffsetsPartitionResponse) -> Option<KnownLog> {
    let offset = (-2_i64).checked_sub(answer.offset).filter(|it| *it >= 0)?;
    let has = |flag: i64| answer.timestamp & flag != 0;
    Some(KnownLog {
        end: LogEnd::new(answer.leader_epoch, offset),
        is_ringlog: true,
        is_incomplete: has(LOG_IS_INCOMPLETE),
        is_damaged: has(LOG_IS_DAMAGED),
        is_compared: has(LOG_IS_COMPARED),
    })
}

/// Kafka's answer has the partition's epoch, not the last record's epoch.
fn from_kafka(answer: &ListOffsetsPartitionResponse) -> Option<KnownLog> {
    (answer.offset >= 0).then(|| KnownLog {
        end: LogEnd::new(-1, answer.offset),
        is_ringlog: false,
        is_incomplete: false,
        is_damaged: false,
        is_compared: false,
    })
}
