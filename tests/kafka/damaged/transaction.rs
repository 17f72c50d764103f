//! Writes transactions without a client library.

use bytes::Bytes;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, DescribeTransactionsRequest, EndTxnRequest, TopicName,
    TransactionalId,
};
use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::BatchBuilder;

use crate::common::groups::await_coordinator;
use crate::common::history::now_ms;
use crate::common::transactions::new_producer;
use crate::common::wait_until;
use crate::common::wire::{Connection, produce_request, text};
use crate::damaged::picture::LIMIT;

/// Writes a transaction with one batch.
pub fn write(kafka: &mut Connection, topic: &str, value: &str, is_committed: bool) {
    let id = TransactionalId(text(value));
    await_coordinator(kafka, value, 1);
    let given = new_producer(kafka, Some(value));
    let partitions = AddPartitionsToTxnTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partitions(vec![0]);
    let request = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id.clone())
        .with_v3_and_below_producer_id(given.producer_id)
        .with_v3_and_below_producer_epoch(given.producer_epoch)
        .with_v3_and_below_topics(vec![partitions]);
    wait_until("a partition of the transaction", LIMIT, || {
        let answer = kafka.call(3, &request);
        let added = &answer.results_by_topic_v3_and_below[0].results_by_partition[0];
        added.partition_error_code == 0
    });
    let epoch = ProducerEpoch(given.producer_epoch);
    let mut batch = BatchBuilder::new()
        .producer(ProducerId(given.producer_id.0), epoch, 0)
        .transactional();
    batch.push(TimestampMs(now_ms()), None, Some(value.as_bytes()), &[]);
    let batch = Bytes::from(batch.build().expect("a batch"));
    let request = produce_request(topic, 0, -1, batch).with_transactional_id(Some(id.clone()));
    let answer = kafka.call(7, &request);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    let request = EndTxnRequest::default()
        .with_transactional_id(id.clone())
        .with_producer_id(given.producer_id)
        .with_producer_epoch(given.producer_epoch)
        .with_committed(is_committed);
    wait_until("the end of the transaction", LIMIT, || {
        kafka.call(2, &request).error_code == 0
    });
    // Kafka answers before it writes the marker. Without it, each copy of the directory would get one with another time.
    let request = DescribeTransactionsRequest::default().with_transactional_ids(vec![id]);
    wait_until("the marker", LIMIT, || {
        let found = kafka.call(0, &request).transaction_states.remove(0);
        found.transaction_state.starts_with("Complete")
    });
}
