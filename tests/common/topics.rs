//! Topics made and deleted by one request, whatever its answer is; and the same for their oldest records.

use kafka_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use kafka_protocol::messages::{
    CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest, TopicName,
};

use super::wire::{Connection, decode_answer, text};

/// The timeout in the requests, in milliseconds.
const TIMEOUT_MS: i32 = 10_000;

/// Creates a topic. Returns the error code.
pub fn create(connection: &mut Connection, name: &str, partitions: i32) -> i16 {
    let response = connection.call(5, &create_request(name, partitions));
    response.topics[0].error_code
}

/// Creates a topic with a partition on each of these nodes. Returns the error code.
pub fn create_on(connection: &mut Connection, name: &str, nodes: &[i32]) -> i16 {
    let assignments = (0..).zip(nodes).map(|(index, node)| {
        CreatableReplicaAssignment::default()
            .with_partition_index(index)
            .with_broker_ids(vec![(*node).into()])
    });
    let topic = CreatableTopic::default()
        .with_name(TopicName(text(name)))
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_assignments(assignments.collect());
    let request = CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(TIMEOUT_MS);
    connection.call(5, &request).topics[0].error_code
}

/// Deletes a topic. Returns the error code.
pub fn delete(connection: &mut Connection, name: &str) -> i16 {
    let response = connection.call(4, &delete_request(name));
    response.responses[0].error_code
}

/// Deletes the records of partition 0 before an offset; gives the error code and the log start offset.
pub fn delete_records(connection: &mut Connection, topic: &str, offset: i64) -> (i16, i64) {
    let partition = DeleteRecordsPartition::default().with_offset(offset);
    let topic = DeleteRecordsTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partitions(vec![partition]);
    let request = DeleteRecordsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(TIMEOUT_MS);
    let answer = connection.call(2, &request);
    let partition = &answer.topics[0].partitions[0];
    (partition.error_code, partition.low_watermark)
}

/// A request for one topic.
pub fn create_request(name: &str, partitions: i32) -> CreateTopicsRequest {
    let topic = CreatableTopic::default()
        .with_name(TopicName(text(name)))
        .with_num_partitions(partitions)
        .with_replication_factor(1);
    CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(TIMEOUT_MS)
}

/// A request to delete one topic.
pub fn delete_request(name: &str) -> DeleteTopicsRequest {
    DeleteTopicsRequest::default()
        .with_topic_names(vec![TopicName(text(name))])
        .with_timeout_ms(TIMEOUT_MS)
}

/// The error code in the answer to [`create_request`].
pub fn created(frame: &[u8]) -> i16 {
    decode_answer::<CreateTopicsRequest>(5, frame).topics[0].error_code
}

/// The error code in the answer to [`delete_request`].
pub fn deleted(frame: &[u8]) -> i16 {
    decode_answer::<DeleteTopicsRequest>(4, frame).responses[0].error_code
}

/// Writes an abort marker into partition 0, as an administrator does. Returns the error code.
pub fn abort(connection: &mut Connection, topic: &str, producer: i64) -> i16 {
    let topic = WritableTxnMarkerTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partition_indexes(vec![0]);
    let marker = WritableTxnMarker::default()
        .with_producer_id(producer.into())
        .with_topics(vec![topic]);
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    connection.call(1, &request).markers[0].topics[0].partitions[0].error_code
}
