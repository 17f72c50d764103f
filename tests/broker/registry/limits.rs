//! A schema opens nothing, and one that is too large, too deep or too hard to compare gets a clear refusal.

use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;

use serde_json::{Value, json};

use crate::common::broker::Kind;
use crate::common::{Broker, Options};

const INVALID: u32 = 42201;
const TOO_LARGE: u32 = 42209;
const REGISTER: &str = "POST /subjects/a/versions";

fn start() -> Broker {
    Broker::start_kind(Kind::Ringlog, Options::default().with_registry())
}

fn body(kind: &str, schema: impl ToString) -> Value {
    json!({"schemaType": kind, "schema": schema.to_string()})
}

#[test]
fn a_schema_opens_no_file_and_no_connection() {
    let (broker, socket) = (start(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (registry, url) = (
        broker.registry(),
        format!("http://{}/a.json", socket.local_addr().unwrap()),
    );
    // The broker runs in this directory. If it read the files, the schemas would be valid.
    let home = broker.data_dir().parent().unwrap().display().to_string();
    fs::write(format!("{home}/a.json"), "{}").unwrap();
    fs::write(
        format!("{home}/a.proto"),
        "syntax = \"proto3\"; message A {}",
    )
    .unwrap();
    for schema in [
        json!({"$ref": url}),
        json!({"$dynamicRef": url}),
        json!({"$id": url, "properties": {"b": {"$ref": "b.json"}}}),
        json!({"$ref": format!("file://{home}/a.json")}),
        json!({"$ref": "a.json"}),
    ] {
        let why = registry.refused(REGISTER, body("JSON", schema), INVALID);
        assert!(why.contains("the registry does not fetch URLs"), "{why}");
    }
    for path in [
        "a.proto",
        &format!("{home}/a.proto"),
        "google/protobuf/../../a.proto",
        &url,
    ] {
        let schema = format!("syntax = \"proto3\"; import \"{path}\"; message B {{ A a = 1; }}");
        let why = registry.refused(REGISTER, body("PROTOBUF", schema), INVALID);
        assert!(why.contains("import"), "{why}");
    }
    registry.ok(REGISTER, body("JSON", json!({"$schema": url})));
    socket.set_nonblocking(true).unwrap();
    assert_eq!(socket.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn a_refusal_names_the_limit_of_size_or_depth() {
    let broker = start();
    let registry = broker.registry();
    let long = |bytes| body("JSON", json!({"title": "x".repeat(bytes)}));
    let deep =
        |kind, open: &str, core| body(kind, open.repeat(20_000) + core + &"}".repeat(20_000));
    let references = vec![json!({"name": "a", "subject": "a", "version": 1}); 1001];
    for (request, code, part) in [
        (long(5 << 20), TOO_LARGE, "more than 4194304 bytes"),
        (long(3 << 20), TOO_LARGE, "the limits are 2097152"),
        (long(3 << 19), TOO_LARGE, "max.message.bytes"),
        (
            deep("AVRO", r#"{"type":"array","items":"#, r#""int""#),
            TOO_LARGE,
            "200 levels",
        ),
        (deep("JSON", r#"{"items":"#, "{}"), TOO_LARGE, "200 levels"),
        (
            deep("PROTOBUF", "message A {", ""),
            INVALID,
            "nested messages",
        ),
        (
            json!({"schema": r#""int""#, "references": references}),
            TOO_LARGE,
            "1000 references",
        ),
    ] {
        let why = registry.refused(REGISTER, request, code);
        assert!(why.contains(part) && why.len() < 500, "{why}");
    }
    let line = format!("POST /subjects/{}/versions", "s".repeat(1025));
    assert!(
        registry
            .refused(&line, long(1), 42208)
            .contains("1024 bytes")
    );
    let (status, why) = registry
        .try_text(REGISTER, &format!("{{\"metadata\":{}", "[".repeat(20_000)))
        .unwrap();
    assert!(status == 400 && why.contains("recursion limit"), "{why}");
    // None of them has taken an id.
    assert_eq!(registry.ok(REGISTER, long(900_000))["id"], 1);
}

#[test]
fn a_comparison_ends_after_its_steps() {
    let broker = start();
    let registry = broker.registry();
    let choices = |values: &mut dyn Iterator<Item = i32>| {
        body(
            "JSON",
            json!({"anyOf": Vec::from_iter(values.map(|it| json!({"const": it})))}),
        )
    };
    registry.ok(REGISTER, choices(&mut (0..3000)));
    let why = registry.refused(REGISTER, choices(&mut (0..3000).rev()), TOO_LARGE);
    assert!(why.contains("takes more than 5000000 steps"), "{why}");
    assert_eq!(registry.get("/subjects/a/versions"), json!([1]));
}
