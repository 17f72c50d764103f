//! Producer ids, and the markers that end transactions.

use kafka_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use kafka_protocol::messages::{
    InitProducerIdRequest, InitProducerIdResponse, TopicName, WriteTxnMarkersRequest,
};

use super::wire::{Connection, text};
use super::{PATIENCE, wait_for};

/// A request for a producer id. Without a transactional id, the producer is only idempotent.
pub fn init_request(id: Option<&str>) -> InitProducerIdRequest {
    InitProducerIdRequest::default()
        .with_transactional_id(id.map(|id| text(id).into()))
        .with_transaction_timeout_ms(600_000)
}

/// Repeats an [`init_request`] until it succeeds.
pub fn new_producer(connection: &mut Connection, id: Option<&str>) -> InitProducerIdResponse {
    wait_for("a producer id", PATIENCE, || {
        Some(connection.call(4, &init_request(id))).filter(|it| it.error_code == 0)
    })
}

/// A marker that aborts a producer's transaction in partition 0 of a topic.
pub fn marker(topic: &str, producer: i64) -> WritableTxnMarker {
    let topic = WritableTxnMarkerTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partition_indexes(vec![0]);
    WritableTxnMarker::default()
        .with_producer_id(producer.into())
        .with_topics(vec![topic])
}

/// Writes a marker, as an administrator does. Returns the error code.
pub fn write_marker(connection: &mut Connection, marker: WritableTxnMarker) -> i16 {
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    connection.call(1, &request).markers[0].topics[0].partitions[0].error_code
}
