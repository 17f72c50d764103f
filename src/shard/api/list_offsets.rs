//! ListOffsets (key 2), versions 1 to 11.
//!
//! - Timestamp -1 is the latest offset (high watermark or last stable offset), and -2 the earliest. Version 7 adds -3,
//!   the record with the largest timestamp (KIP-734). Version 8 adds -4, the earliest offset on local disk (KIP-405).
//!   -5 (version 9) is the last offset in remote storage, and -6 (version 11) the one after it.
//! - Ringlog's commands ask with [`REMOTE_BYTES`], [`COPY_LAG_BYTES`] and [`TROUBLES`] for figures that no request of Kafka has.
//!   With [`LOG_END`], they ask any replica for the end of its log.
//! - A broker with a new data directory asks the others with [`STANDING_QUERY`] whether they own the objects in remote storage.
//! - A group coordinator asks with [`lag`] queries for its metrics. A request that has only such queries needs ClusterAction, and may
//!   name a partition once for each group. The response has the order of the request.
//! - Any other negative timestamp, or one newer than the version, is UNSUPPORTED_VERSION.
//! - A duplicate partition is INVALID_REQUEST, once. A duplicate topic is answered once, and a topic without partitions
//!   is omitted.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use ringlog_client::leaders::{COPY_LAG_BYTES, LOG_END, REMOTE_BYTES, TROUBLES};

use crate::access::Operation;
use crate::base::{PartitionIndex, TopicPartition};
use crate::metadata::Route;
use crate::node::calls::shard::{
    EARLIEST_LOCAL_TIMESTAMP, EARLIEST_PENDING_UPLOAD_TIMESTAMP, EARLIEST_TIMESTAMP,
    LATEST_TIERED_TIMESTAMP, LATEST_TIMESTAMP, MAX_TIMESTAMP, OffsetAnswer, OffsetQuery,
};
use crate::partition::Isolation;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopicResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::hub::scatter::Scatter;
use crate::shard::partitions::lag;
use crate::shard::tiered::ownership::{STANDING_QUERY, Standing};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let list: ListOffsetsRequest<'_> = request.decode()?;
    let topics = list.topics.iter();
    request.check_named(topics.map(|it| (it.name, it.partitions.len())))?;
    let version = request.header.api_version;
    let mut partitions = list.topics.iter().flat_map(|it| &it.partitions).peekable();
    if partitions.peek().is_some()
        && partitions.all(|it| lag::queried_offset(it.timestamp).is_some())
    {
        return Ok(lags(&shard, &request, &list).await);
    }
    if let [topic] = &list.topics[..]
        && let [asked] = &topic.partitions[..]
        && asked.timestamp == STANDING_QUERY
        && request.access.cluster(Operation::ClusterAction).is_ok()
    {
        return Ok(standing(&shard, &request, topic.name, asked));
    }
    let duplicates = duplicates(&list);
    let isolation = match (list.replica_id, list.isolation_level) {
        // A follower may have to continue at the end of its leader's log.
        (0.., _) => Isolation::Everything,
        (_, 1) => Isolation::ReadCommitted,
        _ => Isolation::ReadUncommitted,
    };
    let mut scatter = Scatter::default();
    for topic in &list.topics {
        let access = request.access.topic(Operation::Describe, topic.name);
        for partition in &topic.partitions {
            let found = match duplicates.contains(&(topic.name, partition.partition_index)) {
                _ if access.is_err() => Err(ErrorCode::TopicAuthorizationFailed),
                true => Err(ErrorCode::InvalidRequest),
                false => find(&shard, version, topic.name, partition),
            };
            scatter.push(found.map(|route| {
                let query = OffsetQuery {
                    partition: route.partition,
                    timestamp: partition.timestamp,
                    current_leader_epoch: partition.current_leader_epoch,
                    isolation,
                };
                (route.owner, query)
            }));
        }
    }
    let answers = scatter.gather_after_handovers(
        &shard,
        OffsetAnswer::none,
        |it| it.partition,
        |it| it.error,
    );
    let mut answers = answers.await.into_iter();
    let mut told = HashSet::new();
    let mut topics: Vec<ListOffsetsTopicResponse<'_>> = Vec::new();
    let mut places = HashMap::new();
    for topic in &list.topics {
        for (partition, answer) in topic.partitions.iter().zip(answers.by_ref()) {
            // A duplicate partition is refused once.
            if !told.insert((topic.name, partition.partition_index)) {
                continue;
            }
            let place = *places.entry(topic.name).or_insert_with(|| {
                topics.push(ListOffsetsTopicResponse {
                    name: topic.name,
                    ..Default::default()
                });
                topics.len() - 1
            });
            let answer = partition_response(version, partition, answer);
            topics[place].partitions.push(answer);
        }
    }
    let response = ListOffsetsResponse {
        topics,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

fn standing(
    shard: &Shard,
    request: &Request,
    name: &str,
    asked: &ListOffsetsPartition,
) -> Response {
    let remote = shard.partitions.remote.get();
    let standing = remote.map(|it| it.node.ownership.standing(&shard.config()));
    let answer = OffsetAnswer {
        offset: standing.unwrap_or(Standing::Unknown) as i64,
        ..OffsetAnswer::none(ErrorCode::None)
    };
    let partitions = vec![partition_response(
        request.header.api_version,
        asked,
        answer,
    )];
    let response = ListOffsetsResponse {
        topics: vec![ListOffsetsTopicResponse { name, partitions }],
        ..Default::default()
    };
    Response::encode(&request.header, &response)
}

async fn lags(shard: &Rc<Shard>, request: &Request, list: &ListOffsetsRequest<'_>) -> Response {
    let access = request.access.cluster(Operation::ClusterAction);
    let mut scatter = Scatter::default();
    for topic in &list.topics {
        for partition in &topic.partitions {
            let index = PartitionIndex(partition.partition_index);
            let route = access.and_then(|()| shard.partitions.route(topic.name, index));
            scatter.push(route.map(|route| {
                let query = OffsetQuery {
                    partition: route.partition,
                    timestamp: partition.timestamp,
                    current_leader_epoch: partition.current_leader_epoch,
                    // A scrape must not wait for a sync.
                    isolation: Isolation::Everything,
                };
                (route.owner, query)
            }));
        }
    }
    let answers =
        scatter.gather_after_handovers(shard, OffsetAnswer::none, |it| it.partition, |it| it.error);
    let (mut answers, version) = (answers.await.into_iter(), request.header.api_version);
    let topics = list.topics.iter().map(|topic| {
        let answers = topic.partitions.iter().zip(answers.by_ref());
        let partitions = answers.map(|(asked, answer)| partition_response(version, asked, answer));
        ListOffsetsTopicResponse {
            name: topic.name,
            partitions: partitions.collect(),
        }
    });
    let response = ListOffsetsResponse {
        topics: topics.collect(),
        ..Default::default()
    };
    Response::encode(&request.header, &response)
}

fn duplicates<'a>(list: &ListOffsetsRequest<'a>) -> HashSet<(&'a str, i32)> {
    let mut seen = HashSet::new();
    list.topics
        .iter()
        .flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|p| (topic.name, p.partition_index))
        })
        .filter(|named| !seen.insert(*named))
        .collect()
}

