//! Settings that delete records: ambiguous units are rejected, and a terminal is asked first.

use std::process::{Command, Stdio};

use ringlog::base::TimestampMs;
use ringlog::protocol::records::BatchBuilder;

use super::run;
use crate::common::broker::{Kind, ringlog_binary};
use crate::common::history::now_ms;
use crate::common::{Broker, Options, client};

pub(crate) const QUESTION: &str = "Make this change? [y/N]";

/// The topics `orders`, `kept` and `table` have 100 records that are two days old.
fn start() -> Broker {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default());
    let time = TimestampMs(now_ms() - 2 * 86_400_000);
    let mut records = BatchBuilder::new();
    for key in 0..100 {
        records.push(time, Some(&[key]), Some(&[0; 100]), &[]);
    }
    for (topic, setting) in [
        ("orders", "compression=producer"),
        ("kept", "retention=forever"),
        ("table", "cleanup=compact"),
    ] {
        assert!(run(&broker, &format!("topic create {topic} -p 1 {setting}"), "").ends_with('0'));
        let batch = records.build().expect("a batch");
        assert_eq!(broker.connect().produce(topic, 0, batch.into()).0, 0);
    }
    broker
}

/// Runs a command in a pseudo-terminal, and types the answer. Returns its output with its exit code.
pub(crate) fn in_terminal(broker: &Broker, line: &str, answer: &str) -> String {
    let (binary, server) = (ringlog_binary(), broker.bootstrap());
    let line = format!("'{}' {line} --server {server}", binary.display());
    let mut script = Command::new("script");
    script.args(["--quiet", "--return", "--command", &line, "/dev/null"]);
    let done = client::feed(script.stderr(Stdio::null()), answer);
    let text = String::from_utf8_lossy(&done.stdout);
    format!("{text}{}", done.status.code().expect("an exit code"))
}

fn all_settings(broker: &Broker) -> [String; 4] {
    let own = |topic| run(broker, &format!("topic {topic}"), "");
    [
        own("orders"),
        own("kept"),
        own("table"),
        run(broker, "config show", ""),
    ]
}

#[test]
fn an_ambiguous_unit_is_rejected() {
    let broker = &start();
    let before = all_settings(broker);
    for line in [
        "topic set orders retention=6M",
        "topic set orders retention.ms=6M --yes",
        "topic create other retention=6M",
        "config set log.retention.ms=3M",
        "topic trim orders --before 6M-ago --yes",
        "topic --timeout 1M",
    ] {
        let said = run(broker, line, "");
        assert!(
            said.contains("M is ambiguous") && !said.ends_with('0'),
            "{line}: {said}"
        );
    }
    assert_eq!(all_settings(broker), before);
    // In a size, M can only mean megabytes.
    assert!(run(broker, "topic set orders size=6M", "").contains("6000000 (6.0 MB)"));
}

#[test]
fn a_terminal_is_asked_before_a_setting_deletes_records() {
    let broker = &start();
    let before = all_settings(broker);
    for (line, plan) in [
        ("topic set orders retention=1d", "100 records (about "),
        (
            "topic set orders size=1kB",
            "exceed the new retention.bytes",
        ),
        (
            "topic set orders cleanup=compact",
            "of orders will be compacted",
        ),
        (
            "topic set table cleanup=delete retention=1d",
            "of table will be deleted",
        ),
        (
            "topic set table delete.retention.ms=0",
            "earlier by compaction",
        ),
        (
            "config set log.retention.ms=1d",
            "of orders will be deleted",
        ),
        (
            "config set --node 1 log.retention.bytes=1kB",
            "of kept will be deleted",
        ),
        (
            "config set log.cleanup.policy=compact",
            "of kept will be compacted",
        ),
    ] {
        let said = in_terminal(broker, line, "\n");
        assert!(
            said.contains(plan) && said.contains(QUESTION),
            "{line}: {said}"
        );
        assert!(
            said.ends_with("Nothing was changed.\r\n2"),
            "{line}: {said}"
        );
    }
    assert_eq!(all_settings(broker), before);

    for harmless in [
        "topic set orders retention=3d size=1GB",
        "topic set table retention=1s",
        "topic set orders remote.log.delete.on.disable=true",
        "topic set orders local.retention.ms=1",
        "config set --node 1 log.retention.ms=30d",
        "topic set orders retention=",
        // The node's own value overrides this one.
        "config set log.retention.ms=1d",
    ] {
        let said = in_terminal(broker, harmless, "");
        assert!(
            !said.contains(QUESTION) && said.ends_with('0'),
            "{harmless}: {said}"
        );
    }
    let said = in_terminal(broker, "config set --node 1 log.retention.ms=", "n\n");
    assert!(
        said.contains("of orders will be deleted") && !said.contains("of kept"),
        "{said}"
    );
    assert!(said.ends_with('2'), "{said}");
    let said = in_terminal(broker, "config set --node 1 log.retention.ms= --yes", "");
    assert!(!said.contains(QUESTION) && said.ends_with('0'), "{said}");

    let said = in_terminal(broker, "topic set kept retention=", "y\n");
    assert!(
        said.contains("of kept will be deleted") && said.ends_with('0'),
        "{said}"
    );
    assert!(!run(broker, "topic kept", "").contains("retention.ms"));
}

#[test]
fn a_script_is_not_asked() {
    let broker = &start();
    for line in [
        "topic set kept retention=1d",
        "config set log.retention.ms=1d",
    ] {
        let said = run(broker, line, "n\n");
        assert!(
            said.contains("86400000") && said.contains("will be deleted"),
            "{said}"
        );
        assert!(!said.contains(QUESTION) && said.ends_with('0'), "{said}");
    }
}

#[test]
fn a_terminal_is_asked_before_a_tiered_topic_loses_records() {
    let broker = &Broker::start_kind(Kind::Ringlog, Options::default().with_tier());
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(0..25);
    connection.await_remote(20);
    for (settings, plan) in [
        (
            "remote.storage.enable=false remote.log.delete.on.disable=true",
            "20 records",
        ),
        ("size=1MB", "exceed the new retention.bytes"),
        ("local.retention.ms=1min", "5 records"),
    ] {
        let said = in_terminal(broker, &format!("topic set t {settings}"), "no\n");
        assert!(
            said.contains(plan) && said.ends_with('2'),
            "{settings}: {said}"
        );
    }
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..25));
}

#[test]
fn the_records_of_an_offline_partition_never_count_as_none() {
    let mut broker = start();
    broker.terminate("TERM");
    let segment = broker.data_dir().join(format!("orders-0/{:020}.log", 0));
    std::fs::write(segment, b"").expect("a segment");
    broker.restart();
    let said = in_terminal(&broker, "topic set orders retention=1d", "");
    assert!(
        said.contains("An unknown number of records of orders") && said.ends_with('2'),
        "{said}"
    );
    let said = run(&broker, "topic delete orders --json", "");
    assert!(said.contains(r#""deleted_records":null"#), "{said}");
}
