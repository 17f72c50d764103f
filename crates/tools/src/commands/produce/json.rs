//! A line of `ringlog produce --json`. Keys and values are never parsed and printed again, so they keep each digit, and the
//! order of their fields.

use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ringlog_client::records::{Headers, Line};
use ringlog_client::values::timestamp;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::Kept;
use super::encode::{Encoders, EncodingError};
use super::error::{FieldError, RecordError};

/// The fields that `ringlog consume --json` prints.
const FIELDS: [&str; 7] = [
    "key",
    "value",
    "headers",
    "partition",
    "time",
    "offset",
    "partitions",
];

/// A record, and the fields of its line that are not in it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Parsed {
    pub line: Line,
    /// Each name, with the reason.
    pub left_out: Vec<(String, String)>,
    /// The fields of `ringlog consume` that the record gets anew.
    pub unused: Vec<&'static str>,
}

/// `partitions` is the number of those of the topic. In one of another size, a kept partition would split the records of a key.
pub(super) fn parse(
    text: &[u8],
    kept: &[Kept],
    partitions: u32,
    encoders: &Encoders,
) -> Result<Parsed, RecordError> {
    let Fields(mut fields) = serde_json::from_slice(text).map_err(|why| match why.is_syntax() {
        true => RecordError::JsonSyntax { why },
        false => RecordError::NotAnObject,
    })?;
    // A record without a value deletes its key from a compacted topic, so the line must ask for that.
    if !fields.iter().any(|(name, _)| name == "value") {
        return Err(RecordError::NoValue);
    }
    let mut parsed = Parsed::default();
    let encoded = encode(&mut fields, encoders, &mut parsed)?;
    let last = FIELDS.map(|known| fields.iter().rposition(|(name, _)| name == known));
    let of_source = last[6].and_then(|at| fields[at].1.get().parse::<u32>().ok());
    let is_copy = kept.is_empty() && of_source.is_some();
    let is_anew = |name: &str| match name {
        "partition" if is_copy => of_source != Some(partitions),
        "partition" => !kept.contains(&Kept::Partition),
        "time" => !is_copy && !kept.contains(&Kept::Time),
        _ => name == "offset",
    };
    for (at, (name, raw)) in fields.iter().enumerate() {
        if let Some(known) = FIELDS.iter().position(|it| it == name) {
            if last[known] != Some(at) {
                let why = "it appears more than once, and only the last value is used";
                parsed.left_out.push((name.clone(), why.into()));
                continue;
            }
            if of_source.is_some() && (name == "partitions" || is_copy && name == "offset") {
                continue;
            }
            if is_anew(name) {
                parsed.unused.push(FIELDS[known]);
                continue;
            }
        }
        let left_out = set(&mut parsed.line, name, raw);
        let left_out = left_out.map_err(|why| RecordError::Field {
            name: name.clone(),
            why,
        })?;
        // A record without its key or its headers would be wrong for good.
        let is_meant = |(known, at): &(&&str, Option<usize>)| {
            at.is_none() && strsim::osa_distance(&name.to_lowercase(), known) <= 1
        };
        let left_out = left_out.map(|why| match FIELDS[..3].iter().zip(last).find(is_meant) {
            Some((meant, _)) => (name.clone(), format!("you may mean {meant:?}")),
            None => (name.clone(), why),
        });
        parsed.left_out.extend(left_out);
    }
    let Line {
        key,
        value,
        headers,
        ..
    } = &mut parsed.line;
    for ((encoder, bytes), field) in encoders.iter().zip(encoded).zip([key, value]) {
        if let Some(encoder) = encoder {
            *field = bytes;
            headers.retain(|it| it.0 != encoder.header);
        }
    }
    Ok(parsed)
}

/// The key and the value by their subjects. Takes them out of the fields, with the ids of `ringlog consume --decode`.
fn encode(
    fields: &mut Vec<(String, &RawValue)>,
    encoders: &Encoders,
    parsed: &mut Parsed,
) -> Result<[Option<Vec<u8>>; 2], EncodingError> {
    let mut encoded = [None, None];
    if encoders.iter().all(Option::is_none) {
        return Ok(encoded);
    }
    let sides = [
        ("key_schema_id", "--key-subject"),
        ("value_schema_id", "--subject"),
    ];
    for (((id, flag), encoder), bytes) in sides.into_iter().zip(encoders).zip(&mut encoded) {
        let was_decoded = fields.iter().any(|it| it.0 == id && it.1.get() != "null");
        fields.retain(|it| it.0 != id);
        match encoder {
            Some(encoder) => {
                if let Some((_, raw)) = fields.iter_mut().rfind(|it| it.0 == encoder.side) {
                    *bytes =
                        encoder.field(std::mem::replace(raw, RawValue::NULL).get(), was_decoded)?;
                }
            }
            None if was_decoded => parsed.left_out.push((
                id.into(),
                format!("without {flag}, the JSON is produced without schema encoding"),
            )),
            None => {}
        }
    }
    Ok(encoded)
}

