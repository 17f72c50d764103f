//! Topics with `cleanup.policy=compact` keep the last value of each key, whatever clients and disks do meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use bytes::Bytes;
use ringlog::base::TimestampMs;
use ringlog::protocol::records::BatchBuilder;
use serde_json::Value;

use crate::common::alerts::assert_fire;
use crate::common::broker::Kind;
use crate::common::cluster::Cluster;
use crate::common::codes::{BROKER_RESOURCE, CORRUPT_MESSAGE, TOPIC_RESOURCE};
use crate::common::files::{self, log_bytes, overwrite, segments};
use crate::common::groups::{await_coordinator, await_offset, commit};
use crate::common::history::now_ms;
use crate::common::mount::{self, broker_on};
use crate::common::wire::{Connection, EARLIEST, LATEST};
use crate::common::{Broker, Options, client, deps, kafka, wait_for, wait_until};

const LIMIT: Duration = Duration::from_secs(60);

/// The values for each key that a client writes, first with Ringlog and then with Kafka: some segments of 1 MiB.
const VALUES: [&str; 3] = ["0", "120", "240"];

/// Compacts as soon as a segment is closed.
fn eager() -> Options {
    Options::quick_groups()
        .set("log.cleaner.backoff.ms", 100)
        .set("log.cleaner.min.cleanable.ratio", 0.01)
        .set("log.initial.task.delay.ms", 100)
        .set("log.retention.check.interval.ms", 200)
        .set("log.segment.delete.delay.ms", 0)
}

/// Without a delay, Kafka's cleaner can close a segment during a fetch, which then fails with UNKNOWN_SERVER_ERROR.
fn delay_deletions(broker: &Broker, topic: &str) {
    let mut connection = broker.connect();
    connection.configure(TOPIC_RESOURCE, topic, "file.delete.delay.ms", Some("60000"));
}

fn compacted(broker: &Broker, topic: &str) -> Option<i64> {
    files::compacted(&broker.data_dir(), topic)
}

fn logs(broker: &Broker, topic: &str) -> Vec<PathBuf> {
    segments(&broker.data_dir().join(format!("{topic}-0")))
}

/// What a consumer of librdkafka sees: the last value of each key, and the offset and key of each record.
fn run_client(
    broker: &mut Broker,
    arguments: &[&str],
) -> (BTreeMap<String, i64>, Vec<(i64, String)>) {
    let mut command = Command::new(deps::dir().join("python/bin/python"));
    command.arg(deps::root().join("tests/clients/python/compaction.py"));
    command.args(arguments);
    let printed = client::run(broker, command, Duration::from_secs(180));
    let mut found: Value = serde_json::from_str(&printed).expect("JSON");
    let last = serde_json::from_value(found["last"].take()).expect("values");
    let records = serde_json::from_value(found["records"].take()).expect("records");
    (last, records)
}

/// Fails if Kafka's tool finds a fault in the segments or their indexes.
fn check_with_kafka(broker: &Broker, topic: &str) {
    let logs = logs(broker, topic);
    let beside = |ending| logs.iter().map(move |log| log.with_extension(ending));
    let indexes: Vec<_> = beside("index").chain(beside("timeindex")).collect();
    for (option, files) in [
        ("--deep-iteration", &logs),
        ("--index-sanity-check", &indexes),
        ("--verify-index-only", &indexes),
    ] {
        let names: Vec<_> = files
            .iter()
            .map(|path| path.display().to_string())
            .collect();
        let mut dump = kafka::java();
        dump.arg("org.apache.kafka.tools.DumpLogSegments");
        dump.args([option, "--files", &names.join(",")]);
        let done = dump.output().expect("java starts");
        let said = [done.stdout, done.stderr].concat();
        let said = String::from_utf8_lossy(&said);
        let faults = ["isvalid: false", "mismatch", "Mismatches", "Exception"];
        let fault = faults.iter().find(|fault| said.contains(**fault));
        assert_eq!(fault, None, "{option}: {said}");
    }
}

