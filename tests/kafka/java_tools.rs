//! Tests the broker with Apache Kafka's command-line tools. Each file in `tests/tools` has commands, and what the tools
//! print if the broker is Kafka. They must print the same for Ringlog.
//!
//! To write the files again, or to add commands to them:
//! `BLESS=1 RINGLOG_TEST_BROKER=kafka cargo test --test kafka java_tools::`.

use std::fs;
use std::process::Command;
use std::time::Duration;

use crate::common::broker::Kind;
use crate::common::{Broker, Options, client, deps, kafka};

#[test]
fn topics() {
    transcript("topics");
}

#[test]
fn configs() {
    transcript("configs");
}

#[test]
fn records() {
    transcript("records");
}

#[test]
fn groups() {
    transcript("groups");
}

#[test]
fn shares() {
    transcript_with("shares", quick_share_groups());
}

#[test]
fn cluster() {
    transcript("cluster");
}

#[test]
fn features() {
    transcript("features");
}

#[test]
fn acls() {
    let options = Options::quick_groups()
        .with_acls()
        .set("allow.everyone.if.no.acl.found", true);
    transcript_with("acls", options);
}

fn transcript(name: &str) {
    transcript_with(name, Options::quick_groups());
}

/// Runs the commands of a file in `tests/tools`, and compares what they print.
fn transcript_with(name: &str, options: Options) {
    if deps::skips_without_kafka(&format!("java_tools::{name}")) {
        return;
    }
    let broker = Broker::start(options);
    let file = deps::root().join(format!("tests/tools/{name}.txt"));
    let expected = fs::read_to_string(&file).expect("a transcript");
    let home = tempfile::tempdir().expect("a temporary directory");
    let mut command = java();
    command
        .arg(deps::root().join("tests/clients/java/Tools.java"))
        .args([&file, home.path()])
        .env("BOOTSTRAP", broker.bootstrap());
    let printed = client::tool(command, "");
    if std::env::var_os("BLESS").is_some() {
        assert_eq!(broker.kind(), Kind::Kafka, "Kafka says what is right");
        return fs::write(&file, printed).expect("a writable file");
    }
    assert!(
        printed == expected,
        "{name}.txt:\n{}",
        differences(&expected, &printed)
    );
}

/// The commands that print something else, with both texts.
fn differences(expected: &str, printed: &str) -> String {
    let pairs = expected.split("\n$ ").zip(printed.split("\n$ "));
    let different = pairs.filter(|(expected, printed)| expected != printed);
    different
        .map(|(expected, printed)| format!("--- expected\n{expected}\n--- printed\n{printed}\n"))
        .collect()
}

#[test]
fn perf_tools() {
    if deps::skips_without_kafka("java_tools::perf_tools") {
        return;
    }
    let broker = Broker::start(Options::quick_groups());
    tool(
        &broker,
        "TopicCommand",
        &["--create", "--topic", "perf", "--partitions", "12"],
        "",
    );
    let mut produced = 0;
    for (acks, size, count) in [
        ("0", 100, 20_000),
        ("1", 100, 50_000),
        ("all", 1024, 30_000),
    ] {
        let (size, records) = (size.to_string(), count.to_string());
        let arguments = [
            "--topic",
            "perf",
            "--num-records",
            &records,
            "--record-size",
            &size,
            "--throughput",
            "-1",
        ];
        let properties = ["--command-property", &format!("acks={acks}"), "linger.ms=5"];
        let said = tool(
            &broker,
            "ProducerPerformance",
            &[&arguments[..], &properties].concat(),
            "",
        );
        assert!(said.contains(&format!("{count} records sent")), "{said}");
        produced += count;
    }
    let count = produced.to_string();
    let arguments = [
        "--topic",
        "perf",
        "--num-records",
        &count,
        "--timeout",
        "30000",
        "--hide-header",
    ];
    let said = tool(&broker, "ConsumerPerformance", &arguments, "");
    let consumed = said
        .lines()
        .find_map(|line| line.split(", ").nth(4)?.parse::<usize>().ok());
    assert_eq!(consumed, Some(produced), "{said}");
}

