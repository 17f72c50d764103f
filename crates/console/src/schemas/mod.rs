//! Shows Avro and Protobuf as JSON. A record names its schema in Confluent's wire format: a zero byte, then the id.
//!
//! The schemas come from `_schemas`, where the registries of Confluent and Redpanda, and Karapace, keep them. The console
//! reads that topic as its visitor, so it needs neither the address of a registry nor a login there.

mod avro;
mod decoder;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod logical;
mod proto_file;
mod protobuf;

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::scan::{Direction, Scan};
use crate::base::CollectMap;
use crate::limits::{CONSOLE_ROWS_MAX, CONSOLE_SCHEMA_BYTES_MAX, CONSOLE_SCHEMAS_MAX};
use crate::net::client::ClientError;
use crate::protocol::records::Record;
use crate::tools::cluster::CommandError;
use crate::tools::cluster::letters::{Extent, Stored};
use crate::tools::cluster::nodes::Cluster;
use decoder::Decoder;
pub(super) use decoder::hex;

const TOPIC: &str = "_schemas";

/// Schemas by their ids.
#[derive(Default)]
pub(super) struct Schemas(BTreeMap<u32, Schema>);

enum Schema {
    Avro(avro::Schema),
    Protobuf(proto_file::File),
    Json,
}

/// The value of a record of the registry.
#[derive(Deserialize)]
struct Entry {
    id: u32,
    schema: String,
    /// Avro has none.
    #[serde(rename = "schemaType")]
    kind: Option<String>,
}

impl Entry {
    fn parse(value: Option<&[u8]>) -> Option<Entry> {
        serde_json::from_slice(value?).ok()
    }

    fn schema(&self) -> Option<Schema> {
        (self.schema.len() <= CONSOLE_SCHEMA_BYTES_MAX).then_some(())?;
        match self.kind.as_deref() {
            None | Some("AVRO") => avro::Schema::parse(&self.schema).map(Schema::Avro),
            Some("PROTOBUF") => proto_file::File::parse(&self.schema).map(Schema::Protobuf),
            Some("JSON") => Some(Schema::Json),
            Some(_) => None,
        }
    }
}

/// The id of the schema, and the bytes after it.
fn unframe(bytes: &[u8]) -> Option<(u32, &[u8])> {
    let (id, rest) = bytes.strip_prefix(&[0])?.split_first_chunk()?;
    Some((u32::from_be_bytes(*id), rest)).filter(|(id, _)| *id > 0)
}

impl Schemas {
    /// The schemas that these keys and values name. There are none without the topic, or without the right to read it.
    pub(super) fn read<'a>(
        cluster: &mut Cluster,
        data: impl Iterator<Item = &'a [u8]>,
    ) -> Result<Schemas, CommandError> {
        let ids: BTreeSet<u32> = data.filter_map(unframe).map(|(id, _)| id).collect();
        if ids.is_empty() {
            return Ok(Schemas::default());
        }
        let records = match registered(cluster, &ids) {
            Err(CommandError::Client(
                ClientError::Unknown { .. } | ClientError::Refused { .. },
            )) => Vec::new(),
            records => records?,
        };
        // Each subject with the same schema has a record.
        let entries = records
            .iter()
            .filter_map(|it| Entry::parse(it.value.as_deref()));
        let entries = entries.map(|entry| (entry.id, entry)).collect_map();
        let schemas = entries
            .values()
            .filter_map(|it| Some((it.id, it.schema()?)));
        Ok(Schemas(schemas.take(CONSOLE_SCHEMAS_MAX).collect_map()))
    }

    /// The name of the format, the id of the schema, and JSON. `None` unless all bytes fit, and the JSON fits `room`.
    pub(super) fn decode(&self, bytes: &[u8], room: usize) -> Option<(&'static str, u32, String)> {
        let (id, bytes) = unframe(bytes).filter(|_| bytes.len() <= room)?;
        let mut decoder = Decoder::new(bytes, room);
        let format = match self.0.get(&id)? {
            Schema::Avro(schema) => schema.decode(&mut decoder).map(|()| "avro"),
            Schema::Protobuf(file) => protobuf::decode(file, &mut decoder).map(|()| "protobuf"),
            Schema::Json => decoder.json().map(|()| "json"),
        };
        Some((format?, id, decoder.finish()?))
    }
}

