//! Looks up the high watermarks of partitions, whoever leads them.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::rc::Rc;

use crate::base::{NodeId, Offset, PartitionIndex, TopicPartition};
use crate::metadata::{ClusterImage, Elsewhere};
use crate::node::calls::shard::{LATEST_TIMESTAMP, OffsetAnswer, OffsetQuery};
use crate::partition::Isolation;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use crate::shard::calls::oneshot::join_all;
use crate::shard::hub::Hub;
use crate::shard::hub::scatter::Scatter;

/// A version of ListOffsets that all brokers with share groups know.
const VERSION: i16 = 7;

pub(crate) type HighWatermarks = HashMap<TopicPartition, Result<Offset, ErrorCode>>;

/// Returns an entry for each of these partitions, which must be distinct.
pub(crate) async fn look_up(hub: &Rc<Hub>, partitions: &[TopicPartition]) -> HighWatermarks {
    let image = hub.image();
    let mut scatter = Scatter::default();
    let mut of_peers: BTreeMap<NodeId, Vec<ListOffsetsTopic<'_>>> = BTreeMap::new();
    for &partition in partitions {
        let Some(topic) = image.topic_by_id(partition.topic) else {
            scatter.push(Err(ErrorCode::UnknownTopicOrPartition));
            continue;
        };
        let route = image.route(topic, partition.partition);
        if let Err(Elsewhere::LedBy(node)) = route {
            add(
                of_peers.entry(node).or_default(),
                &topic.name,
                partition.partition,
            );
        }
        let query = OffsetQuery {
            partition,
            timestamp: LATEST_TIMESTAMP,
            current_leader_epoch: -1,
            isolation: Isolation::ReadUncommitted,
        };
        scatter.push(route.map(|it| (it.owner, query)).map_err(ErrorCode::from));
    }
    let answers = scatter
        .gather_after_handovers(hub, OffsetAnswer::none, |it| it.partition, |it| it.error)
        .await;
    let answers = answers.iter().map(|it| found(it.error, it.offset));
    let mut all: HighWatermarks = partitions.iter().copied().zip(answers).collect();
    let calls = of_peers
        .into_iter()
        .map(|(node, topics)| ask_peer(hub, &image, node, topics));
    // The partitions of a broker that does not answer keep their error.
    all.extend(join_all(calls).await.into_iter().flatten().flatten());
    all
}

fn add<'a>(topics: &mut Vec<ListOffsetsTopic<'a>>, name: &'a str, index: PartitionIndex) {
    let partition = ListOffsetsPartition {
        partition_index: index.get(),
        current_leader_epoch: -1,
        timestamp: LATEST_TIMESTAMP,
    };
    match topics.last_mut() {
        Some(last) if last.name == name => last.partitions.push(partition),
        _ => topics.push(ListOffsetsTopic {
            name,
            partitions: vec![partition],
        }),
    }
}

async fn ask_peer(
    hub: &Hub,
    image: &ClusterImage,
    node: NodeId,
    topics: Vec<ListOffsetsTopic<'_>>,
) -> io::Result<HighWatermarks> {
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics,
        ..Default::default()
    };
    let answer = hub.links.call(image, node, VERSION, &request).await?;
    let response: ListOffsetsResponse<'_> = answer.read()?;
    let mut all = HighWatermarks::new();
    for answered in &response.topics {
        let Some(topic) = image.topic(answered.name).map(|it| it.id) else {
            continue;
        };
        for it in &answered.partitions {
            let partition = PartitionIndex(it.partition_index);
            let error =
                ErrorCode::from_code(it.error_code).unwrap_or(ErrorCode::UnknownServerError);
            all.insert(TopicPartition { topic, partition }, found(error, it.offset));
        }
    }
    Ok(all)
}

fn found(error: ErrorCode, offset: i64) -> Result<Offset, ErrorCode> {
    error.is_none().then_some(Offset(offset)).ok_or(error)
}