#[test]
fn the_last_value_of_each_key_stays_while_clients_write_and_read() {
    let test = "the_last_value_of_each_key_stays_while_clients_write_and_read";
    if !deps::dir().join("python/bin/python").exists() {
        return deps::skip(test, "Python with confluent-kafka");
    }
    let mut broker = Broker::start(eager());
    if broker.kind() == Kind::Ringlog && deps::kafka_class_path().is_some() {
        // Kafka makes the directory, so that it can read the metadata later.
        broker = Broker::start_kind(Kind::Kafka, eager());
        broker.terminate("TERM");
        broker.restart_as(Kind::Ringlog);
    }
    let config = [("cleanup.policy", "compact"), ("segment.bytes", "1048576")];
    broker.connect().create_topic("latest", 1, &config);
    if broker.kind() == Kind::Kafka {
        delay_deletions(&broker, "latest");
    }
    let [first, middle, end] = VALUES;
    let (last, _) = run_client(&mut broker, &["churn", "latest", first, middle]);
    assert_eq!(last.len(), 40);
    if broker.kind() == Kind::Kafka {
        return;
    }
    wait_until("a compaction", LIMIT, || {
        broker.metric("ringlog_compactions_total") > 0
    });
    let at_rest = |broker: &mut Broker| {
        let (now, records) = run_client(broker, &["read", "latest"]);
        assert_eq!(now, last);
        let end = compacted(broker, "latest").expect("it was compacted");
        let old = records.iter().filter(|(offset, _)| *offset < end);
        let keys: BTreeSet<&String> = old.clone().map(|(_, key)| key).collect();
        assert_eq!(old.count(), keys.len(), "a value for each key");
        records
    };
    let records = wait_for("the compaction to end", LIMIT, || {
        let [.., _, active] = &logs(&broker, "latest")[..] else {
            return None;
        };
        let base: i64 = active.file_stem()?.to_str()?.parse().ok()?;
        (compacted(&broker, "latest") == Some(base)).then(|| at_rest(&mut broker))
    });
    broker.kill_and_restart();
    assert_eq!(at_rest(&mut broker), records);
    assert!(broker.terminate("TERM").success());
    if deps::skips_without_kafka(test) {
        return;
    }
    check_with_kafka(&broker, "latest");
    let said = broker.restart_as(Kind::Kafka);
    let is_error = |line: &str| line.contains(" ERROR ") && !kafka::is_by_chance(line);
    assert!(
        !said.lines().any(is_error) && !said.contains("latest-0] WARN"),
        "{said}"
    );
    delay_deletions(&broker, "latest");
    assert_eq!(
        run_client(&mut broker, &["read", "latest"]),
        (last.clone(), records)
    );
    let (last, _) = run_client(&mut broker, &["churn", "latest", middle, end]);
    broker.terminate("TERM");
    broker.restart_as(Kind::Ringlog);
    assert_eq!(run_client(&mut broker, &["read", "latest"]).0, last);
}

/// A batch with one record, whose key is one byte.
fn keyed(time_ms: i64, key: u8, value: &[u8]) -> Bytes {
    let mut builder = BatchBuilder::new();
    builder.push(TimestampMs(time_ms), Some(&[key]), Some(value), &[]);
    builder.build().expect("a batch").into()
}

/// Appends 48 records of 64 KiB with the keys 0 to 7.
fn fill(connection: &mut Connection, topic: &str, time_ms: i64) {
    for n in 0..48u8 {
        let value = vec![n; 64 << 10];
        let batch = keyed(time_ms, n % 8, &value);
        assert_eq!(connection.produce(topic, 0, batch), (0, i64::from(n)));
    }
}

