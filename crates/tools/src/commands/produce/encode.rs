//! `ringlog produce --subject`: JSON as the bytes of a schema.

use std::sync::Arc;

use clap::Args;
use clap::builder::NonEmptyStringValueParser as Name;
use serde::Deserialize;
use serde_json::value::RawValue;
use thiserror::Error;

use crate::commands::registry::{RegistryArgs, unexpected};
use crate::commands::{CommandError, ServerArgs};
use crate::schemas::json::Json;
use crate::schemas::wire::{KEY_HEADER, VALUE_HEADER};
use crate::schemas::{self, Budget, Schema, SchemaType, Style, short};

#[derive(Clone, Debug, Args)]
pub(super) struct SubjectArgs {
    /// Encode each JSON value with the latest schema of this subject. An empty value is a tombstone.
    #[arg(long, value_name = "SUBJECT", value_parser = Name::new())]
    subject: Option<String>,
    /// Encode each JSON key with the latest schema of this subject.
    #[arg(long, value_name = "SUBJECT", value_parser = Name::new())]
    key_subject: Option<String>,
    /// Use this version of --subject instead of the latest version.
    #[arg(long, value_name = "N", requires = "subject")]
    schema_version: Option<i32>,
    /// The Protobuf message type of the values [default: the first message in the schema].
    #[arg(long, value_name = "NAME", requires = "subject")]
    message: Option<String>,
    #[command(flatten)]
    registry: RegistryArgs,
}

/// Encodes the keys or the values.
pub struct Encoder {
    /// The name of the field in a line of JSON.
    pub side: &'static str,
    /// If a copied record kept this header, readers would prefer it to the new id.
    pub header: &'static [u8],
    /// The subject and its version, for errors.
    name: String,
    id: i32,
    schema: Arc<Schema>,
    message: Option<String>,
}

/// The reasons why a key or a value cannot be encoded. `side` says which of them, and `schema` has the subject and its version.
#[derive(Debug, Error)]
pub enum EncodingError {
    #[error("the {side} is not UTF-8")]
    NotUtf8 { side: &'static str },
    #[error("the {side} for {schema} is {why}")]
    NotJson {
        side: &'static str,
        schema: String,
        why: schemas::Error,
    },
    #[error("the {side} does not fit {schema}: {field}{why}")]
    Mismatch {
        side: &'static str,
        schema: String,
        /// The path from [`field_of`], which may be empty.
        field: String,
        why: schemas::Error,
    },
}

/// Those of the keys and of the values.
pub(super) type Encoders = [Option<Encoder>; 2];

impl SubjectArgs {
    pub(super) fn is_used(&self) -> bool {
        self.subject.is_some() || self.key_subject.is_some() || self.registry.registry.is_some()
    }

    pub(super) fn encoders(
        &self,
        server: &ServerArgs,
        has_keys: bool,
    ) -> Result<Encoders, CommandError> {
        let usage = |why: &str| Err(CommandError::Usage(why.to_owned()));
        match (&self.key_subject, &self.subject) {
            _ if !self.is_used() => return Ok([None, None]),
            (None, None) => {
                return usage("--registry has no effect here: name a schema with --subject");
            }
            (Some(_), _) if !has_keys => {
                return usage("--key-subject needs keys: give --key-separator or --json");
            }
            _ => {}
        }
        let registry = self.registry.open(server)?;
        let encoder = |is_key, subject: &String, version, message: Option<&String>| {
            let stored = registry.version(subject, version, false)?;
            let name = format!("{subject} version {}", stored.version.unwrap_or(-1));
            let failed = |why: String| CommandError::Usage(format!("{name}: {why}"));
            let (schema, _) = registry
                .parse(&stored)
                .map_err(|why| failed(why.to_string()))?;
            if message.is_some() && schema.kind() != SchemaType::Protobuf {
                return Err(failed(
                    "it is not a Protobuf schema, so omit --message".to_owned(),
                ));
            }
            let id = stored
                .id
                .ok_or_else(|| unexpected("it contains no schema ID"))?;
            Ok(Encoder::new(
                is_key,
                name,
                (id, Arc::new(schema)),
                message.cloned(),
            ))
        };
        let key = self
            .key_subject
            .as_ref()
            .map(|it| encoder(true, it, None, None));
        let value = self
            .subject
            .as_ref()
            .map(|it| encoder(false, it, self.schema_version, self.message.as_ref()));
        Ok([key.transpose()?, value.transpose()?])
    }
}

impl Encoder {
    /// `name` has the subject and the version of the schema with this id.
    pub fn new(
        is_key: bool,
        name: String,
        (id, schema): (i32, Arc<Schema>),
        message: Option<String>,
    ) -> Encoder {
        let (side, header) = match is_key {
            true => ("key", KEY_HEADER),
            false => ("value", VALUE_HEADER),
        };
        Encoder {
            side,
            header,
            name,
            id,
            schema,
            message,
        }
    }

