//! Directories of partitions that Apache Kafka and Ringlog use in turns.
//!
//! Each broker has its own data directory with the same topics. Between two runs, a test copies partitions from one to the
//! other, with their lines in the checkpoint files.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use kafka_protocol::messages::describe_producers_request::TopicRequest;
use kafka_protocol::messages::{DescribeProducersRequest, TopicName};

use crate::common::broker::Kind;
use crate::common::history::{Producer, judge};
use crate::common::transactions::{marker, write_marker};
use crate::common::wire::text;
use crate::common::{Broker, Options, client, deps, kafka};

/// Files at the top of a data directory with a line for each partition.
const CHECKPOINTS: [&str; 4] = [
    "recovery-point-offset-checkpoint",
    "replication-offset-checkpoint",
    "log-start-offset-checkpoint",
    "cleaner-offset-checkpoint",
];

/// Segments of 1 MiB, the smallest that Kafka allows.
const SMALL_SEGMENTS: (&str, &str) = ("segment.bytes", "1048576");

/// A position within the first batches.
const EARLY: u64 = 200;

/// Warnings that belong to these tests.
const USUAL: [&str; 2] = [
    // Kafka logs it at each start.
    "Performing controller activation",
    // The tests copy partitions without this file, since the topic has another id in the other cluster.
    "partition.metadata is missing",
];

/// Kafka and Ringlog, each with these topics of one partition.
struct Pair {
    kafka: Broker,
    ringlog: Broker,
}

impl Pair {
    fn start(topics: &[&str]) -> Pair {
        let start = |kind| {
            let broker = Broker::start_kind(kind, Options::default());
            let mut connection = broker.connect();
            for topic in topics {
                connection.create_topic(topic, 1, &[SMALL_SEGMENTS]);
            }
            broker
        };
        Pair {
            kafka: start(Kind::Kafka),
            ringlog: start(Kind::Ringlog),
        }
    }
}

/// Copies a partition between two brokers that are down.
fn hand_over(from: &Broker, to: &Broker, topic: &str) {
    let name = format!("{topic}-0");
    let (old, new) = (from.data_dir().join(&name), to.data_dir().join(&name));
    fs::create_dir_all(&new).expect("writable");
    for directory in [&new, &old] {
        for entry in fs::read_dir(directory).expect("readable") {
            let file = entry.expect("readable").file_name();
            match file == "partition.metadata" {
                true => {} // The topic has a different id in each broker.
                false if directory == &new => fs::remove_file(new.join(file)).expect("writable"),
                false => drop(fs::copy(old.join(&file), new.join(&file)).expect("writable")),
            }
        }
    }
    for checkpoint in CHECKPOINTS {
        let line = lines(&from.data_dir().join(checkpoint), topic, true);
        let mut all = lines(&to.data_dir().join(checkpoint), topic, false);
        all.extend(line);
        let text = format!("0\n{}\n{}", all.len(), all.concat());
        fs::write(to.data_dir().join(checkpoint), text).expect("writable");
    }
}

/// The lines of a checkpoint file that belong to a topic, or all others.
fn lines(checkpoint: &Path, topic: &str, wanted: bool) -> Vec<String> {
    let text = fs::read_to_string(checkpoint).unwrap_or_default();
    let entries = text.lines().skip(2);
    let is_topic = |line: &&str| line.starts_with(&format!("{topic} ")) == wanted;
    entries
        .filter(is_topic)
        .map(|line| format!("{line}\n"))
        .collect()
}

fn stop(broker: &mut Broker) {
    let status = broker.terminate("TERM");
    // Java reports the signal even after a clean shutdown.
    let is_clean = status.success() || broker.kind() == Kind::Kafka;
    assert!(is_clean, "{status}: {}", broker.log());
    assert!(broker.data_dir().join(".kafka_cleanshutdown").exists());
}

/// Fails if the broker's last start gave a warning or an error.
fn check_no_complaints(broker: &Broker, log_before: usize) {
    let log = broker.log();
    let complaints = kafka::complaints(&log[log_before..], &USUAL);
    assert!(complaints.is_empty(), "{complaints:#?}");
}

/// Starts the broker with a damaged byte early in each long segment. It must not notice the damage, because after a
/// clean shutdown it reads only the other files.
fn start_without_reading(broker: &mut Broker, topic: &str) {
    let before = broker.log().len();
    change_early_bytes(broker, topic);
    broker.restart();
    check_no_complaints(broker, before);
    change_early_bytes(broker, topic);
}