#[test]
fn a_damaged_segment_stops_only_the_compaction_of_its_own_log() {
    let mut broker = Broker::start(eager());
    if broker.kind() == Kind::Kafka {
        return;
    }
    let mut connection = broker.connect();
    for topic in ["damaged", "sound"] {
        connection.create_topic(topic, 1, &[("segment.bytes", "1048576")]);
        fill(&mut connection, topic, now_ms());
    }
    let before = broker.page();
    overwrite(&logs(&broker, "damaged")[1], 70_000, b"damage");
    for topic in ["damaged", "sound"] {
        connection.configure(TOPIC_RESOURCE, topic, "cleanup.policy", Some("compact"));
    }
    wait_for("the compaction of the other log", LIMIT, || {
        compacted(&broker, "sound")
    });
    wait_until("the metric", LIMIT, || {
        broker.metric("ringlog_uncleanable_partitions") == 1
    });
    assert_eq!(compacted(&broker, "damaged"), None);
    broker.await_log(&["cannot compact a log"]);
    assert_eq!(logs(&broker, "damaged").len(), 4);
    let (error, records) = connection.fetch("damaged", 0, 0);
    assert_eq!((error, records[0].offset), (0, 0));
    wait_until("the check of the place", LIMIT, || {
        broker.metric("ringlog_damaged_partitions") == 1
    });
    assert_fire(
        &[before, broker.page()],
        0,
        &["RinglogCannotCompact", "RinglogRecordsDamaged"],
    );
    let topic = "damaged";
    connection.configure(
        TOPIC_RESOURCE,
        topic,
        "cleanup.policy",
        Some("compact,delete"),
    );
    assert_eq!(
        crate::common::topics::delete_records(&mut connection, topic, 30),
        (0, 30)
    );
    wait_for("the compaction without the damage", LIMIT, || {
        compacted(&broker, topic)
    });
    broker.assert_alive();
}

/// The scrubber would need weeks for both.
#[test]
fn a_failed_read_has_its_place_checked_until_it_is_intact_again() {
    let mut broker = Broker::start(Options::default());
    if broker.kind() == Kind::Kafka {
        return;
    }
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    fill(&mut connection, "t", now_ms());
    broker.stop_and_restart();
    let mut connection = broker.connect();
    let active = logs(&broker, "t").remove(0);
    let request = crate::common::wire::fetch_request("t", 0, 0, 1);
    // The format of the first batch.
    for (magic, expected) in [(90, CORRUPT_MESSAGE), (2, 0)] {
        overwrite(&active, 16, &[magic]);
        wait_until("the check", LIMIT, || {
            let response = connection.call(11, &request);
            response.responses[0].partitions[0].error_code == expected
        });
    }
}

#[test]
fn a_missing_segment_is_not_skipped_in_silence() {
    let mut broker = Broker::start(eager());
    if broker.kind() == Kind::Kafka {
        return;
    }
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[("segment.bytes", "1048576")]);
    fill(&mut connection, "t", now_ms());
    broker.terminate("TERM");
    // Each segment has 15 records.
    let segments = logs(&broker, "t");
    for segment in [0, 2] {
        fs::remove_file(&segments[segment]).expect("a segment");
    }
    broker.restart();
    let mut connection = broker.connect();
    assert_eq!(connection.list_offset("t", 0, EARLIEST), 0);
    for (offset, expected) in [
        (0, CORRUPT_MESSAGE),
        (15, 0),
        (30, CORRUPT_MESSAGE),
        (44, CORRUPT_MESSAGE),
        (45, 0),
    ] {
        assert_eq!(connection.fetch("t", 0, offset).0, expected, "{offset}");
    }
    broker.await_log(&["a segment is missing"]);
}

/// Appends records of 256 KiB with these keys.
fn append(connection: &mut Connection, topic: &str, keys: impl Iterator<Item = u8>) {
    let value = vec![1; 256 << 10];
    for key in keys {
        let batch = keyed(now_ms(), key, &value);
        assert_eq!(connection.produce(topic, 0, batch).0, 0);
    }
}

