//! `ringlog schema`, `produce --subject` and `consume --decode` with Ringlog's own registry.

use std::fs;
use std::process::Stdio;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::run;
use crate::common::broker::Kind;
use crate::common::{Broker, Options, client};

const FILES: [(&str, &str); 7] = [
    (
        "money.avsc",
        r#"{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}"#,
    ),
    (
        "one.avsc",
        "\u{feff}{\"type\":\"record\",\"name\":\"Order\",\r\n\"fields\":[{\"name\":\"sum\",\"type\":\"Money\"}]}",
    ),
    (
        "two.avsc",
        r#"{"type":"record","name":"Order","fields":[{"name":"sum","type":"Money"},{"name":"city","type":"string","default":""}]}"#,
    ),
    (
        "bad.avsc",
        r#"{"type":"record","name":"Order","fields":[{"name":"floor","type":"int"}]}"#,
    ),
    ("key.json", r#"{"type":"object","required":["id"]}"#),
    (
        "unit.proto",
        "syntax = \"proto3\"; message Unit { string name = 1; }",
    ),
    (
        "log.proto",
        "syntax = \"proto3\"; import \"unit.proto\"; message A {} message B { Unit unit = 1; }",
    ),
];

/// A broker with its registry, and a folder with schemas.
struct Site(Broker, TempDir);

impl Site {
    fn start(lines: &[&str]) -> Site {
        let options = Options::quick_groups().with_registry();
        let site = Site(
            Broker::start_kind(Kind::Ringlog, options),
            TempDir::new().expect("a folder"),
        );
        for (name, text) in FILES {
            fs::write(site.1.path().join(name), text).expect("a writable file");
        }
        lines.iter().for_each(|line| drop(site.ok(line, "")));
        site
    }

    fn run(&self, line: &str, input: &str) -> String {
        let url = self.0.registry().url();
        let mut command = self.0.command(line.split(' '));
        command.env("RINGLOG_REGISTRY", url).current_dir(&self.1);
        let done = client::feed(command.stderr(Stdio::piped()), input);
        let text = String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned();
        format!("{text}{}", done.status.code().expect("an exit code"))
    }

    /// The output of a command that succeeds.
    #[track_caller]
    fn ok(&self, line: &str, input: &str) -> String {
        let told = self.run(line, input);
        assert!(told.ends_with('0'), "ringlog {line}: {told}");
        told[..told.len() - 1].to_owned()
    }

    #[track_caller]
    fn fails(&self, line: &str, input: &str, part: &str) {
        let told = self.run(line, input);
        assert!(
            told.contains(part) && told.ends_with("\n1"),
            "ringlog {line}: {told}"
        );
    }
}

#[test]
fn a_subject_is_registered_compared_and_deleted() {
    let site = Site::start(&["schema register money money.avsc"]);
    let steps = [
        (
            "check o-value one.avsc --reference Money=money",
            "o-value: compatible, because the subject has no versions yet\n0",
        ),
        (
            "register o-value one.avsc --reference Money=money",
            "o-value: registered as version 1, id 2\n0",
        ),
        (
            "register o-value one.avsc --reference Money=money:1",
            "o-value: unchanged, the schema is already version 1, id 2\n0",
        ),
        (
            "diff o-value one.avsc",
            "o-value version 1 and one.avsc are the same\n0",
        ),
        (
            "register o-value two.avsc --reference Money=money --json",
            "{\"id\":3,\"new\":true,\"subject\":\"o-value\",\"version\":2}\n0",
        ),
        (
            "diff o-value",
            r#"--- o-value version 1
+++ o-value version 2
@@ line 4 @@
   "name": "Order",
   "fields": [
     {"name": "sum", "type": "Money"},
+    {"name": "city", "type": "string", "default": ""}
   ]
 }
0"#,
        ),
        (
            "set o-value compatibility=full validation=id mode=readonly",
            "SETTING        BEFORE     AFTER
compatibility  BACKWARD   FULL
validation     NONE       ID
mode           READWRITE  READONLY
0",
        ),
        (
            "set o-value compatibility= mode=",
            "SETTING        BEFORE    AFTER\nmode           READONLY  READWRITE\ncompatibility  FULL      BACKWARD\n0",
        ),
        (
            "show o-value --version 1",
            r#"o-value: version 1 (of 1-2), id 2, AVRO, compatibility BACKWARD, validation ID, mode READWRITE
reference Money=money:1
{
  "type": "record",
  "name": "Order",
  "fields": [
    {"name": "sum", "type": "Money"}
  ]
}
0"#,
        ),
        (
            "list",
            "SUBJECT  TYPE  VERSION  ID  COMPATIBILITY  VALIDATION
money    AVRO        1   1  BACKWARD       -
o-value  AVRO        2   3  BACKWARD       ID
0",
        ),
        (
            "delete o-value",
            "SUBJECT  DELETED VERSIONS  RECORDS\no-value  1,2               stay readable\nNothing was changed. Add --yes to do this.\n2",
        ),
    ];
    for (line, expected) in steps {
        assert_eq!(site.run(&format!("schema {line}"), ""), expected, "{line}");
    }
    site.fails("schema check o-value bad.avsc", "", "floor");
    site.fails("schema register o-value bad.avsc", "", "floor");
    site.fails(
        "schema set money compatibility=none validation=id",
        "",
        "compatibility was changed",
    );
    site.fails("schema register new -", "{}", "give --type");
    site.fails("schema delete money --yes", "", "money: ");
    site.fails(
        "schema show o-value --version 9",
        "",
        "o-value has no such version",
    );
    assert!(
        site.ok("schema show --id 3", "")
            .starts_with("id 3: AVRO, version 2 of o-value\n")
    );
    let raw = site.ok("schema show money --raw", "");
    assert!(
        site.ok("schema register money -", &raw)
            .contains("unchanged")
    );

    site.ok(
        "schema delete o-value --version latest --permanent --yes",
        "",
    );
    site.fails("schema show --id 3", "", "not found");
    site.ok("schema delete o-value --yes", "");
    site.fails("schema delete o-value --yes", "", "already soft-deleted");
    let list = |flags| {
        serde_json::from_str::<Value>(&site.ok(&format!("schema list o-value {flags}"), ""))
            .expect("JSON")
    };
    assert_eq!(list("--json"), json!([]));
    let deleted = &list("--json --deleted")[0];
    assert_eq!(
        (&deleted["state"], &deleted["id"]),
        (&json!("deleted"), &json!(2))
    );
    site.ok("schema delete o-value --permanent --yes", "");
    assert_eq!(list("--json --deleted"), json!([]));
}

