//! The deepest schemas and values fit into the stack that the limits ask for.

use ringlog_schemas::limits::{NESTING_MAX, STACK_BYTES};
use ringlog_schemas::wire::Framed;
use ringlog_schemas::{Budget, Error, Origin, Roles, Schema, SchemaType, Style, json::Json};

#[test]
fn the_deepest_values_fit_into_the_stack() {
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    thread.spawn(use_deep_schemas).unwrap().join().unwrap();
}

#[test]
fn the_length_of_a_line_takes_no_stack() {
    let read = || {
        let line = "é語".repeat(40_000);
        let text = format!(
            "import 'confluent/meta.proto'; // {line}\n option (confluent.file_meta) = {{ doc: '{line}' }}; /* {line} */"
        );
        Schema::parse(SchemaType::Protobuf, &text, &[], Origin::New).unwrap();
    };
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    thread.spawn(read).unwrap().join().unwrap();
}

#[test]
fn a_recursive_json_schema_accepts_the_deepest_value() {
    let accepts = |text: &str, value: &str| {
        let schema = Schema::parse(SchemaType::Json, text, &[], Origin::New).unwrap();
        let record = [&[0; 5], value.as_bytes()].concat();
        let framed = Framed::of(&record, None).unwrap();
        (schema.validate(&framed, &mut Budget::for_values(record.len()))).is_ok()
    };
    let check = move || {
        let recursive = r##"{"oneOf":[{"type":"null"},{"type":["array"],"items":{"$ref":"#"}}]}"##;
        let deepest = "[".repeat(NESTING_MAX) + &"]".repeat(NESTING_MAX);
        assert!(accepts(recursive, &deepest));
        let endless = r##"{"if":{"format":"a"},"then":{"$ref":"#"}}"##;
        assert!(!accepts(endless, "1"));
    };
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    thread.spawn(check).unwrap().join().unwrap();
}

fn use_deep_schemas() {
    let levels = NESTING_MAX - 2;
    let json = "[".repeat(levels) + &"]".repeat(levels);
    for kind in [SchemaType::Avro, SchemaType::Json] {
        let text = r#"{"type":"array","items":"#.repeat(levels)
            + r#"{"type":"null"}"#
            + &"}".repeat(levels);
        let schema = Schema::parse(kind, &text, &[], Origin::New).unwrap();
        let roles = Roles {
            reader: "R",
            writer: "W",
        };
        assert_eq!(
            schema.misreads(&schema, roles, &mut Budget::for_comparisons()),
            Ok(Vec::new())
        );
        let value = Json::parse(&json).unwrap();
        let record = schema
            .encode(1, &value, None, Style::Standard, &mut Budget::for_values(0))
            .unwrap();
        let framed = Framed::of(&record, None).unwrap();
        assert_eq!(
            schema.decode(&framed, Style::Standard, 1000).as_ref(),
            Ok(&json)
        );
    }
    let endless = r#"{"type":"record","name":"R","fields":[{"name":"f","type":"R"}]}"#;
    let schema = Schema::parse(SchemaType::Avro, endless, &[], Origin::New).unwrap();
    let decoded = schema.decode(&Framed::of(&[0; 5], None).unwrap(), Style::Standard, 1000);
    assert!(matches!(decoded, Err(Error::TooLarge(_))), "{decoded:?}");
}
