//! Keys and values between JSON and their bytes. Schemas come from this node's registry, with the caller's rights.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use ringlog_http::client::percent_encoded;
use ringlog_http::gate::Caller;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::Proxy;
use crate::codes::{INVALID_SCHEMA, MISFIT, NOT_REGISTERED, UNPROCESSABLE};
use crate::fault::{self, Fault, Result};
use crate::limits::{RECORD_JSON_BYTES_MAX, REPARSING_STEPS, REQUEST_STEPS_MAX, SCHEMA_STEPS};
use crate::registry::Registry;
use crate::registry::api::Request;
use crate::registry::names::{self, DEFAULT_CONTEXT};
use crate::schemas::json::Json;
use crate::schemas::wire::{Framed, SchemaName};
use crate::schemas::{Budget, Error, Schema, SchemaType, Style, short};

pub(crate) const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

pub(crate) const NEEDS_REGISTRY: &str =
    "Formats with a schema need the registry on this node: set ringlog.registry.listeners";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Format {
    Binary,
    Json,
    /// Only v3 has it.
    String,
    Avro,
    Protobuf,
    JsonSchema,
}

const FORMATS: [(Format, &str, &str, Option<SchemaType>); 6] = [
    (
        Format::Binary,
        "BINARY",
        "application/vnd.kafka.binary.v2+json",
        None,
    ),
    (
        Format::Json,
        "JSON",
        "application/vnd.kafka.json.v2+json",
        None,
    ),
    (Format::String, "STRING", "application/json", None),
    (
        Format::Avro,
        "AVRO",
        "application/vnd.kafka.avro.v2+json",
        Some(SchemaType::Avro),
    ),
    (
        Format::Protobuf,
        "PROTOBUF",
        "application/vnd.kafka.protobuf.v2+json",
        Some(SchemaType::Protobuf),
    ),
    (
        Format::JsonSchema,
        "JSONSCHEMA",
        "application/vnd.kafka.jsonschema.v2+json",
        Some(SchemaType::Json),
    ),
];

impl Format {
    /// One of v2.
    pub(crate) fn by_name(name: &str) -> Option<Format> {
        Format::of_v3(name).filter(|it| *it != Format::String)
    }

    pub(crate) fn of_v3(name: &str) -> Option<Format> {
        FORMATS
            .iter()
            .find(|it| it.1.eq_ignore_ascii_case(name))
            .map(|it| it.0)
    }

    pub(crate) fn of_schema(kind: SchemaType) -> Format {
        FORMATS
            .iter()
            .find(|it| it.3 == Some(kind))
            .map_or(Format::Avro, |it| it.0)
    }

    pub(crate) fn name(self) -> &'static str {
        FORMATS[self as usize].1
    }

    pub(crate) fn content_type(self) -> &'static str {
        FORMATS[self as usize].2
    }

    pub(crate) fn schema_type(self) -> Option<SchemaType> {
        FORMATS[self as usize].3
    }
}

/// How a request names a schema.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum Wanted {
    Named(SchemaName),
    /// An id that must be a version of the subject.
    OfSubject(i32),
    /// -1 is the latest.
    Version(i32),
    /// It is registered unless the subject has it.
    Text(SchemaType, String),
}

#[derive(Clone)]
pub(crate) struct Found {
    pub id: i32,
    pub version: Option<i64>,
    pub schema: Arc<Schema>,
}

/// What the registry has answered. Only its cache keeps the parsed schema, because a request can name more than fit into memory.
struct Known {
    name: SchemaName,
    id: i32,
    version: Option<i64>,
    schema: Weak<Schema>,
}

/// The conversions of one request. Its methods block.
pub(crate) struct Converter<'a> {
    proxy: &'a Proxy,
    pub caller: &'a Caller,
    known: HashMap<(String, Wanted), Result<Known>>,
    /// The last two that were parsed, so that those of a key and its value do not displace each other.
    recent: [Option<Arc<Schema>>; 2],
    steps: usize,
}

