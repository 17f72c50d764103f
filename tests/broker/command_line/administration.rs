//! Names for clusters, share groups, retention, and the files of a partition.

use std::process::{Command, Stdio};
use std::time::Duration;

use kafka_protocol::messages::ApiKey;
use serde_json::Value;

use crate::command_line::{proxy, run};
use crate::common::broker::{Kind, ringlog_binary};
use crate::common::groups::share_join;
use crate::common::{Broker, Options, wait_for};

const LIMIT: Duration = Duration::from_secs(60);

/// A broker with three records in the topic `jobs`.
fn start() -> Broker {
    let broker = Broker::start_kind(Kind::Ringlog, Options::quick_groups());
    run(&broker, "topic create jobs -p 1", "");
    assert_eq!(run(&broker, "produce jobs", "a\nb\nc\n"), "0");
    broker
}

#[test]
fn a_named_cluster_replaces_that_of_the_environment() {
    let (broker, home) = (start(), tempfile::tempdir().expect("a directory"));
    let run = |line: &str| {
        let mut command = Command::new(ringlog_binary());
        command
            .args(line.split(' '))
            .env("XDG_CONFIG_HOME", home.path());
        command.envs([
            ("RINGLOG_SERVER", "other"),
            ("RINGLOG_COMMAND_CONFIG", "/other"),
        ]);
        let done = command.output().expect("ringlog starts");
        String::from_utf8([done.stdout, done.stderr].concat()).expect("text")
    };
    run(&format!("context set prod -s {}", broker.bootstrap()));
    assert_eq!(run("consume jobs --on prod"), "a\nb\nc\n");
    assert!(run("consume jobs").contains("--command-config /other"));
    assert!(run("topic -s other:1 delete jobs --on prod --yes").contains("give one of them"));
    assert_eq!(run("context remove prod --json"), "[]\n");
    assert!(run("consume jobs --on prod").contains("no context named prod"));
}

#[test]
fn a_share_group_has_members_a_lag_and_a_reset() {
    let broker = start();
    let run = |line: &str| run(&broker, line, "");
    // The first group creates the topic of the coordinators.
    run("group reset other --topic jobs --to latest --yes");
    let mut connection = broker.connect();
    let mut heartbeat = share_join("workers", "one", "jobs");
    wait_for("an assignment", LIMIT, || {
        let answer = connection.call(1, &heartbeat);
        heartbeat.member_epoch = answer.member_epoch;
        answer.assignment?.topic_partitions.pop()
    });
    let said = run("group workers");
    assert!(said.starts_with("workers: stable, 1 member, "), "{said}");
    let said = run("group reset workers --topic jobs --to 1");
    assert!(said.ends_with("has members: stop them first.\n2"), "{said}");
    connection.call(1, &heartbeat.with_member_epoch(-1));
    let said = run("group reset workers --topic jobs --to 1 --yes");
    assert!(said.ends_with("\n0"), "{said}");
    let said = run("group");
    assert!(
        said.contains("workers  empty  share             1    2\n"),
        "{said}"
    );
}

#[test]
fn a_shorter_retention_says_what_it_deletes() {
    let broker = start();
    run(&broker, "topic set jobs cleanup=compact", "");
    assert!(run(&broker, "topic", "").contains("  compacted  "));
    assert!(!run(&broker, "topic set jobs retention=1ms", "").contains("older"));
    let said = run(&broker, "topic set jobs retention=0s cleanup=delete", "");
    assert!(said.contains("\n3 records (about "), "{said}");
}

#[test]
fn consume_ends_with_its_reader_and_commits_nothing_unread() {
    let broker = start();
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let mut command = Command::new(ringlog_binary());
    command.args([
        "consume",
        "jobs",
        "--follow",
        "--group",
        "g",
        "-s",
        &broker.bootstrap(),
    ]);
    let mut child = command
        .stdin(Stdio::null())
        .stdout(writer)
        .spawn()
        .expect("ringlog starts");
    assert!(wait_for("its end", LIMIT, || child.try_wait().expect("our child")).success());
    assert_eq!(run(&broker, "consume jobs --group g", ""), "a\nb\nc\n0");
    // A run that reads nothing keeps its position, too.
    let new = || run(&broker, "consume jobs --group new --from latest", "");
    assert_eq!(new(), "0");
    run(&broker, "produce jobs", "d\n");
    assert_eq!(new(), "d\n0");
}

