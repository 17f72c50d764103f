//! Busy partitions move to the core with less load, and their clients do not notice.

use std::thread;
use std::time::{Duration, Instant};

use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::{DeleteRecordsRequest, ProduceRequest, TopicName};

use crate::common::history::read_all;
use crate::common::wire::{
    Connection, batch, decode_records, fetch_request, list_offsets_request, produce_request, text,
};
use crate::common::{Broker, Options, is_ringlog, wait_until};

const LIMIT: Duration = Duration::from_secs(60);
/// One core gets every second partition.
const BUSY: [i32; 2] = [0, 2];
const MAX_TIMESTAMP: i64 = -3;
const LAST: &[u8] = b"last";

fn value(number: i64) -> Vec<u8> {
    format!("{number:<2000}").into_bytes()
}

/// Sends several requests without waiting, as a producer without idempotence does. Only the broker keeps their order.
fn produce(connection: &mut Connection, next: &mut i64) {
    let numbers = *next..*next + 8;
    let requests = || {
        numbers
            .clone()
            .flat_map(|number| BUSY.map(|it| (number, it)))
    };
    for (number, partition) in requests() {
        let acks = if number % 2 == 0 { -1 } else { 1 };
        let records = batch(&[&value(number)]);
        connection.send(7, &produce_request("t", partition, acks, records));
    }
    for (number, _) in requests() {
        let response = connection.answer::<ProduceRequest>(7, LIMIT);
        let answer = &response.responses[0].partition_responses[0];
        assert_eq!((answer.error_code, answer.base_offset), (0, number));
    }
    *next = numbers.end;
}

/// Reads along with long polls, and gives up at the first error.
fn consume(mut connection: Connection, partition: i32) {
    let mut next = 0;
    loop {
        let request = fetch_request("t", partition, next, 1 << 20);
        let response = connection.call(11, &request.with_min_bytes(1).with_max_wait_ms(5000));
        let answer = &response.responses[0].partitions[0];
        assert_eq!(answer.error_code, 0);
        for record in decode_records(answer.records.clone().unwrap_or_default()) {
            let found = record.value.expect("a value");
            if found == LAST {
                return;
            }
            assert_eq!(found, value(next));
            next += 1;
        }
    }
}

/// Both requests wait for the disk at the owner.
fn search_and_delete(connection: &mut Connection) {
    for partition in BUSY {
        let found = connection.call(7, &list_offsets_request("t", partition, MAX_TIMESTAMP));
        assert_eq!(found.topics[0].partitions[0].error_code, 0);
    }
    let partitions = BUSY.map(|it| DeleteRecordsPartition::default().with_partition_index(it));
    let topic = DeleteRecordsTopic::default()
        .with_name(TopicName(text("t")))
        .with_partitions(partitions.into());
    let deleted = connection.call(2, &DeleteRecordsRequest::default().with_topics(vec![topic]));
    let partitions = &deleted.topics[0].partitions;
    assert!(
        partitions.iter().all(|it| it.error_code == 0),
        "{deleted:?}"
    );
}

#[test]
fn two_busy_partitions_of_one_core_get_a_core_each() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(
        Options::default()
            .two_shards()
            .set("ringlog.balance.bytes.per.second", 1),
    );
    let (mut connection, mut next) = (broker.connect(), 0);
    connection.create_topic("t", 4, &[]);
    let consumers = BUSY.map(|partition| {
        let connection = broker.connect();
        thread::spawn(move || consume(connection, partition))
    });
    let of_shards = |name| [0, 1].map(|shard| broker.metrics().of_shard(shard, name));
    let began = Instant::now();
    thread::scope(|scope| {
        let moved = scope.spawn(|| {
            wait_until("a handover", LIMIT, || {
                broker.metric("ringlog_partition_handovers_total") > 0
            });
        });
        scope.spawn(|| {
            let mut tool = broker.connect();
            while broker.metric("ringlog_partition_handovers_total") == 0 && began.elapsed() < LIMIT
            {
                (0..5).for_each(|_| search_and_delete(&mut tool));
            }
        });
        while !moved.is_finished() {
            produce(&mut connection, &mut next);
        }
    });
    produce(&mut connection, &mut next);
    let before = of_shards("ringlog_appended_batches_total");
    produce(&mut connection, &mut next);
    assert_eq!(
        of_shards("ringlog_appended_batches_total"),
        before.map(|it| it + 8)
    );
    for (partition, consumer) in BUSY.into_iter().zip(consumers) {
        assert_eq!(
            connection.produce("t", partition, batch(&[LAST])),
            (0, next)
        );
        consumer.join().expect("the consumer has had no error");
    }
    broker.kill_and_restart();
    for partition in BUSY {
        let records = read_all(&mut broker.connect(), "t", partition).into_values();
        let expected = (0..next).map(value).chain([LAST.to_vec()]);
        assert!(records.map(|it| it.value.expect("a value")).eq(expected));
    }
}