impl<'a> Converter<'a> {
    pub(crate) fn new(proxy: &'a Proxy, caller: &'a Caller) -> Converter<'a> {
        Converter {
            proxy,
            caller,
            known: HashMap::new(),
            recent: [None, None],
            steps: 0,
        }
    }

    /// Fails if the request has had its share of work. Call it between records.
    pub(crate) fn check_work(&self) -> Result<()> {
        if self.steps > REQUEST_STEPS_MAX {
            let why = format_args!(
                "The conversion of the records takes more than {REQUEST_STEPS_MAX} steps. Send fewer records in a request"
            );
            return Err(Fault::new(fault::BODY_TOO_LARGE, why));
        }
        Ok(())
    }

    pub(crate) fn schema(&mut self, subject: &str, wanted: Wanted) -> Result<Found> {
        let off = || Fault::new(UNPROCESSABLE, NEEDS_REGISTRY);
        let registry = self.proxy.registry.as_ref().ok_or_else(off)?;
        let mut cost = REPARSING_STEPS;
        let known = self
            .known
            .entry((subject.to_owned(), wanted))
            .or_insert_with_key(|(_, wanted)| {
                cost = 0;
                self.steps += SCHEMA_STEPS;
                let (name, version) = find((self.proxy, registry), self.caller, subject, wanted)?;
                Ok(Known {
                    name,
                    id: 0,
                    version,
                    schema: Weak::new(),
                })
            });
        let known = known.as_mut().map_err(|it| it.clone())?;
        let schema = match known.schema.upgrade() {
            Some(schema) => schema,
            None => {
                let named = registry.named_for(self.caller, subject, known.name)?;
                let (id, schema) = named.map_err(|why| Fault::new(INVALID_SCHEMA, why))?;
                (known.id, known.schema) = (id, Arc::downgrade(&schema));
                self.recent = [Some(schema.clone()), self.recent[0].take()];
                self.steps += cost;
                schema
            }
        };
        Ok(Found {
            id: known.id,
            version: known.version,
            schema,
        })
    }

    pub(crate) fn encode(
        &mut self,
        format: Format,
        schema: Option<&Found>,
        json: &RawValue,
    ) -> Result<Vec<u8>> {
        let text = || serde_json::from_str::<String>(json.get()).ok();
        let malformed = |form: &str| {
            Fault::new(
                fault::MALFORMED,
                format_args!("in the format {}, it must be {form}", format.name()),
            )
        };
        match (format, schema) {
            (_, Some(Found { id, schema, .. })) => {
                let _turn = self.turn();
                // With a budget of its own, the verdict on a record does not depend on its neighbours.
                let mut budget = Budget::for_values(json.get().len());
                let encoded = Json::parse(json.get())
                    .and_then(|it| schema.encode(*id, &it, None, Style::Standard, &mut budget));
                self.steps += budget.used() + encoded.as_ref().map_or(0, Vec::len);
                encoded.map_err(|error| match error {
                    Error::Invalid(why) => {
                        Fault::new(MISFIT, format_args!("it does not match schema {id}: {why}"))
                    }
                    Error::TooLarge(why) => Fault::new(
                        fault::BODY_TOO_LARGE,
                        format_args!("it exceeds a limit with schema {id}: {why}"),
                    ),
                })
            }
            (Format::Binary, _) => text()
                .and_then(|it| BASE64.decode(it).ok())
                .ok_or_else(|| malformed("a string in base64")),
            (Format::String, _) => text()
                .map(String::into_bytes)
                .ok_or_else(|| malformed("a string")),
            _ => Ok(compact(json.get())),
        }
    }

    /// Adds a key or a value to an answer. `header` may name its schema.
    pub(crate) fn decode(
        &mut self,
        format: Format,
        subject: &str,
        (data, header): (Option<&[u8]>, Option<&[u8]>),
        out: &mut String,
    ) -> Result<()> {
        let unreadable = |why: &dyn std::fmt::Display| Fault::new(crate::codes::KAFKA, why);
        match (data, format.schema_type()) {
            (None, _) => out.push_str("null"),
            (Some(data), Some(kind)) => {
                // This ends a poll early. Its first record cannot fail here.
                self.check_work()?;
                let framed =
                    Framed::of(data, header).ok_or_else(|| unreadable(&"it has no schema ID"))?;
                let schema = self.schema(subject, Wanted::Named(framed.schema))?.schema;
                if schema.kind() != kind {
                    return Err(unreadable(&format_args!(
                        "its schema has the type {}",
                        schema.kind().name()
                    )));
                }
                let _turn = self.turn();
                out.push_str(
                    &schema
                        .decode(&framed, Style::Standard, RECORD_JSON_BYTES_MAX)
                        .map_err(|why| unreadable(&why))?,
                );
            }
            (Some(data), None) if format == Format::Json => {
                let text = str::from_utf8(data)
                    .ok()
                    .filter(|it| serde_json::from_str::<IgnoredAny>(it).is_ok());
                out.push_str(text.ok_or_else(|| unreadable(&"it is not JSON"))?);
            }
            (Some(data), None) => out.extend(["\"", &BASE64.encode(data), "\""]),
        }
        Ok(())
    }

    fn turn(&self) -> Option<tokio::sync::SemaphorePermit<'a>> {
        let turns = &self.proxy.conversions;
        turns
            .try_acquire()
            .ok()
            .or_else(|| self.proxy.server.wait_for(turns.acquire()).ok())
    }
}

