//! Topics made and deleted by one request, whatever its answer is; and the same for their oldest records.

use std::path::Path;

use kafka_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::{
    AlterReplicaLogDirsRequest, BrokerId, CreateTopicsRequest, DeleteRecordsRequest,
    DeleteTopicsRequest, TopicName,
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
    let topic = assigned(name, nodes.iter().map(|node| [*node]));
    connection.call(5, &creation(vec![topic])).topics[0].error_code
}

/// Deletes a topic. Returns the error code.
pub fn delete(connection: &mut Connection, name: &str) -> i16 {
    let response = connection.call(4, &delete_request(name));
    response.responses[0].error_code
}

/// Deletes the records of partition 0 before an offset; gives the error code and the log start offset.
pub fn delete_records(connection: &mut Connection, topic: &str, offset: i64) -> (i16, i64) {
    let answer = connection.call(2, &delete_records_request(topic, offset));
    let partition = &answer.topics[0].partitions[0];
    (partition.error_code, partition.low_watermark)
}

/// A request for one topic.
pub fn create_request(name: &str, partitions: i32) -> CreateTopicsRequest {
    creation(vec![creatable(name, partitions, 1)])
}

/// A request to create these topics.
pub fn creation(topics: Vec<CreatableTopic>) -> CreateTopicsRequest {
    CreateTopicsRequest::default()
        .with_topics(topics)
        .with_timeout_ms(TIMEOUT_MS)
}

/// A new topic whose replicas the controller places.
pub fn creatable(name: &str, partitions: i32, replicas: i16) -> CreatableTopic {
    CreatableTopic::default()
        .with_name(TopicName(text(name)))
        .with_num_partitions(partitions)
        .with_replication_factor(replicas)
}

/// A new topic with these replicas for each of its partitions.
pub fn assigned<const N: usize>(
    name: &str,
    partitions: impl IntoIterator<Item = [i32; N]>,
) -> CreatableTopic {
    let assignments = (0..).zip(partitions).map(|(index, nodes)| {
        CreatableReplicaAssignment::default()
            .with_partition_index(index)
            .with_broker_ids(nodes.map(BrokerId).into())
    });
    creatable(name, -1, -1).with_assignments(assignments.collect())
}

/// The settings of a new topic.
pub fn configs(settings: &[(&str, &str)]) -> Vec<CreatableTopicConfig> {
    let configs = settings.iter().map(|(name, value)| {
        CreatableTopicConfig::default()
            .with_name(text(name))
            .with_value(Some(text(value)))
    });
    configs.collect()
}

/// A request to delete the records of partition 0 before an offset.
pub fn delete_records_request(topic: &str, offset: i64) -> DeleteRecordsRequest {
    let partition = DeleteRecordsPartition::default().with_offset(offset);
    let topic = DeleteRecordsTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partitions(vec![partition]);
    DeleteRecordsRequest::default()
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

/// Asks for the move of a partition to another data directory. Returns the error code.
pub fn ask_to_move(connection: &mut Connection, topic: &str, partition: i32, to: &Path) -> i16 {
    let topic = AlterReplicaLogDirTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partitions(vec![partition]);
    let directory = AlterReplicaLogDir::default()
        .with_path(text(&to.display().to_string()))
        .with_topics(vec![topic]);
    let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![directory]);
    connection.call(2, &request).results[0].partitions[0].error_code
}
