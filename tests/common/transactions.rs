//! Producer ids, and the markers that end transactions.

use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, InitProducerIdResponse,
    TopicName, WriteTxnMarkersRequest,
};
use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::BatchBuilder;

use super::groups::await_coordinator;
use super::history::now_ms;
use super::wire::{Connection, produce_request, text};
use super::{Broker, PATIENCE, wait_for};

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

/// Writes one record into a transaction in partition 0 of a topic. It hangs unless the coordinator `is_told`.
pub fn begin_transaction(
    broker: &Broker,
    name: &str,
    id: &str,
    is_told: bool,
) -> InitProducerIdResponse {
    let mut connection = broker.connect();
    await_coordinator(&mut connection, id, 1);
    let it = new_producer(&mut connection, Some(id));
    if is_told {
        add_partition(&mut connection, name, id, &it);
    }
    assert_eq!(write_in_transaction(&mut connection, name, id, &it, 0), 0);
    it
}

/// Adds partition 0 of a topic to a transaction, once the markers of the previous transaction are written.
pub fn add_partition(
    connection: &mut Connection,
    name: &str,
    id: &str,
    producer: &InitProducerIdResponse,
) {
    const CONCURRENT_TRANSACTIONS: i16 = 51;
    let topic = AddPartitionsToTxnTopic::default()
        .with_name(TopicName(text(name)))
        .with_partitions(vec![0]);
    let add = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(text(id).into())
        .with_v3_and_below_producer_id(producer.producer_id)
        .with_v3_and_below_producer_epoch(producer.producer_epoch)
        .with_v3_and_below_topics(vec![topic]);
    let error = wait_for("the previous transaction", PATIENCE, || {
        let added = connection.call(3, &add).results_by_topic_v3_and_below;
        Some(added[0].results_by_partition[0].partition_error_code)
            .filter(|it| *it != CONCURRENT_TRANSACTIONS)
    });
    assert_eq!(error, 0);
}

/// Writes one transactional record to partition 0 of a topic. Returns the error code.
pub fn write_in_transaction(
    connection: &mut Connection,
    name: &str,
    id: &str,
    producer: &InitProducerIdResponse,
    sequence: i32,
) -> i16 {
    let batch = BatchBuilder::new().transactional();
    let mut batch = batch.producer(
        ProducerId(producer.producer_id.0),
        ProducerEpoch(producer.producer_epoch),
        sequence,
    );
    batch.push(TimestampMs(now_ms()), None, Some(id.as_bytes()), &[]);
    let request = produce_request(name, 0, -1, batch.build().expect("a batch").into());
    let written = connection.call(9, &request.with_transactional_id(Some(text(id).into())));
    written.responses[0].partition_responses[0].error_code
}

/// A request to commit or abort a transaction.
pub fn end_request(id: &str, producer: &InitProducerIdResponse, commits: bool) -> EndTxnRequest {
    EndTxnRequest::default()
        .with_transactional_id(text(id).into())
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.producer_epoch)
        .with_committed(commits)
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
