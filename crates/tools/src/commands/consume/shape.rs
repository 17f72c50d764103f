//! The ways to print a record.

use std::collections::BTreeMap;
use std::io::Write;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ringlog_client::values;
use serde_json::{Value, json};
use thiserror::Error;

use super::decode::Decoded;
use crate::protocol::records::{BatchView, Record};
use crate::schemas::wire::SchemaName;

/// A record in its place.
pub(super) struct Placed<'a> {
    pub topic: &'a str,
    /// The number of the topic's partitions.
    pub partitions: usize,
    pub partition: i32,
    pub batch: &'a BatchView<'a>,
    pub record: &'a Record<'a>,
}

/// A format string, in parts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Format(Vec<Part>);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Part {
    Char(char),
    Topic,
    Partition,
    Offset,
    Millis,
    Date,
    Key,
    KeyBytes,
    Value,
    ValueBytes,
    Headers,
}

/// The letters of kcat and of rpk, which differ for the value.
const FIELDS: [(char, Part); 13] = [
    ('t', Part::Topic),
    ('p', Part::Partition),
    ('o', Part::Offset),
    ('T', Part::Millis),
    ('d', Part::Date),
    ('k', Part::Key),
    ('K', Part::KeyBytes),
    ('v', Part::Value),
    ('s', Part::Value),
    ('V', Part::ValueBytes),
    ('S', Part::ValueBytes),
    ('h', Part::Headers),
    ('%', Part::Char('%')),
];

const ESCAPES: [(char, Part); 5] = [
    ('n', Part::Char('\n')),
    ('t', Part::Char('\t')),
    ('r', Part::Char('\r')),
    ('0', Part::Char('\0')),
    ('\\', Part::Char('\\')),
];

/// A `%` or a backslash that is not followed by one of the `known` characters.
#[derive(PartialEq, Eq, Debug, Error)]
#[error("{first}{} is not a known placeholder or escape: use one of {}", String::from_iter(*second), spellings(*first, known))]
pub(super) struct UnknownPlaceholder {
    first: char,
    second: Option<char>,
    known: &'static [(char, Part)],
}

fn spellings(first: char, known: &[(char, Part)]) -> String {
    Vec::from_iter(known.iter().map(|it| format!("{first}{}", it.0))).join(" ")
}

impl Format {
    pub(super) fn parse(text: &str) -> Result<Format, UnknownPlaceholder> {
        let (mut parts, mut chars) = (Vec::new(), text.chars());
        while let Some(first) = chars.next() {
            let known: &[_] = match first {
                '%' => &FIELDS,
                '\\' => &ESCAPES,
                _ => {
                    parts.push(Part::Char(first));
                    continue;
                }
            };
            let second = chars.next();
            let Some((_, part)) = known.iter().find(|it| Some(it.0) == second) else {
                return Err(UnknownPlaceholder {
                    first,
                    second,
                    known,
                });
            };
            parts.push(*part);
        }
        Ok(Format(parts))
    }

    /// The value on a line, after the key and this separator if there is one.
    pub(super) fn plain(separator: Option<&str>) -> Format {
        let key = separator
            .into_iter()
            .flat_map(|it| [Part::Key].into_iter().chain(it.chars().map(Part::Char)));
        Format(key.chain([Part::Value, Part::Char('\n')]).collect())
    }

    pub(super) fn write(&self, it: &Placed<'_>, out: &mut Vec<u8>) {
        let length = |bytes: Option<&[u8]>| bytes.map_or(-1, |it| it.len() as i64);
        for part in &self.0 {
            // A vector takes all bytes.
            let _ = match part {
                Part::Char(char) => out.write_all(char.encode_utf8(&mut [0; 4]).as_bytes()),
                Part::Topic => out.write_all(it.topic.as_bytes()),
                Part::Partition => write!(out, "{}", it.partition),
                Part::Offset => write!(out, "{}", it.batch.offset_of(it.record).0),
                Part::Millis => write!(out, "{}", it.batch.timestamp_of(it.record).0),
                Part::Date => {
                    out.write_all(values::date(it.batch.timestamp_of(it.record).0).as_bytes())
                }
                Part::Key => out.write_all(it.record.key.unwrap_or_default()),
                Part::KeyBytes => write!(out, "{}", length(it.record.key)),
                Part::Value => out.write_all(it.record.value.unwrap_or_default()),
                Part::ValueBytes => write!(out, "{}", length(it.record.value)),
                Part::Headers => {
                    let headers = it.record.headers.iter();
                    let headers =
                        headers.map(|it| [it.key, it.value.unwrap_or_default()].join(&b'='));
                    out.write_all(&Vec::from_iter(headers).join(&b','))
                }
            };
        }
    }
}

