//! Decides which records a search finds. It compares the stored bytes, and also the JSON that the console shows for them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ringlog_client::Cluster;
use ringlog_schemas::json::Json;
use ringlog_schemas::wire::SchemaName;
use ringlog_schemas::{Error, Schema, Style};

use super::field_filter::FieldFilter;
use super::http::Failure;
use super::part::Part;
use super::schemas::{Seeker, Source};
use super::workers::Outcome;
use crate::limits::{
    CONSOLE_DECODE_MS_MAX, CONSOLE_SCAN_MS_MAX, CONSOLE_SCHEMAS_MAX, CONSOLE_SHOWN_BYTES_MAX,
};
use crate::protocol::records::Record;
use crate::protocol::records::search::Filter;

/// A record must meet all conditions that are given.
pub(super) struct Matcher<'a> {
    key: Option<Filter>,
    text: Option<Filter>,
    field: Option<FieldFilter>,
    decoder: Decoder<'a>,
}

struct Decoder<'a> {
    seeker: &'a Seeker,
    topic: &'a str,
    /// It is opened for the first record that names a schema, so that other topics need no access to the registry.
    source: Option<Outcome<Source>>,
    schemas: BTreeMap<(SchemaName, Part), Option<Arc<Schema>>>,
    /// A search finishes the batch that it has begun, but decodes nothing after this time.
    deadline: Instant,
    /// True if a key or a value of the current record could not be decoded.
    has_failed: bool,
    undecoded: u64,
}

impl<'a> Matcher<'a> {
    pub(super) fn new(
        seeker: &'a Seeker,
        topic: &'a str,
        [key, text, field]: [Option<&str>; 3],
    ) -> Matcher<'a> {
        let given = |text: Option<&str>| text.filter(|it| !it.is_empty()).map(str::to_owned);
        let time_limit = Duration::from_millis(CONSOLE_SCAN_MS_MAX + CONSOLE_DECODE_MS_MAX);
        Matcher {
            key: given(key).map(|key| Filter {
                key: Some(key),
                ..Filter::default()
            }),
            text: given(text).map(|text| Filter {
                text: Some(text),
                ..Filter::default()
            }),
            field: given(field).as_deref().map(FieldFilter::parse),
            decoder: Decoder {
                seeker,
                topic,
                source: None,
                schemas: BTreeMap::new(),
                deadline: Instant::now() + time_limit,
                has_failed: false,
                undecoded: 0,
            },
        }
    }

    pub(super) fn matches(&mut self, cluster: &mut Cluster, record: &Record<'_>) -> bool {
        let is_match = self.meets_all(cluster, record);
        let has_failed = std::mem::take(&mut self.decoder.has_failed);
        self.decoder.undecoded += u64::from(has_failed && !is_match);
        is_match
    }

    fn meets_all(&mut self, cluster: &mut Cluster, record: &Record<'_>) -> bool {
        let (decoder, mut decoded) = (&mut self.decoder, [None, None]);
        let mut json_has = |part: Part, wanted: &Option<String>| {
            let json =
                decoded[part as usize].get_or_insert_with(|| decoder.decode(cluster, record, part));
            json.as_ref()
                .zip(wanted.as_ref())
                .is_some_and(|(json, wanted)| json.contains(wanted))
        };
        let has_key = |it: &Filter| it.matches(record) || json_has(Part::Key, &it.key);
        if !self.key.as_ref().is_none_or(has_key) {
            return false;
        }
        let has_text = |it: &Filter| {
            it.matches(record) || json_has(Part::Value, &it.text) || json_has(Part::Key, &it.text)
        };
        if !self.text.as_ref().is_none_or(has_text) {
            return false;
        }
        let Some(field) = &self.field else {
            return true;
        };
        let [_, value] = decoded;
        let value = value.unwrap_or_else(|| decoder.decode(cluster, record, Part::Value));
        let text = value
            .as_deref()
            .or_else(|| str::from_utf8(record.value?).ok());
        match text.map(Json::parse) {
            Some(Ok(json)) => field.matches(&json),
            Some(Err(Error::TooLarge(_))) => {
                decoder.has_failed = true;
                false
            }
            Some(Err(Error::Invalid(_))) | None => false,
        }
    }

    /// The number of records that did not match, but might have if they could have been decoded.
    pub(super) fn undecoded(self) -> Result<u64, Failure> {
        self.decoder.source.transpose()?;
        Ok(self.decoder.undecoded)
    }
}

impl Decoder<'_> {
    /// `None` if this part of the record names no schema, or cannot be decoded.
    fn decode(&mut self, cluster: &mut Cluster, record: &Record<'_>, part: Part) -> Option<String> {
        let header = record
            .headers
            .iter()
            .filter(|it| it.key == part.header())
            .last();
        let bytes = [record.key, record.value][part as usize]?;
        let framed = Part::frame(bytes, header.and_then(|it| it.value))?;
        let schema =
            (Instant::now() < self.deadline).then(|| self.schema(cluster, (framed.schema, part)));
        let decode = |schema: Arc<Schema>| {
            schema
                .decode(&framed, Style::Readable, CONSOLE_SHOWN_BYTES_MAX)
                .ok()
        };
        let json = schema.flatten().and_then(decode);
        self.has_failed |= json.is_none();
        json
    }

    fn schema(&mut self, cluster: &mut Cluster, name: (SchemaName, Part)) -> Option<Arc<Schema>> {
        if let Some(known) = self.schemas.get(&name) {
            return known.clone();
        }
        let source = self.source.get_or_insert_with(|| self.seeker.open(cluster));
        let source = source.as_ref().ok()?;
        let found = source.find(self.topic, &[name].into()).pop();
        let schema = found.and_then(|(_, found)| source.parsed(&found));
        if self.schemas.len() == CONSOLE_SCHEMAS_MAX {
            self.schemas.pop_first();
        }
        self.schemas.insert(name, schema.clone());
        schema
    }
}
