//! Fuzz entries for schemas and their records.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ringlog_base::fuzz::{Parser, texts};

use crate::json::Json;
use crate::wire::Framed;
use crate::{Budget, Error, Origin, Roles, Schema, SchemaType, Style, limits};

pub const SCHEMAS: [Parser; 7] = [
    Parser {
        entry: |bytes| schema(SchemaType::Avro, bytes),
        seeds: || texts(&[AVRO]),
    },
    Parser {
        entry: |bytes| schema(SchemaType::Json, bytes),
        seeds: || texts(&[JSON]),
    },
    Parser {
        entry: |bytes| schema(SchemaType::Protobuf, bytes),
        seeds: || texts(&PROTOBUF_SOURCES),
    },
    Parser {
        entry: |bytes| {
            schema(
                SchemaType::Protobuf,
                BASE64_STANDARD.encode(bytes).as_bytes(),
            )
        },
        seeds: || PROTOBUF_SOURCES.map(descriptor).to_vec(),
    },
    Parser {
        entry: |bytes| record(0, bytes),
        seeds: || vec![seed_record(0)],
    },
    Parser {
        entry: |bytes| record(1, bytes),
        seeds: || vec![seed_record(1)],
    },
    Parser {
        entry: |bytes| record(2, bytes),
        seeds: || vec![seed_record(2)],
    },
];

const AVRO: &str = r#"{"type":"record","name":"a.R","doc":"some words","aliases":["Old"],"fields":[
{"name":"next","type":["null","R"],"default":null},
{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2},"weight":1.5e3},
{"name":"times","type":{"type":"array","items":{"type":"long","logicalType":"timestamp-millis"}}},
{"name":"kinds","type":{"type":"map","values":{"type":"enum","name":"E","symbols":["A","B"],"default":"A"}}},
{"name":"id","type":{"type":"fixed","name":"b.F","size":2},"default":"ab"},
{"name":"ratio","type":"double","default":0.25,"order":"ignore"}]}"#;

const JSON: &str = r##"{"$id":"http://h/a","title":"some words","required":["id"],"properties":{
"id":{"type":"number","multipleOf":0.5,"maximum":1e9},"next":{"$ref":"#"},
"tags":{"items":{"$ref":"#/$defs/tag"},"uniqueItems":true,"contains":{"not":{"const":1}}}},
"patternProperties":{"^x\\d{1,2}":{"if":{"minLength":2},"then":{"enum":["ab",null]}}},
"$defs":{"tag":{"oneOf":[{"type":["string","null"]},{"type":"integer"}]}}}"##;

pub(crate) const PROTOBUF_SOURCES: [&str; 3] = [
    r#"syntax = "proto3"; package p; import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto";
message M { map<string, M> by_name = 1; optional sint64 n = 2 [json_name = "N"]; repeated float f = 3 [packed = false];
  oneof o { E e = 4; bytes b = 5; } google.protobuf.Any a = 6; google.protobuf.Timestamp t = 7; reserved 9 to 11; reserved "x";
  enum E { option allow_alias = true; A = 0; B = 1; C = 1; } }
service S { rpc Get(M) returns (stream M) { option deprecated = true; } }"#,
    r#"import "google/protobuf/descriptor.proto"; option (note) = { text: "a\n" numbers: [1, -2] };
message Note { optional string text = 1 [default = "é"]; repeated int32 numbers = 2; extensions 100 to max;
  repeated group G = 3 { required double d = 1 [default = -inf]; } }
extend google.protobuf.FileOptions { optional Note note = 5000; }"#,
    r#"edition = "2024"; package p; import option "google/protobuf/go_features.proto"; option features.field_presence = IMPLICIT;
export message M { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; M m = 2 [features = { message_encoding: DELIMITED }];
  map<string, M> by_name = 3; repeated E e = 4 [targets = [TARGET_TYPE_FILE, TARGET_TYPE_ENUM]]; reserved x, y; extensions 9 [verification = UNVERIFIED];
  local enum E { option features.enum_type = CLOSED; A = 1; } }"#,
];

