//! The registry takes over schemas that it would not accept itself, and `ringlog check` names them beforehand.

use std::process::Command;

use serde_json::{Value, json};

use super::topic::write;
use crate::common::broker::ringlog_binary;
use crate::common::{Broker, Options};

const OPTIONAL_IN_ONEOF: &str = "// protoc rejects this file.\nsyntax = \"proto3\";\npackage shop;\n\n\
    message Order {\n  oneof _note {\n    optional string note = 1;\n  }\n}\n";
const UNDEFINED_TYPE: &str = "syntax = \"proto3\"; message M { Money total = 1; }";
const EDITION: &str = "edition = \"2023\"; message M { int32 a = 1; }";

const SUBJECTS: [(&str, &str); 4] = [
    ("orders-value", OPTIONAL_IN_ONEOF),
    ("totals-value", UNDEFINED_TYPE),
    ("editions-value", EDITION),
    ("red\u{1b}[31m", "message {"),
];

fn check(broker: &Broker, flags: &[&str]) -> String {
    let output = Command::new(ringlog_binary())
        .args([
            "check",
            "--all-schemas",
            "--listen",
            "127.0.0.1:0",
            "--admin",
            "127.0.0.1:0",
            "--data-dir",
        ])
        .arg(broker.data_dir())
        .args(flags)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn schemas_report(broker: &Broker) -> Value {
    serde_json::from_str::<Value>(&check(broker, &["--json"])).unwrap()["schemas"].take()
}

#[test]
fn check_names_the_subjects_with_problems_and_their_producers_keep_working() {
    let mut broker = Broker::start(Options::default());
    assert_eq!(schemas_report(&broker), Value::Null);
    let mut connection = broker.connect();
    connection.create_topic("_schemas", 1, &[("cleanup.policy", "compact")]);
    for (id, (subject, text)) in (1..).zip(SUBJECTS) {
        let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1});
        let value = json!({"subject": subject, "version": 1, "id": id, "schemaType": "PROTOBUF", "schema": text});
        write(&mut connection, &key.to_string(), Some(value));
    }
    write(&mut connection, "no key of a registry", None);

    // The records are in the journal after a kill, and in the segment after a clean shutdown.
    broker.kill();
    let report = schemas_report(&broker);
    let problems = report["problems"].as_array().unwrap().iter();
    assert_eq!(
        Value::from_iter(problems.map(|it| json!([it["subject"], it["comparable"]]))),
        json!([
            ["orders-value", true],
            [SUBJECTS[3].0, false],
            ["totals-value", false]
        ])
    );
    broker.restart();
    broker.terminate("TERM");
    assert_eq!(schemas_report(&broker), report);
    let text = check(&broker, &[]);
    for part in [
        "subject orders-value (version 1) is not a valid schema: line 7",
        "subject totals-value (version 1) cannot be compared: name 'Money' is not defined",
        "only lacks references for its imports, add them in the next version. Otherwise",
        "ignores the record at offset 4",
        "(subjects: 4, not comparable: 2)",
    ] {
        assert!(text.contains(part), "{text}");
    }
    assert!(!text.contains('\u{1b}'), "{text}");

    broker.configure("ringlog.registry.listeners", "http://127.0.0.1:0");
    broker.restart();
    let registry = broker.registry();
    for (id, (subject, text)) in (1..).zip(&SUBJECTS[..3]) {
        let body = json!({"schemaType": "PROTOBUF", "schema": text});
        for route in [
            "",
            "/versions",
            "?normalize=true",
            "/versions?normalize=true",
        ] {
            let line = format!("POST /subjects/{subject}{route}");
            assert_eq!(registry.ok(&line, body.clone())["id"], id, "{line}");
        }
        assert_eq!(registry.get(&format!("/schemas/ids/{id}"))["schema"], *text);
        registry.get(&format!(
            "/subjects/{subject}/versions/latest?format=serialized"
        ));
    }
}