#[test]
fn a_log_without_space_for_its_compaction_lets_others_go_first() {
    const RATIO: &str = "log.cleaner.min.cleanable.ratio";
    let test = "a_log_without_space_for_its_compaction_lets_others_go_first";
    let options = eager().set("log.cleanup.policy", "compact").one_shard();
    let Some((broker, _mount)) = broker_on(test, mount::Kind::Tmpfs(96), options) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("small", 1, &[("segment.bytes", "1048576")]);
    connection.create_topic("large", 1, &[("segment.bytes", "16777216")]);
    append(&mut connection, "small", 0..4);
    let first_end = wait_for("a compaction", LIMIT, || compacted(&broker, "small"));
    connection.configure(BROKER_RESOURCE, "", RATIO, Some("1"));
    append(&mut connection, "small", 0..4);
    append(&mut connection, "large", 0..66);
    let spare = broker.data_dir().join("spare");
    fs::write(&spare, vec![1; 4 << 20]).expect("space");
    mount::fill(&broker.data_dir());
    fs::remove_file(spare).expect("a file");
    connection.configure(BROKER_RESOURCE, "", RATIO, None);
    wait_for("the compaction of the cleaner log", LIMIT, || {
        compacted(&broker, "small").filter(|end| *end > first_end)
    });
}

#[test]
fn retention_does_not_keep_a_slow_compaction_from_ending() {
    let broker = Broker::start(eager().set("log.cleaner.io.max.bytes.per.second", 4_000_000));
    let mut connection = broker.connect();
    let config = [("segment.bytes", "1048576"), ("retention.bytes", "6000000")];
    connection.create_topic("both", 1, &config);
    append(&mut connection, "both", 0..32);
    let policy = Some("compact,delete");
    connection.configure(TOPIC_RESOURCE, "both", "cleanup.policy", policy);
    wait_for("the end of a compaction", LIMIT, || {
        append(&mut connection, "both", 0..4);
        std::thread::sleep(Duration::from_millis(200));
        compacted(&broker, "both")
    });
}

/// The search for damaged records rests within a segment, and the segment is compacted meanwhile.
#[test]
fn a_compacted_segment_is_not_damaged() {
    let options = eager()
        .set("ringlog.scrub.interval.ms", 1)
        .set("ringlog.scrub.max.bytes.per.second", 700_000);
    let broker = Broker::start(options);
    if broker.kind() == Kind::Kafka {
        return;
    }
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[("segment.bytes", "3000000")]);
    // A fifth of the records is superseded. Their lengths differ, so that all others move.
    for n in 0..80u8 {
        let key = if n % 5 == 0 { 0 } else { n };
        let value = vec![n; 40_000 + 300 * usize::from(n)];
        let batch = keyed(now_ms(), key, &value);
        assert_eq!(connection.produce("t", 0, batch).0, 0);
    }
    let wait_for_search = || {
        let before = broker.metric("ringlog_scrubbed_bytes_total");
        wait_until("the search for damage", LIMIT, || {
            broker.metric("ringlog_scrubbed_bytes_total") > before
        });
    };
    wait_for_search();
    connection.configure(TOPIC_RESOURCE, "t", "cleanup.policy", Some("compact"));
    wait_for("the compaction", LIMIT, || compacted(&broker, "t"));
    (0..3).for_each(|_| wait_for_search());
    assert_eq!(broker.metric("ringlog_damaged_partitions"), 0);
}

#[test]
fn compact_and_delete_do_both() {
    let broker = Broker::start(eager());
    let mut connection = broker.connect();
    let config = [
        ("cleanup.policy", "compact,delete"),
        ("segment.bytes", "1048576"),
        ("retention.ms", "600000"),
    ];
    for (topic, age_ms) in [("young", 0), ("old", 3_600_000)] {
        connection.create_topic(topic, 1, &config);
        fill(&mut connection, topic, now_ms() - age_ms);
    }
    wait_until("old records to go", LIMIT, || {
        connection.list_offset("old", 0, EARLIEST) == 48
    });
    assert_eq!(connection.list_offset("old", 0, LATEST), 48);
    // Eight of 48 records stay, and those of the active segment.
    wait_until("superseded records to go", LIMIT, || {
        log_bytes(&broker.data_dir().join("young-0")) < 25 * 66_000
    });
    assert_eq!(connection.list_offset("young", 0, EARLIEST), 0);
}

