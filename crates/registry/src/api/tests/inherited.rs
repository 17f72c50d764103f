//! Schemas that another registry has stored.

use std::time::Duration;

use serde_json::{Value, json};

use crate::fuzz::Model;
use crate::inspection::{ProblemKind, inspect};
use crate::record::{Entry, Key, Kind};

const OPTIONAL_IN_ONEOF: &str = "// Printed from a descriptor.\nsyntax = \"proto3\";\npackage shop;\n\n\
    message Order {\n  oneof _note {\n    optional string note = 1;\n  }\n}\n";
const WITHOUT_IMPORT: &str = "syntax = \"proto3\"; message M { google.protobuf.Timestamp at = 1; }";
const UNDEFINED_TYPE: &str = "syntax = \"proto3\"; message M { Undefined u = 1; }";

fn body(kind: &str, text: &str) -> Value {
    json!({"schemaType": kind, "schema": text})
}

impl Model {
    /// Appends a version as Confluent's registry writes it, with the type before the text.
    fn inherit(&mut self, subject: &str, number: i32, id: i32, body: &Value) {
        let (kind, references, text) = (&body["schemaType"], &body["references"], &body["schema"]);
        let value = format!(
            r#"{{"id":{id},"schemaType":{kind},"references":{references},"schema":{text}}}"#
        );
        self.inherit_value(subject, number, value);
    }

    fn inherit_value(&mut self, subject: &str, number: i32, value: String) {
        let key = Key::new(subject, Kind::Schema(number)).spelling();
        let entry = Entry {
            value: Some(value),
            ..Entry::tombstone(key)
        };
        self.append(entry).unwrap();
    }

    /// Every way in which a producer asks for the ID of its schema finds this one, and writes nothing.
    #[track_caller]
    fn assert_found(&self, subject: &str, body: &Value, id: i32) {
        for route in [
            "",
            "/versions",
            "?normalize=true",
            "/versions?normalize=true",
        ] {
            let line = format!("POST /subjects/{subject}{route} {body}");
            let (answer, records) = self
                .decide(&line)
                .unwrap_or_else(|why| panic!("{line}: {why:?}"));
            let answer: Value = serde_json::from_str(&answer).unwrap();
            assert_eq!((&answer["id"], records), (&json!(id), Vec::new()), "{line}");
        }
    }
}