#[test]
fn decoded_records_go_back_in_as_the_same_bytes() {
    let site = Site::start(&[
        "schema register money money.avsc",
        "schema register o two.avsc --reference Money=money",
        "schema register k key.json",
        "schema register unit unit.proto",
        "schema register log log.proto --reference unit.proto=unit",
    ]);
    let orders = r#"{"id":1.10}:{"sum":{"cents":9007199254740993},"city":"Oslo"}
{"id":"a:b"}:
:{"sum":{"cents":-1},"city":""}
"#;
    for (topic, flags, lines) in [
        ("a", "--subject o --key-subject k", orders),
        (
            "p",
            "--subject log --message B",
            "k:{\"unit\":{\"name\":\"m\"}}\nk:\n",
        ),
    ] {
        let bytes = |topic: &str| site.ok(&format!("consume {topic} --format %K,%V,%k,%v"), "");
        site.ok(&format!("topic create {topic} -p 1"), "");
        site.ok(&format!("topic create {topic}-copy -p 1"), "");
        assert_eq!(site.ok(&format!("produce {topic} -K : {flags}"), lines), "");
        assert!(bytes(topic).contains(",-1,") && bytes(topic).contains("\0\0\0\0"));
        assert_eq!(
            site.ok(&format!("consume {topic} -K : --decode"), ""),
            lines
        );
        let json = site.ok(&format!("consume {topic} --decode --json"), "");
        assert_eq!(
            site.ok(&format!("produce {topic}-copy --json {flags}"), &json),
            ""
        );
        assert_eq!(bytes(&format!("{topic}-copy")), bytes(topic));
    }
    let found = site.ok(
        r#"consume a --decode --json --last 5 --where value="city":"Oslo""#,
        "",
    );
    let end = r#""value":{"sum":{"cents":9007199254740993},"city":"Oslo"},"value_schema_id":2}"#;
    assert!(
        found.lines().count() == 1 && found.trim_end().ends_with(end),
        "{found}"
    );
    let wrong = "{\"sum\":{\"cents\":1}}\n{\"sum\":{\"cents\":\"x\"}}\n";
    site.fails(
        "produce a --subject o",
        wrong,
        "line 2: the value does not fit o version 1: sum: cents",
    );
    site.fails(
        "produce a --subject o --schema-version 2",
        "",
        "no such version",
    );
    site.fails(
        "produce p --subject log --message B",
        r#"{"unit":{"name":1}}"#,
        "version 1: unit: name: ",
    );
    site.fails(
        "produce a --subject o",
        "x",
        "line 1: the value for o version 1 is not JSON: column 1",
    );
    site.fails("produce a --key-subject k", "", "needs keys");
    site.fails("schema set o mode=import", "", "or add --force");
}

