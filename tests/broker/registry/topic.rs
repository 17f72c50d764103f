//! The registry shares its topic with those that came before it, and with those that still run.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::thread;
use std::time::Duration;

use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{GroupId, LeaveGroupRequest, SyncGroupRequest};
use ringlog::base::TimestampMs;
use ringlog::protocol::records::BatchBuilder;
use serde_json::{Value, json};

use crate::common::codes::TOPIC_RESOURCE;
use crate::common::groups::{await_coordinator, classic_join};
use crate::common::history::now_ms;
use crate::common::http::Http;
use crate::common::wire::{Connection, LATEST, text};
use crate::common::{Broker, Options, quotas, topics, wait_until};

const TOPIC: &str = "_schemas";
const NOOP: &str = r#"{"keytype":"NOOP","subject":null,"magic":0}"#;

pub(super) fn write(connection: &mut Connection, key: &str, value: Option<Value>) {
    let (mut batch, value) = (BatchBuilder::new(), value.map(|it| it.to_string()));
    batch.push(
        TimestampMs(now_ms()),
        Some(key.as_bytes()),
        value.as_deref().map(str::as_bytes),
        &[],
    );
    assert_eq!(
        connection
            .produce(TOPIC, 0, batch.build().unwrap().into())
            .0,
        0
    );
}

fn keys(connection: &mut Connection) -> Vec<String> {
    let (end, mut next, mut keys) = (connection.list_offset(TOPIC, 0, LATEST), 0, Vec::new());
    while next < end {
        let records = connection.fetch(TOPIC, 0, next).1;
        next = records.last().map_or(next + 1, |it| it.offset + 1);
        keys.extend(
            records
                .iter()
                .map(|it| String::from_utf8_lossy(it.key.as_ref().unwrap()).into_owned()),
        );
    }
    keys
}

fn schema(subject: &str, id: i32) -> Option<Value> {
    let text = json!({"type": "fixed", "name": "F", "size": id}).to_string();
    Some(json!({"subject": subject, "version": 1, "id": id, "schema": text, "deleted": false}))
}

