mod inherited;
mod read_back;
mod visibility;

use serde_json::{Value, json};

use crate::fuzz::Model;
use crate::schemas::wire::SchemaName;

/// A record of Avro with fields such as `a:int`, or `a:int=0` with a default.
fn avro(fields: &str) -> Value {
    let field = |text: &str| {
        let (name, rest) = text.split_once(':').unwrap();
        match rest.split_once('=') {
            Some((kind, _)) => json!({"name": name, "type": kind, "default": 0}),
            None => json!({"name": name, "type": rest}),
        }
    };
    let fields = Vec::from_iter(fields.split_whitespace().map(field));
    json!({"schema": json!({"type": "record", "name": "R", "fields": fields}).to_string()})
}

fn with(mut body: Value, name: &str, value: impl Into<Value>) -> Value {
    body[name] = value.into();
    body
}

impl Model {
    #[track_caller]
    fn json(&mut self, line: &str) -> Value {
        serde_json::from_str(&self.ask(line).unwrap()).unwrap()
    }

    /// The code of the error, or 200.
    fn code(&mut self, line: &str) -> u32 {
        self.ask(line).map_or_else(|it| it.code, |_| 200)
    }

    /// The id, or the code of the error.
    fn register(&mut self, subject: &str, body: &Value) -> Result<u64, u32> {
        let answer = self
            .ask(&format!("POST /subjects/{subject}/versions {body}"))
            .map_err(|it| it.code)?;
        Ok(serde_json::from_str::<Value>(&answer).unwrap()["id"]
            .as_u64()
            .unwrap())
    }
}

#[test]
fn equal_schemas_share_an_id_within_a_context() {
    let (mut model, first) = (Model::default(), avro("a:int"));
    assert_eq!(model.register("a", &first), Ok(1));
    assert_eq!(model.register("a", &avro("a:long")), Ok(2));
    assert_eq!(model.register("b", &avro("a:long")), Ok(2));
    assert_eq!(model.register(":.c:a", &avro("a:long")), Ok(1));
    assert_eq!(
        model.register(
            "c",
            &with(first.clone(), "metadata", json!({"properties": {"p": "q"}}))
        ),
        Ok(3)
    );
    let records = model.topic.len();
    assert_eq!(model.register("a", &first), Ok(1));
    assert_eq!(model.topic.len(), records);
    assert_eq!(
        model.json("GET /schemas/ids/2/versions"),
        json!([{"subject": "a", "version": 2}, {"subject": "b", "version": 1}])
    );
    assert_eq!(model.json("GET /contexts"), json!([".", ".c"]));
    let guid = model.json("GET /subjects/b/versions/-1")["guid"].take();
    let ids = model.json(&format!(
        "GET /schemas/guids/{}/ids",
        guid.as_str().unwrap()
    ));
    assert_eq!(
        ids,
        json!([{"context": ".", "id": 2}, {"context": ".c", "id": 1}])
    );
}

