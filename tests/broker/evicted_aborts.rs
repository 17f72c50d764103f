//! Aborted transactions of sealed segments are only in their files, and still hide their records from every kind of reader.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;

use bytes::Bytes;
use kafka_protocol::messages::share_fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{GroupId, ShareFetchRequest, TopicName, TxnOffsetCommitRequest};
use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::BatchBuilder;

use crate::common::broker::{Kind, ringlog_binary};
use crate::common::codes::{KAFKA_STORAGE_ERROR, TOPIC_RESOURCE};
use crate::common::files::{compacted, overwrite, segments, with_extension};
use crate::common::groups::{
    await_commit, await_coordinator, await_offset, commit_request, share_join,
};
use crate::common::history::now_ms;
use crate::common::mount::{in_control_group, may_mount};
use crate::common::tiered::TOPIC;
use crate::common::transactions::{marker, write_marker};
use crate::common::wire::{Connection, produce_request, text};
use crate::common::{Broker, Options, PATIENCE, wait_for, wait_until};
use crate::memory::set_limit;
use crate::quotas::limits::await_metric;

const GROUP_RESOURCE: i8 = 32;

fn options() -> Options {
    Options::quick_groups()
        .set("transaction.partition.verification.enable", false)
        .set("log.segment.bytes", 1 << 20)
        .set("offsets.topic.num.partitions", 1)
        .set("share.coordinator.state.topic.num.partitions", 1)
}

fn start(options: Options, settings: &[(&str, &str)]) -> (Broker, Connection) {
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic(TOPIC, 1, settings);
    (broker, connection)
}

fn record(mut batch: BatchBuilder, key: &str, value: &[u8]) -> Bytes {
    batch.push(
        TimestampMs(now_ms()),
        Some(key.as_bytes()),
        Some(value),
        &[],
    );
    batch.build().expect("a batch").into()
}

/// Aborts one transaction with one record for each of these producers.
fn abort(connection: &mut Connection, producers: Range<i64>) {
    for producer in producers {
        let batch = BatchBuilder::new().producer(ProducerId(producer), ProducerEpoch(0), 0);
        let request = produce_request(TOPIC, 0, -1, record(batch.transactional(), "k", b"aborted"));
        let request = request.with_transactional_id(Some(text("id").into()));
        let (error, ()) = connection.settled(|it| {
            (
                it.call(7, &request).responses[0].partition_responses[0].error_code,
                (),
            )
        });
        assert_eq!(error, 0);
        connection.end_transaction(producer, false);
    }
}

fn assert_committed(broker: &Broker, numbers: Range<u32>) {
    assert_eq!(
        broker.connect().read_numbers(0, true),
        Vec::from_iter(numbers)
    );
}

#[test]
fn a_file_that_is_damaged_later_causes_an_error_until_it_is_rebuilt() {
    let (mut broker, mut connection) = start(options(), &[]);
    abort(&mut connection, 0..20);
    connection.write_numbers(0..15);
    let file = broker.data_dir().join(format!("t-0/{:020}.txnindex", 0));
    for restart in [
        Broker::assert_alive,
        Broker::kill_and_restart,
        Broker::stop_and_restart,
    ] {
        restart(&mut broker);
        assert_committed(&broker, 0..15);
        overwrite(&file, 9, &[77]);
        let mut connection = broker.connect();
        assert_eq!(
            connection.fetch_tiered(0, true).error_code,
            KAFKA_STORAGE_ERROR
        );
        assert_eq!(connection.fetch_tiered(0, false).error_code, 0);
        broker.await_log(&["0000.txnindex", "restart the broker"]);
        broker.kill_and_restart();
        assert_committed(&broker, 0..15);
    }
}

/// Aborts in two sealed segments and in the newest one, and the numbers 0 to 24. Returns the three indexes.
fn with_three_indexes(options: Options) -> (Broker, [PathBuf; 3]) {
    let (mut broker, mut connection) = start(options, &[]);
    for (producers, numbers) in [(0..20, 0..11), (20..22, 11..21), (22..24, 21..25)] {
        abort(&mut connection, producers);
        connection.write_numbers(numbers);
    }
    broker.terminate("TERM");
    let indexes = with_extension(&broker.data_dir().join("t-0"), "txnindex");
    (broker, indexes.try_into().expect("three indexes"))
}

fn is_verified(broker: &Broker) -> bool {
    let mut verify = Command::new(ringlog_binary());
    verify.args(["log", "verify"]).arg(broker.data_dir());
    verify.output().expect("the binary starts").status.success()
}

