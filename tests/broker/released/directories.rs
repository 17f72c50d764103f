//! The archives beside this file are data directories of each released format, after a clean shutdown and after a kill. From format 3
//! on, they also have journals, a bucket and a backup. From format 4 on, they have a cluster link's copy.
//!
//! A release with a new format adds its own: `KEEP_FORMAT=5 cargo test --test broker the_directory_of_this_build`. `RINGLOG_TEST_BIN`
//! names the binary of an earlier release. No check may depend on the age of the archives.

use std::path::PathBuf;
use std::process::Command;

use bytes::Bytes;
use kafka_protocol::messages::{EndTxnRequest, InitProducerIdResponse, TransactionalId};
use kafka_protocol::records::Compression;
use serde_json::{Value, json};

use crate::common::broker::Kind;
use crate::common::groups::{await_commit, await_coordinator, commit_request, reset_share_group};
use crate::common::links::Link;
use crate::common::links::logs::{await_copy, read_committed};
use crate::common::links::source::write;
use crate::common::transactions::new_producer;
use crate::common::wire::{
    Connection, EARLIEST, LATEST, batch, compressed_batch, decode_records, encode_records,
    fetch_request, produce_request, text,
};
use crate::common::{Broker, Options, codes, deps, journal, tiered, topics, wait_for, wait_until};
use crate::released::{LIMIT, ringlog};

/// The format that this build writes.
const FORMAT: u32 = 4;
const ENDS: [&str; 2] = ["stopped", "killed"];
const KEPT: (&str, &str) = ("retention.ms", "-1");
const CODECS: [Compression; 5] = [
    Compression::None,
    Compression::Gzip,
    Compression::Snappy,
    Compression::Lz4,
    Compression::Zstd,
];
/// The batches of each partition of `orders`. Those without compression fill more than one segment.
const BATCHES: i64 = 15;
/// The records of the tiered topic. Only the bucket has the first two segments.
const TIERED_RECORDS: u32 = 25;
/// The value of the last record. After a kill, only the journal has it.
const LAST_VALUE: &str = "written just before the end";

#[test]
fn the_directories_of_all_releases_open_whole() {
    for format in 1..=FORMAT {
        for end in ENDS {
            let mut broker = Broker::start_kind(Kind::Ringlog, options(format));
            broker.kill();
            std::fs::remove_dir_all(broker.data_dir()).expect("the new directory");
            tar(&broker, "--extract", format, end);
            if format >= 3 {
                assert_eq!(segment_has_last_value(&broker), end == "stopped");
            }
            // The second start reads what the first one has made of the directory.
            for _ in 0..2 {
                broker.restart();
                check(&broker, format);
                broker.kill();
            }
            broker.restart();
            let mut connection = broker.connect();
            assert_eq!(
                connection.produce("orders", 0, batch(&[b"new"])),
                (0, BATCHES)
            );
            if format >= 3 {
                check_backup(&broker);
            }
            if format >= 4 {
                check_failover(&broker);
            }
        }
    }
}

#[test]
fn the_directory_of_this_build_opens_whole() {
    let kept = std::env::var("KEEP_FORMAT").ok();
    let format = kept
        .as_ref()
        .map_or(FORMAT, |it| it.parse().expect("a number"));
    for end in ENDS {
        let mut broker = Broker::start_kind(Kind::Ringlog, options(format));
        fill(&broker, format);
        match end {
            "stopped" => assert!(broker.terminate("TERM").success()),
            _ => broker.kill(),
        }
        if kept.is_some() {
            tar(&broker, "--create", format, end);
        } else {
            broker.restart();
            check(&broker, format);
            check_backup(&broker);
            check_failover(&broker);
        }
    }
}

fn options(format: u32) -> Options {
    let options = Options::quick_groups()
        .set("offsets.topic.num.partitions", 2)
        .set("offsets.retention.minutes", i32::MAX);
    if format == 1 {
        return options;
    }
    let options = options
        .set("transaction.state.log.num.partitions", 1)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .with_acls()
        .set("super.users", "User:ANONYMOUS");
    if format == 2 {
        return options;
    }
    // The broker runs beside its data directory, so the bucket has the same URL in every run.
    options
        .with_tier()
        .set("ringlog.remote.url", "file:///proc/self/cwd/bucket")
        .set("ringlog.journal.bytes", 8 << 20)
        .with_registry()
}

fn tar(broker: &Broker, action: &str, format: u32, end: &str) {
    let archive: PathBuf = deps::root().join(format!(
        "tests/broker/released/format-{format}-{end}.tar.gz"
    ));
    let folders = match format {
        1 | 2 => &["data"][..],
        _ => &["data", "bucket", "backup"],
    };
    let status = Command::new("tar")
        .args([action, "--gzip", "--no-same-owner", "--file"])
        .arg(&archive)
        .args(folders)
        .current_dir(broker.data_dir().with_file_name(""))
        .status();
    assert!(status.is_ok_and(|it| it.success()), "{archive:?}");
}

