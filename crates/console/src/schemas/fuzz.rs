//! Fuzz entries of schemas and their records. The parts of an input are a schema and a record.

use serde::de::IgnoredAny;

use super::{Entry, Schemas};
use crate::base::fuzz::{Parser, joined, parts};

const ROOM_BYTES: usize = 4096;

const AVRO: &str = r#"{"type":"record","name":"A","namespace":"n","fields":[{"name":"i","type":"long"},
{"name":"e","type":{"type":"enum","name":"E","symbols":["X","Y"]}},
{"name":"m","type":{"type":"map","values":{"type":"array","items":"boolean"}}},
{"name":"f","type":{"type":"fixed","name":"F","size":2}},{"name":"u","type":["null","n.A","bytes","double"]}]}"#;

const PROTO: &str = r#"syntax = "proto3"; package p; enum E { X = 0; Y = 1 [a = "]"]; } // b
message A { message B { sint32 c = 1; } int64 i = 1; repeated B b = 2; .p.E e = 3; /* d */
repeated float f = 4; map<int32, A> m = 5; oneof o { string s = 6; other.T t = 7; } }"#;

pub const SCHEMAS: &[Parser] = &[
    Parser {
        entry: |bytes| fuzz_schema("AVRO", bytes).is_some(),
        seeds: || {
            let record = b"\x53\x02\x02\x02k\x01\x02\x01\x00\x00ab\x02\x00\x00\x00cd\x04\x02z";
            vec![
                joined(&[AVRO.as_bytes(), record]),
                joined(&[&br#"["string","float"]"#[..], b"\x00\x08text"]),
                joined(&[
                    &br#"{"type":"bytes","logicalType":"decimal","scale":2}"#[..],
                    b"\x04\x01\x33",
                ]),
                joined(&[
                    &br#"{"type":"long","logicalType":"timestamp-micros"}"#[..],
                    b"\x53",
                ]),
            ]
        },
    },
    Parser {
        entry: |bytes| fuzz_schema("PROTOBUF", bytes).is_some(),
        seeds: || {
            let record = b"\x00\x08\x2a\x12\x02\x08\x03\x18\x01\x22\x04\x00\x00\x80\x3f\
                \x2a\x07\x08\x01\x12\x03\x32\x01t\x3a\x02\x08\x07\x50\x09";
            vec![joined(&[PROTO.as_bytes(), record])]
        },
    },
    Parser {
        entry: |bytes| fuzz_schema("JSON", bytes).is_some(),
        seeds: || vec![joined(&["{}", r#"{"a": [1, "b"]}"#])],
    },
];

/// A record becomes JSON that fits its room, or nothing.
fn fuzz_schema(kind: &str, bytes: &[u8]) -> Option<()> {
    let [schema, record] = parts(bytes)[..] else {
        return None;
    };
    let entry = Entry {
        id: 1,
        schema: str::from_utf8(schema).ok()?.to_owned(),
        kind: Some(kind.to_owned()),
    };
    let schemas = Schemas([(entry.id, entry.schema()?)].into());
    let (_, _, json) = schemas.decode(&[&[0, 0, 0, 0, 1], record].concat(), ROOM_BYTES)?;
    assert!(json.len() <= ROOM_BYTES);
    assert!(serde_json::from_str::<IgnoredAny>(&json).is_ok(), "{json}");
    Some(())
}

#[test]
fn changed_schemas_and_records_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(SCHEMAS, 3000);
}
