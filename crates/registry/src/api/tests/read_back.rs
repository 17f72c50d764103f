//! Whatever the registry accepts, it can read back.

use std::time::Duration;

use serde_json::{Value, json};

use crate::base::testing::Random;
use crate::fuzz::Model;
use crate::inspection::{ProblemKind, inspect};
use crate::schemas::limits::NESTING_MAX;

/// `serde_json` parses the value as JSON if an object begins with this key.
const RESERVED_KEY: &str = "$serde_json::private::RawValue";

/// Registers a schema. If that succeeds, a restarted node must be able to do everything with it. Returns the error otherwise.
#[track_caller]
fn register_and_read_back(model: &mut Model, query: &str, body: &str) -> Result<(), String> {
    let line = format!("POST /subjects/s/versions{query} {body}");
    let answer = model.ask(&line).map_err(|it| it.message)?;
    let id = &serde_json::from_str::<Value>(&answer).unwrap()["id"];
    let mut restarted = model.compacted(model.topic.len(), false);
    let stored = restarted.json(&format!("GET /schemas/ids/{id}"));
    restarted.json(&format!("GET /schemas/ids/{id}?format=serialized"));
    for body in [body, &stored.to_string()] {
        assert_eq!(
            restarted.json(&format!("POST /subjects/s{query} {body}"))["id"],
            *id
        );
    }
    let problems = inspect(&restarted.state, Duration::MAX).unwrap().problems;
    assert!(
        problems
            .iter()
            .all(|it| it.kind != ProblemKind::NotComparable),
        "{problems:?}"
    );
    Ok(())
}

fn avro(schema: &str) -> String {
    json!({"schema": schema}).to_string()
}

#[test]
fn a_schema_that_outgrows_a_limit_when_it_is_printed_is_rejected() {
    // The printer defines a type where it is first used, which moves its default one level down.
    let default = format!(
        "{}{}",
        "[".repeat(NESTING_MAX - 6),
        "]".repeat(NESTING_MAX - 6)
    );
    let deeper = format!(
        r#"{{"type":"record","name":"R","fields":[{{"name":"a","type":{{"type":"array","items":"F"}}}},
        {{"name":"b","type":{{"type":"record","name":"F","fields":[{{"name":"c","type":"int","default":{default}}}]}}}}]}}"#
    );
    // Each number is printed as 1000000.0.
    let numbers = format!(r#"{{"type":"int","note":[{}1]}}"#, "1e6,".repeat(250_000));
    for schema in [deeper, numbers] {
        let why = register_and_read_back(&mut Model::default(), "", &avro(&schema)).unwrap_err();
        assert!(why.contains("could not read its stored form"), "{why}");
    }
}

