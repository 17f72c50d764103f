//! Counters near their ends: offsets that pass 2^32, and sequence numbers, producer epochs and correlation ids that wrap.

use std::fs;
use std::path::Path;

use bytes::{BufMut, Bytes};
use kafka_protocol::messages::ApiVersionsRequest;
use ringlog::base::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::BatchBuilder;

use crate::common::broker::Kind;
use crate::common::cluster::Cluster;
use crate::common::codes::{OFFSET_OUT_OF_RANGE, TOPIC_RESOURCE};
use crate::common::groups::{await_commit, await_coordinator, await_offset, commit_request};
use crate::common::history::now_ms;
use crate::common::topics::delete_records;
use crate::common::transactions::{
    add_partition, begin_transaction, end_request, new_producer, write_in_transaction,
};
use crate::common::wire::{Connection, EARLIEST, Heard, LATEST, batch, fetch_request};
use crate::common::{Broker, Options, PATIENCE, wait_until};

/// The third record of a log that starts here has the offset 2^32.
const START: i64 = (1 << 32) - 2;
const HOUR_MS: i64 = 3_600_000;
const NOT_ENOUGH_REPLICAS: i16 = 19;
const OUT_OF_ORDER_SEQUENCE_NUMBER: i16 = 45;
const INVALID_TXN_STATE: i16 = 48;

/// Replaces the segments of a stopped broker's empty partition with one that starts at [`START`].
fn replace_log(partition: &Path, batches: &[u8]) {
    fs::create_dir_all(partition).unwrap();
    for file in fs::read_dir(partition).unwrap().flatten() {
        if file.file_name().to_string_lossy().starts_with('0') {
            fs::remove_file(file.path()).unwrap();
        }
    }
    fs::write(partition.join(format!("{START:020}.log")), batches).unwrap();
}

/// A broker whose topic `t` and internal topics start at [`START`].
fn old_broker(config: &[(&str, &str)], transaction_log: &[u8]) -> Broker {
    let options = Options::default()
        .set("offsets.topic.num.partitions", 1)
        .set("transaction.state.log.num.partitions", 1)
        .set("log.cleaner.backoff.ms", 100)
        .set("log.cleaner.min.cleanable.ratio", 0.01)
        .set("log.initial.task.delay.ms", 0)
        .set("log.retention.check.interval.ms", 100);
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("t", 1, config);
    for key_type in [0, 1] {
        await_coordinator(&mut connection, "a", key_type);
    }
    let logs = [
        ("t", &[][..]),
        ("__consumer_offsets", &[]),
        ("__transaction_state", transaction_log),
    ];
    let logs = logs.map(|(topic, batches)| (broker.data_dir().join(format!("{topic}-0")), batches));
    broker.terminate("TERM");
    for (partition, batches) in logs {
        replace_log(&partition, batches);
    }
    broker.restart();
    broker
}

/// Runs a check now, after a crash, and after a clean restart.
fn across_restarts(broker: &mut Broker, check: impl Fn(&mut Connection)) {
    check(&mut broker.connect());
    broker.kill_and_restart();
    check(&mut broker.connect());
    broker.stop_and_restart();
    check(&mut broker.connect());
}

fn keyed(key: i64, time_ms: i64) -> Bytes {
    let mut batch = BatchBuilder::new();
    batch.push(
        TimestampMs(time_ms),
        Some(&key.to_be_bytes()),
        Some(b"a"),
        &[],
    );
    batch.build().unwrap().into()
}

fn first_offset_from(connection: &mut Connection, offset: i64) -> Option<i64> {
    connection
        .fetch("t", 0, offset)
        .1
        .first()
        .map(|it| it.offset)
}