/// Leaves the directory as Kafka or an earlier release would have written it.
fn remove_checksums(broker: &Broker) {
    let _ = fs::remove_file(broker.data_dir().join("t-0/abort-checksums"));
}

#[test]
fn a_start_rebuilds_every_wrong_index() {
    let damages: [fn(&[PathBuf; 3]); 4] = [
        |all| all.iter().for_each(|it| overwrite(it, 9, &[77])),
        |all| {
            all.iter()
                .for_each(|it| fs::write(it, &fs::read(it).unwrap()[..34]).unwrap())
        },
        |all| all.iter().for_each(|it| fs::remove_file(it).unwrap()),
        |[first, second, _]| fs::rename(second, first).unwrap(),
    ];
    let (mut broker, indexes) = with_three_indexes(options());
    let contents = || indexes.each_ref().map(|it| fs::read(it).ok());
    let intact = contents();
    for has_checksums in [true, false] {
        for damage in damages {
            assert!(is_verified(&broker));
            damage(&indexes);
            if !has_checksums {
                remove_checksums(&broker);
            }
            let is_noticed = !is_verified(&broker);
            broker.restart();
            assert_committed(&broker, 0..25);
            broker.terminate("TERM");
            assert!(is_noticed && contents() == intact);
        }
    }
    // After a crash, segments are scanned.
    broker.restart();
    broker.kill();
    damages[0](&indexes);
    fs::remove_file(indexes[1].with_extension("index")).unwrap();
    broker.restart();
    assert_committed(&broker, 0..25);
}

#[test]
fn a_start_reads_a_segment_only_until_its_index_has_a_checksum() {
    let (mut broker, _) = with_three_indexes(options());
    let checksums = broker.data_dir().join("t-0/abort-checksums");
    let written = fs::read(&checksums).unwrap();
    // Each segment that a start reads adds an entry.
    for _ in 0..2 {
        broker.restart();
        broker.stop_and_restart();
        broker.terminate("TERM");
        assert_eq!(fs::read(&checksums).unwrap(), written);
        remove_checksums(&broker);
    }
}

#[test]
fn the_scrub_rebuilds_a_wrong_index() {
    let options = options()
        .set("ringlog.scrub.interval.ms", 1)
        .set("ringlog.scrub.max.bytes.per.second", 32 << 20);
    let (mut broker, indexes) = with_three_indexes(options);
    let sealed = || [0, 1].map(|it| fs::read(&indexes[it]).ok());
    let intact = sealed();
    broker.restart();
    for has_checksums in [true, false] {
        if !has_checksums {
            remove_checksums(&broker);
        }
        overwrite(&indexes[0], 9, &[77]);
        fs::remove_file(&indexes[1]).unwrap();
        wait_until("the scrub", PATIENCE, || sealed() == intact);
        assert_committed(&broker, 0..25);
    }
}

#[test]
fn copies_and_reads_of_remote_records_find_evicted_markers() {
    let settings = [
        ("remote.storage.enable", "true"),
        ("local.retention.bytes", "1200000"),
    ];
    let (broker, mut connection) = start(options().with_tier(), &settings);
    connection.write_transactional(100, 0, 100);
    abort(&mut connection, 0..20);
    connection.write_numbers(0..12);
    connection.end_transaction(100, false);
    abort(&mut connection, 20..40);
    connection.write_numbers(12..24);
    // Only the first segment is remote, and the marker of its first record is in the second one.
    connection.await_remote(50);
    assert_committed(&broker, 0..24);
    connection.configure(TOPIC_RESOURCE, TOPIC, "local.retention.bytes", Some("1"));
    connection.await_remote(101);
    assert_committed(&broker, 0..24);
}

#[test]
fn compaction_keeps_the_committed_value() {
    let options = options().set("log.cleaner.backoff.ms", 100);
    let (broker, mut connection) = start(options, &[("cleanup.policy", "compact")]);
    let committed = record(BatchBuilder::new(), "k", b"committed");
    assert_eq!(connection.produce(TOPIC, 0, committed).0, 0);
    abort(&mut connection, 0..20);
    for _ in 0..2 {
        let filler = record(BatchBuilder::new(), "filler", &vec![0; 600_000]);
        assert_eq!(connection.produce(TOPIC, 0, filler).0, 0);
    }
    wait_for("a compaction", PATIENCE, || {
        compacted(&broker.data_dir(), TOPIC)
    });
    let records = connection.fetch(TOPIC, 0, 0).1.into_iter();
    let of_key = records.filter(|it| it.key.as_deref() == Some(b"k"));
    assert_eq!(Vec::from_iter(of_key.map(|it| it.offset)), [0]);
    let aborted = connection.fetch_tiered(0, true).aborted_transactions;
    assert_eq!(aborted.map(|it| it.len()), Some(20));
}

