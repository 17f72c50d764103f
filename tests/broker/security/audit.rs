//! The audit log, in its file and in its topic.

use std::fs;
use std::path::Path;

use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::incremental_alter_configs_request::AlterableConfig;
use kafka_protocol::messages::{CreateAclsRequest, DeleteRecordsRequest, TopicName};
use serde_json::Value;

use crate::common::sasl::{choose, log_in, plain};
use crate::common::wire::{Connection, Heard, acl, batch, config_change, metadata_request, text};
use crate::common::{topics, wait_until};
use crate::security::{LIMIT, protected, start};

/// The fields that say who did what with which result.
fn summary(line: &str) -> String {
    let event: Value = serde_json::from_str(line).expect("JSON");
    assert_eq!(event["host"], "127.0.0.1", "{line}");
    let names = ["event", "principal", "request", "name", "reason", "result"];
    let fields = names.iter().filter_map(|name| event[name].as_str());
    fields.collect::<Vec<_>>().join(" ")
}

#[test]
fn file_and_topic_say_who_did_what() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let file = home.path().join("audit");
    let options = protected("SASL_PLAINTEXT")
        .set("connection.failed.authentication.delay.ms", 600_000)
        .set("ringlog.audit.file", file.display())
        .set("ringlog.audit.topic", "audit")
        .set("ringlog.audit.events", "login,denial,change,write");
    let mut broker = start(options);
    let written = || fs::read_to_string(&file).expect("the start creates it");

    // This client does not wait for the refusal.
    let mut guesser = broker.connect();
    assert_eq!(guesser.call(1, &choose("PLAIN")).error_code, 0);
    guesser.send(1, &plain("admin", "guess"));
    drop(guesser);
    wait_until(
        "the first event, and the creation of its topic",
        LIMIT,
        || written().matches('\n').count() == 2,
    );
    let mut admin = log_in(&broker, "admin");
    assert_eq!(topics::create(&mut admin, "orders", 1), 0);
    for offset in 0..3 {
        assert_eq!(admin.produce("orders", 0, batch(&[b"a"])), (0, offset));
    }
    let mut ann = log_in(&broker, "ann");
    assert_eq!(ann.produce("orders", 0, batch(&[b"a"])).0, 29);
    assert_eq!(topics::delete(&mut admin, "other"), 3);
    assert_eq!(topics::delete(&mut admin, "orders"), 0);
    drop((admin, ann));
    assert!(broker.terminate("TERM").success());

    let written = written();
    let expected = [
        "login user \"admin\": wrong password AUTHENTICATION_FAILED",
        "change CreateTopics audit OK",
        "login User:admin OK",
        "change User:admin CreateTopics orders OK",
        "write User:admin Produce orders OK",
        "login User:ann OK",
        "denial User:ann Produce orders TOPIC_AUTHORIZATION_FAILED",
        "change User:admin DeleteTopics other UNKNOWN_TOPIC_OR_PARTITION",
        "change User:admin DeleteTopics orders OK",
    ];
    assert_eq!(written.lines().map(summary).collect::<Vec<_>>(), expected);
    assert!(!written.contains("secret") && !written.contains("guess"));

    // On a slow machine, the shutdown may not have waited for the topic. Then it has said so.
    if broker
        .log()
        .contains("before the last audit events were written")
    {
        return;
    }
    broker.restart();
    let mut admin = log_in(&broker, "admin");
    let mut stored = Vec::new();
    wait_until("all events in the topic", LIMIT, || {
        let (_, records) = admin.fetch("audit", 0, stored.len() as i64);
        stored.extend(records.into_iter().filter_map(|record| record.value));
        stored.len() >= expected.len()
    });
    assert_eq!(
        stored[..expected.len()],
        written.lines().collect::<Vec<_>>()
    );
}

#[test]
fn a_full_disk_delays_no_request() {
    let options = protected("SASL_PLAINTEXT").set("ringlog.audit.file", "/dev/full");
    let broker = start(options);
    let mut admin = log_in(&broker, "admin");
    broker.await_log(&["cannot write the audit file"]);
    assert_eq!(topics::create(&mut admin, "orders", 1), 0);
}

/// Deletes nothing from `orders` so many times, and then its first record if `deletes` is true. False if the broker refuses.
fn pad(connection: &mut Connection, times: usize, deletes: bool) -> bool {
    let offsets = std::iter::repeat_n(0, times).chain(deletes.then_some(1));
    let partitions = offsets.map(|it| DeleteRecordsPartition::default().with_offset(it));
    let topic = DeleteRecordsTopic::default()
        .with_name(TopicName(text("orders")))
        .with_partitions(partitions.collect());
    let request = DeleteRecordsRequest::default().with_timeout_ms(60_000);
    connection.send(1, &request.with_topics(vec![topic]));
    !matches!(connection.hear(LIMIT), Heard::Closed)
}