#[test]
fn stored_text_is_found_whatever_the_parsers_think_of_it() {
    let with_reference = |version: i32| {
        let references = json!([{"name": "R", "subject": "r", "version": version}]);
        json!({"schemaType": "AVRO", "schema": r#"["R"]"#, "references": references})
    };
    let too_deep = format!("{}{}", "[".repeat(300), "]".repeat(300));
    for schema in [
        body("PROTOBUF", OPTIONAL_IN_ONEOF),
        body("PROTOBUF", WITHOUT_IMPORT),
        body("PROTOBUF", UNDEFINED_TYPE),
        body("PROTOBUF", "edition = \"2023\"; message M { int32 a = 1; }"),
        body("PROTOBUF", "edition = \"2099\"; message M { int32 a = 1; }"),
        body(
            "PROTOBUF",
            &format!("message M {{}} // {}", "x".repeat(2 << 20)),
        ),
        body("AVRO", r#"{"type":{"type":"string"}}"#),
        body("JSON", "{not JSON"),
        body("JSON", &too_deep),
        body("XML", "<schema/>"),
        with_reference(7),
        with_reference(-1),
    ] {
        let mut model = Model::default();
        model.inherit(
            "r",
            1,
            1,
            &body("AVRO", r#"{"type":"fixed","name":"R","size":1}"#),
        );
        model.inherit("s", 1, 5, &schema);
        model.assert_found("s", &schema, 5);
        assert_eq!(model.json("GET /schemas/ids/5")["schema"], schema["schema"]);
        assert_eq!(model.json("GET /subjects/s/versions/latest")["id"], 5);

        model.inherit("s", 2, 6, &body("AVRO", r#""int""#));
        model.json(r#"PUT /mode {"mode":"READONLY"}"#);
        model.assert_found("s", &schema, 5);
    }
}

#[test]
fn an_empty_text_is_found_only_if_it_is_stored() {
    for kind in ["AVRO", "JSON", "PROTOBUF"] {
        let (mut model, empty) = (Model::default(), body(kind, ""));
        model.inherit("s", 1, 5, &body("AVRO", r#""int""#));
        assert_eq!(model.code(&format!("POST /subjects/s {empty}")), 40403);
        model.inherit("s", 2, 6, &empty);
        model.assert_found("s", &empty, 6);
    }
}

#[test]
fn a_version_with_invalid_metadata_and_rules_is_found() {
    for (field, value, code) in [
        ("metadata", json!({"properties": {"major": 1}}), 42201),
        (
            "ruleSet",
            json!({"domainRules": [{"name": "r", "kind": "NEW"}]}),
            42210,
        ),
    ] {
        let (mut model, schema) = (
            Model::default(),
            json!({"schema": r#""int""#, field: value}),
        );
        let mut stored = schema.clone();
        stored["id"] = 5.into();
        model.inherit_value("s", 1, stored.to_string());
        model.assert_found("s", &schema, 5);
        assert_eq!(model.register("new", &schema), Err(code));
    }
}

#[test]
fn an_invalid_schema_is_found_in_another_layout() {
    let mut model = Model::default();
    let avro = r#"{"type":{"type":"string"},"doc":"a b"}"#;
    model.inherit("p", 1, 1, &body("PROTOBUF", UNDEFINED_TYPE));
    model.inherit("a", 1, 2, &body("AVRO", avro));
    let commented = UNDEFINED_TYPE.replace("; ", "; // why\n\t");
    model.assert_found("p", &body("PROTOBUF", &commented), 1);
    model.assert_found(
        "a",
        &body("AVRO", r#"{ "doc": "a b", "type": {"type": "string"} }"#),
        2,
    );
    assert_eq!(
        model.register("a", &body("AVRO", &avro.replace("a b", "ab"))),
        Err(42201)
    );
    assert_eq!(model.register("new", &body("AVRO", avro)), Err(42201));
}

#[test]
fn a_version_with_a_missing_reference_is_found_in_another_layout() {
    let with_reference = |text: &str| {
        let references = json!([{"name": "R", "subject": "r", "version": 1}]);
        json!({"schemaType": "AVRO", "schema": text, "references": references})
    };
    let (mut model, spaced) = (Model::default(), with_reference(r#"[ "null", "R" ]"#));
    model.inherit("s", 1, 5, &with_reference(r#"["null", "R"]"#));
    model.assert_found("s", &spaced, 5);
    assert_eq!(model.register("s", &with_reference(r#"["R"]"#)), Err(42201));

    let target = body("AVRO", r#"{"type":"fixed","name":"R","size":1}"#);
    model.inherit("r", 1, 6, &target);
    model.assert_found("s", &spaced, 5);
}

#[test]
fn clients_with_descriptors_get_and_find_inherited_schemas() {
    let mut model = Model::default();
    for (id, text) in (1..).zip([OPTIONAL_IN_ONEOF, WITHOUT_IMPORT]) {
        model.inherit("s", id, id, &body("PROTOBUF", text));
        let answer = model.json(&format!("GET /schemas/ids/{id}?format=serialized"));
        assert_ne!(answer["schema"], text);
        model.assert_found("s", &answer, id);
    }
    let mut dangling = body("PROTOBUF", "import \"gone\"; message M {}");
    dangling["references"] = json!([{"name": "gone", "subject": "gone", "version": 1}]);
    model.inherit("s", 3, 3, &body("PROTOBUF", UNDEFINED_TYPE));
    model.inherit("s", 4, 4, &dangling);
    let unlinked = model.json("GET /schemas/ids/3?format=serialized");
    model.assert_found("s", &unlinked, 3);
    let all = model.json("GET /schemas?format=serialized");
    let is_base64 = |it: &Value| !it["schema"].as_str().unwrap().contains(' ');
    assert_eq!(
        all.as_array()
            .unwrap()
            .iter()
            .filter(|it| is_base64(it))
            .count(),
        4
    );
}

#[test]
fn an_inherited_subject_gets_new_versions() {
    let mut model = Model::default();
    model.inherit("s", 1, 1, &body("PROTOBUF", OPTIONAL_IN_ONEOF));
    let order = |fields| {
        body(
            "PROTOBUF",
            &format!("syntax = \"proto3\"; package shop; message Order {{ {fields} }}"),
        )
    };
    assert_eq!(model.register("s", &order("bool note = 1;")), Err(409));
    assert_eq!(
        model.register("s", &order("oneof _a { optional bool a = 2; }")),
        Err(42201)
    );
    assert_eq!(
        model.register("s", &order("optional string note = 1; bool a = 2;")),
        Ok(2)
    );

    let (undefined, next) = (
        body("PROTOBUF", UNDEFINED_TYPE),
        body("PROTOBUF", "message M {}"),
    );
    model.inherit("u", 1, 3, &undefined);
    let unchanged = model.json(&format!(
        "POST /compatibility/subjects/u/versions/latest {undefined}"
    ));
    assert_eq!(unchanged["is_compatible"], true);
    let why = model
        .ask(&format!("POST /subjects/u/versions {next}"))
        .unwrap_err()
        .message;
    for part in [
        "version 1 cannot be compared",
        "Undefined",
        "compatibility to NONE",
    ] {
        assert!(why.contains(part), "{why}");
    }
    model.json(r#"PUT /config/u {"compatibility":"NONE"}"#);
    assert_eq!(model.register("u", &next), Ok(4));
}

#[test]
fn a_version_without_references_is_compared_with_the_imports_of_the_next() {
    let order = |fields: &str| {
        let text = format!("syntax = 'proto3'; import 'money.proto'; message Order {{ {fields} }}");
        body("PROTOBUF", &text)
    };
    let with_reference = |fields: &str| {
        let mut schema = order(fields);
        schema["references"] = json!([{"name": "money.proto", "subject": "money", "version": 1}]);
        schema
    };
    let mut model = Model::default();
    let money = body("PROTOBUF", "syntax = 'proto3'; message Money {}");
    model.inherit("money", 1, 1, &money);
    model.inherit("s", 1, 2, &order("Money total = 1;"));
    model.inherit("u", 1, 3, &order("Undefined total = 1;"));
    let same = with_reference("Money total = 1;");
    assert_eq!(model.register("u", &same), Err(42201));
    // Another file says nothing about the type `Money` in money.proto.
    let text = "syntax = 'proto3'; import 'money_v2.proto'; message Order { Money total = 1; }";
    let mut other_file = body("PROTOBUF", text);
    other_file["references"] =
        json!([{"name": "money_v2.proto", "subject": "money", "version": 1}]);
    assert_eq!(model.register("s", &other_file), Err(42201));
    assert_eq!(
        model.register("s", &with_reference("int32 total = 1;")),
        Err(409)
    );
    assert_eq!(model.register("s", &same), Ok(4));
}

#[test]
fn an_invalid_version_is_compatible_with_itself_in_another_layout() {
    let mut model = Model::default();
    model.inherit("s", 1, 1, &body("PROTOBUF", OPTIONAL_IN_ONEOF));
    let check = |from: &str, to: &str| {
        let schema = body("PROTOBUF", &OPTIONAL_IN_ONEOF.replace(from, to));
        format!("POST /compatibility/subjects/s/versions/latest {schema}")
    };
    assert_eq!(model.json(&check("  ", "\t"))["is_compatible"], true);
    assert_eq!(model.code(&check("string", "bytes")), 42201);
}

#[test]
fn the_sorted_keys_of_karapace_match_any_order() {
    let mut model = Model::default();
    let avro = r#"{"connect.name":"D","logicalType":"date","type":"int"}"#;
    let sorted = r#"{"title":"t","type":"string"}"#;
    model.inherit_value("a", 1, format!(r#"{{"id":1,"schema":{}}}"#, json!(avro)));
    model.inherit_value(
        "j",
        1,
        format!(
            r#"{{"id":2,"schema":{},"schemaType":"JSON"}}"#,
            json!(sorted)
        ),
    );
    model.assert_found(
        "a",
        &body(
            "AVRO",
            r#"{"type":"int","logicalType":"date","connect.name":"D"}"#,
        ),
        1,
    );
    let unsorted = body("JSON", r#"{"type":"string","title":"t"}"#);
    model.assert_found("j", &unsorted, 2);
    // In other registries, the order is part of the schema.
    model.inherit("c", 1, 3, &body("JSON", sorted));
    assert_eq!(model.register("c", &unsorted), Ok(4));
}

#[test]
fn an_inspection_names_the_versions_with_problems() {
    let mut model = Model::default();
    let texts = [
        UNDEFINED_TYPE,
        OPTIONAL_IN_ONEOF,
        "message M {}",
        "message {",
        "enum {",
    ];
    for (number, text) in (1..).zip(texts) {
        model.inherit("s", number, number, &body("PROTOBUF", text));
    }
    model.json("DELETE /subjects/s/versions/5");
    model.inherit("fine", 1, 3, &body("PROTOBUF", texts[2]));
    model.inherit("plugin", 1, 6, &body("XML", "<schema/>"));
    let cut_short = inspect(&model.state, Duration::ZERO).unwrap();
    assert_eq!((cut_short.subjects, cut_short.unchecked_subjects), (3, 3));
    let found = inspect(&model.state, Duration::MAX).unwrap();
    assert_eq!((found.subjects, found.unchecked_subjects), (3, 0));
    let problems = found.problems;
    assert_eq!(
        Vec::from_iter(
            problems
                .iter()
                .map(|it| (&*it.subject, it.kind, &it.versions[..]))
        ),
        [
            ("plugin", ProblemKind::NotComparable, &[1][..]),
            ("s", ProblemKind::NotComparable, &[1, 4]),
            ("s", ProblemKind::Invalid, &[2]),
        ]
    );
}