#[test]
fn verifiable_clients() {
    if deps::skips_without_kafka("java_tools::verifiable_clients") {
        return;
    }
    let broker = Broker::start(Options::quick_groups());
    let arguments = ["--topic", "verified", "--max-messages", "500"];
    let said = tool(&broker, "VerifiableProducer", &arguments, "");
    assert!(said.contains("\"sent\":500,\"acked\":500"), "{said}");
    let group = ["--group-id", "checks", "--reset-policy", "earliest"];
    let arguments = [&arguments[..], &group].concat();
    let said = tool(&broker, "VerifiableConsumer", &arguments, "");
    assert!(said.contains("\"maxOffset\":499"), "{said}");
    assert!(said.contains("\"offset\":500}],\"success\":true"), "{said}");
}

/// Members of share groups get their partitions soon, and their locks outlast a test.
fn quick_share_groups() -> Options {
    Options::quick_groups()
        .set("group.share.min.heartbeat.interval.ms", 200)
        .set("group.share.heartbeat.interval.ms", 200)
        .set("group.share.assignment.interval.ms", 0)
        .set("group.share.min.record.lock.duration.ms", 1000)
        .set("group.share.max.record.lock.duration.ms", 3_600_000)
        .set("group.share.record.lock.duration.ms", 3_600_000)
        .set("share.coordinator.state.topic.num.partitions", 2)
        .set("log.cleaner.backoff.ms", 200)
}

#[test]
fn share_consumers() {
    if deps::skips_without_kafka("java_tools::share_consumers") {
        return;
    }
    let options =
        quick_share_groups().set("errors.deadletterqueue.auto.create.topics.enable", true);
    let mut broker = Broker::start(options);
    let mut command = java();
    command.arg(deps::root().join("tests/clients/java/Queues.java"));
    command.args((broker.kind() == Kind::Ringlog).then_some("expiry"));
    client::run(&mut broker, command, Duration::from_secs(150));
}

#[test]
fn share_tools() {
    if deps::skips_without_kafka("java_tools::share_tools") {
        return;
    }
    let broker = Broker::start(quick_share_groups());
    let mut connection = broker.connect();
    connection.create_topic("jobs", 4, &[]);
    for group in ["console-share-consumer", "perf-share-consumer"] {
        connection.configure(32, group, "share.auto.offset.reset", Some("earliest"));
    }
    for partition in (0..4).cycle().take(100) {
        let batch = crate::common::wire::batch(&[&b"job"[..]; 100]);
        assert_eq!(connection.produce("jobs", partition, batch).0, 0);
    }
    let arguments = ["--topic", "jobs", "--max-messages", "3"];
    let said = tool(&broker, "consumer.ConsoleShareConsumer", &arguments, "");
    assert_eq!(said, "job\njob\njob\n");
    let arguments = [
        "--topic",
        "jobs",
        "--num-records",
        "10000",
        "--timeout",
        "60000",
    ];
    let said = tool(&broker, "ShareConsumerPerformance", &arguments, "");
    assert!(said.contains(", 10000, "), "{said}");
}

/// Runs one of Kafka's tools with this broker as its bootstrap server, and returns what it prints.
fn tool(broker: &Broker, class: &str, arguments: &[&str], input: &str) -> String {
    let mut command = kafka::tool(broker, &JAVA_OPTIONS, class);
    command.args(arguments);
    client::tool(command, input)
}

/// Tools run for seconds, so use a simple garbage collector.
const JAVA_OPTIONS: [&str; 2] = ["-XX:+UseSerialGC", "-Dlog4j2.level=OFF"];

fn java() -> Command {
    let mut command = kafka::java();
    command.args(JAVA_OPTIONS);
    command
}
