//! Keys, values and headers as text, JSON or hex.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ringlog_client::Cluster;
use ringlog_client::admin::letters::Stored;
use ringlog_schemas::wire::{Framed, SchemaName};
use ringlog_schemas::{Schema, Style, hex};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::part::Part;
use super::schemas::{Found, Seeker};
use super::workers::Outcome;
use crate::limits::{CONSOLE_DECODE_MS_MAX, CONSOLE_SHOWN_BYTES_MAX};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Format {
    /// The first that fits of a schema, JSON, text and hex.
    #[default]
    Auto,
    Text,
    Hex,
}

/// Shows the records of one answer.
pub(super) struct View {
    format: Format,
    /// The most bytes of one key or value.
    room: usize,
    schemas: BTreeMap<(SchemaName, Part), (Found, Arc<Schema>)>,
    /// Later records are not decoded. The work for each one is bounded, but an answer has up to a thousand.
    deadline: Instant,
}

impl View {
    /// For an answer with up to `limit` records.
    pub(super) fn new(format: Format, limit: usize) -> View {
        View {
            format,
            room: CONSOLE_SHOWN_BYTES_MAX / limit,
            schemas: BTreeMap::new(),
            deadline: Instant::now(),
        }
    }

    /// Gets the schemas that these records of a topic name, as far as the visitor may see them.
    pub(super) fn find_schemas(
        &mut self,
        cluster: &mut Cluster,
        seeker: &Seeker,
        topic: &str,
        records: &mut dyn Iterator<Item = &Stored>,
    ) -> Outcome<()> {
        let mut names = BTreeSet::new();
        for record in records {
            for part in [Part::Key, Part::Value] {
                names.extend(part.framed(record).map(|it| (it.schema, part)));
            }
        }
        if names.is_empty() || self.format != Format::Auto {
            return Ok(());
        }
        let source = seeker.open(cluster)?;
        let all = source.find(topic, &names);
        self.deadline = Instant::now() + Duration::from_millis(CONSOLE_DECODE_MS_MAX);
        for (name, found) in all {
            if Instant::now() < self.deadline
                && let Some(schema) = source.parsed(&found)
            {
                self.schemas.insert(name, (found, schema));
            }
        }
        Ok(())
    }

    pub(super) fn data(&self, record: &Stored, part: Part) -> Option<Value> {
        let bytes = part.bytes(record)?;
        let decoded = part
            .framed(record)
            .and_then(|it| self.decoded(&it, part, bytes.len()));
        decoded.or_else(|| Some(plain(bytes, self.format, self.room)))
    }

    /// `None` unless all bytes fit the schema, and the JSON fits the room.
    fn decoded(&self, framed: &Framed<'_>, part: Part, size: usize) -> Option<Value> {
        let (found, schema) = self.schemas.get(&(framed.schema, part))?;
        (size <= self.room && Instant::now() < self.deadline).then_some(())?;
        Some(json!({
            "format": schema.kind().name().to_ascii_lowercase(),
            "text": schema.decode(framed, Style::Readable, self.room).ok()?,
            "size": size,
            "cut": false,
            "schema": found.version.id,
            "subject": (found.subject.len() <= self.room).then_some(&*found.subject),
            "version": found.version.number,
        }))
    }

    /// The beginning of a text from a record.
    pub(super) fn text<'a>(&self, text: &'a str) -> &'a str {
        &text[..text.floor_char_boundary(self.room)]
    }

    /// All headers of a record share the room of one value.
    pub(super) fn headers(&self, record: &Stored) -> Value {
        let room = self.room / record.headers.len().max(1);
        let headers = record.headers.iter().map(|(name, value)| {
            let name = String::from_utf8_lossy(&name[..name.len().min(room)]);
            let value = value.as_deref().map(|it| plain(it, self.format, room));
            json!({"name": name, "value": value})
        });
        headers.collect()
    }
}

/// JSON stays text, because a browser would round its large numbers.
fn plain(bytes: &[u8], format: Format, room: usize) -> Value {
    let shown = &bytes[..bytes.len().min(room)];
    let is_cut = shown.len() < bytes.len();
    let is_binary = |c: char| c.is_control() && !['\n', '\r', '\t', '\u{1b}'].contains(&c);
    let text = str::from_utf8(bytes).ok();
    let text = text.map(|text| &text[..text.floor_char_boundary(room)]);
    let (name, text) = match (format, text.filter(|text| !text.contains(is_binary))) {
        (Format::Auto, Some(text)) if !is_cut && is_json(text) => ("json", text.to_owned()),
        (Format::Auto, Some(text)) => ("text", text.to_owned()),
        (Format::Text, _) => ("text", String::from_utf8_lossy(shown).into_owned()),
        (Format::Auto | Format::Hex, _) => ("hex", hex(shown)),
    };
    json!({"format": name, "text": text, "size": bytes.len(), "cut": is_cut})
}

/// Only objects and arrays count. A key such as `4711` reads better as text.
fn is_json(text: &str) -> bool {
    text.trim_start().starts_with(['{', '[']) && serde_json::from_str::<IgnoredAny>(text).is_ok()
}

#[test]
fn bytes_get_the_first_format_that_fits() {
    for (bytes, format, expected) in [
        (
            &br#"{"a": 1}"#[..],
            Format::Auto,
            ("json", r#"{"a": 1}"#, false),
        ),
        (
            br#"{"a": 123}"#,
            Format::Auto,
            ("text", r#"{"a": 12"#, true),
        ),
        (b"4711", Format::Auto, ("text", "4711", false)),
        (
            "1234567é".as_bytes(),
            Format::Auto,
            ("text", "1234567", true),
        ),
        (b"\0\0\0\x2a", Format::Auto, ("hex", "0000002a", false)),
        (b"a\xff", Format::Auto, ("hex", "61ff", false)),
        (b"a\xff", Format::Text, ("text", "a\u{fffd}", false)),
        (b"[]", Format::Hex, ("hex", "5b5d", false)),
    ] {
        let (name, text, cut) = expected;
        let expected = json!({"format": name, "text": text, "size": bytes.len(), "cut": cut});
        assert_eq!(plain(bytes, format, 8), expected);
    }
}