#[test]
fn metadata_that_the_replay_could_not_parse_is_rejected() {
    let metadata = format!(r#"{{"properties":{{"a":"b","{RESERVED_KEY}":"c"}}}}"#);
    for line in [
        format!(r#"POST /subjects/s/versions {{"schema":"\"int\"","metadata":{metadata}}}"#),
        format!(r#"PUT /config {{"defaultMetadata":{metadata}}}"#),
    ] {
        assert_eq!(Model::default().code(&line), 42201, "{line}");
    }
}

#[test]
fn references_are_checked_as_they_are_stored() {
    let protobuf = |text: &str| json!({"schemaType": "PROTOBUF", "schema": text});
    let reference = |subject: &str| json!({"name": "i", "subject": subject, "version": 1});
    let mut model = Model::default();
    model.register("a", &protobuf("message A {}")).unwrap();
    model.register("b", &protobuf("message B {}")).unwrap();
    // The first reference with a name counts, and normalization sorts them.
    let mut body = protobuf("import 'i'; message M { optional B b = 1; }");
    body["references"] = json!([reference("b"), reference("a")]);
    let body = body.to_string();
    assert!(register_and_read_back(&mut model, "?normalize=true", &body).is_err());
    assert_eq!(register_and_read_back(&mut model, "", &body), Ok(()));

    model.register("c", &protobuf("message C {}")).unwrap();
    model.json(r#"PUT /mode/c?force=true {"mode":"IMPORT"}"#);
    let mut own = protobuf("import 'i'; message D { optional C c = 1; }");
    (own["references"], own["id"], own["version"]) = (json!([reference("c")]), 9.into(), 1.into());
    assert_eq!(model.register("c", &own), Err(42201));
}

struct Generator(Random);

impl Generator {
    fn pick<'a>(&mut self, choices: &[&'a str]) -> &'a str {
        choices[self.0.below(choices.len())]
    }

    /// A string literal of JSON.
    fn text(&mut self) -> String {
        let texts = [
            "",
            "é\u{1F600}",
            "\"\\",
            "\0\n\u{7f}",
            "\u{feff}\u{2028}",
            "{[",
            RESERVED_KEY,
        ];
        json!(self.pick(&texts)).to_string()
    }

    /// A value that is flat, or about `depth` levels deep.
    fn value(&mut self, depth: usize) -> String {
        let leaf = match self.0.below(2) {
            0 => self.text(),
            _ => self
                .pick(&["-0", "1e999", "1E-7", "0.10", "null"])
                .to_owned(),
        };
        let depth = self.0.below(2) * (depth - self.0.below(12));
        format!("{}{leaf}{}", "[".repeat(depth), "]".repeat(depth))
    }

    fn avro(&mut self, depth: usize) -> String {
        let name = self.pick(&["A", "B", "n.A", ".B", "n.record"]);
        match self.0.below(if depth == 0 { 3 } else { 7 }) {
            0 => format!("\"{}\"", self.pick(&["double", "int", name])),
            1 => format!(
                r#"{{"type":"int",{}:{}}}"#,
                self.text(),
                self.value(NESTING_MAX)
            ),
            2 => format!(
                r#"{{"type":"fixed","name":"{name}","size":1,"doc":{}}}"#,
                self.text()
            ),
            3 => format!(
                r#"["null",{{"type":"map","values":{}}}]"#,
                self.avro(depth - 1)
            ),
            _ => {
                let mut field = |name| {
                    let (kind, default) = (self.avro(depth - 1), self.value(NESTING_MAX));
                    format!(r#"{{"name":"{name}","type":{kind},"default":{default}}}"#)
                };
                format!(
                    r#"{{"type":"record","name":"{name}","fields":[{},{}]}}"#,
                    field("a"),
                    field("b")
                )
            }
        }
    }

    fn protobuf(&mut self) -> String {
        let (header, label) = [
            ("", "optional"),
            ("syntax = 'proto3';", ""),
            (
                "edition = '2023'; option features.message_encoding = DELIMITED;",
                "",
            ),
            ("edition = '2024'; package p;", "repeated"),
        ][self.0.below(4)];
        let mut member = |at: usize| {
            let kind = self.pick(&["bytes", "string", "double", "M"]);
            let option = self.pick(&[
                "deprecated = true",
                r#"default = '\377\0\'"'"#,
                r#"json_name = 'é\n\\'"#,
                "default = -inf",
                r#"(o) = { a: ['\x80', -1e999] [b.c] { d: <> } }"#,
                "(o) = [1, -0.0]",
            ]);
            match self.0.below(7) {
                0 => format!("oneof o{at} {{ {kind} f{at} = {at} [{option}]; }}"),
                1 => format!("map<string, {kind}> f_{at} = {at};"),
                2 => format!("extensions {at} to {at} [(o) = 1];"),
                3 => format!("enum E{at} {{ V{at} = 0; reserved -{at} to -1, 9 to max; }}"),
                _ => format!("{label} {kind} f{at} = {at} [{option}];"),
            }
        };
        format!(
            "{header} message M {{ {} }}",
            String::from_iter([2, 3, 1].map(&mut member))
        )
    }

    fn body(&mut self) -> String {
        let (kind, schema) = match self.0.below(5) {
            0 => (
                "JSON",
                format!(
                    r#"{{"title":{},"const":{}}}"#,
                    self.text(),
                    self.value(NESTING_MAX + 4)
                ),
            ),
            1 | 2 => ("AVRO", self.avro(3)),
            _ => ("PROTOBUF", self.protobuf()),
        };
        let metadata = match self.0.below(4) {
            0 => format!(
                r#"{{"properties":{{"a":{},{}:"b"}},"x":{}}}"#,
                self.text(),
                self.text(),
                self.value(128)
            ),
            _ => "null".to_owned(),
        };
        format!(
            r#"{{"schemaType":"{kind}","schema":{},"metadata":{metadata}}}"#,
            json!(schema)
        )
    }
}

#[test]
fn generated_schemas_are_rejected_or_read_back() {
    const ROUNDS: usize = 500;
    let (mut generator, mut accepted) = (Generator(Random(0x2545_f491_4f6c_dd1d)), 0);
    for _ in 0..ROUNDS {
        let (query, body) = (generator.pick(&["", "?normalize=true"]), generator.body());
        println!("{query} {body}");
        accepted +=
            usize::from(register_and_read_back(&mut Model::default(), query, &body).is_ok());
    }
    assert!((ROUNDS / 4..ROUNDS).contains(&accepted), "{accepted}");
}