#[test]
fn padding_hides_no_change() {
    const BROKER: i8 = 4;
    let home = tempfile::tempdir().expect("a temporary directory");
    let file = home.path().join("audit");
    let broker = start(protected("SASL_PLAINTEXT").set("ringlog.audit.file", file.display()));
    let mut admin = log_in(&broker, "admin");
    admin.create_topic("orders", 1, &[]);
    assert_eq!(admin.produce("orders", 0, batch(&[b"a"])), (0, 0));
    assert!(!pad(&mut log_in(&broker, "admin"), 10_000, true));
    assert_eq!(admin.list_offset("orders", 0, -2), 0);

    let mut change = config_change(BROKER, "", "log.retention.ms", Some("1234567"));
    let padding = (0..100).map(|it| {
        let setting = AlterableConfig::default().with_name(text(&format!("padding.{it}")));
        setting.with_value(Some(text("1")))
    });
    change.configs.splice(..0, padding);
    assert_eq!(admin.alter_configs(&[change]), [0]);
    wait_until("the last setting", LIMIT, || {
        fs::read_to_string(&file).is_ok_and(|it| it.contains(r#""log.retention.ms":"1234567""#))
    });
}

#[test]
fn a_principal_cannot_make_more_changes_than_the_queue_holds() {
    let options = protected("SASL_PLAINTEXT")
        .set("super.users", "User:admin;User:ann")
        .set("ringlog.audit.file", "/dev/full");
    let broker = start(options);
    let mut ann = log_in(&broker, "ann");
    log_in(&broker, "admin").create_topic("orders", 1, &[]);
    let answered = [10_000, 10_000, 10_000, 1].map(|times| pad(&mut ann, times, false));
    assert_eq!(answered, [true, true, true, false]);
    assert_eq!(topics::delete(&mut log_in(&broker, "admin"), "orders"), 0);
}

#[test]
fn failed_logins_do_not_rotate_a_change_away() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let options = protected("SASL_PLAINTEXT")
        .set("connection.failed.authentication.delay.ms", 0)
        .set("ringlog.audit.file", home.path().join("audit").display())
        .set("ringlog.audit.file.max.bytes", 2000);
    let broker = start(options);
    let has = |part: &str| is_in_a_file(home.path(), part);
    assert_eq!(
        topics::create(&mut log_in(&broker, "admin"), "orders", 1),
        0
    );
    for round in 0..4 {
        let name = format!("guesser-{round}");
        for _ in 0..10 {
            let mut guesser = broker.connect();
            assert_eq!(guesser.call(1, &choose("PLAIN")).error_code, 0);
            assert_ne!(guesser.call(1, &plain(&name, "guess")).error_code, 0);
        }
        wait_until("the failed login", LIMIT, || has(&name));
    }
    assert!(has("CreateTopics"));
}

#[test]
fn requests_without_a_response_do_not_rotate_a_change_away() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let options = protected("SASL_PLAINTEXT")
        .set("ringlog.audit.file", home.path().join("audit").display())
        .set("ringlog.audit.file.max.bytes", 2000);
    let broker = start(options);
    assert_eq!(
        topics::create(&mut log_in(&broker, "admin"), "orders", 1),
        0
    );
    for round in 0..4 {
        let name = format!("round-{round}");
        let unknown_resource = acl(0, &name, "User:ann");
        let request = CreateAclsRequest::default().with_creations(vec![unknown_resource; 10]);
        let mut ann = log_in(&broker, "ann");
        ann.send(2, &request);
        assert_eq!(ann.hear(LIMIT), Heard::Closed);
        wait_until("the event", LIMIT, || is_in_a_file(home.path(), &name));
    }
    assert!(is_in_a_file(home.path(), "CreateTopics"));
}

#[test]
fn a_change_has_its_result_although_the_client_has_left() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let file = home.path().join("audit");
    let broker = start(protected("SASL_PLAINTEXT").set("ringlog.audit.file", file.display()));
    let mut attempts = 0..;
    // The broker may not have read the request before the reset.
    wait_until("the event of an abandoned request", LIMIT, || {
        let attempt = attempts.next().expect("a number");
        let [abandoned, last] = ["orders", "last"].map(|it| format!("{it}-{attempt}"));
        let mut admin = log_in(&broker, "admin");
        // An unread response makes the close a reset.
        let unread = metadata_request("unread").with_allow_auto_topic_creation(false);
        admin.send(8, &unread);
        admin.send(7, &topics::create_request(&abandoned, 1000));
        admin.stream().peek(&mut [0]).expect("a response");
        drop(admin);
        assert_eq!(topics::create(&mut log_in(&broker, "admin"), &last, 1), 0);
        wait_until("the event", LIMIT, || is_in_a_file(home.path(), &last));
        is_in_a_file(home.path(), "orders-")
    });
    assert!(!is_in_a_file(home.path(), "UNKNOWN"));
}

fn is_in_a_file(directory: &Path, part: &str) -> bool {
    let files = fs::read_dir(directory).expect("readable").flatten();
    let mut texts = files.filter_map(|it| fs::read_to_string(it.path()).ok());
    texts.any(|it| it.contains(part))
}