/// Puts a field into the record, or returns why it has no place there.
fn set(line: &mut Line, name: &str, raw: &RawValue) -> Result<Option<String>, FieldError> {
    match name {
        "key" => line.key = bytes_of(raw)?,
        "value" => line.value = bytes_of(raw)?,
        "headers" | "partition" | "time" if raw.get() == "null" => {}
        "headers" if !raw.get().starts_with(['[', '{']) => {
            return Ok(Some(FieldError::NotPairs.to_string()));
        }
        "headers" => line.headers = headers(raw)?,
        "partition" => match raw.get().parse() {
            Ok(index) => line.partition = Some(index),
            Err(_) => {
                return Ok(Some(
                    "it is not a number, so the record is partitioned as if it named no partition"
                        .into(),
                ));
            }
        },
        // A number is no time, because it may count seconds or milliseconds.
        "time" => match serde_json::from_str::<String>(raw.get()).map(|it| timestamp(&it)) {
            Ok(Ok(ms)) => line.time_ms = Some(ms),
            Ok(Err(why)) => return Ok(Some(why.to_string())),
            Err(_) => {
                return Ok(Some(
                    "it is not a timestamp such as 2026-12-24T18:00:00.123Z".into(),
                ));
            }
        },
        _ => {
            return Ok(Some(
                "a record has only key, value, headers, partition and time".into(),
            ));
        }
    }
    Ok(None)
}

/// A key, a value or a header. Bytes that are no text come as `{"base64": "…"}`, and other JSON is written as it is.
fn bytes_of(raw: &RawValue) -> Result<Option<Vec<u8>>, FieldError> {
    let json = raw.get();
    if json.starts_with('"') {
        let text = serde_json::from_str::<String>(json);
        return Ok(Some(text.map_err(|_| FieldError::LoneSurrogate)?.into()));
    }
    if let Ok(Fields(fields)) = serde_json::from_str(json)
        && let [(name, encoded)] = &fields[..]
        && name == "base64"
        && let Ok(encoded) = serde_json::from_str::<String>(encoded.get())
    {
        let bytes = BASE64_STANDARD.decode(encoded);
        return Ok(Some(bytes.map_err(FieldError::Base64)?));
    }
    Ok((json != "null").then(|| json.into()))
}

/// Pairs, as `ringlog consume` prints them, or an object, as most people write them.
fn headers(raw: &RawValue) -> Result<Headers, FieldError> {
    if let Ok(Fields(fields)) = serde_json::from_str(raw.get()) {
        let header = |(name, value): (String, _)| Ok((name.into(), bytes_of(value)?));
        return fields.into_iter().map(header).collect();
    }
    let pairs: Vec<Vec<&RawValue>> =
        serde_json::from_str(raw.get()).map_err(|_| FieldError::NotPairs)?;
    let header = |pair: Vec<&RawValue>| match pair[..] {
        [name] => Ok((bytes_of(name)?.ok_or(FieldError::NotPairs)?, None)),
        [name, value] => Ok((
            bytes_of(name)?.ok_or(FieldError::NotPairs)?,
            bytes_of(value)?,
        )),
        _ => Err(FieldError::NotPairs),
    };
    pairs.into_iter().map(header).collect()
}

/// The fields of an object in their order, with repeated ones.
struct Fields<'a>(Vec<(String, &'a RawValue)>);