#[test]
fn log_finds_partitions_and_decodes_offsets() {
    let broker = start();
    let data = broker.data_dir().display().to_string();
    let log = |line: &str| run(&broker, &format!("log {line} --data-dir {data}"), "");
    run(&broker, "consume jobs --group shop", "");
    assert!(log("verify jobs/0").contains("00000000000000000000.log: 1 intact batches"));
    let folder = broker.data_dir().with_file_name("copy-0");
    std::fs::create_dir(&folder).expect("writable");
    for name in ["00000000000000000000.index", "00000000000000000003.log"] {
        std::fs::write(folder.join(name), "").expect("writable");
    }
    let said = log(&format!("verify {}", folder.display()));
    assert!(
        said.contains("0.log: MISSING from offset 0") && said.ends_with('1'),
        "{said}"
    );
    assert!(log(&format!("verify {data}")).ends_with('0'));
    assert!(log("verify nope").starts_with("ringlog: nope: no such file"));
    let batch = log("dump --records --json jobs/0");
    let batch: Value = serde_json::from_str(batch.lines().next().expect("a line")).expect("JSON");
    assert_eq!(batch["records"][2]["value"], "c");
    let all = log(&format!("dump --records {data}"));
    for part in [
        r#"group: "shop" topic: "jobs" partition: 0 committed: 3"#,
        r#"TopicRecord { name: "jobs""#,
    ] {
        assert!(all.contains(part), "{part} is not in\n{all}");
    }
}

#[test]
fn lists_leave_out_only_what_the_user_may_not_see() {
    let options = Options::quick_groups()
        .with_acls()
        .set("allow.everyone.if.no.acl.found", "true");
    let broker = Broker::start_kind(Kind::Ringlog, options);
    for (line, part) in [
        ("topic create jobs", ""),
        (
            "topic create dlq.jobs errors.deadletterqueue.group.enable=true",
            "",
        ),
        ("group reset secret --topic jobs --to latest --yes", ""),
        ("acl add --user ANONYMOUS --allow read --topic jobs", ""),
        ("acl add --user bob --allow read --group secret", ""),
        ("topic", "\njobs "),
        ("topic jobs", "LEADER"),
        ("group", "\nsecret "),
        ("dlq", "\ndlq.jobs "),
    ] {
        let said = run(&broker, line, "");
        assert!(
            said.ends_with("\n0") && said.contains(part),
            "{line}: {said}"
        );
    }
    check_incomplete_user_removal(&broker);
}

/// Without a SASL login, the command does not know that it deletes its own ACLs, so it may not delete the password afterwards.
fn check_incomplete_user_removal(broker: &Broker) {
    run(broker, "user add ANONYMOUS", "");
    for user in ["ANONYMOUS", "bob"] {
        let line = format!("acl add --user {user} --allow alter --cluster");
        run(broker, &line, "");
    }
    let said = run(broker, "user remove ANONYMOUS --yes", "");
    for part in ["CLUSTER_AUTHORIZATION_FAILED", "2 ACLs succeeded"] {
        assert!(said.contains(part), "{said}");
    }
}

#[test]
fn a_position_before_the_oldest_record_is_that_record() {
    let broker = start();
    let run = |line: &str| run(&broker, line, "");
    run("topic trim jobs --before 2 --yes");
    assert_eq!(run("consume jobs --from 0"), "c\n0");
    assert_eq!(run("consume jobs --from 99999d-ago"), "c\n0");
    let said = run("group reset shop --topic jobs --to 0 --json");
    assert!(said.contains(r#""new_offset":2,"#), "{said}");
}

#[test]
fn a_group_has_settings_before_it_has_members() {
    let broker = start();
    let line = "group set workers share.record.lock.duration.ms=45s --json";
    let said = run(&broker, line, "");
    assert!(said.contains(r#""after":"45000 (45 s)""#), "{said}");
}

/// Kafka answers a change before its brokers know of it.
#[test]
fn a_new_topic_is_shown_once_the_broker_knows_it() {
    const UNKNOWN_TOPIC_OR_PARTITION: u8 = 3;
    let broker = start();
    let mut denials = 0..2;
    let server = proxy(&broker, move |key, answer| {
        let name = answer.windows(6).position(|it| it == b"\x06fresh");
        if let Some(at) = name.filter(|_| key == ApiKey::Metadata as i16)
            && denials.next().is_some()
        {
            answer[at - 1] = UNKNOWN_TOPIC_OR_PARTITION;
        }
    });
    let said = run(&broker, &format!("topic create fresh -s {server}"), "");
    assert_eq!(said, run(&broker, "topic fresh", ""));
}

#[test]
fn groups_are_listed_once_their_coordinators_have_loaded() {
    const COORDINATOR_LOAD_IN_PROGRESS: u8 = 14;
    let broker = start();
    run(&broker, "group reset shop --topic jobs --to 0 --yes", "");
    let mut denials = 0..2;
    let server = proxy(&broker, move |key, answer| {
        if key == ApiKey::ListGroups as i16 && denials.next().is_some() {
            // The length, the correlation id, the header's tags, the throttle time, and the error's high byte.
            answer[4 + 4 + 1 + 4 + 1] = COORDINATOR_LOAD_IN_PROGRESS;
        }
    });
    let said = run(&broker, &format!("group -s {server}"), "");
    assert!(said.contains("\nshop "), "{said}");
}
