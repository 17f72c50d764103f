//! The audit log, in its file and in its topic.

use std::fs;

use serde_json::Value;

use crate::common::sasl::{choose, log_in, plain};
use crate::common::wire::batch;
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
