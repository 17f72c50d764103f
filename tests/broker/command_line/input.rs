//! Input as editors, shells and other commands write it.

use std::fs;

use serde_json::Value;

use super::run;
use crate::common::broker::Kind;
use crate::common::{Broker, Options};

fn with_topics(topics: &[&str]) -> Broker {
    let broker = Broker::start_kind(Kind::Ringlog, Options::quick_groups());
    for topic in topics {
        assert!(run(&broker, &format!("topic create {topic}"), "").ends_with('0'));
    }
    broker
}

#[test]
fn each_form_of_a_file_gives_the_same_records() {
    let broker = with_topics(&["names -p 1", "plain -p 1"]);
    let file = tempfile::NamedTempFile::new().expect("a file");
    let produce = |bytes: &[u8], flags: &str| {
        fs::write(&file, bytes).expect("a writable file");
        let path = file.path().display();
        run(&broker, &format!("produce --file {path} {flags}"), "")
    };
    let windows = "\u{feff}a:Zoë\r\n\r\na:José\r\n";
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [windows.as_bytes(), &utf16] {
        assert_eq!(produce(bytes, "names -K :"), "0");
    }
    let told = produce("a:Zoë\ra:José".as_bytes(), "names -K :");
    assert!(told.contains("--encoding bytes keeps") && told.ends_with('0'));
    let latin1 = b"a:Zo\xeb\na:Jos\xe9\n";
    let told = produce(latin1, "names -K :");
    assert!(told.contains("line 1: byte 5 is not UTF-8"), "{told}");
    assert_eq!(produce(latin1, "names -K : --encoding latin1"), "0");
    let expected = "a=Zoë\na=José\n".repeat(4) + "0";
    assert_eq!(run(&broker, "consume names -K =", ""), expected);

    assert!(
        produce(b"a\n\n\n", "plain").starts_with("line 2: empty lines are produced as records")
    );
    let flags = "plain --skip-empty-lines --encoding bytes";
    assert_eq!(produce(b"\n\xff\0\r\n", flags), "0");
    let read = broker.command(["consume", "plain"]).output();
    assert_eq!(read.expect("ringlog starts").stdout, b"a\n\n\n\xff\0\r\n");
}

#[test]
fn the_json_of_consume_goes_back_in_whole() {
    let broker = with_topics(&[
        "from -p 3",
        "to -p 3",
        "narrow -p 1",
        "strict message.timestamp.before.max.ms=60000",
    ]);
    let value = r#"{"total": 10.10,"id":98765432109876543210987}"#;
    let lines = format!(
        r#"{{"key":"k","value":{value},"partition":1,"time":"2020-02-29T10:20:30.456Z"}}

{{"key":{{"base64":"/w=="}},"value":null,"partition":1,"headers":[[{{"base64":"/g=="}},"a"],["b",null]]}}
"#
    );
    let told = run(&broker, "produce from --json --keep partition,time", &lines);
    assert!(told.contains("older than the topic's retention of 7 d"));
    let consume = |topic: &str| {
        let read = run(&broker, &format!("consume {topic} --json"), "");
        read.strip_suffix('0').expect("success").to_owned()
    };
    let printed = consume("from");
    let first: Value = serde_json::from_str(printed.lines().next().unwrap()).unwrap();
    assert_eq!(first["value"], value);
    assert_eq!(first["partition"], 1);
    assert_eq!(first["time"], "2020-02-29T10:20:30.456Z");
    assert!(printed.contains(r#"[[{"base64":"/g=="},"a"],["b",null]]"#));

    let told = run(&broker, "produce to --json --keep partition,time", &printed);
    assert_eq!(told.matches("ignored fields: offset.").count(), 1, "{told}");
    assert_eq!(consume("to"), printed);

    let told = run(
        &broker,
        "produce narrow --json --keep partition,time",
        &printed,
    );
    assert!(told.contains("does not exist in the topic") && told.ends_with('0'));
    let told = run(&broker, "produce narrow --json", &printed);
    assert_eq!(told.matches("--keep partition,time").count(), 1, "{told}");
    let copies = consume("narrow");
    assert_eq!(copies.lines().count(), 4);
    assert_eq!(copies.matches("2020-02-29").count(), 2);
    run(&broker, "produce narrow --json --keep none", &printed);
    assert_eq!(consume("narrow").matches("2020-02-29").count(), 2);

    let told = run(&broker, "produce strict --json --keep time", &printed);
    assert!(told.contains("or --keep none"), "{told}");
    assert!(run(&broker, "produce strict --json", &printed).ends_with('0'));
}