fn value(partition: i32, offset: i64) -> Vec<u8> {
    format!("{partition}/{offset:02} ")
        .repeat(80_000)
        .into_bytes()
}

fn fill(broker: &Broker, format: u32) {
    let connection = &mut broker.connect();
    // The first topic of this name must not return.
    connection.create_topic("orders", 1, &[]);
    assert_eq!(connection.produce("orders", 0, batch(&[b"deleted"])).0, 0);
    assert_eq!(topics::delete(connection, "orders"), 0);
    connection.create_topic("orders", 2, &[KEPT, ("segment.bytes", "1048576")]);
    for partition in 0..2 {
        for (offset, codec) in (0..BATCHES).zip(CODECS.iter().cycle()) {
            let batch = compressed_batch(&[&value(partition, offset)], *codec);
            assert_eq!(connection.produce("orders", partition, batch), (0, offset));
        }
    }
    assert_eq!(new_producer(connection, None).producer_id.0, 0);
    commit(connection);
    if format == 1 {
        return;
    }
    connection.create_topic("payments", 1, &[KEPT]);
    assert_eq!(connection.produce("payments", 0, batch(&[b"trimmed"])).0, 0);
    assert_eq!(topics::delete_records(connection, "payments", 1), (0, 1));
    transact(connection, false);
    transact(connection, true);
    reset_share_group(connection, "workers", "orders", 9);
    connection.configure(32, "workers", "share.delivery.count.limit", Some("7"));
    connection.configure(4, "", "message.max.bytes", Some("2000000"));
    let added = ringlog(broker, "user add shop --can-read orders --json", "");
    assert!(added.contains("shop"), "{added}");
    if format == 2 {
        return;
    }
    connection.create_tiered(&[KEPT]);
    connection.write_numbers(0..TIERED_RECORDS);
    connection.await_remote(20);
    std::fs::write(broker.data_dir().with_file_name("order.avsc"), r#""int""#).expect("writable");
    let register = schema_command(broker, "register orders-value order.avsc");
    shows(broker, &register, json!({"id": 1}));
    let saved = json!({"topic": "orders", "records": 2 * BATCHES});
    shows(broker, "backup backup orders", saved);
    if format >= 4 {
        copy_from_a_source(broker);
    }
    connection.create_topic("recent", 1, &[KEPT]);
    assert_eq!(connection.produce("recent", 0, batch(&[b"first"])).0, 0);
    journal::warm_up(broker);
    let last = batch(&[LAST_VALUE.as_bytes()]);
    assert_eq!(connection.produce("recent", 0, last), (0, 1));
}

/// The link is paused, because its source does not outlive this function.
fn copy_from_a_source(broker: &Broker) {
    let source = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    source.connect().create_topic("copied", 1, &[KEPT]);
    write(source.address(), "copied", &["from the source"]);
    let link = Link::at(broker.address(), "main").create(source.address(), "--topics copied");
    await_copy(source.address(), broker.address(), "copied");
    link.apply("pause");
}

fn check_failover(broker: &Broker) {
    let refusal = broker.connect().produce("copied", 0, batch(&[b"early"]));
    assert_eq!(refusal.0, codes::POLICY_VIOLATION);
    Link::at(broker.address(), "main").apply("failover");
    let offset = write(broker.address(), "copied", &["promoted"]);
    let expected = [(0, "from the source".into()), (offset, "promoted".into())];
    assert_eq!(read_committed(broker.address(), "copied"), expected);
}

fn schema_command(broker: &Broker, arguments: &str) -> String {
    let address = broker.registry().address;
    format!("schema {arguments} --registry http://{address}")
}

fn segment_has_last_value(broker: &Broker) -> bool {
    let segment = broker.data_dir().join("recent-0/00000000000000000000.log");
    let bytes = std::fs::read(segment).expect("the first segment");
    String::from_utf8_lossy(&bytes).contains(LAST_VALUE)
}

fn check(broker: &Broker, format: u32) {
    let connection = &mut broker.connect();
    check_orders(connection, "orders");
    assert!(
        new_producer(connection, None).producer_id.0 > 0,
        "an id is given twice"
    );
    shows(
        broker,
        "topic",
        json!({"topic": "orders", "partitions": 2, "kept_for": "forever"}),
    );
    shows(
        broker,
        "group shop",
        json!({"topic": "orders", "partition": 1, "offset": 7}),
    );
    if format == 1 {
        return;
    }
    assert_eq!(connection.list_offset("payments", 0, EARLIEST), 1);
    let request = fetch_request("payments", 0, 1, 1 << 20).with_isolation_level(1);
    let answer = connection.call(11, &request);
    let partition = &answer.responses[0].partitions[0];
    let aborted = partition.aborted_transactions.iter().flatten();
    assert_eq!(aborted.map(|it| it.first_offset).collect::<Vec<_>>(), [1]);
    assert_eq!(
        (partition.last_stable_offset, partition.high_watermark),
        (5, 5)
    );
    shows(
        broker,
        "group workers",
        json!({"topic": "orders", "offset": 9}),
    );
    shows(
        broker,
        "group set workers share.delivery.count.limit=7",
        json!({"before": "7"}),
    );
    shows(
        broker,
        "config show",
        json!({"setting": "message.max.bytes", "value": "2000000 (2.0 MB)"}),
    );
    shows(broker, "user list", json!({"user": "shop"}));
    shows(broker, "acl list", json!({"principal": "User:shop"}));
    if format == 2 {
        return;
    }
    assert!(connection.tiered_offset(tiered::EARLIEST_LOCAL) >= 20);
    let numbers = connection.read_numbers(0, false);
    assert_eq!(numbers, Vec::from_iter(0..TIERED_RECORDS));
    let schema = json!({"subject": "orders-value", "id": 1});
    shows(broker, &schema_command(broker, "show orders-value"), schema);
    let (error, records) = connection.fetch("recent", 0, 1);
    let last = records.last().and_then(|it| it.value.as_deref());
    assert_eq!((error, last), (0, Some(LAST_VALUE.as_bytes())));
}

fn check_orders(connection: &mut Connection, topic: &str) {
    for partition in 0..2 {
        assert_eq!(connection.list_offset(topic, partition, LATEST), BATCHES);
        for offset in 0..BATCHES {
            let (error, records) = connection.fetch(topic, partition, offset);
            assert_eq!((error, records[0].offset), (0, offset));
            assert!(records[0].value.as_deref() == Some(&*value(partition, offset)));
        }
    }
}

fn check_backup(broker: &Broker) {
    ringlog(broker, "restore backup --as restored --yes", "");
    check_orders(&mut broker.connect(), "restored");
    let committed = json!({"topic": "restored", "partition": 1, "offset": 7});
    shows(broker, "group shop", committed);
}

/// Waits until the JSON of a command has an object with these fields. Coordinators load after the start.
fn shows(broker: &Broker, line: &str, fields: Value) {
    fn has(value: &Value, fields: &Value) -> bool {
        let mut wanted = fields.as_object().into_iter().flatten();
        match value {
            Value::Array(items) => items.iter().any(|it| has(it, fields)),
            Value::Object(own) => {
                wanted.all(|(name, it)| own.get(name) == Some(it))
                    || own.values().any(|it| has(it, fields))
            }
            _ => false,
        }
    }
    wait_for(&format!("{fields} in `{line}`"), LIMIT, || {
        let said = ringlog(broker, &format!("{line} --json"), "");
        let value = serde_json::from_str(&said).ok()?;
        has(&value, &fields).then_some(())
    });
}

fn commit(connection: &mut Connection) {
    await_coordinator(connection, "shop", 0);
    let mut request = commit_request("shop", "orders", 7, "");
    request.topics[0].partitions[0].partition_index = 1;
    await_commit(connection, 7, &request);
}

/// Writes one record to `payments` in a transaction, and waits for its marker.
fn transact(connection: &mut Connection, is_committed: bool) {
    await_coordinator(connection, "shop", 1);
    let id = TransactionalId(text("shop"));
    let producer = new_producer(connection, Some("shop"));
    let end = connection.list_offset("payments", 0, LATEST);
    let request = produce_request("payments", 0, -1, transactional(&producer))
        .with_transactional_id(Some(id.clone()));
    wait_until("the record of a transaction", LIMIT, || {
        let answer = connection.call(12, &request);
        answer.responses[0].partition_responses[0].error_code == 0
    });
    let request = EndTxnRequest::default()
        .with_transactional_id(id)
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.producer_epoch)
        .with_committed(is_committed);
    assert_eq!(connection.call(5, &request).error_code, 0);
    wait_until("the marker", LIMIT, || {
        connection.list_offset("payments", 0, LATEST) == end + 2
    });
}

fn transactional(producer: &InitProducerIdResponse) -> Bytes {
    let mut record = decode_records(batch(&[b"paid"])).remove(0);
    (record.transactional, record.sequence) = (true, 0);
    (record.producer_id, record.producer_epoch) = (producer.producer_id.0, producer.producer_epoch);
    encode_records(&[record], Compression::None)
}
