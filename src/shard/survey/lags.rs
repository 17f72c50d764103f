//! Measures the lag at committed offsets. An in-sync replica on this shard answers if there is one, and otherwise the partition's
//! leader on another broker.

use std::collections::BTreeMap;
use std::io;

use crate::base::NodeId;
use crate::io::executor::yield_to_io;
use crate::io::timer::in_time;
use crate::limits::{LAG_QUERIES_PER_REQUEST, LAG_QUERY_MS_MAX, SURVEY_STEP};
use crate::metadata::ClusterImage;
use crate::metrics::{Lag, Position};
use crate::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use crate::shard::Shard;
use crate::shard::calls::links::Links;
use crate::shard::calls::oneshot::join_all;
use crate::shard::partitions::lag;

/// A version of ListOffsets that every broker of a KRaft cluster supports.
const VERSION: i16 = 7;

/// The lag at each position. It is unknown if the partition has no leader that reports it in time.
pub(super) async fn measure(
    shard: &Shard,
    links: &Links,
    positions: &[Position],
) -> Vec<Option<Lag>> {
    let (image, me) = (shard.image(), shard.config().node_id);
    let mut lags = Vec::with_capacity(positions.len());
    let mut by_leader = BTreeMap::<NodeId, Vec<usize>>::new();
    for step in positions.chunks(SURVEY_STEP) {
        let now = shard.now().wall;
        for &(id, committed) in step {
            let info = image.partition(id.topic, id.partition);
            let replica = shard.partitions.get(id).filter(|it| !it.is_closed());
            // The high watermark of a follower that is not in sync may be far behind.
            let is_in_sync = info.is_some_and(|it| it.isr.contains(&me));
            let replica = replica.filter(|it| is_in_sync || it.state.borrow().leads());
            let leader = info.map(|it| it.leader).filter(|it| it.get() >= 0);
            if let Some(leader) = leader.filter(|it| replica.is_none() && *it != me) {
                by_leader.entry(leader).or_default().push(lags.len());
            }
            lags.push(replica.and_then(|it| lag::at(&it, now, committed)));
        }
        yield_to_io().await;
    }
    let calls = by_leader.iter().map(|(leader, indexes)| {
        let leader = Leader {
            links,
            image: &image,
            node: *leader,
        };
        leader.ask_all(positions, indexes)
    });
    let answers = join_all(calls).await;
    for (indexes, answers) in by_leader.values().zip(answers) {
        for (index, lag) in indexes.iter().zip(answers) {
            lags[*index] = lag;
        }
    }
    lags
}

/// Another broker that leads some of the partitions.
struct Leader<'a> {
    links: &'a Links,
    image: &'a ClusterImage,
    node: NodeId,
}

impl Leader<'_> {
    /// The lags at the positions with these indexes. The list ends early if the broker fails or is too slow.
    async fn ask_all(self, positions: &[Position], indexes: &[usize]) -> Vec<Option<Lag>> {
        let mut lags = Vec::with_capacity(indexes.len());
        let requests = async {
            for indexes in indexes.chunks(LAG_QUERIES_PER_REQUEST) {
                let asked = Vec::from_iter(indexes.iter().map(|index| positions[*index]));
                lags.extend(self.ask(&asked).await?);
            }
            io::Result::Ok(())
        };
        let result = in_time(LAG_QUERY_MS_MAX, requests).await;
        if let Err(error) = result.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into())) {
            tracing::debug!(leader = self.node.get(), %error, "cannot ask a leader for the lag of groups");
        }
        lags
    }

    async fn ask(&self, positions: &[Position]) -> io::Result<Vec<Option<Lag>>> {
        let topics = positions.chunk_by(|a, b| a.0.topic == b.0.topic);
        let topics = topics.filter_map(|same| {
            let partitions = same.iter().map(|(id, committed)| ListOffsetsPartition {
                partition_index: id.partition.get(),
                current_leader_epoch: -1,
                timestamp: lag::timestamp_of(*committed),
            });
            Some(ListOffsetsTopic {
                name: &self.image.topic_by_id(same[0].0.topic)?.name,
                partitions: partitions.collect(),
            })
        });
        let request = ListOffsetsRequest {
            replica_id: self.image.settings().node_id.get(),
            topics: topics.collect(),
            ..ListOffsetsRequest::default()
        };
        let answer = self.links.call(self.image, self.node, VERSION, &request);
        let answer = answer.await?;
        let response: ListOffsetsResponse<'_> = answer.read()?;
        let answers = response.topics.iter().flat_map(|it| &it.partitions);
        let lags =
            answers.map(|it| lag::decode(it.offset, it.timestamp).filter(|_| it.error_code == 0));
        let lags = Vec::from_iter(lags);
        // Kafka and earlier releases merge the queries about one partition, and answer none of them with a lag.
        match lags.len() == positions.len() {
            true => Ok(lags),
            false => Err(io::ErrorKind::Unsupported.into()),
        }
    }
}