#[test]
fn the_records_are_those_of_confluents_registry() {
    let mut model = Model::default();
    model
        .register("s", &json!({"schema": r#"{"type": "string"}"#}))
        .unwrap();
    model.json(r#"PUT /mode {"mode":"READONLY"}"#);
    let written = model.topic.iter().map(|it| {
        format!(
            "{} {}",
            str::from_utf8(&it.key).unwrap(),
            it.value.as_ref().unwrap()
        )
    });
    assert_eq!(
        Vec::from_iter(written),
        [
            r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"subject":"s","version":1,"id":1,"schema":"\"string\"","deleted":false}"#,
            r#"{"keytype":"MODE","subject":null,"magic":0} {"mode":"READONLY"}"#
        ]
    );
}

#[test]
fn each_level_asks_the_right_versions_in_the_right_direction() {
    // The history is `a:int` and then `a:int=0 b:int=0`. Each candidate fails in one more case than `a:int=0`.
    let candidates = [
        "a:int=0",
        "a:int=0 b:int",
        "b:int=0",
        "a:long=0",
        "a:int=0 c:int",
    ];
    for (level, expected) in [
        ("NONE", "yyyyy"),
        ("BACKWARD", "yyyyn"),
        ("BACKWARD_TRANSITIVE", "ynyyn"),
        ("FORWARD", "yyyny"),
        ("FORWARD_TRANSITIVE", "yynny"),
        ("FULL", "yyynn"),
        ("FULL_TRANSITIVE", "ynnnn"),
    ] {
        let mut model = Model::default();
        model.json(&format!(r#"PUT /config {{"compatibility":"{level}"}}"#));
        for fields in ["a:int", "a:int=0 b:int=0"] {
            model.register("s", &avro(fields)).unwrap();
        }
        let found = candidates.map(|it| {
            match model.decide(&format!("POST /subjects/s/versions {}", avro(it))) {
                Ok(_) => 'y',
                Err(fault) if fault.code == 409 => 'n',
                Err(fault) => panic!("{fault:?}"),
            }
        });
        assert_eq!(String::from_iter(found), expected, "{level}");
    }
}

#[test]
fn a_refusal_names_the_field_and_the_version() {
    let (mut model, next) = (Model::default(), avro("a:int price:int"));
    model.register("s", &avro("a:int")).unwrap();
    let message = model
        .ask(&format!("POST /subjects/s/versions {next}"))
        .unwrap_err()
        .message;
    for part in ["BACKWARD", "price", "default", "version 1"] {
        assert!(message.contains(part), "{message}");
    }
    let checked = model.json(&format!(
        "POST /compatibility/subjects/s/versions/latest?verbose=true {next}"
    ));
    assert_eq!(checked["is_compatible"], false);
    assert!(message.contains(checked["messages"][0].as_str().unwrap()));
}

#[test]
fn deletion_has_two_steps() {
    let mut model = Model::default();
    for fields in ["a:int", "a:long"] {
        model.register("s", &avro(fields)).unwrap();
    }
    for (line, code) in [
        ("DELETE /subjects/s/versions/2?permanent=true", 40407),
        ("DELETE /subjects/s?permanent=true", 40405),
        ("DELETE /subjects/s/versions/2", 200),
        ("DELETE /subjects/s/versions/2", 40406),
        ("GET /subjects/s/versions/2", 40402),
        ("GET /subjects/s/versions/2?deleted=true", 200),
        ("DELETE /subjects/s", 200),
        ("DELETE /subjects/s", 40404),
        ("GET /subjects/s/versions", 40401),
        ("GET /schemas/ids/2", 200),
    ] {
        assert_eq!(model.code(line), code, "{line}");
    }
    assert_eq!(model.register("s", &avro("a:int")), Ok(1));
    assert_eq!(model.json("DELETE /subjects/s"), json!([3]));
    assert_eq!(
        model.json("DELETE /subjects/s?permanent=true"),
        json!([1, 2, 3])
    );
    assert_eq!(model.code("GET /schemas/ids/2"), 40403);
    assert_eq!(model.register("s", &avro("a:int")), Ok(3));
}

#[test]
fn a_reference_keeps_its_target() {
    let mut model = Model::default();
    let referring = with(
        json!({"schema": r#"["R"]"#}),
        "references",
        json!([{"name": "R", "subject": "r", "version": 1}]),
    );
    assert_eq!(model.register("s", &referring), Err(42201));
    model.register("r", &avro("a:int")).unwrap();
    assert_eq!(model.register("s", &referring), Ok(2));
    assert_eq!(
        model.json("GET /subjects/r/versions/1/referencedby"),
        json!([2])
    );
    assert_eq!(model.code("DELETE /subjects/r"), 42206);
    assert_eq!(model.code("DELETE /subjects/r/versions/1"), 42206);
    model.json("DELETE /subjects/s");
    assert_eq!(model.code("DELETE /subjects/r"), 200);
    // Records with the id 2 are still read through it.
    for line in [
        "DELETE /subjects/r?permanent=true",
        "DELETE /subjects/r/versions/1?permanent=true",
        r#"PUT /mode/r {"mode":"IMPORT"}"#,
        r#"PUT /config/r {"alias":"other"}"#,
    ] {
        assert_eq!(model.code(line), 42206, "{line}");
    }
    model.json("DELETE /subjects/s?permanent=true");
    assert_eq!(model.code("DELETE /subjects/r?permanent=true"), 200);
}

#[test]
fn modes_decide_who_chooses_ids() {
    let (mut model, given) = (
        Model::default(),
        with(with(avro("b:int"), "id", 70), "version", 5),
    );
    model.register("s", &avro("a:int")).unwrap();
    assert_eq!(model.register("s", &given), Err(42205));
    assert_eq!(model.code(r#"PUT /mode {"mode":"IMPORT"}"#), 42205);
    model.json(r#"PUT /mode?force=true {"mode":"IMPORT"}"#);
    assert_eq!(model.register("s", &given), Ok(70));
    let empty = json!({"schemaType": "PROTOBUF", "schema": "; // nothing", "id": 9});
    assert_eq!(model.register("e", &empty), Err(42201));
    assert_eq!(model.register("t", &with(given, "id", 1)), Err(42205));
    assert_eq!(model.json("GET /subjects/s/versions"), json!([1, 5]));
    model.json(r#"PUT /mode {"mode":"READONLY"}"#);
    assert_eq!(model.register("s", &avro("b:int")), Ok(70));
    assert_eq!(model.register("s", &avro("b:long")), Err(42205));
    model.json(r#"PUT /mode/s {"mode":"READWRITE"}"#);
    assert_eq!(model.register("s", &avro("b:long")), Ok(71));
}

#[test]
fn normalizing_finds_a_schema_in_another_order() {
    let mut model = Model::default();
    let body = |text: &str| json!({"schemaType": "JSON", "schema": text});
    let (first, other) = (
        body(r#"{"type":"string","title":"t"}"#),
        body(r#"{"title":"t","type":"string"}"#),
    );
    model.register("s", &first).unwrap();
    assert_eq!(model.code(&format!("POST /subjects/s {other}")), 40403);
    model.json(r#"PUT /config/t {"normalize":true}"#);
    assert_eq!(model.register("t", &first), Ok(2));
    assert_eq!(model.register("t", &other), Ok(2));
}

#[test]
fn wrong_requests_have_their_codes() {
    let mut model = Model::default();
    model.register("s", &avro("a:int")).unwrap();
    for (line, code) in [
        ("GET /associations/resources/a/b", 404),
        ("PUT /subjects", 405),
        ("GET /subjects/t/versions/1", 40401),
        ("GET /subjects/s/versions/0", 42202),
        ("GET /subjects?limit=many", 400),
        ("GET /config/s", 40408),
        ("GET /mode/s", 40409),
        ("GET /config/t?defaultToGlobal=true", 200),
        (r#"PUT /config {"compatibility":"SIDEWAYS"}"#, 42203),
        (r#"PUT /config/s {"validation":"ID"}"#, 42203),
        (r#"PUT /config/_schemas-value {"validation":"ID"}"#, 42203),
        (
            r#"PUT /config/__consumer_offsets-key {"validation":"ID"}"#,
            42203,
        ),
        (r#"PUT /config/s {"compatability":"NONE"}"#, 42203),
        (r#"PUT /mode {"mode":"OFF"}"#, 42204),
        (r#"POST /subjects/s/versions {"schema":"{"}"#, 42201),
        (
            r#"POST /subjects/s/versions {"schema":"{}","schemaType":"XML"}"#,
            42201,
        ),
        (
            r#"POST /subjects/a%00/versions {"schema":"\"int\""}"#,
            42208,
        ),
        ("POST /subjects/s/versions {", 400),
    ] {
        assert_eq!(model.code(line), code, "{line}");
    }
}

#[test]
fn neither_a_reference_nor_an_alias_shows_a_hidden_subject() {
    let mut model = Model::default();
    model.register("secret", &avro("salary:int")).unwrap();
    let references = json!([{"name": "R", "subject": "secret", "version": 1}]);
    model
        .register(
            "open",
            &json!({"schema": r#"["R"]"#, "references": references}),
        )
        .unwrap();
    model.json(r#"PUT /config/other {"alias":"secret"}"#);
    let resolved = "GET /subjects/open/versions/1?format=resolved";
    assert!(model.ask(resolved).unwrap().contains("salary"));
    model.forbidden = vec!["secret"];
    assert_eq!(model.code("GET /subjects/open/versions/1"), 200);
    for line in [
        resolved,
        "GET /schemas/ids/1",
        "GET /subjects/other/versions",
    ] {
        let fault = model.ask(line).unwrap_err();
        assert_eq!((fault.code, &*fault.denied.unwrap().1), (40301, "secret"));
        assert!(!fault.message.contains("secret"), "{}", fault.message);
    }
}

#[test]
fn an_import_needs_the_rights_on_its_whole_context() {
    let mut model = Model {
        forbidden: vec![""],
        ..Model::default()
    };
    assert_eq!(model.code(r#"PUT /mode/s {"mode":"READONLY"}"#), 200);
    assert_eq!(model.code(r#"PUT /mode/s {"mode":"IMPORT"}"#), 40301);
}

#[test]
fn a_record_has_the_schema_of_its_subjects_context() {
    let mut model = Model::default();
    let references = json!([{"name": "R", "subject": "r", "version": 1}]);
    for (context, field) in [("", "a:int"), (":.c:", "b:int")] {
        model
            .register(&format!("{context}r"), &avro(field))
            .unwrap();
        model
            .register(
                &format!("{context}s"),
                &json!({"schema": r#"["R"]"#, "references": references}),
            )
            .unwrap();
    }
    model.json(r#"PUT /config/t-value {"alias":":.c:s"}"#);
    assert_eq!(model.code(r#"PUT /config/s {"alias":":.c:r"}"#), 42205);
    let guid = model.state.latest("s").unwrap().content.guid;
    for (subject, expected) in [
        ("s", "s"),
        (":.c:s", ":.c:s"),
        (":.c:other", ":.c:s"),
        ("t-value", ":.c:s"),
    ] {
        for name in [SchemaName::Id(2), SchemaName::Guid(guid)] {
            assert_eq!(&**model.state.named(subject, name).unwrap().0, expected);
        }
        for path in ["ids/2".to_owned(), format!("guids/{guid}")] {
            let text = model
                .ask(&format!(
                    "GET /schemas/{path}?subject={subject}&format=resolved"
                ))
                .unwrap();
            assert_eq!(
                text.contains(r#"\"b\""#),
                expected != "s",
                "{subject} {path}"
            );
        }
    }
}

#[test]
fn a_schema_among_deleted_ones_does_not_keep_their_texts_in_memory() {
    let mut model = Model::default();
    // A soft deletion frees no text, so it does not stop the packing.
    model.register("hidden", &avro("hidden:int")).unwrap();
    assert_eq!(model.code("DELETE /subjects/hidden"), 200);
    model.register("first", &avro("first:int")).unwrap();
    for index in 0..10 {
        model
            .register("gone", &avro(&format!("f{index}:int")))
            .unwrap();
        assert_eq!(model.code("DELETE /subjects/gone"), 200);
        assert_eq!(model.code("DELETE /subjects/gone?permanent=true"), 200);
    }
    model.register("last", &avro("last:int")).unwrap();
    let is_packed = |subject| model.state.versions(subject)[0].content.text.shares_block();
    assert_eq!(["first", "last"].map(is_packed), [true, false]);
}