fn find(
    shard: &Shard,
    version: i16,
    topic: &str,
    partition: &ListOffsetsPartition,
) -> Result<Route, ErrorCode> {
    if !is_supported(version, partition.timestamp) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let index = PartitionIndex(partition.partition_index);
    if partition.timestamp != LOG_END {
        return shard.partitions.route(topic, index);
    }
    let (owner, topic) = shard.image().replica(topic, index)?;
    let partition = TopicPartition {
        topic,
        partition: index,
    };
    Ok(Route { owner, partition })
}

fn is_supported(version: i16, timestamp: i64) -> bool {
    match timestamp {
        0.. | LATEST_TIMESTAMP | EARLIEST_TIMESTAMP => true,
        REMOTE_BYTES | COPY_LAG_BYTES | TROUBLES | LOG_END => true,
        MAX_TIMESTAMP => version >= 7,
        EARLIEST_LOCAL_TIMESTAMP => version >= 8,
        LATEST_TIERED_TIMESTAMP => version >= 9,
        EARLIEST_PENDING_UPLOAD_TIMESTAMP => version >= 11,
        _ => false,
    }
}

fn partition_response(
    version: i16,
    partition: &ListOffsetsPartition,
    answer: OffsetAnswer,
) -> ListOffsetsPartitionResponse {
    let error = match answer.error {
        // Clients of version 4 and older do not know this code.
        ErrorCode::OffsetNotAvailable if version < 5 => ErrorCode::LeaderNotAvailable,
        other => other,
    };
    ListOffsetsPartitionResponse {
        partition_index: partition.partition_index,
        error_code: error.code(),
        timestamp: answer.timestamp,
        offset: answer.offset,
        leader_epoch: if version >= 4 {
            answer.leader_epoch
        } else {
            -1
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_places_came_with_their_versions() {
        for (timestamp, since) in [
            (-1, 1),
            (-2, 1),
            (-3, 7),
            (-4, 8),
            (-5, 9),
            (-6, 11),
            (0, 1),
        ] {
            for version in 1..=11 {
                assert_eq!(
                    is_supported(version, timestamp),
                    version >= since,
                    "{timestamp}"
                );
            }
        }
        assert!(!is_supported(11, -7));
    }
}
