//! A fetch that waits in a session wakes when it should. The oracle compares the answers of those that hardly wait.

use std::time::Duration;

use kafka_protocol::messages::FetchRequest;

use crate::common::codes::UNKNOWN_TOPIC_OR_PARTITION;
use crate::common::wire::{Connection, batch, fetch_request, produce_request};
use crate::common::{Broker, Options, is_ringlog, topics, wait_until};

const LIMIT: Duration = Duration::from_secs(20);
const VERSION: i16 = 11;
const PARTITION_BYTES: i32 = 1000;

/// A fetch of four partitions that waits for so many bytes, longer than any test. Also returns its request.
fn waiting(broker: &Broker, min_bytes: i32) -> (Connection, FetchRequest) {
    let mut request = fetch_request("t", 0, 0, PARTITION_BYTES).with_max_bytes(1 << 20);
    let partitions = &mut request.topics[0].partitions;
    *partitions = Vec::from_iter((0..4).map(|it| partitions[0].clone().with_partition(it)));
    let mut connection = broker.connect();
    let request = request.with_session_epoch(0).with_max_wait_ms(0);
    let id = connection.call(VERSION, &request).session_id;
    let next = request.with_topics(Vec::new()).with_session_id(id);
    let next = next.with_session_epoch(1).with_max_wait_ms(600_000);
    let next = next.with_min_bytes(min_bytes);
    connection.send(VERSION, &next);
    wait_until("the fetch to wait", LIMIT, || {
        broker.metric("ringlog_parked_fetches") == 1
    });
    (connection, next)
}

/// The partitions of the answer, each with its error and whether it has records.
fn answer(connection: &mut Connection) -> Vec<(i32, i16, bool)> {
    let response = connection.answer::<FetchRequest>(VERSION, LIMIT);
    let partitions = response.responses.iter().flat_map(|it| &it.partitions);
    let partitions = partitions.map(|it| {
        let has_records = it.records.as_ref().is_some_and(|it| !it.is_empty());
        (it.partition_index, it.error_code, has_records)
    });
    partitions.collect()
}

fn start(options: Options) -> Option<(Broker, Connection)> {
    is_ringlog().then(|| {
        let broker = Broker::start(options);
        let mut connection = broker.connect();
        connection.create_topic("t", 4, &[]);
        (broker, connection)
    })
}

fn produce(connection: &mut Connection, partition: i32, acks: i16) {
    let request = produce_request("t", partition, acks, batch(&[&[b'x'; 530]]));
    let response = connection.call(7, &request);
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
}

#[test]
fn records_without_a_sync_add_up_across_cores() {
    let Some((broker, mut producer)) = start(Options::default()) else {
        return;
    };
    let (mut consumer, _) = waiting(&broker, 1500);
    for partition in [3, 0, 1] {
        produce(&mut producer, partition, 1);
    }
    let expected = [(0, 0, true), (1, 0, true), (3, 0, true)];
    assert_eq!(answer(&mut consumer), expected);
}

#[test]
fn a_partition_that_is_behind_counts_with_its_limit() {
    let Some((broker, mut producer)) = start(Options::default()) else {
        return;
    };
    for partition in [0, 0, 1, 1] {
        produce(&mut producer, partition, -1);
    }
    let (mut consumer, _) = waiting(&broker, 2 * PARTITION_BYTES + 500);
    produce(&mut producer, 2, -1);
    let expected = [(0, 0, true), (1, 0, true), (2, 0, true)];
    assert_eq!(answer(&mut consumer), expected);
}

#[test]
fn the_deletion_of_its_topic_ends_the_wait() {
    let Some((broker, mut admin)) = start(Options::default()) else {
        return;
    };
    let (mut consumer, _) = waiting(&broker, 1);
    assert_eq!(topics::delete(&mut admin, "t"), 0);
    assert_eq!(answer(&mut consumer)[0].1, UNKNOWN_TOPIC_OR_PARTITION);
}

#[test]
fn the_next_request_of_the_session_ends_the_wait() {
    const INVALID_FETCH_SESSION_EPOCH: i16 = 71;
    let Some((broker, mut producer)) = start(Options::default().one_shard()) else {
        return;
    };
    let (mut first, request) = waiting(&broker, 1);
    let mut second = broker.connect();
    second.send(VERSION, &request.with_session_epoch(2));
    let ended = first.answer::<FetchRequest>(VERSION, LIMIT);
    assert_eq!(ended.error_code, INVALID_FETCH_SESSION_EPOCH);
    produce(&mut producer, 2, -1);
    assert_eq!(answer(&mut second), [(2, 0, true)]);
}