/// A line that `ringlog produce --json` turns into the same record. What is decoded needs `--subject` there.
pub(super) fn write_json(
    it: &Placed<'_>,
    decoded: Option<&Decoded>,
    with_topic: bool,
    out: &mut Vec<u8>,
) {
    let exact = |bytes: &[u8]| match str::from_utf8(bytes) {
        Ok(text) => json!(text),
        Err(_) => json!({ "base64": BASE64_STANDARD.encode(bytes) }),
    };
    let headers = it.record.headers.iter();
    let headers = headers.map(|header| json!([exact(header.key), header.value.map(exact)]));
    let mut object = json!({
        "partition": it.partition,
        "partitions": it.partitions,
        "offset": it.batch.offset_of(it.record).0,
        "time": values::date(it.batch.timestamp_of(it.record).0),
        "key": it.record.key.map(exact),
        "value": it.record.value.map(exact),
        "headers": headers.collect::<Value>(),
    });
    if with_topic {
        object["topic"] = it.topic.into();
    }
    let Some(decoded) = decoded else {
        return out.extend(format!("{object}\n").as_bytes());
    };
    // Parsed and printed again, the JSON would lose digits and the order of its fields.
    let fields = object.as_object().into_iter().flatten();
    let mut fields = BTreeMap::from_iter(fields.map(|(name, it)| (name.clone(), it.to_string())));
    for (side, decoded) in ["key", "value"].into_iter().zip(&decoded.0) {
        let id = decoded.as_ref().map(|it| match it.0 {
            SchemaName::Id(id) => json!(id),
            SchemaName::Guid(guid) => json!(guid.to_string()),
        });
        fields.insert(format!("{side}_schema_id"), json!(id).to_string());
        fields.extend(decoded.as_ref().map(|it| (side.to_owned(), it.1.clone())));
    }
    let fields = Vec::from_iter(fields.iter().map(|(name, it)| format!("\"{name}\":{it}")));
    out.extend(format!("{{{}}}\n", fields.join(",")).as_bytes());
}

/// Any text with its signs doubled is a format that stands for that text.
#[cfg(any(test, fuzzing))]
pub(in crate::commands) fn fuzz_format([text]: [&str; 1]) -> bool {
    let doubled = text.replace('%', "%%").replace('\\', "\\\\");
    assert_eq!(
        Format::parse(&doubled),
        Ok(Format(text.chars().map(Part::Char).collect()))
    );
    Format::parse(text).is_ok()
}

#[test]
fn a_format_has_the_letters_of_kcat_and_rpk() {
    use crate::base::{Offset, TimestampMs};
    use crate::protocol::records::{BatchBuilder, Header};
    let headers =
        [(&b"a"[..], Some(&b"1"[..])), (b"b", None)].map(|(key, value)| Header { key, value });
    let mut builder = BatchBuilder::new().base_offset(Offset(7));
    let bytes = builder
        .push(TimestampMs(1000), None, Some(b"\xffv"), &headers)
        .build()
        .unwrap();
    let batch = BatchView::first(&bytes).unwrap();
    let record = batch.records(batch.payload()).next().unwrap().unwrap();
    let placed = Placed {
        topic: "t",
        partitions: 4,
        partition: 3,
        batch: &batch,
        record: &record,
    };
    let mut out = Vec::new();
    Format::parse(r"%t/%p@%o\t%T %d [%k] %K %v%s %V%S %h 100%%\n")
        .unwrap()
        .write(&placed, &mut out);
    assert_eq!(
        out,
        b"t/3@7\t1000 1970-01-01T00:00:01.000Z [] -1 \xffv\xffv 22 a=1,b= 100%\n"
    );
    for wrong in ["%x", "%", r"\q", "\\"] {
        assert!(
            Format::parse(wrong)
                .unwrap_err()
                .to_string()
                .starts_with(wrong),
            "{wrong}"
        );
    }
}