/// The name of the schema for [`Registry::named_for`], and its version. This checks the caller's rights.
fn find(
    (proxy, registry): (&Proxy, &Arc<Registry>),
    caller: &Caller,
    subject: &str,
    wanted: &Wanted,
) -> Result<(SchemaName, Option<i64>)> {
    let in_path = percent_encoded(subject);
    let (method, target, body) = match wanted {
        Wanted::Named(SchemaName::Id(id)) => (
            "GET",
            format!("/schemas/ids/{id}?subject={in_path}"),
            String::new(),
        ),
        Wanted::Named(SchemaName::Guid(guid)) => (
            "GET",
            format!("/schemas/guids/{guid}?subject={in_path}"),
            String::new(),
        ),
        Wanted::OfSubject(id) => {
            // Only a caller who may see the subject learns that it lacks the id.
            let number = version_of(registry, subject, *id).unwrap_or(-1);
            (
                "GET",
                format!("/subjects/{in_path}/versions/{number}"),
                String::new(),
            )
        }
        Wanted::Version(number) => (
            "GET",
            format!("/subjects/{in_path}/versions/{number}"),
            String::new(),
        ),
        Wanted::Text(kind, text) => (
            "POST",
            format!("/subjects/{in_path}/versions"),
            json!({"schemaType": kind.name(), "schema": text}).to_string(),
        ),
    };
    let ask = |target: &str| {
        let request = Request::new(method, target, body.clone().into())?;
        proxy.server.wait_for(registry.ask(caller, request))
    };
    let answer = ask(&target).or_else(|fault| match wanted {
        // A schema that the subject has already needs only the right to see it.
        Wanted::Text(..) if fault.status() == 403 => {
            ask(&format!("/subjects/{in_path}")).map_err(|_| fault)
        }
        _ => Err(fault),
    });
    let answer: Value = answer.map_err(|fault| match fault.status() {
        404 | 422 => Fault::new(INVALID_SCHEMA, fault.message),
        409 => Fault::new(
            NOT_REGISTERED,
            format_args!("Error when registering schema: {}", fault.message),
        ),
        // The registry's codes from 50001 on have other meanings here.
        500.. => Fault::new(
            fault::BUSY,
            format_args!("The registry cannot answer now: {}", fault.message),
        ),
        _ => fault,
    })?;
    let id = answer["id"].as_i64().unwrap_or_default() as i32;
    match wanted {
        Wanted::Named(name) => Ok((*name, None)),
        Wanted::OfSubject(own) if *own != id => Err(Fault::new(
            INVALID_SCHEMA,
            format_args!(
                "Schema {own} is not registered under the subject {}. Set \"subject\" to a subject that has this schema",
                short(subject)
            ),
        )),
        // The subject's own context has this id, so no other context's schema is taken for it.
        _ => Ok((SchemaName::Id(id), answer["version"].as_i64())),
    }
}

/// The latest version of the subject that has this id.
fn version_of(registry: &Registry, subject: &str, id: i32) -> Option<i32> {
    registry.study(|state, _| {
        let subject = state.unaliased(&names::within(DEFAULT_CONTEXT, subject));
        let live = state.uses_in(&subject, id).filter(|it| !it.is_deleted);
        live.last().map(|it| it.number)
    })
}

/// Valid JSON without the spaces between its tokens.
fn compact(json: &str) -> Vec<u8> {
    let mut scanner = Scanner::default();
    json.bytes()
        .filter(|it| scanner.is_in_text(*it) || !it.is_ascii_whitespace())
        .collect()
}

/// Tells the texts in JSON from its other bytes.
#[derive(Default)]
pub(crate) struct Scanner {
    is_in_text: bool,
    is_escaped: bool,
}

impl Scanner {
    /// Takes the next byte. The quote that ends a text is not in it.
    pub(crate) fn is_in_text(&mut self, byte: u8) -> bool {
        self.is_in_text ^= byte == b'"' && !self.is_escaped;
        self.is_escaped = self.is_in_text && byte == b'\\' && !self.is_escaped;
        self.is_in_text
    }
}

#[test]
fn json_loses_only_its_spaces() {
    assert_eq!(
        compact("{ \"b\" : [1.0,\n \"a \\\" \\\\\" ], \"a\": 2 }"),
        br#"{"b":[1.0,"a \" \\"],"a":2}"#
    );
    assert!(FORMATS.iter().all(|it| it.0.name() == it.1));
}
