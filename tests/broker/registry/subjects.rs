//! Which subjects and schemas validation uses, and what its errors, the proxy and the console tell about them.

use serde_json::{Value, json};

use super::protection::{protected, rule, start};
use super::topic::write;
use super::validation::{reason, validate};
use crate::common::broker::Kind;
use crate::common::http::Http;
use crate::common::sasl::log_in;
use crate::common::wire::{Connection, batch};
use crate::common::{Broker, Options};
use crate::released::ringlog;

const READ: i8 = 3;
const WRITE: i8 = 4;
const DESCRIBE: i8 = 8;

fn register(registry: &Http, subject: &str, body: Value) -> u8 {
    let answer = registry.ok(&format!("POST /subjects/{subject}/versions"), body);
    answer["id"].as_u64().unwrap() as u8
}

fn typed(kind: &str, schema: &str) -> Value {
    json!({"schemaType": kind, "schema": schema})
}

/// The reason why the topic `t` rejects a record, or nothing.
fn send(connection: &mut Connection, id: u8, payload: &[u8]) -> String {
    reason(
        connection,
        "t",
        batch(&[&[&[0, 0, 0, 0, id], payload].concat()]),
    )
}

fn with_topic() -> (Broker, Connection) {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().with_registry());
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    (broker, connection)
}

#[test]
fn an_unchecked_keyword_rejects_no_record() {
    let (broker, mut connection) = with_topic();
    let either = r#"{"type":"string","oneOf":[{"pattern":"^(?!sku/)"},{"pattern":"^sku/"}]}"#;
    let id = register(&broker.registry(), "t-value", typed("JSON", either));
    validate(&broker, "t-value", "STRICT");
    for valid in [r#""sku/1""#, r#""tea""#] {
        assert_eq!(send(&mut connection, id, valid.as_bytes()), "");
    }
    assert!(send(&mut connection, id, b"1").contains("is not of the type string"));
}

#[test]
fn a_custom_meta_schema_turns_no_keyword_off() {
    let (broker, mut connection) = with_topic();
    let custom = r#"{"$schema":"urn:custom","minimum":10}"#;
    let id = register(&broker.registry(), "t-value", typed("JSON", custom));
    validate(&broker, "t-value", "STRICT");
    assert_eq!(send(&mut connection, id, b"10"), "");
    assert!(send(&mut connection, id, b"1").contains("does not match"));
}

