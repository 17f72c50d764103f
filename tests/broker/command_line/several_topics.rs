//! Commands on several topics or a pattern, headers as options, and the deletion of a group's offsets for one topic.

use serde_json::{Value, json};

use super::daily::{fails, ok, rows};
use super::run;
use crate::common::broker::Kind;
use crate::common::client::{Program, merged_output};
use crate::common::groups::{consumer_join, reset_share_group};
use crate::common::{Broker, Options, PATIENCE, wait_until};

/// Runs with Ringlog and with Apache Kafka.
pub(super) fn check(broker: &Broker) {
    creation(broker);
    reading(broker);
    headers(broker);
    offset_deletion(broker);
    deletion(broker);
}

const RESULT: [&str; 2] = ["topic", "result"];

fn exit_code(broker: &Broker, line: &str) -> Option<char> {
    run(broker, line, "").pop()
}

fn sorted_lines(text: &str) -> Vec<&str> {
    let mut lines = Vec::from_iter(text.lines());
    lines.sort_unstable();
    lines
}

fn creation(broker: &Broker) {
    assert_eq!(
        run(
            broker,
            "topic create eu-a eu-b eu-a retention=forever -p 2",
            ""
        ),
        "TOPIC  RESULT\neu-a   created\neu-b   created\n0"
    );
    assert!(ok(broker, "topic eu-b", "").starts_with("retention.ms=-1\n"));
    let line = "topic create eu-a no/name old-eu-a -p 1 retention=forever";
    let expected = json!([
        ["eu-a", "failed"],
        ["no/name", "failed"],
        ["old-eu-a", "created"]
    ]);
    assert_eq!(rows(broker, line, &RESULT), expected);
    fails(broker, line, "TOPIC_ALREADY_EXISTS");

    let line = "topic create --if-not-exists eu-a _eu-a -p 3";
    assert_eq!(
        rows(broker, line, &RESULT),
        json!([["eu-a", "exists"], ["_eu-a", "created"]])
    );
    ok(broker, line, "");
    let line = "topic create --if-not-exists eu-a -p 3";
    assert_eq!(rows(broker, line, &["partition"]), json!([[0], [1]]));
    assert!(ok(broker, line, "").contains("already exists, and was not changed"));
    fails(
        broker,
        "topic create --if-not-exists no/name",
        "INVALID_TOPIC",
    );

    fails(broker, "topic create typo 6", "--partitions");
    fails(broker, "topic create typo retention 3d", "name=value");
    fails(broker, "topic create typo retention:3d", "name=value");
    fails(broker, "topic create typo kafka1:9092", "--server");
    for words in [
        "typo retention.ms=7 days",
        "typo retention=1h 30min",
        "retention=3d typo",
    ] {
        let line = format!("topic create {words}");
        fails(broker, &line, "names before the settings");
    }
    fails(broker, "topic create typo other size=1X", "unknown unit");
    fails(broker, "topic typo", "does not exist");
}

fn reading(broker: &Broker) {
    for (second, (topic, partition)) in [
        ("eu-b", 1),
        ("eu-a", 0),
        ("old-eu-a", 0),
        ("eu-b", 0),
        ("eu-a", 1),
    ]
    .into_iter()
    .enumerate()
    {
        let record = json!({"time": format!("2026-01-01T00:00:0{second}Z"), "value": second});
        ok(
            broker,
            &format!("produce {topic} -p {partition} --json --keep time"),
            &record.to_string(),
        );
    }
    for (arguments, expected) in [
        ("eu-a eu-b eu-a", "0 1 3 4"),
        ("--regex eu-.*", "0 1 3 4"),
        ("-r eu-a .*-eu-a", "1 2 4"),
        ("-r .*eu-a -p 0", "1 2"),
        ("-r eu-.* old-.* -p 1", "0 4"),
        (
            "eu-a eu-b --from 2026-01-01T01:00:01+01:00 --until @1767225604",
            "1 3",
        ),
        ("eu-a eu-b --where value=3", "3"),
    ] {
        let printed = ok(broker, &format!("consume {arguments}"), "");
        let values = sorted_lines(&printed)
            .into_iter()
            .filter(|it| !it.starts_with("Skipped _eu-a"));
        assert_eq!(Vec::from_iter(values).join(" "), expected, "{arguments}");
    }
    let newest = ok(
        broker,
        "consume eu-a eu-b old-eu-a --last 3 --format %t/%p=%v,",
        "",
    );
    assert_eq!(newest, "old-eu-a/0=2,eu-b/0=3,eu-a/1=4,");

    let json = |topics: &str| -> Value {
        let printed = ok(broker, &format!("consume {topics} --last 1 --json"), "");
        serde_json::from_str(&printed).expect("JSON")
    };
    let mut plain = json("old-eu-a");
    assert_eq!(plain.get("topic"), None);
    plain["topic"] = "old-eu-a".into();
    assert_eq!(json("-r old-.*"), plain);
    assert_eq!(json("old-eu-a eu-b")["partitions"], 2);

    let first = ok(broker, "consume eu-a eu-b --group both -n 3", "");
    let rest = ok(broker, "consume eu-a eu-b --group both", "");
    assert_eq!(first.lines().count(), 3);
    assert_eq!(
        sorted_lines(&format!("{first}\n{rest}")),
        ["0", "1", "3", "4"]
    );

    fails(broker, "consume eu-a nope", "the topic nope does not exist");
    fails(
        broker,
        "consume eu-a old-eu-a -p 1",
        "old-eu-a: no such partition",
    );
    fails(broker, "consume -r eu", "No topic matches eu");
    fails(broker, "consume eu-.*", "add --regex");
}

