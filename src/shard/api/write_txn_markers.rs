//! WriteTxnMarkers (key 27), versions 1 and 2.
//!
//! - Ends a producer's transaction in partitions of this broker, by a record that commits or aborts it (KIP-98).
//!   `kafka-transactions.sh abort` and the transaction coordinators of other brokers send it.
//! - An older producer epoch is INVALID_PRODUCER_EPOCH, and an older coordinator TRANSACTION_COORDINATOR_FENCED. With
//!   transaction version 2, the epoch must be a new one (KIP-1228).

use std::rc::Rc;

use crate::access::{CLUSTER, Operation, ResourceType};
use crate::base::{PartitionIndex, ProducerEpoch, ProducerId, TopicPartition};
use crate::node::calls::shard::TxnMarker;
use crate::protocol::ErrorCode;
use crate::protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use crate::protocol::records::EndTxnMarker;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::hub::scatter::Scatter;
use crate::transaction::EPOCH_PER_TRANSACTION;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: WriteTxnMarkersRequest<'_> = request.decode()?;
    let topics = asked.markers.iter().flat_map(|marker| &marker.topics);
    request.check_named(topics.map(|it| (it.name, it.partition_indexes.len())))?;
    let alters = request
        .access
        .shows(Operation::Alter, ResourceType::Cluster, CLUSTER);
    let access = match alters {
        true => Ok(()),
        false => request.access.cluster(Operation::ClusterAction),
    };
    let image = shard.image();
    let mut scatter = Scatter::default();
    for marker in &asked.markers {
        for topic in &marker.topics {
            for index in &topic.partition_indexes {
                let partition = PartitionIndex(*index);
                let replica = image.replica(topic.name, partition);
                let question = replica.map(|(owner, topic)| {
                    let partition = TopicPartition { topic, partition };
                    (owner, ending(marker, partition))
                });
                let question = question.map_err(|_| ErrorCode::UnknownTopicOrPartition);
                scatter.push(access.and(question));
            }
        }
    }
    let mut errors = scatter.gather(&shard, |error| error).await.into_iter();
    let markers = asked.markers.iter().map(|marker| WritableTxnMarkerResult {
        producer_id: marker.producer_id,
        topics: marker
            .topics
            .iter()
            .map(|topic| WritableTxnMarkerTopicResult {
                name: topic.name,
                partitions: topic
                    .partition_indexes
                    .iter()
                    .zip(errors.by_ref())
                    .map(|(index, error)| WritableTxnMarkerPartitionResult {
                        partition_index: *index,
                        error_code: error.code(),
                    })
                    .collect(),
            })
            .collect(),
    });
    let response = WriteTxnMarkersResponse {
        markers: markers.collect(),
    };
    Ok(Response::encode(&request.header, &response))
}

fn ending(asked: &WritableTxnMarker<'_>, partition: TopicPartition) -> TxnMarker {
    TxnMarker {
        partition,
        producer: ProducerId(asked.producer_id),
        epoch: ProducerEpoch(asked.producer_epoch),
        marker: EndTxnMarker {
            committed: asked.transaction_result,
            coordinator_epoch: asked.coordinator_epoch,
        },
        needs_new_epoch: i16::from(asked.transaction_version) >= EPOCH_PER_TRANSACTION,
    }
}