/// Schemas, each with a value.
const VALUES: [(SchemaType, &str, &str); 3] = [
    (
        SchemaType::Avro,
        AVRO,
        r#"{"next":{"price":"-1.25","times":[],"kinds":{}},"price":3,"times":[1,99999],"kinds":{"k":"B"}}"#,
    ),
    (
        SchemaType::Json,
        JSON,
        r#"{"id":1234.5,"next":{"id":2},"tags":["some words",null,7],"x1":"ab"}"#,
    ),
    (
        SchemaType::Protobuf,
        PROTOBUF_SOURCES[0],
        r#"{"by_name":{"k":{"e":"B"}},"N":-5,"f":[1.5],"a":{"@type":"type.googleapis.com/p.M","b":"AAEC"},"t":"2001-02-03T04:05:06Z"}"#,
    ),
];

fn parse(kind: SchemaType, text: &str) -> Schema {
    Schema::parse(kind, text, &[], Origin::Stored).unwrap_or_else(|why| panic!("{why}: {text}"))
}

fn descriptor(source: &str) -> Vec<u8> {
    let text = parse(SchemaType::Protobuf, source).in_format("serialized");
    BASE64_STANDARD.decode(text.unwrap().unwrap()).unwrap()
}

/// The printed text prints as itself, and reads the data of the original.
fn schema(kind: SchemaType, bytes: &[u8]) -> bool {
    let Ok(Ok(schema)) =
        str::from_utf8(bytes).map(|text| Schema::parse(kind, text, &[], Origin::New))
    else {
        return false;
    };
    for is_normalized in [false, true] {
        let Ok(text) = schema.text(is_normalized) else {
            return false;
        };
        let again = parse(kind, &text);
        assert_eq!(again.text(is_normalized).as_ref(), Ok(&text));
        let roles = Roles {
            reader: "R",
            writer: "W",
        };
        let reasons = again
            .misreads(&schema, roles, &mut Budget::for_comparisons())
            .unwrap_or_default();
        // A field whose alias is the name of another field cannot read its own record.
        assert!(
            reasons.iter().all(|it| it.starts_with("AMBIGUOUS_ALIAS")),
            "{reasons:?}"
        );
    }
    schema.in_format("serialized").is_ok()
}

fn schema_of_values(index: usize) -> &'static Schema {
    static ALL: std::sync::LazyLock<[Schema; 3]> =
        std::sync::LazyLock::new(|| VALUES.map(|it| parse(it.0, it.1)));
    &ALL[index]
}

fn encode(index: usize, json: &str, style: Style) -> crate::Result<Vec<u8>> {
    schema_of_values(index).encode(
        1,
        &Json::parse(json)?,
        None,
        style,
        &mut Budget::for_values(json.len()),
    )
}

fn seed_record(index: usize) -> Vec<u8> {
    encode(index, VALUES[index].2, Style::Readable).unwrap()
}

/// A valid record decodes to JSON, which can be encoded again.
fn record(index: usize, bytes: &[u8]) -> bool {
    let (schema, mut budget) = (schema_of_values(index), Budget::for_values(bytes.len()));
    let Some(framed) = Framed::of(bytes, None).filter(|it| schema.check(it, &mut budget).is_ok())
    else {
        return false;
    };
    for style in [Style::Readable, Style::Standard] {
        let Ok(json) = schema.decode(&framed, style, limits::SCHEMA_BYTES_MAX) else {
            return false;
        };
        assert!(
            !matches!(Json::parse(&json), Err(Error::Invalid(_))),
            "{json}"
        );
        // A decimal may exceed its precision, and Protobuf's indexes may name another message.
        let must_encode = style == Style::Standard && schema.kind() != SchemaType::Protobuf;
        let encoded = encode(index, &json, style);
        assert!(
            !(must_encode
                && matches!(&encoded, Err(Error::Invalid(why)) if !why.contains("precision"))),
            "{json}: {encoded:?}"
        );
    }
    true
}

#[test]
fn changed_seeds_keep_the_properties() {
    ringlog_base::fuzz::try_changed_seeds(&SCHEMAS[..2], 2000);
    // Linking is slow.
    ringlog_base::fuzz::try_changed_seeds(&SCHEMAS[2..4], 300);
    ringlog_base::fuzz::try_changed_seeds(&SCHEMAS[4..], 2000);
}