#[test]
fn large_offsets_are_indexed_compacted_and_deleted() {
    // Records are an hour apart, so each segment has five.
    let segment_ms = (4 * HOUR_MS).to_string();
    let mut broker = old_broker(
        &[("segment.ms", &segment_ms), ("index.interval.bytes", "1")],
        &[],
    );
    let first_ms = now_ms() - 24 * HOUR_MS;
    for at in 0..13 {
        let record = keyed(at % 7, first_ms + at * HOUR_MS);
        assert_eq!(broker.connect().produce("t", 0, record), (0, START + at));
    }
    let finds_all_from = |first: i64| {
        move |connection: &mut Connection| {
            for at in 0..13 {
                let expected = START + first.max(at);
                assert_eq!(first_offset_from(connection, START + at), Some(expected));
                assert_eq!(
                    connection.list_offset("t", 0, first_ms + at * HOUR_MS),
                    expected
                );
            }
            assert_eq!(connection.fetch("t", 0, 1).0, OFFSET_OUT_OF_RANGE);
        }
    };
    across_restarts(&mut broker, finds_all_from(0));

    let mut connection = broker.connect();
    connection.configure(
        TOPIC_RESOURCE,
        "t",
        "cleanup.policy",
        Some("compact,delete"),
    );
    wait_until("compaction", PATIENCE, || {
        first_offset_from(&mut connection, START) == Some(START + 3)
    });
    across_restarts(&mut broker, finds_all_from(3));

    assert_eq!(
        delete_records(&mut broker.connect(), "t", START + 6),
        (0, START + 6)
    );
    across_restarts(&mut broker, |it| {
        assert_eq!(it.list_offset("t", 0, EARLIEST), START + 6)
    });
    let mut connection = broker.connect();
    connection.configure(TOPIC_RESOURCE, "t", "retention.ms", Some("1"));
    wait_until("retention", PATIENCE, || {
        connection.list_offset("t", 0, EARLIEST) == START + 13
    });
    across_restarts(&mut broker, |it| {
        assert_eq!(it.list_offset("t", 0, LATEST), START + 13)
    });
}

#[test]
fn groups_and_transactions_keep_large_offsets() {
    let mut broker = old_broker(&[], &[]);
    let mut connection = broker.connect();
    for (id, commits, end) in [("a", true, 2), ("b", false, 4), ("c", true, 6)] {
        let producer = begin_transaction(&broker, "t", id, true);
        assert_eq!(
            connection
                .call(3, &end_request(id, &producer, commits))
                .error_code,
            0
        );
        // This waits until the transaction is complete, so that no restart repeats its marker.
        new_producer(&mut connection, Some(id));
        await_commit(
            &mut connection,
            7,
            &commit_request("g", "t", START + end, ""),
        );
    }
    begin_transaction(&broker, "t", "open", true);
    across_restarts(&mut broker, |connection| {
        assert_eq!(await_offset(connection, "g", "t"), START + 6);
        assert_eq!(connection.list_offset("t", 0, LATEST), START + 7);
        let response = connection.call(
            11,
            &fetch_request("t", 0, START, 1 << 20).with_isolation_level(1),
        );
        let partition = &response.responses[0].partitions[0];
        assert_eq!(partition.last_stable_offset, START + 6);
        let aborted = partition.aborted_transactions.iter().flatten();
        assert_eq!(
            Vec::from_iter(aborted.map(|it| it.first_offset)),
            [START + 2]
        );
    });
}

#[test]
fn an_empty_follower_copies_large_offsets_and_takes_over() {
    let mut cluster = Cluster::with_controller(2);
    cluster.create("t", [1, 2], "1");
    let partition = cluster.path(1, "data/t-0");
    cluster.stop(2);
    cluster.await_isr(1, "t", 1);
    cluster.stop(1);
    replace_log(&partition, &[]);
    cluster.start(&[1]);
    assert_eq!(cluster.write(1, "t", 3), START);
    cluster.start(&[2]);
    cluster.await_isr(1, "t", 2);
    let second = cluster.write(1, "t", 3);
    cluster.stop(1);
    assert_eq!(cluster.write(2, "t", 1), second + 3);
    for offset in [START, second] {
        assert_eq!(
            first_offset_from(&mut cluster.connect(2), offset),
            Some(offset)
        );
    }
    cluster.start(&[1]);
    cluster.await_isr(2, "t", 2);
}