fn headers(broker: &Broker) {
    let options = "-H url=http://a/?b=c --header key:AA== -H empty= -H null -H url=2";
    ok(broker, &format!("produce _eu-a -p 0 {options}"), "a\nb\n");
    ok(
        broker,
        "produce _eu-a -p 0 --json -H added=1",
        r#"{"value":"c","headers":{"own":"0"}}"#,
    );
    let printed = ok(broker, "consume _eu-a --json", "");
    let headers = |line| serde_json::from_str::<Value>(line).expect("JSON")["headers"].clone();
    let given = json!([
        ["url", "http://a/?b=c"],
        ["key", "AA=="],
        ["empty", ""],
        ["null", null],
        ["url", "2"]
    ]);
    let expected = [given.clone(), given, json!([["own", "0"], ["added", "1"]])];
    assert_eq!(Vec::from_iter(printed.lines().map(headers)), expected);
    assert!(run(broker, "produce _eu-a -H =1", "").contains("has no name"));
}

fn offset_deletion(broker: &Broker) {
    let offsets = || {
        // The other partitions of a topic have rows, too.
        let all = rows(broker, "group both", &["topic", "partition", "offset"]);
        let all = all.as_array().expect("rows").iter();
        let committed = all.filter(|it| !it[2].is_null());
        serde_json::Value::from_iter(committed.map(|it| json!([it[0], it[1]])))
    };
    let all = offsets();
    assert_eq!(
        run(broker, "group delete both --topic eu-a", ""),
        "TOPIC  PARTITION  DELETED OFFSET
eu-a           0               1
eu-a           1               1
Nothing was changed. Add --yes to do this.
2"
    );
    fails(
        broker,
        "group delete both --topic old-eu-a --yes",
        "no offset for old-eu-a",
    );
    fails(broker, "group delete both --topic= --yes", "no offset for");
    fails(
        broker,
        "group delete both -t eu-a -p 0,7 --yes",
        "no offset for eu-a-7",
    );
    fails(broker, "group delete both -t eu-a:0 -p 1 --yes", "either");
    fails(broker, "group delete both -t eu-a: --yes", "either");
    assert_eq!(exit_code(broker, "group delete both -p 0 --yes"), Some('2'));
    assert_eq!(offsets(), all);

    let mut member = broker.connect();
    wait_until("a member", PATIENCE, || {
        member
            .call(1, &consumer_join("both", "one", "eu-b"))
            .error_code
            == 0
    });
    fails(
        broker,
        "group delete both -t eu-b --yes",
        "Stop the members that subscribe to eu-b",
    );
    ok(broker, "group delete both -t eu-a:1 --yes", "");
    assert_eq!(offsets(), json!([["eu-a", 0], ["eu-b", 0], ["eu-b", 1]]));
    ok(broker, "group delete both -t eu-a --yes", "");
    assert_eq!(offsets(), json!([["eu-b", 0], ["eu-b", 1]]));
}