#[test]
fn a_record_names_its_schema_in_a_header_or_stays_as_it_is() {
    let site = Site::start(&[
        "topic create t -p 1",
        "topic create copy -p 1",
        "schema register m money.avsc",
    ]);
    let address = site.0.registry().address;
    let stored = crate::common::metrics::get(address, "/subjects/m/versions/1");
    let stored: Value = serde_json::from_str(&stored).expect("JSON");
    let guid = stored["guid"].as_str().expect("a GUID");
    let number = u128::from_str_radix(&guid.replace('-', ""), 16).expect("hex");
    let header = BASE64_STANDARD.encode([&[1], &number.to_be_bytes()[..]].concat());
    let first = json!({"value": "\x0e", "headers": {"__value_schema_id": {"base64": header}}});
    site.ok("produce t --json", &first.to_string());
    let others = "plain\nplain\n\0\0\0\0\x09x\n\0\0\0\0\x09y\n\0\0\0\0\x01\n";
    site.ok("produce t --encoding bytes", others);

    let shown = site.ok("consume t --decode", "");
    let notes = shown
        .strip_prefix(&format!("{{\"cents\":7}}\n{others}"))
        .expect(&shown);
    let causes = [
        ("0@1", "has no schema ID"),
        ("0@3", "9 is not available"),
        ("0@5", "does not match"),
    ];
    assert_eq!(notes.lines().count(), causes.len(), "{notes}");
    for (note, (place, cause)) in notes.lines().zip(causes) {
        assert!(note.contains(place) && note.contains(cause), "{note}");
    }
    let json = site.ok("consume t --decode --json -n 1", "");
    assert!(
        json.contains(&format!("\"value_schema_id\":\"{guid}\"")),
        "{json}"
    );
    site.ok("produce copy --json --subject m", &json);
    assert_eq!(
        site.ok("consume copy --format %h%v", ""),
        "\0\0\0\0\x01\x0e"
    );
}

#[test]
fn the_rules_of_subjects_never_reach_a_topic() {
    let options = Options::default()
        .with_acls()
        .set("super.users", "User:ANONYMOUS");
    let broker = Broker::start_kind(Kind::Ringlog, options);
    assert_eq!(
        run(
            &broker,
            "acl add --user ann --allow write --subject *,o",
            ""
        ),
        "PRINCIPAL  PERMISSION  OPERATION  RESOURCE  NAME         PATTERN   HOST
User:ann   Allow       Write      Topic     /subjects/   Prefixed  *
User:ann   Allow       Write      Topic     /subjects/o  Literal   *
0"
    );
}