#[test]
fn sequence_numbers_wrap_within_a_batch() {
    let mut broker = old_broker(&[], &[]);
    let producer = ProducerId(new_producer(&mut broker.connect(), None).producer_id.0);
    broker.connect().produce("t", 0, batch(&[b"a"]));
    let three_from = |sequence| {
        let mut batch = BatchBuilder::new().producer(producer, ProducerEpoch(0), sequence);
        for _ in 0..3 {
            batch.push(TimestampMs(now_ms()), None, Some(b"a"), &[]);
        }
        Bytes::from(batch.build().unwrap())
    };
    let mut connection = broker.connect();
    let errors = [(); 2].map(|()| connection.produce("t", 0, three_from(i32::MAX - 4)).0);
    assert_eq!(errors, [NOT_ENOUGH_REPLICAS, 0]);
    // All rounds after the first are duplicates.
    across_restarts(&mut broker, |connection| {
        for (sequence, at) in [(i32::MAX - 4, 1), (i32::MAX - 1, 4), (1, 7)].repeat(2) {
            assert_eq!(
                connection.produce("t", 0, three_from(sequence)),
                (0, START + at)
            );
        }
        // After a restart, only the retry shows that no earlier batch will fill the gap.
        connection.produce("t", 0, three_from(5));
        assert_eq!(
            connection.produce("t", 0, three_from(5)).0,
            OUT_OF_ORDER_SEQUENCE_NUMBER
        );
    });
}

#[test]
fn the_first_batches_of_a_transaction_are_retried_in_order_across_a_wrap() {
    let broker = old_broker(&[], &[]);
    let mut connection = broker.connect();
    connection.produce("t", 0, batch(&[b"a"]));
    let producer = new_producer(&mut connection, Some("a"));
    let mut write = |sequence| write_in_transaction(&mut connection, "t", "a", &producer, sequence);
    assert_eq!([i32::MAX, 0].map(&mut write), [INVALID_TXN_STATE; 2]);
    add_partition(&mut broker.connect(), "t", "a", &producer);
    assert_eq!(
        [0, i32::MAX, i32::MAX, 0].map(write),
        [OUT_OF_ORDER_SEQUENCE_NUMBER, NOT_ENOUGH_REPLICAS, 0, 0]
    );
}

/// A batch of `__transaction_state` in which the transactional id `a` has this producer and no transaction.
fn idle_producer(id: i64, epoch: i16) -> Vec<u8> {
    let (version, timeout_ms, empty_state, no_partitions, not_started) = (0, 600_000, 0, -1, -1);
    let mut value = Vec::new();
    value.put_i16(version);
    value.put_i64(id);
    value.put_i16(epoch);
    value.put_i32(timeout_ms);
    value.put_i8(empty_state);
    value.put_i32(no_partitions);
    value.put_i64(now_ms());
    value.put_i64(not_started);
    let mut batch = BatchBuilder::new()
        .base_offset(Offset(START))
        .leader_epoch(LeaderEpoch(0));
    batch.push(
        TimestampMs(now_ms()),
        Some(b"\0\0\0\x01a"),
        Some(&value),
        &[],
    );
    batch.build().unwrap()
}

#[test]
fn a_producer_gets_a_new_id_after_its_last_epoch() {
    const OLD_ID: i64 = 1 << 33;
    let mut broker = old_broker(&[], &idle_producer(OLD_ID, i16::MAX - 2));
    let old = begin_transaction(&broker, "t", "a", true);
    assert_eq!(
        (old.producer_id.0, old.producer_epoch),
        (OLD_ID, i16::MAX - 1)
    );
    let ended = broker.connect().call(5, &end_request("a", &old, true));
    assert_eq!((ended.error_code, ended.producer_epoch), (0, 0));
    assert_ne!(ended.producer_id, old.producer_id);
    broker.kill_and_restart();
    let new = begin_transaction(&broker, "t", "a", true);
    assert_eq!(
        (new.producer_id, new.producer_epoch),
        (ended.producer_id, 1)
    );
    let mut connection = broker.connect();
    assert_ne!(write_in_transaction(&mut connection, "t", "a", &old, 1), 0);
    let response = connection.call(
        11,
        &fetch_request("t", 0, START, 1 << 20).with_isolation_level(1),
    );
    let partition = &response.responses[0].partitions[0];
    assert_eq!(partition.last_stable_offset, partition.high_watermark - 1);
}

#[test]
fn any_correlation_id_is_returned() {
    let broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    let ids = [i32::MAX, i32::MIN, -1, 0, 0].map(i32::to_be_bytes);
    for id in ids {
        let mut frame = connection.frame(0, &ApiVersionsRequest::default());
        frame[8..12].copy_from_slice(&id);
        connection.send_raw(&frame);
    }
    for id in ids {
        assert!(matches!(connection.hear(PATIENCE), Heard::Frame(it) if it.starts_with(&id)));
    }
}
