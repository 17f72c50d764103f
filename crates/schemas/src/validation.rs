//! What a broker needs to validate a produced record. Serializers differ in how they write some records, and each way is valid.

use crate::wire::Framed;
use crate::{Budget, Parsed, Result, Schema};

#[doc(hidden)]
impl Schema {
    /// Like [`Schema::check`], but also accepts the encodings that only some serializers write.
    pub fn validate(&self, framed: &Framed<'_>, budget: &mut Budget) -> Result<()> {
        budget.allow_for(self.text_bytes);
        match &self.parsed {
            // If the whole schema is `bytes`, Confluent's serializers write the value without its length.
            Parsed::Avro(schema) if schema.is_bytes() => Ok(()),
            Parsed::Protobuf(schema) => schema.check_any_reading(framed, budget),
            _ => self.check(framed, budget),
        }
    }

    /// The name from which a record-name strategy derives this record's subject: the full name of the Avro type or of the Protobuf
    /// message, or the title of the JSON Schema. There are several names if the record's message indexes are ambiguous.
    pub fn record_names(&self, framed: &Framed<'_>) -> Result<Vec<String>> {
        match &self.parsed {
            Parsed::Protobuf(schema) => Ok(schema.message_names(&framed.message()?.0)),
            _ => Ok(Vec::from_iter(self.name())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SchemaType::{Avro, Json, Protobuf};
    use crate::wire::prefix;

    /// Whether the record is valid, and its names.
    fn judge(schema: &Schema, payload: &[u8]) -> (bool, String) {
        let record = [&prefix(1), payload].concat();
        let framed = Framed::of(&record, None).unwrap();
        let validated = schema.validate(&framed, &mut Budget::for_values(record.len()));
        (
            validated.is_ok(),
            schema.record_names(&framed).unwrap().join(" "),
        )
    }

    #[test]
    fn avro_bytes_need_no_length() {
        assert_eq!(judge(&Avro.of("'bytes'"), b"raw"), (true, String::new()));
        assert!(!judge(&Avro.of("['bytes']"), b"\0raw").0);
    }

    #[test]
    fn each_format_names_its_records() {
        let avro = Avro.of("{'type':'record','name':'A','namespace':'n','fields':[]}");
        assert_eq!(judge(&avro, b""), (true, "n.A".to_owned()));
        assert_eq!(
            judge(&Json.of("{'title':'T'}"), b"1"),
            (true, "T".to_owned())
        );
    }

    #[test]
    fn message_indexes_may_count_map_entries() {
        let schema = Protobuf.of(
            "syntax = 'proto3'; package p; message First {}
             message Outer { map<string, string> m = 1; message A { int32 a = 1; } message B { string b = 1; } }",
        );
        // To protoc, the indexes 1 and 1 mean A, because the map's entry comes first. To Java, they mean B.
        for (payload, is_valid, names) in [
            (&b"\x04\x02\x02\x08\x07"[..], true, "p.Outer.B p.Outer.A"),
            (b"\x04\x02\x02\x0a\x01b", true, "p.Outer.B p.Outer.A"),
            (b"\x04\x02\x02\x0d\0\0\0\0", false, "p.Outer.B p.Outer.A"),
            (b"\x04\x02\x00\x0a\x01b", false, "p.Outer.A"),
            (b"\x04\x02\x04\x0a\x01b", true, "p.Outer.B"),
            (b"\x04\x02\x06", false, ""),
            (b"\0", true, "p.First"),
        ] {
            assert_eq!(
                judge(&schema, payload),
                (is_valid, names.to_owned()),
                "{payload:?}"
            );
        }
    }
}