/// The registry's records for these ids.
fn registered(cluster: &mut Cluster, ids: &BTreeSet<u32>) -> Result<Vec<Stored>, CommandError> {
    let topic = cluster.topic(TOPIC)?;
    let mut ranges = Extent::of(cluster, &topic)?.offsets;
    let is_wanted = |it: &Record<'_>| Entry::parse(it.value).is_some_and(|it| ids.contains(&it.id));
    Scan::new(&topic, Direction::Forwards, CONSOLE_ROWS_MAX, &is_wanted).run(cluster, &mut ranges)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const AVRO: &str = r#"{"type": "record", "name": "Order", "namespace": "shop", "fields": [
        {"name": "id", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}},
        {"name": "tags", "type": {"type": "map", "values": {"type": "array", "items": "null"}}},
        {"name": "price", "type": "float"},
        {"name": "next", "type": ["null", "shop.Order", "State", "string"]}]}"#;

    const PROTO: &str = r#"syntax = "proto3"; package shop; // message Wrong {
        import "other.proto"; option go_package = "a;b";
        enum State { NEW = 0; PAID = 1 [deprecated = true]; }
        message Empty {}
        message Order {
            message Item { sint32 count = 1; }
            reserved 9; /* } */
            int64 id = 1; repeated Item items = 2; .shop.State state = 3 [(a) = {b: "}"}];
            repeated uint32 sizes = 4; map<string, Order> parts = 5;
            oneof note { string text = 6; other.Time time = 7; }
        }"#;

    fn decode(id: u8, bytes: &[u8]) -> Option<String> {
        let schemas = [
            (1, Schema::Avro(avro::Schema::parse(AVRO).unwrap())),
            (2, Schema::Protobuf(proto_file::File::parse(PROTO).unwrap())),
            (3, Schema::Json),
        ];
        let framed = [&[0, 0, 0, 0, id], bytes].concat();
        let decoded = Schemas(schemas.into()).decode(&framed, 10_000);
        decoded.map(|(_, _, text)| text)
    }

    #[test]
    fn records_become_json() {
        let order = b"\x53\x02\x01\x08\x02a\x04\x00\x00\xcd\xcc\x8c\x3f\x04\x00";
        let expected = r#"{"id":"1969-12-31T23:59:59.958Z","state":"PAID","tags":{"a":[null,null]},"price":1.1,"next":"NEW"}"#;
        assert_eq!(decode(1, order).as_deref(), Some(expected));
        let order = b"\x02\x02\x08\x2a\x12\x02\x08\x03\x18\x01\x12\x00\x22\x02\x01\x02\x20\x03\
                      \x2a\x08\x0a\x01k\x12\x03\x32\x01t\x3a\x02\x08\x07\x50\x09";
        let expected = r#"{"id":42,"items":[{"count":-2},{}],"state":"PAID","sizes":[1,2,3],"parts":{"k":{"text":"t"}},"time":{"1":7},"10":9}"#;
        assert_eq!(decode(2, order).as_deref(), Some(expected));
        assert_eq!(
            decode(2, b"\x04\x02\x00\x08\x01").as_deref(),
            Some(r#"{"count":-1}"#)
        );
        assert_eq!(decode(2, b"\x00").as_deref(), Some("{}"));
        assert_eq!(decode(3, b"[1]").as_deref(), Some("[1]"));
    }

    #[test]
    fn hostile_records_are_not_decoded() {
        let endless_nulls = b"\x00\x00\x02\x00\xfe\xff\xff\xff\xff\xff\xff\xff\x7f";
        let deep = b"\x00\x00\x00\0\0\0\0\x02".repeat(200);
        let too_long = b"\x00\x00\x00\0\0\0\0\x00\x00";
        for bytes in [&endless_nulls[..], &deep, too_long, b""] {
            assert_eq!(decode(1, bytes), None);
        }
        assert_eq!(decode(4, b"[1]"), None);
        assert!(proto_file::File::parse(&"message A {".repeat(100_000)).is_none());
    }

    #[test]
    fn a_huge_schema_is_not_parsed() {
        let entry = |spaces: usize| Entry {
            id: 1,
            schema: format!("{}\"long\"", " ".repeat(spaces)),
            kind: None,
        };
        assert!(entry(1).schema().is_some());
        assert!(entry(CONSOLE_SCHEMA_BYTES_MAX).schema().is_none());
    }

    proptest! {
        #[test]
        fn random_records_give_json_or_nothing(id in 1..=3_u8, bytes in prop::collection::vec(prop_oneof![0..12_u8, any::<u8>()], 0..24)) {
            if let Some(text) = decode(id, &bytes) {
                prop_assert!(serde_json::from_str::<serde::de::IgnoredAny>(&text).is_ok(), "{text}");
            }
        }

        #[test]
        fn random_schemas_do_no_harm(text in r#"(message|enum|oneof|map|A|1|é|/\*|//|[ {}<>=;,."\[\]\\])*"#) {
            proto_file::File::parse(&text);
        }
    }
}