/// Inverts a byte in each long segment. The second call restores it.
fn change_early_bytes(broker: &Broker, topic: &str) {
    for entry in fs::read_dir(broker.data_dir().join(format!("{topic}-0"))).expect("readable") {
        let path = entry.expect("readable").path();
        let is_long = fs::metadata(&path).is_ok_and(|file| file.len() > 100_000);
        if is_long && path.extension().is_some_and(|ending| ending == "log") {
            let file = File::options().read(true).write(true).open(path);
            let (file, mut byte) = (file.expect("writable"), [0]);
            file.read_exact_at(&mut byte, EARLY).expect("readable");
            file.write_all_at(&[!byte[0]], EARLY).expect("writable");
        }
    }
}

/// Records, epochs and the sequences of producers survive each change, and no broker has to repair anything.
#[test]
fn partitions_go_on_after_each_clean_stop() {
    let test = "kafka_directory_partitions::partitions_go_on_after_each_clean_stop";
    if deps::skips_without_kafka(test) {
        return;
    }
    let Pair { kafka, ringlog } = Pair::start(&["kept"]);
    let (mut serving, mut waiting) = (ringlog, kafka);
    let mut connection = serving.connect();
    let mut producer = Producer::new(&mut connection, "kept", 0);
    stop(&mut waiting);
    for round in 0..4 {
        // More than one segment.
        for _ in 0..300 {
            producer.produce_next(&mut connection);
        }
        judge(&mut connection, std::slice::from_ref(&producer));
        stop(&mut serving);
        if waiting.kind() == Kind::Ringlog {
            // Kafka raises leader epochs at each start and at each stop, and they must go on growing.
            for _ in 0..2 {
                waiting.restart();
                stop(&mut waiting);
            }
        }
        hand_over(&serving, &waiting, "kept");
        std::mem::swap(&mut serving, &mut waiting);
        start_without_reading(&mut serving, "kept");
        connection = serving.connect();
        judge(&mut connection, std::slice::from_ref(&producer));
        // Kafka's snapshots have only the last batch of each producer.
        producer.repeat_last_one(&mut connection);
        assert!(producer.acknowledged() > 0, "round {round}");
    }
}

/// Aborts the open transaction of a partition, as `kafka-transactions.sh abort` does.
fn abort_the_open_one(broker: &Broker, topic: &str) {
    let mut connection = broker.connect();
    let asked = TopicRequest::default()
        .with_name(TopicName(text(topic)))
        .with_partition_indexes(vec![0]);
    let asked = DescribeProducersRequest::default().with_topics(vec![asked]);
    let answer = connection.call(0, &asked);
    let producers = &answer.topics[0].partitions[0].active_producers;
    let open = producers
        .iter()
        .find(|it| it.current_txn_start_offset >= 0)
        .expect("an open transaction");
    let marker = marker(topic, open.producer_id.0)
        .with_producer_epoch(open.producer_epoch as i16)
        .with_coordinator_epoch(open.coordinator_epoch.max(0));
    assert_eq!(write_marker(&mut connection, marker), 0);
}

/// Consumers must not see aborted and open transactions, whoever runs.
#[test]
fn consumers_never_see_what_was_aborted() {
    let interpreter = deps::dir().join("python/bin/python");
    let test = "kafka_directory_partitions::consumers_never_see_what_was_aborted";
    if deps::skips_without_kafka(test) {
        return;
    }
    if !interpreter.exists() {
        return deps::skip(test, "Python with confluent-kafka");
    }
    let run = |broker: &mut Broker, what: &str| {
        let mut command = Command::new(&interpreter);
        let program = deps::root().join("tests/clients/python/transactions.py");
        command.arg(program).args([what, "kept", "0"]);
        client::run(broker, command, Duration::from_secs(120))
    };
    let expected = r#"{"values": ["committed-0", "committed-1", "committed-2", "committed-too-0", "committed-too-1", "committed-too-2", "plain"]}"#;
    let mut pair = Pair::start(&["kept"]);
    run(&mut pair.kafka, "write");
    assert_eq!(run(&mut pair.kafka, "read"), expected);
    stop(&mut pair.kafka);
    stop(&mut pair.ringlog);
    hand_over(&pair.kafka, &pair.ringlog, "kept");
    start_without_reading(&mut pair.ringlog, "kept");
    assert_eq!(run(&mut pair.ringlog, "read"), expected);
    // After a kill, the state is read from the batches.
    pair.ringlog.kill_and_restart();
    assert_eq!(run(&mut pair.ringlog, "read"), expected);
    abort_the_open_one(&pair.ringlog, "kept");
    let expected = expected.replace("]}", r#", "behind"]}"#);
    assert_eq!(run(&mut pair.ringlog, "read"), expected);
    stop(&mut pair.ringlog);
    hand_over(&pair.ringlog, &pair.kafka, "kept");
    start_without_reading(&mut pair.kafka, "kept");
    assert_eq!(run(&mut pair.kafka, "read"), expected);
}