#[test]
fn committed_offsets_are_compacted_and_stay() {
    const COMMITS: i64 = 1000;
    let options = eager()
        .set("offsets.topic.num.partitions", 1)
        .set("offsets.topic.segment.bytes", 1 << 20);
    let mut broker = Broker::start(options);
    let mut connection = broker.connect();
    connection.create_topic("read", 1, &[]);
    await_coordinator(&mut connection, "any", 0);
    let groups = ["one", "two", "three"];
    await_offset(&mut connection, groups[0], "read");
    let metadata = "m".repeat(1000);
    for offset in 0..COMMITS {
        for group in groups {
            assert_eq!(commit(&mut connection, group, "read", offset, &metadata), 0);
        }
    }
    // Three megabytes were written, and the active segment has up to one.
    wait_until("the offsets to be compacted", LIMIT, || {
        log_bytes(&broker.data_dir().join("__consumer_offsets-0")) < 1_500_000
    });
    for _ in 0..2 {
        broker.kill_and_restart();
        let mut connection = broker.connect();
        for group in groups {
            let found = await_offset(&mut connection, group, "read");
            assert_eq!(found, COMMITS - 1, "{group}");
        }
    }
}

#[test]
fn a_copy_that_outlasts_the_tombstones_keeps_no_deleted_key() {
    const RATE: &str = "follower.replication.throttled.rate";
    const DELETED: u8 = 200;
    let mut cluster = Cluster::with_controller_and(2, "log.cleaner.backoff.ms=100");
    cluster.create("t", [1, 2], "1");
    cluster.stop(2);
    let mut leader = cluster.connect(1);
    for (name, value) in [
        ("cleanup.policy", "compact"),
        ("segment.bytes", "1048576"),
        ("min.cleanable.dirty.ratio", "0.01"),
        ("delete.retention.ms", "0"),
        ("follower.replication.throttled.replicas", "*"),
    ] {
        leader.configure(TOPIC_RESOURCE, "t", name, Some(value));
    }
    // The follower gets one response, and then waits for its quota.
    leader.configure(BROKER_RESOURCE, "", RATE, Some("1"));
    append(&mut leader, "t", [DELETED].into_iter().chain(0..7));
    cluster.start(&[2]);
    let copy = cluster.path(2, "data/t-0");
    wait_until("the first records", LIMIT, || {
        copy.exists() && log_bytes(&copy) > 0
    });
    let mut tombstone = BatchBuilder::new();
    tombstone.push(TimestampMs(now_ms()), Some(&[DELETED]), None, &[]);
    let tombstone = tombstone.build().expect("a batch");
    assert_eq!(leader.produce("t", 0, tombstone.into()).0, 0);
    for _ in 0..3 {
        let end = leader.list_offset("t", 0, LATEST);
        append(&mut leader, "t", 0..4);
        wait_until("a compaction", LIMIT, || {
            files::compacted(&cluster.path(1, "data"), "t") >= Some(end)
        });
    }
    leader.configure(BROKER_RESOURCE, "", RATE, None);
    cluster.await_isr(1, "t", 2);
    let end = leader.list_offset("t", 0, LATEST);
    let (mut follower, mut offset, mut is_there) = (cluster.connect(2), 0, false);
    wait_until("the follower's records", LIMIT, || {
        for record in follower.fetch("t", 0, offset).1 {
            if record.key.as_deref() == Some(&[DELETED][..]) {
                is_there = record.value.is_some();
            }
            offset = record.offset + 1;
        }
        offset == end
    });
    assert!(!is_there);
}