impl<'de> Deserialize<'de> for Fields<'de> {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Fields<'de>, D::Error> {
        json.deserialize_map(Fields(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Fields<'de> {
    type Value = Fields<'de>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut object: A) -> Result<Fields<'de>, A::Error> {
        while let Some(field) = object.next_entry()? {
            self.0.push(field);
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::testing::Random;

    fn line(text: &str) -> Result<Line, String> {
        parse(
            text.as_bytes(),
            &[Kept::Partition, Kept::Time],
            1,
            &[None, None],
        )
        .map(|it| it.line)
        .map_err(|why| why.to_string())
    }

    #[test]
    fn lines_of_json_are_records() {
        let expected = Line {
            key: Some("k".into()),
            value: Some(r#"{"a":1}"#.into()),
            headers: vec![("h".into(), None)],
            partition: Some(2),
            time_ms: Some(86_400_120),
        };
        let all = r#"{"key":"k","value":{"a":1},"headers":[["h",null]],"partition":2,"time":"1970-01-02T00:00:00.12Z"}"#;
        assert_eq!(line(all), Ok(expected));
        assert_eq!(line(r#"{"value":null}"#), Ok(Line::default()));
        let zoned = line(r#"{"value":null,"time":"1970-01-02T01:00:00+01:00"}"#);
        assert_eq!(zoned.unwrap().time_ms, Some(86_400_000));
        let binary = line(r#"{"value":{"base64":"AP8="}}"#);
        assert_eq!(binary.unwrap().value, Some(vec![0, 255]));
        let headers = line(r#"{"value":1,"headers":{"z":"1","a":2.50,"z":null}}"#);
        let expected = [("z", Some("1")), ("a", Some("2.50")), ("z", None)];
        let expected = expected.map(|(name, value)| (Vec::from(name), value.map(Vec::from)));
        assert_eq!(headers.unwrap().headers, expected);
    }

    #[test]
    fn no_field_is_dropped_in_silence() {
        for (wrong, cause) in [
            ("no json", "in column 2"),
            (r#""text""#, "a whole object"),
            ("{", "a whole object"),
            (r#"{"key":"k","price":1}"#, "omit --json"),
            (r#"{"value":1,"headers":[["a","b","c"]]}"#, "give pairs"),
            (r#"{"value":1}{"value":2}"#, "trailing characters"),
            (r#"{"value":{"base64":"!"}}"#, "base64: Invalid symbol"),
        ] {
            let told = line(wrong).unwrap_err();
            assert!(told.contains(cause), "{wrong}: {told}");
            assert!(!told.ends_with('.'), "{wrong}: {told}");
        }
        for (field, cause) in [
            (r#""value":2"#, "more than once"),
            (r#""Key":2"#, r#"mean "key""#),
            (r#""header":[]"#, r#"mean "headers""#),
            (r#""values":[2]"#, "has only"),
            (r#""headers":"a=b""#, "give pairs"),
            (r#""time":5"#, "not a timestamp"),
            (r#""time":"2026-12-24 18:00 IST""#, "time zone IST"),
            (r#""partition":"a""#, "not a number"),
        ] {
            let text = format!(r#"{{{field},"value":1}}"#);
            let parsed = parse(
                text.as_bytes(),
                &[Kept::Partition, Kept::Time],
                1,
                &[None, None],
            )
            .unwrap();
            assert_eq!(Ok(parsed.line), line(r#"{"value":1}"#));
            assert!(parsed.left_out[0].1.contains(cause), "{field}");
        }
    }

    #[test]
    fn the_partition_and_the_time_count_only_if_they_are_kept() {
        let text = br#"{"partition":2,"offset":7,"time":"1970-01-02T00:00:00Z","value":null}"#;
        let parsed = parse(text, &[], 1, &[None, None]).unwrap();
        assert_eq!(parsed.line, Line::default());
        assert_eq!(parsed.unused, ["partition", "offset", "time"]);
        let Parsed { line, .. } = parse(text, &[Kept::Partition], 1, &[None, None]).unwrap();
        assert_eq!((line.partition, line.time_ms), (Some(2), None));
    }

    fn random_json(random: &mut Random, depth: usize) -> String {
        let plain = ["0.10", "-0", "1E400", "98765432109876543210.5", "true"];
        let mut inner = || random_json(random, depth.saturating_sub(1));
        match depth {
            0 => plain[random.below(plain.len())].to_owned(),
            1 | 4 => format!(r#"[{} , "\u00e9\/", null]"#, inner()),
            _ => format!(r#"{{"z": {},"a":{},"z":1}}"#, inner(), inner()),
        }
    }

    #[test]
    fn random_keys_and_values_pass_byte_for_byte() {
        let mut random = Random(9);
        for round in 0..500 {
            let [key, value] = [round % 3, round % 6].map(|it| random_json(&mut random, it));
            let text = format!(r#"{{"value": {value} ,"key":{key}}}"#);
            let read = line(&text).unwrap();
            assert_eq!(
                (read.key, read.value),
                (Some(key.into()), Some(value.into()))
            );
            assert!(line(&text[..random.below(text.len())]).is_err());
        }
    }
}
