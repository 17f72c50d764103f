//! DescribeLogDirs (key 35), versions 1 to 5.
//!
//! - Returns each data directory with the bytes of records in its partitions. Null topics ask for all partitions; unknown
//!   ones are omitted.
//! - From version 4, the response has the size and the free space of the file systems (KIP-827).
//! - A core's own port returns only the partitions of that core. Clients ask every node and combine the responses.
//! - While a partition moves, its copy is shown, too (`is_future_key`), with the number of records that it lacks
//!   (`offset_lag`).

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use crate::access::Operation;
use crate::base::{PartitionIndex, TopicId, TopicPartition};
use crate::io::blocking;
use crate::io::volume::{Volume, volume_of};
use crate::metadata::{ClusterImage, Topic};
use crate::node::calls::shard::SizeQuery;
use crate::node::log_dirs::{LogDir, LogDirs};
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_log_dirs::{
    DescribableLogDirTopic, DescribeLogDirsPartition, DescribeLogDirsRequest,
    DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::hub::scatter::Scatter;
use crate::shard::peers::peer::Port;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DescribeLogDirsRequest<'_> = request.decode()?;
    if let Err(error) = request.access.cluster(Operation::Describe) {
        let response = DescribeLogDirsResponse {
            error_code: error.code(),
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let topics = asked.topics.iter().flatten();
    request.check_named(topics.map(|it| (it.topic, it.partitions.len())))?;
    let image = shard.image();
    let partitions = partitions(&image, asked.topics.as_deref());
    let mut scatter = Scatter::default();
    let of_this_core = request.peer.port == Port::OfThisCore;
    for (topic, index) in &partitions {
        let replica = image.replica(&topic.name, *index);
        scatter.push(
            replica.and_then(|(owner, id)| match of_this_core && owner != shard.id {
                true => Err(ErrorCode::NotLeaderOrFollower),
                false => Ok((
                    owner,
                    SizeQuery(TopicPartition {
                        topic: id,
                        partition: *index,
                    }),
                )),
            }),
        );
    }
    let sizes = scatter.gather(&shard, |_| None).await;
    let known = partitions.iter().zip(sizes);
    let mut by_directory: BTreeMap<TopicId, Vec<DescribeLogDirsTopic<'_>>> = BTreeMap::new();
    for ((topic, index), size) in known {
        for size in size.into_iter().flatten() {
            let partition = DescribeLogDirsPartition {
                partition_index: index.get(),
                partition_size: wire(size.bytes),
                offset_lag: size.offset_lag,
                is_future_key: size.is_future,
            };
            let topics = by_directory.entry(size.log_dir).or_default();
            match topics.last_mut() {
                Some(last) if last.name == &*topic.name => last.partitions.push(partition),
                _ => topics.push(DescribeLogDirsTopic {
                    name: &topic.name,
                    partitions: vec![partition],
                }),
            }
        }
    }
    let (error, volumes) = match measure(&shard.partitions.log_dirs, image.is_alone()).await {
        Ok(volumes) => (ErrorCode::None, volumes),
        Err(_) => (ErrorCode::KafkaStorageError, Vec::new()),
    };
    let results = volumes.iter().map(|(id, path, volume)| {
        let topics = by_directory.remove(id).unwrap_or_default();
        DescribeLogDirsResult {
            is_cordoned: shard.partitions.log_dirs.get(*id).is_cordoned(&image),
            ..result(path, topics, volume)
        }
    });
    let response = DescribeLogDirsResponse {
        error_code: error.code(),
        results: results.collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

/// The id and the path of a data directory, and the size of its file system.
type Measured = (TopicId, String, io::Result<Volume>);

/// A single node goes on with the intact partitions of a failed directory, so it still shows them.
async fn measure(log_dirs: &Arc<LogDirs>, is_alone: bool) -> io::Result<Vec<Measured>> {
    let log_dirs = log_dirs.clone();
    let measure = move |log_dir: &Arc<LogDir>| {
        let path = log_dir.absolute_path();
        let volume = match log_dir.has_failed() && !is_alone {
            true => Err(io::Error::other("it is offline after a disk error")),
            false => volume_of(&path),
        };
        (log_dir.id, path.to_string_lossy().into_owned(), volume)
    };
    blocking::read(move || Ok(log_dirs.iter().map(measure).collect())).await
}

/// The partitions that the request names, or all. They are sorted by topic, each one once.
fn partitions<'i>(
    image: &'i ClusterImage,
    asked: Option<&[DescribableLogDirTopic<'_>]>,
) -> Vec<(&'i Topic, PartitionIndex)> {
    let Some(asked) = asked else {
        let of_topic = |topic: &'i Topic| {
            let indexes = (0..).take(topic.partitions.len());
            indexes.map(move |index| (topic, PartitionIndex(index)))
        };
        return image.topics().flat_map(|topic| of_topic(topic)).collect();
    };
    let mut named = BTreeSet::new();
    for topic in asked {
        named.extend(topic.partitions.iter().map(|index| (topic.topic, *index)));
    }
    let known = named.into_iter().filter_map(|(name, index)| {
        let topic = image.topic(name)?;
        Some((&**topic, PartitionIndex(index)))
    });
    known.collect()
}

fn result<'a>(
    log_dir: &'a str,
    topics: Vec<DescribeLogDirsTopic<'a>>,
    volume: &io::Result<Volume>,
) -> DescribeLogDirsResult<'a> {
    match volume {
        Ok(volume) => DescribeLogDirsResult {
            log_dir,
            topics,
            total_bytes: wire(volume.total_bytes),
            usable_bytes: wire(volume.usable_bytes),
            ..Default::default()
        },
        Err(error) => {
            tracing::warn!(directory = log_dir, %error, "cannot measure the file system");
            DescribeLogDirsResult {
                log_dir,
                error_code: ErrorCode::KafkaStorageError.code(),
                ..Default::default()
            }
        }
    }
}

fn wire(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