#[test]
fn a_share_group_skips_the_records() {
    let (_broker, mut connection) =
        start(options().set("group.share.assignment.interval.ms", 0), &[]);
    abort(&mut connection, 0..20);
    connection.write_numbers(0..15);
    for (name, value) in [
        ("share.auto.offset.reset", "earliest"),
        ("share.isolation.level", "read_committed"),
    ] {
        connection.configure(GROUP_RESOURCE, "g", name, Some(value));
    }
    await_coordinator(&mut connection, "g", 0);
    let assigned = wait_for("the assignment", PATIENCE, || {
        connection
            .call(1, &share_join("g", "a", TOPIC))
            .assignment?
            .topic_partitions
            .pop()
    });
    let topic = FetchTopic::default().with_topic_id(assigned.topic_id);
    let mut request = ShareFetchRequest::default()
        .with_group_id(Some(GroupId(text("g"))))
        .with_member_id(Some(text("a")))
        .with_max_bytes(1 << 20)
        .with_max_records(100)
        .with_topics(vec![topic.with_partitions(vec![FetchPartition::default()])]);
    let mut acquired = Vec::new();
    wait_until("the first committed record", PATIENCE, || {
        let topics = connection.call(1, &request).responses.into_iter();
        request.share_session_epoch += 1;
        let spans = topics
            .flat_map(|it| it.partitions)
            .flat_map(|it| it.acquired_records);
        acquired.extend(spans.flat_map(|it| it.first_offset..=it.last_offset));
        acquired.contains(&40)
    });
    // The odd offsets have the markers.
    assert!(
        acquired.iter().all(|it| *it >= 40 || it % 2 == 1),
        "{acquired:?}"
    );
}

#[test]
fn a_coordinator_loads_no_aborted_offsets() {
    let options = options()
        .set("offsets.topic.segment.bytes", 1 << 20)
        .set("log.cleaner.enable", false);
    let (mut broker, mut connection) = start(options, &[]);
    await_coordinator(&mut connection, "g", 0);
    await_commit(&mut connection, 7, &commit_request("g", TOPIC, 1, ""));
    let partition = TxnOffsetCommitRequestPartition::default().with_committed_offset(2);
    let topic = TxnOffsetCommitRequestTopic::default()
        .with_name(TopicName(text(TOPIC)))
        .with_partitions(vec![partition]);
    let mut request = TxnOffsetCommitRequest::default()
        .with_transactional_id(text("id").into())
        .with_group_id(GroupId(text("g")))
        .with_topics(vec![topic]);
    for producer in 0..20 {
        request.producer_id = producer.into();
        assert_eq!(
            connection.call(3, &request).topics[0].partitions[0].error_code,
            0
        );
        assert_eq!(
            write_marker(&mut connection, marker("__consumer_offsets", producer)),
            0
        );
    }
    let filler = commit_request("other", TOPIC, 0, &"x".repeat(4_000));
    for _ in 0..300 {
        await_commit(&mut connection, 7, &filler);
    }
    assert_eq!(
        segments(&broker.data_dir().join("__consumer_offsets-0")).len(),
        2
    );
    broker.stop_and_restart();
    assert_eq!(await_offset(&mut broker.connect(), "g", TOPIC), 1);
}

#[test]
fn an_active_segment_rolls_if_its_aborts_exceed_the_budget() {
    if !may_mount("an_active_segment_rolls_if_its_aborts_exceed_the_budget") {
        return;
    }
    let mut options = options().one_shard();
    options.starter = in_control_group("max", "134217728");
    let (mut broker, mut connection) = start(options, &[]);
    abort(&mut connection, 0..300);
    await_metric(
        &broker,
        "ringlog_memory_bytes{use=\"aborted_transactions\"} 9600",
    );
    // The kernel does not enforce this limit. It leaves room for 256 aborts.
    set_limit(&broker, 512 << 10);
    await_metric(
        &broker,
        "ringlog_memory_bytes{use=\"aborted_transactions\"} 0",
    );
    set_limit(&broker, 128 << 20);
    connection.write_numbers(0..1);
    assert_eq!(segments(&broker.data_dir().join("t-0")).len(), 2);
    assert_committed(&broker, 0..1);
    broker.kill_and_restart();
    assert_committed(&broker, 0..1);
}
