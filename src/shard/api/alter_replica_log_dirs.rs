//! AlterReplicaLogDirs (key 34), versions 1 and 2.
//!
//! - Moves replicas of this node to another directory of `log.dirs` while clients use them. The answer comes at once.
//!   DescribeLogDirs shows the copy with `is_future_key` until it takes over.
//! - A move to the directory with the replica ends the move to another one.
//! - An unknown directory is LOG_DIR_NOT_FOUND, and one with a failed disk KAFKA_STORAGE_ERROR.
//! - A cordoned directory is INVALID_REPLICA_ASSIGNMENT (KIP-1066).
//! - A replica that lacks records is REPLICA_NOT_AVAILABLE until it has copied them.
//! - `ringlog cluster elect --unclean` names the path [`ACCEPT_LOSS`], so that Kafka's controllers can elect a replica that
//!   has lost its files. For a partition with a leader, that is ELECTION_NOT_NEEDED.

use std::collections::BTreeMap;
use std::rc::Rc;

use ringlog_client::leaders::ACCEPT_LOSS;

use crate::access::Operation;
use crate::base::{PartitionIndex, ShardId, TopicPartition};
use crate::log::files::has_future_directory;
use crate::node::calls::shard::MoveReplica;
use crate::protocol::ErrorCode;
use crate::protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::hub::scatter::Scatter;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: AlterReplicaLogDirsRequest<'_> = request.decode()?;
    let topics = asked.dirs.iter().flat_map(|dir| &dir.topics);
    request.check_named(topics.map(|it| (it.name, it.partitions.len())))?;
    let mut paths: BTreeMap<&str, BTreeMap<i32, &str>> = BTreeMap::new();
    for dir in &asked.dirs {
        for topic in &dir.topics {
            let of_topic = paths.entry(topic.name).or_default();
            of_topic.extend(topic.partitions.iter().map(|index| (*index, dir.path)));
        }
    }
    let access = request.access.cluster(Operation::Alter);
    let mut scatter = Scatter::default();
    for (topic, partitions) in &paths {
        for (index, path) in partitions {
            let check = || check(&shard, topic, PartitionIndex(*index), path);
            scatter.push(access.and_then(|()| check()));
        }
    }
    let errors = scatter.gather_after_handovers(&shard, |it| it, |it| it.partition, |it| *it);
    let mut errors = errors.await.into_iter();
    let results = paths.iter().map(|(topic_name, partitions)| {
        let partitions = partitions.keys().zip(errors.by_ref());
        let result = |(index, error): (&i32, ErrorCode)| AlterReplicaLogDirPartitionResult {
            partition_index: *index,
            error_code: error.code(),
        };
        AlterReplicaLogDirTopicResult {
            topic_name,
            partitions: partitions.map(result).collect(),
        }
    });
    let response = AlterReplicaLogDirsResponse {
        results: results.collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

/// The move, and the shard of the replica.
fn check(
    shard: &Shard,
    topic: &str,
    partition: PartitionIndex,
    path: &str,
) -> Result<(ShardId, MoveReplica), ErrorCode> {
    if path == ACCEPT_LOSS {
        // No shard has to answer, so the result takes the place of a refusal.
        return Err(accept_loss(shard, topic, partition)
            .err()
            .unwrap_or(ErrorCode::None));
    }
    if !has_future_directory(topic, partition) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let log_dir = shard.partitions.log_dirs.at(path);
    let log_dir = log_dir.ok_or(ErrorCode::LogDirNotFound)?;
    if log_dir.has_failed() {
        return Err(ErrorCode::KafkaStorageError);
    }
    if log_dir.is_cordoned(&shard.image()) {
        return Err(ErrorCode::InvalidReplicaAssignment);
    }
    let (owner, topic) = shard.image().replica(topic, partition)?;
    let partition = TopicPartition { topic, partition };
    // The end of a move reports the new directory, which would let the controller elect the replica.
    if shard.partitions.log_dirs.must_not_lead(&partition) {
        return Err(ErrorCode::ReplicaNotAvailable);
    }
    let to = log_dir.id;
    Ok((owner, MoveReplica { partition, to }))
}

fn accept_loss(shard: &Shard, topic: &str, partition: PartitionIndex) -> Result<(), ErrorCode> {
    let (_, topic) = shard.image().replica(topic, partition)?;
    let leaderless = &shard.partitions.log_dirs.leaderless;
    let is_accepted = leaderless.accept_loss(TopicPartition { topic, partition });
    is_accepted
        .then_some(())
        .ok_or(ErrorCode::ElectionNotNeeded)
}