    /// A part of a plain line. `ringlog consume` prints nothing for a missing key or value.
    pub(super) fn text(&self, text: &[u8]) -> Result<Option<Vec<u8>>, EncodingError> {
        if text.trim_ascii().is_empty() {
            return Ok(None);
        }
        let text = str::from_utf8(text).map_err(|_| EncodingError::NotUtf8 { side: self.side })?;
        self.encode(text).map(Some)
    }

    /// A field of a line of JSON. If it was not decoded, null is missing, and a string may hold the JSON.
    pub(super) fn field(
        &self,
        json: &str,
        was_decoded: bool,
    ) -> Result<Option<Vec<u8>>, EncodingError> {
        if json == "null" && !was_decoded {
            return Ok(None);
        }
        let encoded = self
            .encode(json)
            .or_else(|why| match serde_json::from_str::<String>(json) {
                Ok(inner) if !was_decoded && Json::parse(&inner).is_ok() => self.encode(&inner),
                _ => Err(why),
            });
        encoded.map(Some)
    }

    pub fn encode(&self, text: &str) -> Result<Vec<u8>, EncodingError> {
        let json = Json::parse_line(text).map_err(|why| EncodingError::NotJson {
            side: self.side,
            schema: self.name.clone(),
            why,
        })?;
        let encode = |json: &Json| {
            let (message, budget) = (self.message.as_deref(), &mut Budget::for_values(text.len()));
            self.schema
                .encode(self.id, json, message, Style::Readable, budget)
        };
        encode(&json).map_err(|why| {
            let field = match self.schema.kind() {
                SchemaType::Protobuf => {
                    field_of(&json, &|it| encode(&it).err().as_ref() == Some(&why))
                }
                _ => String::new(),
            };
            EncodingError::Mismatch {
                side: self.side,
                schema: self.name.clone(),
                field,
                why,
            }
        })
    }
}

/// The way to the field that fails alone, such as `unit: name: `. The errors of Protobuf have no place.
fn field_of(json: &Json, fails: &dyn Fn(Json) -> bool) -> String {
    let Some(fields) = json
        .as_object()
        .filter(|_| !fails(Json::Object(Box::default())))
    else {
        return String::new();
    };
    let alone =
        |name: &String, value| fails(Json::Object(Box::new([(name.clone(), value)].into())));
    let found = fields.iter().find(|it| alone(it.0, it.1.clone()));
    found.map_or(String::new(), |(name, value)| {
        format!(
            "{}: {}",
            short(name),
            field_of(value, &|it| alone(name, it))
        )
    })
}

/// The end of the object, array or string with which a line begins. A key separator inside it does not count.
pub(super) fn end_of_json(line: &[u8]) -> usize {
    let text = line.trim_ascii_start();
    match <&RawValue>::deserialize(&mut serde_json::Deserializer::from_slice(text)) {
        Ok(json) if json.get().starts_with(['{', '[', '"']) => {
            line.len() - text.len() + json.get().len()
        }
        _ => 0,
    }
}
