//! The keys and values of the topic, as Confluent's registry writes them.

use std::borrow::Cow;
use std::fmt::{self, Write};
use std::sync::Arc;

use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use crate::content::{Content, Reference, Version};
use crate::contract::Contract;
use crate::names::{self, DEFAULT_CONTEXT};
use crate::schemas::SchemaType;
use crate::schemas::json::write_string;

/// The header with the highest id that a context has had. Every registry passes over headers, but not over unknown fields.
pub(crate) const HIGHEST_ID: &[u8] = b"ringlog-highest-id";

/// What a record is about. Several spellings of a key can mean the same.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Key {
    /// A subject, or the scope of a context.
    pub subject: Arc<str>,
    pub kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Kind {
    Schema(i32),
    DeleteSubject,
    ClearSubject,
    Config,
    Mode,
    Context,
    Noop,
}

/// A record to write.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Entry {
    pub key: Vec<u8>,
    pub value: Option<String>,
    pub highest_id: Option<i32>,
}

impl Key {
    pub(crate) fn new(subject: &str, kind: Kind) -> Key {
        Key {
            subject: subject.into(),
            kind,
        }
    }

    /// `Ok(None)` for a type that this registry does not have.
    pub(crate) fn parse(bytes: &[u8]) -> serde_json::Result<Option<Key>> {
        Ok(Key::with_claim(bytes)?.map(|it| it.0))
    }

    /// Redpanda's keys also have the offset that their writer expected.
    pub(crate) fn with_claim(bytes: &[u8]) -> serde_json::Result<Option<(Key, Option<i64>)>> {
        #[derive(Deserialize)]
        struct Fields<'a> {
            #[serde(borrow)]
            keytype: Cow<'a, str>,
            subject: Option<String>,
            version: Option<i32>,
            context: Option<String>,
            seq: Option<i64>,
            node: Option<i64>,
        }
        let fields: Fields<'_> = serde_json::from_slice(bytes)?;
        let subject = fields.subject.unwrap_or_default();
        let (kind, subject) = match (&*fields.keytype, fields.version, fields.context) {
            ("SCHEMA", Some(version), _) => (Kind::Schema(version), subject),
            ("DELETE_SUBJECT", ..) => (Kind::DeleteSubject, subject),
            ("CLEAR_SUBJECT", ..) => (Kind::ClearSubject, subject),
            ("CONFIG", ..) => (Kind::Config, subject),
            ("MODE", ..) => (Kind::Mode, subject),
            ("CONTEXT", _, Some(context)) => (Kind::Context, names::within(&context, "")),
            _ => return Ok(None),
        };
        Ok(Some((
            Key::new(&names::within(DEFAULT_CONTEXT, &subject), kind),
            fields.seq.filter(|_| fields.node.is_some()),
        )))
    }

    /// The usual spelling.
    pub(crate) fn spelling(&self) -> Vec<u8> {
        let name = match self.kind {
            Kind::Schema(_) => "SCHEMA",
            Kind::DeleteSubject => "DELETE_SUBJECT",
            Kind::ClearSubject => "CLEAR_SUBJECT",
            Kind::Config => "CONFIG",
            Kind::Mode => "MODE",
            Kind::Context => "CONTEXT",
            Kind::Noop => "NOOP",
        };
        let mut out = String::with_capacity(64 + self.subject.len());
        out.extend(["{\"keytype\":\"", name, "\","]);
        self.write_subject(&mut out);
        match self.kind {
            Kind::Schema(version) => _ = write!(out, ",\"version\":{version},\"magic\":1}}"),
            _ => out.push_str(",\"magic\":0}"),
        }
        out.into_bytes()
    }

    fn write_subject(&self, out: &mut String) {
        if self.kind == Kind::Context {
            out.push_str("\"tenant\":\"default\",\"context\":");
            write_string(names::split(&self.subject).0, out);
        } else if self.subject.is_empty() {
            out.push_str("\"subject\":null");
        } else {
            out.push_str("\"subject\":");
            write_string(&self.subject, out);
        }
    }

    /// The record whose value has the subject and these fields.
    pub(crate) fn with(&self, fields: &Map<String, Value>) -> Entry {
        let mut out = String::from("{");
        // Redpanda's reader takes no null there.
        if !self.subject.is_empty() {
            self.write_subject(&mut out);
        }
        for (name, value) in fields {
            _ = write!(
                out,
                "{}{}:{value}",
                if out.len() > 1 { "," } else { "" },
                Value::from(&**name)
            );
        }
        Entry {
            key: self.spelling(),
            value: Some(out + "}"),
            highest_id: None,
        }
    }
}