fn deletion(broker: &Broker) {
    assert_eq!(
        run(broker, "topic delete --regex eu-.* _eu-.", ""),
        "TOPIC  PARTITIONS  DELETED RECORDS  READ BY GROUPS
eu-a            2                2
eu-b            2                2  both
Skipped _eu-a: a pattern never selects an internal topic. To select one, give its name without --regex.
Nothing was changed. Add --yes to do this.
2"
    );
    fails(
        broker,
        "topic delete -r _.* --yes",
        "Skipped __consumer_offsets",
    );
    fails(
        broker,
        "topic delete -r eu-* --yes",
        "No topic matches eu-*",
    );
    fails(
        broker,
        "topic delete -r eu-a * --yes",
        "not a valid regular expression",
    );
    fails(broker, "topic delete eu-a eu-* --yes", "add --regex");
    fails(
        broker,
        "topic delete --if-exists eu-a,eu-b --yes",
        "its own argument",
    );
    fails(broker, "topic delete eu-a nope", "Nothing was changed");

    let fields = ["topic", "deleted_records", "result"];
    let expected = json!([["eu-a", 2, "deleted"], ["eu-b", 2, "deleted"]]);
    assert_eq!(
        rows(broker, "topic delete -r eu-a eu-. --yes", &fields),
        expected
    );
    let told = run(broker, "topic delete nope old-eu-a --yes", "");
    let results = "nope      failed   the topic nope does not exist";
    assert!(
        told.contains(results) && told.ends_with("old-eu-a  deleted  -\n1"),
        "{told}"
    );
    let told = ok(broker, "topic delete --if-exists nope _eu-a --yes", "");
    assert!(
        told.ends_with("\n\nTOPIC  RESULT\n_eu-a  deleted\nnope   absent"),
        "{told}"
    );
    for line in [
        "topic delete --if-exists nope",
        "topic delete --if-exists -r .*eu-.",
    ] {
        // Kafka's brokers learn of a deletion after its response.
        wait_until(line, PATIENCE, || rows(broker, line, &RESULT) == json!([]));
        ok(broker, line, "");
    }
}

#[test]
fn a_followed_pattern_gains_and_loses_topics() {
    let broker = &Broker::start_kind(Kind::Ringlog, Options::quick_groups());
    ok(broker, "topic create log-a log-b", "");
    ok(broker, "produce log-a", "old\n");
    let line = r"consume --regex log-.* --follow --group tail --format %t=%v\n";
    let mut reader = Program::start(&mut broker.command(line.split(' ')), "");
    let lines = merged_output(&mut reader.0);
    let expect = |expected: &str| {
        let mut lines = std::iter::repeat_with(|| lines.recv_timeout(PATIENCE).expect(expected));
        assert_eq!(
            lines.find(|it| !it.starts_with("Waiting")).as_deref(),
            Some(expected)
        );
    };
    expect("log-a=old");
    ok(broker, "topic delete log-a --yes", "");
    expect("The topic log-a was deleted.");
    ok(broker, "produce log-b", "still\n");
    expect("log-b=still");
    ok(broker, "topic create log-a other", "");
    ok(broker, "produce other", "unrelated\n");
    ok(broker, "produce log-a", "new\n");
    expect("log-a=new");
}

#[test]
fn a_share_group_loses_one_topic_and_no_pattern_selects_the_registry() {
    let options = Options::quick_groups().set("ringlog.registry.topic", "schemas");
    let broker = &Broker::start_kind(Kind::Ringlog, options);
    ok(broker, "topic create jobs mails schemas -p 1", "");
    // The search for a coordinator creates the offsets topic, which the resets need.
    ok(broker, "consume jobs --group reader", "");
    for topic in ["jobs", "mails"] {
        reset_share_group(&mut broker.connect(), "workers", topic, 0);
    }
    fails(
        broker,
        "group delete workers -t jobs:0 --yes",
        "only for a whole topic",
    );
    ok(broker, "group delete workers -t jobs --yes", "");
    assert_eq!(
        rows(broker, "group workers", &["topic"]),
        json!([["mails"]])
    );
    let expected = json!([["jobs", "deleted"], ["mails", "deleted"]]);
    assert_eq!(rows(broker, "topic delete -r .* --yes", &RESULT), expected);
    ok(broker, "topic schemas", "");
}

#[test]
fn a_rejected_deletion_is_reported_for_each_topic() {
    let audit = tempfile::NamedTempFile::new().expect("a temporary file");
    let options = Options::default()
        .set("delete.topic.enable", false)
        .set("ringlog.audit.file", audit.path().display());
    let broker = &Broker::start_kind(Kind::Ringlog, options);
    ok(broker, "topic create a b", "");
    let line = "topic delete -r . --if-exists --yes";
    assert_eq!(
        rows(broker, line, &RESULT),
        json!([["a", "failed"], ["b", "failed"]])
    );
    fails(broker, line, "TOPIC_DELETION_DISABLED");
    // The request and the response have only the topic's id.
    fails(
        broker,
        "topic delete a --yes",
        "deleting the topic a failed",
    );
    wait_until("the topic's name in the audit log", PATIENCE, || {
        let events = std::fs::read_to_string(audit.path()).expect("readable");
        events.contains(r#""request":"DeleteTopics","resource":"Topic","name":"a""#)
    });
}

#[test]
fn no_pattern_selects_the_audit_log() {
    let options = Options::default().set("ringlog.audit.topic", "audit");
    let broker = &Broker::start_kind(Kind::Ringlog, options);
    ok(broker, "topic create --if-not-exists audit authors", "");
    assert_eq!(
        rows(broker, "topic delete -r au.* --yes", &RESULT),
        json!([["authors", "deleted"]])
    );
    fails(broker, "topic delete -r au.* --yes", "Skipped audit:");
}