#[test]
fn strict_validation_rejects_the_records_of_a_schema_that_cannot_be_parsed() {
    let (broker, mut connection) = with_topic();
    validate(&broker, "t-value", "STRICT");
    let key = r#"{"keytype":"SCHEMA","subject":"t-value","version":2,"magic":1}"#;
    let stored = json!({"subject": "t-value", "version": 2, "id": 9, "schema": r#""Undefined""#, "deleted": false});
    write(&mut connection, key, Some(stored));
    assert!(send(&mut connection, 9, b"anything").contains("cannot parse schema 9"));
    validate(&broker, "t-value", "ID");
    assert_eq!(send(&mut connection, 9, b"anything"), "");
    assert!(send(&mut connection, 8, b"anything").contains("not registered"));
}

#[test]
fn record_name_strategies_derive_the_subject_from_each_record() {
    let (broker, mut connection) = with_topic();
    let registry = broker.registry();
    let avro =
        r#"{"type":"record","name":"A","namespace":"n","fields":[{"name":"a","type":"string"}]}"#;
    let protobuf = "syntax = \"proto3\"; package n; message Other {} message P { string a = 1; }";
    let formats: [(&str, &str, &str, &[u8]); 3] = [
        ("n.A", "AVRO", avro, b"\x04ok"),
        ("n.P", "PROTOBUF", protobuf, b"\x02\x02\x0a\x02ok"),
        ("J", "JSON", r#"{"title":"J","type":"object"}"#, b"{}"),
    ];
    let ids = formats.map(|(_, kind, schema, _)| {
        register(&registry, &format!("other-{kind}"), typed(kind, schema))
    });
    for (strategy, prefix) in [
        ("RecordNameStrategy", ""),
        ("TopicRecordNameStrategy", "t-"),
    ] {
        let line = format!(
            "schema --registry {} set t-value validation=strict confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.{strategy}",
            registry.url()
        );
        let said = ringlog(&broker, &line, "");
        assert!(said.contains(&format!("  {strategy}\n")), "{said}");
        for ((name, kind, schema, payload), id) in formats.into_iter().zip(ids) {
            let said = send(&mut connection, id, payload);
            let expected = format!("under the subject {prefix}{name}, as {strategy} requires");
            assert!(said.contains(&expected), "{said}");
            register(&registry, &format!("{prefix}{name}"), typed(kind, schema));
            assert_eq!(send(&mut connection, id, payload), "");
            let cut = &payload[..payload.len() - 1];
            assert!(send(&mut connection, id, cut).contains("does not match schema"));
        }
        // The same schema has another message, whose subject does not exist.
        assert!(send(&mut connection, ids[1], b"\0").contains("n.Other"));
    }
    // The strategy stays as long as the validation does.
    registry.ok("DELETE /config/t-value", Value::Null);
    assert_eq!(send(&mut connection, ids[2], b"{}"), "");
    registry.ok(
        "PUT /config/t-value",
        json!({"subject.name.strategy": null}),
    );
    assert!(send(&mut connection, ids[2], b"{}").contains("under the subject t-value"));
    for (subject, name, value) in [
        ("t-value", "subject.name.strategy", "MyStrategy"),
        ("t-value", "key.subject.name.strategy", "RecordNameStrategy"),
        ("J", "subject.name.strategy", "RecordNameStrategy"),
    ] {
        registry.refused(
            &format!("PUT /config/{subject}"),
            json!({name: value}),
            42203,
        );
    }
}

#[test]
fn errors_describe_only_the_schemas_that_the_producer_may_see() {
    let options = protected("SASL_PLAINTEXT").with_proxy();
    let (broker, admin, ann) = start(options.set("ringlog.admin.listener.name", "PLAINTEXT"));
    log_in(&broker, "admin").create_topic("t", 1, &[]);
    rule(&broker, "t", WRITE, true);
    let referring = |subject: &str| {
        let references = json!([{"name": subject, "subject": subject, "version": 1}]);
        let schema = json!({"$ref": subject}).to_string();
        json!({"schemaType": "JSON", "schema": schema, "references": references})
    };
    let secret = register(
        &admin,
        "payroll",
        typed("JSON", r#"{"required":["salary"]}"#),
    );
    register(&admin, "open", referring("payroll"));
    rule(&broker, "/subjects/open", DESCRIBE, true);
    ann.refused("POST /subjects/t-value/versions", referring("open"), 40301);

    let mut producer = log_in(&broker, "ann");
    admin.ok(
        "PUT /config/t-value",
        json!({"alias": "payroll", "validation": "STRICT"}),
    );
    let mut said = vec![
        send(&mut producer, secret, b"{}"),
        send(&mut producer, 99, b"{}"),
    ];
    assert!(send(&mut log_in(&broker, "admin"), secret, b"{}").contains("salary"));
    assert_eq!(send(&mut producer, secret, br#"{"salary":1}"#), "");

    admin.ok("PUT /config/t-value", json!({"alias": null}));
    let own = register(&admin, "t-value", referring("open"));
    let proxy = broker.proxy().logged_in("ann", "secret");
    let proxy = proxy.with("content-type", "application/vnd.kafka.jsonschema.v2+json");
    let records = json!({"value_schema_id": own, "records": [{"value": {}}]});
    said.push(send(&mut producer, own, b"{}"));
    said.push(proxy.refused("POST /topics/t", records.clone(), 40301));
    for text in said {
        let reveals = text.contains("salary") || text.contains("payroll");
        assert!(!text.is_empty() && !reveals, "{text}");
    }
    assert_eq!(send(&mut producer, own, br#"{"salary":2}"#), "");
    rule(&broker, "t", READ, true);
    let console = Http::at(broker.admin()).logged_in("ann", "secret");
    // Whoever may read the records and see their own subject sees them decoded.
    let shown = console.get("/api/records?topic=t").to_string();
    assert!(shown.contains(r#""subject":"t-value""#), "{shown}");
    let record = json!({"topic": "t", "value": "{}", "value_schema": {"subject": "t-value"}});
    let (status, answer) = console
        .with("x-ringlog-console", "1")
        .call("POST /api/produce", record);
    let text = answer.to_string();
    assert!(
        status == 400 && text.contains("permission Describe") && !text.contains("salary"),
        "{text}"
    );
    rule(&broker, "/subjects/payroll", DESCRIBE, true);
    assert!(send(&mut producer, own, b"{}").contains("salary"));
    assert!(
        proxy
            .refused("POST /topics/t", records, 42203)
            .contains("salary")
    );
}