impl Entry {
    pub(crate) fn tombstone(key: Vec<u8>) -> Entry {
        Entry {
            key,
            value: None,
            highest_id: None,
        }
    }

    /// Parses the value as a replay does. Valid JSON can fail there: `serde_json` limits the depth, and reserves one key.
    pub(crate) fn check_readable(&self) -> serde_json::Result<()> {
        let Some(value) = &self.value else {
            return Ok(());
        };
        match Key::parse(&self.key)?.map(|it| it.kind) {
            Some(Kind::Schema(_)) => serde_json::from_str::<SchemaValue>(value).map(drop),
            _ => serde_json::from_str::<Map<String, Value>>(value).map(drop),
        }
    }

    /// A record that every registry passes over.
    pub(crate) fn nothing() -> Entry {
        Entry::tombstone(Key::new("", Kind::Noop).spelling())
    }

    pub(crate) fn of_version(subject: &str, version: &Version) -> Entry {
        let (key, content) = (
            Key::new(subject, Kind::Schema(version.number)),
            &version.content,
        );
        let mut out = String::from("{");
        key.write_subject(&mut out);
        _ = write!(out, ",\"version\":{},\"id\":{}", version.number, version.id);
        if content.kind() != Some(SchemaType::Avro) {
            out.push_str(",\"schemaType\":");
            write_string(&content.type_name, &mut out);
        }
        content.write_members(&content.text, &mut out);
        _ = write!(
            out,
            ",\"deleted\":{}{}}}",
            version.is_deleted, version.unknown_fields
        );
        Entry {
            key: key.spelling(),
            value: Some(out),
            highest_id: None,
        }
    }
}

/// The value of a schema's record. The key has the subject and the version.
#[derive(Default)]
pub(crate) struct SchemaValue {
    pub id: Option<i32>,
    pub is_deleted: bool,
    /// As JSON, each after a comma. A soft deletion writes them again.
    pub unknown_fields: String,
    type_name: Option<String>,
    /// True if the type follows the text. Karapace writes that order, and Confluent's registry the other.
    is_type_last: bool,
    text: Option<String>,
    references: Option<Vec<Reference>>,
    metadata: Option<Value>,
    rules: Option<Value>,
}

impl SchemaValue {
    pub(crate) fn take_content(&mut self) -> Option<Content> {
        let contract = Contract::new(self.metadata.take(), self.rules.take());
        let type_name = self.type_name.as_deref().unwrap_or(SchemaType::Avro.name());
        let text = self.text.take()?;
        let has_reordered_keys = match SchemaType::by_name(type_name) {
            // Java's Avro begins each type with this key.
            Some(SchemaType::Avro) => text
                .split_once('{')
                .is_some_and(|it| !it.1.starts_with("\"type\"")),
            Some(SchemaType::Json) => self.is_type_last,
            _ => false,
        };
        let references = self.references.take().unwrap_or_default();
        Some(Content {
            has_reordered_keys,
            ..Content::new(type_name, text, references, contract)
        })
    }
}

/// The id in a value whose other fields cannot be read.
pub(crate) fn id_in(value: &[u8]) -> Option<i32> {
    serde_json::from_slice::<Value>(value).ok()?["id"]
        .as_i64()?
        .try_into()
        .ok()
}

/// A derived reader that keeps unknown fields would copy each value twice.
impl<'de> Deserialize<'de> for SchemaValue {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<SchemaValue, D::Error> {
        input.deserialize_map(SchemaValue::default())
    }
}

impl<'de> Visitor<'de> for SchemaValue {
    type Value = SchemaValue;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with a schema")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<SchemaValue, A::Error> {
        while let Some(name) = fields.next_key::<String>()? {
            match &*name {
                "id" => self.id = fields.next_value()?,
                "deleted" => self.is_deleted = fields.next_value::<Option<bool>>()? == Some(true),
                "schemaType" => {
                    (self.type_name, self.is_type_last) =
                        (fields.next_value()?, self.text.is_some());
                }
                "schema" => self.text = fields.next_value()?,
                "references" => self.references = fields.next_value()?,
                "metadata" => self.metadata = fields.next_value()?,
                "ruleSet" => self.rules = fields.next_value()?,
                "subject" | "version" => _ = fields.next_value::<&RawValue>()?,
                _ => {
                    _ = write!(
                        self.unknown_fields,
                        ",{}:{}",
                        Value::from(name),
                        fields.next_value::<&RawValue>()?
                    )
                }
            }
        }
        Ok(self)
    }
}
