//! `ringlog consume --decode`: keys and values as JSON, by the schemas that they name.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use thiserror::Error;

use crate::commands::registry::{Answer, Failure, Registry};
use crate::io::terminal;
use crate::limits::INPUT_NOTES_MAX;
use crate::protocol::records::Record;
use crate::schemas::wire::{Framed, KEY_HEADER, SchemaName, VALUE_HEADER};
use crate::schemas::{self, Schema, Style};

/// The schemas that are kept, and their texts. Beyond either, the cache begins anew.
const KEPT_MAX: usize = 2000;
const KEPT_BYTES_MAX: usize = 32 << 20;

/// One key or value as JSON. A few bytes can stand for much more.
pub(super) const JSON_BYTES_MAX: usize = 64 << 20;

pub(super) struct Decoder {
    registry: Registry,
    /// By subject, because a subject can select a context. An error is the reason why the registry has no such schema.
    kept: BTreeMap<(String, SchemaName), Answer<Schema>>,
    kept_bytes: usize,
    noted: BTreeSet<(&'static str, Option<SchemaName>)>,
    /// After it, no record counts as decoded or as left out by a filter.
    failure: Option<Failure>,
}

/// The reasons why one key or value cannot be decoded.
#[derive(Debug, Error)]
enum DecodingError {
    #[error("it has no schema ID")]
    NoSchema,
    #[error("its schema {name} is not available: {why}")]
    Unavailable { name: SchemaName, why: Failure },
    #[error("it does not match its schema {name}: {why}")]
    Mismatch {
        name: SchemaName,
        why: schemas::Error,
    },
}

/// The key and the value, each with its schema if it has been decoded.
#[derive(Default)]
pub(super) struct Decoded(pub [Option<(SchemaName, String)>; 2]);

impl Decoded {
    /// The record with JSON in the place of its bytes.
    pub(super) fn shown<'a>(&'a self, record: &Record<'a>) -> Record<'a> {
        let [key, value] = self.0.each_ref().map(|it| Some(it.as_ref()?.1.as_bytes()));
        Record {
            key: key.or(record.key),
            value: value.or(record.value),
            ..*record
        }
    }
}

impl Decoder {
    pub(super) fn new(registry: Registry) -> Decoder {
        Decoder {
            registry,
            kept: BTreeMap::new(),
            kept_bytes: 0,
            noted: BTreeSet::new(),
            failure: None,
        }
    }

    /// Sets how long a request for a schema waits for a registry that has stopped answering.
    pub(super) fn set_patience(&mut self, patience: Duration) {
        self.registry.patience = patience;
    }

    /// Makes later requests wait without a limit, if the registry has answered. Call it before any other request.
    pub(super) fn prepare_to_follow(&mut self) {
        // The first schema may be needed much later, during a restart. An answer now shows that the address is right.
        let _ = self.registry.get("/schemas/types");
        self.set_patience(Duration::MAX);
    }

    /// `place` describes where the record is, for a note.
    pub(super) fn decode(
        &mut self,
        topic: &str,
        record: &Record<'_>,
        place: Option<&dyn Fn() -> String>,
    ) -> Answer<Decoded> {
        self.failure.clone().map_or(Ok(()), Err)?;
        let sides = [
            ("key", KEY_HEADER, record.key),
            ("value", VALUE_HEADER, record.value),
        ];
        let mut decoded = Decoded::default();
        for ((side, header, bytes), out) in sides.into_iter().zip(&mut decoded.0) {
            let Some(bytes) = bytes else { continue };
            let header = record.headers.iter().filter(|it| it.key == header).last();
            let framed = Framed::of(bytes, header.and_then(|it| it.value));
            let json = match &framed {
                Some(framed) => self.json(format!("{topic}-{side}"), framed)?,
                // Most topics have plain keys.
                None if side == "key" => continue,
                None => Err(DecodingError::NoSchema),
            };
            let name = framed.map(|it| it.schema);
            match json {
                Ok(json) => *out = name.map(|name| (name, json)),
                Err(why)
                    if self.noted.len() < INPUT_NOTES_MAX && self.noted.insert((side, name)) =>
                {
                    let place = place.map(|it| format!(" at {}", it()));
                    let place = place.unwrap_or_default();
                    terminal::note(format!(
                        "A {side}{place} is printed without decoding, as are others with the same problem: {why}"
                    ));
                }
                Err(_) => {}
            }
        }
        Ok(decoded)
    }

    /// The inner error concerns only this record.
    fn json(
        &mut self,
        subject: String,
        framed: &Framed<'_>,
    ) -> Answer<Result<String, DecodingError>> {
        let name = framed.schema;
        let key = (subject, name);
        if !self.kept.contains_key(&key) {
            if self.kept.len() >= KEPT_MAX || self.kept_bytes > KEPT_BYTES_MAX {
                (self.kept, self.kept_bytes) = (BTreeMap::new(), 0);
            }
            let stored = self.registry.named(name, Some(&key.0));
            let schema = match stored.and_then(|it| self.registry.parse(&it)) {
                Ok((schema, bytes)) => {
                    self.kept_bytes += bytes;
                    Ok(schema)
                }
                // Only a registry sends a code. Another web server lacks every schema.
                Err(
                    failure @ (Failure::Refused {
                        status: 403 | 404 | 422,
                        code: 1..,
                        ..
                    }
                    | Failure::Unusable(_)),
                ) => Err(failure),
                Err(failure) => return Err(self.failure.insert(failure).clone()),
            };
            self.kept.insert(key.clone(), schema);
        }
        Ok(match &self.kept[&key] {
            Ok(schema) => {
                let json = schema.decode(framed, Style::Readable, JSON_BYTES_MAX);
                json.map_err(|why| DecodingError::Mismatch { name, why })
            }
            Err(why) => Err(DecodingError::Unavailable {
                name,
                why: why.clone(),
            }),
        })
    }
}