#[test]
fn the_topic_is_made_by_the_first_change() {
    let broker = Broker::start(Options::default().with_registry());
    assert_eq!(broker.registry().get("/subjects"), json!([]));
    assert!(!broker.data_dir().join("_schemas-0").exists());
    assert_eq!(broker.registry().register("a", r#""int""#), 1);
    assert_eq!(
        keys(&mut broker.connect()),
        [r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}"#]
    );
}

#[test]
fn compaction_and_a_restart_bring_nothing_back_in_any_spelling() {
    let options = Options::default()
        .set("log.cleaner.backoff.ms", 50)
        .set("log.initial.task.delay.ms", 50);
    let mut broker = Broker::start(options.with_registry());
    let mut connection = broker.connect();
    let eager = [
        ("cleanup.policy", "compact"),
        ("segment.ms", "1"),
        ("delete.retention.ms", "1"),
        ("min.cleanable.dirty.ratio", "0"),
    ];
    connection.create_topic(TOPIC, 1, &eager);
    write(
        &mut connection,
        r#"{"subject":"kept","version":1,"magic":0,"keytype":"SCHEMA"}"#,
        schema("kept", 1),
    );
    for key in [
        r#"{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1}"#,
        r#"{"subject":"gone","version":1,"magic":0,"keytype":"SCHEMA"}"#,
        r#"{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1,"seq":3,"node":0}"#,
    ] {
        write(&mut connection, key, schema("gone", 7));
    }
    write(
        &mut connection,
        r#"{"subject":"gone","magic":0,"keytype":"CONFIG"}"#,
        Some(json!({"compatibilityLevel": "FULL"})),
    );
    let registry = broker.registry();
    assert_eq!(registry.get("/subjects"), json!(["gone", "kept"]));
    registry.ok("DELETE /subjects/gone", Value::Null);
    registry.ok("DELETE /subjects/gone?permanent=true", Value::Null);
    wait_until(
        "the cleaner to remove the tombstones",
        Duration::from_secs(60),
        || {
            write(&mut connection, NOOP, None);
            !keys(&mut connection).iter().any(|it| it.contains("gone"))
        },
    );

    broker.kill_and_restart();
    let registry = broker.registry();
    assert_eq!(registry.get("/subjects?deleted=true"), json!(["kept"]));
    registry.refused("GET /schemas/ids/7", Value::Null, 40403);
    registry.refused("GET /config/gone", Value::Null, 40408);
    assert_eq!(registry.register("new", r#""int""#), 8);
}

#[test]
fn a_topic_that_would_lose_schemas_takes_none_until_it_is_compacted() {
    let broker = Broker::start(Options::default().with_registry());
    broker.connect().create_topic(TOPIC, 1, &[]);
    let message = broker.registry().refused(
        "POST /subjects/a/versions",
        json!({"schema": r#""int""#}),
        50001,
    );
    assert!(message.contains("cleanup.policy=compact"), "{message}");
    broker.await_log(&["deletes old records"]);
    broker
        .connect()
        .configure(TOPIC_RESOURCE, TOPIC, "cleanup.policy", Some("compact"));
    assert_eq!(broker.registry().register("a", r#""int""#), 1);
}

#[test]
fn a_change_fails_with_the_cause_if_cordons_prevent_the_topic() {
    let broker = Broker::start(
        Options::default()
            .with_registry()
            .set("cordoned.log.dirs", "*"),
    );
    let message = broker.registry().refused(
        "POST /subjects/a/versions",
        json!({"schema": r#""int""#}),
        50001,
    );
    assert!(message.contains("cordoned.log.dirs"), "{message}");
}

#[test]
fn a_record_that_cannot_be_read_is_logged_and_passed_over() {
    let broker = Broker::start(Options::default().with_registry());
    assert_eq!(broker.registry().register("a", r#""int""#), 1);
    write(&mut broker.connect(), "hello", Some(json!("world")));
    assert_eq!(broker.registry().register("b", r#""long""#), 2);
    broker.await_log(&["cannot be read"]);
}

/// Answers one request after `work`, and returns its first line and its body.
fn answer_once(listener: &TcpListener, answer: &str, work: impl FnOnce()) -> (String, String) {
    let mut stream = BufReader::new(listener.accept().unwrap().0);
    let head = Vec::from_iter(
        stream
            .by_ref()
            .lines()
            .map(Result::unwrap)
            .take_while(|it| !it.is_empty()),
    );
    let length = head
        .iter()
        .find_map(|it| it.strip_prefix("content-length: "))
        .unwrap_or("0");
    let mut body = vec![0; length.parse().unwrap()];
    stream.read_exact(&mut body).unwrap();
    work();
    write!(
        stream.get_mut(),
        "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{answer}",
        answer.len()
    )
    .unwrap();
    (head[0].clone(), String::from_utf8(body).unwrap())
}

/// Joins the group of the registries as their writer. Returns the connection, the writer's port, and the request to leave.
fn elect_writer(broker: &Broker) -> (Connection, TcpListener, LeaveGroupRequest) {
    let group = "schema-registry";
    let (mut connection, writer) = (broker.connect(), TcpListener::bind("127.0.0.1:0").unwrap());
    connection.create_topic(TOPIC, 1, &[("cleanup.policy", "compact")]);
    await_coordinator(&mut connection, group, 0);
    let joined = connection.call(
        3,
        &classic_join(group, 120_000).with_protocol_type(text("sr")),
    );
    let identity =
        json!({"host": "127.0.0.1", "port": writer.local_addr().unwrap().port(), "scheme": "http"});
    let assignment = SyncGroupRequestAssignment::default()
        .with_member_id(joined.member_id.clone())
        .with_assignment(
            json!({"error": 0, "master_identity": identity})
                .to_string()
                .into(),
        );
    let sync = SyncGroupRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_generation_id(joined.generation_id)
        .with_member_id(joined.member_id.clone());
    assert_eq!(
        connection
            .call(1, &sync.with_assignments(vec![assignment]))
            .error_code,
        0
    );
    let leave = LeaveGroupRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_member_id(joined.member_id);
    (connection, writer, leave)
}

fn forwarding() -> Broker {
    let options = Options::quick_groups().with_registry();
    Broker::start(options.set("ringlog.registry.group.id", "schema-registry"))
}

#[test]
fn a_member_of_a_group_that_no_setting_names_gets_no_change() {
    let broker = Broker::start(Options::quick_groups().with_registry());
    let (mut connection, writer, leave) = elect_writer(&broker);
    let asked = thread::spawn(move || answer_once(&writer, r#"{"id":41}"#, || {}));
    let body = json!({"schema": r#""int""#});
    let why = broker
        .registry()
        .refused("POST /subjects/a/versions", body, 42205);
    assert!(why.contains("ringlog.registry.group.id"), "{why}");
    assert!(!asked.is_finished());
    assert_eq!(connection.call(1, &leave).error_code, 0);
    assert_eq!(broker.registry().register("a", r#""int""#), 1);
}

#[test]
fn a_forwarded_change_succeeds_only_if_the_topic_has_it() {
    const KEY: &str = r#"{"keytype":"CONFIG","subject":"a","magic":0}"#;
    let broker = forwarding();
    let (mut connection, writer, _) = elect_writer(&broker);
    let level = json!({"compatibility": "FULL"});
    let mut status = |line: &str, body: &Value, record: Option<Option<Value>>| {
        let work = || {
            record
                .into_iter()
                .for_each(|it| write(&mut connection, KEY, it))
        };
        thread::scope(|scope| {
            scope.spawn(|| answer_once(&writer, r#"{"id":1}"#, work));
            broker.registry().call(line, body.clone()).0
        })
    };
    assert_eq!(
        status(
            "POST /subjects/a/versions",
            &json!({"schema": r#""int""#}),
            None
        ),
        500
    );
    for (line, body, record) in [
        (
            "PUT /config/a",
            level,
            Some(json!({"compatibilityLevel": "FULL"})),
        ),
        ("DELETE /config/a", Value::Null, None),
    ] {
        assert_eq!(status(line, &body, None), 500, "{line}");
        assert_eq!(status(line, &body, Some(record)), 200, "{line}");
    }
}

#[test]
fn a_forwarded_config_of_a_validated_subject_succeeds() {
    const KEY: &str = r#"{"keytype":"CONFIG","subject":"t-value","magic":0}"#;
    let broker = forwarding();
    let registry = broker.registry();
    let (mut connection, writer, _) = elect_writer(&broker);
    let keeper = r#"{"keytype":"CONFIG","subject":"__ringlog_validation:t-value","magic":0}"#;
    let rule = json!({"compatibilityLevel": "NONE", "validation": "ID"});
    write(&mut connection, keeper, Some(rule));
    let work = || {
        write(
            &mut connection,
            KEY,
            Some(json!({"compatibilityLevel": "FULL"})),
        )
    };
    thread::scope(|scope| {
        scope.spawn(|| answer_once(&writer, "{}", work));
        registry.ok("PUT /config/t-value", json!({"compatibility": "FULL"}));
    });
    assert_eq!(registry.get("/config/t-value")["validation"], "ID");
}

#[test]
fn changes_go_to_the_writer_of_other_registries_until_the_last_has_left() {
    let broker = forwarding();
    let (mut connection, writer, leave) = elect_writer(&broker);
    let mut own = broker.connect();
    let forwarded = thread::spawn(move || {
        let key = r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}"#;
        let value = json!({"subject": "a", "version": 1, "id": 41, "schema": r#""long""#});
        answer_once(&writer, r#"{"id":41}"#, || {
            write(&mut own, key, Some(value))
        })
    });
    assert_eq!(broker.registry().register("a", r#""long""#), 41);
    let (line, body) = forwarded.join().unwrap();
    assert_eq!(
        (&*line, &*body),
        (
            "POST /subjects/a/versions HTTP/1.1",
            r#"{"schema":"\"long\""}"#
        )
    );
    assert_eq!(connection.list_offset(TOPIC, 0, LATEST), 1);

    broker
        .registry()
        .refused("PUT /config/a-value", json!({"validation": "ID"}), 42205);
    let (passed_on, body) = (
        broker.registry().with("x-forward", "true"),
        json!({"schema": r#""int""#}),
    );
    passed_on.refused("POST /subjects/b/versions", body, 50004);
    // The writer's port is closed now, so the change waits until the group is empty.
    let registry = broker.registry();
    let waiting = thread::spawn(move || registry.register("b", r#""int""#));
    assert_eq!(connection.call(1, &leave).error_code, 0);
    assert_eq!(waiting.join().unwrap(), 42);
}

#[test]
fn a_deleted_topic_is_not_made_again_by_a_change() {
    let mut broker = Broker::start(Options::default().with_registry());
    assert_eq!(broker.registry().register("a", r#""int""#), 1);
    assert_eq!(topics::delete(&mut broker.connect(), TOPIC), 0);
    broker.await_log(&["the registry's topic was deleted"]);
    for _ in 0..2 {
        let message = broker.registry().refused(
            "POST /subjects/b/versions",
            json!({"schema": r#""long""#}),
            50001,
        );
        assert!(message.contains("restore it"), "{message}");
        broker.kill_and_restart();
    }
    broker
        .connect()
        .create_topic(TOPIC, 1, &[("cleanup.policy", "compact")]);
    assert_eq!(broker.registry().register("b", r#""long""#), 2);
}

#[test]
fn the_console_does_not_delete_the_topic() {
    let broker = Broker::start(Options::default().with_registry());
    assert_eq!(broker.registry().register("a", r#""int""#), 1);
    let console = Http::console(broker.admin());
    let (status, _) = console.call("POST /api/topic/delete", json!({"name": TOPIC}));
    assert_eq!(status, 400);
    assert_eq!(broker.registry().get("/subjects"), json!(["a"]));
}

#[test]
fn further_partitions_do_no_harm_while_they_are_empty() {
    let mut broker = Broker::start(Options::default().with_registry());
    broker
        .connect()
        .create_topic(TOPIC, 2, &[("cleanup.policy", "compact")]);
    assert_eq!(broker.registry().register("a", r#""int""#), 1);
    let mut batch = BatchBuilder::new();
    batch.push(TimestampMs(now_ms()), Some(NOOP.as_bytes()), None, &[]);
    assert_eq!(
        broker
            .connect()
            .produce(TOPIC, 1, batch.build().unwrap().into())
            .0,
        0
    );
    broker.kill_and_restart();
    broker.await_log(&["its partition 1 has records"]);
}

#[test]
fn no_quota_keeps_the_registry_from_its_topic() {
    let mut broker = Broker::start(Options::default().with_registry());
    for quota in ["producer_byte_rate", "consumer_byte_rate"] {
        quotas::set(
            &mut broker.connect(),
            &[("client-id", None)],
            quota,
            Some(1.0),
        );
    }
    let schema =
        json!({"type": "fixed", "name": "F", "size": 1, "doc": "x".repeat(100_000)}).to_string();
    for subject in ["a", "b"] {
        assert_eq!(broker.registry().register(subject, &schema), 1);
    }
    broker.kill_and_restart();
    assert_eq!(broker.registry().get("/subjects"), json!(["a", "b"]));
}

#[test]
fn a_topic_that_keeps_no_tombstones_is_read_all_the_same() {
    let mut broker = Broker::start(Options::default().with_registry());
    let settings = [("cleanup.policy", "compact"), ("delete.retention.ms", "0")];
    broker.connect().create_topic(TOPIC, 1, &settings);
    assert_eq!(broker.registry().register("a", r#""int""#), 1);
    broker.kill_and_restart();
    assert_eq!(broker.registry().get("/subjects"), json!(["a"]));
}
